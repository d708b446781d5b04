// Package unauthenticated limits the connections of clients that have not shown who they are. There
// is room for a few, and each client has little time. So strangers cannot keep members of the
// cluster out.
package unauthenticated

import (
	"net"
	"slices"
	"sync"
	"time"
)

// List has the unauthenticated connections of a server. It is safe for concurrent use.
type List struct {
	max  int
	time time.Duration

	mu   sync.Mutex
	list []*entry // the oldest first
}

type entry struct {
	conn net.Conn
	from string // IP address
	left *time.Timer
}

// New returns a list for up to places connections. It closes each of them after limit.
func New(capacity int, limit time.Duration) *List { return &List{max: capacity, time: limit} }

// Enter gives a connection a place. When there is none, it makes one with CloseOne. The caller
// calls leave when the client has authenticated, or the connection has ended.
func (g *List) Enter(c net.Conn) (leave func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.list) >= g.max {
		g.closeOneLocked()
	}
	n := &entry{c, Address(c), time.AfterFunc(g.time, func() { _ = c.Close() })}
	g.list = append(g.list, n)
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.removeLocked(n)
	}
}

// CloseOne closes the oldest connection of the address that has most. So strangers only take places
// away from themselves. It returns false if there is none.
func (g *List) CloseOne() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.closeOneLocked()
}

func (g *List) closeOneLocked() bool {
	if len(g.list) == 0 {
		return false
	}
	count := map[string]int{}
	for _, old := range g.list {
		count[old.from]++
	}
	worst := slices.MaxFunc(g.list, func(a, b *entry) int { return count[a.from] - count[b.from] })
	g.removeLocked(worst)
	_ = worst.conn.Close()
	return true
}

func (g *List) removeLocked(old *entry) {
	old.left.Stop()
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
