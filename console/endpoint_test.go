package console

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
)

// TestEndpoint checks when a page warns that the address of S3 may be wrong. The console listens on
// port 9001.
func TestEndpoint(t *testing.T) {
	t.Parallel()
	const proxy = "a proxy, a tunnel or a mapped port"
	for _, test := range []struct {
		name, origin, host, forwardedFor string // the request's headers Origin, Host and X-Forwarded-For
		source                           EndpointSource
		doubt                            string // a part of the expected warning; "" = none
		probes                           bool   // whether the browser is asked to test the address
	}{
		{"direct", "http://nas.test:9001", "nas.test:9001", "", EndpointGuessed, "", true},
		{"IPv6", "http://[fd00::1]:9001", "[fd00::1]:9001", "", EndpointGuessed, "", true},
		{"mapped port", "http://nas.test:19001", "nas.test:19001", "", EndpointGuessed, proxy, false},
		{"tunnel", "http://localhost:9001", "localhost:9001", "", EndpointGuessed, "only on the computer", false},
		{"host replaced", "http://nas.test:9001", "127.0.0.1:9001", "", EndpointGuessed, proxy, false},
		{"TLS ended", "https://nas.test:9001", "nas.test:9001", "", EndpointGuessed, proxy, false},
		{"forwarded", "http://nas.test:9001", "nas.test:9001", "192.0.2.1", EndpointGuessed, proxy, false},
		{"S3 elsewhere", "http://nas.test:9001", "nas.test:9001", "", EndpointWrong, "not served", false},
		{"public-url", "https://nas.test", "127.0.0.1:9001", "192.0.2.1", EndpointConfigured, "", false},
	} {
		ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{Port: 9001})
		r := httptest.NewRequestWithContext(ctx, http.MethodPost, "http://"+test.host+"/", http.NoBody)
		r.Header.Set("Origin", test.origin)
		r.Header.Set("X-Forwarded-For", test.forwardedFor)
		// The endpoint is guessed as the request's host name, with the port 9000.
		req := &request{r: r, Console: New(Options{
			Endpoint: func(r *http.Request) string {
				return "http://" + net.JoinHostPort((&url.URL{Host: r.Host}).Hostname(), "9000")
			},
			EndpointSource: func(*http.Request) EndpointSource { return test.source }})}
		e := req.endpoint()
		if !strings.Contains(e.Doubt, test.doubt) || (e.Doubt == "") != (test.doubt == "") {
			t.Errorf("%s: the doubt is %q, want %q", test.name, e.Doubt, test.doubt)
		}
		if probes := e.Probe != ""; probes != test.probes {
			t.Errorf("%s: the probe is %q, want one: %v", test.name, e.Probe, test.probes)
		}
		if strings.Contains(e.URL, "127.0.0.1") {
			t.Errorf("%s: the URL %s has the address that the proxy uses", test.name, e.URL)
		}
	}
}

// TestSharedOrigin checks that the console notices when S3 is served on the console's own origin.
func TestSharedOrigin(t *testing.T) {
	t.Parallel()
	c := New(Options{Endpoint: func(*http.Request) string { return "https://NAS.test:443" }})
	for origin, want := range map[string]bool{"https://nas.test": true, "https://nas.test:9001": false,
		"https://console.nas.test": false} {
		r := httptest.NewRequest(http.MethodPost, "/login", http.NoBody)
		r.Header.Set("Origin", origin)
		if got := c.sharesOriginWithS3(r); got != want {
			t.Errorf("%s: got %v", origin, got)
		}
	}
}
