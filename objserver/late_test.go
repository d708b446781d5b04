package objserver

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/latetest"
)

// TestFailedCallsLandLate lets each kind of call on each kind of file report a failure, but take
// effect later. No acknowledged object may be harmed.
func TestFailedCallsLandLate(t *testing.T) {
	t.Parallel()
	for _, holes := range []bool{true, false} { // without holes, the janitor truncates files
		t.Run(fmt.Sprint("holes ", holes), func(t *testing.T) {
			t.Parallel()
			o := latetest.Options{
				New: func(t *testing.T, seed uint64) (latetest.Service, fsbackend.FS) {
					mount := faultfs.New(newFS(t), seed)
					if !holes {
						mount.Add(faultfs.Rule{Ops: faultfs.OpPunch, Err: fault.NotSupported})
					}
					return &lateServer{t: t, h: newHistory(), rng: rand.New(rand.NewPCG(seed, 1))}, mount
				},
				Files:  []string{"pool-*"},
				Needed: faultfs.OpWrite | faultfs.OpTruncate | faultfs.OpPunch | faultfs.OpCreate | faultfs.OpRemove,
				Calls:  12,
				Wrap:   synctest.Test,
			}
			if holes {
				// The empty pattern stands for all files.
				o.Files = append(o.Files, "log-*", "tree-*", "")
			}
			latetest.Run(t, o)
		})
	}
}

// lateServer adapts an object server to latetest.Service.
type lateServer struct {
	t     *testing.T
	h     *history
	rng   *rand.Rand
	seeds int

	s          *Server
	generation uint64
	released   bool
}

// Start opens the server in the next generation. It inherits the files after a clean stop.
func (l *lateServer) Start(mount fsbackend.FS) (err error) {
	own := &fake.Owner{Gen: l.generation + 1}
	if l.released {
		own.Prior = l.generation
	}
	l.generation = own.Gen
	l.released = false
	l.s, err = Open(l.t.Context(), crashOptions(mount, own))
	return err
}

// Work does one round of changes. It frees blocks in the middle and at the end of a file, and a
// whole file, and lets the janitor give their space back. The next round needs blocks of the same
// sizes.
func (l *lateServer) Work(int) error {
	var doomed []cluster.ObjectID
	for i, size := range []int{32 << 10, 32 << 10, 32 << 10, 32 << 10, 4 << 10, 4 << 10, 4 << 10} {
		id, err := l.create(size)
		if err != nil {
			return err
		}
		// Every second object is deleted later in this round.
		if i%2 == 1 {
			doomed = append(doomed, id)
		}
	}
	for range 4 {
		l.seeds++
		if err := l.h.step(l.s, l.rng, l.seeds); err != nil {
			return err
		}
	}
	// This object is alone in its file. It is created after the random steps, because they might
	// clone it, and the clone would keep that file in use.
	alone, err := l.create(512 << 10)
	if err != nil {
		return err
	}
	doomed = append(doomed, alone)
	if err := l.s.Checkpoint(l.t.Context()); err != nil {
		return err
	}
	l.setFate(doomed, deleting)
	if err := l.s.DeleteObjects(l.t.Context(), doomed); err != nil {
		return err
	}
	l.setFate(doomed, gone)
	return l.s.Collect(l.t.Context())
}

// create creates an object of the given size, and records it in the history.
func (l *lateServer) create(size int) (cluster.ObjectID, error) {
	l.seeds++
	id := cluster.NewObjectID()
	p := modelObject{seed: l.seeds, size: size, fate: creating}
	l.h.set(id, p)
	if _, err := l.s.CreateObject(l.t.Context(), id, int64(size), bytes.NewReader(p.bytes())); err != nil {
		return id, err
	}
	p.fate = live
	l.h.set(id, p)
	return id, nil
}

// setFate records in the history that the objects have reached the state f.
func (l *lateServer) setFate(ids []cluster.ObjectID, f fate) {
	all := l.h.now()
	for _, id := range ids {
		p := all[id]
		p.fate = f
		l.h.set(id, p)
	}
}

func (l *lateServer) Verify() error {
	return errors.Join(compareObjects(l.s, l.h.now()), l.s.Scrub(l.t.Context()))
}

func (l *lateServer) Stop() error {
	err := l.s.Close(l.t.Context())
	l.released = err == nil
	return err
}
