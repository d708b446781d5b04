package objserver

import (
	"math"
	"sync"
	"time"
)

// backlog bounds the reads or the writes that transfers start beside their first one. More of them
// help against latency, but when the mount lacks bandwidth they only delay the log and other
// requests, until calls time out. So a server has at most as many bytes under way as the mount has
// lately finished in backlogTime, and minBacklog more.
type backlog struct {
	mu       sync.Mutex
	underWay int
	rate     float64 // bytes per second, at the time at
	at       time.Time
}

const (
	minBacklog  = 16 << 20
	backlogTime = time.Second
	rateMemory  = 100 * time.Millisecond // bytes that ended so long ago count 1/e for the rate
)

func (b *backlog) hasRoom() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ageLocked()
	return float64(b.underWay) < minBacklog+b.rate*backlogTime.Seconds()
}

func (b *backlog) begin(bytes int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.underWay += bytes
}

func (b *backlog) end(bytes int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ageLocked()
	b.underWay -= bytes
	b.rate += float64(bytes) / rateMemory.Seconds()
}

func (b *backlog) ageLocked() {
	now := time.Now()
	b.rate *= math.Exp(-float64(now.Sub(b.at)) / float64(rateMemory))
	b.at = now
}
