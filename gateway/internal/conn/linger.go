package conn

import (
	"io"
	"net"
	"net/http"
	"time"
)

// Many clients send their whole body before they read the reply. If the server closes the
// connection after an early refusal, they get a reset in place of the reason. So the connection
// lingers (RFC 9112, 9.6): the server ends its own direction, and discards what still arrives.
const (
	lingerTimeout = 30 * time.Second
	lingerStall   = 5 * time.Second // the time within which each further ProgressBytes must arrive
)

// linger discards the rest of a request body after a reply that closes the connection. The request
// has left the fair queue, and the connection counts as idle, so it is closed if there are too many
// connections.
func (cs *connections) linger(c net.Conn, w http.ResponseWriter, r *http.Request) {
	// A small body needs no lingering, because net/http itself discards it.
	if r.ContentLength >= 0 && r.ContentLength <= ProgressBytes {
		return
	}
	// Linger only if the reply closes the connection and has a Content-Length. A reply without a
	// length is not complete until the handler returns.
	if h := w.Header(); h.Get("Connection") != "close" || h["Content-Length"] == nil {
		return
	}

	// Send the reply, and close the server's direction of the connection.
	half, ok := c.(interface{ CloseWrite() error })
	if !ok {
		return
	}
	rc := http.NewResponseController(w)
	if err := rc.Flush(); err != nil {
		return
	}
	if err := half.CloseWrite(); err != nil {
		return
	}

	// Discard the body for up to lingerTimeout, as long as it keeps arriving.
	if !cs.beginLingering(c) {
		return
	}
	for end := time.Now().Add(lingerTimeout); time.Now().Before(end); {
		if rc.SetReadDeadline(time.Now().Add(lingerStall)) != nil {
			return
		}
		if _, err := io.CopyN(io.Discard, r.Body, ProgressBytes); err != nil {
			return
		}
	}
}

// beginLingering marks a connection as one that only discards the rest of a request body, and adds
// it to the idle list. During a shutdown it does nothing, and returns false.
func (cs *connections) beginLingering(c net.Conn) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.stopped {
		return false
	}
	k := cs.all[c]
	k.lingers = true
	k.waiting = cs.waiting.PushBack(k)
	return true
}

// stopLingering closes the connections that only discard the rest of a request body, so that they
// do not delay a shutdown.
func (cs *connections) stopLingering() {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.stopped = true
	for _, k := range cs.all {
		if k.lingers {
			cs.closeWaiting(k)
		}
	}
}
