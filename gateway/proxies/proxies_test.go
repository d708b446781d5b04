package proxies

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"strings"
	"testing"
)

// request returns a request that a peer has sent to 10.0.0.1:9000.
func request(t *testing.T, peer string, header ...string) *http.Request {
	t.Helper()
	local := context.WithValue(
		t.Context(),
		http.LocalAddrContextKey,
		&net.TCPAddr{IP: net.IPv4(10, 0, 0, 1), Port: 9000},
	)
	r, err := http.NewRequestWithContext(local, http.MethodGet, "/", nil)
	if err != nil {
		t.Fatal(err)
	}
	r.RemoteAddr = peer
	for _, h := range header {
		name, value, _ := strings.Cut(h, ": ")
		r.Header.Add(name, value)
	}
	return r
}

// TestRestore checks which client and scheme a request gets from its headers. The trusted proxies
// are 10.0.0.5 and all of 10.9.0.0/16.
func TestRestore(t *testing.T) {
	t.Parallel()
	const proxy, stranger = "10.0.0.5:40000", "203.0.113.7:40000"
	const xff, proto, version = "X-Forwarded-For: ", "X-Forwarded-Proto: ", "X-Forwarded-Tls-Version: "
	for _, tc := range []struct {
		// kind is the name of the header that the proxies set. "" stands for X-Forwarded-For.
		name, kind, peer string
		header           []string
		want             string // the client's address and the scheme
	}{
		{"a client behind a proxy", "", proxy, []string{xff + "198.51.100.1", proto + "https"}, "198.51.100.1 https"},
		{"with a port", "", proxy, []string{xff + "198.51.100.1:5555"}, "198.51.100.1 http"},
		{"IPv6", "", proxy, []string{xff + "[2001:db8::1]:5555"}, "2001:db8::1 http"},
		{"IPv6 without brackets", "", proxy, []string{xff + "2001:db8::1"}, "2001:db8::1 http"},
		{"IPv4 in IPv6", "", proxy, []string{xff + "::ffff:198.51.100.1"}, "198.51.100.1 http"},
		{"TLS version", "", proxy, []string{xff + "198.51.100.1", proto + "https", version + "TLSv1.2"},
			"198.51.100.1 https 1.2"},

		// Forged headers.
		{"a stranger's header", "", stranger, []string{xff + "10.0.0.5", proto + "https"}, stranger + " http"},
		{"a client sends an address of its own", "", proxy, []string{xff + "192.0.2.1, 198.51.100.1"},
			"198.51.100.1 http"},
		{"in another line", "", proxy, []string{xff + "192.0.2.1", xff + "198.51.100.1"}, "198.51.100.1 http"},
		{"a client claims to be a proxy", "", proxy, []string{xff + "192.0.2.1, 10.0.0.5, 198.51.100.1"},
			"198.51.100.1 http"},
		{"a client claims to be this host", "", proxy, []string{xff + "192.0.2.1, 127.0.0.1, 198.51.100.1"},
			"198.51.100.1 http"},
		{"a client sends the other header", "", proxy, []string{"Forwarded: for=192.0.2.1;proto=https",
			xff + "198.51.100.1"}, "198.51.100.1 http"},
		{"the other header alone", "", proxy, []string{"Forwarded: for=192.0.2.1;proto=https"}, proxy + " http"},
		{"a client claims HTTPS to a proxy that adds its scheme", "", proxy,
			[]string{xff + "198.51.100.1", proto + "https, http"}, "198.51.100.1 http"},
		{"a client opens a quote", "Forwarded", proxy,
			[]string{`Forwarded: for=192.0.2.1, for="x, for=198.51.100.1;proto=https`}, "198.51.100.1 https"},
		{"this host is not trusted", "", "127.0.0.1:40000", []string{xff + "198.51.100.1"}, "127.0.0.1:40000 http"},

		// Several proxies.
		{"two proxies", "", proxy, []string{xff + "192.0.2.1, 198.51.100.1, 10.9.1.1", proto + "https, http"},
			"198.51.100.1 https"},
		{"two proxies, the first one keeps the scheme", "", proxy,
			[]string{xff + "198.51.100.1, 10.9.1.1", proto + "https"},
			"198.51.100.1 https"},
		{"two proxies, a client claims HTTPS", "", proxy,
			[]string{xff + "198.51.100.1, 10.9.1.1", proto + "https, http, https"}, "198.51.100.1 http"},
		{"the TLS version between two proxies", "", proxy,
			[]string{xff + "198.51.100.1, 10.9.1.1", proto + "https", version + "TLSv1.3"}, "198.51.100.1 https"},
		{"a request of a proxy itself", "", proxy, []string{xff + "10.9.1.1"}, "10.9.1.1 http"},
		{"a health check", "", proxy, nil, proxy + " http"},
		{"an unknown client", "", proxy, []string{xff + "192.0.2.1, unknown"}, "unknown http"},
		{"an unknown client behind two proxies", "", proxy, []string{xff + "192.0.2.1, x, 10.9.1.1"}, "unknown http"},
		{"empty elements", "", proxy, []string{xff + ", 198.51.100.1,"}, "198.51.100.1 http"},

		{"RFC 7239", "Forwarded", proxy, []string{
			`Forwarded: for=192.0.2.1, For="[2001:db8:cafe::17]:4711";Proto=https;by=10.9.1.1, for=10.9.1.1`},
			"2001:db8:cafe::17 https"},
		{"RFC 7239, an obfuscated client", "forwarded", proxy, []string{"Forwarded: for=192.0.2.1, for=_hidden"},
			"unknown http"},
		{"RFC 7239, two clients in one element", "Forwarded", proxy, []string{"Forwarded: for=192.0.2.1;for=192.0.2.2"},
			"unknown http"},
		{"RFC 7239, the other header", "Forwarded", proxy, []string{xff + "192.0.2.1"}, proxy + " http"},
	} {
		trusted, err := Parse([]string{"10.0.0.5", "10.9.0.0/16"}, tc.kind)
		if err != nil {
			t.Fatal(err)
		}
		r := request(t, tc.peer, tc.header...)
		trusted.Restore(r)
		if got := seen(r); got != tc.want {
			t.Errorf("%s: got %s, want %s", tc.name, got, tc.want)
		}
	}
}

// seen returns the address, the scheme and any known TLS version of a request.
func seen(r *http.Request) string {
	if r.TLS == nil {
		return r.RemoteAddr + " http"
	}
	if r.TLS.Version == 0 {
		return r.RemoteAddr + " https"
	}
	return r.RemoteAddr + " https " + strings.TrimPrefix(tls.VersionName(r.TLS.Version), "TLS ")
}

// TestThisHost checks that ThisHost trusts connections from the host's own addresses, and no
// others.
func TestThisHost(t *testing.T) {
	t.Parallel()
	trusted, err := Parse([]string{ThisHost}, "")
	if err != nil {
		t.Fatal(err)
	}
	// Each request arrives at 10.0.0.1, which is thus an address of this host. The peer "@" is a
	// Unix socket. The values are the client's address and the scheme that the gateway must see.
	for peer, want := range map[string]string{
		"127.0.0.1:1": "198.51.100.1 http", "[::1]:1": "198.51.100.1 http", "10.0.0.1:1": "198.51.100.1 http",
		"10.0.0.2:1": "10.0.0.2:1 http", "@": "@ http",
	} {
		r := request(t, peer, "X-Forwarded-For: 192.0.2.1, 198.51.100.1")
		trusted.Restore(r)
		if got := seen(r); got != want {
			t.Errorf("from %s: got %s, want %s", peer, got, want)
		}
	}

	// An address of this host in the header is a client, not another proxy.
	local := request(t, "127.0.0.1:1", "X-Forwarded-For: 192.0.2.1, 127.0.0.1")
	trusted.Restore(local)
	if local.RemoteAddr != "127.0.0.1" {
		t.Errorf("a program that uses the proxy of this host is %s", local.RemoteAddr)
	}
	var nobody Trusted
	r := request(t, "127.0.0.1:1", "X-Forwarded-For: 198.51.100.1")
	nobody.Restore(r)
	if r.RemoteAddr != "127.0.0.1:1" {
		t.Errorf("without a setting, somebody is trusted: %s", r.RemoteAddr)
	}
}

// TestNginx checks that X-Forwarded-For is read from the nginx of this host, whichever header the
// other proxies are set to write.
func TestNginx(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"X-Forwarded-For", "Forwarded", "PROXY"} {
		trusted, err := Parse([]string{"10.0.0.5"}, kind)
		if err != nil {
			t.Fatal(err)
		}
		trusted.Nginx = true
		forged := []string{"Forwarded: for=192.0.2.1;proto=https", "X-Forwarded-For: 192.0.2.1, 198.51.100.1",
			"X-Forwarded-Proto: https, http"}
		r := request(t, "127.0.0.1:1", forged...)
		trusted.Restore(r)
		if seen(r) != "198.51.100.1 http" {
			t.Errorf("%s: the client is %s", kind, seen(r))
		}
		r = request(t, "203.0.113.7:1", forged...)
		trusted.Restore(r)
		if seen(r) != "203.0.113.7:1 http" {
			t.Errorf("%s: a stranger is %s", kind, seen(r))
		}
		// A trusted balancer is in front of nginx. Its entry counts only if balancers are set to
		// write X-Forwarded-For, as nginx does.
		want := map[string]string{"X-Forwarded-For": "192.0.2.1 http"}[kind]
		if want == "" {
			want = "10.0.0.5 http"
		}
		r = request(t, "127.0.0.1:1", "X-Forwarded-For: 192.0.2.1, 10.0.0.5")
		trusted.Restore(r)
		if seen(r) != want {
			t.Errorf("%s: behind a balancer, the client is %s, want %s", kind, seen(r), want)
		}
	}
}

// TestAllocations checks that restoring a request that has come through nginx takes at most one
// allocation.
func TestAllocations(t *testing.T) {
	trusted, err := Parse([]string{ThisHost}, "")
	if err != nil {
		t.Fatal(err)
	}
	// The peer is left empty, because each run sets it anew: Restore replaces it with the client's
	// address.
	r := request(t, "", "X-Forwarded-For: 198.51.100.1", "X-Forwarded-Proto: , http")
	if n := testing.AllocsPerRun(100, func() {
		r.RemoteAddr = "127.0.0.1:40000"
		trusted.Restore(r)
	}); n > 1 { // only the text of the address may be allocated
		t.Errorf("%v allocations", n)
	}
}

// TestParse checks that malformed addresses and unknown headers are refused.
func TestParse(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"", "10.0.0", "10.0.0.0/33", "localhost", "fe80::1%eth0", "::ffff:10.0.0.1"} {
		if _, err := Parse([]string{text}, ""); err == nil || !strings.Contains(err.Error(), "10.0.0.0/24") {
			t.Errorf("%q: got %v, want an error with an example", text, err)
		}
	}
	if _, err := Parse(nil, "X-Real-Ip"); err == nil {
		t.Error("an unknown header is accepted")
	}
}

// FuzzRestore checks that no header of a client can change what a trusted proxy has added to it.
func FuzzRestore(f *testing.F) {
	f.Add("192.0.2.1")
	f.Add(`for="a,b";for=`)
	f.Add(`", 10.0.0.5, "`)
	f.Fuzz(func(t *testing.T, forged string) {
		for kind, added := range map[string]string{"X-Forwarded-For": "198.51.100.1", "Forwarded": "for=198.51.100.1"} {
			trusted, err := Parse([]string{"10.0.0.5"}, kind)
			if err != nil {
				t.Fatal(err)
			}
			r := request(t, "10.0.0.5:1")
			r.Header[kind] = []string{forged + ", " + added}
			trusted.Restore(r)
			if r.RemoteAddr != "198.51.100.1" {
				t.Errorf("%s with %q: got %s", kind, forged, r.RemoteAddr)
			}
		}
	})
}
