package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"testing"
	"testing/synctest"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/redolog"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
)

// TestInspect checks that Inspect finds the log records of killed owners that are not in the tree
// yet.
func TestInspect(t *testing.T) {
	t.Parallel()
	fsys := newFS(t)
	if in, err := Inspect(t.Context(), fsys, testDir, nil, nil); err != nil || in.Manifest != nil {
		t.Errorf("empty directory: %+v, %v", in, err)
	}

	// Record 1 goes to the tree. Record 2 stays in the log of generation 1, and record 3 in that of
	// generation 2.
	synctest.Test(t, func(t *testing.T) {
		s := mustOpen(t, openOptions(fsys, &fake.Owner{Gen: 1}))
		mustLog(t, s, put("a", "1"))
		if err := s.Checkpoint(t.Context()); err != nil {
			t.Fatal(err)
		}
		mustLog(t, s, put("a", "2"))
		s.abandon()
		s = mustOpen(t, openOptions(fsys, &fake.Owner{Gen: 2}))
		mustLog(t, s, func(tx *Tx) error {
			tx.Delete([]byte("a"))
			tx.Put([]byte("b"), []byte("3"))
			return nil
		})
		s.abandon()
	})

	var got []string
	dump := func(r *redolog.Record) error {
		return DumpBatch(r, func(key, value []byte, deleted bool) {
			got = append(got, fmt.Sprintf("%d: %s=%s %v", r.LSN, key, value, deleted))
		})
	}
	wantNone := func(err error) { t.Error("damage:", err) }
	in, err := Inspect(t.Context(), fsys, testDir, dump, wantNone)
	if want := []string{"2: a=2 false", "3: a= true", "3: b=3 false"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("records %q, %v, want %q", got, err, want)
	}
	if in.Manifest.Generation != 2 || in.Root.LSN != 1 || in.Last != 3 || len(in.Segments) != 2 || len(in.Files) == 0 {
		t.Errorf("got %+v", in)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Inspect(ctx, fsys, testDir, nil, wantNone); !errors.Is(err, context.Canceled) {
		t.Errorf("after the context has ended: %v", err)
	}
	if err := DumpBatch(&redolog.Record{Payload: []byte("junk")}, nil); !errors.Is(err, fault.Corrupt) {
		t.Errorf("not a batch: %v", err)
	}
	// If the callback fails for the last record, which is in no sealed segment, Inspect returns
	// that error and reports no damage.
	if _, err := Inspect(t.Context(), fsys, testDir, func(r *redolog.Record) error {
		if r.LSN == 3 {
			return io.ErrClosedPipe
		}
		return nil
	}, wantNone); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("after an error of the function: %v", err)
	}

	// A checkpoint writes all records to the tree.
	synctest.Test(t, func(t *testing.T) {
		s := mustOpen(t, openOptions(fsys, &fake.Owner{Gen: 3, Prior: 2}))
		if err := s.Checkpoint(t.Context()); err != nil {
			t.Fatal(err)
		}
		s.abandon()
	})
	in, err = Inspect(t.Context(), fsys, testDir, dump, wantNone)
	// The list "got" must still have only the three changes from before.
	if err != nil || in.Root.LSN != 3 || in.Last != 3 || len(in.Segments) > 0 || len(got) != 3 {
		t.Errorf("after a checkpoint: %+v, %v, %d records", in, err, len(got))
	}
}

// TestInspectUnreadable makes each read of Inspect fail in turn. Inspect must return an error or
// report damage.
func TestInspectUnreadable(t *testing.T) {
	t.Parallel()
	base, _ := killedOwners(t, 2)
	torn := fsbackend.GenerationDir(testDir, 3) // a generation that has not written its manifest
	if err := base.MkdirAll(torn); err != nil {
		t.Fatal(err)
	}
	reads := faultfs.OpList | faultfs.OpOpen | faultfs.OpRead | faultfs.OpSize
	fresh := func() fsbackend.FS { return base.CrashClone(memfs.Everything) }
	hit := faultfs.Each(reads, fresh, func(f *faultfs.FS, n int) {
		damages := 0
		_, err := Inspect(t.Context(), f, testDir, nil, func(error) { damages++ })
		failed := f.Fired() > 0
		reported := err != nil || damages > 0
		if failed != reported {
			t.Errorf("read %d failed: %v, got %v and %d damages", n, failed, err, damages)
		}
	})
	if hit < 10 {
		t.Errorf("only %d reads", hit)
	}
	// An owner may remove an old generation while Inspect runs. That is neither an error nor
	// damage.
	f := faultfs.New(base, 1, faultfs.Rule{Ops: faultfs.OpList, Name: torn, Err: fs.ErrNotExist})
	if _, err := Inspect(t.Context(), f, testDir, nil, func(err error) { t.Error(err) }); err != nil || f.Fired() == 0 {
		t.Errorf("a generation is removed meanwhile: %v", err)
	}
}
