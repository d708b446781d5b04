package discovery

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/base/hold"
	"ostor/internal/base/hold/holdtest"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/rpc/wire"
)

// holdFor is how long the held requests of the tests may wait.
const holdFor = 50 * time.Second

var errGone = refused{fault.New(fault.Unavailable, "connection refused")}

// heldWorld is a volume with a name server and some object servers, which all answer at first.
type heldWorld struct {
	*network
	t       *testing.T
	fs      fsbackend.FS
	volume  Volume
	tp      *Topology
	name    *fakeName
	ns      cluster.NameServer
	request *holdtest.Request
	ctx     context.Context
}

// newHeldWorld creates a volume with one name server and the given number of object servers, and
// connects to the name server. Calls with w.ctx can be held for holdFor.
func newHeldWorld(t *testing.T, objects int) *heldWorld {
	w := &heldWorld{t: t, fs: memfs.New(), name: &fakeName{name: "first"},
		request: &holdtest.Request{For: holdFor, Left: make(chan struct{})}}
	w.ctx = hold.With(t.Context(), w.request)
	w.volume = mustCreate(t, w.fs, 1, objects)
	w.network = &network{names: map[string]*fakeName{"first": w.name}, objs: map[string]*fakeObject{}}
	// The name server runs as generation 1, at the address "first".
	start(t, w.fs, w.volume.Names[0], 1, "first")
	for _, id := range w.volume.Objects() {
		w.objs[id.String()] = &fakeObject{readBody: true, sendAtMax: 3}
		start(t, w.fs, id, 1, id.String())
	}
	w.tp = open(t, w.options(w.fs))
	w.ns, _ = w.tp.NameServerOfBucket("b")
	if _, err := w.ns.GetBucket(w.ctx, "b"); err != nil {
		t.Fatal(err)
	}
	return w
}

// killName makes the name server refuse all calls and connections, as after a kill.
func (w *heldWorld) killName() {
	fail(&w.name.err, errGone)
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.names, "first")
}

// startName starts the next generation of the name server, which answers with the location
// "second".
func (w *heldWorld) startName() {
	w.mu.Lock()
	w.names["second"] = &fakeName{name: "second"}
	w.mu.Unlock()
	// The name server runs as generation 2, at the address "second".
	start(w.t, w.fs, w.volume.Names[0], 2, "second")
}

// object returns the topology's client for the i-th object server, and the fake that answers its
// calls.
func (w *heldWorld) object(i int) (cluster.ObjectServer, *fakeObject) {
	id := w.volume.Objects()[i]
	s, _ := w.tp.ObjectServer(id)
	return s, w.objs[id.String()]
}

// TestHeldUntilSuccessor lets many calls wait for a killed name server. Together they must dial no
// more often than one call would, and they must continue as soon as a successor starts.
func TestHeldUntilSuccessor(t *testing.T) {
	t.Parallel()
	// The short outage ends while the gate still probes quickly, the long one after it has slowed
	// down.
	for _, outage := range []time.Duration{time.Second, 34 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			const calls = 500
			w := newHeldWorld(t, 1) // with one object server
			w.killName()
			var all sync.WaitGroup
			for range calls {
				all.Go(func() {
					if b, err := w.ns.GetBucket(w.ctx, "b"); err != nil || b.Location != "second" {
						t.Errorf("got %+v, %v", b, err)
					}
				})
			}

			// Count the dials from the time when all calls wait.
			time.Sleep(time.Second / 2)
			before := w.dials.Load()
			time.Sleep(outage - time.Second/2)
			held := w.request.Calls.Load()
			dials := w.dials.Load() - before
			const maxDials = 250 // somewhat more than the gate's probes during the long outage
			if held != calls || dials > maxDials {
				t.Errorf("%d calls are held, and have dialled %d times", held, dials)
			}

			// The next probe finds the successor.
			w.startName()
			back := time.Now()
			all.Wait()
			probeEvery := slowProbe
			if outage < quickFor {
				probeEvery = quickProbe
			}
			if late := time.Since(back); late > probeEvery {
				t.Errorf("after %v the calls ended %v after the successor's start", outage, late)
			}
			if n := w.request.Calls.Load(); n != 0 {
				t.Errorf("%d calls are still held", n)
			}
		})
	}
}

// TestRemovedServiceIsNotAwaited checks that a read stops waiting soon after its object server is
// removed from the volume. The reader can then look up where the bytes have moved.
func TestRemovedServiceIsNotAwaited(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const removedAfter = 10 * time.Second
		w := newHeldWorld(t, 2) // with two object servers
		server, _ := w.object(1)
		id := w.volume.Objects()[1]
		// The server refuses connections from the start, and is removed a while later.
		w.mu.Lock()
		delete(w.objs, id.String())
		w.mu.Unlock()
		time.AfterFunc(removedAfter, func() {
			w.volume.DropObjects(id)
			w.volume.Epoch++
			if err := PublishVolume(w.fs, w.volume); err != nil {
				t.Error(err)
			}
		})
		begin := time.Now()
		err := server.ReadObject(w.ctx, cluster.NewObjectID(), 0, 1, io.Discard)
		took := time.Since(begin)
		if !errors.Is(err, fault.Unavailable) || took < removedAfter || took > 2*removedAfter {
			t.Errorf("after %v: %v", took, err)
		}
	})
}

// TestHoldEnds checks each reason for which a call stops waiting for a killed server: how long the
// call waits, and what its error says.
func TestHoldEnds(t *testing.T) {
	t.Parallel()
	// connectivity sets the connectivity of the world to o, after the given delay.
	connectivity := func(w *heldWorld, at time.Duration, o Connectivity) {
		time.AfterFunc(at, func() { w.tp.connectivity.now.Store(uint32(o)) })
	}
	for name, c := range map[string]struct {
		arrange func(*heldWorld)
		after   time.Duration // when the call must give up
		says    string        // a text that the call's error must contain
	}{
		"limit":      {func(*heldWorld) {}, holdFor, "has waited for 50s"},
		"too many":   {func(w *heldWorld) { w.request.Full = true }, 0, "too many"},
		"cut off":    {func(w *heldWorld) { connectivity(w, 5*time.Second, CutOff) }, 5 * time.Second, "cut off"},
		"not held":   {func(w *heldWorld) { w.ctx = hold.Without(w.ctx) }, 3 * time.Second, "refused"},
		"no retries": {func(w *heldWorld) { w.ctx = WithoutRetries(w.ctx) }, 0, "refused"},
		"newer ostor": {func(w *heldWorld) {
			fail(&w.name.err, fault.Wrap(fault.Unavailable, fault.ErrNewer, ""))
		}, 0, "newer"},
		"client left": {func(w *heldWorld) {
			time.AfterFunc(7*time.Second, func() { close(w.request.Left) })
		}, 7 * time.Second, "nobody waits"},
		"pause": {func(w *heldWorld) {
			// After a pause of the process, the last read of the mount is long ago.
			time.AfterFunc(20500*time.Millisecond, func() { w.tp.lastRead.Store(1) })
		}, hold.StallFactor * holdFor, "has waited for 2m30s"},
		"stall": {func(w *heldWorld) {
			connectivity(w, 4*time.Second, Stalled)
			connectivity(w, 40*time.Second, Connected)
		}, hold.StallFactor * holdFor, "has waited for 2m30s"},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newHeldWorld(t, 1) // with one object server
			w.killName()
			c.arrange(w)
			begin := time.Now()
			_, err := w.ns.GetBucket(w.ctx, "b")
			if !errors.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), c.says) {
				t.Errorf("%s: got %v, want fault.Unavailable with %q", name, err, c.says)
			}
			if took := time.Since(begin); (took-c.after).Abs() > slowProbe || w.request.Calls.Load() != 0 {
				t.Errorf("%s: it took %v, want %v; %d calls are held", name, took, c.after, w.request.Calls.Load())
			}
		})
	}
}

// TestHeldWhileSlotsMove checks for how long a call retries when no name server answers for its
// slot. A held request must wait until its own limit, and other calls for moveTime.
func TestHeldWhileSlotsMove(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newHeldWorld(t, 1) // with one object server
		for ctx, want := range map[context.Context]time.Duration{t.Context(): moveTime, w.ctx: holdFor} {
			begin := time.Now()
			for attempt := 0; w.tp.RetryMoved(ctx, attempt, fault.Elsewhere); attempt++ {
				// Each attempt fails. RetryMoved makes the pauses.
			}
			if took := time.Since(begin); (took-want).Abs() > time.Second || w.request.Calls.Load() != 0 {
				t.Errorf("it gave up after %v, want %v; %d calls are held", took, want, w.request.Calls.Load())
			}
		}
	})
}

// sleepyName is a name server that can freeze, or whose storage can hang. In both cases its calls
// time out. Its pings time out only while it is frozen.
type sleepyName struct {
	frozen, stalled atomic.Bool
	calls           atomic.Int64
}

// await waits while asleep returns true. After 5 s, or when ctx ends, it returns a timeout, as a
// remote call would.
func (s *sleepyName) await(ctx context.Context, asleep func() bool) error {
	for end := time.Now().Add(5 * time.Second); asleep(); time.Sleep(10 * time.Millisecond) {
		if ctx.Err() != nil || time.Now().After(end) {
			return fault.Wrap(fault.Unavailable, os.ErrDeadlineExceeded, "call")
		}
	}
	return nil
}

func (s *sleepyName) Ping(ctx context.Context) error { return s.await(ctx, s.frozen.Load) }

func (s *sleepyName) Call(ctx context.Context, op uint16, request, reply []byte) ([]byte, error) {
	s.calls.Add(1)
	if err := s.await(ctx, func() bool { return s.frozen.Load() || s.stalled.Load() }); err != nil {
		return nil, err
	}
	return (&fakeName{}).Call(ctx, op, request, reply)
}

// TestHeldWhileSilent lets a name server hang for 40 s. The calls must be held without being resent
// often, and must end soon after the server resumes.
func TestHeldWhileSilent(t *testing.T) {
	t.Parallel()
	// Either the whole process is frozen, or only its storage hangs and it still answers pings.
	for _, frozen := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			const calls = 300
			w := newHeldWorld(t, 1) // with one object server
			server := new(sleepyName)
			o := w.options(w.fs)
			if !frozen {
				o.PollEvery = time.Hour // polling stops while the mount hangs
			}
			o.DialName = func(context.Context, Owner, cluster.ServiceID) (wire.Caller, error) { return server, nil }
			ns, _ := open(t, o).NameServerOfBucket("b")
			get := func() {
				if _, err := ns.GetBucket(w.ctx, "b"); err != nil {
					t.Errorf("frozen %t: %v", frozen, err)
				}
			}
			get()
			server.frozen.Store(frozen)
			server.stalled.Store(!frozen)
			var all sync.WaitGroup
			for range calls {
				all.Go(get)
			}
			// Slow pings reveal a frozen server before its calls time out.
			time.Sleep(2 * time.Second)
			if frozen && w.request.Calls.Load() != calls {
				t.Errorf("%d calls to a frozen server are held", w.request.Calls.Load())
			}

			// Apart from the first attempt of each call, the gate occasionally sends one waiting
			// call as a trial, to find out whether the server is back. Only a few such trials may
			// reach the server in the 40 s.
			time.Sleep(38 * time.Second)
			held := w.request.Calls.Load()
			sent := server.calls.Load()
			const maxTrials = 100
			if held != calls || sent > calls+maxTrials {
				t.Errorf("frozen %t: %d calls are held, and %d were sent", frozen, held, sent)
			}
			server.frozen.Store(false)
			server.stalled.Store(false)
			back := time.Now()
			all.Wait()
			if time.Since(back) > slowProbe {
				t.Errorf("frozen %t: the calls ended %v after the server went on", frozen, time.Since(back))
			}
		})
	}
}

// TestGuardIsSentOnce checks that a guard without an answer is not sent again, because a second
// guard could revive bytes that are being deleted. A guard that was certainly not executed waits
// like any other call.
func TestGuardIsSentOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newHeldWorld(t, 1) // with one object server
		server := new(sleepyName)
		o := w.options(w.fs)
		o.DialName = func(context.Context, Owner, cluster.ServiceID) (wire.Caller, error) { return server, nil }
		ns, _ := open(t, o).NameServerOfBucket("b")

		// If a call of Guard gets no answer, a held request treats that as a success. Other callers
		// get the error.
		server.stalled.Store(true)
		if err := ns.Guard(w.ctx, cluster.Guard{}); err != nil || server.calls.Load() != 1 {
			t.Errorf("without an answer: %v after %d calls", err, server.calls.Load())
		}
		if err := ns.Guard(t.Context(), cluster.Guard{}); !errors.Is(err, fault.Unavailable) {
			t.Errorf("not held: got %v, want %v", err, fault.Unavailable)
		}

		// The server of w.ns refuses the call, so the request waits for as long as it may.
		w.killName()
		begin := time.Now()
		err := w.ns.Guard(w.ctx, cluster.Guard{})
		if !errors.Is(err, fault.Unavailable) || time.Since(begin) < holdFor {
			t.Errorf("not sent: got %v after %v", err, time.Since(begin))
		}
	})
}

// fullName is a name server whose storage is full for a while. It acts as if it had executed
// AbortUpload and the answer were lost. It cannot confirm the execution before it has room again.
type fullName struct {
	fakeName
	until time.Time // when the storage has room again
}

func (f *fullName) Call(ctx context.Context, op uint16, request, reply []byte) ([]byte, error) {
	return wire.ServeName(ctx, f, op, request, reply[:0])
}

func (*fullName) AbortUpload(context.Context, cluster.BucketID, string, cluster.UploadID) error {
	return fault.Unavailable
}

// CreateUpload refuses the change for lack of space. It returns another error if the call has no
// ticket.
func (*fullName) CreateUpload(ctx context.Context, _ cluster.BucketID, _ cluster.Upload) error {
	if cluster.TicketOf(ctx) == nil {
		return fault.New(fault.Internal, "the outcome of a change without a ticket cannot be settled")
	}
	return fault.NoSpace
}

func (*fullName) Lost() bool { return false }

func (f *fullName) Settle(context.Context, cluster.Ticket) (cluster.Receipt, error) {
	if time.Now().Before(f.until) {
		return cluster.Receipt{}, fault.NoSpace
	}
	return cluster.Receipt{Executed: true}, nil
}

// TestJobSettles checks that a background job waits for minutes to learn the outcome of a change
// that it has sent. It must not wait as long for a service that has not received its call.
func TestJobSettles(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newHeldWorld(t, 1) // with one object server
		begin := time.Now()
		o := w.options(w.fs)
		// The name server gives no answer to AbortUpload. Only after half of hold.MaxLimit does the
		// server return a receipt, which says that the change was executed.
		o.DialName = func(context.Context, Owner, cluster.ServiceID) (wire.Caller, error) {
			return &fullName{until: begin.Add(hold.MaxLimit / 2)}, nil
		}
		ns, _ := open(t, o).NameServerOfBucket("b")
		ctx := hold.With(t.Context(), hold.Settling(t.Context()))
		const bucket = 1
		if err := ns.AbortUpload(ctx, bucket, "k", cluster.UploadID{}); err != nil {
			t.Errorf("a change that was executed: %v", err)
		}
		// The killed server refuses the next call, so that call has no outcome to wait for.
		w.killName()
		begin = time.Now()
		if _, err := w.ns.GetBucket(ctx, "b"); !errors.Is(err, fault.Unavailable) || time.Since(begin) > holdFor {
			t.Errorf("a call that was not sent: got %v after %v", err, time.Since(begin))
		}
	})
}

// TestSettleOnFullStorage checks that a change on a full storage returns fault.NoSpace only if
// nothing has changed.
func TestSettleOnFullStorage(t *testing.T) {
	t.Parallel()
	// The answer to a change is lost. If the storage has room again within holdFor, the caller
	// learns that the change was made. Otherwise its outcome stays unknown.
	for full, want := range map[time.Duration]error{10 * time.Second: nil, time.Hour: fault.Unavailable} {
		synctest.Test(t, func(t *testing.T) {
			w := newHeldWorld(t, 1) // with one object server
			begin := time.Now()
			o := w.options(w.fs)
			o.DialName = func(context.Context, Owner, cluster.ServiceID) (wire.Caller, error) {
				return &fullName{until: begin.Add(full)}, nil
			}
			ns, _ := open(t, o).NameServerOfBucket("b")
			const bucket = 1
			err := ns.AbortUpload(w.ctx, bucket, "k", cluster.UploadID{})
			if took := time.Since(begin); !errors.Is(err, want) || took.Truncate(time.Second) != min(full, holdFor) {
				t.Errorf("full for %v: got %v after %v, want %v", full, err, took, want)
			}
			if err := ns.CreateUpload(w.ctx, bucket, cluster.Upload{}); !errors.Is(err, fault.NoSpace) {
				t.Errorf("a refused change: got %v, want %v", err, fault.NoSpace)
			}
		})
	}
}

// TestHeldDownloadContinues lets an object server break each download after a few bytes, for 30 s.
// The held download must resume each time where it stopped, and deliver every byte once.
func TestHeldDownloadContinues(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newHeldWorld(t, 1) // with one object server
		s, fake := w.object(0)
		fail(&fake.err, fault.New(fault.Unavailable, "the connection broke"))
		time.AfterFunc(30*time.Second, func() { fake.err.Store(nil) })
		// Each byte that the fake server sends has the value of its offset.
		want := make([]byte, 250)
		for i := range want {
			want[i] = byte(i)
		}
		var got bytes.Buffer
		err := s.ReadObject(w.ctx, cluster.ObjectID{1}, 0, 250, &got)
		if err != nil || !bytes.Equal(got.Bytes(), want) {
			t.Errorf("got %v, %v", got.Bytes(), err)
		}
	})
}

// brokenBody is the body of an upload whose client has gone.
type brokenBody struct{}

func (brokenBody) Read([]byte) (int, error) {
	return 0, fault.Wrap(fault.Unavailable, io.ErrClosedPipe, "client")
}

// TestHeldUpload checks that an upload waits only while no object server answers.
func TestHeldUpload(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newHeldWorld(t, 2) // with two object servers
		a, fakeA := w.object(0)
		b, fakeB := w.object(1)
		upload := func(s cluster.ObjectServer, body io.Reader) (time.Duration, error) {
			begin := time.Now()
			_, err := s.CreateObject(w.ctx, cluster.ObjectID{1}, 1, body)
			return time.Since(begin).Round(time.Second), err
		}

		// A client's failure does not count against the server: the first server remains an
		// alternative to the second.
		_, err := upload(a, brokenBody{})
		if err == nil || errors.Is(err, hold.ErrAgain) || !w.tp.hasAlternative(os0+1) {
			t.Errorf("a client that fails: got %v, or its server is blamed", err)
		}

		// If the client fails during an upload to a silent server, that does not count as an answer
		// of the server.
		first := w.tp.objects[w.volume.Objects()[0]]
		first.silent.Store(true)
		_, _ = upload(a, brokenBody{})
		if !first.silent.Load() {
			t.Error("a client that fails passes for an answer of the server")
		}
		first.silent.Store(false)

		// Both servers break. Until both are known to be down, an upload must return hold.ErrAgain
		// at once, which tells its caller to choose a server again.
		fail(&fakeA.err, fault.New(fault.Unavailable, "the connection broke"))
		fail(&fakeB.err, fault.New(fault.Unavailable, "the connection broke"))
		for _, s := range []cluster.ObjectServer{a, a, b} {
			if took, err := upload(s, strings.NewReader("x")); !errors.Is(err, hold.ErrAgain) || took != 0 {
				t.Fatalf("got %v after %v, want hold.ErrAgain at once", err, took)
			}
		}

		// Both servers are known to be down, so uploads to the first server wait until the second
		// server is back after 10 s.
		time.AfterFunc(10*time.Second, func() { fakeB.err.Store(nil) })
		begin := time.Now()
		for !w.tp.hasAlternative(w.volume.Objects()[0]) {
			if _, err := upload(a, strings.NewReader("x")); !errors.Is(err, hold.ErrAgain) {
				t.Fatalf("got %v, want hold.ErrAgain", err)
			}
		}
		if _, err := upload(b, strings.NewReader("x")); err != nil || time.Since(begin) > 12*time.Second {
			t.Errorf("got %v after %v, want the other server used when it is back", err, time.Since(begin))
		}
	})
}

// lostClone is an object server whose first reply to a clone is lost.
type lostClone struct {
	cluster.ObjectServer
	made int // counts the calls of CloneObject
}

// CloneObject fails the first call as if its reply were lost. Later calls find that the clone
// exists.
func (l *lostClone) CloneObject(context.Context, cluster.ObjectID, cluster.ObjectID, int64, int64) (
	cluster.ObjectInfo, error) {
	l.made++
	if l.made == 1 {
		return cluster.ObjectInfo{}, fault.Unavailable
	}
	return cluster.ObjectInfo{}, fault.Exists
}

func (*lostClone) Ping(context.Context) error { return nil }

func (*lostClone) StatObject(context.Context, cluster.ObjectID) (cluster.ObjectInfo, error) {
	return cluster.ObjectInfo{Size: 5}, nil
}

// TestHeldCloneFindsItself checks that a clone whose reply was lost succeeds on the retry, although
// its id exists by then. An id that existed before the call is still an error.
func TestHeldCloneFindsItself(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newHeldWorld(t, 1) // with one object server
		server := new(lostClone)
		o := w.options(w.fs)
		o.DialObject = func(context.Context, Owner, cluster.ServiceID) (cluster.ObjectServer, error) {
			return server, nil
		}
		s, _ := open(t, o).ObjectServer(w.volume.Objects()[0])
		id := cluster.ObjectID{1}
		from := cluster.ObjectID{2}
		const (
			offset = 0
			length = 5
		)
		if info, err := s.CloneObject(w.ctx, id, from, offset, length); err != nil || info.Size != length {
			t.Errorf("got %+v, %v", info, err)
		}
		if _, err := s.CloneObject(w.ctx, id, from, offset, length); !errors.Is(err, fault.Exists) {
			t.Errorf("an id that was taken before: got %v", err)
		}
	})
}

// busyObject is an object server whose pings are late while it is busy.
type busyObject struct {
	fakeObject
	busy  atomic.Bool
	pings atomic.Int64
}

// Ping always succeeds. While the server is busy, Ping takes longer than slowPing, but not as long
// as pingTimeout.
func (b *busyObject) Ping(context.Context) error {
	b.pings.Add(1)
	if b.busy.Load() {
		time.Sleep(pingTimeout - slowPing)
	}
	return nil
}

// withBusyObject replaces w.tp by a topology on fsys whose last object server is a busyObject. It
// returns the topology's client for that server, and the server itself.
func (w *heldWorld) withBusyObject(fsys fsbackend.FS) (*remoteObject, *busyObject) {
	o := w.options(fsys)
	server := new(busyObject)
	last := len(w.volume.Objects()) - 1
	dial := o.DialObject
	o.DialObject = func(ctx context.Context, o Owner, id cluster.ServiceID) (cluster.ObjectServer, error) {
		if id == w.volume.Objects()[last] {
			return server, nil
		}
		return dial(ctx, o, id)
	}
	w.tp = open(w.t, o)
	s, _ := w.object(last)
	// Read a byte, so that the client connects, and the polls ping the server.
	if err := s.ReadObject(w.ctx, cluster.ObjectID{1}, 0, 1, io.Discard); err != nil {
		w.t.Fatal(err)
	}
	return s.(*remoteObject), server
}

// slowRequest is a request whose goroutine is delayed once, just before its call begins to sleep.
type slowRequest struct {
	*holdtest.Request
	once  sync.Once
	delay time.Duration
}

func (r *slowRequest) Waited(since time.Time) time.Duration {
	r.once.Do(func() { time.Sleep(r.delay) })
	return r.Request.Waited(since)
}

// TestUploadLeavesDeadServer sends an upload to a dead object server while the only other object
// server is slow to answer a ping. As soon as the other server answers, the upload must stop
// waiting and return hold.ErrAgain. That error tells the caller to choose a server again.
func TestUploadLeavesDeadServer(t *testing.T) {
	t.Parallel()
	// The upload is delayed just before it begins to sleep at the gate of the dead server. With the
	// longer delay, the other server answers before that sleep begins.
	for _, delay := range []time.Duration{0, pingTimeout} {
		synctest.Test(t, func(t *testing.T) {
			w := newHeldWorld(t, 2) // with two object servers
			// The variables "other" and "server" both stand for the second object server: "other"
			// is the client that calls it, and "server" is the fake that answers. The variable
			// "dead" is the client for the first object server.
			other, server := w.withBusyObject(w.fs)
			dead, _ := w.object(0)

			// The first server refuses connections. An upload finds that out, and shuts the gate of
			// that server. No upload of this test gets as far as reading its body, so the error of
			// brokenBody plays no part.
			w.mu.Lock()
			delete(w.objs, w.volume.Objects()[0].String())
			w.mu.Unlock()
			_, err := dead.CreateObject(w.ctx, cluster.ObjectID{1}, 1, brokenBody{})
			if !errors.Is(err, hold.ErrAgain) {
				t.Fatal(err)
			}

			// A slow ping shuts the gate of the other server too, so the next upload has to wait.
			server.busy.Store(true)
			for !other.gate.isShut.Load() {
				time.Sleep(quickProbe)
			}
			server.busy.Store(false)
			ctx := hold.With(t.Context(), &slowRequest{Request: w.request, delay: delay})
			begin := time.Now()
			_, err = dead.CreateObject(ctx, cluster.ObjectID{1}, 1, brokenBody{})
			if took := time.Since(begin); !errors.Is(err, hold.ErrAgain) || took > pingTimeout+slowProbe {
				t.Errorf("delay %v: got %v after %v, want hold.ErrAgain when the other answers", delay, err, took)
			}
		})
	}
}

// TestNoProbeAfterClose checks that the client of a remote server starts no ping after it was
// stopped. Topology.Close must not meet a new goroutine while it waits for the running ones.
func TestNoProbeAfterClose(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newHeldWorld(t, 1) // with one object server
		// s is the client for the object server, and "server" is the fake that counts its pings.
		s, server := w.withBusyObject(w.fs)
		s.stop()
		s.probe()
		synctest.Wait()
		if server.pings.Load() != 0 {
			t.Errorf("%d pings", server.pings.Load())
		}
	})
}
