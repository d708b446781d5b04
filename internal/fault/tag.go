package fault

import (
	"errors"
	"strings"
)

// Tag returns an error with the text and the kind of err, for which errors.Is(result, tag) is also
// true. With it, a caller can recognise one cause among others of the same kind without reading the
// text. A tag does not travel over RPC. Tag returns nil if err is nil.
func Tag(err, tag error) error {
	if err == nil {
		return nil
	}
	return &tagged{err, tag}
}

type tagged struct {
	error
	tag error
}

func (t *tagged) Unwrap() error        { return t.error }
func (t *tagged) Is(target error) bool { return errors.Is(t.tag, target) }

// Lock is the cause of a refusal by S3 Object Lock. Its text names the lock, as in "the version is
// under a legal hold". It travels over RPC.
type Lock string

func (l Lock) Error() string { return string(l) }

// ForUsers returns the text of an error without the names of packages at its beginning.
func ForUsers(err error) string {
	text := err.Error()
	for _, name := range []string{"account: ", "discovery: ", "gateway: ", "settings: "} {
		text = strings.TrimPrefix(text, name)
	}
	return text
}
