package objserver

import (
	"sync"
	"sync/atomic"
	"time"

	"ostor/fsbackend"
)

const (
	// fastDisk is the rate from which a disk serves repeated reads itself, in bytes per second.
	// Most SSDs reach it, and no hard disk does.
	fastDisk = 300 << 20
	// sampleTime is over how much reading the rate is measured. Even a fast disk has short stalls.
	sampleTime = time.Second
	// slowFor is how long a disk counts as slow. Then it is measured again.
	slowFor = time.Minute
)

// mountSpeed tells whether to read a piece again costs less than to keep it in the page cache. That
// is so only for a fast local disk: a direct read takes less processor time than a copy out of the
// page cache, but a network and its servers take more.
type mountSpeed struct {
	local     bool
	transfers atomic.Int32 // large reads of clients that are under way

	mu        sync.Mutex
	running   int           // direct reads
	since     time.Time     // from when their time is not in busy yet
	busy      time.Duration // in which at least one was running
	bytes     int           // that were read in that time
	slowUntil time.Time
}

func speedOf(fs fsbackend.FS) *mountSpeed { return &mountSpeed{local: fsbackend.OnLocalDisk(fs)} }

func (m *mountSpeed) isFast() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.local && !time.Now().Before(m.slowUntil)
}

// latency returns how much of the time of a read could be hidden by reading ahead. On a local disk
// the rest was spent in the queue behind other transfers, and more reads only make that longer.
func (m *mountSpeed) latency(took time.Duration) time.Duration {
	if !m.local {
		return took
	}
	return took / time.Duration(max(1, m.transfers.Load()))
}

// begin and end enclose a direct read.
func (m *mountSpeed) begin(now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.running++; m.running == 1 {
		m.since = now
	}
}

func (m *mountSpeed) end(bytes int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	m.running--
	m.busy, m.since = m.busy+now.Sub(m.since), now
	if m.bytes += bytes; m.busy < sampleTime {
		return
	}
	if float64(m.bytes) < fastDisk*m.busy.Seconds() {
		m.slowUntil = now.Add(slowFor)
	}
	m.busy, m.bytes = 0, 0
}
