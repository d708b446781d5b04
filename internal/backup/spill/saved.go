package spill

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ostor/internal/base/atomicfile"
	"ostor/internal/text/parse"
)

// A saved table consists of the file NAME.state, and of the files NAME.RANDOM.run that the state
// lists. The state file has a line of random text, from which its key is derived, and then
// encrypted JSON. It is replaced only after its runs are durable, so a kill leaves the table as it
// was last saved.

type state struct {
	Runs []savedRun `json:"runs"`
	Note []byte     `json:"note"`
}

type savedRun struct {
	Name  string `json:"name"`
	Pairs int64  `json:"pairs"`
}

const (
	namePrefix  = "table-"
	stateSuffix = ".state"
	runSuffix   = ".run"

	// A table that nobody has saved for abandonedAfter is removed.
	abandonedAfter = 60 * 24 * time.Hour
)

// OpenTable returns the table that was saved with this name and secret. It calls accept with the
// note, the caller's own bytes that were given to Save. If there is no such table, or if accept
// returns false, the result is an empty table. The name must not contain a period. Only one process
// at a time may use a table.
func (d *Dir) OpenTable(name string, secret []byte, accept func(note []byte) bool) *Table {
	t := d.NewTable()
	t.name = namePrefix + name
	t.secret = secret
	t.filter = newFilter(int64(d.Limit()))
	if d.Path == "" {
		return t
	}
	if s, ok := t.readState(); !ok || !t.openRuns(s.Runs) || !accept(s.Note) {
		// Close the runs that were opened, which leaves the table empty.
		t.drop(0)
	}
	t.sweep()
	return t
}

func (t *Table) statePath() string { return filepath.Join(t.dir.Path, t.name+stateSuffix) }

// readState reads and decrypts the table's state file. It returns false if that file is missing,
// damaged, or was saved with another secret.
func (t *Table) readState() (s state, ok bool) {
	b, err := parse.ReadFile(t.statePath(), parse.StateLimit)
	if err != nil {
		return s, false
	}
	salt, b, _ := bytes.Cut(b, []byte("\n"))
	// Each salt gives a new key, so the nonce can always be zero.
	b, err = newGCM(t.secret, string(salt)).Open(nil, new(buffer).nonceOf(0), b, nil)
	ok = err == nil && json.Unmarshal(b, &s) == nil
	return s, ok
}

// openRuns opens the files of the saved runs, and reports whether all of them exist.
func (t *Table) openRuns(saved []savedRun) bool {
	for _, s := range saved {
		f, err := os.Open(filepath.Join(t.dir.Path, s.Name))
		if err != nil {
			return false
		}
		r := &run{pairs: s.Pairs, saved: true,
			file: file{dir: t.dir, name: s.Name, gcm: newGCM(t.secret, s.Name), disk: f, in: t.dir.Path}}
		r.readSamples()
		t.runs = append(t.runs, r)
	}
	return true
}

// Save stores a table that came from OpenTable, so that the next process can open it. The caller
// may put any bytes into note, and OpenTable gives them back. If the disk refuses the writes, the
// table is not saved.
func (t *Table) Save(note []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.spill()
	// A run cannot be saved if its file has no name, or if some of it is only in memory.
	unwritten := func(r *run) bool { return r.name == "" || r.refusal != nil }
	if t.dir.Err() != nil || len(t.runs) == 0 || slices.ContainsFunc(t.runs, unwritten) {
		return
	}
	if err := t.writeState(note); err != nil {
		t.dir.warning.Store(new(t.dir.unusable(err)))
		return
	}
	t.sweep()
}

// writeState syncs the new runs, and then replaces the state file by one that lists all runs.
func (t *Table) writeState(note []byte) error {
	s := state{Note: note}
	for _, r := range t.runs {
		if !r.saved {
			if err := r.disk.Sync(); err != nil {
				return err
			}
		}
		s.Runs = append(s.Runs, savedRun{r.name, r.pairs})
		r.saved = true
	}
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	// The file has the salt on its first line, followed by the encrypted state. Each salt gives a
	// new key, so the nonce can always be zero.
	salt := rand.Text()
	sealed := newGCM(t.secret, salt).Seal([]byte(salt+"\n"), new(buffer).nonceOf(0), text, nil)
	return atomicfile.Replace(t.statePath(), sealed, 0o600)
}

// sweep removes the run files that this table no longer uses, and the files of abandoned tables. It
// ignores errors, because a file that stays only takes space.
func (t *Table) sweep() {
	isFresh := func(name string) bool {
		info, err := os.Stat(filepath.Join(t.dir.Path, name))
		return err == nil && time.Since(info.ModTime()) < abandonedAfter
	}
	entries, _ := os.ReadDir(t.dir.Path)
	for _, e := range entries {
		name := e.Name()
		suffix := filepath.Ext(e.Name())
		// A run of this table is needless if the table no longer has it. A file of another table is
		// needless if both the file and that table's state are old.
		var needless bool
		if table, _, _ := strings.Cut(name, "."); table == t.name {
			needless = suffix == runSuffix && !slices.ContainsFunc(t.runs, func(r *run) bool { return r.name == name })
		} else if suffix == runSuffix || suffix == stateSuffix {
			needless = !isFresh(table+stateSuffix) && !isFresh(name)
		}
		// The directory may have other files than those of tables, and these stay.
		if needless && strings.HasPrefix(name, namePrefix) {
			_ = os.Remove(filepath.Join(t.dir.Path, name))
		}
	}
}
