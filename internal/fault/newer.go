package fault

import (
	"errors"
	"fmt"
)

// ErrNewer is the cause of every error about a file or record that is intact, but has a format of a
// newer ostor. Its kind is NotSupported. Such data is no damage: nobody may repair, replace or
// remove it, count it as lost, or use older data in its place.
var ErrNewer = New(NotSupported, "a newer ostor wrote it: update ostor on this host")

// IsNewer reports whether ErrNewer is in the chain of err.
func IsNewer(err error) bool { return errors.Is(err, ErrNewer) }

// Newer returns the error for data with a version above those that this program knows. The caller
// has verified the checksum, if there is one.
func Newer[V uint8 | uint16 | uint32 | int](what string, version V) error {
	return fmt.Errorf("%s has version %d: %w", what, version, ErrNewer)
}

// UnknownVersion returns the error for a version field that differs from all known versions, which
// begin at 1. Version 0 is damage.
func UnknownVersion[V uint8 | uint16 | uint32 | int](what string, version V) error {
	if version < 1 {
		return New(Corrupt, "%s has version %d, which does not exist", what, version)
	}
	return Newer(what, version)
}

// UnknownTable returns the error for a key whose first byte, tag, names no table that this program
// knows. Tables are named by letters, so a letter means a table of a newer ostor, and any other
// byte is damage.
func UnknownTable(tag byte) error {
	// Setting the bit 0x20 turns an ASCII letter into lower case.
	if lower := tag | 0x20; 'a' <= lower && lower <= 'z' {
		return fmt.Errorf("unknown table %q: %w", tag, ErrNewer)
	}
	return New(Corrupt, "unknown table %q", tag)
}

// maxValueVersion is the highest version that a value will ever have in its first byte. With this
// limit, most random bytes count as damage, and not as data of a newer ostor.
const maxValueVersion = 99

// CheckValue returns the error of [Newer] if the first byte of a value is a version that is higher
// than newest, the highest one that this program knows. A byte above maxValueVersion is no version,
// and gives nil.
func CheckValue(what string, value []byte, newest byte) error {
	if len(value) > 0 && newest < value[0] && value[0] <= maxValueVersion {
		return Newer(what, value[0])
	}
	return nil
}

// Undecodable returns the error for a value that does not decode: the error of [CheckValue], or
// else one of the kind Corrupt.
func Undecodable(what string, value []byte, newest byte) error {
	if err := CheckValue(what, value, newest); err != nil {
		return err
	}
	return New(Corrupt, "%s is malformed", what)
}
