package ctl

import (
	"strings"
	"testing"
)

// TestAddServices adds servers to a volume without agents, and balances its slots.
func TestAddServices(t *testing.T) {
	t.Parallel()
	st := startNames(t, 2)
	a := st.volume.Names[0].String()
	b := st.volume.Names[1].String()
	// A want that begins with "!" is the text of an expected error.
	for _, tc := range []struct{ args, want string }{
		{"add-services " + st.dir + " --os-count 2", "1000000100000000\n1000000100000001\nno agent runs"},
		{"add-services " + st.dir, "!say how many"},
		{"add-services " + st.dir + " --os-count 1 -C 1", "!has no storage class 1"},
		{"slots balance " + st.dir, "about the same number"},
		{"slots move " + st.dir + " --count 1000 --service " + a + " --to " + b, "moved 1000 slots"},
		{"slots balance " + st.dir, "moved 1000 slots in 1 moves"},
		{"add-services " + st.dir + " --ns-count 1 --json", `"services":["0800000100000000"]`},
	} {
		out, err := runOn(t, st.tmp, strings.Fields(tc.args))
		text, wantsError := strings.CutPrefix(tc.want, "!")
		got := out
		if err != nil {
			got = err.Error()
		}
		if wantsError != (err != nil) || !strings.Contains(got, text) {
			t.Errorf("%s: %v, want %q\n%s", tc.args, err, tc.want, out)
		}
	}
}
