package nameserver

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testseed"
	"ostor/nameserver/internal/backupfile"
	"ostor/nameserver/internal/table"
)

// backedUp is a backup, and the state that it must restore.
type backedUp struct {
	BackupReport
	chain [][]byte // the full backup and the incremental ones, up to and including this one
	state []byte   // a full backup that was made at the same time
}

// merged merges this backup and those that it continues into one full backup.
func (b *backedUp) merged(t testing.TB) []byte {
	t.Helper()
	readers := make([]io.Reader, 0, len(b.chain))
	for _, part := range b.chain {
		readers = append(readers, bytes.NewReader(part))
	}
	var all bytes.Buffer
	if err := MergeBackups(&all, readers); err != nil {
		t.Fatalf("a chain of %d backups: %v", len(readers), err)
	}
	return all.Bytes()
}

// entriesOf returns the keys and values of a backup, without its header.
func entriesOf(t testing.TB, b []byte) string {
	t.Helper()
	var text strings.Builder
	_, err := ReadBackup(bytes.NewReader(b), func(k, v []byte) error {
		_, err := fmt.Fprintf(&text, "%q=%x\n", k, v)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return text.String()
}

// backupAfter makes an incremental backup that continues base. The backup is a full one if base is
// empty, or if the server cannot continue it.
func backupAfter(t testing.TB, s *Server, base *backedUp) *backedUp {
	t.Helper()
	var b bytes.Buffer
	r, err := s.BackupSince(ctxb, backupID, base.ID, &b)
	if err != nil {
		t.Fatal(err)
	}
	got, err := VerifyBackup(bytes.NewReader(b.Bytes()))
	if err != nil || got != r {
		t.Fatalf("wrote %+v, read %+v, %v", r, got, err)
	}
	now := &backedUp{BackupReport: r, state: backupOf(t, s)}
	if r.Base != (BackupID{}) {
		now.chain = append(now.chain, base.chain...)
	}
	now.chain = append(now.chain, b.Bytes())
	return now
}

// changeNames makes random changes: scattered and neighbouring names and records, new and deleted.
func changeNames(t testing.TB, st *site, s *Server, rng *rand.Rand) {
	t.Helper()
	const bucket = 1
	for range rng.IntN(30) {
		// Each write uses one of the three states of versioning at random.
		put(t, st, s, bucket, fmt.Sprintf("dir%d/key%d", rng.IntN(9), rng.IntN(500)), cluster.Versioning(rng.IntN(3)))
	}
	// Write or remove a run of up to 600 neighbouring records.
	var records []cluster.RecordChange
	from := rng.IntN(3000)
	n := rng.IntN(600)
	remove := rng.IntN(2) == 0
	for i := range n {
		c := cluster.RecordChange{Name: fmt.Sprintf("/r/%05d", from+i), Expect: cluster.AnyEpoch}
		if !remove {
			c.Value = bytes.Repeat([]byte{byte(rng.Uint32())}, 1+rng.IntN(300))
		}
		records = append(records, c)
	}
	if err := s.ApplyRecords(ctxb, records); err != nil {
		t.Fatal(err)
	}
}

// TestBackupChain makes backups between random changes, restarts, crashes, restores, and rollbacks
// to older copies of the files. The chain of each backup must merge into the state that the server
// had at that moment, whichever earlier backup was its base.
func TestBackupChain(t *testing.T) {
	t.Parallel()
	const noCleanStop = false
	rng := testseed.Rand(t)
	st := newSite(memfs.New())
	st.opts.GarbageDelay = 1 << 50 // keep all garbage
	s := st.mustOpen(t, noCleanStop)
	all := []*backedUp{{}} // the empty first element asks for a full backup
	var copied *memfs.FS   // the files as they were at the last event "copy"
	incremental := 0
	events := map[string]int{}
	for range longtest.Size(t, 15, 50) {
		changeNames(t, st, s, rng)

		// Continue the last backup, or sometimes an earlier one.
		base := all[len(all)-1]
		if rng.IntN(4) == 0 {
			base = all[rng.IntN(len(all))]
		}
		b := backupAfter(t, s, base)
		if entriesOf(t, b.merged(t)) != entriesOf(t, b.state) {
			t.Fatalf("after %v, a chain of %d backups has another state than the server", events, len(b.chain))
		}
		if b.Base != (BackupID{}) {
			incremental++
		}
		all = append(all, b)
		if rng.IntN(5) == 0 {
			changeNames(t, st, s, rng)
		}

		// Between two backups, something may happen to the server or its files.
		event := [...]string{"", "", "", "stop", "kill", "power cut", "copy", "old copy", "restore"}[rng.IntN(9)]
		events[event]++
		switch event {
		case "":
			continue
		case "stop":
			if err := s.Close(ctxb); err != nil {
				t.Fatal(err)
			}
		default:
			st.kill(s)
		}
		switch event {
		case "power cut":
			st.fs = st.fs.(*memfs.FS).CrashClone(memfs.Some(rng.Uint64()))
		case "copy":
			copied = st.fs.(*memfs.FS).CrashClone(memfs.Everything)
		case "old copy":
			if copied != nil {
				st.fs = copied.CrashClone(memfs.Everything)
			}
		case "restore":
			if _, err := st.restore(b.merged(t)); err != nil {
				t.Fatal(err)
			}
		}
		s = st.mustOpen(t, event == "stop")
		if event == "restore" {
			if b := backupAfter(t, s, b); b.Base != (BackupID{}) {
				t.Fatal("a restored server continues the backups from before")
			}
		}
	}
	t.Logf("%d of %d backups continue others; %v", incremental, len(all)-1, events)
	// Check the number only in a long run. In a short run, it can happen by chance that few backups
	// are incremental.
	if longtest.On(t) && incremental < 10 {
		t.Errorf("only %d backups continue others", incremental)
	}
}

// TestBackupCostsWhatChanged checks that an incremental backup with one new name has at most an
// eighth of the size of the full backup.
func TestBackupCostsWhatChanged(t *testing.T) {
	t.Parallel()
	const bucket = 1
	st, s := openFilled(t, memfs.New())
	first := backupAfter(t, s, &backedUp{})
	put(t, st, s, bucket, "dir3/new", cluster.VersioningEnabled)
	second := backupAfter(t, s, first)
	whole := len(first.chain[0])
	part := len(second.chain[len(second.chain)-1])
	if part*8 > whole {
		t.Errorf("after one new name, a backup has %d bytes; the first one has %d", part, whole)
	}
}

// TestBackupWhileFull checks that a server makes a full backup if its disk has no room for the
// checkpoint that an incremental backup needs.
func TestBackupWhileFull(t *testing.T) {
	t.Parallel()
	fs := memfs.New()
	_, s := openFilled(t, fs)
	fs.SetRefusing(true)
	b := backupAfter(t, s, &backedUp{})
	fs.SetRefusing(false)
	// A backup without an id is a full one that no later backup can continue.
	if b.ID != (BackupID{}) || entriesOf(t, b.chain[0]) != entriesOf(t, b.state) {
		t.Errorf("got %+v", b.BackupReport)
	}
}

// TestBackupChainDamage checks that a merge refuses a chain of backups that is incomplete, out of
// order or damaged.
func TestBackupChainDamage(t *testing.T) {
	t.Parallel()
	rng := testseed.Rand(t)
	st, s := openFilled(t, memfs.New())
	b := &backedUp{}
	for range 4 {
		b = backupAfter(t, s, b)
		changeNames(t, st, s, rng)
	}
	merge := func(chain ...[]byte) ([]byte, error) {
		readers := make([]io.Reader, 0, len(chain))
		for _, part := range chain {
			readers = append(readers, bytes.NewReader(part))
		}
		var out bytes.Buffer
		err := MergeBackups(&out, readers)
		return out.Bytes(), err
	}
	c := b.chain
	want, err := merge(c...)
	if err != nil {
		t.Fatal(err)
	}
	// refused fails the test unless the merge of a chain fails as damaged, or still gives the right
	// result.
	refused := func(what string, chain ...[]byte) {
		t.Helper()
		got, err := merge(chain...)
		if err == nil && bytes.Equal(got, want) {
			return // the merge has not needed the damaged bytes, because later backups have newer entries
		}
		if !errors.Is(err, fault.Corrupt) && !errors.Is(err, fault.NotSupported) {
			t.Errorf("%s: %v", what, err)
		}
	}
	refused("without the first", c[1:]...)
	refused("without the second", c[0], c[2], c[3])
	refused("in another order", c[0], c[2], c[1], c[3])
	// Damage the third backup at about 50 offsets, by a flipped bit and by truncation.
	for i := 0; i < len(c[2]); i += 1 + len(c[2])/50 {
		flipped := bytes.Clone(c[2])
		flipped[i] ^= 0x10
		refused(fmt.Sprintf("flip at %d", i), c[0], c[1], flipped, c[3])
		refused(fmt.Sprintf("cut at %d", i), c[0], c[1], c[2][:i], c[3])
	}
	// An incremental backup cannot be read without its base.
	if _, err := ReadBackup(bytes.NewReader(c[1]), nil); !errors.Is(err, fault.Invalid) {
		t.Errorf("changes without their base: %v", err)
	}
}

// goldenChanges returns a small incremental backup. It has two new entries, and keeps two ranges of
// keys from its base.
func goldenChanges(t testing.TB) []byte {
	var b bytes.Buffer
	w, err := backupfile.NewWriter(&b, backupfile.Header{Service: backupID, Generation: 7,
		CreatedMs: table.Millis(when),
		ID:        BackupID{2}, Base: BackupID{1}})
	if err == nil {
		err = errors.Join(w.Add([]byte("a1"), []byte("value")), w.Keep([]byte("a2"), []byte("a27")), w.Flush(),
			w.Keep([]byte("b"), []byte("b")), w.Add([]byte("c"), nil), w.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// TestGoldenBackupChanges compares an incremental backup with its golden file, and verifies that
// file.
func TestGoldenBackupChanges(t *testing.T) {
	t.Parallel()
	name := filepath.Join("testdata", "golden", "v1", "backup-changes")
	if *rewriteFlag {
		if err := os.WriteFile(name, goldenChanges(t), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(goldenChanges(t), want) {
		t.Error("the encoding has changed")
	}
	h := BackupHeader{Service: backupID, Generation: 7, CreatedMs: table.Millis(when), ID: BackupID{2},
		Base: BackupID{1}}
	// The golden file has 4 entries, whose keys and values have 15 bytes.
	if r, err := VerifyBackup(bytes.NewReader(want)); err != nil || r != (BackupReport{h, 4, 15}) {
		t.Errorf("%+v, %v", r, err)
	}
}
