package store

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"

	"ostor/fsbackend/btree"
	"ostor/internal/base/pause"
	"ostor/internal/fault"
)

// CheckFiles verifies the files that the next start would read: the manifest, the log, and each
// page of the tree. It opens them again by their names, so it also notices a file that was removed
// or renamed. Other calls may run at the same time. err is a failure of the check itself.
func (s *Store) CheckFiles(ctx context.Context) (damage []error, err error) {
	damage, err = s.checkLog(ctx)
	if err != nil {
		return nil, err
	}
	err = s.View(func(sn *Snapshot) error {
		_, err := btree.Inspect(ctx, s.opts.FS, s.opts.Dir, sn.tree.snap.Root())
		return err
	})
	if isDamage(err) {
		return append(damage, err), nil
	}
	return damage, err
}

// isDamage reports whether err says that a file is corrupt or missing.
func isDamage(err error) bool {
	return fault.KindOf(err) == fault.Corrupt || errors.Is(err, fs.ErrNotExist)
}

// checkLog reads the manifest and the log as a recovery does, and returns the damage that it finds.
// A segment that is being written or reused can look damaged for a moment. So checkLog reads
// several times, and reports only the errors that every read finds.
func (s *Store) checkLog(ctx context.Context) (lasting []error, err error) {
	const (
		tries        = 4
		betweenTries = 50 * time.Millisecond
	)
	durable := s.redo.Durable()
	for try := range tries {
		found, err := s.findLogDamage(ctx, durable)
		if isDamage(err) {
			found = append(found, err)
		} else if err != nil {
			return nil, err
		}
		// Keep only the damage that all earlier reads have found, too.
		if try > 0 {
			isNew := func(damage error) bool {
				return !slices.ContainsFunc(lasting, func(e error) bool { return e.Error() == damage.Error() })
			}
			found = slices.DeleteFunc(found, isNew)
		}
		lasting = found
		if len(lasting) == 0 {
			break
		}
		if err := pause.For(ctx, betweenTries); err != nil {
			return nil, err
		}
	}
	return lasting, nil
}

// findLogDamage reads the manifest and the log once, and returns the damage that it finds. durable
// is the LSN of a record that is known to be durable: a log that ends before it counts as damaged.
func (s *Store) findLogDamage(ctx context.Context, durable uint64) (found []error, err error) {
	var in Inspected
	in.Manifest, err = ReadManifest(s.opts.FS, s.opts.Dir, s.manifest)
	if err != nil {
		return nil, err
	}
	err = in.read(ctx, s.opts.FS, s.opts.Dir, nil, func(err error) { found = append(found, err) })
	if err == nil && len(found) == 0 && in.Last < durable {
		found = append(found, &ShortLog{s.home, in.Last, durable})
	}
	return found, err
}

// RetainedBytes returns the size of the old pages that cannot be reused yet. It grows with each
// checkpoint while a snapshot is open.
func (s *Store) RetainedBytes() int64 { return s.tree.Stats().PendingPages * btree.PageBytes }
