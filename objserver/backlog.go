package objserver

import (
	"math"
	"sync"
	"time"
)

// backlog limits the bytes of the reads, or of the writes, that uploads and downloads run
// concurrently. A transfer may always start one read or write, and starts further ones only while
// the backlog has room.
//
// Concurrent I/O hides latency. But when the mount lacks bandwidth, it only delays the log and
// other requests, until calls time out. So the limit is minBacklog, plus the bytes that the mount
// transfers in backlogTime at its recent rate.
type backlog struct {
	mu       sync.Mutex
	underWay int       // bytes whose read or write has begun, and has not ended
	rate     float64   // moving average of the throughput, in bytes per second
	at       time.Time // when the moving average of the throughput was last updated
}

const (
	minBacklog  = 16 << 20
	backlogTime = time.Second
	rateMemory  = 100 * time.Millisecond // the time constant of the moving average backlog.rate
)

// hasRoom reports whether a transfer may start a further concurrent read or write.
func (b *backlog) hasRoom() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ageLocked()
	// The bytes under way may be minBacklog, and in addition what the mount transfers in
	// backlogTime at its measured rate.
	return float64(b.underWay) < minBacklog+b.rate*backlogTime.Seconds()
}

// begin adds a read or write of the given size to the backlog. The caller must call end after it.
func (b *backlog) begin(bytes int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.underWay += bytes
}

// end removes a finished read or write from the backlog, and counts its bytes for the throughput.
func (b *backlog) end(bytes int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ageLocked()
	b.underWay -= bytes
	// b.rate is a moving average in bytes per second, over about the time rateMemory.
	b.rate += float64(bytes) / rateMemory.Seconds()
}

// ageLocked lets the rate decay exponentially for the time since its last update.
func (b *backlog) ageLocked() {
	now := time.Now()
	b.rate *= math.Exp(-float64(now.Sub(b.at)) / float64(rateMemory))
	b.at = now
}
