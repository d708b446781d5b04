package store

import (
	"context"
	"errors"
	"io/fs"

	"ostor/fsbackend"
	"ostor/fsbackend/btree"
	"ostor/fsbackend/redolog"
	"ostor/internal/fault"
)

// Salvage calls fn for every value that can still be read in the logs and tree files of generations
// below a given one, even when other parts are damaged. That includes old values and deleted keys,
// in no particular order. So it is useful only for values that never change, and only when another
// source says which keys are wanted. Slices are valid during the call. Salvage returns how many
// files, records and pages could not be read. It stops at an error of fn, and at a segment, record
// or page of a newer ostor.
func Salvage(ctx context.Context, fsys fsbackend.FS, dir string, below uint64,
	fn func(key, value []byte) error) (lost int, err error) {
	gens, err := generations(fsys, dir)
	if err != nil {
		return 0, err
	}
	for _, g := range gens {
		if g >= below {
			continue
		}
		// Read the log of the generation, and then its tree files.
		n, err := redolog.Salvage(fsys, fsbackend.GenerationDir(dir, g), g, func(r *redolog.Record) error {
			if err := ctx.Err(); err != nil {
				return err
			}
			ops, err := decodeBatch(r.Payload)
			if fault.IsNewer(err) {
				return fault.Wrap(fault.NotSupported, err, "store: %s: record of LSN %d", dir, r.LSN)
			}
			if err != nil {
				lost++
				return nil //nolint:nilerr // it is counted as lost
			}
			for i := range ops {
				if !ops[i].deleted {
					if err := fn(ops[i].key, ops[i].value); err != nil {
						return err
					}
				}
			}
			return nil
		})
		lost += n
		if err != nil {
			return lost, err
		}
		n, err = salvageTree(ctx, fsys, dir, g, fn)
		if err != nil {
			return lost, err
		}
		lost += n
	}
	return lost, nil
}

// salvageTree calls fn for the values in all readable leaves of the tree files of generation g. It
// returns how many files and pages could not be read.
func salvageTree(ctx context.Context, fsys fsbackend.FS, dir string, g uint64,
	fn func(key, value []byte) error) (lost int, err error) {
	names, err := fsys.List(fsbackend.GenerationDir(dir, g))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, err
	}
	for _, name := range names {
		number, ok := btree.ParseFileName(name)
		if !ok {
			continue
		}
		var stop error // an error that ends the salvage, unlike damage, which is only counted
		err := btree.ScanFile(ctx, fsys, dir, g, number, func(p btree.PageInfo, entries []btree.PageEntry,
			err error) error {
			if fault.IsNewer(err) {
				stop = err
				return stop
			}
			if err != nil {
				lost++
				return nil //nolint:nilerr // the page is counted as lost
			}
			for i := range entries {
				// A nil value in a leaf is a long value whose overflow pages are damaged.
				if e := &entries[i]; p.Kind == "leaf" && e.Value != nil {
					stop = fn(e.Key, e.Value)
					if stop != nil {
						return stop
					}
				}
			}
			return nil
		})
		switch {
		case stop != nil:
			return lost, stop
		case ctx.Err() != nil:
			return lost, ctx.Err()
		case err != nil:
			lost++
		}
	}
	return lost, nil
}
