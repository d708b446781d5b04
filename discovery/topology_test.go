package discovery

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/rpc/wire"
)

// refused is an error of a call that was not executed.
type refused struct{ error }

func (r refused) Unwrap() error   { return r.error }
func (refused) NotExecuted() bool { return true }

// network maps addresses to fake servers, and counts the dials.
type network struct {
	mu    sync.Mutex
	names map[string]*fakeName
	objs  map[string]*fakeObject
	dials atomic.Int64
}

// options returns the options for a Topology of the first volume that dials the fake servers of n.
// An address without a server refuses the connection.
func (n *network) options(fsys fsbackend.FS) Options {
	return Options{FS: fsys, Volume: vol1,
		DialName: func(_ context.Context, o Owner, _ cluster.ServiceID) (wire.Caller, error) {
			n.dials.Add(1)
			n.mu.Lock()
			defer n.mu.Unlock()
			if s := n.names[o.Addresses[0]]; s != nil {
				return s, nil
			}
			return nil, refused{fault.New(fault.Unavailable, "connection refused")}
		},
		DialObject: func(_ context.Context, o Owner, _ cluster.ServiceID) (cluster.ObjectServer, error) {
			n.dials.Add(1)
			n.mu.Lock()
			defer n.mu.Unlock()
			if s := n.objs[o.Addresses[0]]; s != nil {
				return s, nil
			}
			return nil, refused{fault.New(fault.Unavailable, "connection refused")}
		}}
}

// fakeName is a name server that returns its own name as the location of each bucket. While err is
// set, it returns that error instead.
type fakeName struct {
	cluster.NameServer
	name  string
	calls atomic.Int64
	err   atomic.Pointer[error]
}

func (f *fakeName) Call(ctx context.Context, op uint16, request, reply []byte) ([]byte, error) {
	return wire.ServeName(ctx, f, op, request, reply[:0])
}

func (f *fakeName) GetBucket(context.Context, string) (cluster.Bucket, error) {
	f.calls.Add(1)
	if e := f.err.Load(); e != nil {
		return cluster.Bucket{}, *e
	}
	return cluster.Bucket{Location: f.name}, nil
}

func (f *fakeName) CreateBucket(ctx context.Context, b cluster.Bucket) (cluster.Bucket, error) {
	return f.GetBucket(ctx, b.Name)
}

func (f *fakeName) Guard(ctx context.Context, _ cluster.Guard) error {
	_, err := f.GetBucket(ctx, "")
	return err
}

// fakeObject is an object server that stores nothing. It discards uploads, and makes up the bytes
// of downloads. Its calls fail while err is set.
type fakeObject struct {
	cluster.ObjectServer
	err       atomic.Pointer[error]
	sendAtMax int64 // how many bytes a download sends before it returns err
	readBody  bool  // an upload reads its body before it returns err
}

func (f *fakeObject) Ping(context.Context) error {
	if e := f.err.Load(); e != nil {
		return *e
	}
	return nil
}

func (f *fakeObject) CreateObject(_ context.Context, _ cluster.ObjectID, size int64,
	body io.Reader) (cluster.ObjectInfo, error) {
	if e := f.err.Load(); e != nil && !f.readBody {
		return cluster.ObjectInfo{}, *e
	}
	if _, err := io.Copy(io.Discard, body); err != nil {
		return cluster.ObjectInfo{}, err
	}
	if e := f.err.Load(); e != nil {
		return cluster.ObjectInfo{}, *e
	}
	return cluster.ObjectInfo{Size: size}, nil
}

// ReadObject sends bytes whose values are their offsets. If f.err is set, it fails with that error
// after f.sendAtMax bytes.
func (f *fakeObject) ReadObject(_ context.Context, _ cluster.ObjectID, offset, length int64, w io.Writer) error {
	e := f.err.Load()
	for i := range length {
		if e != nil && i == f.sendAtMax {
			return *e
		}
		if _, err := w.Write([]byte{byte(offset + i)}); err != nil {
			return err
		}
	}
	return nil
}

// fail sets the error that a fake server returns from now on. p is the server's field err.
func fail(p *atomic.Pointer[error], err error) { p.Store(&err) }

// start claims generation g of a service, and publishes addr as the address of its owner.
func start(t *testing.T, fsys fsbackend.FS, id cluster.ServiceID, g uint64, addr string) {
	t.Helper()
	claim(t, fsys, id, g)
	if err := PublishOwner(fsys, ServiceDir(id), Owner{Service: id, Host: 1, Generation: cluster.Generation(g),
		Addresses: []string{addr}}); err != nil {
		t.Fatal(err)
	}
}

// open returns a new Topology, which is closed at the end of the test.
func open(t *testing.T, o Options) *Topology {
	t.Helper()
	tp, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = tp.Close() })
	return tp
}

// TestLocalServers checks how keys and objects are resolved to servers in this process. It is not
// parallel, because it counts allocations.
func TestLocalServers(t *testing.T) {
	fsys := memfs.New()
	v := mustCreate(t, fsys, 2, 2) // two name servers and two object servers
	local := map[cluster.ServiceID]cluster.NameServer{v.Names[0]: &fakeName{name: "a"},
		v.Names[1]: &fakeName{name: "b"}}
	obj := &fakeObject{}
	tp := open(t, Options{FS: fsys, Volume: v.ID, LocalNames: local,
		LocalObjects: map[cluster.ServiceID]cluster.ObjectServer{v.Objects()[0]: obj}})
	all, err := tp.NameServers()
	if err != nil || len(all) != 2 || all[0] != local[v.Names[0]] || all[1] != local[v.Names[1]] {
		t.Errorf("got %v, %v", all, err)
	}

	// New buckets are spread evenly over the two name servers, and nearly every bucket has all its
	// keys on one of them.
	seen := map[cluster.Keys]int{}
	shared := 0 // how many buckets have slots on both servers
	for i := range 1000 {
		bucket := cluster.BucketID(i + 1)
		s, err := tp.KeysFor(bucket, "dir/key")
		if err != nil {
			t.Fatal(err)
		}
		if other, _ := tp.KeysFor(bucket, "dir/other"); s != other {
			t.Fatal("one directory is on two servers")
		}
		seen[s.(*slotKeys).server()]++
		shares, _ := tp.Shares(bucket)
		shared += len(shares) - 1
	}
	if n := seen[all[0]]; n < 400 || n > 600 {
		t.Errorf("%d of 1000 directories are on the first of two servers", n)
	}
	if shared > 60 {
		t.Errorf("%d of 1000 new buckets are on two servers", shared)
	}

	// A local object server is returned as it is. Other ids name no object server of the volume.
	if s, err := tp.ObjectServer(v.Objects()[0]); err != nil || s != cluster.ObjectServer(obj) {
		t.Errorf("got %v, %v, want the server itself", s, err)
	}
	for _, id := range []cluster.ServiceID{os0 + 99, ns0, 0} {
		if _, err := tp.ObjectServer(id); !errors.Is(err, fault.Unavailable) {
			t.Errorf("object server %v: got %v", id, err)
		}
	}
	late := &fakeName{name: "late"}
	tp.SetLocalName(v.Names[0], late)
	if all, _ := tp.NameServers(); all[0] != cluster.NameServer(late) {
		t.Error("SetLocalName has no effect")
	}

	// The lookups that each request makes must not allocate.
	const (
		bucket = 9
		seed   = 9
	)
	allocs := testing.AllocsPerRun(100, func() {
		_, _ = tp.KeysFor(bucket, "some/directory/key")
		_, _ = tp.PlaceObject(StandardClass, seed)
	})
	if allocs != 0 {
		t.Errorf("resolving allocates %v times", allocs)
	}
}

// TestRestart restarts a service with a new generation at a new address. The next call finds it
// without waiting for the poll.
func TestRestart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys := memfs.New()
		v := mustCreate(t, fsys, 1, 1) // one name server and one object server
		first := &fakeName{name: "first"}
		second := &fakeName{name: "second"}
		n := &network{names: map[string]*fakeName{"a1": first, "a2": second}}
		o := n.options(fsys)
		o.PollEvery = time.Hour
		tp, err := New(o)
		if err != nil {
			t.Fatal(err)
		}
		defer tp.Close()
		// The name server runs as generation 1, at the address "a1".
		start(t, fsys, v.Names[0], 1, "a1")
		s, _ := tp.NameServerOfBucket("b")
		if b, err := s.GetBucket(t.Context(), "b"); err != nil || b.Location != "first" {
			t.Fatalf("got %+v, %v", b, err)
		}
		began := time.Now()
		start(t, fsys, v.Names[0], 2, "a2")
		fail(&first.err, refused{fault.New(fault.Stale, "generation 1 ended")})
		// A write is repeated too, because it was certainly not executed.
		if b, err := s.CreateBucket(t.Context(), cluster.Bucket{}); err != nil || b.Location != "second" {
			t.Fatalf("after the restart: got %+v, %v", b, err)
		}
		if d := time.Since(began); d != 0 {
			t.Errorf("it took %v, want at once", d)
		}
		if n.dials.Load() != 2 {
			t.Errorf("%d dials, want 2", n.dials.Load())
		}
		// The third generation starts half a second after the second ended. Calls wait for it.
		fail(&second.err, refused{fault.New(fault.Unavailable, "connection refused")})
		time.AfterFunc(500*time.Millisecond, func() {
			start(t, fsys, v.Names[0], 3, "a3")
			n.mu.Lock()
			n.names["a3"] = &fakeName{name: "third"}
			n.mu.Unlock()
		})
		var wg sync.WaitGroup
		for range 20 {
			wg.Go(func() {
				if b, err := s.CreateBucket(t.Context(), cluster.Bucket{}); err != nil || b.Location != "third" {
					t.Errorf("while it starts: got %+v, %v", b, err)
				}
			})
		}
		wg.Wait()
		if d := time.Since(began); d > time.Second {
			t.Errorf("it took %v", d)
		}
	})
}

// TestRepetition checks which calls are repeated, and for how long.
func TestRepetition(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys := memfs.New()
		v := mustCreate(t, fsys, 1, 1) // one name server and one object server
		srv := &fakeName{name: "x"}
		o := (&network{names: map[string]*fakeName{"a": srv}}).options(fsys)
		o.PollEvery = time.Hour
		tp, err := New(o)
		if err != nil {
			t.Fatal(err)
		}
		defer tp.Close()
		// The name server runs as generation 1, at the address "a".
		start(t, fsys, v.Names[0], 1, "a")
		s, _ := tp.NameServerOfBucket("b")
		lost := fault.New(fault.Unavailable, "connection reset")
		fail(&srv.err, lost)
		// A write that may have been executed is not repeated.
		if _, err := s.CreateBucket(t.Context(), cluster.Bucket{}); !errors.Is(err, lost) || srv.calls.Load() != 1 {
			t.Errorf("write: got %v after %d calls", err, srv.calls.Load())
		}
		// fault.Stale for an epoch is an answer. It does not mean that the owner is gone.
		fail(&srv.err, fault.New(fault.Stale, "epoch"))
		if _, err := s.CreateBucket(t.Context(), cluster.Bucket{}); !errors.Is(err, fault.Stale) ||
			srv.calls.Load() != 2 {
			t.Errorf("stale epoch: got %v after %d calls", err, srv.calls.Load())
		}
		// A read is repeated until RetryFor has passed since the service became unavailable.
		fail(&srv.err, lost)
		began := time.Now()
		if _, err := s.GetBucket(t.Context(), ""); !errors.Is(err, lost) {
			t.Errorf("read: got %v", err)
		}
		if d := time.Since(began); d < 2*time.Second || d > 3*time.Second {
			t.Errorf("it took %v, want just under RetryFor", d)
		}
		// Once RetryFor has passed, calls fail at once.
		time.Sleep(time.Second)
		began = time.Now()
		if _, err := s.GetBucket(t.Context(), ""); !errors.Is(err, lost) || time.Since(began) > 0 {
			t.Errorf("read of a service that is down for long: got %v after %v", err, time.Since(began))
		}
		// Other errors are returned at once and unchanged.
		fail(&srv.err, fault.New(fault.NoBucket, "none"))
		calls := srv.calls.Load()
		if _, err := s.GetBucket(t.Context(), ""); !errors.Is(err, fault.NoBucket) || srv.calls.Load() != calls+1 {
			t.Errorf("got %v", err)
		}
		// The retries end at the caller's deadline.
		fail(&srv.err, lost)
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		began = time.Now()
		if _, err := s.GetBucket(ctx, ""); err == nil || time.Since(began) > 100*time.Millisecond {
			t.Errorf("got %v after %v", err, time.Since(began))
		}
	})
}

// TestPoll checks that polls find a new owner, and a new epoch of the volume.
func TestPoll(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys := memfs.New()
		v := mustCreate(t, fsys, 1, 1) // one name server and one object server
		n := &network{names: map[string]*fakeName{"a1": {name: "first"}, "a2": {name: "second"}, "b": {name: "other"}}}
		tp, err := New(n.options(fsys))
		if err != nil {
			t.Fatal(err)
		}
		defer tp.Close()
		// The name server runs as generation 1, at the address "a1".
		start(t, fsys, v.Names[0], 1, "a1")
		s, _ := tp.NameServerOfBucket("b")
		if b, err := s.GetBucket(t.Context(), ""); err != nil || b.Location != "first" {
			t.Fatalf("got %+v, %v", b, err)
		}
		// The old owner still answers, but there is a newer owner file.
		start(t, fsys, v.Names[0], 2, "a2")
		time.Sleep(1500 * time.Millisecond)
		synctest.Wait()
		if b, err := s.GetBucket(t.Context(), ""); err != nil || b.Location != "second" {
			t.Errorf("after a poll: got %+v, %v", b, err)
		}
		// A new epoch of the volume moves all slots to a new server.
		next := v
		next.Epoch = 2
		// Add the new server to a copy of the list. The slot table refers to the new server by its
		// index, 1.
		next.Names = append(next.Names[:1:1], ns0+1)
		next.Slots = allSlotsOn(1)
		if err := PublishVolume(fsys, next); err != nil {
			t.Fatal(err)
		}
		start(t, fsys, ns0+1, 1, "b")
		time.Sleep(1500 * time.Millisecond)
		synctest.Wait()
		s, _ = tp.NameServerOfBucket("b")
		if b, err := s.GetBucket(t.Context(), ""); err != nil || b.Location != "other" {
			t.Errorf("after the volume changed: got %+v, %v", b, err)
		}
		if tp.Volume().Epoch != 2 {
			t.Errorf("epoch %d", tp.Volume().Epoch)
		}
	})
}

// TestMountSilence checks that a topology knows for how long the mount has been hanging or
// returning errors.
func TestMountSilence(t *testing.T) {
	t.Parallel()
	// Each fault lasts for 30 s. Either one listing hangs for that long, or the listings of 30
	// polls fail.
	for name, fault := range map[string]faultfs.Rule{
		"hangs": {Ops: faultfs.OpList, Delay: 30 * time.Second, Count: 1},
		"fails": {Ops: faultfs.OpList, Count: 30},
	} {
		synctest.Test(t, func(t *testing.T) {
			fsys := faultfs.New(memfs.New(), 1)
			mustCreate(t, fsys, 1, 1) // one name server and one object server
			tp, err := New((&network{}).options(fsys))
			if err != nil {
				t.Fatal(err)
			}
			defer tp.Close()
			const poll = time.Second
			time.Sleep(time.Minute)
			if d := tp.MountSilence(); d > poll {
				t.Errorf("%s: silent for %v before the fault", name, d)
			}

			// After 25 s the fault still lasts. Another 10 s later it is over.
			fsys.Add(fault)
			time.Sleep(25 * time.Second)
			if d := tp.MountSilence(); d < 24*time.Second || d > 26*time.Second {
				t.Errorf("%s: silent for %v after 25 s", name, d)
			}
			time.Sleep(10 * time.Second)
			if d := tp.MountSilence(); d > poll {
				t.Errorf("%s: silent for %v after the repair", name, d)
			}
		})
	}
}

// TestCloseOnHangingMount checks that a process can end although its mount hangs.
func TestCloseOnHangingMount(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys := faultfs.New(memfs.New(), 1)
		mustCreate(t, fsys, 1, 1) // one name server and one object server
		tp, err := New((&network{}).options(fsys))
		if err != nil {
			t.Fatal(err)
		}
		// The next poll hangs for an hour.
		fsys.Add(faultfs.Rule{Ops: faultfs.OpList, Delay: time.Hour, Count: 1})
		time.Sleep(time.Minute)
		begin := time.Now()
		err = tp.Close()
		if took := time.Since(begin); took != closeTimeout || !errors.Is(err, fault.Unavailable) {
			t.Errorf("Close took %v, and returned %v", took, err)
		}
		time.Sleep(time.Hour) // Wait until the hanging goroutine has ended.
	})
}

// allSlotsOn returns a slot table in which one server has all slots.
func allSlotsOn(server uint16) []uint16 {
	s := make([]uint16, Slots)
	for i := range s {
		s[i] = server
	}
	return s
}

// TestPlacement checks that an object server that is down gets no new objects, and that the others
// get its share.
func TestPlacement(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys := memfs.New()
		v := mustCreate(t, fsys, 1, 3) // one name server and three object servers
		n := &network{objs: map[string]*fakeObject{}}
		for i, id := range v.Objects() {
			n.objs[fmt.Sprint(i)] = &fakeObject{}
			start(t, fsys, id, 1, fmt.Sprint(i)) // 1 is the server's generation
		}
		tp, err := New(n.options(fsys))
		if err != nil {
			t.Fatal(err)
		}
		defer tp.Close()
		// count places 3000 objects, and returns how many each server gets.
		count := func() map[cluster.ServiceID]int {
			m := map[cluster.ServiceID]int{}
			for i := range 3000 {
				id, err := tp.PlaceObject(StandardClass, uint64(i))
				if err != nil {
					t.Fatal(err)
				}
				m[id]++
			}
			return m
		}
		before := count()
		for _, id := range v.Objects() {
			if before[id] < 850 || before[id] > 1150 {
				t.Errorf("server %v gets %d of 3000", id, before[id])
			}
		}

		// An upload to the second server succeeds, and the next one fails.
		down := n.objs["1"]
		s, _ := tp.ObjectServer(v.Objects()[1])
		if _, err := s.CreateObject(t.Context(), cluster.ObjectID{1}, 1, bytes.NewReader([]byte("x"))); err != nil {
			t.Fatal(err)
		}
		down.readBody = true
		fail(&down.err, fault.New(fault.Unavailable, "I/O error"))
		if _, err := s.CreateObject(t.Context(), cluster.ObjectID{1}, 1, bytes.NewReader([]byte("x"))); err == nil {
			t.Fatal("no error")
		}
		after := count()
		if after[v.Objects()[1]] != 0 || after[v.Objects()[0]] <= before[v.Objects()[0]] ||
			after[v.Objects()[2]] <= before[v.Objects()[2]] {
			t.Errorf("before %v, after %v", before, after)
		}
		// The server is skipped while pings fail, and used again after a successful one.
		time.Sleep(20 * time.Second)
		if m := count(); m[v.Objects()[1]] != 0 {
			t.Errorf("still down: %v", m)
		}
		down.err.Store(nil)
		time.Sleep(2 * time.Second)
		synctest.Wait()
		if m := count(); m[v.Objects()[1]] != before[v.Objects()[1]] {
			t.Errorf("up again: %v, before %v", m, before)
		}
		// When all servers are down, objects are placed on all of them anyway. Use each server
		// first, because only servers in use are pinged.
		for _, id := range v.Objects() {
			s, _ := tp.ObjectServer(id)
			if _, err := s.CreateObject(t.Context(), cluster.ObjectID{2}, 1, bytes.NewReader([]byte("x"))); err != nil {
				t.Fatal(err)
			}
		}
		for _, o := range n.objs {
			fail(&o.err, fault.New(fault.Unavailable, "down"))
		}
		time.Sleep(3 * time.Second)
		synctest.Wait()
		if m := count(); len(m) != 3 {
			t.Errorf("all down: %v", m)
		}
	})
}

// TestObjectRepetition checks which calls to an object server are retried after a failure.
func TestObjectRepetition(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys := memfs.New()
		v := mustCreate(t, fsys, 1, 1) // one name server and one object server
		id := v.Objects()[0]
		first := &fakeObject{sendAtMax: 10}
		n := &network{objs: map[string]*fakeObject{"1": first, "2": {}}}
		o := n.options(fsys)
		o.PollEvery = time.Hour
		tp, err := New(o)
		if err != nil {
			t.Fatal(err)
		}
		defer tp.Close()
		start(t, fsys, id, 1, "1") // The server runs as generation 1, at the address "1".
		s, _ := tp.ObjectServer(id)
		if err := s.ReadObject(t.Context(), cluster.ObjectID{1}, 0, 1, io.Discard); err != nil {
			t.Fatal(err)
		}
		// A read continues at the offset where the server was lost.
		fail(&first.err, fault.New(fault.Stale, "lost the lease"))
		start(t, fsys, id, 2, "2")
		const (
			offset = 5
			length = 100
		)
		var w bytes.Buffer
		if err := s.ReadObject(t.Context(), cluster.ObjectID{1}, offset, length, &w); err != nil {
			t.Fatal(err)
		}
		// Each byte of a fake object has the value of its offset.
		for i, b := range w.Bytes() {
			if int(b) != offset+i {
				t.Fatalf("byte %d is %d", i, b)
			}
		}
		if w.Len() != length {
			t.Errorf("%d bytes", w.Len())
		}
		// An error of the writer ends the read, even if it has a kind that would be retried.
		own := fault.New(fault.Unavailable, "the client hung up")
		if err := s.ReadObject(t.Context(), cluster.ObjectID{1}, 0, 100, failWriter{own}); !errors.Is(err, own) {
			t.Errorf("got %v", err)
		}
		// A create is repeated only when nothing of its body was read.
		third := &fakeObject{}
		n.mu.Lock()
		n.objs["3"] = third
		n.mu.Unlock()
		second := n.objs["2"]
		fail(&second.err, refused{fault.New(fault.Unavailable, "refused")})
		start(t, fsys, id, 3, "3")
		if _, err := s.CreateObject(t.Context(), cluster.ObjectID{2}, 1, bytes.NewReader([]byte("x"))); err != nil {
			t.Errorf("untouched body: %v", err)
		}
		third.readBody = true
		fail(&third.err, refused{fault.New(fault.Unavailable, "refused late")})
		began := time.Now()
		if _, err := s.CreateObject(t.Context(), cluster.ObjectID{3}, 1, bytes.NewReader([]byte("x"))); !errors.Is(err,
			fault.Unavailable) || time.Since(began) > 0 {
			t.Errorf("body was read: got %v after %v", err, time.Since(began))
		}
	})
}

type failWriter struct{ err error }

func (f failWriter) Write([]byte) (int, error) { return 0, f.err }
