// Package miniodefaults takes care of what MinIO does without being configured. An import gives a
// new store MinIO's clean-up of abandoned uploads, and names the defaults that ostor does not have.
//
// # Rules
//
//  1. If MinIO's expiry of uploads cannot be found out, the setting stays off, and a note says so.
//
//     Why: a guess that is too short would remove uploads that MinIO would have kept.
//
//  2. An import does not change a setting that the operator has chosen, even if it is off.
//
//  3. A copy by ostor migrate leaves the setting alone in a store that has customers or contents.
//
//     Why: the setting applies to all buckets, so other people would lose their uploads.
//
// The package reaches ostor only through the management API. It has no goroutines and no locks.
package miniodefaults
