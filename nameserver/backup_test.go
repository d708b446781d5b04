package nameserver

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testseed"
	"ostor/nameserver/internal/backupfile"
	"ostor/nameserver/internal/table"
)

const backupID = cluster.ServiceID(0x0800000000000000)

// contents returns the keys and values of a server that a backup and a restore must preserve. It
// leaves out what a restore changes: the tables that are derived from others, the state of replicas
// and slots, and the record that says whether names may be missing.
func contents(t testing.TB, s *Server) map[string]string {
	t.Helper()
	all := map[string]string{}
	err := s.view(func(snap *store.Snapshot) error {
		it := snap.Iter([]byte{0}, nil)
		defer it.Close()
		for it.Next() {
			if tag := it.Key()[0]; tag != table.TagReplica && !isDerived(tag) && tag != table.TagSlots {
				all[string(it.Key())] = string(it.Value())
			}
		}
		delete(all, string(table.CompletenessKey))
		return it.Err()
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func backupOf(t testing.TB, s *Server) []byte {
	t.Helper()
	var b bytes.Buffer
	if _, err := s.Backup(ctxb, backupID, &b); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// restore replaces the site's data with the backup b. No server of the site may be open.
func (st *site) restore(b []byte) (BackupReport, error) {
	st.generation++
	st.owner = &fake.Owner{Gen: st.generation}
	o := st.opts
	o.FS = st.fs
	o.Dir = testDir
	o.Owner = st.owner
	o.Objects = st.links
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(b)), nil }
	return Restore(ctxb, o, backupID, open)
}

// openFilled opens a server with data in many tables.
func openFilled(t *testing.T, fs *memfs.FS) (*site, *Server) {
	const (
		bucket       = 1
		objectServer = 1
		noCleanStop  = false
	)
	st := newSite(fs)
	st.opts.GarbageDelay = 1 << 50 // keep all garbage
	s := st.mustOpen(t, noCleanStop)
	// Each of these keys ends in a zero byte, which is a special case for their encoding.
	for i := range 1500 {
		put(t, st, s, bucket, fmt.Sprintf("dir%d/key%d\x00", i%7, i%900), cluster.VersioningEnabled)
	}
	// Add a queued change, a running upload, a guard, and a large record.
	_, err := s.CreateEntry(ctxb, cluster.CreateEntryRequest{Bucket: bucket,
		Entry: cluster.Entry{Key: "noted", Modified: when}, Notes: testNotes})
	id := cluster.NewUploadID()
	part := st.links.Make(objectServer)
	err = errors.Join(err, s.CreateUpload(ctxb, bucket, cluster.Upload{ID: id, Key: "k", Initiated: when}),
		s.Guard(ctxb, cluster.Guard{Bucket: bucket, Key: "k", Content: part, Timeout: 24 * time.Hour}),
		s.ApplyRecords(ctxb, []cluster.RecordChange{{Name: "/u/1", Value: bytes.Repeat([]byte{7}, 50_000)}}))
	if err != nil {
		t.Fatal(err)
	}
	return st, s
}

// TestBackup restores a backup over later changes, and to an empty service.
func TestBackup(t *testing.T) {
	t.Parallel()
	const bucket, noCleanStop = 1, false
	st, s := openFilled(t, memfs.New())
	want := contents(t, s)
	b := backupOf(t, s)
	for i := range 50 {
		put(t, st, s, bucket, fmt.Sprintf("later%d", i), cluster.VersioningEnabled)
		put(t, st, s, bucket, fmt.Sprintf("dir0/key%d\x00", i*7), cluster.VersioningEnabled)
	}
	st.kill(s)
	// The backup has one entry more than the function "contents" returns: the record that says
	// whether names may be missing.
	if r, err := st.restore(b); err != nil || r.Entries != int64(len(want)+1) || r.Generation != 1 {
		t.Fatalf("%+v, %v", r, err)
	}
	s = st.mustOpen(t, noCleanStop)
	if !maps.Equal(contents(t, s), want) {
		t.Error("the restored data differs from the backup")
	}
	// New versions must be ordered after the restored ones. The Check at the end of the test fails
	// if this version is not.
	put(t, st, s, bucket, "dir0/key7\x00", cluster.VersioningEnabled)

	empty := newSite(memfs.New())
	empty.opts.GarbageDelay = 1 << 50 // keep all garbage
	// A restore needs a later generation than the backup's. This site's first attempt has
	// generation 1, like the backup, and its second attempt has generation 2.
	if _, err := empty.restore(b); !errors.Is(err, fault.Stale) {
		t.Errorf("restore with the generation of the backup: %v", err)
	}
	if _, err := empty.restore(b); err != nil {
		t.Fatal(err)
	}
	if e := empty.mustOpen(t, noCleanStop); !maps.Equal(contents(t, e), want) {
		t.Error("the data restored to an empty service differs from the backup")
	}
}

// TestBackupDamage truncates a backup and flips bits in it. Readers must refuse it, and a restore
// must change nothing.
func TestBackupDamage(t *testing.T) {
	t.Parallel()
	const noCleanStop = false
	st, s := openFilled(t, memfs.New())
	want := contents(t, s)
	b := backupOf(t, s)
	st.kill(s)
	try := func(what string, b []byte) {
		t.Helper()
		_, err := ReadBackup(bytes.NewReader(b), func(_, _ []byte) error { return nil })
		if !errors.Is(err, fault.Corrupt) && !errors.Is(err, fault.NotSupported) {
			t.Errorf("%s: %v", what, err)
		}
	}
	// Cut the backup off, and flip a bit in it, at about a hundred evenly spaced offsets.
	for i := 0; i < len(b); i += 1 + len(b)/97 {
		try(fmt.Sprintf("cut at %d", i), b[:i])
		c := bytes.Clone(b)
		c[i] ^= 0x20
		try(fmt.Sprintf("flip at %d", i), c)
	}
	try("extra byte", append(bytes.Clone(b), 0))
	if _, err := st.restore(b[:len(b)-1]); !errors.Is(err, fault.Corrupt) {
		t.Errorf("restore of a torn backup: %v", err)
	}
	s = st.mustOpen(t, noCleanStop)
	if !maps.Equal(contents(t, s), want) {
		t.Error("a damaged backup changed something")
	}
}

// TestRestoreCrash cuts the power at every sync of a restore. Afterwards the server has its old
// data, or the restored data, or it refuses to start until it is restored again.
func TestRestoreCrash(t *testing.T) {
	t.Parallel()
	const bucket, noCleanStop = 1, false
	rng := testseed.Rand(t)
	fs := memfs.New()
	st, s := openFilled(t, fs)
	want := contents(t, s)
	b := backupOf(t, s)
	for i := range 300 {
		put(t, st, s, bucket, fmt.Sprintf("later%d", i), cluster.VersioningEnabled)
	}
	before := contents(t, s)
	st.kill(s)

	// At each sync of the restore, copy the files as a power cut would leave them. The unsynced
	// data is lost, kept, or kept in part, in turn.
	var mu sync.Mutex // guards crashes, because the log syncs in its own goroutines
	var crashes []*memfs.FS
	seed := rng.Uint64()
	hook := func(_, _ string) {
		mu.Lock()
		defer mu.Unlock()
		n := len(crashes)
		keep := [...]memfs.Keep{memfs.Nothing, memfs.Everything, memfs.Some(seed + uint64(n))}
		crashes = append(crashes, fs.CrashClone(keep[n%3]))
	}
	fs.OnSync(hook)
	fs.BeforeSync(hook)
	if _, err := st.restore(b); err != nil {
		t.Fatal(err)
	}
	fs.OnSync(nil)
	fs.BeforeSync(nil)
	mu.Lock()
	defer mu.Unlock()

	// Start a server on the files that each power cut has left.
	outcomes := map[string]int{}
	for i, c := range crashes {
		// A quick run tries every fifth power cut, and the last one. That covers each kind of loss,
		// both before and after a sync.
		inQuickRun := i%5 == 0 || i == len(crashes)-1
		if !longtest.On(t) && !inQuickRun {
			continue
		}
		after := newSite(c)
		after.opts = st.opts
		after.generation = st.generation
		s, err := after.open(context.Background(), noCleanStop)
		refused := errors.Is(err, fault.Corrupt) && strings.Contains(err.Error(), "interrupted")
		if refused {
			if _, err := after.restore(b); err != nil {
				t.Fatalf("crash %d: restore again: %v", i, err)
			}
			s, err = after.open(context.Background(), noCleanStop)
		}
		if err != nil {
			t.Fatalf("crash %d: %v", i, err)
		}
		got := contents(t, s)
		switch {
		case refused:
			outcomes["refused"]++
			if !maps.Equal(got, want) {
				t.Fatalf("crash %d: the second restore has wrong data", i)
			}
		case maps.Equal(got, want):
			outcomes["restored"]++
		case maps.Equal(got, before):
			outcomes["as before"]++
		default:
			t.Fatalf("crash %d: the data is neither the old nor the restored one", i)
		}
		_ = s.Close(context.Background())
	}
	t.Logf("%d crash points: %v", len(crashes), outcomes)
	if outcomes["refused"] == 0 || outcomes["as before"] == 0 {
		t.Error("no crash was during the restore")
	}
}

// goldenBackup returns a small full backup with three entries.
func goldenBackup(t testing.TB) []byte {
	var b bytes.Buffer
	w, err := backupfile.NewWriter(&b, backupfile.Header{Service: backupID, Generation: 7,
		CreatedMs: table.Millis(when)})
	if err == nil {
		err = errors.Join(w.Add([]byte("a"), []byte("value")), w.Add([]byte("b\x00"), nil), w.Flush(),
			w.Add([]byte("c"), bytes.Repeat([]byte{1}, 300)), w.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// TestGoldenBackup compares a full backup with its golden file, and reads the header and the three
// entries from that file.
func TestGoldenBackup(t *testing.T) {
	t.Parallel()
	name := filepath.Join("testdata", "golden", "v1", "backup")
	if *rewriteFlag {
		if err := os.WriteFile(name, goldenBackup(t), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(goldenBackup(t), want) {
		t.Error("the encoding has changed")
	}
	n := 0
	h, err := ReadBackup(bytes.NewReader(want), func(_, _ []byte) error {
		n++
		return nil
	})
	if err != nil || n != 3 || !h.Created().Equal(when) ||
		h != (BackupHeader{Service: backupID, Generation: 7, CreatedMs: table.Millis(when)}) {
		t.Errorf("%+v, %d entries, %v", h, n, err)
	}
}

// FuzzReadBackup reads random bytes as a backup. The reader must not panic or return keys out of
// order. A backup that it accepts must be the same after it was written and read again.
func FuzzReadBackup(f *testing.F) {
	b := goldenBackup(f)
	f.Add(b)
	f.Add(b[:len(b)-3])
	f.Add(b[:backupfile.HeaderBytes])
	f.Add(goldenChanges(f))
	f.Fuzz(func(t *testing.T, b []byte) {
		var out bytes.Buffer
		var w *backupfile.Writer
		// Copy each entry that is read to a new backup. The first entry creates its writer.
		h, err := ReadBackup(bytes.NewReader(b), func(k, v []byte) error {
			if w == nil {
				hh, err := ReadBackupHeader(bytes.NewReader(b))
				if err != nil {
					return err
				}
				w, err = backupfile.NewWriter(&out, hh.file())
				if err != nil {
					return err
				}
			}
			return w.Add(k, v)
		})
		if err != nil {
			if k := fault.KindOf(err); k != fault.Corrupt && k != fault.NotSupported && k != fault.Invalid {
				t.Fatalf("got %v", err)
			}
			return
		}
		if w == nil {
			return
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
		again, err := ReadBackup(&out, func(_, _ []byte) error { return nil })
		if err != nil || again != h {
			t.Fatalf("cannot read the backup again: %v", err)
		}
	})
}
