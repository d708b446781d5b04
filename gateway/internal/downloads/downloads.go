// Package downloads tells name servers which versions a gateway is reading. They keep the bytes of
// these versions, so a download survives when its object is replaced or deleted.
//
// A download that ends within a tick costs no call. Longer ones are on a list for each name server.
// The list is sent when it changes, and again every two seconds, because a name server that
// restarts forgets it. The garbage delay protects a download until its list has arrived.
//
// # Goroutines and locks
//
// A timer ticks while there are downloads or lists. Each name server has at most one goroutine that
// sends, so a server that hangs delays no other. [Table.Close] waits for them. The only lock is
// Table.mu, and no call is made under it.
package downloads

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"ostor/internal/base/hold"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

const (
	// tick is how often the table checks which lists must be sent.
	tick = 250 * time.Millisecond
	// repeatAfter is how often a list that has not changed is sent again.
	repeatAfter = 2 * time.Second
	sendTimeout = 2 * time.Second
	// closeTimeout limits the calls with which Close withdraws the lists. It can be short, because
	// a list that is not withdrawn expires.
	closeTimeout = 250 * time.Millisecond
	// minLife is the least time for which a name server keeps a list.
	minLife = 30 * time.Second
	// troubleAfter is how many calls in a row must fail before Trouble reports it.
	troubleAfter = 3
)

// Table has the running downloads of a gateway. It is safe for concurrent use. A nil Table does
// nothing.
type Table struct {
	keepers cluster.DownloadKeepers
	gateway uint64 // a random id by which name servers tell the lists of gateways apart
	// The field "life" is how long a name server keeps a list of downloads that is not sent again.
	life time.Duration

	ctx     context.Context // cancelled by Close
	cancel  context.CancelFunc
	sending sync.WaitGroup

	mu      sync.Mutex
	running []download
	free    []Handle // the indexes of the unused elements in the slice "running"
	lists   map[cluster.ServiceID]*list
	timer   *time.Timer // nil while there is nothing to do
}

// Handle names a download between Begin and End.
type Handle int

type download struct {
	cluster.Download
	key   string // "" if this element of Table.running is unused
	isOld bool   // the download was already running at the last tick
}

// list is the list of downloads that was last sent to one name server, with the result of sending
// it.
type list struct {
	downloads []cluster.Download
	sent      time.Time // when the last call with a non-empty list began
	arrived   bool      // the last call was answered
	isSending bool
	failures  int   // how many calls in a row have failed
	err       error // the error of the last call
}

// New returns a table for a gateway that holds requests for holdFor. Name servers keep its lists
// for longer than a request can be held, in case the gateway cannot send the lists again during
// that time. New returns nil if the topology does not implement cluster.DownloadKeepers.
func New(t cluster.Topology, holdFor time.Duration) *Table {
	keepers, ok := t.(cluster.DownloadKeepers)
	if !ok {
		return nil
	}
	ctx, cancel := context.WithCancel(context.Background())
	return &Table{
		keepers: keepers,
		gateway: rand.Uint64(),
		life:    min(minLife+hold.StallFactor*holdFor, cluster.MaxDownloadLife),
		ctx:     ctx,
		cancel:  cancel,
		lists:   map[cluster.ServiceID]*list{},
	}
}

// Begin registers a download of the version e, so that its bytes are kept. The caller must pass the
// handle to End.
func (t *Table) Begin(bucket cluster.BucketID, e *cluster.Entry) (h Handle) {
	if t == nil {
		return 0
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	// The handle is an index into t.running. Reuse a free one if there is any.
	if last := len(t.free) - 1; last >= 0 {
		h = t.free[last]
		t.free = t.free[:last]
	} else {
		h = Handle(len(t.running))
		t.running = append(t.running, download{})
	}
	t.running[h] = download{Bucket: bucket, Version: e.Version, key: e.Key}
	if t.timer == nil {
		t.timer = time.AfterFunc(tick, t.tick)
	}
	return h
}

// End removes a download.
func (t *Table) End(h Handle) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.running[h] = download{}
	t.free = append(t.free, h)
}

// tick is the timer's function. It sends each name server its list of downloads if the list has
// changed or must be repeated. It stops the timer when there is nothing left to report.
func (t *Table) tick() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ctx.Err() != nil {
		return
	}
	// Find the downloads that have run long enough to be reported, by name server. t.lists has what
	// was last sent to each server.
	wanted := t.oldDownloads()
	for server := range wanted {
		if t.lists[server] == nil {
			t.lists[server] = new(list)
		}
	}
	for server, l := range t.lists {
		downloads := wanted[server]
		age := time.Since(l.sent)
		upToDate := l.arrived && slices.Equal(l.downloads, downloads)
		switch {
		case l.isSending:
			// Only one call at a time goes to a server.
		case len(downloads) == 0 && (upToDate || age > t.life):
			// The name server knows no downloads of this gateway: it has got the empty list, or the
			// last list has expired.
			delete(t.lists, server)
		case !upToDate || age >= repeatAfter:
			t.startSending(server, l, downloads)
		}
	}

	// Every element of t.running is unused if all of their indexes are in t.free.
	noDownloads := len(t.free) == len(t.running)
	if len(t.lists) == 0 && noDownloads {
		t.timer = nil
		return
	}
	t.timer.Reset(tick)
}

// oldDownloads returns the downloads that were already running at the last tick, grouped by name
// server. It marks the newer downloads as old for the next tick.
func (t *Table) oldDownloads() map[cluster.ServiceID][]cluster.Download {
	old := map[cluster.ServiceID][]cluster.Download{}
	for i := range t.running {
		d := &t.running[i]
		if !d.isOld {
			d.isOld = d.key != "" // an unused element has no key, and never becomes old
			continue
		}
		if server := t.keepers.KeeperOf(d.Bucket, d.key); len(old[server]) < cluster.MaxDownloads {
			old[server] = append(old[server], d.Download)
		}
	}
	return old
}

// startSending sends downloads to a server in a new goroutine, and records the result in l. The
// caller holds t.mu.
func (t *Table) startSending(server cluster.ServiceID, l *list, downloads []cluster.Download) {
	if len(downloads) > 0 {
		l.sent = time.Now()
	}
	l.downloads = downloads
	l.isSending = true
	t.sending.Go(func() {
		err := t.send(t.ctx, sendTimeout, server, downloads)
		t.mu.Lock()
		defer t.mu.Unlock()
		l.isSending = false
		// Name servers up to release 0.4.0 do not support the call. Their refusal is no failure.
		l.arrived = err == nil || fault.KindOf(err) == fault.NotSupported
		l.failures++
		l.err = err
		if l.arrived {
			l.failures = 0
		}
	})
}

// Trouble returns an error if the list for some name server has failed to arrive several times in a
// row, and otherwise nil.
func (t *Table) Trouble() error {
	if t == nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, server := range slices.Sorted(maps.Keys(t.lists)) {
		if l := t.lists[server]; l.failures >= troubleAfter && len(l.downloads) > 0 {
			return fmt.Errorf("name server %s does not get the reports of downloads: %w", server, l.err)
		}
	}
	return nil
}

// send reports the downloads d to a name server, with a timeout of limit. An empty d withdraws the
// gateway's list.
func (t *Table) send(ctx context.Context, limit time.Duration, server cluster.ServiceID, d []cluster.Download) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return t.keepers.KeepDownloads(ctx, server, cluster.DownloadList{Gateway: t.gateway, Life: t.life, Downloads: d})
}

// Close withdraws all lists from the name servers. Downloads that begin later are not reported.
func (t *Table) Close(ctx context.Context) {
	if t == nil {
		return
	}
	t.mu.Lock()
	t.cancel()
	lists := t.lists
	t.lists = nil
	t.mu.Unlock()
	t.sending.Wait()

	// Send each name server an empty list, which withdraws the previous list. Errors do not matter,
	// because lists expire.
	var withdrawing sync.WaitGroup
	for server := range lists {
		withdrawing.Go(func() { _ = t.send(ctx, closeTimeout, server, nil) })
	}
	withdrawing.Wait()
}
