package repository

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ostor/internal/backup/backend"
	"ostor/internal/base/passwordcost"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testseed"
)

func init() { passwordcost.ScryptWorkFactor = 4 }

// memory is a backend in memory. It panics if a name is written twice, and can stop working after a
// given number of writes and removals.
type memory struct {
	mu      sync.Mutex
	files   map[string][]byte
	times   map[string]time.Time // when each file was modified; removed files stay in this map
	stamps  map[string]int       // how often each file was touched
	reads   int                  // counts down to the one read that fails; 0 = no read fails
	changes int                  // how many more writes and removals succeed; negative = all do

	listed   int               // counts the files in all listings
	read     []string          // the name of the file of each read
	removing func(name string) // is called before each removal; may be nil
	failed   []func()          // changes that were answered with an error, and may still happen
}

var errKilled = fault.New(fault.Unavailable, "killed")

func (m *memory) String() string { return "memory" }

// change carries out a write or a removal, unless the backend has stopped working. If it has,
// change returns errKilled, and keeps the change in m.failed.
func (m *memory) change(do func()) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.changes == 0 {
		m.failed = append(m.failed, do)
		return errKilled
	}
	m.changes--
	do()
	return nil
}

func (m *memory) Write(_ context.Context, name string, data []byte) (backend.Stamp, error) {
	data = bytes.Clone(data)
	// The stamp is how often a file was touched, which is zero for a new one.
	return "0", m.change(func() {
		if _, used := m.times[name]; used {
			panic(name + " is written twice")
		}
		m.files[name] = data
		m.times[name] = time.Now()
	})
}

func (m *memory) Remove(_ context.Context, name string) error {
	if m.removing != nil {
		m.removing(name)
	}
	return m.change(func() { delete(m.files, name) })
}

func (m *memory) ReadAt(_ context.Context, name string, p []byte, offset int64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	// A positive m.reads makes exactly one read fail. If it starts at 0, it goes negative, and no
	// read fails.
	m.reads--
	if m.reads == 0 {
		return errKilled
	}
	m.read = append(m.read, name)
	b, ok := m.files[name]
	if !ok {
		return fault.New(fault.NotFound, "no %s", name)
	}
	if copy(p, b[min(int(offset), len(b)):]) < len(p) {
		return fault.New(fault.Corrupt, "%s is short", name)
	}
	return nil
}

func (m *memory) List(_ context.Context, dir string) (files []backend.File, _ error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for name, b := range m.files {
		if strings.HasPrefix(name, dir+"/") {
			files = append(files, backend.File{Name: name, Size: int64(len(b)), Modified: m.times[name],
				Stamp: backend.Stamp(fmt.Sprint(m.stamps[name]))})
		}
	}
	m.listed += len(files)
	return files, nil
}

// state is a simulated store, which maps each key to its content.
type state map[string]string

// site is a simulated store with its repository. It remembers what each snapshot must contain.
type site struct {
	*testing.T
	backend *memory
	local   string
	key     masterKey // lets a test encrypt without the cost of scrypt
	rand    *rand.Rand
	now     state       // the keys and contents that the store has at present
	states  []state     // the state that each snapshot has saved, indexed by Snapshot.Changed
	first   time.Time   // the time of the first snapshot
	batch   int         // how many elements a local table collects in memory (spill.Dir.Batch)
	kept    *Repository // is reused by each backup, as in a server; nil = each backup opens its own
}

const testStore = "0123456789abcdef"

// newSite returns an empty simulated store with an empty backend in memory, and makes the test
// parallel.
func newSite(t *testing.T) *site {
	t.Parallel()
	// With changes at -1, all writes and removals in the backend succeed. The field "now" has the
	// keys and contents of the simulated store, and "first" is the time that the first snapshot
	// will get. With batch at 8, the repository's local tables, such as its index, collect only 8
	// elements in memory before they write them to the disk.
	s := &site{T: t, backend: &memory{files: map[string][]byte{}, times: map[string]time.Time{},
		stamps: map[string]int{}, changes: -1},
		local: t.TempDir(), rand: testseed.Rand(t), now: state{}, first: time.Now().Add(-time.Hour), batch: 8}
	return s
}

// bothKinds runs a test once with a plain repository, and once with an encrypted one.
func bothKinds(t *testing.T, test func(*site)) {
	t.Parallel()
	for name, key := range map[string]masterKey{"plain": nil, "encrypted": random(keyBytes)} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.key = key
			test(s)
		})
	}
}

// clone returns a copy of the store and its backend. All reads, writes and removals succeed in the
// copy, even if the original backend was set to fail.
func (s *site) clone() *site {
	c := *s
	c.backend = &memory{files: maps.Clone(s.backend.files), times: maps.Clone(s.backend.times),
		stamps: maps.Clone(s.backend.stamps), changes: -1}
	c.now = maps.Clone(s.now)
	c.states = slices.Clone(s.states)
	return &c
}

// open opens the repository anew, as another process would, and lists all its files.
func (s *site) open() *Repository {
	s.Helper()
	repo, err := Open(s.Context(), s.backend, "")
	must.Succeed(s, err)
	// Set the master key directly, which avoids the cost of a passphrase.
	repo.keys[0] = s.key
	s.useDisk(repo)
	must.Succeed(s, repo.Refresh(s.Context()))
	return repo
}

// useDisk lets a repository keep its tables in the site's local directory.
func (s *site) useDisk(repo *Repository) {
	repo.Local.Path = s.local
	repo.Local.Batch = s.batch
}

// churn makes n changes, each to a random key. The parameter "keys" is the number of keys to choose
// from. One change in four removes its key, and the others give it a new content of 1000 bytes.
func (s *site) churn(n, keys int) {
	for range n {
		if key := fmt.Sprint("key", s.rand.IntN(keys)); s.rand.IntN(4) == 0 {
			delete(s.now, key)
		} else {
			// The repeated text has 20 bytes.
			s.now[key] = strings.Repeat(fmt.Sprintf("content%13x", s.rand.Uint32()), 50)
		}
	}
}

func sourceIDOf(content string) SourceID {
	sum := sha256.Sum256([]byte(content))
	return SourceID(sum[:])
}

// keepAll tells site.backup not to prune.
const keepAll = -1

// backup makes a snapshot, and then prunes. keep is how many of the earlier snapshots stay, or
// keepAll.
func (s *site) backup(keep int) error {
	ctx := s.Context()
	l, err := TakeLock(ctx, s.backend, 1, s.local, func(error) {})
	if err != nil {
		return err
	}
	defer l.Release(ctx)

	// Reuse the kept repository, or else open or create one.
	repo := s.kept
	if repo == nil {
		repo, err = Open(ctx, s.backend, "")
		if errors.Is(err, ErrNone) {
			repo, err = Create(ctx, l, NewID(), testStore, "")
		}
		if err != nil {
			return err
		}
		s.useDisk(repo)
	}
	// The repository has no passphrase. If the test has set s.key, that key encrypts the files
	// without the cost of scrypt.
	repo.keys[0] = s.key
	repo.tables.Limit = 1 // tables drop out of the cache, as if there were many packs
	w, err := repo.NewWriter(ctx, l)
	if err != nil {
		return err
	}
	defer func() { _ = w.Flush() }()
	w.AllowRollingCheck()
	if err := s.addSnapshot(w); err != nil {
		return err
	}
	if snapshots := repo.Snapshots(); keep >= 0 {
		if _, err := w.Prune(ctx, snapshots[max(len(snapshots)-1-keep, 0)].Time); err != nil {
			return err
		}
	}
	if _, err := w.Repair(ctx, s.supply); err != nil {
		return err
	}
	return w.Finish(ctx)
}

// supply implements Supply. It returns the store's content of the entry's key, if the store still
// has the content that the entry has saved.
func (s *site) supply(_ context.Context, _ cluster.ServiceID, e *Entry, _ int) (SourceID, []byte, error) {
	if content := s.now[string(e.Key)]; sourceIDOf(content) == SourceID(e.Value) {
		return sourceIDOf(content), []byte(content), nil
	}
	return SourceID{}, nil, nil
}

// addSnapshot repairs the repository, and commits a snapshot of s.now with the changes since the
// newest snapshot. The snapshots' times are one second apart.
func (s *site) addSnapshot(w *Writer) error {
	ctx := s.Context()
	_, err := w.Repair(ctx, s.supply)
	parent := &Snapshot{}
	before := state{}
	if snapshots := w.repo.Snapshots(); len(snapshots) > 0 && err == nil {
		parent, err = w.repo.Snapshot(ctx, snapshots[len(snapshots)-1])
		if err == nil {
			before = s.states[parent.Changed]
		}
	}
	if err != nil {
		return err
	}
	run, err := s.writeChanges(w, before)
	if err != nil {
		return err
	}
	// The tests use Changed as the snapshot's index in s.states.
	snap := &Snapshot{Parent: parent.Name.ID, Changed: int64(len(s.states))}
	snap.Files, err = w.Extend(ctx, parent.Files, run)
	if err != nil {
		return err
	}
	s.states = append(s.states, maps.Clone(s.now))
	return w.Commit(ctx, snap, s.first.Add(time.Duration(snap.Changed)*time.Second))
}

// writeChanges writes a run with the keys that differ between before and s.now. A removed key gets
// an empty entry. The entry of any other key has the source id of the key's content as its value.
func (s *site) writeChanges(w *Writer, before state) (_ Run, err error) {
	all := maps.Clone(before)
	out := w.NewRun()
	maps.Copy(all, s.now)
	for _, key := range slices.Sorted(maps.Keys(all)) {
		e := &Entry{Key: []byte(key)}
		content := s.now[key]
		if content == before[key] {
			continue
		}
		if sourceID := sourceIDOf(content); content != "" {
			e.Value = sourceID[:]
			e.Blobs = []Blob{{}}
			e.Blobs[0], err = w.Put(sourceID, []byte(content))
			if err != nil {
				return Run{}, err
			}
		}
		if err := out.Add(e); err != nil {
			return Run{}, err
		}
	}
	return out.Close()
}

// restores reports whether each of the snapshots returns the state that it has saved. A missing
// content makes it return false, and a wrong content fails the test.
func (s *site) restores(repo *Repository, snapshots []SnapshotName) bool {
	s.Helper()
	for _, name := range snapshots {
		snap, err := repo.Snapshot(s.Context(), name)
		must.Succeed(s, err)
		got := state{}
		want := s.states[snap.Changed]
		must.Succeed(s, repo.Below(s.Context(), snap.Files, nil).Each(func(e *Entry) error {
			blobs, err := repo.Read(s.Context(), e.Blobs, nil)
			got[string(e.Key)] = string(blobs[0])
			if blobs[0] != nil && string(blobs[0]) != want[string(e.Key)] {
				s.Fatalf("%s has a wrong content in %s", e.Key, name)
			}
			return err
		}))
		if !maps.Equal(got, want) {
			return false
		}
	}
	return true
}

// verify verifies the repository, and reads the given share of its contents, from 0 to 1.
func (s *site) verify(share float64) *Findings {
	s.Helper()
	f, err := s.open().Verify(s.Context(), share, func(int64) {})
	must.Succeed(s, err)
	return f
}

// wantIntact fails the test unless Verify finds no damage, and all snapshots can be restored.
func (s *site) wantIntact(when string) {
	s.Helper()
	repo := s.open()
	f := s.verify(1)
	if !f.Clean() || !s.restores(repo, repo.Snapshots()) {
		s.Fatalf("%s: a snapshot differs; damaged %q, broken %v", when, f.Damaged, f.Broken)
	}
}

// below returns the sorted names and the total size of the files whose names begin with dir.
func (s *site) below(dir string) (names []string, size int) {
	for name, b := range s.backend.files {
		if strings.HasPrefix(name, dir) {
			names = append(names, name)
			size += len(b)
		}
	}
	slices.Sort(names)
	return names, size
}

// flip flips one bit in a file, in a way that no listing shows.
func (s *site) flip(name string, at int) {
	b := bytes.Clone(s.backend.files[name])
	b[at] ^= 1 << s.rand.IntN(8)
	s.backend.files[name] = b
}

// touch flips one bit in a file as a program would, so that the listing shows a new time and stamp.
func (s *site) touch(name string, at int) {
	s.flip(name, at)
	s.backend.stamps[name]++
	s.backend.times[name] = time.Now()
}
