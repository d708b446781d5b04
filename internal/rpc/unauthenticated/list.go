// Package unauthenticated limits the connections of clients that have not shown who they are. Only
// a few such connections may exist, and each only for a short time. So strangers cannot keep the
// hosts of the cluster out.
package unauthenticated

import (
	"net"
	"slices"
	"sync"
	"time"
)

// List has the unauthenticated connections of a server. It is safe for concurrent use.
type List struct {
	max   int
	limit time.Duration // how long a connection may stay unauthenticated

	mu   sync.Mutex
	list []*entry // the oldest first
}

type entry struct {
	conn    net.Conn
	from    string      // the IP address of the client
	timeout *time.Timer // closes conn at the timeout
}

// New returns a list for up to capacity connections. It closes each connection that is still in the
// list after limit.
func New(capacity int, limit time.Duration) *List { return &List{max: capacity, limit: limit} }

// Enter adds a connection to the list. If the list is full, it first makes room as CloseOne does.
// The caller calls leave when the client has authenticated, or the connection has ended.
func (g *List) Enter(c net.Conn) (leave func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.list) >= g.max {
		g.closeOneLocked()
	}
	n := &entry{c, Address(c), time.AfterFunc(g.limit, func() { _ = c.Close() })}
	g.list = append(g.list, n)
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.removeLocked(n)
	}
}

// CloseOne closes the oldest connection of the address that has the most connections. So a client
// that opens many connections loses only its own. CloseOne returns false if the list is empty.
func (g *List) CloseOne() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.closeOneLocked()
}

// closeOneLocked is CloseOne for a caller that holds g.mu.
func (g *List) closeOneLocked() bool {
	if len(g.list) == 0 {
		return false
	}
	count := map[string]int{}
	for _, old := range g.list {
		count[old.from]++
	}
	// Among equals MaxFunc returns the first, which is the oldest.
	worst := slices.MaxFunc(g.list, func(a, b *entry) int { return count[a.from] - count[b.from] })
	g.removeLocked(worst)
	_ = worst.conn.Close()
	return true
}

// removeLocked takes a connection off the list and stops its timeout, without closing it.
func (g *List) removeLocked(old *entry) {
	old.timeout.Stop()
	if at := slices.Index(g.list, old); at >= 0 {
		g.list = slices.Delete(g.list, at, at+1)
	}
}

// Address returns the IP address of the other end of a connection, "" for a unix socket.
func Address(c net.Conn) string {
	if a, ok := c.RemoteAddr().(*net.TCPAddr); ok {
		return a.IP.String()
	}
	return ""
}
