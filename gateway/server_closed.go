package gateway

import (
	"net"
	"net/http"
	"sync/atomic"
)

// ServeClosed is Serve for a store that is not ready for clients. Until open is called, the
// liveness checks on l get 200, and all other requests 503. The process itself can use g.
func ServeClosed(l net.Listener, g *Gateway) (s *Server, open func()) {
	var isOpen atomic.Bool
	return serve(l, g, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch path := r.URL.Path; {
		case isOpen.Load():
			g.ServeHTTP(w, r)
		case (path == "/-/healthy" || path == minioHealth+"live") &&
			(r.Method == http.MethodGet || r.Method == http.MethodHead) && r.Header["Authorization"] == nil:
			serveHealthy(w, r)
		default:
			w.Header().Set("Content-Type", "application/xml")
			w.Header().Set("Retry-After", "5")
			w.Header().Set("Connection", "close") // nobody reads its body
			w.WriteHeader(http.StatusServiceUnavailable)
			_, _ = w.Write([]byte(closedReply)) // the client may be gone
		}
	})), func() { isOpen.Store(true) }
}

const closedReply = `<?xml version="1.0" encoding="UTF-8"?>` + "\n" + `<Error><Code>ServiceUnavailable</Code>` +
	`<Message>The server is importing its data. Its log shows the time left.</Message></Error>`
