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

// writeGauge estimates from the last writes of a server whether its mount is slow. One write that a
// busy processor has delayed does not change the answer.
type writeGauge struct {
	// level rises with each slow write and falls with each fast one, between 0 and twice slowLevel.
	// Concurrent updates may get lost, which does no harm.
	level atomic.Int32
}

const (
	// A write that takes slowWrite or longer counts as slow, and on a slow mount uploads write in
	// other goroutines. A faster write needs no goroutine, because the buffers between client and
	// server can take the bytes that arrive meanwhile.
	slowWrite = time.Millisecond
	slowLevel = 2
)

// slow reports whether the recent writes to the mount were mostly slow.
func (g *writeGauge) slow() bool { return g.level.Load() >= slowLevel }

// observe counts one write, which took the given time, as slow or as fast.
func (g *writeGauge) observe(took time.Duration) {
	// The level moves one step up or down, and stays between 0 and twice slowLevel.
	if took >= slowWrite {
		g.level.Store(min(g.level.Load()+1, 2*slowLevel))
	} else {
		g.level.Store(max(g.level.Load()-1, 0))
	}
}

// stripeGauge decides whether to stripe new objects: to spread their last bytes over several files,
// which are written at the same time.
type stripeGauge struct {
	// The field mayPay says that stripes can help on this mount: each file takes only one write at
	// a time, and each write takes a round trip.
	mayPay bool
	slow   atomic.Bool  // the fastest write of the last large upload took stripeWait or longer
	noRoom expiringFlag // a striped upload has lately found the file system full
}

// If a write takes stripeWait or longer, spreading an object over several files saves more time
// than the additional syncs cost.
const stripeWait = 2 * time.Millisecond

// payOff reports whether new objects should be striped now: writes are slow, and no striped upload
// has lately found the file system full.
func (g *stripeGauge) payOff() bool { return g.slow.Load() && !g.noRoom.isSet() }

// foundNoRoom notes that an upload has found the file system full. If that upload was striped, the
// next ones are not, and vice versa. On a full file system only the blocks of deleted objects are
// free, and their sizes may suit only striped objects, or only objects without stripes.
func (g *stripeGauge) foundNoRoom(striped bool) {
	if striped {
		g.noRoom.set()
	} else {
		g.noRoom.clear()
	}
}

// observe takes the duration of the fastest large write of an upload, or 0 if there was none.
// Slower writes say little about the mount, because they may have waited for each other or for a
// processor. observe reports whether stripes have just begun to pay off.
func (g *stripeGauge) observe(fastest time.Duration) (begun bool) {
	if !g.mayPay || fastest == 0 {
		return false
	}
	slow := fastest >= stripeWait
	return !g.slow.Swap(slow) && slow // writes were fast before, and are slow now
}

const (
	// fastDisk is the rate, in bytes per second, from which repeated reads go to the disk instead
	// of the page cache. Most SSDs reach it, and no hard disk does.
	fastDisk = 300 << 20
	// sampleTime is the reading time over which the rate is averaged. It must not be short, because
	// even a fast disk has short stalls.
	sampleTime = time.Second
)

// mountSpeed decides whether reading a piece again with direct I/O costs less than keeping it in
// the page cache. That is so only for a fast local disk. There a direct read takes less CPU time
// than a copy out of the page cache, but a network and its servers take more.
type mountSpeed struct {
	local        bool         // the mount is a local disk
	queuesWrites bool         // a file takes one write or sync at a time
	cephFUSE     fsbackend.FS // the mount if it is one of ceph-fuse, or nil
	transfers    atomic.Int32 // large reads of clients that are under way
	slow         expiringFlag

	mu      sync.Mutex
	running int           // the number of direct reads under way
	since   time.Time     // the moment up to which the field "busy" has been updated
	busy    time.Duration // for how long at least one direct read was running, since the last measurement
	bytes   int           // the bytes that direct reads have read since the last measurement
}

// speedOf returns a mountSpeed for the kind of mount that fs is, without any measurement yet.
func speedOf(fs fsbackend.FS) *mountSpeed {
	m := &mountSpeed{local: fsbackend.OnLocalDisk(fs), queuesWrites: fsbackend.QueuesWrites(fs)}
	if fsbackend.OnCephFUSE(fs) {
		m.cephFUSE = fs
	}
	return m
}

// isFast reports whether the mount is a local disk that was not found to be slow lately.
func (m *mountSpeed) isFast() bool { return m.local && !m.slow.isSet() }

// latency returns how much of the duration of a read could be hidden by reading ahead. For a
// network mount, that is all of it. A local disk is shared by all running transfers, so only this
// one's share counts: the rest is time in the queue, which reading ahead would only make longer.
func (m *mountSpeed) latency(took time.Duration) time.Duration {
	if !m.local {
		return took
	}
	return took / time.Duration(max(1, m.transfers.Load()))
}

// begin notes the start of a direct read. The caller must call end when the read has ended.
func (m *mountSpeed) begin(now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.running++
	if m.running == 1 {
		m.since = now
	}
}

// end notes the end of a direct read. After each sampleTime of reading, it checks whether the disk
// is slow.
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

	// A sample is complete. Compare its rate with that of a fast disk, and begin the next one.
	if float64(m.bytes) < fastDisk*m.busy.Seconds() {
		m.slow.set()
	}
	m.busy = 0
	m.bytes = 0
}

// expiringFlag is a flag that turns stripes or direct reads off. It expires after flagLasts.
// Otherwise they would stay off for ever, because only using them can show that they work again.
type expiringFlag struct {
	until atomic.Pointer[time.Time]
}

const flagLasts = time.Minute

func (v *expiringFlag) set()   { v.until.Store(new(time.Now().Add(flagLasts))) }
func (v *expiringFlag) clear() { v.until.Store(nil) }

func (v *expiringFlag) isSet() bool {
	until := v.until.Load()
	return until != nil && time.Now().Before(*until)
}
