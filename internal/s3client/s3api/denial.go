package s3api

import (
	"strings"

	"ostor/gateway/s3"
)

// Denial is the kind of an AccessDenied. S3 has this one code for all refusals, and only the
// message, in Amazon's words, tells them apart. All code that interprets these messages is in this
// file.
type Denial int

// These are the kinds of denials.
const (
	DeniedForReason Denial = iota // the message has a reason, but does not name the action
	DeniedPlainly                 // the message gives no reason beyond the error code
	DeniedAction                  // the message names the action that was denied
	DeniedByLock                  // a retention or a legal hold protects the version
)

// DenialOf returns the kind of an AccessDenied with this message.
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
