package nameserver

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/testkit/goldentest"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testseed"
	"ostor/nameserver/internal/table"
)

// journalSite is a name server from which the test takes cuts, as a backup does.
type journalSite struct {
	*testing.T
	*site
	s *Server
}

// newJournalSite marks the test as parallel, and opens a name server on a new site.
func newJournalSite(t *testing.T) *journalSite {
	t.Parallel()
	const noCleanStop = false
	st := newSite(memfs.New())
	return &journalSite{t, st, st.mustOpen(t, noCleanStop)}
}

func (j *journalSite) put(key string) { put(j.T, j.site, j.s, 1, key, cluster.Unversioned) }

// restart replaces the server by its next generation. Unless clean is set, the old server loses its
// lease first, so that it makes no last checkpoint.
func (j *journalSite) restart(clean bool) {
	if !clean {
		j.owner.Lose()
	}
	err := j.s.Close(ctxb)
	if err != nil && clean {
		j.Fatal("the server does not close")
	}
	j.s = j.mustOpen(j.T, clean)
}

// cut takes a cut and closes it again. It also returns the keys that have changed after the
// position "since".
func (j *journalSite) cut(since cluster.CutPosition) (taken *cluster.TakenCut, keys []string) {
	const cutID = 1
	taken = newCut(j.T, j.s, cutID, since)
	defer cutSteps(j.T, j.s, cluster.CutRequest{ID: cutID}, cluster.CutClose)
	for _, item := range cutItems(j.T, j.s, cluster.ReadCutRequest{ID: cutID, Changes: true}) {
		it, err := DecodeItem(item.Key, item.Value)
		must.Succeed(j, err)
		keys = append(keys, it.Entry.Key)
	}
	return taken, keys
}

// position takes a cut, and returns its position in the journal.
func (j *journalSite) position() cluster.CutPosition {
	taken, _ := j.cut(cluster.CutPosition{})
	return taken.Mark
}

// knows reports whether the journal can tell which keys have changed after the position "since".
func (j *journalSite) knows(since cluster.CutPosition) bool {
	taken, _ := j.cut(since)
	return taken.Continues
}

// files returns the names of the journal's files.
func (j *journalSite) files() []string {
	names, _ := j.fs.List(j.s.journal.files.dir)
	return names
}

// TestJournalOutlivesItsServer checks that the journal knows exactly which keys have changed,
// across checkpoints, restarts and takeovers. Two backups read it: one often, and one rarely.
func TestJournalOutlivesItsServer(t *testing.T) {
	j := newJournalSite(t)
	rnd := testseed.Rand(t)
	const frequent, rare = 0, 1
	positions := [2]cluster.CutPosition{j.position(), j.position()}
	changed := [2]map[string]bool{{}, {}}
	// Each step is a write, a checkpoint, a restart, or a cut for one of the two backups.
	for range 400 {
		switch n := rnd.IntN(20); {
		case n < 10:
			key := fmt.Sprint("key", rnd.IntN(50))
			j.put(key)
			changed[frequent][key] = true
			changed[rare][key] = true
		case n < 12:
			must.Succeed(t, j.s.Flush(ctxb))
		case n < 15:
			clean := n == 12
			j.restart(clean)
		default:
			i := frequent
			if n == 19 {
				i = rare
			}
			taken, keys := j.cut(positions[i])
			if want := slices.Sorted(maps.Keys(changed[i])); !taken.Continues || !slices.Equal(keys, want) {
				t.Fatalf("the cut continues: %v, with %q, want %q", taken.Continues, keys, want)
			}
			positions[i] = taken.Mark
			changed[i] = map[string]bool{}
		}
	}
	// A new journal file includes the changes of a small previous one, so few files remain.
	if len(j.files()) > 2 {
		t.Errorf("a few changes take the files %q", j.files())
	}
}

// TestJournalWithAGap checks that the journal does not answer for a cut position if it may have
// missed a change since then. It must answer again for later cuts.
func TestJournalWithAGap(t *testing.T) {
	t.Parallel()
	// Each case either makes the journal miss a change, or turns the position into one that it has
	// never given out.
	for name, harm := range map[string]func(*journalSite, *cluster.CutPosition){
		"a mark of another history": func(_ *journalSite, m *cluster.CutPosition) { m.Journal++ },
		"a mark of an undone cut":   func(_ *journalSite, m *cluster.CutPosition) { m.LSN += 2 },
		"a damaged file": func(j *journalSite, _ *cluster.CutPosition) {
			f, err := j.fs.Open(j.s.journal.files.dir + "/" + j.files()[0])
			must.Succeed(j, err)
			defer f.Close()
			// The offset is arbitrary, because the file's checksum covers all its bytes.
			_, err = f.WriteAt([]byte("damage"), 30)
			must.Succeed(j, err)
		},
		"a checkpoint of an older release": func(j *journalSite, _ *cluster.CutPosition) {
			const off = false
			j.s.journal.reset(off, store.Position{})
		},
		"a file that cannot be written": func(j *journalSite, _ *cluster.CutPosition) {
			// Every creation of a journal file fails. The number 1 is a seed.
			j.s.journal.files.fs = faultfs.New(j.fs, 1, faultfs.Rule{Ops: faultfs.OpCreate})
		},
		"a move of slots": func(j *journalSite, _ *cluster.CutPosition) {
			// A move writes table.SlotsKey, the state of the slots. For the journal, any write to
			// that key has the same effect.
			must.Succeed(j, j.s.store.Update(ctxb, func(tx *store.Tx) error {
				tx.Delete(table.SlotsKey)
				return nil
			}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			j := newJournalSite(t)
			position := j.position()
			j.put("a")
			const clean = true
			j.restart(clean)
			if !j.knows(position) {
				t.Fatal("the intact journal has no answer")
			}
			harm(j, &position)
			j.put("b")
			j.restart(clean)
			if j.knows(position) {
				t.Error("the journal answers")
			}

			position = j.position()
			j.restart(clean)
			if !j.knows(position) {
				t.Error("the journal does not recover")
			}
		})
	}
}

// TestJournalForgets checks that a full journal drops its oldest changes. If no cut comes until it
// is full again, it turns itself off, and the next cut turns it on.
func TestJournalForgets(t *testing.T) {
	j := newJournalSite(t)
	j.s.journal.files.limit = 10_000 // in bytes, so the journal has room for about ten changes
	change := func() {
		j.put(strings.Repeat("k", 1000))
		must.Succeed(t, j.s.Flush(ctxb))
	}
	var positions []cluster.CutPosition
	for range 20 {
		positions = append(positions, j.position())
		change()
	}
	// Of the 20 positions, only about the last ten are still within the journal's reach.
	if j.knows(positions[5]) || !j.knows(positions[12]) || len(j.files()) > 11 {
		t.Errorf("a full journal must know its last changes, and no others; it has %q", j.files())
	}

	// If the journal gets more changes than it can hold, and no cut comes meanwhile, it turns
	// itself off.
	for range 12 {
		change()
	}
	if len(j.files()) > 0 || j.knows(positions[19]) {
		t.Errorf("a journal that nobody reads goes on, with %q", j.files())
	}
	position := j.position()
	change()
	if !j.knows(position) {
		t.Error("the journal does not begin again")
	}
}

var (
	goldenSpan    = journalSpan{store.Position{Home: 1, LSN: 2}, store.Position{Home: 3, LSN: 400}}
	goldenJournal = journalChanges{}.add(3, anchorKey(7)).add(300, table.NameKey(table.TagHead, 1, "key", 0))
)

func TestGoldenJournal(t *testing.T) {
	t.Parallel()
	goldentest.Check(t, "journal", encodeJournal(goldenSpan, goldenJournal))
}

// FuzzJournal checks that the decoders of the journal do not panic, and that accepted changes
// survive their encoding.
func FuzzJournal(f *testing.F) {
	f.Add([]byte(goldenJournal))
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _ = decodeJournal(goldenSpan, b)
		changes, err := decodeJournal(goldenSpan, encodeJournal(goldenSpan, b))
		if err == nil && !bytes.Equal(changes, b) {
			t.Errorf("%x becomes %x", b, changes)
		}
		for _, key := range changes.all {
			_, _ = itemKeyOf(key)
		}
	})
}

// TestJournalOfLostStore checks that a server whose store is lost does not create the service's
// directory again when it writes a journal file. A restore would refuse a directory that contains
// services/.
func TestJournalOfLostStore(t *testing.T) {
	t.Parallel()
	d := journalFiles{fs: memfs.New(), dir: "services/0800000000000000/" + journalDir, limit: 1 << 20}
	err := d.add(journalSpan{to: store.Position{Home: 1, LSN: 1}}, nil)
	if names, _ := d.fs.List(""); err == nil || len(names) > 0 {
		t.Errorf("the journal has made %q, with the error %v", names, err)
	}
}
