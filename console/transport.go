package console

import (
	"net"
	"net/http"

	"ostor/internal/base/inprocess"
)

// internalHost is the host of requests from the console to the gateway in the same process.
const internalHost = inprocess.Host

// transport sends the requests of a page to the gateway, without a connection. The gateway sees the
// address and the encryption of the visitor's own request.
type transport struct {
	gateway http.Handler
	visitor *http.Request
}

// forwarded are the headers in which a proxy says who its client is.
var forwarded = []string{"X-Forwarded-For", "X-Forwarded-Proto", "X-Forwarded-Tls-Version", "Forwarded"}

// ofVisitor are the headers that policies and logs must see as the visitor has sent them.
var ofVisitor = append([]string{"Referer", "User-Agent"}, forwarded...)

// RoundTrip implements http.RoundTripper.
func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	copyHeaders(r.Header, t.visitor.Header, ofVisitor...)
	local, _ := t.visitor.Context().Value(http.LocalAddrContextKey).(net.Addr)
	return inprocess.Transport{Handler: t.gateway, RemoteAddr: t.visitor.RemoteAddr, LocalAddr: local,
		TLS: t.visitor.TLS}.RoundTrip(r)
}

// copyHeaders copies the headers with these canonical names.
func copyHeaders(to, from http.Header, names ...string) {
	for _, name := range names {
		if v, ok := from[name]; ok {
			to[name] = v
		}
	}
}
