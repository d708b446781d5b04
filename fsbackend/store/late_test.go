package store

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/latetest"
)

// TestFailedCallsLandLate lets each kind of call on each kind of file return an error, and take
// effect later all the same. The store must lose nothing.
func TestFailedCallsLandLate(t *testing.T) {
	t.Parallel()
	latetest.Run(t, latetest.Options{
		New: func(t *testing.T, seed uint64) (latetest.Service, fsbackend.FS) {
			return &lateStore{t: t, rand: rand.New(rand.NewPCG(seed, 1)), allowed: map[string][]string{}}, newFS(t)
		},
		// The empty pattern matches all names. The test fails unless the store's work makes every
		// kind of change except a rename.
		Files:  []string{"log-*", "tree-*", rootsName, reserveName, fsbackend.ManifestName, highWaterPrefix + "*", ""},
		Needed: faultfs.Changes &^ faultfs.OpRename,
		Wrap:   synctest.Test,
	})
}

// lateStore adapts a store to latetest.Service.
type lateStore struct {
	t       *testing.T
	rand    *rand.Rand
	allowed map[string][]string // the values that each key may have; "" means that it may be missing

	s          *Store
	generation uint64 // the generation of the latest start
	released   bool   // the last Close has succeeded, so the next owner inherits the files
}

// Start opens the store on mount as the next generation.
func (l *lateStore) Start(mount fsbackend.FS) (err error) {
	own := &fake.Owner{Gen: l.generation + 1}
	// Only after a clean stop may the new owner inherit the files of the previous one.
	if l.released {
		own.Prior = l.generation
	}
	l.generation = own.Gen
	l.released = false
	o := smallOptions(mount, own)
	o.SegmentBytes = 256 << 10
	o.LogBytes = 4 << 20
	o.MemtableBytes = maxReserveBytes / 4 // large enough that the reserve is truncated, not removed
	l.s, err = Open(l.t.Context(), o)
	return err
}

// Work fills hundreds of pages. In every second round it then frees most of them, and gives space
// back to the file system in one of three ways: by Tree.Trim, by Tree.Shrink, or from the reserve.
func (l *lateStore) Work(round int) error {
	const keys = 32
	for i := range keys {
		// Each value has 48,000 bytes, and so takes several pages.
		if err := l.set(i, strings.Repeat(fmt.Sprintf("%016x", l.rand.Uint64()), 3000)); err != nil {
			return err
		}
	}
	if err := l.s.Checkpoint(l.t.Context()); err != nil {
		return err
	}
	// In odd rounds keep the values. They lie in the pages that the previous round has freed, where
	// a late call could destroy them.
	if round%2 == 1 {
		time.Sleep(2 * l.s.opts.HighWaterEvery)
		return l.s.Err()
	}
	for i := range keys - 2 {
		if err := l.set(i, ""); err != nil {
			return err
		}
	}
	if err := l.s.Checkpoint(l.t.Context()); err != nil {
		return err
	}
	switch round % 3 {
	case 0:
		const idle = true
		l.s.tree.Trim(idle)
	case 1:
		l.s.tree.Shrink(l.t.Context())
	case 2:
		l.s.onFull(nil)           // frees a part of the reserve, as on a full file system
		time.Sleep(4 * tidyEvery) // the reserve comes back, and the idle store compacts its tree
	}
	return l.s.Err()
}

// set gives key number i a value, or deletes the key if the value is empty. If the update fails,
// both the old and the new value stay allowed.
func (l *lateStore) set(i int, value string) error {
	key := fmt.Sprintf("key%02d", i)
	if l.allowed[key] == nil {
		l.allowed[key] = []string{""}
	}
	l.allowed[key] = append(l.allowed[key], value)
	change := put(key, value)
	if value == "" {
		change = func(tx *Tx) error {
			tx.Delete([]byte(key))
			return nil
		}
	}
	if err := l.s.Update(l.t.Context(), change); err != nil {
		return err
	}
	l.allowed[key] = []string{value}
	return nil
}

// Verify checks that each key has one of its allowed values, and that the store passes Check.
func (l *lateStore) Verify() error {
	err := l.s.View(func(sn *Snapshot) error {
		for key, values := range l.allowed {
			got, _, err := sn.Get([]byte(key))
			if err != nil {
				return err
			}
			if !slices.Contains(values, string(got)) {
				return fmt.Errorf("%s is %.16q, want one of %.16q", key, got, values)
			}
		}
		return nil
	})
	return errors.Join(err, l.s.Check(l.t.Context()))
}

// Stop closes the store, and remembers whether the next owner may inherit its files.
func (l *lateStore) Stop() error {
	err := l.s.Close(l.t.Context())
	l.released = err == nil
	return err
}

// TestNoReleaseAfterCallInDoubt lets a call through Store.FS fail, and ignores the error. The store
// must go on. Close must fail only if the call is in doubt, which means that it may still take
// effect. A clear refusal does not prevent a clean release.
func TestNoReleaseAfterCallInDoubt(t *testing.T) {
	t.Parallel()
	// With a nil error the rule injects an I/O error, which leaves the call in doubt.
	for _, refusal := range []error{nil, errors.ErrUnsupported} {
		f := faultfs.New(newFS(t), 1)
		own := &fake.Owner{Gen: 1}
		s := mustOpen(t, smallOptions(f, own))
		f.Add(faultfs.Rule{Ops: faultfs.OpRemove, Name: "other", Err: refusal})
		if err := s.FS().Remove(fsbackend.GenerationDir(testDir, 1) + "/other"); err == nil {
			t.Fatal("the removal did not fail")
		}
		mustUpdate(t, s, put("a", "1"))
		err := s.Close(t.Context())
		inDoubt := refusal == nil
		if (err != nil) != inDoubt || (own.Failure() != nil) != inDoubt {
			t.Errorf("in doubt: %v. Close returned %v, and the owner was told %v", inDoubt, err, own.Failure())
		}
	}
}
