package ctl

import (
	"strings"
	"testing"

	"ostor/internal/cluster"
)

// TestSlots moves slots between two running name servers, and lists them.
func TestSlots(t *testing.T) {
	t.Parallel()
	st := startNames(t, 2)
	a := st.volume.Names[0].String()
	b := st.volume.Names[1].String()
	r := cluster.CreateEntryRequest{Bucket: 1, Entry: cluster.Entry{Key: "k", ETag: "x"}}
	if _, err := st.names.Name.CreateEntry(t.Context(), r); err != nil {
		t.Fatal(err)
	}

	// Each name server begins with 2048 slots. The cases run in order.
	for _, tc := range []struct {
		args []string
		want string // a text of the output, or "!" and a text of the expected error
	}{
		{[]string{"list", st.dir}, a + "  2048"},
		{[]string{"move", st.dir, "--service", a, "--to", b, "--count", "2000"}, "moved 2000 slots"},
		{[]string{"list", st.dir}, b + "  4048"},
		{[]string{"list", st.dir, "--json"}, `"slots":48`},
		// The name server a cannot take its slots back before it has removed their old entries.
		{[]string{"move", st.dir, "--service", b, "--to", a, "--count", "4048"}, "!still removing"},
		{[]string{"move", st.dir, "--service", a, "--to", b, "--count", "49"}, "!--count must be 1 to 48"},
		{[]string{"move", st.dir, "--service", a, "--to", a}, "!another name server"},
		{[]string{"move", st.dir, "--service", a, "--to", "0800000000000009"}, "!has no name server"},
	} {
		out, err := runOn(t, st.tmp, append([]string{"slots"}, tc.args...))
		text, wantsError := strings.CutPrefix(tc.want, "!")
		got := out
		if err != nil {
			got = err.Error()
		}
		if wantsError != (err != nil) || !strings.Contains(got, text) {
			t.Errorf("%q: %v, want %q\n%s", tc.args, err, tc.want, out)
		}
	}
}
