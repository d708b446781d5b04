package ctl

import (
	"slices"
	"strings"
	"testing"

	"ostor/discovery"
	"ostor/internal/cluster"
)

// TestAddServices adds servers to a volume without agents, and balances its slots.
func TestAddServices(t *testing.T) {
	t.Parallel()
	st := startNames(t, 2)
	a, b := st.volume.Names[0].String(), st.volume.Names[1].String()
	for _, tc := range []struct{ args, want string }{ // "!" before the text of an error
		{"add-services " + st.dir + " --os-count 2", "1000000100000000\n1000000100000001\nno agent runs"},
		{"add-services " + st.dir, "!say how many"},
		{"add-services " + st.dir + " --os-count 1 -C 1", "!has no storage class 1"},
		{"slots balance " + st.dir, "about the same number"},
		{"slots move " + st.dir + " --count 1000 --service " + a + " --to " + b, "moved 1000 slots"},
		{"slots balance " + st.dir, "moved 1000 slots in 1 moves"},
		{"add-services " + st.dir + " --ns-count 1 --json", `"services":["0800000100000000"]`},
	} {
		out, err := runOn(t, st.tmp, strings.Fields(tc.args))
		text, refused := strings.CutPrefix(tc.want, "!")
		if refused != (err != nil) || !refused && !strings.Contains(out, text) ||
			refused && !strings.Contains(err.Error(), text) {
			t.Errorf("%s: %v, want %q\n%s", tc.args, err, tc.want, out)
		}
	}
}

// TestInterrupted repeats an add-services that was interrupted before the configuration had the new
// servers.
func TestInterrupted(t *testing.T) {
	t.Parallel()
	v := &discovery.Volume{Names: []cluster.ServiceID{1, 2, 3}, Classes: []discovery.ObjectClass{
		{Servers: []cluster.ServiceID{11, 12}}, {Class: 1, Servers: []cluster.ServiceID{13}}}}
	known := []cluster.ServiceID{1, 2, 11, 13}
	for _, tc := range []struct {
		g    discovery.Growth
		want []cluster.ServiceID
	}{
		{discovery.Growth{Names: 1, Objects: 1}, []cluster.ServiceID{3, 12}},
		{discovery.Growth{Names: 2, Objects: 1}, nil},
		{discovery.Growth{Names: 1, Objects: 1, Class: 1}, nil},
		{discovery.Growth{Names: 1, Class: 1}, []cluster.ServiceID{3}},
	} {
		if got := interrupted(v, known, tc.g); !slices.Equal(got, tc.want) {
			t.Errorf("%d name servers, %d object servers of class %d: %v, want %v", tc.g.Names, tc.g.Objects,
				tc.g.Class, got, tc.want)
		}
	}
}
