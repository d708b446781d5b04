package nameserver

import (
	"errors"
	"fmt"
	"testing"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// TestSizeWithoutCheckpoint checks that a server reports the right numbers of names and of store
// entries right after each change, without waiting for a checkpoint.
func TestSizeWithoutCheckpoint(t *testing.T) {
	t.Parallel()
	const noCleanStop = false
	st := newSite(memfs.New())
	// The collector would remove entries between the count and the checkpoint.
	st.opts.KeepGarbage = true
	s := st.mustOpen(t, noCleanStop)
	// want checks the number of names. It also checks that the server reports the same number of
	// store entries as a checkpoint has that is made right afterwards.
	want := func(when string, names int64) {
		t.Helper()
		for range 2 { // the second answer comes from memory
			if n, err := s.CountNames(ctxb); n != names || err != nil {
				t.Errorf("%s: %d names, %v, want %d", when, n, err, names)
			}
		}
		status, err := s.SlotStatus(ctxb)
		if err := errors.Join(err, s.Flush(ctxb)); err != nil {
			t.Fatal(err)
		}
		if entries := int64(s.Stats().Store.Tree.Entries); status.Names != entries {
			t.Errorf("%s: %d entries, but the checkpoint has %d", when, status.Names, entries)
		}
	}
	for i := range 20 {
		put(t, st, s, cluster.BucketID(1+i%2), fmt.Sprint("dir", i, "/k"), cluster.Unversioned)
	}
	want("new keys", 20)
	put(t, st, s, 1, "dir0/k", cluster.Unversioned)
	remove(t, s, 1, "dir2/k")
	want("an overwrite and a delete", 19)
	put(t, st, s, 3, "k", cluster.VersioningEnabled)
	put(t, st, s, 3, "k", cluster.VersioningEnabled)
	want("two versions", 21)

	// While the counters are rebuilt, the server may refuse to answer, but must give no wrong
	// number.
	if err := resetUsage(s); err != nil {
		t.Fatal(err)
	}
	if n, err := s.CountNames(ctxb); !errors.Is(err, fault.Busy) && n != 21 {
		t.Errorf("while the counters are made anew: %d names, %v", n, err)
	}
}
