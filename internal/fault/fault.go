package fault

import (
	"context"
	"errors"
	"fmt"
)

// Kind is the kind of an error. The zero value, Other, stands for errors without a kind.
type Kind uint16

// The kinds. Add new ones only at the end, because RPC replies contain the numbers.
const (
	Other            Kind = iota
	NotFound              // the object, key, version or record does not exist
	Exists                // what the request would create exists already
	Stale                 // the generation or epoch is old, or ownership was lost: look up the owner again
	Denied                // the caller is not allowed to do this
	Invalid               // the request is wrong, and a retry cannot succeed
	NoSpace               // the file system or a quota is full
	Corrupt               // a checksum or an identity does not match
	Unavailable           // a later retry of the same request may succeed
	Internal              // a bug in ostor
	Precondition          // a condition of the request (If-Match, If-None-Match, epoch) is false
	NotEmpty              // the bucket still contains names
	NoBucket              // the bucket does not exist, or is sealed for deletion
	NoUpload              // the multipart upload does not exist, or was completed or aborted
	InvalidPart           // a part in CompleteMultipartUpload is missing or has another ETag
	PartOrder             // the parts in CompleteMultipartUpload are not in ascending order
	PartTooSmall          // a part other than the last one is smaller than the minimum
	TooLarge              // a size or a number exceeds its limit
	GuardGone             // the guard of a create has expired or was removed
	Truncated             // the body is shorter than announced
	NotSupported          // this build or mount does not have the feature
	MethodNotAllowed      // the operation does not apply to its target, such as a read of a delete marker
	Elsewhere             // another server is responsible now, and this one did nothing
	Busy                  // the server is overloaded and did nothing; a later retry may succeed
	Repairing             // the bytes are damaged, and are being fetched from a backup: ask again soon
	kindCount
)

var names = [...]string{
	Other:            "error",
	NotFound:         "not found",
	Exists:           "already exists",
	Stale:            "stale",
	Denied:           "denied",
	Invalid:          "invalid",
	NoSpace:          "no space",
	Corrupt:          "corrupt",
	Unavailable:      "unavailable",
	Internal:         "internal error",
	Precondition:     "precondition failed",
	NotEmpty:         "not empty",
	NoBucket:         "no such bucket",
	NoUpload:         "no such upload",
	InvalidPart:      "invalid part",
	PartOrder:        "parts out of order",
	PartTooSmall:     "part too small",
	TooLarge:         "too large",
	GuardGone:        "guard gone",
	Truncated:        "truncated",
	NotSupported:     "not supported",
	MethodNotAllowed: "method not allowed",
	Elsewhere:        "elsewhere",
	Busy:             "busy",
	Repairing:        "repairing",
}

// These lines fail to compile unless names has exactly kindCount entries.
const _ = uint(len(names) - int(kindCount))
const _ = uint(int(kindCount) - len(names))

// Error returns the name of the kind. It makes a Kind an error, for errors.Is.
func (k Kind) Error() string {
	if int(k) < len(names) {
		return names[k]
	}
	return fmt.Sprintf("fault kind %d", uint16(k))
}

// Error is an error with a kind. Msg does not repeat the name of the kind. Err is the cause and may
// be nil.
type Error struct {
	Kind Kind
	Msg  string
	Err  error
}

func (e *Error) Error() string {
	switch {
	case e.Msg == "" && e.Err == nil:
		return e.Kind.Error()
	case e.Err == nil:
		return e.Msg
	case e.Msg == "":
		return e.Err.Error()
	}
	return e.Msg + ": " + e.Err.Error()
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// Is reports whether target is the kind of the error.
func (e *Error) Is(target error) bool {
	k, ok := target.(Kind)
	return ok && k == e.Kind
}

// New returns an error with a kind. The message is formatted as by fmt.Errorf, but without
// %w.
func New(k Kind, format string, args ...any) error {
	return &Error{Kind: k, Msg: fmt.Sprintf(format, args...)}
}

// Wrap returns an error with a kind whose cause is err. The message says what failed. Wrap returns
// nil if err is nil. Data of a newer ostor never counts as damage, so for such an err the kind
// Corrupt is replaced by NotSupported.
func Wrap(k Kind, err error, format string, args ...any) error {
	if err == nil {
		return nil
	}
	if k == Corrupt && IsNewer(err) {
		k = NotSupported
	}
	return &Error{Kind: k, Msg: fmt.Sprintf(format, args...), Err: err}
}

// KindOf returns the outermost kind in the chain of err. If there is none, it returns Unavailable
// for the error of a cancelled or expired context, and Other for any other error.
func KindOf(err error) Kind {
	for e := err; e != nil; e = errors.Unwrap(e) {
		switch v := e.(type) {
		case Kind:
			return v
		case *Error:
			return v.Kind
		case *Corruption:
			return Corrupt
		}
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return Unavailable
	}
	return Other
}

// Corruption describes damaged data and its location. With that, an operator can examine the damage
// while ostor still serves other data.
type Corruption struct {
	File   string // name of the file in the reader's file system
	Offset int64  // bytes from the start of the file
	What   string // what was read, such as "page 17" or "record of LSN 12"
	Want   string // expected value
	Got    string // value that was read
}

func (c *Corruption) Error() string {
	return fmt.Sprintf("corrupt: %s at %s+%d: want %s, got %s", c.What, c.File, c.Offset, c.Want, c.Got)
}

// Is reports whether target is Corrupt.
func (c *Corruption) Is(target error) bool { return target == Corrupt }
