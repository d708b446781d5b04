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

// TestFailedCallsLandLate makes file system calls return an error, but take effect later. It tries
// each kind of call on each kind of file. No acknowledged request may be lost. Unlike the tests of
// single servers, this test has real leases, which decide who inherits the files, and the calls on
// the files of these leases fail too.
func TestFailedCallsLandLate(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "runs a cluster for each failing operation")
	calls := 1 // how many calls of each kind fail on each kind of file
	if long() {
		calls = 8
	}
	latetest.Run(t, latetest.Options{
		New: func(t *testing.T, seed uint64) (latetest.Service, fsbackend.FS) {
			m, fs := newMachine(t)
			return &lateCluster{t: t, m: m, h: newHistory(), seed: seed}, fs
		},
		// The empty pattern at the end matches any file.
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

// Work does six random operations, and then collects garbage. It returns an error as soon as a
// request has failed with 5xx.
func (l *lateCluster) Work(round int) error {
	// The only worker has the id 0. It uses few keys, so that it often overwrites them, and
	// tolerates 5xx.
	worker := newWorker(&client{l.w.gateway, l.h.user}, l.h, l.seed+uint64(round), 0)
	worker.keys = 4
	worker.faulty = true
	for range 6 {
		if err := worker.step(); err != nil {
			l.t.Fatal(err) // A failed call may cause a 5xx, but never a wrong reply.
		}
		if worker.failed > 0 {
			return fmt.Errorf("a request has failed\nlog:\n%s", l.w.log.tail())
		}
	}
	return l.w.collect(l.t.Context())
}

// Verify compares the cluster with the history of its replies.
func (l *lateCluster) Verify() error { return l.w.settle(l.t.Context(), l.h) }

func (l *lateCluster) Stop() error { return l.w.end() }
