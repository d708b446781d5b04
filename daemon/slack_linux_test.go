package daemon

import (
	"os/exec"
	"strings"
	"testing"
)

// TestChildSlack checks that a child starts with the larger timer slack, and that the slack of its
// parent does not change.
func TestChildSlack(t *testing.T) {
	t.Parallel()
	slack := func(start func(*exec.Cmd) error) string {
		t.Helper()
		var out strings.Builder
		cmd := exec.Command("cat", "/proc/self/timerslack_ns")
		cmd.Stdout = &out
		if err := start(cmd); err != nil {
			t.Fatal(err)
		}
		if err := cmd.Wait(); err != nil {
			t.Fatal(err)
		}
		return strings.TrimSpace(out.String())
	}
	before := slack((*exec.Cmd).Start)
	if got := slack(startChild); got != "200000" {
		t.Errorf("a child has a slack of %s ns, want 200000", got)
	}
	if after := slack((*exec.Cmd).Start); after != before {
		t.Errorf("other programs have a slack of %s ns afterwards, %s before", after, before)
	}
}
