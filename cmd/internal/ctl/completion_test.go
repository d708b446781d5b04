package ctl

import (
	"strings"
	"testing"
	"time"

	"ostor/internal/testkit/storetest"
)

// Give completions more time in tests, because the machine can be busy.
func init() { completionTimeout = time.Minute }

// TestCompletion completes ids of services and volumes, and the keys of settings.
func TestCompletion(t *testing.T) {
	t.Parallel()
	dir := storetest.Copy(t)
	// The output has one value in each line. It ends with ":4", cobra's directive not to complete
	// file names.
	for line, want := range map[string][]string{
		"backup " + dir + " --service":   {nsID + "\tNS", osID + "\tOS"},
		"slots move " + dir + " --to":    {nsID + "\tNS"},
		"fsck " + dir + " --volume":      {"0100000000000001"},
		"set-storage-class --class":      {"1\n2\n3\n:4"},
		"cfg-storage --class":            {"0\n1\n2\n3\n:4"},
		"put-settings":                   {"ostor.balance.enabled=\t", "ostor.sigv2.enabled=\t"},
		"backup /no/directory --service": {":4"},
	} {
		cmd := root()
		var out strings.Builder
		cmd.SetOut(&out)
		cmd.SetErr(&out)
		// Shells call cobra's hidden command __complete. The last argument is the word to complete.
		cmd.SetArgs(append([]string{"__complete"}, append(strings.Fields(line), "")...))
		if err := cmd.Execute(); err != nil {
			t.Errorf("%s: %v", line, err)
		}
		for _, w := range want {
			if !strings.Contains(out.String(), w) {
				t.Errorf("%s: %q lacks %q", line, out.String(), w)
			}
		}
	}
}

// TestCompletionOnHungMount checks that the shell does not wait for a mount that hangs.
func TestCompletionOnHungMount(t *testing.T) {
	t.Parallel()
	hung := make(chan []string)
	defer close(hung)
	// Wrap a completer that blocks, and call it without arguments.
	if list := within(time.Millisecond, func([]string) []string { return <-hung })(nil); list != nil {
		t.Errorf("%q", list)
	}
}
