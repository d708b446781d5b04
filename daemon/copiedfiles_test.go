package daemon

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ostor/discovery"
	"ostor/internal/testkit/shortdir"
)

// TestCopiedFiles checks that each start warns about files that were copied from a running service,
// until TrustCopies is called. The original files, and a copy of a stopped service, cause no
// warning.
func TestCopiedFiles(t *testing.T) {
	t.Parallel()
	tmp := shortdir.New(t)
	c := Config{Local: filepath.Join(tmp, "local"), Run: filepath.Join(tmp, "run"), Profile: "safe", Names: 1,
		Objects: 1}
	var log bytes.Buffer
	env := func(dir string) *Env {
		t.Helper()
		if err := os.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		e, err := OpenEnv(c, dir, slog.New(slog.NewTextHandler(&log, nil)))
		if err != nil {
			t.Fatal(err)
		}
		return e
	}
	original := filepath.Join(tmp, "original")
	e := env(original)
	v, err := InitVolume(e.FS, c)
	if err != nil {
		t.Fatal(err)
	}
	const released, killed = true, false
	// own claims the name server, and reports whether that has logged the warning. With stop, it
	// then releases the lease. Otherwise it leaves the service as a killed process would.
	own := func(e *Env, stop bool) (warned bool) {
		t.Helper()
		log.Reset()
		l, err := e.Own(t.Context(), v.Names[0])
		if err != nil {
			t.Fatal(err)
		}
		if stop {
			err = l.Release(t.Context())
		}
		if err := errors.Join(err, l.Close()); err != nil {
			t.Fatal(err)
		}
		warned = strings.Contains(log.String(), "are a copy")
		if losses, err := lossDirOf(e.FS, v.ID).List(); err != nil || warned != (len(losses) == 1) {
			t.Errorf("the log warns: %t, but the marks for the status are %v, %v", warned, losses, err)
		}
		return warned
	}
	copied := func(name string) *Env {
		t.Helper()
		dir := filepath.Join(tmp, name)
		if err := os.CopyFS(dir, os.DirFS(original)); err != nil {
			t.Fatal(err)
		}
		return env(dir)
	}

	// The original files must not be taken for a copy, no matter how their last owner has ended. A
	// copy that was made after a release is complete, and is not suspected either.
	for _, stop := range []bool{released, killed, released} {
		if own(e, stop) {
			t.Errorf("the original is taken for a copy:\n%s", log.String())
		}
	}
	if own(copied("stopped"), released) {
		t.Errorf("a copy of a stopped service is suspected:\n%s", log.String())
	}
	// Leave the original without a release, so that later copies look like those of a running
	// service.
	if own(e, killed) {
		t.Error(log.String())
	}

	// If the loss record cannot be written, the next start must still know that the files were
	// copied. A file in place of the records' directory makes the write fail.
	e = copied("unmarked")
	blocker := filepath.Join(e.Path, discovery.VolumeDir(v.ID), "lost")
	if err := os.WriteFile(blocker, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	log.Reset()
	l, err := e.Own(t.Context(), v.Names[0])
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(l.Close(), os.Remove(blocker)); err != nil {
		t.Fatal(err)
	}
	if said := log.String(); !strings.Contains(said, "cannot mark") || strings.Contains(said, "cannot check") {
		t.Errorf("the mark cannot be written, and the log says:\n%s", said)
	}
	// The function "own" also checks that this start has written the loss record.
	if !own(e, released) {
		t.Errorf("the next start has forgotten the copy:\n%s", log.String())
	}

	// The warning survives a clean stop. Only TrustCopies clears it.
	e = copied("running")
	for range 2 {
		if !own(e, released) {
			t.Errorf("no word about the copy of a running service:\n%s", log.String())
		}
	}
	if err := e.TrustCopies(v); err != nil {
		t.Fatal(err)
	}
	if own(e, released) {
		t.Errorf("after the check:\n%s", log.String())
	}
}
