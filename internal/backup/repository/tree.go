package repository

import (
	"bytes"
	"cmp"
	"context"
	"slices"
)

// Tree is a sorted map of entries.
type Tree struct {
	Runs []Run `json:"runs"` // the oldest first; the newest entry of a key counts
	// Added has the changes since the snapshot before, also when they were merged into another run.
	Added Run `json:"added"`
}

// Entries returns the map that some runs make, from a key on.
func (r *Repository) Entries(ctx context.Context, runs []Run, from []byte) Cursor {
	next := r.readRuns(ctx, runs, from)
	return func() (*Entry, error) {
		for {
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

func (r *Repository) readRuns(ctx context.Context, runs []Run, from []byte) Cursor {
	cursors := make([]Cursor, len(runs))
	for i, run := range runs {
		cursors[i] = r.readRun(ctx, run, from)
	}
	return Merge(cursors...)
}

// Each calls fn for the remaining entries, until it fails.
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

// Merge joins cursors. Of several entries with one key, it returns that of the last cursor.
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

// Pairs returns for each key the entries of both cursors, of which one can be nil. At the end both
// are.
func Pairs(left, right Cursor) func() (l, r *Entry, err error) {
	var nextLeft, nextRight *Entry
	order := 0 // of the last pair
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

// Extend returns a tree with the changes of some new runs. The base stays valid, because earlier
// snapshots have it.
//
// A removed key keeps an empty entry until its run is merged with the oldest one. If the entry went
// earlier, the key would return from an older run.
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
	first := firstToMerge(t.Runs)
	read := w.repo.readRuns
	if first == 0 {
		read = w.repo.Entries // no older run has the removed keys
	}
	merged, err := w.merge(ctx, t.Runs[first:], read)
	t.Runs = append(t.Runs[:first], merged)
	return t, err
}

// firstToMerge chooses the newest runs that become one. A run joins when those after it have three
// times its size, so there are few runs and each entry is rewritten a few times. The oldest joins
// at the same size, so a restore reads at most twice its names.
func firstToMerge(runs []Run) (first int) {
	first = len(runs) - 1
	newer := int64(0)
	for i, run := range slices.Backward(runs) {
		if newer >= 3*run.Bytes || i == 0 && newer >= run.Bytes {
			first = i
		}
		newer += run.Bytes
	}
	return first
}

// merge flushes first, because it reads runs that may still be in memory.
func (w *Writer) merge(ctx context.Context, runs []Run, read func(context.Context, []Run, []byte) Cursor) (Run, error) {
	if len(runs) == 1 {
		return runs[0], nil
	}
	if err := w.Flush(); err != nil {
		return Run{}, err
	}
	merged := w.NewRun()
	if err := read(ctx, runs, nil).Each(merged.Add); err != nil {
		return Run{}, err
	}
	return merged.Close()
}
