package serve

import (
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"ostor"
)

// TestPrintServer checks that the output shows the secret key, or else names a command that shows
// it.
func TestPrintServer(t *testing.T) {
	t.Parallel()
	s3 := ostor.Server{Endpoint: "http://127.0.0.1:9000", AccessKey: "the-access-key"}
	h := hints{adminFlags: " --mount data", region: "us-east-1"}
	for _, asJSON := range []bool{false, true} {
		for _, secret := range []string{"", "the-secret-key"} {
			var out strings.Builder
			if err := printServer(&out, &s3, secret, "data", h, asJSON); err != nil {
				t.Fatal(err)
			}
			if !strings.Contains(out.String(), s3.AccessKey) || !strings.Contains(out.String(), secret) {
				t.Errorf("secret %q, JSON %t: lacks a key\n%s", secret, asJSON, out.String())
			}
			// Only the text for people names the command, and the JSON does not.
			want := "ostor account show admin@ostor.local --secrets --mount data"
			if got := strings.Contains(out.String(), want); got == asJSON {
				t.Errorf("secret %q, JSON %t: says how to show the key: %t\n%s", secret, asJSON, got, out.String())
			}
		}
	}
}

// TestHealth checks the result of ostor health for servers that can serve, that cannot, and that
// are gone.
func TestHealth(t *testing.T) {
	t.Parallel()
	status := http.StatusOK
	h := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/-/ready" {
			t.Errorf("asked for %s", r.URL)
		}
		w.WriteHeader(status)
	})
	plain := httptest.NewServer(h)
	secure := httptest.NewTLSServer(h)
	t.Cleanup(plain.Close)
	t.Cleanup(secure.Close)
	_, port, _ := net.SplitHostPort(plain.Listener.Addr().String())
	check := func(listen string, https, want bool) {
		t.Helper()
		if err := askReady(t.Context(), listen, https); (err == nil) != want {
			t.Errorf("%s, HTTPS %t, status %d: %v", listen, https, status, err)
		}
	}
	const overHTTP, overHTTPS = false, true
	const ready, notReady = true, false
	check("0.0.0.0:"+port, overHTTP, ready)
	check(":"+port, overHTTP, ready)
	check(secure.Listener.Addr().String(), overHTTPS, ready)
	status = http.StatusServiceUnavailable
	check(":"+port, overHTTP, notReady)
	plain.Close()
	check(":"+port, overHTTP, notReady)
	check("nonsense", overHTTP, notReady)
}
