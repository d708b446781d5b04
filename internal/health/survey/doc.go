// Package survey gathers the facts of a store from its mount and from the answers of its processes,
// and lets package health judge them. It decides nothing itself.
//
// A survey reads the heartbeats and the volumes, but no file of a service that serves. So it takes
// about as long with 2,000 services as with 20. It reads the lease of a service only after that
// service has failed to answer. So a handover that begins during the survey is still recognized as
// a handover.
//
// [Inquiry.Read] waits for its goroutine. A read can hang with the mount, so callers set their own
// time limit. The package has no locks.
package survey
