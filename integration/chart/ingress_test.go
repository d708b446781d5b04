package chart

import (
	"testing"

	networkingv1 "k8s.io/api/networking/v1"
)

// TestIngressAllowsForHeldRequests checks that the timeouts of the Ingress grow with the setting
// hold-for, which is how long a gateway lets a request wait for a server. A timeout that the user
// has set must stay.
func TestIngressAllowsForHeldRequests(t *testing.T) {
	t.Parallel()
	const prefix = "nginx.ingress.kubernetes.io/proxy-"
	// The fields "read" and "send" are the expected timeouts, in seconds. The chart uses three
	// times hold-for plus 30, and at least 300.
	for _, tc := range []struct{ settings, annotations, read, send string }{
		{"", "", "300", "300"},
		{"hold-for: 0", "", "300", "300"},
		{"hold-for: 5m", "", "930", "930"},
		{"", prefix + `read-timeout: "77"`, "77", "300"},
	} {
		values := "settings: {" + tc.settings + "}\n" +
			"ingress: {s3: {host: a.example, annotations: {" + tc.annotations + "}}}"
		var got map[string]string
		for _, o := range decode(t, render(t, values)) {
			if i, ok := o.(*networkingv1.Ingress); ok {
				got = i.Annotations
			}
		}
		if got[prefix+"read-timeout"] != tc.read || got[prefix+"send-timeout"] != tc.send {
			t.Errorf("%+v: got %v", tc, got)
		}
	}
}
