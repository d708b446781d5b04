package ctl

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/minio/minio-go/v7"
	"golang.org/x/sys/unix"

	"ostor/internal/testkit/longtest"
)

// onTerminal runs a command on a pseudo-terminal with typed as its input. It returns all that the
// terminal has shown.
func (s *servedStore) onTerminal(typed string, args ...string) (string, error) {
	// Open the master side of a pseudo-terminal, unlock its slave side, and open that too. The test
	// types into window and reads the screen from it. The command gets terminal.
	window, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	s.noError(err)
	defer window.Close()
	s.noError(unix.IoctlSetPointerInt(int(window.Fd()), unix.TIOCSPTLCK, 0))
	n, err := unix.IoctlGetInt(int(window.Fd()), unix.TIOCGPTN)
	s.noError(err)
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_RDWR|syscall.O_NOCTTY, 0)
	s.noError(err)
	_, err = window.WriteString(typed)
	s.noError(err)
	screen := make(chan []byte)
	go func() {
		text, _ := io.ReadAll(window) // the read ends with an error when the terminal is closed
		screen <- text
	}()
	cmd := root()
	cmd.SetIn(terminal)
	cmd.SetOut(terminal)
	cmd.SetErr(terminal)
	cmd.SetArgs(append(args, "--profile", "safe", "--local-dir", filepath.Join(s.local, "local"), "--run-dir",
		filepath.Join(s.local, "run")))
	err = cmd.ExecuteContext(s.Context())
	s.noError(terminal.Close())
	return string(<-screen), err
}

// TestRestoreOfFolderWithoutSlash checks that restore warns of a prefix that selects more than one
// folder, and when it asks for a confirmation on a terminal.
func TestRestoreOfFolderWithoutSlash(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "restores many times")
	s := newServedStore(t)
	for _, key := range strings.Fields("run1/a run1/b run1.txt run10/a run10/b/c run2/a run2/b one one.bak " +
		"x/a x1 x2 x3 x4 x5 x6") {
		s.put(key, []byte("old"), nil)
	}
	s.must("", "backup", s.dir, "--all", "--contents", "--backup-dir", s.backups)
	restore := func(prefix string, flags ...string) []string {
		return append([]string{"restore", s.dir, "--backup-dir", s.backups, "--bucket", "box/" + prefix}, flags...)
	}

	// A prefix that selects more than one folder or object gets a warning. Other prefixes get none.
	const warning = "so it also selects run1.txt, run10/\nTo restore only the folder, write --bucket box/run1/"
	s.must(warning+"\n", restore("run1")...)
	s.must(warning+" --as box/old/\n", restore("run1", "--as", "box/old", "--dry-run")...)
	s.must("also selects x1, x2, x3, x4, x5 and more\n", restore("x")...)
	s.must("begin with it, also one.bak\n", restore("one")...)
	s.must("also run1.txt, run1/, run10/, run2/\nThe snapshot has no folder", restore("run")...)
	for _, prefix := range []string{"", "run1/", "run2", "run1.txt"} {
		if out := s.must("", restore(prefix)...); strings.Contains(out, "warning") {
			t.Errorf("%q selects nothing else, but:\n%s", prefix, out)
		}
	}

	// On a terminal, restore asks before it overwrites objects. Each case restores the prefix run1,
	// and checks whether run10/a got its old content back.
	const endOfInput = "\x04"
	for _, c := range []struct {
		typed          string
		flags          []string
		asks, replaces bool
	}{
		{typed: "n\n", asks: true},
		{typed: "\n", asks: true},
		{typed: endOfInput, asks: true},
		{typed: "y\n", asks: true, replaces: true},
		{typed: "n\n", flags: []string{"--yes"}, replaces: true},
		{typed: "n\n", flags: []string{"--json"}, replaces: true},
		{typed: "n\n", flags: []string{"--dry-run"}},
		{typed: "n\n", flags: []string{"--as", "copy"}},
	} {
		s.put("run10/a", []byte("newer"), nil)
		screen, err := s.onTerminal(c.typed, restore("run1", c.flags...)...)
		hasAsked := strings.Contains(screen, "[y/N]")
		wantsError := c.asks && !c.replaces
		if !strings.Contains(screen, "run10/") || hasAsked != c.asks || (err != nil) != wantsError {
			t.Errorf("%+v: %v\n%s", c, err, screen)
		}
		info, err := s.s3.StatObject(t.Context(), servedBucket, "run10/a", minio.StatObjectOptions{})
		if err != nil || (info.Size == int64(len("old"))) != c.replaces {
			t.Errorf("%+v: run10/a has %d bytes, %v", c, info.Size, err)
		}
	}
}
