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
	// idleBytes is the memory of a connection without a request, with TLS: 28 KiB were seen.
	idleBytes = 32 << 10
	// compared is how many connections are compared before one is closed.
	compared = 16
)

// connections bounds the number of connections. Each needs memory and an open file, and without
// open files no service of the process can work. When there are too many, an idle one is closed:
// among the oldest, one of the address that holds most connections. A client opens a new one when
// needed. The gateway's queue bounds the connections with requests.
type connections struct {
	most int        // besides those of held requests
	held func() int // Options.Held

	draining atomic.Bool // see Server.Drain

	mu      sync.Mutex
	all     map[net.Conn]*connection
	from    map[netip.Addr]int // how many connections an address has
	waiting list.List          // of *connection, the one that waits for longest first
	stopped bool               // the server shuts down
}

type connection struct {
	net.Conn
	from    netip.Addr    // zero before the first request, because a proxy may have to tell it
	waiting *list.Element // nil while a request runs
	lingers bool          // it has sent its last reply

	keptAlive bool // its last request began before the server drained

	// These times are set only while the server drains.
	accepted  time.Time // zero from its first request on
	busySince time.Time
	idleSince time.Time
}

// newConnections returns the bounds for a gateway whose requests may need so many bytes: half as
// much for connections, and half of the files that the process may open.
func newConnections(bytes int64) *connections {
	return &connections{most: mostConnections(bytes), all: map[net.Conn]*connection{}, from: map[netip.Addr]int{}}
}

func mostConnections(bytes int64) int { return int(max(min(bytes/2/idleBytes, openFiles()/2), 16)) }

// MostHeld returns how many more connections such a gateway can have for held requests. An eighth
// of the files stays for the mount and for calls.
func MostHeld(bytes int64) int { return max(int(openFiles()/8*7)-mostConnections(bytes), 16) }

// openFiles returns how many files the process may open.
func openFiles() int64 {
	const plenty = 1 << 30
	var files syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) != nil {
		return plenty
	}
	return int64(min(files.Cur, plenty))
}

// noteState is the ConnState hook of the server.
func (cs *connections) noteState(c net.Conn, state http.ConnState) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	switch state {
	case http.StateNew:
		k := &connection{Conn: c}
		if cs.draining.Load() {
			k.accepted = time.Now()
		}
		cs.all[c] = k
		cs.from[k.from]++
		k.waiting = cs.waiting.PushBack(k)
		if over := len(cs.all) - cs.most; over > 0 && (cs.held == nil || over > cs.held()) {
			cs.closeOne()
		}
	case http.StateIdle:
		beginHead(c)
		k := cs.all[c]
		cs.stopWaiting(k) // net/http answers OPTIONS * itself, without begin
		if cs.draining.Load() {
			k.idleSince = time.Now()
		}
		k.waiting = cs.waiting.PushBack(k)
	case http.StateClosed, http.StateHijacked:
		k := cs.all[c]
		cs.stopWaiting(k)
		delete(cs.all, c)
		cs.leave(k.from)
	case http.StateActive: // begins with the first byte of a request. See begin
	}
}

// closeOne closes a connection that waits. There is one, because the new one does.
func (cs *connections) closeOne() {
	e := cs.waiting.Front()
	worst := e.Value.(*connection)
	for range compared - 1 {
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

func (cs *connections) closeWaiting(k *connection) {
	cs.stopWaiting(k)
	c := k.Conn
	if t, ok := c.(*tls.Conn); ok {
		c = t.NetConn() // Close of a TLS connection may wait for the client
	}
	_ = c.Close()
}

func (cs *connections) stopWaiting(k *connection) {
	if k.waiting != nil {
		cs.waiting.Remove(k.waiting)
		k.waiting = nil
	}
}

func (cs *connections) leave(from netip.Addr) {
	cs.from[from]--
	if cs.from[from] == 0 {
		delete(cs.from, from)
	}
}

// begin notes that a connection has received the headers of a request from an address.
func (cs *connections) begin(c net.Conn, remote string) {
	endHead(c)
	cs.mu.Lock()
	defer cs.mu.Unlock()
	k := cs.all[c]
	cs.stopWaiting(k)
	k.keptAlive = !cs.draining.Load()
	if !k.keptAlive {
		k.accepted = time.Time{}
		k.busySince = time.Now()
	}
	if !k.from.IsValid() {
		cs.leave(k.from)
		k.from = fair.ClientOf(proxies.AddrOf(remote))
		cs.from[k.from]++
	}
}

// connKey is the key of the connection in the context of a request.
type connKey struct{}

// cancelKey is the key of the function that ends the contexts of a connection's requests.
type cancelKey struct{}

// connContext is the ConnContext hook of the server.
func connContext(ctx context.Context, c net.Conn) context.Context {
	ctx, cancel := context.WithCancel(ctx) // its parent never ends, and so keeps nothing of it
	return context.WithValue(context.WithValue(ctx, cancelKey{}, cancel), connKey{}, c)
}

// handler calls begin before next, and linger after it.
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

// FewReplies is how many replies have no bound on unsent bytes. Without it, the server writes more
// at a time, which costs less.
const FewReplies = 32

// BoundUnsent sets or lifts the bound on what the kernel takes of a large reply.
func BoundUnsent(r *http.Request, bound bool) {
	conn, ok := r.Context().Value(connKey{}).(net.Conn)
	switch {
	case !ok: // in tests
	case bound:
		sendbuffer.Bound(conn)
	default:
		sendbuffer.Free(conn)
	}
}
