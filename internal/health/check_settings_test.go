package health

import (
	"testing"

	"ostor/internal/cluster"
	"ostor/internal/settings"
)

// differ makes host 3 differ from the other hosts in some settings.
func (s sample) differ(names ...string) {
	third := []cluster.HostID{3}
	for _, name := range names {
		// Hosts 1 and 2 lack the setting. Host 3 has a value of its own, which needs quotes in a
		// shell.
		s.Settings.Differences = append(s.Settings.Differences, Difference{settings.Get(name),
			[]SameValue{{Hosts: []cluster.HostID{1, 2}}, {Value: "a;b", Hosts: third, Own: third}}})
	}
}

// TestWordsOfDifferences checks the exact text of the problem for two differing settings. region
// can be set for all hosts at once, and audit-token only on each host.
func TestWordsOfDifferences(t *testing.T) {
	t.Parallel()
	s := newSample()
	s.differ("audit-token", "region")
	want := Problem{ID: "settings-differ", Host: "host3",
		What: "the hosts have different settings: audit-token is not set on the hosts host1, host2, but 'a;b' on " +
			"host host3; region is not set on the hosts host1, host2, but 'a;b' on host host3",
		Advice: "choose for all hosts with ostor config set 'region=VALUE', and remove the own values of host host3, " +
			"whose places ostor config shows there, and give each host the same audit-token in its files. Then run " +
			"ostor cluster restart"}
	if got := Judge(*s.Facts).Problems; len(got) != 1 || got[0] != want {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
}
