package ostor

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"ostor/daemon"
	"ostor/internal/testkit/shortdir"
)

// TestFirstUserStaysNew lets the first starts of a store fail, or be killed, after they have
// created the first user. It checks that the first successful start still reports the user as new,
// and that no later start does.
func TestFirstUserStaysNew(t *testing.T) {
	const variable = "OSTOR_TEST_KILLED_START"
	t.Parallel()
	// The test runs itself as a child process, which is killed at the end of its start.
	if dir := os.Getenv(variable); dir != "" {
		c := oneVolume(t, dir)
		_, err := Start(t.Context(), Options{Dir: dir, Config: &c,
			Announce: func(*Server) error { return syscall.Kill(os.Getpid(), syscall.SIGKILL) }})
		t.Fatalf("not killed: %v", err)
	}
	dir := shortdir.New(t)
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestFirstUserStaysNew$")
	child.Env = append(os.Environ(), variable+"="+dir, "TMPDIR="+t.TempDir())
	out, err := child.CombinedOutput()
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.Exited() {
		t.Fatalf("want a killed start: %v\n%s", err, out)
	}

	// Three more starts fail, each for another reason.
	for cause, spoil := range map[string]func(*Options, *daemon.Config){
		"a bad --kms file": func(_ *Options, c *daemon.Config) { c.KMS = filepath.Join(dir, "none") },
		"a bad --console":  func(_ *Options, c *daemon.Config) { c.Console = "127.0.0.1:70000" },
		"a closed output": func(o *Options, _ *daemon.Config) {
			o.Announce = func(*Server) error { return io.ErrClosedPipe }
		},
	} {
		c := oneVolume(t, dir)
		o := Options{Dir: dir, Config: &c}
		spoil(&o, &c)
		if s3, err := Start(t.Context(), o); err == nil {
			t.Fatalf("it starts with %s: %v", cause, s3.Close())
		}
	}

	// The user is new for the first start that succeeds, and not for the second.
	for _, want := range []bool{true, false} {
		c := oneVolume(t, dir)
		s3, err := Start(t.Context(), Options{Dir: dir, Config: &c})
		if err == nil {
			err = s3.Close()
		}
		if err != nil {
			t.Fatal(err)
		}
		if s3.NewUser != want || s3.SecretKey == "" {
			t.Errorf("new user %t, want %t", s3.NewUser, want)
		}
	}
}

// oneVolume returns the settings of a small store whose host-local directory and run directory are
// below dir.
func oneVolume(t *testing.T, dir string) daemon.Config {
	c, _ := smallStore(t)
	c.Local = filepath.Join(dir, "local")
	c.Run = filepath.Join(dir, "run")
	return c
}
