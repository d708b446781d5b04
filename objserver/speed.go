package objserver

import (
	"sync"
	"sync/atomic"
	"time"

	"ostor/fsbackend"
)

// An object server adapts to its mount with three gauges. Each answers one question:
//
//   - writeGauge: should an upload go on receiving while its last piece is written? It looks at
//     every write, because the upload waits for a write whatever has delayed it.
//   - stripeGauge: should a new object be spread over several files? It looks at the fastest write
//     of each upload, because stripes save only round trips to the mount.
//   - mountSpeed: should repeated reads bypass the page cache? It looks at the rate of all direct
//     reads together.
//
// So they share no measurement. A mount can have slow writes and fast reads.

// writeGauge tells from the last writes of a server whether its mount is slow. One write that a
// busy processor has delayed does not change the answer.
type writeGauge struct {
	level atomic.Int32 // 0 to twice slowLevel. A lost update does no harm.
}

const (
	// slowWrite is the time from which writes go on in other goroutines. The buffers before the
	// server cover faster ones.
	slowWrite = time.Millisecond
	slowLevel = 2
)

func (g *writeGauge) slow() bool { return g.level.Load() >= slowLevel }

func (g *writeGauge) observe(took time.Duration) {
	if took >= slowWrite {
		g.level.Store(min(g.level.Load()+1, 2*slowLevel))
	} else {
		g.level.Store(max(g.level.Load()-1, 0))
	}
}

// stripeGauge tells whether to stripe new objects.
type stripeGauge struct {
	mayPay bool // the files of the mount take one write at a time, which waits for its servers
	slow   atomic.Bool
	noRoom verdict
}

// stripeWait is the time of a write from which stripes save more than their syncs cost.
const stripeWait = 2 * time.Millisecond

func (g *stripeGauge) pay() bool { return g.slow.Load() && !g.noRoom.holds() }

// foundNoRoom lets the next uploads try the other kind of blocks. On a full file system, only the
// blocks of deleted objects are free.
func (g *stripeGauge) foundNoRoom(striped bool) {
	if striped {
		g.noRoom.set()
	} else {
		g.noRoom.clear()
	}
}

// observe takes the time of the fastest large write of an upload, or 0. The others may have waited
// for each other, or for a processor. It reports whether stripes have begun to pay.
func (g *stripeGauge) observe(fastest time.Duration) (begun bool) {
	if !g.mayPay || fastest == 0 {
		return false
	}
	slow := fastest >= stripeWait
	return !g.slow.Swap(slow) && slow
}

const (
	// fastDisk is the rate from which a disk serves repeated reads itself, in bytes per second.
	// Most SSDs reach it, and no hard disk does.
	fastDisk = 300 << 20
	// sampleTime is over how much reading the rate is measured. Even a fast disk has short stalls.
	sampleTime = time.Second
)

// mountSpeed tells whether to read a piece again costs less than to keep it in the page cache. That
// is so only for a fast local disk: a direct read takes less processor time than a copy out of the
// page cache, but a network and its servers take more.
type mountSpeed struct {
	local        bool
	queuesWrites bool         // a file takes one write or sync at a time
	cephFUSE     fsbackend.FS // the mount if it is one of ceph-fuse, or nil
	transfers    atomic.Int32 // large reads of clients that are under way
	slow         verdict

	mu      sync.Mutex
	running int           // direct reads
	since   time.Time     // from when their time is not in busy yet
	busy    time.Duration // in which at least one was running
	bytes   int           // that were read in that time
}

func speedOf(fs fsbackend.FS) *mountSpeed {
	m := &mountSpeed{local: fsbackend.OnLocalDisk(fs), queuesWrites: fsbackend.QueuesWrites(fs)}
	if fsbackend.OnCephFUSE(fs) {
		m.cephFUSE = fs
	}
	return m
}

func (m *mountSpeed) isFast() bool { return m.local && !m.slow.holds() }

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
	m.running++
	if m.running == 1 {
		m.since = now
	}
}

func (m *mountSpeed) end(bytes int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	m.running--
	m.busy += now.Sub(m.since)
	m.since = now
	m.bytes += bytes
	if m.busy < sampleTime {
		return
	}
	if float64(m.bytes) < fastDisk*m.busy.Seconds() {
		m.slow.set()
	}
	m.busy = 0
	m.bytes = 0
}

// verdict is a finding against stripes or direct reads. While it holds they are not used, so
// nothing could show that they work again. Therefore it expires.
type verdict struct {
	until atomic.Pointer[time.Time]
}

const verdictLasts = time.Minute

func (v *verdict) set()   { v.until.Store(new(time.Now().Add(verdictLasts))) }
func (v *verdict) clear() { v.until.Store(nil) }

func (v *verdict) holds() bool {
	until := v.until.Load()
	return until != nil && time.Now().Before(*until)
}
