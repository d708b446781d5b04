package conn

import (
	"container/list"
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"ostor/gateway/proxies"
	"ostor/internal/base/fair"
	"ostor/internal/base/sendbuffer"
)

const (
	// idleBytes is the memory that an idle connection needs. With TLS, 28 KiB were measured.
	idleBytes = 32 << 10
	// closeCandidates is how many of the longest idle connections closeOne chooses from.
	closeCandidates = 16
)

// connections bounds the number of connections. Each needs memory and an open file, and without
// open files no service of the process can work. When there are too many, an idle one is closed. It
// is chosen from the connections that have been idle longest, as the one whose client address has
// the most connections. A client opens a new connection when needed. The gateway's fair queue
// bounds the connections that have a request.
type connections struct {
	most int        // the limit on connections, not counting those of held requests
	held func() int // returns the number of held requests; may be nil

	draining atomic.Bool // see Server.Drain

	mu      sync.Mutex
	all     map[net.Conn]*connection
	from    map[netip.Addr]int // the number of connections of each client address
	waiting list.List          // the idle connections (*connection), the longest idle first
	stopped bool               // set when the server shuts down
}

type connection struct {
	net.Conn

	// from is the client's address. It is zero before the first request, because behind a proxy the
	// address is known only once data has arrived.
	from netip.Addr

	waiting *list.Element // the connection's element in the idle list; nil while a request runs
	lingers bool          // the last reply was sent, and the rest of a request body is being discarded

	// keptAlive is set if the connection's last request began before the server started to drain.
	// The client of that request was not told that the connection will close.
	keptAlive bool

	// These times are set only while the server drains.
	accepted  time.Time // when the connection was accepted; zero once its first request begins
	busySince time.Time
	idleSince time.Time
}

// newConnections returns an empty set of connections for a gateway whose requests may use the given
// number of bytes of memory.
func newConnections(bytes int64) *connections {
	return &connections{most: mostConnections(bytes), all: map[net.Conn]*connection{}, from: map[netip.Addr]int{}}
}

// minConnections is the lowest value of the limits on connections.
const minConnections = 16

// mostConnections returns the limit on connections for a gateway whose requests may use the given
// number of bytes. The connections may use half as many bytes, and half of the process's limit on
// open files.
func mostConnections(bytes int64) int {
	byMemory := bytes / 2 / idleBytes
	byFiles := openFiles() / 2
	return int(max(min(byMemory, byFiles), minConnections))
}

// MostHeld returns how many connections of held requests a gateway may have on top of its usual
// limit. bytes is the memory for requests, as in [Options]. An eighth of the open files stays free
// for the mount and for calls to other servers.
func MostHeld(bytes int64) int {
	filesForConnections := int(openFiles() / 8 * 7)
	return max(filesForConnections-mostConnections(bytes), minConnections)
}

// openFiles returns how many files the process may open.
func openFiles() int64 {
	const plenty = 1 << 30
	var files syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) != nil {
		return plenty
	}
	return int64(min(files.Cur, plenty))
}

// noteState is the ConnState hook of the HTTP server. It keeps the set of all connections and the
// list of idle ones up to date, and closes an idle connection if a new one exceeds the limit.
func (cs *connections) noteState(c net.Conn, state http.ConnState) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	switch state {
	case http.StateNew:
		tracked := &connection{Conn: c}
		if cs.draining.Load() {
			tracked.accepted = time.Now()
		}
		cs.all[c] = tracked
		// cs.from counts the connections of each client address. Until its first request, a
		// connection is counted under the zero address, and is in cs.waiting, the list of idle
		// connections.
		cs.from[tracked.from]++
		tracked.waiting = cs.waiting.PushBack(tracked)
		if cs.tooMany() {
			cs.closeOne()
		}
	case http.StateIdle:
		// Record that the next bytes of the connection begin a new request.
		beginHead(c)
		tracked := cs.all[c]
		// net/http answers "OPTIONS *" without calling the handler. Then cs.begin has not removed
		// the connection from the idle list, so remove it before adding it again.
		cs.stopWaiting(tracked)
		if cs.draining.Load() {
			tracked.idleSince = time.Now()
		}
		tracked.waiting = cs.waiting.PushBack(tracked)
	case http.StateClosed, http.StateHijacked:
		tracked := cs.all[c]
		cs.stopWaiting(tracked)
		delete(cs.all, c)
		cs.leave(tracked.from)
	case http.StateActive:
		// This state starts with the first byte of a request. The connection counts as idle until
		// all headers have arrived, and begin is called.
	}
}

// tooMany reports whether there are more connections than the limit allows. Each held request
// raises the limit by one.
func (cs *connections) tooMany() bool {
	excess := len(cs.all) - cs.most
	if excess <= 0 {
		return false
	}
	// cs.held counts the held requests. It is nil if the server has no such count.
	return cs.held == nil || excess > cs.held()
}

// closeOne closes an idle connection. Among those that have been idle longest, it picks the one
// whose address has most connections. The list is never empty, because the caller has just added a
// new connection to it.
func (cs *connections) closeOne() {
	e := cs.waiting.Front()
	worst := e.Value.(*connection)
	for range closeCandidates - 1 {
		e = e.Next()
		if e == nil {
			break
		}
		if k := e.Value.(*connection); cs.from[k.from] > cs.from[worst.from] {
			worst = k
		}
	}
	cs.closeWaiting(worst)
}

// closeWaiting removes an idle connection from the idle list, and closes its socket. The caller
// holds cs.mu.
func (cs *connections) closeWaiting(k *connection) {
	cs.stopWaiting(k)
	c := k.Conn
	if t, ok := c.(*tls.Conn); ok {
		// Close the socket directly, because closing a TLS connection may wait for the client.
		c = t.NetConn()
	}
	_ = c.Close()
}

// stopWaiting removes a connection from the idle list, if it is there. The caller holds cs.mu.
func (cs *connections) stopWaiting(k *connection) {
	if k.waiting != nil {
		cs.waiting.Remove(k.waiting)
		k.waiting = nil
	}
}

// leave counts one connection less for an address.
func (cs *connections) leave(from netip.Addr) {
	cs.from[from]--
	if cs.from[from] == 0 {
		delete(cs.from, from)
	}
}

// begin marks a connection as busy, because the headers of a request have arrived. remote is the
// client's address.
func (cs *connections) begin(c net.Conn, remote string) {
	endHead(c)
	cs.mu.Lock()
	defer cs.mu.Unlock()
	k := cs.all[c]
	cs.stopWaiting(k)
	k.keptAlive = !cs.draining.Load()
	// During a drain, the connection stops counting as new, and counts as busy from this moment.
	if !k.keptAlive {
		k.accepted = time.Time{}
		k.busySince = time.Now()
	}

	// The first request reveals the client's address. Until then, the connection was counted under
	// the zero address.
	if !k.from.IsValid() {
		cs.leave(k.from)
		k.from = fair.ClientOf(proxies.AddrOf(remote))
		cs.from[k.from]++
	}
}

// connKey is the key of the connection in the context of a request.
type connKey struct{}

// cancelKey is the context key of the function that cancels the contexts of all requests on a
// connection.
type cancelKey struct{}

// connContext is the ConnContext hook of the server.
func connContext(ctx context.Context, c net.Conn) context.Context {
	// Usually nobody calls cancel. That leaks nothing: the parent context can never be cancelled,
	// so it keeps no reference to its children.
	ctx, cancel := context.WithCancel(ctx)
	// HungUp and others find the connection and the cancel function in the context's values.
	return context.WithValue(context.WithValue(ctx, cancelKey{}, cancel), connKey{}, c)
}

// handler wraps next, so that the connection counts as busy during a request. After an early
// refusal, the wrapper discards the rest of the request's body (see linger).
func (cs *connections) handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := r.Context().Value(connKey{}).(net.Conn)
		cs.begin(c, r.RemoteAddr)
		if cs.draining.Load() {
			w.Header().Set("Connection", "close")
		}
		restoreExpectation(r.Header)
		next.ServeHTTP(w, r)
		cs.linger(c, w, r)
	})
}

// FewReplies is the number of running requests up to which the kernel may buffer any number of
// unsent bytes of a large reply (see BoundUnsent). Without that bound, the server writes more at a
// time, which costs less.
const FewReplies = 32

// BoundUnsent sets or lifts the bound on how many unsent bytes of a reply the kernel buffers for
// the connection of r.
func BoundUnsent(r *http.Request, bound bool) {
	conn, ok := r.Context().Value(connKey{}).(net.Conn)
	switch {
	case !ok: // only requests in tests have no connection
	case bound:
		sendbuffer.Bound(conn)
	default:
		sendbuffer.Free(conn)
	}
}
