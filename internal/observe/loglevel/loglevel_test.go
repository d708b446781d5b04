package loglevel

import (
	"log/slog"
	"os/exec"
	"strings"
	"testing"
)

// TestFilter checks that a filtered logger, even one with attributes and groups, follows the levels
// that the parent process sends, one on each line. The last valid level counts.
func TestFilter(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	var l Level
	fixed := slog.New(slog.NewTextHandler(&out, nil))
	log := l.Filter(fixed).With("a", 1).WithGroup("g")
	log.Debug("dropped")
	l.Follow(strings.NewReader("error\nDEBUG\nno level\n"))
	log.Debug("kept")
	if got := out.String(); strings.Contains(got, "dropped") || !strings.Contains(got, "msg=kept a=1") {
		t.Errorf("got %q", got)
	}
	if Of(log) != &l || Of(fixed) != nil {
		t.Errorf("got the levels %p and %p, want %p and nil", Of(log), Of(fixed), &l)
	}
}

// TestShare checks that a child also gets a level that is set before it reads any.
func TestShare(t *testing.T) {
	t.Parallel()
	var l Level
	// The child prints the variable that marks it as a child, and the first two levels that it
	// gets.
	cmd := exec.Command("sh", "-c", "read a; read b; echo $"+childVariable+" $a $b")
	release, err := l.Share(cmd)
	if err != nil {
		t.Fatal(err)
	}
	if err := l.Set("warn"); err != nil {
		t.Fatal(err)
	}
	out, err := cmd.Output()
	release()
	if err != nil || string(out) != "1 INFO WARN\n" || len(l.children) != 0 {
		t.Errorf("got %q, %v, and %d pipes are left", out, err, len(l.children))
	}
}
