package console

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"ostor/gateway/proxies"
)

// TestReplyHasItsOwnHeaders checks that the console gets a copy of a reply's headers. The gateway
// shares some header values among its replies, so a client in the same process must not be able to
// change them.
func TestReplyHasItsOwnHeaders(t *testing.T) {
	t.Parallel()
	shared := []string{"bytes"}
	gateway := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Header()["Accept-Ranges"] = shared })
	r := httptest.NewRequest(http.MethodHead, "/bucket/key", nil)
	got, err := transport{gateway: gateway, incoming: r}.RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	got.Header["Accept-Ranges"][0] = "changed"
	if shared[0] != "bytes" {
		t.Errorf("the gateway's value is %q", shared[0])
	}
}

// TestTransportNamesTheBrowser checks that the gateway gets the Referer and the User-Agent of the
// user's browser, which policies can have conditions on.
func TestTransportNamesTheBrowser(t *testing.T) {
	t.Parallel()
	var seen string
	gateway := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		seen = r.UserAgent() + " " + r.Referer()
	})
	incoming := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
	incoming.Header = http.Header{"User-Agent": {"Mozilla/5.0"}, "Referer": {"https://console.example/"}}
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/box", nil)
	r.Header.Set("User-Agent", "aws-sdk-go-v2")
	reply, err := transport{gateway: gateway, incoming: incoming}.RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	defer reply.Body.Close()
	if want := "Mozilla/5.0 https://console.example/"; seen != want {
		t.Errorf("the gateway sees %q, want %q", seen, want)
	}
}

// TestTransportBehindProxy checks that the gateway sees the user's address and TLS version, even if
// the proxy on the same host does not connect over loopback.
func TestTransportBehindProxy(t *testing.T) {
	t.Parallel()
	var seen *http.Request
	gateway := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		(&proxies.Trusted{Nginx: true}).Restore(r)
		seen = r
	})
	ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.IPv4(10, 0, 0, 1), Port: 9001})
	incoming := httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil)
	incoming.RemoteAddr = "10.0.0.1:40000"
	incoming.Header = http.Header{"X-Forwarded-For": {"192.0.2.7"}, "X-Forwarded-Proto": {"https"},
		"X-Forwarded-Tls-Version": {"TLSv1.3"}}
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/box", nil)
	reply, err := transport{gateway: gateway, incoming: incoming}.RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	defer reply.Body.Close()
	if seen.RemoteAddr != "192.0.2.7" || seen.TLS == nil || seen.TLS.Version != tls.VersionTLS13 {
		t.Errorf("the gateway sees %s with TLS %+v", seen.RemoteAddr, seen.TLS)
	}
}
