package nameserver

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
)

// The collector leaves the bytes of running downloads alone. Rules:
//
//  1. Garbage stays in the queue while a gateway lists its version as a download. An object server
//     cannot decide that: it forgets its readers when it moves, and it does not know that a reader
//     of one part will come for the next one.
//  2. The collector waits after a start, after it has received slots, and after a lapse of its
//     lease. Otherwise it would be faster than the gateways, whose lists it does not have yet.
//  3. No download keeps garbage for more than maxKeep, or on an object server that is being
//     removed. Otherwise one slow client could block the space, or the operator, for ever.
const (
	minListWait = 10 * time.Second // of rule 2, which waits for GarbageDelay within these limits
	maxListWait = 30 * time.Second
	maxKeep     = 24 * time.Hour
	maxListed   = 1 << 20 // downloads of all gateways
)

// downloadTable has the lists of the gateways. Its times are monotonic, so a clock that jumps ends
// no list.
type downloadTable struct {
	mu    sync.Mutex
	lists map[uint64]downloadList // by gateway
	count int                     // of all their downloads
	since time.Time               // lists that were sent before this time may be missing
}

type downloadList struct {
	downloads []cluster.Download
	until     time.Time
}

var _ cluster.DownloadKeeper = (*Server)(nil)

// KeepDownloads implements [cluster.DownloadKeeper]. It needs neither the mount nor the lease, so
// it works during a stall.
func (s *Server) KeepDownloads(_ context.Context, l cluster.DownloadList) error {
	if len(l.Downloads) > cluster.MaxDownloads || l.Life <= 0 || l.Life > cluster.MaxDownloadLife {
		return fault.New(fault.Invalid, "a list of %d downloads for %v, but the limits are %d and %v",
			len(l.Downloads), l.Life, cluster.MaxDownloads, cluster.MaxDownloadLife)
	}
	t := &s.downloads
	t.mu.Lock()
	defer t.mu.Unlock()
	count := t.count - len(t.lists[l.Gateway].downloads) + len(l.Downloads)
	if count > maxListed {
		return fault.New(fault.Busy, "gateways list more than %d downloads", maxListed)
	}
	t.count = count
	if len(l.Downloads) == 0 {
		delete(t.lists, l.Gateway)
		return nil
	}
	t.lists[l.Gateway] = downloadList{slices.Clone(l.Downloads), time.Now().Add(l.Life)}
	return nil
}

func (t *downloadTable) init() {
	t.lists = make(map[uint64]downloadList)
	t.expectLists()
}

// expectLists begins a wait of rule 2.
func (t *downloadTable) expectLists() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.since = time.Now()
}

// awaitsLists reports whether the collector must wait because of rule 2.
func (s *Server) awaitsLists() bool {
	if s.collectsAtOnce() {
		return false
	}
	wait := min(max(s.opts.GarbageDelay, minListWait), maxListWait)
	if lease, ok := s.opts.Owner.(interface{ LapsedWithin(time.Duration) bool }); ok && lease.LapsedWithin(wait) {
		return true
	}
	s.downloads.mu.Lock()
	defer s.downloads.mu.Unlock()
	return time.Since(s.downloads.since) < wait
}

// dropExpired forgets the lists of gateways that have ended or cannot be heard.
func (t *downloadTable) dropExpired() {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(t.lists, func(_ uint64, l downloadList) bool {
		if now.Before(l.until) {
			return false
		}
		t.count -= len(l.downloads)
		return true
	})
}

// downloadSet has the versions that are being read. For each of their buckets it also has a
// Download without a version.
type downloadSet map[cluster.Download]bool

func (t *downloadTable) running() downloadSet {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := make(downloadSet, t.count)
	for _, l := range t.lists {
		for _, d := range l.downloads {
			all[d], all[cluster.Download{Bucket: d.Bucket}] = true, true
		}
	}
	return all
}

// needs reports whether a download needs the objects of a garbage entry (rules 1 and 3).
func (running downloadSet) needs(g *table.Garbage, now int64) bool {
	if g.Source != table.FromVersion || g.Version.IsZero() && g.Kind != table.GarbageBucket {
		return false
	}
	return running[cluster.Download{Bucket: g.Bucket, Version: g.Version}] && now-g.Due < maxKeep.Milliseconds()
}
