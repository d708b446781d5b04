package daemon

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// TestReloadAfterFailure checks that a value is read again after a failure, even if its file looks
// unchanged, as after a chmod. Only the first failure is reported.
func TestReloadAfterFailure(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), "file")
	write := func(text string) {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("old")
	now := time.Now()
	denied := false
	failures := 0
	r := &reloaded[string]{files: []string{name}, now: func() time.Time { return now },
		failed: func(error) { failures++ }}
	r.read = func() (*string, error) {
		if denied {
			return nil, errors.New("permission denied")
		}
		b, err := os.ReadFile(name)
		text := string(b)
		return &text, err
	}
	if err := r.open(); err != nil {
		t.Fatal(err)
	}

	// The file changes. Two reads fail, and the third succeeds without another change of the file.
	write("newer")
	for _, denied = range []bool{true, true, false} {
		now = now.Add(reloadCheck)
		want := "old"
		if !denied {
			want = "newer"
		}
		if got := *r.get(); got != want || failures != 1 {
			t.Errorf("got %s after %d failures, want %s after 1", got, failures, want)
		}
	}
}
