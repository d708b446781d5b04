package crash

import (
	"fmt"
	"testing"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/internal/testkit/latetest"
	"ostor/internal/testkit/longtest"
)

// TestFailedCallsLandLate lets each kind of call on each kind of file fail, but take effect later.
// No acknowledged request may be lost. Unlike the tests of single servers, it has real leases,
// which decide who inherits the files, and it also hits the control files.
func TestFailedCallsLandLate(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "runs a cluster for each failing operation")
	calls := 1
	if long() {
		calls = 8
	}
	latetest.Run(t, latetest.Options{
		New: func(t *testing.T, seed uint64) (latetest.Service, fsbackend.FS) {
			m, fs := newMachine(t)
			return &lateCluster{t: t, m: m, h: newHistory(), seed: seed}, fs
		},
		Files: []string{"pool-*", "log-*", "tree-*", "*.claim", "*.release", fsbackend.ManifestName,
			fsbackend.OwnerName, "host*", ""},
		Needed: faultfs.Changes,
		Calls:  calls,
	})
}

// lateCluster is a whole cluster in the form of a latetest.Service.
type lateCluster struct {
	t    *testing.T
	m    machine
	h    *history
	seed uint64
	w    *world
}

// Start starts the cluster on mount. It then finds out, for the history, which of the previous
// process's unanswered requests have taken effect.
func (l *lateCluster) Start(mount fsbackend.FS) (err error) {
	l.m.mount = mount
	l.m.boot++
	l.w, err = start(l.t.Context(), l.m, worldOptions{unit: 2 * time.Second, lazy: true})
	if err != nil {
		return err
	}
	if err := l.Verify(); err != nil {
		_ = l.w.Close()
		return err
	}
	return nil
}

func (l *lateCluster) Work(round int) error {
	k := newWorker(&client{l.w.gateway, l.h.user}, l.h, l.seed+uint64(round), 0)
	k.keys = 4
	k.faulty = true
	for range 6 {
		if err := k.step(); err != nil {
			l.t.Fatal(err) // A failed call may cause a 5xx, but never a wrong reply.
		}
		if k.failed > 0 {
			return fmt.Errorf("a request has failed\nlog:\n%s", l.w.log.tail())
		}
	}
	return l.w.collect(l.t.Context())
}

func (l *lateCluster) Verify() error { return l.w.settle(l.t.Context(), l.h) }

func (l *lateCluster) Stop() error { return l.w.end() }
