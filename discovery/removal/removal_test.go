package removal_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/discovery/removal"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testcluster"
	"ostor/internal/testkit/testseed"
	"ostor/objserver"
	"ostor/pools"
)

const (
	bucket = cluster.BucketID(7)
	hour   = time.Hour
)

// site is a volume whose servers run in this process.
type site struct {
	*discovery.Topology
	fs      *memfs.FS
	servers *testcluster.Cluster
}

// newSite makes a volume with 2 name servers and 3 object servers.
func newSite(t *testing.T) *site {
	t.Helper()
	fs := memfs.New()
	c := testcluster.Start(t, testcluster.Options{Names: 2, Objects: 3, FS: fs, Standalone: true,
		Routing: func(o *discovery.Options) { o.PollEvery = hour },
		Object: func(o *objserver.Options) {
			// Switch the background tasks off, and keep the files small.
			o.JanitorEvery = -1
			o.ScrubEvery = -1
			o.MemtableBytes = 256 << 10
			o.Geometry = func(pools.Pool) pools.Geometry { return pools.Geometry{BlocksPerRegion: 8, Regions: 2} }
		}})
	return &site{Topology: c.Topology, fs: fs, servers: c}
}

// recover starts a site on the files that a power cut of s has left.
func (s *site) recover(t *testing.T, fs *memfs.FS) *site {
	t.Helper()
	c := s.servers.Recover(t, fs)
	return &site{Topology: c.Topology, fs: fs, servers: c}
}

// stop checks and stops the servers.
func (s *site) stop(t *testing.T) {
	t.Helper()
	must.Succeed(t, s.servers.Check(t.Context()))
	must.Succeed(t, s.servers.Stop())
}

// body returns the content of test object n. Its length and its bytes depend on n.
func body(n int) []byte { return bytes.Repeat([]byte{byte(n), byte(n >> 8), 3}, 1+n*n*7%60_000) }

// write stores the bytes of test object n on a server, under a guard for key. The object has no
// name until site.name gives it one.
func (s *site) write(t *testing.T, key string, n int, server cluster.ServiceID) cluster.Link {
	t.Helper()
	l := cluster.Link{Server: server, Object: cluster.NewObjectID()}
	ns, _ := s.KeysFor(bucket, key)
	if err := ns.Guard(t.Context(), cluster.Guard{Bucket: bucket, Key: key, Content: l, Timeout: hour}); err != nil {
		t.Fatal(err)
	}
	b := body(n)
	_, err := s.servers.Object(server).CreateObject(t.Context(), l.Object, int64(len(b)), bytes.NewReader(b))
	must.Succeed(t, err)
	return l
}

// name creates an entry with a key for test object n, whose bytes are at the link l.
func (s *site) name(ctx context.Context, key string, n int, l cluster.Link) error {
	ns, _ := s.KeysFor(bucket, key)
	_, err := ns.CreateEntry(ctx, cluster.CreateEntryRequest{Bucket: bucket, Versioning: cluster.VersioningEnabled,
		Entry: cluster.Entry{Key: key, Modified: time.UnixMilli(5), Size: int64(len(body(n))), ETag: "e", Content: l}})
	return err
}

// fill creates n objects, spread over all object servers.
func (s *site) fill(t *testing.T, n int) {
	t.Helper()
	v := s.Volume()
	for i := range n {
		key := fmt.Sprintf("dir%d/%d", i%5, i)
		if err := s.name(t.Context(), key, i, s.write(t, key, i, v.Objects()[i%3])); err != nil {
			t.Fatal(err)
		}
	}
}

// check verifies the first n objects that fill has created.
func (s *site) check(t *testing.T, n int) {
	t.Helper()
	for i := range n {
		key := fmt.Sprintf("dir%d/%d", i%5, i)
		if err := s.read(t.Context(), key, i); err != nil {
			t.Errorf("%s: %v", key, err)
		}
	}
}

// read returns an error unless the object with a key has the bytes of test object n.
func (s *site) read(ctx context.Context, key string, n int) error {
	ns, _ := s.KeysFor(bucket, key)
	e, err := ns.Lookup(ctx, cluster.LookupRequest{Bucket: bucket, Key: key})
	if err != nil {
		return err
	}
	os, err := s.ObjectServer(e.Content.Server)
	if err != nil {
		return err
	}
	var got bytes.Buffer
	if err := os.ReadObject(ctx, e.Content.Object, 0, e.Size, &got); err != nil {
		return err
	}
	if !bytes.Equal(got.Bytes(), body(n)) {
		return errors.New("other bytes")
	}
	return nil
}

// options returns the options for a quick removal of the object server id. Negative durations mean
// no wait.
func (s *site) options(id cluster.ServiceID) removal.Options {
	return removal.Options{FS: s.fs, Topology: s.Topology, Server: id, Pause: 10 * time.Millisecond, Notice: -1,
		LostAfter: -1}
}

// TestCrash cuts the power at random moments of a removal. Every object must be there afterwards,
// and the removal must continue.
func TestCrash(t *testing.T) {
	t.Parallel()
	const objects = 60
	rng := testseed.Rand(t)
	s := newSite(t)
	s.fill(t, objects)
	id := s.Volume().Objects()[1]

	// Save up to six states that a power cut could leave, at syncs that lie further and further
	// apart.
	var mu sync.Mutex
	var crashed []*memfs.FS
	syncs := 0
	next := 1 // the number of the sync at which the next state is saved
	s.fs.OnSync(func(_, _ string) {
		mu.Lock()
		defer mu.Unlock()
		syncs++
		if syncs == next && len(crashed) < 6 {
			crashed = append(crashed, s.fs.CrashClone(memfs.Some(rng.Uint64())))
			next += 1 + rng.IntN(1+2*syncs)
		}
	})
	if _, err := removal.Server(t.Context(), s.options(id)); err != nil {
		t.Fatal(err)
	}
	s.fs.OnSync(nil)
	s.check(t, objects)
	s.stop(t)

	// Start the servers on each saved state, and repeat the removal.
	for i, fs := range crashed {
		after := s.recover(t, fs)
		after.check(t, objects)
		v := after.Volume()
		p, err := removal.Server(t.Context(), after.options(id))
		// An error is accepted only if the server had left the descriptor before the power cut.
		if err != nil && slices.Contains(v.Objects(), id) {
			t.Errorf("crash %d: %v", i, err)
		}
		after.check(t, objects)
		t.Logf("crash %d: moved %d objects afterwards", i, p.Moved)
		after.stop(t)
	}
	if syncs < 20 || len(crashed) < 3 {
		t.Errorf("only %d syncs and %d crashes", syncs, len(crashed))
	}
}

// TestFrozenGateway begins writes before a removal, and continues them late. A write with a guard
// must delay the removal until WritesFor is over, and a guard that comes after the removal must be
// refused.
func TestFrozenGateway(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.fill(t, 6)
	id := s.Volume().Objects()[0]

	// Both writes have stored their bytes, but only the first has a guard. Neither has a name yet.
	guarded := s.write(t, "guarded", 1, id)
	late := cluster.Link{Server: id, Object: cluster.NewObjectID()}
	_, err := s.servers.Object(id).CreateObject(t.Context(), late.Object, 3, strings.NewReader("abc"))
	must.Succeed(t, err)

	// Start the removal, and wait until it reports that it waits for running writes.
	o := s.options(id)
	waits := make(chan struct{}, 1000)
	o.Report = func(p removal.Progress) {
		if strings.Contains(p.Waiting, "running writes") {
			waits <- struct{}{}
		}
	}
	removed := make(chan error, 1)
	go func() {
		_, err := removal.Server(t.Context(), o)
		removed <- err
	}()
	<-waits
	// The removal waits for the guard of this write, so the write can finish.
	if err := s.name(t.Context(), "guarded", 1, guarded); err != nil {
		t.Error(err)
	}
	if err := <-removed; err != nil {
		t.Fatal(err)
	}
	if err := s.read(t.Context(), "guarded", 1); err != nil {
		t.Error(err)
	}

	// The second write comes too late.
	ns, _ := s.KeysFor(bucket, "late")
	g := cluster.Guard{Bucket: bucket, Key: "late", Content: late, Timeout: hour}
	if err := ns.Guard(t.Context(), g); !errors.Is(err, fault.GuardGone) {
		t.Errorf("a late guard: %v", err)
	}

	// When WritesFor is over, the removal makes running writes fail.
	id = s.Volume().Objects()[0]
	guarded = s.write(t, "second", 1, id)
	o = s.options(id)
	// A negative WritesFor means that the removal does not wait at all.
	o.WritesFor = -1
	if _, err := removal.Server(t.Context(), o); err != nil {
		t.Fatal(err)
	}
	if err := s.name(t.Context(), "second", 1, guarded); !errors.Is(err, fault.GuardGone) {
		t.Errorf("a write that has ended: %v", err)
	}
	s.check(t, 6)
}

// TestDamaged removes a server that lacks the bytes of an object. The removal must fail, must be
// cancellable, and must succeed with AcceptLoss.
func TestDamaged(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.fill(t, 30)
	v := s.Volume()
	id := v.Objects()[2]

	// Give an object a name, and then delete its bytes.
	lost := s.write(t, "lost", 1, id)
	if err := s.name(t.Context(), "lost", 1, lost); err != nil {
		t.Fatal(err)
	}
	if err := s.servers.Object(id).DeleteObjects(t.Context(), []cluster.ObjectID{lost.Object}); err != nil {
		t.Fatal(err)
	}
	p, err := removal.Server(t.Context(), s.options(id))
	if !errors.Is(err, fault.Precondition) || p.Lost != 1 || len(p.Examples) != 1 || p.Examples[0].Key != "lost" {
		t.Errorf("got %+v, %v", p, err)
	}
	// Nevertheless, the 10 intact objects on the server have moved. They are a third of the 30
	// objects.
	if p.Moved != 10 {
		t.Errorf("moved %d objects, want 10", p.Moved)
	}
	// After a cancellation, the server takes new objects again.
	if err := removal.Cancel(t.Context(), s.fs, s.Topology, id); err != nil {
		t.Fatal(err)
	}
	if v := s.Volume(); v.IsLeaving(id) {
		t.Error("the server is still leaving")
	}
	if err := s.name(t.Context(), "again", 2, s.write(t, "again", 2, id)); err != nil {
		t.Fatal(err)
	}

	// With AcceptLoss, the removal moves the one new object, and gives up the lost one.
	o := s.options(id)
	o.AcceptLoss = true
	o.MaxLoss = 1
	if p, err := removal.Server(t.Context(), o); err != nil || p.Lost != 1 || p.Moved != 1 {
		t.Errorf("got %+v, %v", p, err)
	}
	s.check(t, 30)
	if err := s.read(t.Context(), "again", 2); err != nil {
		t.Error(err)
	}
}

// TestChanges cancels a running removal, which must return fault.Stale. Then it runs two removals
// of the same server at once, which must lose nothing.
func TestChanges(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.fill(t, 30)
	id := s.Volume().Objects()[0]
	s.write(t, "running", 1, id) // the guard of this write keeps the removal waiting
	removed := make(chan error, 2)
	remove := func(writesFor time.Duration) {
		o := s.options(id)
		o.WritesFor = writesFor
		_, err := removal.Server(t.Context(), o)
		removed <- err
	}

	// Cancel the removal at a random moment. Repeat the cancellation until the removal ends,
	// because the first cancellation may come before the removal has begun.
	go remove(hour)
	rng := rand.New(rand.NewPCG(testseed.New(t), 1))
	time.Sleep(time.Duration(rng.IntN(30)) * time.Millisecond)
	for {
		err := removal.Cancel(t.Context(), s.fs, s.Topology, id)
		if err != nil {
			t.Fatal(err)
		}
		select {
		case err := <-removed:
			if !errors.Is(err, fault.Stale) {
				t.Errorf("a removal that was cancelled: %v", err)
			}
		case <-time.After(20 * time.Millisecond):
			continue
		}
		break
	}

	// One of two concurrent removals may find that the other has removed the server.
	const noWait = -1
	go remove(noWait)
	go remove(noWait)
	for range 2 {
		if err := <-removed; err != nil && !errors.Is(err, fault.Exists) && !errors.Is(err, fault.NotFound) {
			t.Error(err)
		}
	}
	if v := s.Volume(); slices.Contains(v.Objects(), id) {
		t.Error("the server is still there")
	}
	s.check(t, 30)
}

// TestDeleteFiles checks that the files of an object server can be deleted only after its removal,
// that the deletion can be repeated, and that the server's id is not used again.
func TestDeleteFiles(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	v := s.Volume()
	id := v.Objects()[0]
	stopped := removal.Stopping{}
	if err := removal.DeleteFiles(t.Context(), s.fs, v.ID, id, stopped); !errors.Is(err, fault.Precondition) {
		t.Errorf("a server that the volume has: %v", err)
	}
	if _, err := removal.Server(t.Context(), s.options(id)); err != nil {
		t.Fatal(err)
	}
	s.stop(t)
	if volume, err := discovery.LeftVolume(s.fs, id); err != nil || volume != v.ID {
		t.Errorf("the server has left volume %s, %v", volume, err)
	}
	for range 2 {
		if err := removal.DeleteFiles(t.Context(), s.fs, v.ID, id, stopped); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := s.fs.Stat(discovery.ServiceDir(id)); err == nil {
		t.Error("the directory exists")
	}
	next, err := discovery.CreateVolume(s.fs, discovery.VolumeSpec{Names: 1, Objects: 1})
	if err != nil || next.Objects()[0] == id {
		t.Errorf("the new volume has %v, %v", next.Objects(), err)
	}
}

// TestVolume removes a volume. It also repeats the removal on the state that a power cut would
// leave at each step.
func TestVolume(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.fill(t, 10)
	v := s.Volume()

	// The servers learn that their volume is removed, and stop.
	stopping, stopped := s.UntilRemoved(t.Context(), v.Names[0])
	defer stopped()
	if err := discovery.MarkRemoved(s.fs, v.ID); err != nil {
		t.Fatal(err)
	}
	if err := s.Refresh(); err != nil {
		t.Fatal(err)
	}
	<-stopping.Done()
	s.stop(t)

	// Save a state that a power cut could leave at each sync of the deletion.
	var mu sync.Mutex // services are deleted at the same time
	var crashed []*memfs.FS
	s.fs.OnSync(func(_, _ string) {
		mu.Lock()
		defer mu.Unlock()
		crashed = append(crashed, s.fs.CrashClone(memfs.Some(uint64(len(crashed)))))
	})
	// remove deletes the volume in a file system. Only the mark of its removal may remain.
	remove := func(fs *memfs.FS) {
		t.Helper()
		err := removal.Volume(t.Context(), fs, v.ID,
			func(cluster.ServiceID) removal.Stopping { return removal.Stopping{} })
		if err != nil {
			t.Error(err)
		}
		for _, dir := range []string{"services", discovery.VolumeDir(v.ID)} {
			left, err := fs.List(dir)
			onlyMarkerLeft := len(left) == 0 || slices.Equal(left, []string{"removed"})
			if err != nil || !onlyMarkerLeft {
				t.Errorf("%s has %v, %v", dir, left, err)
			}
		}
	}
	remove(s.fs)
	s.fs.OnSync(nil)
	for _, fs := range crashed {
		remove(fs)
	}

	// The ids of the volume and of its servers are not used again.
	next, err := discovery.CreateVolume(s.fs, discovery.VolumeSpec{Names: 1, Objects: 1})
	if err != nil || next.ID == v.ID || slices.Contains(v.Names, next.Names[0]) {
		t.Errorf("the next volume is %v, %v", next.ID, err)
	}
}

// unreachable is an object server that cannot be reached for a while. Its error wraps a
// fault.NotFound, as the error for a missing directory does. That must not be mistaken for a
// missing object.
type unreachable struct {
	cluster.ObjectServer
	calls atomic.Int32 // how many more calls fail
}

func (a *unreachable) StatObject(ctx context.Context, id cluster.ObjectID) (cluster.ObjectInfo, error) {
	if a.calls.Add(-1) >= 0 {
		return cluster.ObjectInfo{}, fault.Wrap(fault.Unavailable, fault.New(fault.NotFound, "no claims"),
			"find service")
	}
	return a.ObjectServer.StatObject(ctx, id)
}

// TestAway removes a server that cannot be reached for a while. Even with AcceptLoss, nothing is
// lost.
func TestAway(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.fill(t, 30)
	id := s.Volume().Objects()[0]
	server := &unreachable{ObjectServer: s.servers.Object(id)}
	s.SetLocalObject(id, server)
	o := s.options(id)

	// While all calls to the server fail, the removal returns an error, and reports the server's 10
	// objects as lost. server.calls is the number of calls that will fail.
	server.calls.Store(1000)
	if p, err := removal.Server(t.Context(), o); fault.KindOf(err) != fault.Unavailable || p.Lost != 10 {
		t.Errorf("a server that does not answer: %+v, %v", p, err)
	}
	// Run the removal twice more. In the first run only one call fails, and the run is interrupted
	// once some objects have moved. In the second run five calls fail, so that calls fail during a
	// pass too.
	for _, calls := range []int32{1, 5} {
		server.calls.Store(calls)
		o.AcceptLoss = true
		o.MaxLoss = 1000
		o.LostAfter = time.Minute
		ctx, cancel := context.WithCancel(t.Context())
		if calls == 1 {
			o.Report = func(p removal.Progress) {
				if p.Moved > 3 {
					cancel()
				}
			}
		}
		p, err := removal.Server(ctx, o)
		expected := err == nil || errors.Is(err, context.Canceled) || fault.KindOf(err) == fault.NotFound
		if p.Lost != 0 || !expected {
			t.Errorf("after %d calls: %+v, %v", calls, p, err)
		}
		cancel()
	}
	if v := s.Volume(); slices.Contains(v.Objects(), id) {
		t.Error("the server is still there")
	}
	s.check(t, 30)
}

// damaged is an object server that cannot write, because a page of its tables is damaged.
type damaged struct{ cluster.ObjectServer }

func (damaged) CreateObject(context.Context, cluster.ObjectID, int64, io.Reader) (cluster.ObjectInfo, error) {
	return cluster.ObjectInfo{}, fault.New(fault.Corrupt, "a damaged page")
}

// TestDamagedTarget moves objects while one of the two target servers is damaged. Its errors must
// not count as lost objects.
func TestDamagedTarget(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.fill(t, 30)
	all := s.Volume().Objects()
	s.SetLocalObject(all[1], damaged{s.servers.Object(all[1])})
	if p, err := removal.Server(t.Context(), s.options(all[0])); err != nil || p.Lost != 0 || p.Moved != 10 {
		t.Errorf("got %+v, %v", p, err)
	}
	s.check(t, 30)
}

// TestMissingInDescriptor takes a server out of the volume's descriptor, as can happen when the
// descriptor's file is damaged. The server must keep running, and its files must stay.
func TestMissingInDescriptor(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.fill(t, 30)
	v := s.Volume()
	id := v.Objects()[2]
	serving, cancel := s.UntilRemoved(t.Context(), id)
	defer cancel()
	before := v.Classes
	// change publishes a descriptor with other object servers.
	change := func(classes []discovery.ObjectClass) {
		t.Helper()
		_, err := discovery.ChangeVolume(s.fs, v.ID, func(v *discovery.Volume) error {
			v.Classes = classes
			return nil
		})
		if err := errors.Join(err, s.Refresh()); err != nil {
			t.Fatal(err)
		}
	}

	// The third server vanishes from the descriptor, although names refer to it.
	change([]discovery.ObjectClass{{Servers: v.Objects()[:2]}})
	for _, acceptLoss := range []bool{false, true} {
		o := s.options(id)
		o.AcceptLoss = acceptLoss
		o.MaxLoss = 2 // the server has more than 2 objects
		if _, err := removal.Server(t.Context(), o); !errors.Is(err, fault.Precondition) {
			t.Errorf("remove a server that is missing in the descriptor, accept loss %t: %v", acceptLoss, err)
		}
	}
	err := removal.DeleteFiles(t.Context(), s.fs, v.ID, id, removal.Stopping{})
	if !errors.Is(err, fault.Precondition) {
		t.Errorf("delete its files: %v", err)
	}
	s.check(t, 30)
	if serving.Err() != nil {
		t.Error("the server has stopped")
	}

	// An interrupted removal also leaves a server that is missing from the descriptor. But nothing
	// refers to that server, so the next call must complete the removal.
	change(before)
	if _, err := removal.Server(t.Context(), s.options(id)); err != nil {
		t.Fatal(err)
	}
	// Without the record that the server has left, the removal looks interrupted.
	if err := s.fs.Remove(discovery.VolumeDir(v.ID) + "/left/" + id.String()); err != nil {
		t.Fatal(err)
	}
	if _, err := removal.Server(t.Context(), s.options(id)); err != nil {
		t.Error(err)
	}
	if left, err := discovery.HasLeft(s.fs, v.ID, id); !left || err != nil {
		t.Errorf("left %t, %v", left, err)
	}
}

// TestRepeatedRemoval repeats a removal that was killed after it had created its record that the
// server has left, and before it synced that record. The record must then survive a power cut,
// because the caller goes on to delete the server's files.
func TestRepeatedRemoval(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	v := s.Volume()
	id := v.Objects()[2]
	_, err := removal.Server(t.Context(), s.options(id))
	must.Succeed(t, err)

	// Replace the record by one that is not durable.
	dir := discovery.VolumeDir(v.ID) + "/left"
	record := dir + "/" + id.String()
	must.Succeed(t, s.fs.Remove(record))
	must.Succeed(t, s.fs.SyncDir(dir))
	unsynced, err := s.fs.Create(record)
	must.Succeed(t, err)
	must.Succeed(t, unsynced.Close())

	_, err = removal.Server(t.Context(), s.options(id))
	must.Succeed(t, err)
	left, err := discovery.HasLeft(s.fs.CrashClone(memfs.Nothing), v.ID, id)
	if !left || err != nil {
		t.Errorf("the record is lost in a power cut (%v)", err)
	}
}

// TestBalance stores all objects on one of three servers. Then all must get about the same number
// of bytes, and no object may change.
func TestBalance(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	const objects = 120
	v := s.Volume()
	for i := range objects {
		key := fmt.Sprintf("dir%d/%d", i%5, i)
		if err := s.name(t.Context(), key, i, s.write(t, key, i, v.Objects()[0])); err != nil {
			t.Fatal(err)
		}
	}
	used := func(ctx context.Context, id cluster.ServiceID) (int64, error) {
		return s.servers.Object(id).UsedBytes(ctx)
	}
	total, err := used(t.Context(), v.Objects()[0])
	if err != nil {
		t.Fatal(err)
	}
	balance := func() removal.Progress {
		t.Helper()
		p, err := removal.Balance(t.Context(), removal.BalanceOptions{Topology: s.Topology, Used: used})
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	p := balance()
	if part := float64(p.Bytes) / float64(total); part < 0.6 || part > 0.68 {
		t.Errorf("%d of %d bytes have moved, want two thirds", p.Bytes, total)
	}
	for _, id := range v.Objects()[1:] {
		if n, err := used(t.Context(), id); err != nil || float64(n) < 0.28*float64(total) {
			t.Errorf("server %s has %d of %d bytes, %v", id, n, total, err)
		}
	}
	s.check(t, objects)

	// Wait until garbage collection has freed the old copies.
	for end := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		n, err := used(t.Context(), v.Objects()[0])
		if err != nil || time.Now().After(end) {
			t.Fatalf("the first server still has %d bytes, %v", n, err)
		}
		if n == total-p.Bytes {
			break
		}
	}
	if again := balance(); again.Moved != 0 {
		t.Errorf("the second time %d objects have moved", again.Moved)
	}
	s.check(t, objects)
}

// TestBalanceCountsAllUnmoved lets two full servers give objects to a third that cannot write. The
// error must count the objects of both.
func TestBalanceCountsAllUnmoved(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	all := s.Volume().Objects()
	const objects = 6
	for i := range objects {
		key := fmt.Sprint(i)
		if err := s.name(t.Context(), key, i, s.write(t, key, i, all[i%2])); err != nil {
			t.Fatal(err)
		}
	}
	s.SetLocalObject(all[2], damaged{s.servers.Object(all[2])})

	// The first two servers claim to be so full that they must give all their objects away.
	sizes := map[cluster.ServiceID]int64{all[0]: 1 << 30, all[1]: 1 << 30}
	used := func(_ context.Context, id cluster.ServiceID) (int64, error) { return sizes[id], nil }
	_, err := removal.Balance(t.Context(), removal.BalanceOptions{Topology: s.Topology, Used: used})
	if want := fmt.Sprint(objects, " objects could not be moved"); !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}
