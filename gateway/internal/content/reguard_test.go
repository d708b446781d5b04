package content

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"ostor/internal/base/hold"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// TestLostGuardOfParts checks that content in several objects is committed although the guard of
// one object is lost.
func TestLostGuardOfParts(t *testing.T) {
	t.Parallel()
	data := randomBytes(30)
	for _, asPart := range []bool{false, true} {
		f := newFaulty(t)
		f.forget = 1 // the first commit finds that a guard was lost
		to := Target{Names: f}
		var pieces []cluster.Piece
		for i := 0; i < len(data); i += 10 {
			kept, err := f.store.Put(held(t), to, data[i:i+10])
			if err != nil {
				t.Fatal(err)
			}
			pieces = append(pieces, cluster.Piece{Content: kept.link, Size: 10})
		}

		// Commit the three objects as the pieces of one part, or as the parts of an object.
		var err error
		if asPart {
			err = f.store.PutPart(held(t), to, cluster.UploadID{}, cluster.Part{}, Stored{pieces: pieces})
		} else {
			// The first part has two pieces, the second is empty, and the third is a single object.
			parts := []cluster.Part{{Pieces: pieces[:2]}, {}, {Content: pieces[2].Content}}
			_, err = f.store.Create(held(t), to, cluster.CreateEntryRequest{}, Stored{parts: parts})
		}
		if err != nil {
			t.Fatal(err)
		}
		f.expectOnly(t, to, data)
	}
}

// TestEndedGuard lets garbage collection delete an object whose guard has ended, at each step of
// replacing that guard. The write may fail, but it must never commit a name without bytes.
func TestEndedGuard(t *testing.T) {
	t.Parallel()
	// The old object is deleted just before the named call. DropGuard comes after the object was
	// cloned, so only then can the write succeed.
	for deleteAt, succeeds := range map[string]bool{"StatObject": false, "CloneObject": false, "DropGuard": true} {
		f := newFaulty(t)
		data := randomBytes(100)
		to := Target{Names: f}
		kept, err := f.store.Put(held(t), to, data)
		if err != nil {
			t.Fatal(err)
		}
		f.forget = 1 // the first commit finds that the guard was lost
		f.on = func(ctx context.Context, call string) error {
			if call != deleteAt {
				return nil
			}
			return f.DeleteObjects(ctx, []cluster.ObjectID{kept.link.Object})
		}
		_, err = f.store.Create(held(t), to, cluster.CreateEntryRequest{}, kept)
		if succeeds && err != nil {
			t.Errorf("deleted at %s: %v", deleteAt, err)
		}
		if !succeeds && !errors.Is(err, fault.GuardGone) {
			t.Errorf("deleted at %s: got %v, want %v", deleteAt, err, fault.GuardGone)
		}
		if !succeeds {
			data = nil // a failed write must commit nothing
		}
		f.expectOnly(t, to, data)
	}
}

// TestGuardIsNotReplaced checks that a write fails and leaves nothing if it loses a guard and
// cannot be held, or if it loses a guard at every attempt.
func TestGuardIsNotReplaced(t *testing.T) {
	t.Parallel()
	// A request that cannot be held fails at the first lost guard, and one that can be held after
	// commitTries lost guards.
	for lost, ctx := range map[int]context.Context{1: t.Context(), commitTries: held(t)} {
		f := newFaulty(t)
		f.forget = lost // the number of commits that find that a guard was lost
		to := Target{Names: f}
		kept, err := f.store.Put(ctx, to, randomBytes(100))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.store.Create(ctx, to, cluster.CreateEntryRequest{}, kept); !errors.Is(err, fault.GuardGone) {
			t.Errorf("%d guards were lost: %v", lost, err)
		}
		f.expectOnly(t, to, nil)
	}
}

// TestNewGuardKeepsBeginning checks that an entry keeps the time at which its upload began,
// although a lost guard is replaced. That time decides who owns an object in a bucket whose owner
// has changed.
func TestNewGuardKeepsBeginning(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFaulty(t)
		began := time.Now()
		f.forget = 1 // the first commit finds that the guard was lost
		to := Target{Names: f}
		kept, err := f.store.Stream(held(t), to, 1, bytes.NewReader([]byte{1}), nil)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		r := cluster.CreateEntryRequest{Entry: cluster.Entry{Modified: time.Now()}}
		e, err := f.store.Create(held(t), to, r, kept)
		if err != nil || !e.Begun().Equal(began) {
			t.Errorf("it began at %s, not at %s; %v", e.Begun(), began, err)
		}
	})
}

// TestCommitting checks when the context of a commit ends: after CommitTimeout, or later while the
// client of a request that can be held is still waiting.
func TestCommitting(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		canHold bool
		watched bool          // the request is held, so the gateway sees that its client leaves
		leaves  time.Duration // when the client leaves
		end     time.Duration // when the context must end
	}{
		"not held":      {false, false, time.Hour, CommitTimeout},
		"client leaves": {true, true, time.Second, CommitTimeout},
		"local server":  {true, false, time.Hour, time.Hour},
		"client waits":  {true, true, 24 * time.Hour, 24 * time.Hour},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			gone := make(chan struct{})
			ctx, leave := context.WithCancel(t.Context())
			defer leave()
			if c.canHold {
				ctx = hold.With(ctx, client{gone: gone})
			}
			// A client leaves by cancelling ctx, or by closing gone if its request is held.
			if c.watched {
				leave = func() { close(gone) }
			}
			defer time.AfterFunc(c.leaves, leave).Stop()
			commit, cancel := Committing(ctx)
			defer cancel()
			<-commit.Done()
			if time.Since(began) != c.end || !errors.Is(context.Cause(commit), context.DeadlineExceeded) {
				t.Errorf("%s: ended after %s: %v", name, time.Since(began), context.Cause(commit))
			}
		})
	}
}
