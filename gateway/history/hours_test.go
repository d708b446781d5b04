package history

import (
	"log/slog"
	"slices"
	"testing"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/gateway/access"
	"ostor/gateway/traffic"
	"ostor/internal/cluster"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testcluster"
	"ostor/nameserver"
)

// day is a volume whose name servers, gateways and recorder share a clock.
type day struct {
	*store
	clock   *fake.Clock
	buckets cluster.BucketID // the id of the last bucket that was created
}

var midnight = time.Date(2026, 12, 21, 0, 0, 0, 0, time.UTC)

func newDay(t *testing.T) *day {
	t.Helper()
	fs := memfs.New()
	clock := fake.ClockAt(midnight)
	c := testcluster.Start(t, testcluster.Options{Names: 2, FS: fs,
		Name: func(o *nameserver.Options) { o.Clock = clock.Now }})
	return &day{store: &store{Topology: c.Topology, t: t, fs: fs}, clock: clock}
}

// at sets the clock to that many hours and minutes after the first midnight, and returns d. Both
// arguments are plain counts, so hours from 24 on are on later days.
func (d *day) at(hour, minute time.Duration) *day {
	d.now = midnight.Add(hour*time.Hour + minute*time.Minute)
	d.clock.Set(d.now)
	return d
}

// record lets a new gateway record the last hour that has ended.
func (d *day) record() { must.Succeed(d.t, d.recorder(d.Topology).Record(d.t.Context())) }

func (d *day) create(name string, owner cluster.UserID) *cluster.Bucket {
	ns, err := d.NameServerOfBucket(name)
	must.Succeed(d.t, err)
	d.buckets++
	b, err := ns.CreateBucket(d.t.Context(), cluster.Bucket{Name: name, ID: d.buckets, Created: d.now, Owner: owner})
	must.Succeed(d.t, err)
	return &b
}

// remove deletes a bucket with all its objects.
func (d *day) remove(b *cluster.Bucket) {
	ctx := d.t.Context()
	must.Succeed(d.t, d.EachNameServer(func(n cluster.NameServer) error {
		const force = true
		return n.SealBucket(ctx, b.ID, b.Epoch, force)
	}))
	ns, err := d.NameServerOfBucket(b.Name)
	must.Succeed(d.t, err)
	must.Succeed(d.t, ns.DeleteBucket(ctx, b.Name, b.ID, b.Epoch))
}

// put stores an object, and counts the request in the traffic as a gateway would.
func (d *day) put(b *cluster.Bucket, key string, size int64) {
	keys, err := d.KeysFor(b.ID, key)
	must.Succeed(d.t, err)
	_, err = keys.CreateEmbedded(d.t.Context(), cluster.CreateEntryRequest{Bucket: b.ID,
		Entry: cluster.Entry{Key: key, Size: size, Modified: d.now, Owner: b.Owner}}, make([]byte, size))
	must.Succeed(d.t, err)

	// Count a request of user 99. Its traffic must go to the bucket's owner, and not to that
	// sender. Close stores the count.
	count := traffic.Open(traffic.Options{FS: d.fs, Gateway: cluster.NewServiceID(cluster.TypeGateway, 1),
		Period: 30 * time.Minute, On: func() bool { return true }, Now: d.clock.Now,
		Keep: func() time.Duration { return 1000 * time.Hour }, Logger: slog.New(slog.DiscardHandler)})
	count.Count(traffic.Key{Bucket: b.Name, Created: b.Created.Unix(), User: 99, Owner: b.Owner},
		traffic.Counts{Put: 1, In: size})
	count.Close()
}

// row is an expected point: the hour since the first midnight, the bytes, the objects, and the
// bytes uploaded in that hour.
type row [4]int64

// want checks that the series of a subject has exactly these points.
func (d *day) want(of subject, want ...row) {
	d.t.Helper()
	s, _, err := Reader{d}.series(d.t.Context(), of)
	must.Succeed(d.t, err)
	var got []row
	for _, p := range s.Points {
		got = append(got, row{p.Hour - midnight.Unix()/3600, p.Bytes, p.Objects, p.In})
	}
	if !slices.Equal(got, want) {
		d.t.Errorf("%s has %v, want %v", of, got, want)
	}
}

// wantAll checks that the series of the bucket, of its owner and of the volume all have exactly
// these points.
func (d *day) wantAll(b *cluster.Bucket, want ...row) {
	d.t.Helper()
	for _, of := range []subject{bucketSeries(b.Name), userSeries(b.Owner), volumeSeries} {
		d.want(of, want...)
	}
}

// TestNothingBeforeItHappened checks that an upload at 20:28 appears in hour 20 once that has
// ended, and that the pass for hour 19 records nothing of it.
func TestNothingBeforeItHappened(t *testing.T) {
	t.Parallel()
	d := newDay(t)
	b := d.at(20, 28).create("box", 1)
	d.put(b, "a", 101)
	// At 20:30 the pass is for hour 19, so all series must stay empty.
	d.at(20, 30).record()
	d.wantAll(b)
	d.want(spaceSeries)
	// The next pass records hour 20, with 101 bytes in one object, all uploaded in that hour.
	d.at(21, 3).record()
	d.wantAll(b, row{20, 101, 1, 101})
}

// TestChangesBeforeThePass changes a bucket between the end of an hour and its recording, also at
// midnight. Each change must count for the hour in which it was made.
func TestChangesBeforeThePass(t *testing.T) {
	t.Parallel()
	d := newDay(t)
	b := d.at(22, 59).create("box", 1)
	d.put(b, "a", 100)
	d.at(23, 0).put(b, "a", 10)
	d.put(b, "b", 1)
	d.at(23, 4).record()
	d.at(24, 1).put(b, "c", 500)
	d.at(24, 4).record()
	d.at(25, 4).record()
	// A row has the hour, the bytes and objects at the end of that hour, and the bytes uploaded in
	// it.
	d.wantAll(b, row{22, 100, 1, 100}, row{23, 11, 2, 11}, row{24, 511, 3, 500})
}

// TestDowntime checks that changes count for their own hours if the next pass comes hours or days
// later.
func TestDowntime(t *testing.T) {
	t.Parallel()
	// The variable "back" is the hour in which the gateways run again.
	for _, back := range []time.Duration{9, 10 * 24} {
		d := newDay(t)
		d.at(1, 3).record()
		early := d.create("early", 1)
		late := d.create("late", 1)
		d.at(1, 40).put(early, "a", 100)
		d.at(2, 1).put(late, "a", 20)
		d.at(back, 20).put(early, "b", 3)
		d.at(back, 25).record()
		d.at(back+1, 3).record()
		// A row has the hour, the bytes and objects at the end of that hour, and the bytes uploaded
		// in it.
		d.want(bucketSeries("early"), row{1, 100, 1, 100}, row{int64(back), 103, 2, 3})
		for _, of := range []subject{userSeries(1), volumeSeries} {
			d.want(of, row{1, 100, 1, 100}, row{2, 120, 2, 20}, row{int64(back), 123, 3, 3})
		}
	}
}

// TestDeletionBeforeDowntime checks that the deletion of a bucket counts for the hour of its last
// request, although the pass comes much later.
func TestDeletionBeforeDowntime(t *testing.T) {
	t.Parallel()
	d := newDay(t)
	// At 01:10, user 1 creates the bucket. The method record makes a pass.
	b := d.at(1, 10).create("box", 1)
	d.put(b, "a", 100)
	d.at(2, 3).record()
	d.at(2, 30).put(b, "b", 1)
	d.remove(b)
	d.at(9, 25).record()
	// A row has the hour, the stored bytes, the objects, and the bytes uploaded in that hour.
	d.want(userSeries(1), row{1, 100, 1, 100}, row{2, 0, 0, 1})
}

// TestNameOfDeletedBucket gives the name of a deleted bucket to another account within an hour.
// Each account must get only the traffic and the size of its own bucket.
func TestNameOfDeletedBucket(t *testing.T) {
	t.Parallel()
	d := newDay(t)
	// At 5:10, account 1 creates the bucket, stores 100 bytes, and deletes the bucket. At 5:20,
	// account 2 creates it again, and stores 7 bytes.
	first := d.at(5, 10).create("box", 1)
	d.put(first, "a", 100)
	d.remove(first)
	d.put(d.at(5, 20).create("box", 2), "a", 7)
	d.at(6, 3).record()
	// A row has the hour, the stored bytes, the objects, and the bytes uploaded in that hour.
	d.want(userSeries(1), row{5, 0, 0, 100})
	d.want(userSeries(2), row{5, 7, 1, 7})
	d.want(bucketSeries("box"), row{5, 7, 1, 7})
	d.want(volumeSeries, row{5, 7, 1, 107})
}

// TestNewOwnerAfterTheHour gives a bucket to another account between the end of an hour and its
// recording. That hour must count for the former owner.
func TestNewOwnerAfterTheHour(t *testing.T) {
	t.Parallel()
	d := newDay(t)
	b := d.at(23, 10).create("box", 1)
	d.put(b, "a", 100)

	// The owner changes from 1 to 2 at one minute past midnight.
	former := []access.FormerOwner{{User: 1, Until: d.at(24, 1).now.Add(access.OwnerMargin)}}
	b.Owner = 2
	b.Attrs = cluster.SetAttribute(b.Attrs, cluster.AttrOwners, access.EncodeOwners(former))
	ns, err := d.NameServerOfBucket(b.Name)
	must.Succeed(t, err)
	_, err = ns.UpdateBucket(t.Context(), *b)
	must.Succeed(t, err)
	d.at(24, 3).record()
	d.at(25, 3).record()
	// A row has the hour, the bytes and objects at its end, and the bytes uploaded in it.
	d.want(userSeries(1), row{23, 100, 1, 100}, row{24, 0, 0, 0})
	d.want(userSeries(2), row{24, 100, 1, 0})
}

// TestAddressOfDeletedAccount checks that the e-mail address of a deleted account is kept for 400
// days, and then removed.
func TestAddressOfDeletedAccount(t *testing.T) {
	t.Parallel()
	d := newDay(t)
	gone := DeletedAccount{ID: 7, Address: "shop@example.com", Deleted: midnight}
	must.Succeed(t, gone.Store(t.Context(), d))
	for _, days := range []time.Duration{399, 402} {
		d.at(days*24, 3).record()
		got, err := Reader{d}.DeletedAccount(t.Context(), 7)
		if kept := err == nil && got.Address == gone.Address; kept != (days == 399) {
			t.Errorf("after %d days: %+v, %v", days, got, err)
		}
	}
}
