package atomicfile

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// TestWholeOrNothing writes one file in several ways, of which some fail. After each step, the file
// must have the content of the last successful write, and no temporary file may remain.
func TestWholeOrNothing(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	name := filepath.Join(dir, "file")
	half := func(w io.Writer) error {
		_, err := io.WriteString(w, "half")
		return errors.Join(err, io.ErrUnexpectedEOF)
	}
	for i, step := range []struct {
		do      func() error
		err     error
		content string // the expected content, or "" if the file must not exist
		mode    fs.FileMode
	}{
		{func() error { return Stream(name, half) }, io.ErrUnexpectedEOF, "", 0},
		{func() error { return Create(name, []byte("one")) }, nil, "one", 0o600},
		{func() error { return Create(name, []byte("two")) }, fs.ErrExist, "one", 0o600},
		{func() error { return Stream(name, func(io.Writer) error { return nil }) }, fs.ErrExist, "one", 0o600},
		{func() error { return Replace(name, []byte("three"), 0o644) }, nil, "three", 0o644},
	} {
		if err := step.do(); !errors.Is(err, step.err) {
			t.Fatalf("step %d: got %v, want %v", i, err, step.err)
		}
		content, _ := os.ReadFile(name)
		files, _ := os.ReadDir(dir)
		wantFiles := min(1, len(content)) // only the file itself, if it exists
		if string(content) != step.content || len(files) != wantFiles {
			t.Fatalf("step %d: the file has %q, and the directory %v", i, content, files)
		}
		if info, err := os.Stat(name); err == nil && info.Mode() != step.mode {
			t.Errorf("step %d: the mode is %v, want %v", i, info.Mode(), step.mode)
		}
	}
}

// TestLongestName checks that the name of the temporary file is not too long when the target's name
// is as long as possible, in characters of one byte and of four bytes.
func TestLongestName(t *testing.T) {
	t.Parallel()
	for _, name := range []string{strings.Repeat("a", 255), strings.Repeat("\U0001F4E6", 63)} {
		if err := Replace(filepath.Join(t.TempDir(), name), nil, 0o600); err != nil {
			t.Error(err)
		}
	}
}

// TestAbandonedFiles checks that Replace removes a leftover temporary file only if it belongs to
// the same target, has a number at the end of its name, and is more than a day old.
func TestAbandonedFiles(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	old := time.Now().Add(-25 * time.Hour)
	files := []struct {
		name  string
		time  time.Time
		stays bool
	}{{".key.part-1", old, false}, {".key.part-2", time.Now(), true}, {".key.part-mine", old, true},
		{".other.part-1", old, true}}
	for _, f := range files {
		name := filepath.Join(dir, f.name)
		if err := errors.Join(os.WriteFile(name, nil, 0o600), os.Chtimes(name, f.time, f.time)); err != nil {
			t.Fatal(err)
		}
	}
	if err := Replace(filepath.Join(dir, "key"), []byte("new"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if _, err := os.Stat(filepath.Join(dir, f.name)); (err == nil) != f.stays {
			t.Errorf("%s: %v, want it to stay: %t", f.name, err, f.stays)
		}
	}
}

// TestFailedRenameLandsLate checks that a rename that has failed, but happens after the next
// Replace, cannot bring old content back. It tries both renames of a Replace, and simulates a mount
// that also refuses to remove the temporary file.
func TestFailedRenameLandsLate(t *testing.T) {
	t.Parallel()
	for failing := range 2 {
		name := filepath.Join(t.TempDir(), "file")
		saved := filepath.Join(t.TempDir(), "saved")
		var source, target string
		calls := 0
		// The first or the second rename fails. A hard link saves its source for later.
		err := replace(name, content([]byte("old"), 0o600), func(from, to string) error {
			calls++
			if calls <= failing {
				return os.Rename(from, to)
			}
			source = from
			target = to
			return errors.Join(syscall.EIO, os.Link(from, saved))
		})
		if !errors.Is(err, syscall.EIO) {
			t.Fatalf("rename %d: %v", failing+1, err)
		}
		// Put back the file that the failed Replace has cleaned up.
		if err := errors.Join(os.Link(saved, source), Replace(name, []byte("new"), 0o600)); err != nil {
			t.Fatal(err)
		}
		_ = os.Rename(source, target) // the failed rename happens late
		if got, err := os.ReadFile(name); string(got) != "new" {
			t.Errorf("rename %d: the file has %q, %v", failing+1, got, err)
		}
	}
}

func TestConcurrentReplace(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	var writers sync.WaitGroup
	for range 4 {
		writers.Go(func() {
			for range 10 {
				if err := Replace(filepath.Join(dir, "file"), []byte("x"), 0o600); err != nil {
					t.Error(err)
				}
			}
		})
	}
	writers.Wait()
	if files, err := os.ReadDir(dir); len(files) != 1 {
		t.Errorf("the directory has %v, %v", files, err)
	}
}
