package history

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/fsbackend/fstest/memfs"
	"ostor/gateway/traffic"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testcluster"
	"ostor/internal/testkit/testseed"
)

// dying is the topology of a gateway that is killed in the middle of a pass. left counts how many
// more changes of records succeed.
type dying struct {
	*discovery.Topology
	left *atomic.Int64
}

// dyingServer is a name server as a dying gateway sees it.
type dyingServer struct {
	cluster.NameServer
	left *atomic.Int64
}

func (d dying) NameServerOfRecord(name string) (cluster.NameServer, error) {
	ns, err := d.Topology.NameServerOfRecord(name)
	return dyingServer{ns, d.left}, err
}

func (d dyingServer) ApplyRecords(ctx context.Context, c []cluster.RecordChange) error {
	if d.left.Add(-1) < 0 {
		return fault.New(fault.Unavailable, "killed")
	}
	return d.NameServer.ApplyRecords(ctx, c)
}

// store is a volume with two name servers.
type store struct {
	*discovery.Topology
	t   *testing.T
	fs  *memfs.FS
	now time.Time
}

func newStore(t *testing.T) *store {
	t.Helper()
	fs := memfs.New()
	c := testcluster.Start(t, testcluster.Options{Names: 2, FS: fs})
	return &store{Topology: c.Topology, t: t, fs: fs, now: time.Date(2026, 12, 21, 20, 0, 0, 0, time.UTC)}
}

// recorder returns the Recorder of a new gateway. Its option Small is negative, so that the
// Recorder reads all buckets only once a day, or after another gateway has died.
func (s *store) recorder(t cluster.Topology) *Recorder {
	return New(Options{Topology: t, Traffic: traffic.Periods{FS: s.fs}, Logger: slog.New(slog.DiscardHandler),
		Clock: func() time.Time { return s.now }, Small: -1,
		Space: func() (free, size uint64, err error) { return 600, 1000, nil },
		Buckets: func() (func(context.Context) (*cluster.Bucket, error), error) {
			var all []cluster.Bucket
			servers, err := s.RecordServers()
			for _, ns := range servers {
				page, err := ns.ListBuckets(s.t.Context(), cluster.ListBucketsRequest{})
				if err != nil {
					return nil, err
				}
				all = append(all, page.Buckets...)
			}
			return func(context.Context) (*cluster.Bucket, error) {
				if len(all) == 0 {
					return nil, nil
				}
				b := all[0]
				all = all[1:]
				return &b, nil
			}, err
		}})
}

// TestRecorder changes buckets for some days, while gateways are killed in the middle of their
// work. Whenever an hour is recorded, the sizes of all users and of the volume must be right, and
// no traffic may be missing or count twice.
func TestRecorder(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(testseed.New(t), 0))
	s := newStore(t)
	ctx := t.Context()
	type bucket struct {
		cluster.Bucket
		objects, bytes int64
	}
	buckets := map[string]*bucket{}
	next := cluster.BucketID(0)
	requests := int64(0) // each request has 10 bytes
	gateways := []*Recorder{s.recorder(s.Topology), s.recorder(s.Topology)}
	recorded := 0
	for hour := range 80 {
		// Make up to four random changes in this hour, and count each as a request.
		count := traffic.Open(traffic.Options{FS: s.fs,
			Gateway: cluster.NewServiceID(cluster.TypeGateway, uint64(hour%2)),
			Period:  30 * time.Minute, On: func() bool { return true }, Now: func() time.Time { return s.now },
			Keep: func() time.Duration { return 100 * time.Hour }, Logger: slog.New(slog.DiscardHandler)})
		for range r.IntN(5) {
			name := fmt.Sprint("bucket", r.IntN(8))
			b := buckets[name]
			ns, err := s.NameServerOfBucket(name)
			must.Succeed(t, err)
			switch {
			case b == nil:
				next++
				made, err := ns.CreateBucket(ctx, cluster.Bucket{Name: name, ID: next, Created: s.now,
					Owner: cluster.UserID(1 + r.IntN(3))})
				must.Succeed(t, err)
				buckets[name] = &bucket{Bucket: made}
			case r.IntN(6) == 0: // delete the bucket with all its content
				must.Succeed(t, s.EachNameServer(func(n cluster.NameServer) error {
					return n.SealBucket(ctx, b.ID, b.Epoch, true)
				}))
				must.Succeed(t, ns.DeleteBucket(ctx, name, b.ID, b.Epoch))
				delete(buckets, name)
			case r.IntN(6) == 0: // give the bucket to the next of the three users
				b.Owner = b.Owner%3 + 1
				b.Bucket, err = ns.UpdateBucket(ctx, b.Bucket)
				must.Succeed(t, err)
			default:
				size := 1 + r.Int64N(1000)
				key := fmt.Sprint("key", b.objects)
				keys, err := s.KeysFor(b.ID, key)
				must.Succeed(t, err)
				_, err = keys.CreateEmbedded(ctx, cluster.CreateEntryRequest{Bucket: b.ID,
					Entry: cluster.Entry{Key: key, Size: size, Modified: s.now, Owner: b.Owner}}, make([]byte, size))
				must.Succeed(t, err)
				b.objects++
				b.bytes += size
			}
			requests++
			count.Count(traffic.Key{Bucket: name, Created: 1, User: 7}, traffic.Counts{Put: 1, In: 10})
		}
		count.Close()
		// Sometimes simulate a billing system that has read and deleted the traffic records.
		if r.IntN(3) == 0 {
			// List all periods that have ended, from the first one on and without a limit.
			periods, _, err := traffic.Periods{FS: s.fs}.List("", 0, true)
			must.Succeed(t, err)
			for _, p := range periods {
				must.Succeed(t, traffic.Periods{FS: s.fs}.Delete(p.Name()))
			}
		}

		// Three minutes after an hour has ended, the gateways record that hour. Sometimes another
		// gateway tries first, and is killed.
		s.now = s.now.Add(time.Hour + 3*time.Minute)
		if r.IntN(3) == 0 {
			// The gateway is killed after up to nine changes of records.
			left := &atomic.Int64{}
			left.Store(r.Int64N(10))
			_ = s.recorder(dying{s.Topology, left}).Record(ctx) // fails, unless the pass ends before the kill
		}
		for _, g := range gateways {
			must.Succeed(t, g.Record(ctx))
		}
		s.now = s.now.Add(-3 * time.Minute)
		reader := Reader{s}
		// Check the histories only if the hour that has just ended is recorded.
		if last, err := reader.LastHour(ctx); err != nil || last != s.now.Unix()/3600-1 {
			must.Succeed(t, err)
			continue // the other gateways still wait for the one that was killed
		}
		recorded++

		// Compare the histories of the users, the buckets and the volume with the model.
		var total Point
		for user := range cluster.UserID(4) {
			var want Point
			for _, b := range buckets {
				if b.Owner == user {
					want.Bytes += b.bytes
					want.Objects += b.objects
				}
			}
			total.Bytes += want.Bytes
			total.Objects += want.Objects
			got, err := reader.User(ctx, user)
			must.Succeed(t, err)
			if p := got.last(); p.Bytes != want.Bytes || p.Objects != want.Objects {
				t.Fatalf("hour %d: user %d has %+v, want %+v", hour, user, p, want)
			}
		}
		for _, b := range buckets {
			got, err := reader.Bucket(ctx, &b.Bucket)
			must.Succeed(t, err)
			if p := got.last(); p.Bytes != b.bytes || p.Objects != b.objects {
				t.Fatalf("hour %d: bucket %s has %+v, want %+v", hour, b.Name, p, b)
			}
		}
		volume, err := reader.Volume(ctx)
		must.Succeed(t, err)
		var sum Traffic
		for _, p := range volume.Points {
			sum.Add(p.Traffic)
		}
		if p := volume.last(); p.Bytes != total.Bytes || p.Objects != total.Objects || sum.Requests != requests ||
			sum.In != 10*requests {
			t.Fatalf("hour %d: the volume has %+v and %+v, want %+v and %d requests", hour, p, sum, total, requests)
		}
	}
	if recorded < 30 {
		t.Errorf("only %d hours were recorded at once", recorded)
	}

	// The fake storage has 600 of 1000 bytes free. In its series, the field Objects has the total
	// size.
	storage, err := Reader{s}.Storage(ctx)
	must.Succeed(t, err)
	if p := storage.last(); p.Bytes != 400 || p.Objects != 1000 {
		t.Errorf("storage %+v", p)
	}

	// A user without buckets keeps their history for 400 days.
	for name, b := range buckets {
		ns, err := s.NameServerOfBucket(name)
		must.Succeed(t, err)
		err = s.EachNameServer(func(n cluster.NameServer) error { return n.SealBucket(ctx, b.ID, b.Epoch, true) })
		must.Succeed(t, err)
		must.Succeed(t, ns.DeleteBucket(ctx, name, b.ID, b.Epoch))
	}
	// The history must survive the first two steps, to day 398, and be gone after the last.
	for _, days := range []int{1, 397, 4} {
		s.now = s.now.AddDate(0, 0, days)
		for range 2 { // the first call may still wait for a gateway that was killed
			s.now = s.now.Add(time.Hour)
			must.Succeed(t, gateways[0].Record(ctx))
		}
		got, err := Reader{s}.User(ctx, 1)
		must.Succeed(t, err)
		if p := got.last(); p.Bytes != 0 || (len(got.Points) > 0) != (days != 4) {
			t.Errorf("%d days later: %d points, the last one is %+v", days, len(got.Points), p)
		}
	}
}

// TestRoundAfterOutage checks that a round that meets an outage is repeated soon, and that the
// usual interval applies again afterwards.
func TestRoundAfterOutage(t *testing.T) {
	t.Parallel()
	s := newStore(t)
	var left atomic.Int64 // how many more changes of records succeed: none at first
	r := s.recorder(dying{s.Topology, &left})
	if next, err := r.round(t.Context()); err == nil || next != 10*time.Second {
		t.Errorf("in an outage: got %v, and the next round in %v", err, next)
	}
	left.Store(1000)
	if next, err := r.round(t.Context()); err != nil || next != 5*time.Minute {
		t.Errorf("after it: got %v, and the next round in %v", err, next)
	}
}
