package spill

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testseed"
)

// open opens the table "t" in the directory path, as a new process would. Its small batch sends
// pairs to the disk early.
func open(path, secret string) *Table {
	return (&Dir{Path: path, Batch: 700}).OpenTable("t", []byte(secret), func([]byte) bool { return true })
}

// fill adds the pair {i, i} for each i in [from, to), and returns the table.
func fill(t *Table, from, to uint64) *Table {
	for i := from; i < to; i++ {
		t.Add(Pair{i, i})
	}
	return t
}

func count(t *Table) int { return len(slices.Collect(t.Between(0, math.MaxUint64))) }

// files returns the files in the directory path whose names match pattern.
func files(path, pattern string) []string {
	names, _ := filepath.Glob(filepath.Join(path, pattern))
	return names
}

// TestTableIsASet compares a table with a map under random additions. Now and then it saves the
// table, or opens it again as after a kill.
func TestTableIsASet(t *testing.T) {
	t.Parallel()
	rnd := testseed.Rand(t)
	path := t.TempDir()
	// The keys are a mix of unique, frequent and extreme ones.
	key := func() uint64 { return []uint64{rnd.Uint64(), rnd.Uint64N(50), 7, math.MaxUint64}[rnd.IntN(4)] }
	table := open(path, "s")
	want := map[Pair]bool{}
	saved := map[Pair]bool{}
	for range longtest.Size(t, 30, 100) {
		for range rnd.IntN(300) {
			p := Pair{key(), rnd.Uint64N(1000)}
			if table.Has(p) != want[p] {
				t.Fatalf("%v: want %v", p, want[p])
			}
			table.Add(p)
			want[p] = true
		}

		// Sometimes save the table, and sometimes lose all that was not saved.
		switch rnd.IntN(8) {
		case 0, 1:
			table.Save(nil)
			saved = maps.Clone(want)
		case 2:
			table = open(path, "s")
			want = maps.Clone(saved)
			if len(files(path, "*.run")) != len(table.runs) {
				t.Fatalf("%d runs have the files %q", len(table.runs), files(path, "*"))
			}
		}

		// Compare a random range.
		first := key()
		last := key()
		in := slices.DeleteFunc(slices.Collect(maps.Keys(want)),
			func(p Pair) bool { return p.Key < first || p.Key > last })
		slices.SortFunc(in, Pair.compare)
		if got := slices.Collect(table.Between(first, last)); !slices.Equal(got, in) || table.dir.Err() != nil {
			t.Fatalf("%d to %d has %d pairs, want %d; %v", first, last, len(got), len(in), table.dir.Err())
		}
	}
}

// TestLongRun checks lookups in a run that has several blocks for each sample, and whose keys are
// very unevenly distributed.
func TestLongRun(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "one goroutine writes 126 MiB")
	const n = 4*maxSamples*blockPairs + 5
	// Each 1000 pairs have nearly the same key, and a wide gap follows them. All values are even.
	pair := func(i uint64) Pair { return Pair{i/1000<<40 + i%1000/150, 2 * i} }
	table := (&Dir{Path: t.TempDir()}).NewTable()
	next := uint64(0)
	one := make([]Pair, 1)
	defer table.Close()

	// Write the run directly. The cursor's first pair is the zero Pair, which equals pair(0).
	r := &run{pairs: n, dir: table.dir, gcm: newGCM(nil, "")}
	r.fill([]*cursor{{more: func() []Pair {
		next++
		one[0] = pair(next)
		return one
	}}})
	table.runs = []*run{r}

	// Reading the sparse index back must give what was written.
	samples := r.samples
	blocks := r.blocks
	r.readSamples()
	if !slices.Equal(samples, r.samples) || blocks != r.blocks || len(samples) > maxSamples+1 {
		t.Errorf("%d samples are written, and %d are read", len(samples), len(r.samples))
	}
	// A sample of the pairs must be found. Their neighbours with odd values must not.
	for i := int64(n - 1); i >= 0; i -= 997 {
		if p := pair(uint64(i)); !table.Has(p) || table.Has(Pair{p.Key, p.Value + 1}) {
			t.Fatalf("wrong answer near %v", p)
		}
	}
}

// TestRecords checks that values of many sizes come back in the order of their keys and of their
// addition, from a file on the disk that has no name.
func TestRecords(t *testing.T) {
	t.Parallel()
	d := &Dir{Path: t.TempDir(), Batch: 10}
	r := d.NewRecords()
	// want has the values of each of the keys 0 to 6. The sizes of the values vary between 0 and
	// 2999 bytes.
	want := [7][][]byte{}
	for i := range 300 {
		value := bytes.Repeat([]byte{byte(i)}, i*i%3000)
		r.Add(uint64(i%7), value)
		want[i%7] = append(want[i%7], value)
	}
	if !slices.EqualFunc(slices.Collect(r.Between(1, 5)), slices.Concat(want[1:6]...), bytes.Equal) {
		t.Error("the values differ")
	}
	if r.values.blocks == 0 || len(files(d.Path, "*")) > 0 {
		t.Errorf("%d blocks are on the disk, with the names %q", r.values.blocks, files(d.Path, "*"))
	}
}

// TestFilesAreSecretAndChecked checks that a saved table shows no key, that a flipped bit is
// reported and ends the use of the table, and that only the right secret opens it.
func TestFilesAreSecretAndChecked(t *testing.T) {
	t.Parallel()
	const key = 0x1122334455667788
	path := t.TempDir()
	// "s" is the secret that encrypts the table.
	fill(open(path, "s"), key, key+1000).Save([]byte("a note"))
	for _, name := range files(path, "*.run") {
		b, err := os.ReadFile(name)
		if err != nil || bytes.Contains(b, binary.LittleEndian.AppendUint64(nil, key)) {
			t.Errorf("%s shows a key; %v", name, err)
		}
		// Flip a bit in an arbitrary byte of the file.
		b[5] ^= 1
		must.Succeed(t, os.WriteFile(name, b, 0o600))
	}
	table := open(path, "s")
	// Counting reads the whole table, and so finds the damage.
	count(table)
	if !errors.Is(table.dir.Err(), ErrDamaged) || fault.KindOf(table.dir.Err()) != fault.Unavailable {
		t.Errorf("a flipped bit gives %v", table.dir.Err())
	}
	table = open(path, "s")
	if count(table) > 0 || table.dir.Err() != nil {
		t.Errorf("the damaged table is used again: %v", table.dir.Err())
	}
	fill(table, 0, 5).Save(nil)
	if count(open(path, "s")) != 5 || count(open(path, "another secret")) != 0 {
		t.Error("exactly the right secret must open the table")
	}
}

// TestDiskThatRefuses uses a directory that cannot be created. Small tables must work anyway. Large
// ones must go to the spare directory, or fail with bounded memory if there is none.
func TestDiskThatRefuses(t *testing.T) {
	t.Parallel()
	for _, spare := range []string{t.TempDir(), ""} {
		d := &Dir{Path: filepath.Join(t.TempDir(), "missing", "dir"), Spare: spare, Batch: 100}
		table := fill(d.OpenTable("t", nil, nil), 0, 1000)
		table.Save(nil)
		if count(table) != 1000 || d.Err() != nil {
			t.Errorf("a small table has %d pairs; %v", count(table), d.Err())
		}

		// Add a quarter more than may stay in memory.
		r := d.NewRecords()
		value := make([]byte, maxUnwritten/64)
		for range 80 {
			r.Add(0, value)
		}
		if (d.Err() == nil) != (spare != "") || len(r.values.unwritten) > maxUnwritten+len(value) {
			t.Errorf("with the spare %q, %d bytes are in memory; %v", spare, len(r.values.unwritten), d.Err())
		}
	}
}

// TestAbandonedTablesGo checks that opening a table removes the files of a table that nobody has
// saved for a long time, and no others.
func TestAbandonedTablesGo(t *testing.T) {
	t.Parallel()
	d := &Dir{Path: t.TempDir()}
	long := time.Now().Add(-abandonedAfter)
	used := fill(d.OpenTable("used", nil, nil), 0, 5)
	used.Save(nil)
	fill(d.OpenTable("abandoned", nil, nil), 0, 5).Save(nil)
	must.Succeed(t, os.WriteFile(filepath.Join(d.Path, "foreign.run"), nil, 0o600))
	// Make all files old, and then save one of the tables again.
	for _, name := range files(d.Path, "*") {
		must.Succeed(t, os.Chtimes(name, long, long))
	}
	used.Save(nil)
	open(d.Path, "s")
	// Three files must be left: the one that belongs to no table, and the state file and the run of
	// the table that was saved again.
	if len(files(d.Path, "*")) != 3 || len(files(d.Path, "*abandoned*")) > 0 {
		t.Errorf("the files are %q", files(d.Path, "*"))
	}
}

// FuzzState checks that a state file with any content is ignored, and gives an empty table.
func FuzzState(f *testing.F) {
	f.Add(fmt.Appendf(nil, "salt\n%40s", ""))
	f.Fuzz(func(t *testing.T, b []byte) {
		path := t.TempDir()
		must.Succeed(t, os.WriteFile(open(path, "s").statePath(), b, 0o600))
		if table := open(path, "s"); count(table) > 0 || table.dir.Err() != nil {
			t.Errorf("%q is not ignored", b)
		}
	})
}
