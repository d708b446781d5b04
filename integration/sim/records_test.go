package sim

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// counted names the service records (with a slash) and the buckets whose epochs are checked. Each
// change adds one to the epoch. The names are spread over both name servers.
var counted = [...]string{"/u/counted", "/tmp/counted", "counted-0", "counted-1", "counted-2"}

// recordHistory has the known epochs of the counted records.
type recordHistory struct {
	mu      sync.Mutex
	highest map[string]cluster.Epoch          // highest epoch that anybody has seen
	made    map[string]map[cluster.Epoch]bool // epochs of acknowledged changes
	changes int
	reads   int
}

// changeRecords changes and reads the counted records as gateways do, until the given time. It
// checks that no change is lost, and that no read returns a lower epoch than was known when it
// began.
func (w *world) changeRecords(until time.Time) {
	h := &w.site.records
	for time.Now().Before(until) && w.sleep(w.duration(unit/2)) {
		d := w.pickGateway()
		if d == nil {
			continue
		}

		// Remember the highest known epoch of a random record. Then read the record, or change it.
		name := counted[w.below(len(counted))]
		h.mu.Lock()
		before := h.highest[name]
		h.mu.Unlock()
		ctx, cancel := context.WithTimeout(d.p.ctx, 20*unit)
		// The last argument says whether to change the record.
		epoch, changed, err := countOne(ctx, d.topo, name, w.chance(0.5))
		cancel()
		if err != nil {
			continue
		}

		// The epoch must not go back. A change must make an epoch that nobody has had before, or
		// else an earlier change was lost.
		h.mu.Lock()
		if h.made[name] == nil {
			h.made[name] = make(map[cluster.Epoch]bool)
		}
		wentBack := epoch < before
		// h.made has the epochs that acknowledged changes have produced.
		isKnownEpoch := epoch == before || h.made[name][epoch]
		lostChange := changed && isKnownEpoch
		if wentBack || lostChange {
			w.violation("record %s: epoch %d (changed: %t) after epoch %d was known", name, epoch, changed, before)
		}
		h.highest[name] = max(h.highest[name], epoch)
		if changed {
			h.made[name][epoch] = true
			h.changes++
		} else {
			h.reads++
		}
		h.mu.Unlock()
	}
}

// countOne reads one of the records that are listed in counted, and also changes it if change is
// set. It returns the resulting epoch, which is 0 if the record does not exist yet.
func countOne(ctx context.Context, t cluster.Topology, name string, change bool) (
	epoch cluster.Epoch, changed bool, err error,
) {
	if isBucket := name[0] != '/'; isBucket {
		return countBucket(ctx, t, name, change)
	}
	ns, err := t.NameServerOfRecord(name)
	if err != nil {
		return 0, false, err
	}
	r, err := ns.GetRecord(ctx, name)
	if errors.Is(err, fault.NotFound) {
		r = cluster.Record{}
		err = nil
	}
	if err != nil || !change {
		return r.Epoch, false, err
	}
	// Change a second record too, so that the change has several records.
	err = ns.ApplyRecords(ctx, []cluster.RecordChange{
		{Name: name, Value: []byte("x"), Expect: r.Epoch},
		// The second record has one of three names, so that the number of records stays small.
		{Name: fmt.Sprintf("%s-%d", name, r.Epoch%3), Value: []byte("y"), Expect: cluster.AnyEpoch},
	})
	return r.Epoch + 1, true, err
}

// countBucket reads the record of a bucket. If change is set, it creates the bucket or writes it
// again, which raises its epoch. It returns the resulting epoch, or 0 if there is no bucket.
func countBucket(ctx context.Context, t cluster.Topology, name string, change bool) (
	epoch cluster.Epoch, changed bool, err error,
) {
	ns, err := t.NameServerOfBucket(name)
	if err != nil {
		return 0, false, err
	}
	b, err := ns.GetBucket(ctx, name)
	switch {
	case errors.Is(err, fault.NoBucket) && change:
		b = cluster.Bucket{Name: name, ID: cluster.BucketID(cluster.RandomID()), Owner: 1, Created: time.Now()}
		b, err = ns.CreateBucket(ctx, b)
		return b.Epoch, true, err
	case errors.Is(err, fault.NoBucket):
		return 0, false, nil
	case err != nil || !change:
		return b.Epoch, false, err
	}
	b, err = ns.UpdateBucket(ctx, b)
	return b.Epoch, true, err
}
