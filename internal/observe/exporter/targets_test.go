package exporter

import (
	"slices"
	"testing"

	"ostor/discovery"
)

// TestTargets checks which address Prometheus is given for each host. This host serves metrics at
// 10.0.0.1:9110, and Prometheus has reached it as store:9110.
func TestTargets(t *testing.T) {
	t.Parallel()
	type hosts = []discovery.Member
	for name, tc := range map[string]struct {
		members hosts
		want    []string
	}{
		"no agents":         {nil, []string{"store:9110"}},
		"one local host":    {hosts{{Address: "10.0.0.1", Metrics: "127.0.0.1:9110"}}, []string{"127.0.0.1:9110"}},
		"no address":        {hosts{{Metrics: "[::]:9200"}}, []string{"store:9200"}},
		"another port":      {hosts{{Address: "10.0.0.1", Metrics: "10.1.0.1:9200"}}, []string{"10.1.0.1:9200"}},
		"all addresses":     {hosts{{Address: "fd00::1", Metrics: "[::]:9200"}}, []string{"[fd00::1]:9200"}},
		"none is published": {hosts{{Address: "10.0.0.2"}}, []string{"10.0.0.2:9110"}},
		"loopback on several hosts": {
			hosts{{Address: "10.0.0.1", Metrics: "127.0.0.1:9110"}, {Address: "10.0.0.2", Metrics: "127.0.0.1:9110"}},
			[]string{"10.0.0.1:9110", "10.0.0.2:9110"}},
	} {
		var got []string
		for _, group := range targetsOf(tc.members, "10.0.0.1:9110", "store:9110") {
			got = append(got, group.Targets...)
		}
		if !slices.Equal(got, tc.want) {
			t.Errorf("%s: got %v, want %v", name, got, tc.want)
		}
	}
}
