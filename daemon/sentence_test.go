package daemon

import (
	"errors"
	"io/fs"
	"testing"
)

// TestAddSentenceLeavesACommandAlone checks that a sentence gets a line of its own after an error
// that ends with a command.
func TestAddSentenceLeavesACommandAlone(t *testing.T) {
	t.Parallel()
	for cause, want := range map[error]string{
		fs.ErrPermission: "permission denied. Try again",
		&ownerError{fs.ErrPermission, "  install -d /run/ostor"}: "permission denied\n" +
			"  install -d /run/ostor\nTry again",
	} {
		if err := AddSentence(cause, "Try again"); err.Error() != want || !errors.Is(err, fs.ErrPermission) {
			t.Errorf("got %q, want %q", err, want)
		}
	}
}
