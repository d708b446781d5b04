package content

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"ostor/gateway/internal/spool"
	"ostor/internal/base/hold"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// client is a request that can be held.
type client struct {
	hold.Request // methods that the tests do not use panic
	gone         chan struct{}
}

func (c client) Gone() <-chan struct{} { return c.gone }
func (client) Begin(uint64) bool       { return true }

// held returns the context of a request that can be held.
func held(t *testing.T) context.Context { return hold.With(t.Context(), client{}) }

var errAgain = fault.Wrap(fault.Unavailable, hold.ErrAgain, "the server has ended")

// faulty is a fake name server and remote object server in one. It stores what it gets, and fails
// as its fields say.
type faulty struct {
	cluster.Topology // methods that the tests do not use panic
	cluster.Keys
	store   *Store
	advance advance

	// The test sets the following fields before the first call.

	// on is called at the beginning of each call, without mu, and can make the call fail.
	on func(ctx context.Context, call string) error

	// breaks makes the next uploads fail, each after the given number of bytes. With a number
	// beyond the upload's size, the upload fails after it has become durable.
	breaks []int64

	forget   int  // how many of the next commits find that a guard was lost
	noClones bool // CloneObject is refused

	mu      sync.Mutex
	objects map[cluster.ObjectID][]byte
	guards  map[cluster.Link]bool // true while the guard is active, false once it has ended
	named   []cluster.Link        // the objects that were committed
	bodies  []io.Reader           // the body of each call of CreateObject
}

// newFaulty returns fake servers that do not fail yet, with a Store that uses them and embeds no
// objects.
func newFaulty(t *testing.T) *faulty {
	f := &faulty{objects: map[cluster.ObjectID][]byte{}, guards: map[cluster.Link]bool{},
		on: func(context.Context, string) error { return nil }}
	log := slog.New(slog.DiscardHandler)
	f.store = New(Options{Topology: f, Clock: time.Now, Logger: log, EmbedBytes: -1,
		Spool: spool.New(spool.Options{Memory: 4 << 20, Dir: t.TempDir(), Logger: log, Lost: func() {}})})
	return f
}

// randomBytes returns pseudo-random bytes, which are the same in each call.
func randomBytes(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // never fails
	return b
}

// expectOnly checks that the committed objects have the bytes want, and that no other object and no
// guard is left.
func (f *faulty) expectOnly(t *testing.T, to Target, want []byte) {
	t.Helper()
	f.store.Wait(t.Context())

	// Join the committed objects, and decrypt them if necessary.
	var got bytes.Buffer
	w := io.Writer(&got)
	if to.Cipher != nil {
		_, _, w = decrypt(to.format(int64(len(want))), 0, int64(len(want)), w)
	}
	for _, l := range f.named {
		if _, err := w.Write(f.objects[l.Object]); err != nil {
			t.Error(err)
		}
	}
	if !bytes.Equal(got.Bytes(), want) {
		t.Errorf("%d bytes are committed, which are not the %d that were sent", got.Len(), len(want))
	}

	// Nothing else may be left.
	if len(f.objects) != len(f.named) {
		t.Errorf("%d objects are left, and %d have a name", len(f.objects), len(f.named))
	}
	for l, active := range f.guards {
		if active {
			t.Errorf("the guard of %s is left", l.Object)
		}
	}
}

func (*faulty) PlaceObject(uint8, uint64) (cluster.ServiceID, error) {
	return cluster.NewServiceID(cluster.TypeObject, 1), nil
}
func (f *faulty) ObjectServer(cluster.ServiceID) (cluster.ObjectServer, error) { return f, nil }
func (*faulty) RetryMoved(context.Context, int, error) bool                    { return true }
func (*faulty) IsRemote()                                                      {}

// do runs one call of the fake servers. It calls the test's hook f.on with the call's name, and if
// that succeeds, calls run under f.mu.
func (f *faulty) do(ctx context.Context, call string, run func() error) error {
	if err := f.on(ctx, call); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return run()
}

func (f *faulty) Guard(ctx context.Context, g cluster.Guard) error {
	return f.do(ctx, "Guard", func() error {
		if _, ok := f.guards[g.Content]; ok {
			return fmt.Errorf("a second guard for %s", g.Content.Object)
		}
		f.guards[g.Content] = true
		return nil
	})
}

// DropGuard ends the guards, and deletes their objects at once, as garbage collection would later.
func (f *faulty) DropGuard(ctx context.Context, links []cluster.Link) error {
	return f.do(ctx, "DropGuard", func() error {
		for _, l := range links {
			if f.guards[l] {
				f.guards[l] = false
				delete(f.objects, l.Object)
			}
		}
		return nil
	})
}

// name commits the objects of parts. It fails with fault.GuardGone unless all their guards are
// active.
func (f *faulty) name(ctx context.Context, parts ...cluster.Part) error {
	return f.do(ctx, "name", func() error {
		links := linksOf(parts...)
		if f.forget > 0 {
			// Simulate the loss of the last object's guard.
			f.forget--
			f.guards[links[len(links)-1]] = false
		}
		for _, l := range links {
			if !f.guards[l] {
				return fault.GuardGone
			}
		}
		for _, l := range links {
			f.guards[l] = false
		}
		f.named = append(f.named, links...)
		return nil
	})
}

func (f *faulty) CreateEntry(ctx context.Context, r cluster.CreateEntryRequest) (cluster.Entry, error) {
	return r.Entry, f.name(ctx, cluster.Part{Content: r.Entry.Content})
}

func (f *faulty) CreateFromParts(ctx context.Context, r cluster.CreateEntryRequest, parts []cluster.Part) (
	cluster.Entry, error) {
	return r.Entry, f.name(ctx, parts...)
}

func (f *faulty) PutPart(ctx context.Context, _ cluster.BucketID, _ string, _ cluster.UploadID, p cluster.Part) error {
	return f.name(ctx, p)
}

// CreateObject stores the body as an object. If f.breaks has an element, CreateObject takes it,
// reads at most that many bytes, and fails with errAgain.
func (f *faulty) CreateObject(ctx context.Context, id cluster.ObjectID, size int64, body io.Reader) (
	cluster.ObjectInfo, error) {
	// If the call is not going to fail, read up to one byte more than size, so that the body is
	// read to its EOF.
	limit := size + 1
	fails := false
	err := f.do(ctx, "CreateObject", func() error {
		f.bodies = append(f.bodies, body)
		fails = len(f.breaks) > 0
		if fails {
			limit = f.breaks[0]
			f.breaks = f.breaks[1:]
		}
		return nil
	})
	if err != nil {
		return cluster.ObjectInfo{}, err
	}

	// If the whole body was read, store the object, even if the call is going to fail. Otherwise
	// store nothing.
	b, err := io.ReadAll(io.LimitReader(body, limit))
	if err == nil && limit > size {
		if int64(len(b)) != size {
			return cluster.ObjectInfo{}, fault.Truncated
		}
		f.mu.Lock()
		defer f.mu.Unlock()
		f.objects[id] = b
	}
	if fails {
		err = errAgain
	}
	return cluster.ObjectInfo{}, err
}

// bytesOf returns the bytes of an object, or fault.NotFound. call is the name that the test's hook
// f.on gets.
func (f *faulty) bytesOf(ctx context.Context, call string, id cluster.ObjectID) (b []byte, err error) {
	err = f.do(ctx, call, func() error {
		b = f.objects[id]
		if b == nil {
			return fault.NotFound
		}
		return nil
	})
	return b, err
}

func (f *faulty) CloneObject(ctx context.Context, id, from cluster.ObjectID, offset, length int64) (
	cluster.ObjectInfo, error) {
	if f.noClones {
		return cluster.ObjectInfo{}, fault.NotSupported
	}
	b, err := f.bytesOf(ctx, "CloneObject", from)
	if err == nil {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.objects[id] = b[offset:][:length]
	}
	return cluster.ObjectInfo{}, err
}

func (f *faulty) ReadObject(ctx context.Context, id cluster.ObjectID, offset, length int64, w io.Writer) error {
	b, err := f.bytesOf(ctx, "ReadObject", id)
	if err == nil {
		_, err = w.Write(b[offset:][:length])
	}
	return err
}

func (f *faulty) StatObject(ctx context.Context, id cluster.ObjectID) (cluster.ObjectInfo, error) {
	b, err := f.bytesOf(ctx, "StatObject", id)
	return cluster.ObjectInfo{Size: int64(len(b))}, err
}

func (f *faulty) DeleteObjects(ctx context.Context, ids []cluster.ObjectID) error {
	return f.do(ctx, "DeleteObjects", func() error {
		for _, id := range ids {
			delete(f.objects, id)
		}
		return nil
	})
}
