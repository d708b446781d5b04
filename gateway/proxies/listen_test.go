package proxies

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"testing"
)

// TestListen sends headers of the PROXY protocol from 127.0.0.1, and checks which client address
// the server sees. The field "list" of each case is the address of the proxy that the server
// trusts.
func TestListen(t *testing.T) {
	t.Parallel()
	const v2 = "\r\n\r\n\x00\r\nQUIT\n" // the signature that begins a header of version 2
	for _, tc := range []struct {
		name, list, sent, want string
	}{
		{"version 1", "127.0.0.1", "PROXY TCP4 198.51.100.1 10.0.0.1 5555 80\r\n", "198.51.100.1"},
		{"version 1, IPv6", "127.0.0.1", "PROXY TCP6 2001:db8::1 2001:db8::2 5555 80\r\n", "2001:db8::1"},
		{"version 1, unknown", "127.0.0.1", "PROXY UNKNOWN\r\n", "127.0.0.1"},
		// The bytes after the signature mean: version 2 and the command PROXY, TCP over IPv4, 12
		// bytes of addresses, from 198.51.100.1 to 10.0.0.1, from port 5555 to port 80.
		{"version 2", "127.0.0.1",
			v2 + "\x21\x11\x00\x0c\xc6\x33\x64\x01\x0a\x00\x00\x01\x15\xb3\x00\x50", "198.51.100.1"},
		{"version 2, local", "127.0.0.1", v2 + "\x20\x00\x00\x00", "127.0.0.1"},
		{"no header", "127.0.0.1", "", "127.0.0.1"},
		{"this host", ThisHost, "PROXY TCP4 198.51.100.1 10.0.0.1 5555 80\r\n", "198.51.100.1"},
		{"malformed", "127.0.0.1", "PROXY TCP4 198.51.100.1\r\n", "refused"},
		{"from a stranger", "10.0.0.5", "PROXY TCP4 198.51.100.1 10.0.0.1 5555 80\r\n", "refused"},
		{"from a stranger, version 2", "10.0.0.5",
			v2 + "\x21\x11\x00\x0c\xc6\x33\x64\x01\x0a\x00\x00\x01\x15\xb3\x00\x50", "refused"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			trusted, err := Parse([]string{tc.list}, "proxy")
			if err != nil {
				t.Fatal(err)
			}
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				trusted.Restore(r)
				fmt.Fprint(w, AddrOf(r.RemoteAddr))
			})}
			go func() { _ = server.Serve(trusted.Listen(l)) }()
			defer func() { _ = server.Close() }()
			c, err := net.Dial("tcp", l.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = c.Close() }()
			// X-Forwarded-For must be ignored, because the server expects the PROXY protocol.
			fmt.Fprintf(c, "%sGET / HTTP/1.1\r\nHost: x\r\nX-Forwarded-For: 192.0.2.1\r\n\r\n", tc.sent)
			got := "refused"
			if resp, err := http.ReadResponse(bufio.NewReader(c), nil); err == nil && resp.StatusCode == 200 {
				b := make([]byte, 64)
				n, _ := resp.Body.Read(b)
				got = string(b[:n])
			}
			if got != tc.want {
				t.Errorf("got %s, want %s", got, tc.want)
			}
		})
	}
}
