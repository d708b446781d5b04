package lease

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
)

// TestProvenExitNeedsNoWait checks that after an owner has exited without a release, the next owner
// on its host starts at once, but inherits nothing.
func TestProvenExitNeedsNoWait(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		l := w.acquire(w.options(1))
		w.writeManifest(l)
		_ = l.Close() // The kernel closes the files of a killed process in the same way.
		l2, took := w.timeAcquire(w.options(1))
		if took != 0 || l2.Generation() != 2 {
			t.Errorf("generation %d after %v, want 2 at once", l2.Generation(), took)
		}
		wantInherits(t, l2, 0)
	})
}

// TestReleaseOnTheSameHostInherits checks that the next owner on the same host starts at once after
// a release, and inherits the files.
func TestReleaseOnTheSameHostInherits(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		l := w.acquire(w.options(1))
		w.writeManifest(l)
		if err := l.Release(t.Context()); err != nil {
			t.Fatal(err)
		}
		check(t, l, fault.Stale)
		if err := l.Release(t.Context()); !errors.Is(err, fault.Stale) {
			t.Errorf("second release: %v", err)
		}
		_ = l.Close()
		l2, took := w.timeAcquire(w.options(1))
		if took != 0 {
			t.Errorf("took %v, want no wait", took)
		}
		wantInherits(t, l2, 1)

		// Generation 2 ends without a manifest. So generation 1 has the newest manifest, but is not
		// the last claim, and generation 3 must not inherit from it.
		_ = l2.Close()
		wantInherits(t, w.acquire(w.options(1)), 0)
	})
}

// TestReleaseOnAnotherHostOnlyShortensTheWait checks that after a release, an owner on another host
// starts at once, but inherits nothing.
func TestReleaseOnAnotherHostOnlyShortensTheWait(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		l := w.acquire(w.options(1))
		w.writeManifest(l)
		if err := l.Release(t.Context()); err != nil {
			t.Fatal(err)
		}
		_ = l.Close()
		l2, took := w.timeAcquire(w.options(2))
		if took != 0 {
			t.Errorf("took %v, want no wait", took)
		}
		wantInherits(t, l2, 0)
	})
}

// TestInheritNeedsTheManifest checks that nothing is inherited from an owner that has left a
// release but no manifest.
func TestInheritNeedsTheManifest(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		l := w.acquire(w.options(1))
		if err := l.Release(t.Context()); err != nil {
			t.Fatal(err)
		}
		_ = l.Close()
		wantInherits(t, w.acquire(w.options(1)), 0)
	})
}

// TestOtherHostWithoutProof checks that a host without a proof of the owner's end is refused,
// unless it sets Takeover. With Takeover, it must wait for the whole time of a takeover.
func TestOtherHostWithoutProof(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		l := w.acquire(w.options(1))
		w.writeManifest(l)
		_ = l.Close() // Only host 1 can notice this exit.
		_, err := Acquire(t.Context(), w.options(2))
		if !errors.Is(err, fault.Unavailable) || !strings.Contains(fmt.Sprint(err), "host 0000000000000001") ||
			!strings.Contains(fmt.Sprint(err), "takeover") {
			t.Errorf("got %v, want fault.Unavailable that names the host and suggests a takeover", err)
		}
		if w.exists(dir + "/gen/0000000002.claim") {
			t.Error("a refused process made a claim")
		}
		o := w.options(2)
		o.Takeover = true
		if _, took := w.timeAcquire(o); took != wait {
			t.Errorf("took %v, want %v", took, wait)
		}
	})
}

// TestReleaseDuringTheWait expects that a release ends the wait of the next owner.
func TestReleaseDuringTheWait(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		l := w.acquire(w.options(1))
		w.writeManifest(l)
		time.AfterFunc(4*time.Second, func() { _ = l.Release(context.Background()) })
		o := w.options(2)
		o.Takeover = true
		// The waiting owner looks for proofs at intervals of N.
		if _, took := w.timeAcquire(o); took < 4*time.Second || took > 4*time.Second+Default.N {
			t.Errorf("took %v, want 4 s and at most N more", took)
		}
	})
}

// TestStopDuringTheWait stops a successor while it waits for the former owner. Its release must not
// shorten the next successor's wait, unless the former owner has left a release too.
func TestStopDuringTheWait(t *testing.T) {
	for _, formerEnds := range []bool{false, true} {
		t.Run(fmt.Sprint("former owner ends: ", formerEnds), func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				former := w.acquire(w.options(1))
				w.writeManifest(former)

				// Host 2 makes its claim, and gives up after a second.
				o := w.options(2)
				o.Takeover = true
				ctx, stop := context.WithTimeout(t.Context(), time.Second)
				defer stop()
				if _, err := Acquire(ctx, o); !errors.Is(err, context.DeadlineExceeded) {
					t.Fatal(err)
				}

				// The wait of host 3 depends only on the former owner.
				want := wait
				if formerEnds {
					want = 0
					if err := former.Release(t.Context()); err != nil {
						t.Fatal(err)
					}
				}
				o = w.options(3)
				o.Takeover = true
				if _, took := w.timeAcquire(o); took != want {
					t.Errorf("took %v, want %v", took, want)
				}
			})
		})
	}
}

// TestWaitFollowsTheLargestN checks that a successor with a quick profile waits as long as the
// former owner's slow profile demands. That is 47 s for the profile Safe.
func TestWaitFollowsTheLargestN(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		o := w.options(1)
		o.Profile = Safe
		w.writeManifest(w.acquire(o))
		o = w.options(2)
		o.Profile = Test
		o.Takeover = true
		if _, took := w.timeAcquire(o); took != 47*time.Second {
			t.Errorf("took %v, want 47 s because of the former owner's N", took)
		}
	})
}

// TestUnreadableClaimCountsAsTaken checks that a new owner skips the number of an empty or torn
// claim, and waits for its unknown owner.
func TestUnreadableClaimCountsAsTaken(t *testing.T) {
	for name, content := range map[string]string{"empty": "", "torn": "OSTLEASE\x01\x00\x01\x00"} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				if err := w.fs.MkdirAll(dir + "/gen"); err != nil {
					t.Fatal(err)
				}
				h, err := w.fs.Create(dir + "/gen/0000000007.claim")
				if err != nil {
					t.Fatal(err)
				}
				_, _ = h.WriteAt([]byte(content), 0)
				// An unreadable claim reads as a zero record. A release and a boot that match the
				// zero record must prove nothing.
				empty := record{kind: kindRelease, service: serviceID(dir), generation: 7, n: 1}
				_, releaseErr := writeRecord(w.fs, dir+"/gen/0000000007.release", &empty)
				bootErr := w.fs.MkdirAll("control/hosts/0000000000000000/boot-1.a")
				if err := errors.Join(releaseErr, bootErr); err != nil {
					t.Fatal(err)
				}
				l, took := w.timeAcquire(w.options(1))
				// Acquire retries the read for the time N. Then it waits as for an owner with the
				// slowest profile.
				want := Safe.Wait() + Default.N
				if l.Generation() != 8 || took != want {
					t.Errorf("generation %d after %v, want 8 after %v", l.Generation(), took, want)
				}
			})
		})
	}
}

// TestFailedOwnerLeavesNoRelease checks that Fail ends the ownership with its error, calls OnLost
// only once, and prevents a release.
func TestFailedOwnerLeavesNoRelease(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		o := w.options(1)
		var lost atomic.Int32
		o.OnLost = func(error) { lost.Add(1) }
		l := w.acquire(o)
		w.writeManifest(l)
		l.Fail(syscall.EIO)
		l.Fail(syscall.EIO)
		check(t, l, fault.Stale)
		check(t, l, syscall.EIO)
		if err := l.Release(t.Context()); !errors.Is(err, fault.Stale) {
			t.Errorf("release: %v", err)
		}
		_ = l.Close()
		synctest.Wait()
		if lost.Load() != 1 {
			t.Errorf("OnLost was called %d times, want 1", lost.Load())
		}
		if w.exists(dir + "/gen/0000000001.release") {
			t.Error("a failed owner wrote a release")
		}
		wantInherits(t, w.acquire(w.options(1)), 0)
	})
}

// TestReleaseOfAnotherNonce expects that a release with another nonce proves nothing. A power cut
// can remove a claim, and another process can create the same name again.
func TestReleaseOfAnotherNonce(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		l := w.acquire(w.options(1))
		w.writeManifest(l)
		release := l.claim
		release.kind = kindRelease
		release.nonce = nonce{1}
		if _, err := writeRecord(w.fs, dir+"/gen/0000000001.release", &release); err != nil {
			t.Fatal(err)
		}
		o := w.options(2)
		if _, err := Acquire(t.Context(), o); !errors.Is(err, fault.Unavailable) {
			t.Errorf("got %v, want fault.Unavailable", err)
		}
	})
}

// TestMissingLockFileProvesNothing checks that a new owner waits in full if the former owner's
// host-local file is gone.
func TestMissingLockFileProvesNothing(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		l := w.acquire(w.options(1))
		w.writeManifest(l)
		_ = l.Close()
		w.local[1] = memfs.New() // Somebody has emptied the local directory.
		if _, took := w.timeAcquire(w.options(1)); took != wait {
			t.Errorf("took %v, want %v", took, wait)
		}
	})
}

// TestLaterBootIsProof checks that a later boot of the owner's host proves that the owner has
// ended, both to other hosts and to the host itself.
func TestLaterBootIsProof(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		if err := w.fs.MkdirAll("control/hosts/0000000000000001"); err != nil {
			t.Fatal(err)
		}
		// boot registers a boot of host 1, and returns its number.
		boot := func(id string) uint64 {
			k, err := registerBoot(w.fs, "control/hosts/0000000000000001", id, Boot{})
			if err != nil {
				t.Fatal(err)
			}
			return k
		}
		o := w.options(1)
		o.Boot = boot("one")
		l := w.acquire(o)
		w.writeManifest(l)
		_ = l.Close()

		// The host's newest boot is still the one in the claim, so it does not prove that the owner
		// has ended.
		if _, err := Acquire(t.Context(), w.options(2)); !errors.Is(err, fault.Unavailable) {
			t.Errorf("got %v, want fault.Unavailable", err)
		}

		// Another host takes the later boot as a proof.
		secondBoot := boot("two")
		l2, took := w.timeAcquire(w.options(2))
		if took != 0 {
			t.Errorf("took %v, want no wait", took)
		}
		w.writeManifest(l2)
		if err := l2.Release(t.Context()); err != nil {
			t.Fatal(err)
		}

		// Host 1 itself also takes its later boot as a proof, when its lock files are gone.
		l3 := w.acquire(o)
		w.writeManifest(l3)
		_ = l3.Close()
		w.local[1] = memfs.New()
		o = w.options(1)
		o.Boot = secondBoot
		l4, took := w.timeAcquire(o)
		if took != 0 {
			t.Errorf("took %v, want no wait", took)
		}
		wantInherits(t, l4, 0)
	})
}

// TestProofCoversEveryGeneration checks that the end of generation 2 does not count as a proof for
// generation 1. The model in integration/model calls that flaw F3.
func TestProofCoversEveryGeneration(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		f, freeze, thaw := w.freezable()
		defer thaw()

		// The mount of generation 1 hangs, so its process may still be running.
		o := w.options(1)
		o.FS = f
		w.writeManifest(w.acquire(o))
		freeze()

		// Generation 2 makes its claim, and is stopped while it waits.
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		o = w.options(2)
		o.Takeover = true
		if _, err := Acquire(ctx, o); !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}

		// Generation 2 is proven to have ended, but generation 1 is not. So generation 3 must wait.
		l, took := w.timeAcquire(o)
		if took != wait || l.Generation() != 3 {
			t.Errorf("generation %d after %v, want 3 after %v", l.Generation(), took, wait)
		}

		// Once generation 3 has a manifest, no proof is needed that generations 1 and 2 have ended.
		w.writeManifest(l)
		_ = l.Close()
		_, took = w.timeAcquire(o)
		if took != 0 {
			t.Errorf("took %v, want no wait", took)
		}
	})
}

// TestTakeoverFailsOnce lets a host take a service over and then fail to open it, as after a failed
// read. The host must be able to try again without Takeover. Agents do not set Takeover in that
// case, because the newest claim is the host's own.
func TestTakeoverFailsOnce(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		lost := w.acquire(w.options(1))
		w.writeManifest(lost)

		// Host 2 takes over, but ends before it has a manifest.
		o := w.options(2)
		o.Takeover = true
		_ = w.acquire(o).Close()

		// The second try of host 2 does not need Takeover, but waits for host 1 again.
		o.Takeover = false
		l, took := w.timeAcquire(o)
		if took != wait || l.Generation() != 3 {
			t.Errorf("generation %d after %v, want 3 after %v", l.Generation(), took, wait)
		}
		check(t, lost, fault.Stale)
		_ = l.Close()
		if _, err := Acquire(t.Context(), w.options(3)); !errors.Is(err, fault.Unavailable) {
			t.Errorf("a third host without Takeover got %v, want fault.Unavailable", err)
		}
	})
}

// TestHigherClaimEndsTheWait lets host 3 make a claim while host 2 still waits for the former
// owner. Host 2 must give up within two renewals, and host 3 must wait for the whole time of a
// takeover.
func TestHigherClaimEndsTheWait(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.writeManifest(w.acquire(w.options(1)))
		o := w.options(2)
		o.Takeover = true
		done := make(chan error, 1)
		go func() {
			_, err := Acquire(t.Context(), o)
			done <- err
		}()
		time.Sleep(time.Second)
		o3 := w.options(3)
		o3.Takeover = true
		begin := time.Now()
		time.AfterFunc(2*Default.Renewal(), func() {
			if len(done) == 0 {
				t.Error("the first claimer still waits")
			}
		})
		l := w.acquire(o3)
		if err := <-done; !errors.Is(err, fault.Stale) {
			t.Errorf("the first claimer got %v, want fault.Stale", err)
		}
		if took := time.Since(begin); took != wait {
			t.Errorf("took %v, want %v", took, wait)
		}
		check(t, l, nil)
	})
}

// TestVanishedClaimEndsTheOwner checks that an owner whose claim has been removed ends at its next
// renewal, although there is no higher claim.
func TestVanishedClaimEndsTheOwner(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		// The first owner only uses up generation 1, so l is the lease of generation 2.
		_ = w.acquire(w.options(1)).Close()
		l := w.acquire(w.options(1))
		if err := w.fs.Remove(dir + "/gen/0000000002.claim"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(Default.Renewal())
		synctest.Wait()
		check(t, l, fault.Stale)
	})
}

// TestDirectoryWithoutClaimCountsAsTaken expects that a generation number counts as used if any
// name in gen/ has that number, even if there is no claim.
func TestDirectoryWithoutClaimCountsAsTaken(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		if err := w.fs.MkdirAll(dir + "/gen/0000000004"); err != nil {
			t.Fatal(err)
		}
		l, took := w.timeAcquire(w.options(1))
		// Acquire first tries for the time N to read the missing claim, and then waits in full.
		if l.Generation() != 5 || took != wait+Default.N {
			t.Errorf("generation %d after %v", l.Generation(), took)
		}
	})
}

// TestOldLockFilesAreRemoved checks that host-local lock files do not pile up over many owners.
func TestOldLockFilesAreRemoved(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		// Hosts 1 and 2 alternate, with three owners each. Only the third owner writes a manifest.
		for i := range uint64(25) {
			l := w.acquire(w.options(1 + i/3%2))
			if i%3 == 2 {
				w.writeManifest(l)
			}
			if err := errors.Join(l.Release(t.Context()), l.Close()); err != nil {
				t.Fatal(err)
			}
		}
		names, err := w.local[1].List("lease")
		if err != nil || len(names) != 1 { // Only the last owner's file may remain.
			t.Errorf("host-local files: %q, %v", names, err)
		}
	})
}

// TestManifestIsDurable lets a new owner find a manifest whose writer was killed before it synced
// the manifest. The new owner relies on that manifest, so it must make it durable.
func TestManifestIsDurable(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		_ = w.acquire(w.options(1)).Close()

		// Create the manifest, without syncing it or its directory.
		name := fsbackend.GenerationDir(dir, 1) + "/" + fsbackend.ManifestName
		if err := errors.Join(w.fs.SyncDir(""), w.fs.SyncDir("services"), w.fs.MkdirAll(path.Dir(name))); err != nil {
			t.Fatal(err)
		}
		if _, err := w.fs.Create(name); err != nil {
			t.Fatal(err)
		}
		w.acquire(w.options(1))
		if _, err := w.fs.CrashClone(memfs.Nothing).Stat(name); err != nil {
			t.Errorf("after a power cut: %v", err)
		}
	})
}

// TestReadErrorsProveNothing makes reads of a manifest or a claim fail. Acquire must return the
// error and claim nothing.
func TestReadErrorsProveNothing(t *testing.T) {
	for _, name := range []string{"manifest", "*.claim"} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				l := w.acquire(w.options(1))
				w.writeManifest(l)
				_ = l.Close()
				o := w.options(1)
				// A rule without an error makes the call fail with EIO.
				o.FS = faultfs.New(w.fs, 1, faultfs.Rule{Ops: faultfs.OpOpen, Name: name, Count: 1})
				_, err := Acquire(t.Context(), o)
				if !errors.Is(err, syscall.EIO) || w.exists(dir+"/gen/0000000002.claim") {
					t.Errorf("got %v, want EIO and no claim", err)
				}
			})
		})
	}
}

// TestLockedDuringTheWait briefly locks the host-local file of a former owner after the new claim
// is made, as another claimer does when it tests the lock. A locked file is no proof, so the new
// owner must check again later.
func TestLockedDuringTheWait(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		l := w.acquire(w.options(1))
		_ = l.Close()
		o := w.options(1)
		o.FS = faultfs.New(w.fs, 1, faultfs.Rule{Ops: faultfs.OpCreate, Name: "*.claim", Delay: 1, Then: func() {
			h, err := w.local[1].Open(lockName(l.claim.nonce))
			if err == nil {
				err = h.Lock()
			}
			if err != nil {
				t.Error(err)
			}
			time.AfterFunc(time.Second, func() { _ = h.Close() })
		}})
		// The claim is delayed by a nanosecond, and the next search for proofs comes N later.
		if _, took := w.timeAcquire(o); took != Default.N+1 {
			t.Errorf("took %v, want %v", took, Default.N+1)
		}
	})
}

// TestUnsyncedClaim lets the sync of a claim fail. The claim's host-local file must remain, because
// it proves to the next owner that the process has ended.
func TestUnsyncedClaim(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		o := w.options(1)
		o.FS = faultfs.New(w.fs, 1, faultfs.Rule{Ops: faultfs.OpSync, Name: "*.claim"})
		if _, err := Acquire(t.Context(), o); !errors.Is(err, syscall.EIO) {
			t.Fatalf("got %v, want EIO", err)
		}
		if l, took := w.timeAcquire(w.options(1)); took != 0 || l.Generation() != 2 {
			t.Errorf("generation %d after %v, want 2 at once", l.Generation(), took)
		}
	})
}

// TestSupersededBeforeTheEnd lets another host claim the service after Acquire has finished its
// wait, while Acquire still reads files. Acquire must not return a lease that has ended.
func TestSupersededBeforeTheEnd(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		l := w.acquire(w.options(1))
		w.writeManifest(l)
		_ = l.Close()
		o := w.options(1)
		// Delay the second open of the manifest, which comes after the wait.
		o.FS = faultfs.New(w.fs, 1,
			faultfs.Rule{Ops: faultfs.OpOpen, Name: "manifest", Skip: 1, Count: 1, Delay: 2 * Default.Renewal()})
		time.AfterFunc(Default.N, func() {
			o := w.options(2)
			o.Takeover = true
			w.acquire(o)
		})
		if _, err := Acquire(t.Context(), o); !errors.Is(err, fault.Stale) {
			t.Errorf("got %v, want fault.Stale", err)
		}
		time.Sleep(time.Minute) // Let the Acquire of host 2 finish.
	})
}
