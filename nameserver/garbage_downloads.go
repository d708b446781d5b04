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
//     could not protect downloads: it forgets its readers when it moves, and it does not know that
//     the reader of one part will come for the next part.
//  2. The collector waits after the server has started, has received slots, or has had a lapse of
//     its lease. Otherwise it could delete garbage before the gateways have sent their lists again.
//  3. No download keeps garbage for more than maxKeep, or on an object server that is being
//     removed. Otherwise one slow client could block the space, or the operator, for ever.
const (
	// While lists of downloads may be missing, the collector waits for GarbageDelay, but at least
	// minListWait and at most maxListWait.
	minListWait = 10 * time.Second
	maxListWait = 30 * time.Second

	maxKeep   = 24 * time.Hour // how long a download can keep garbage from being deleted
	maxListed = 1 << 20        // limit on the downloads in the lists of all gateways together
)

// downloadTable has the lists of running downloads that the gateways have sent. It uses the
// monotonic clock, so a jump of the wall clock makes no list expire.
type downloadTable struct {
	mu    sync.Mutex
	lists map[uint64]downloadList // by the id of the gateway
	count int                     // number of downloads in all lists
	since time.Time               // lists that were sent before this time may be missing
}

// downloadList has the running downloads of one gateway, and the time at which the list expires.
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
	// The new list replaces the gateway's previous one, so count the total without that.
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

// expectLists makes the collector wait, so that the gateways can send their lists of downloads.
func (t *downloadTable) expectLists() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.since = time.Now()
}

// awaitsLists reports whether the collector must wait because lists of downloads may still be
// missing (rule 2 at the top of this file).
func (s *Server) awaitsLists() bool {
	if s.collectsAtOnce() {
		return false
	}
	wait := min(max(s.opts.GarbageDelay, minListWait), maxListWait)
	// During a lapse of the lease, the server may have missed lists of downloads. Not every
	// implementation of Options.Owner can report lapses.
	if lease, ok := s.opts.Owner.(interface{ LapsedWithin(time.Duration) bool }); ok && lease.LapsedWithin(wait) {
		return true
	}
	s.downloads.mu.Lock()
	defer s.downloads.mu.Unlock()
	return time.Since(s.downloads.since) < wait
}

// dropExpired forgets the lists that were not renewed in time, because their gateways have stopped
// or are unreachable.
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

// downloadSet has the versions that clients are downloading. For each of their buckets it also has
// a Download without a version, which keeps the bucket's content if the bucket is deleted.
type downloadSet map[cluster.Download]bool

// running returns the downloads in the lists of all gateways.
func (t *downloadTable) running() downloadSet {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := make(downloadSet, t.count)
	for _, l := range t.lists {
		for _, d := range l.downloads {
			all[d] = true
			// A Download without a version stands for the whole bucket, and keeps the content of a
			// deleted bucket.
			all[cluster.Download{Bucket: d.Bucket}] = true
		}
	}
	return all
}

// needs reports whether a running download needs the objects of a garbage entry. It is false once
// the entry has been due for maxKeep.
func (running downloadSet) needs(g *table.Garbage, now int64) bool {
	if g.Source != table.FromVersion {
		return false
	}
	// In the set, a Download without a version stands for a whole bucket. It must match only the
	// garbage entry of a deleted bucket, and not other entries that happen to have no version.
	if g.Version.IsZero() && g.Kind != table.GarbageBucket {
		return false
	}
	return running[cluster.Download{Bucket: g.Bucket, Version: g.Version}] && now-g.Due < maxKeep.Milliseconds()
}
