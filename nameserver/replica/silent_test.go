package replica

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/cephlike"
	"ostor/internal/testkit/must"
)

// onCephFS runs a test on a simulated CephFS. Both name servers have the records, the counter is 1,
// and server 0 is the primary.
func onCephFS(t *testing.T, run func(t *testing.T, p *pair, mounts [2]*cephlike.Mount)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		ceph := cephlike.New(p.fs)
		mounts := [2]*cephlike.Mount{ceph.Mount(), ceph.Mount()}
		p.freshNames = true
		p.mounts = []fsbackend.FS{mounts[0], mounts[1]}
		defer p.stop()
		for i, s := range p.sides {
			s.start()
			defer mounts[i].Return()
		}
		p.settle()
		// Give both members time to get their CephFS capabilities from capabilityJob.
		time.Sleep(2 * capabilityEvery * failoverTimeout)
		p.add()
		synctest.Wait()
		run(t, p, mounts)
	})
}

// TestReadsGoOnWhileALostHostBlocks loses the host of one name server, once for each name server.
// The term cannot end before the file system evicts that host. A change waits meanwhile, and must
// not stop the reads.
func TestReadsGoOnWhileALostHostBlocks(t *testing.T) {
	t.Parallel()
	// The index of each role in this list is the number of the name server that has that role.
	for lost, name := range []string{"primary", "backup"} {
		t.Run(name, func(t *testing.T) {
			onCephFS(t, func(t *testing.T, p *pair, mounts [2]*cephlike.Mount) {
				p.sides[lost].process.Load().freeze()
				mounts[lost].Lose()
				survivor := p.sides[1-lost].process.Load()

				// Start a change, and repeat it for as long as the survivor refuses it.
				changed := make(chan error, 1)
				go func() {
					_, err := survivor.add(t.Context())
					for errors.Is(err, fault.Elsewhere) {
						time.Sleep(failoverTimeout)
						_, err = survivor.add(t.Context())
					}
					changed <- err
				}()
				// Wait until the survivor considers its partner silent.
				time.Sleep(survivor.eighths(silentAfter) + time.Millisecond)

				// Reads must be answered without any delay, while changes make no progress.
				for range 30 {
					begin := time.Now()
					n, err := survivor.get(t.Context())
					if n != 1 || err != nil || time.Since(begin) > 0 {
						t.Fatalf("a read returns %d, %v after %v; want 1 at once", n, err, time.Since(begin))
					}
					time.Sleep(failoverTimeout)
				}
				if _, err := survivor.add(t.Context()); !errors.Is(err, fault.Elsewhere) {
					t.Errorf("a further change returns %v, want fault.Elsewhere", err)
				}
				if len(changed) > 0 {
					t.Fatal("a change has ended before the term")
				}

				// Once the lost host is evicted, the term can end, and the change succeeds.
				mounts[lost].Evict()
				if err := <-changed; err != nil {
					t.Errorf("the change after the eviction: %v", err)
				}
			})
		})
	}
}

// TestReadsGoOnRightAfterANewTerm loses the host of one name server just after a term has begun, on
// a simulated CephFS. The survivor must still answer reads without waiting for that host.
//
// That works only if the lost host had a capability for the directory in which members wait for
// lost hosts (see awaitDirectory). The end of the former term has revoked it, so the host must get
// it again at once, and not only with the next regular run of capabilityJob.
func TestReadsGoOnRightAfterANewTerm(t *testing.T) {
	t.Parallel()
	// The home is server 0 and the partner is server 1, like their indexes in this list.
	for lost, name := range []string{"home", "partner"} {
		// Try several moments within the interval of capabilityJob.
		for phase := time.Duration(0); phase < capabilityEvery*failoverTimeout; phase += failoverTimeout / 2 {
			t.Run(fmt.Sprint(name, " after ", phase), func(t *testing.T) {
				onCephFS(t, func(t *testing.T, p *pair, mounts [2]*cephlike.Mount) {
					time.Sleep(phase)
					victim := p.sides[lost].process.Load()
					survivor := p.sides[1-lost].process.Load()

					// End the term, and wait until the next one has begun.
					must.Succeed(t, victim.endTerm(victim.currentState().term))
					p.settle()
					p.get()

					// This look-up gives the victim a capability for the directory of the terms. So
					// after its loss, creating the file that ends the term would block look-ups
					// there.
					_, err := victim.terms.ended(victim.currentState().term)
					must.Succeed(t, err)

					// Lose the victim, and wait until the survivor tries to end the term.
					victim.freeze()
					mounts[lost].Lose()
					time.Sleep(3 * failoverTimeout)

					// A read must have finished by the time that all goroutines are blocked.
					read := make(chan error, 1)
					go func() {
						_, err := survivor.get(t.Context())
						read <- err
					}()
					synctest.Wait()
					if len(read) == 0 {
						t.Error("a read waits for the lost host")
					}
					mounts[lost].Evict()
					must.Succeed(t, <-read)
				})
			})
		}
	}
}

// losePrimaryDuring loses the primary in the middle of a change: the backup has stored the entries,
// but has not heard that the primary has them too. It returns the backup.
func losePrimaryDuring(p *pair, primaryMount *cephlike.Mount, entries ...cluster.ReplicaEntry) *process {
	p.sides[0].process.Load().freeze()
	primaryMount.Lose()
	backup := p.sides[1].process.Load()

	// Deliver the change as the primary would have.
	s := backup.currentState()
	change := cluster.ReplicaMessage{Kind: cluster.ReplicaChange, Term: s.term, Seq: s.seq + 1, Nonce: 1,
		Entries: entries}
	r, err := backup.Handle(p.t.Context(), change)
	if err != nil || !r.OK {
		p.t.Fatalf("the change: %+v, %v", r, err)
	}
	// Wait until the backup considers the primary silent.
	time.Sleep(5 * failoverTimeout)
	return backup
}

// TestBackupDoesNotShowAChangeInDoubt loses the primary during a change that deletes the counter.
// The backup cannot know whether the change took effect, so it must refuse to read the counter.
func TestBackupDoesNotShowAChangeInDoubt(t *testing.T) {
	onCephFS(t, func(t *testing.T, p *pair, mounts [2]*cephlike.Mount) {
		// An entry without a value deletes its key.
		backup := losePrimaryDuring(p, mounts[0], cluster.ReplicaEntry{Key: key})
		if n, err := backup.get(t.Context()); !errors.Is(err, fault.Elsewhere) {
			t.Errorf("a read returns %d, %v; want fault.Elsewhere", n, err)
		}
	})
}

// TestBackupShowsTheRecordsBesideAChangeInDoubt loses the primary during a change that writes one
// key and deletes another. The backup must refuse exactly the reads that touch these keys.
func TestBackupShowsTheRecordsBesideAChangeInDoubt(t *testing.T) {
	get := func(key string) func(View) error {
		return func(v View) error {
			_, _, err := v.Get([]byte(key))
			return err
		}
	}
	list := func(lo, hi string) func(View) error {
		return func(v View) error {
			v.Iter([]byte(lo), []byte(hi)).Close()
			return nil
		}
	}
	reads := []struct {
		name    string
		read    func(View) error
		refused bool
	}{
		{"a written key", get("r/written"), true},
		{"a deleted key", get("r/deleted"), true},
		{"a key between them", get("r/missing"), false},
		{"a range around a key", list("r/v", "r/x"), true},
		{"a range that begins at a key", list("r/deleted", "r/e"), true},
		{"a range that ends at a key", list("r/e", "r/written"), false},
		{"a range after all keys", list("r/x", "s"), false},
	}
	onCephFS(t, func(t *testing.T, p *pair, mounts [2]*cephlike.Mount) {
		backup := losePrimaryDuring(p, mounts[0],
			cluster.ReplicaEntry{Key: []byte("r/written"), Value: []byte("new")},
			cluster.ReplicaEntry{Key: []byte("r/deleted")})
		for _, c := range reads {
			err := backup.View(t.Context(), c.read)
			if c.refused && !errors.Is(err, fault.Elsewhere) {
				t.Errorf("a read of %s returns %v, want fault.Elsewhere", c.name, err)
			}
			if !c.refused && err != nil {
				t.Errorf("a read of %s: %v", c.name, err)
			}
		}
		// The counter is a key that the change does not touch, so the backup still shows it.
		n, err := backup.get(t.Context())
		if n != 1 || err != nil {
			t.Errorf("the counter is %d, %v; want 1", n, err)
		}
	})
}

// TestFrozenMemberFindsTheEndOfItsTerm thaws each name server after the other name server has gone
// on alone. Although the two cannot reach each other, the thawed name server must not answer with
// its old records.
func TestFrozenMemberFindsTheEndOfItsTerm(t *testing.T) {
	t.Parallel()
	// The index of each role in this list is the number of the name server that has that role.
	for frozen, name := range []string{"primary", "backup"} {
		t.Run(name, func(t *testing.T) {
			onCephFS(t, func(t *testing.T, p *pair, _ [2]*cephlike.Mount) {
				sleeper := p.sides[frozen].process.Load()
				other := p.sides[1-frozen].process.Load()
				sleeper.setCut(true)
				other.setCut(true)
				sleeper.freeze()
				// After the failover timeout, the other name server has ended the term and is
				// alone.
				time.Sleep(3 * failoverTimeout)
				if n, err := other.add(t.Context()); n != 2 || err != nil {
					t.Fatalf("a change returns %d, %v", n, err)
				}
				sleeper.thaw()
				if n, err := sleeper.get(t.Context()); err == nil {
					t.Errorf("the former %s returns %d", name, n)
				}
			})
		})
	}
}
