package repository

import (
	"bytes"
	"cmp"
	"context"
	"slices"
)

// Tree is a sorted map of entries.
type Tree struct {
	// Runs has the oldest run first. If several runs have a key, the newest entry counts.
	Runs []Run `json:"runs"`

	// Added has the changes since the parent snapshot, even if they were merged into another run.
	Added Run `json:"added"`
}

// Entries merges runs, and returns their entries whose keys are not less than from. It leaves out
// removed keys.
func (r *Repository) Entries(ctx context.Context, runs []Run, from []byte) Cursor {
	next := r.readRuns(ctx, runs, from)
	return func() (*Entry, error) {
		for {
			// An entry without a value marks a removed key.
			if e, err := next(); e == nil || len(e.Value) > 0 {
				return e, err
			}
		}
	}
}

// Below returns the entries of a tree whose keys have a prefix.
func (r *Repository) Below(ctx context.Context, t Tree, prefix []byte) Cursor {
	next := r.Entries(ctx, t.Runs, prefix)
	return func() (*Entry, error) {
		e, err := next()
		if e == nil || !bytes.HasPrefix(e.Key, prefix) {
			return nil, err
		}
		return e, nil
	}
}

// readRuns is like Entries, but also returns the empty entries of removed keys.
func (r *Repository) readRuns(ctx context.Context, runs []Run, from []byte) Cursor {
	cursors := make([]Cursor, len(runs))
	for i, run := range runs {
		cursors[i] = r.readRun(ctx, run, from)
	}
	return Merge(cursors...)
}

// Each calls fn for each remaining entry, and stops at the first error.
func (next Cursor) Each(fn func(*Entry) error) error {
	for {
		e, err := next()
		if e == nil {
			return err
		}
		if err := fn(e); err != nil {
			return err
		}
	}
}

// Merge merges cursors into one. If several cursors have the same key, the entry from the last of
// them wins.
func Merge(cursors ...Cursor) Cursor {
	switch len(cursors) {
	case 0:
		return func() (*Entry, error) { return nil, nil }
	case 1:
		return cursors[0]
	}
	next := Pairs(Merge(cursors[:len(cursors)/2]...), Merge(cursors[len(cursors)/2:]...))
	return func() (*Entry, error) {
		older, newer, err := next()
		return cmp.Or(newer, older), err
	}
}

// Pairs walks two cursors side by side. Each call of the result returns their entries for the next
// key, with nil for a cursor that lacks that key. At the end, both entries are nil.
func Pairs(left, right Cursor) func() (l, r *Entry, err error) {
	var nextLeft, nextRight *Entry

	// order says which cursor the last call has consumed, and so must advance: left if it is
	// negative, right if it is positive, and both if it is zero.
	order := 0
	return func() (l, r *Entry, err error) {
		if order <= 0 {
			nextLeft, err = left()
		}
		if order >= 0 && err == nil {
			nextRight, err = right()
		}
		switch {
		case err != nil:
			return nil, nil, err
		case nextLeft == nil:
			order = 1
		case nextRight == nil:
			order = -1
		default:
			order = bytes.Compare(nextLeft.Key, nextRight.Key)
		}
		if order <= 0 {
			l = nextLeft
		}
		if order >= 0 {
			r = nextRight
		}
		return l, r, nil
	}
}

// Extend returns a new tree that has base with the runs in changes on top. base stays valid,
// because earlier snapshots still use it.
//
// A removed key keeps an empty entry until its run is merged with the oldest run. If that entry
// were dropped earlier, the key would reappear from an older run.
func (w *Writer) Extend(ctx context.Context, base Tree, changes ...Run) (t Tree, err error) {
	changes = slices.DeleteFunc(slices.Clone(changes), func(run Run) bool { return run.Bytes == 0 })
	if len(changes) == 0 {
		return Tree{Runs: base.Runs}, nil
	}
	t.Added, err = w.merge(ctx, changes, w.repo.readRuns)
	if err != nil {
		return t, err
	}
	t.Runs = append(slices.Clone(base.Runs), t.Added)

	// Merge the newest runs if they have grown large enough.
	first := firstToMerge(t.Runs)
	read := w.repo.readRuns
	if first == 0 {
		// The merge includes the oldest run, so the empty entries of removed keys can be dropped.
		read = w.repo.Entries
	}
	merged, err := w.merge(ctx, t.Runs[first:], read)
	t.Runs = append(t.Runs[:first], merged)
	return t, err
}

// firstToMerge returns the index of the first run to merge: that run and all later ones are merged
// into one. A run is included when the runs after it together have three times its size. So there
// are few runs, and each entry is rewritten only a few times. The oldest run is included as soon as
// the others reach its size, so that a restore reads at most twice the size of its names.
func firstToMerge(runs []Run) (first int) {
	first = len(runs) - 1
	newer := int64(0) // the total size of the runs after the current one
	for i, run := range slices.Backward(runs) {
		factor := int64(3)
		if i == 0 {
			factor = 1
		}
		if newer >= factor*run.Bytes {
			first = i
		}
		newer += run.Bytes
	}
	return first
}

// merge writes the entries that read returns for the runs as one new run. It flushes the Writer
// first, because the runs may still be in memory.
func (w *Writer) merge(ctx context.Context, runs []Run, read func(context.Context, []Run, []byte) Cursor) (Run, error) {
	if len(runs) == 1 {
		return runs[0], nil
	}
	if err := w.Flush(); err != nil {
		return Run{}, err
	}
	merged := w.NewRun()
	// Without a starting key, read returns all entries.
	if err := read(ctx, runs, nil).Each(merged.Add); err != nil {
		return Run{}, err
	}
	return merged.Close()
}
