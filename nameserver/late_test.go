package nameserver

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/latetest"
)

// TestFailedCallsLandLate lets each kind of call on each kind of file return an error, and still
// take effect later. No acknowledged write may be lost, and the journal must not hide a change from
// a backup.
func TestFailedCallsLandLate(t *testing.T) {
	t.Parallel()
	latetest.Run(t, latetest.Options{
		New: func(t *testing.T, seed uint64) (latetest.Service, fsbackend.FS) {
			st := newSite(memfs.New())
			st.opts.SegmentBytes = 256 << 10
			st.opts.LogBytes = 1 << 20
			st.opts.MemtableBytes = 16 << 10
			rng := rand.New(rand.NewPCG(seed, 1))
			return &lateServer{t: t, st: st, rand: rng, allowed: map[string][]string{}}, st.fs
		},
		Files:  []string{"log-*", "tree-*", testDir + "/" + journalDir + "/*", ""}, // "" stands for all files
		Needed: faultfs.OpWrite | faultfs.OpCreate | faultfs.OpRemove | faultfs.OpMkdir | faultfs.Syncs,
	})
}

// lateServer is a name server with a model of its keys. It implements latetest.Service.
type lateServer struct {
	t       *testing.T
	st      *site
	rand    *rand.Rand
	allowed map[string][]string // the ETags that each key may have; "" says that the key may be missing

	first   cluster.CutPosition // position of the first cut
	changed []string            // keys whose writes were acknowledged after the first cut

	s        *Server
	released bool // the last server was closed without an error
}

// Start opens a name server on the mount. The start counts as one after a clean stop only if the
// previous server was closed without an error.
func (l *lateServer) Start(mount fsbackend.FS) (err error) {
	l.st.fs = mount
	l.s, err = l.st.open(ctxb, l.released)
	l.released = false
	return err
}

// Work writes twelve random keys, and makes a checkpoint.
func (l *lateServer) Work(int) error {
	// The first call starts the journal, and notes a position in it, as a cut does.
	if l.first == (cluster.CutPosition{}) {
		if err := l.s.journal.start(ctxb, l.s.store); err != nil {
			return err
		}
		sn := l.s.store.Snapshot()
		l.first = cluster.CutPosition{Journal: l.s.journal.id, LSN: sn.LSN()}
		sn.Close()
		l.s.journal.anchor(ctxb, l.s.store)
	}
	for range 12 {
		etag := fmt.Sprintf("%016x", l.rand.Uint64())
		if err := l.put(fmt.Sprint("key", l.rand.IntN(60)), etag); err != nil {
			return err
		}
	}
	return l.s.store.Checkpoint(ctxb)
}

// put writes a key. Until the write is acknowledged, the key may have either its new ETag or an
// earlier one.
func (l *lateServer) put(key, etag string) error {
	if l.allowed[key] == nil {
		l.allowed[key] = []string{""}
	}
	l.allowed[key] = append(l.allowed[key], etag)
	entry := cluster.Entry{Key: key, Modified: when, ETag: etag}
	if _, err := l.s.CreateEntry(ctxb, cluster.CreateEntryRequest{Bucket: 1, Entry: entry}); err != nil {
		return err
	}
	l.allowed[key] = []string{etag}
	l.changed = append(l.changed, key)
	return nil
}

// Verify checks that each key has one of its allowed ETags, that the journal hides no change, and
// that the server's invariants hold.
func (l *lateServer) Verify() error {
	for key, etags := range l.allowed {
		got, err := l.s.Lookup(ctxb, cluster.LookupRequest{Bucket: 1, Key: key})
		if err != nil && fault.KindOf(err) != fault.NotFound {
			return err
		}
		if !slices.Contains(etags, got.ETag) {
			return fmt.Errorf("%s has the ETag %q, want one of %q", key, got.ETag, etags)
		}
	}
	if err := l.verifyJournal(); err != nil {
		return err
	}
	return l.s.Check(ctxb)
}

// verifyJournal checks that the journal has each key that has changed since the first cut. The
// journal may instead say that it does not know the changes.
func (l *lateServer) verifyJournal() error {
	sn := l.s.store.Snapshot()
	defer sn.Close()
	_, items, known := l.s.journal.between(l.first, sn.LSN())
	if !known {
		return nil
	}
	for _, key := range l.changed {
		// The zero byte ends the key within an item, so "key1" does not match "key12".
		if !slices.ContainsFunc(items, func(item string) bool { return strings.Contains(item, key+"\x00") }) {
			return fmt.Errorf("the journal lacks the change of %s", key)
		}
	}
	return nil
}

func (l *lateServer) Stop() error {
	err := l.s.Close(ctxb)
	l.released = err == nil
	return err
}
