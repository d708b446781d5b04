package fsbackend_test

import (
	"errors"
	"io/fs"
	"slices"
	"syscall"
	"testing"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
)

func TestQuarantineConforms(t *testing.T) {
	t.Parallel()
	fstest.Run(t, func(t *testing.T) fsbackend.FS {
		f, _ := newOS(t)
		return fsbackend.NewQuarantine(f)
	})
}

// TestMayStillHappen checks that I/O errors and unknown errors leave a call in doubt, whereas
// success and refusals do not.
func TestMayStillHappen(t *testing.T) {
	t.Parallel()
	for _, err := range []error{syscall.EIO, syscall.ETIMEDOUT, syscall.ENOTCONN, syscall.ESTALE, syscall.EROFS,
		syscall.EINTR, errors.New("unknown")} {
		if !fsbackend.MayStillHappen(&fs.PathError{Op: "write", Err: err}) {
			t.Errorf("%v counts as a refusal", err)
		}
	}
	for _, err := range []error{nil, syscall.ENOSPC, syscall.EDQUOT, syscall.EOPNOTSUPP, syscall.ENOENT, syscall.EEXIST,
		syscall.ENOTEMPTY, syscall.EACCES, syscall.EPERM, fault.NoSpace, fault.NotSupported} {
		if fsbackend.MayStillHappen(err) {
			t.Errorf("%v is in doubt", err)
		}
	}
}

// TestQuarantine lets each kind of change fail once, and then tries several writes and new names.
// After EIO, exactly those that the failed change could destroy must be refused. After ENOSPC, none
// may be refused.
func TestQuarantine(t *testing.T) {
	t.Parallel()
	type change func(fsbackend.FS, fsbackend.File) error
	// write returns a change that writes 10 bytes at off.
	write := func(off int64) change {
		return func(_ fsbackend.FS, f fsbackend.File) error {
			_, err := fsbackend.WriteDirectAt(f, make([]byte, 10), off)
			return err
		}
	}
	create := func(name string) change {
		return func(m fsbackend.FS, _ fsbackend.File) error {
			_, err := m.Create(name)
			return err
		}
	}

	// These uses are tried after the failure. The names of the three writes say where they are
	// relative to the bytes 10 to 19, which the failed write and the failed punch would change.
	uses := []struct {
		name string
		do   change
	}{
		{"before", write(0)}, {"within", write(15)}, {"after", write(20)}, {"new", create("d/new")},
		{"below", create("e/new")},
		{"rename", func(m fsbackend.FS, _ fsbackend.File) error { return m.Rename("d/file", "d/moved") }},
	}
	// wholeFile lists the uses that are refused if all of the file is in doubt.
	wholeFile := []string{"before", "within", "after", "rename"}
	for name, tc := range map[string]struct {
		fails   change   // the change that the mount lets fail
		refused []string // the uses that must be refused while that change is in doubt
	}{
		"write": {write(10), []string{"within", "rename"}},
		"punch": {func(_ fsbackend.FS, f fsbackend.File) error { return f.PunchHole(10, 10) },
			[]string{"within", "rename"}},
		"truncate": {func(_ fsbackend.FS, f fsbackend.File) error { return f.Truncate(10) },
			[]string{"within", "after", "rename"}},
		"datasync":   {func(_ fsbackend.FS, f fsbackend.File) error { return f.Datasync() }, wholeFile},
		"sync":       {func(_ fsbackend.FS, f fsbackend.File) error { return f.Sync() }, wholeFile},
		"remove":     {func(m fsbackend.FS, _ fsbackend.File) error { return m.Remove("d/file") }, wholeFile},
		"remove dir": {func(m fsbackend.FS, _ fsbackend.File) error { return m.Remove("e") }, []string{"below"}},
		"rename": {func(m fsbackend.FS, _ fsbackend.File) error { return m.Rename("d/file", "d/new") },
			[]string{"before", "within", "after", "new", "rename"}},
		"allocate": {func(_ fsbackend.FS, f fsbackend.File) error { return f.Allocate(0, 100) }, nil},
		"create":   {create("d/new"), nil},
		"mkdir":    {func(m fsbackend.FS, _ fsbackend.File) error { return m.MkdirAll("e") }, nil},
		"sync dir": {func(m fsbackend.FS, _ fsbackend.File) error { return m.SyncDir("d") }, nil},
	} {
		for _, failure := range []error{syscall.EIO, syscall.ENOSPC} {
			const seed = 1
			mount := faultfs.New(memfs.New(), seed)
			q := fsbackend.NewQuarantine(mount)
			if err := errors.Join(q.MkdirAll("d"), q.MkdirAll("e")); err != nil {
				t.Fatal(err)
			}
			f, err := q.Create("d/file")
			if err != nil {
				t.Fatal(err)
			}

			// Let the next call of the mount fail.
			mount.Add(faultfs.Rule{Count: 1, Err: failure})
			if err := tc.fails(q, f); !errors.Is(err, failure) {
				t.Fatalf("%s: got %v, want %v", name, err, failure)
			}
			inDoubt := failure == syscall.EIO
			// Wrapping q again must return q itself, which knows of the failure.
			if err := fsbackend.NewQuarantine(q).Err(); (err != nil) != inDoubt {
				t.Errorf("%s with %v: Err returns %v", name, failure, err)
			}
			for _, use := range uses {
				var want error
				if inDoubt && slices.Contains(tc.refused, use.name) {
					want = fault.Unavailable
				}
				if err := use.do(q, f); !errors.Is(err, want) {
					t.Errorf("%s with %v, then %s: got %v, want %v", name, failure, use.name, err, want)
				}
			}
		}
	}
}
