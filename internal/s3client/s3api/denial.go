package s3api

import (
	"strings"

	"ostor/gateway/s3"
)

// Denial says what the message of an AccessDenied tells. S3 has this one code for all refusals, and
// only the message, in Amazon's words, tells them apart. This file is the one place that reads it.
type Denial int

// The denials.
const (
	DeniedForReason Denial = iota // the message has a reason, but does not name the action
	DeniedPlainly                 // the message says nothing more than the code
	DeniedAction                  // the message names the action
	DeniedByLock                  // a retention or a legal hold protects the version
)

// DenialOf returns what the message of an AccessDenied tells.
func DenialOf(message string) Denial {
	switch plain := strings.TrimSuffix(message, "."); {
	case plain == "" || plain == "Access Denied" || plain == "Forbidden":
		return DeniedPlainly
	case strings.HasPrefix(message, s3.ErrLocked.Message):
		return DeniedByLock
	case strings.Contains(message, "s3:"):
		return DeniedAction
	}
	return DeniedForReason
}
