package gateway

import (
	"net"
	"net/http"
	"sync/atomic"
)

// ServeClosed is like [Serve], for a store that is not ready for clients. Until the returned
// function open is called, the liveness checks on l get 200, and all other requests 503. The
// process itself can use g meanwhile.
func ServeClosed(l net.Listener, g *Gateway) (s *Server, open func()) {
	var isOpen atomic.Bool
	handler := func(w http.ResponseWriter, r *http.Request) {
		switch {
		case isOpen.Load():
			g.ServeHTTP(w, r)
		case isLivenessCheck(r):
			serveHealthy(w, r)
		default:
			w.Header().Set("Content-Type", "application/xml")
			w.Header().Set("Retry-After", "5")
			w.Header().Set("Connection", "close") // nobody reads the body of the request
			w.WriteHeader(http.StatusServiceUnavailable)
			_, _ = w.Write([]byte(closedReply)) // the client may be gone
		}
	}
	return serve(l, g, http.HandlerFunc(handler)), func() { isOpen.Store(true) }
}

// isLivenessCheck reports whether r is an unsigned read of ostor's or MinIO's liveness check.
func isLivenessCheck(r *http.Request) bool {
	if r.URL.Path != "/-/healthy" && r.URL.Path != minioHealth+"live" {
		return false
	}
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	return reads && r.Header["Authorization"] == nil
}

const closedReply = `<?xml version="1.0" encoding="UTF-8"?>` + "\n" + `<Error><Code>ServiceUnavailable</Code>` +
	`<Message>The server is importing its data. Its log shows the time left.</Message></Error>`
