package console

import (
	"net"
	"net/http"

	"ostor/internal/base/inprocess"
)

// internalHost is the host of requests from the console to the gateway in the same process.
const internalHost = inprocess.Host

// transport sends the requests of a page to the gateway, without a connection. The gateway sees the
// address and the encryption of the user's own request.
type transport struct {
	gateway  http.Handler
	incoming *http.Request
}

// forwarded are the headers in which a proxy says who its client is.
var forwarded = []string{"X-Forwarded-For", "X-Forwarded-Proto", "X-Forwarded-Tls-Version", "Forwarded"}

// browserHeaders are the headers that policies and logs must see as the user has sent them.
var browserHeaders = append([]string{"Referer", "User-Agent"}, forwarded...)

// RoundTrip implements http.RoundTripper.
func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	copyHeaders(r.Header, t.incoming.Header, browserHeaders...)
	local, _ := t.incoming.Context().Value(http.LocalAddrContextKey).(net.Addr)
	return inprocess.Transport{Handler: t.gateway, RemoteAddr: t.incoming.RemoteAddr, LocalAddr: local,
		TLS: t.incoming.TLS}.RoundTrip(r)
}

// copyHeaders copies the headers with these canonical names.
func copyHeaders(to, from http.Header, names ...string) {
	for _, name := range names {
		if v, ok := from[name]; ok {
			to[name] = v
		}
	}
}
