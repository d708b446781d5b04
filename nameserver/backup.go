package nameserver

import (
	"bytes"
	"context"
	"fmt"
	"io"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/backupfile"
	"ostor/nameserver/internal/table"
	"ostor/nameserver/replica"
)

// BackupReport counts the content of a backup.
type BackupReport struct {
	BackupHeader
	Entries int64
	Bytes   int64 // of keys and values
}

// Backup writes all tables to w, except the link index and the counters of usage.go, as of one
// durable state. Other requests may run at the same time. service is the id of this server. The
// backup is complete when Backup has returned nil and the caller has made the bytes durable.
func (s *Server) Backup(ctx context.Context, service cluster.ServiceID, w io.Writer) (r BackupReport, err error) {
	r.BackupHeader = BackupHeader{Service: service, Generation: s.generation, CreatedMs: s.now()}
	slots := s.assignment(service)
	err = s.view(func(snap *store.Snapshot) error {
		bw, err := backupfile.NewWriter(w, r.file())
		if err != nil {
			return err
		}
		stored, _, err := snap.Get(table.SlotsKey)
		if err == nil {
			err = addTables(ctx, bw, snap.Iter([]byte{0}, table.SlotsKey))
		}
		if err == nil {
			err = slots.addSlots(bw, stored)
		}
		if err == nil {
			err = addTables(ctx, bw, snap.Iter([]byte{table.TagSlots + 1}, nil))
		}
		if err != nil {
			return err
		}
		r.Entries = int64(bw.Entries)
		r.Bytes = int64(bw.Bytes)
		return bw.Close()
	})
	if err != nil {
		return r, fmt.Errorf("nameserver: backup: %w", err)
	}
	return r, nil
}

// addTables writes the entries of an iterator to a backup, and closes the iterator.
func addTables(ctx context.Context, w *backupfile.Writer, it *store.Iter) error {
	defer it.Close()
	canceled := cancelCheck{ctx: ctx}
	for it.Next() {
		if err := canceled.err(); err != nil {
			return err
		}
		if tag := it.Key()[0]; isDerived(tag) { // a restored server makes it anew
			it.Seek([]byte{tag + 1})
			continue
		}
		if err := w.Add(it.Key(), it.Value()); err != nil {
			return err
		}
	}
	return it.Err()
}

// derivedTables follow from the others, are made anew, or matter only for a while. They ascend, and
// come before table.TagSlots.
var derivedTables = [...]byte{table.TagUsageState, table.TagBackups, table.TagIndexState, table.TagUsage,
	table.TagLifecycle, table.TagReceipt, table.TagLink}

func isDerived(tag byte) bool { return bytes.IndexByte(derivedTables[:], tag) >= 0 }

// Restore replaces all data of the name server in opts.Dir by a backup. The present content of that
// directory does not matter. The server must not be open. open returns the bytes of the backup from
// the beginning. It is called twice, because Restore verifies the whole backup before it changes
// anything. The owner's generation must be later than the backup's, because versions are ordered by
// it.
//
// The partner may have newer bucket and service records than the backup. Then the newer ones are
// used: see package replica.
//
// After a crash during a restore, Open returns an error until the server is restored again. Names
// that were created after the backup are gone, and so are the bytes of objects that were deleted
// after it. Nothing is freed until ConfirmNames is called.
func Restore(ctx context.Context, opts Options, service cluster.ServiceID, open func() (io.ReadCloser, error)) (
	r BackupReport, err error) {
	all, err := RestoreWith(ctx, opts, service, open, &MovedSlots{})
	return all.BackupReport, err
}

// RestoreReport describes a restored name server.
type RestoreReport struct {
	BackupReport
	// Lacks has slots whose names it does not have, or not all of them. Names are missing if the
	// slot table gives it one of these.
	Lacks cluster.SlotSet
}

// RestoreWith is Restore, and also takes the names of moved slots from other backups.
func RestoreWith(ctx context.Context, opts Options, service cluster.ServiceID, open func() (io.ReadCloser, error),
	moved *MovedSlots) (r RestoreReport, err error) {
	opts.EnsureDefaults()
	if err := opts.Validate(); err != nil {
		return r, err
	}
	if err := restore(ctx, &opts, service, open, moved, &r); err != nil {
		return r, fmt.Errorf("nameserver: restore: %w", err)
	}
	return r, nil
}

func restore(ctx context.Context, opts *Options, service cluster.ServiceID, open func() (io.ReadCloser, error),
	moved *MovedSlots, r *RestoreReport) (err error) {
	// 1. Verify the backup.
	r.BackupHeader, err = openBackup(open, func(k, v []byte) error {
		r.Entries++
		r.Bytes += int64(len(k) + len(v))
		if k[0] == table.TagRestore {
			return fault.New(fault.Corrupt,
				"the backup was made from a server whose own restore had not finished: use another one")
		}
		if err := Verify(k, v); fault.IsNewer(err) {
			return fmt.Errorf("the backup: %w", err)
		}
		return ctx.Err()
	})
	if err != nil {
		return err
	}
	if r.Service != service {
		return fault.New(fault.Invalid, "the backup is of name server %s, not of %s", r.Service, service)
	}
	if g := opts.Owner.Generation(); r.Generation >= g {
		return fault.New(fault.Stale,
			"the owner has generation %d, but it must be later than generation %d of the backup", g, r.Generation)
	}
	if err := store.FindNewer(ctx, opts.FS, opts.Dir, Verify); err != nil {
		return err
	}
	// 2. Write it to a new store.
	o := opts.storeOptions()
	o.Anew = true
	st, err := store.Open(ctx, o)
	if err != nil {
		return err
	}
	r.Lacks, err = putAll(ctx, st, open, moved, completeness{state: namesUnconfirmed, sinceMs: r.CreatedMs})
	// 3. Replace the old store. From here on the restore cannot be undone.
	if err == nil {
		err = st.Adopt(ctx)
	}
	if cerr := st.Close(context.WithoutCancel(ctx)); err == nil {
		err = cerr
	}
	return err
}

// openBackup opens a backup and reads all of it: see ReadBackup.
func openBackup(open func() (io.ReadCloser, error), fn func(k, v []byte) error) (BackupHeader, error) {
	f, err := open()
	if err != nil {
		return BackupHeader{}, err
	}
	defer f.Close()
	return ReadBackup(f, fn)
}

// Sizes at which putAll commits a batch.
const (
	restoreBatchBytes   = 512 << 10
	restoreBatchEntries = 1000
)

// applyBackup calls fn for each entry of a backup, in batches of the store.
func applyBackup(ctx context.Context, st *store.Store, open func() (io.ReadCloser, error),
	fn func(tx *store.Tx, k, v []byte) error) error {
	var keys, values [][]byte
	size := 0
	commit := func() error {
		ks := keys
		vs := values
		keys = nil
		values = nil
		size = 0
		return st.Update(ctx, func(tx *store.Tx) error {
			for i := range ks {
				if err := fn(tx, ks[i], vs[i]); err != nil {
					return err
				}
			}
			return nil
		})
	}
	_, err := openBackup(open, func(k, v []byte) error {
		keys = append(keys, bytes.Clone(k))
		values = append(values, append([]byte{}, v...))
		size += len(k) + len(v)
		if size >= restoreBatchBytes || len(keys) >= restoreBatchEntries {
			return commit()
		}
		return nil
	})
	if err != nil {
		return err
	}
	return commit()
}

// putAll writes a backup to an empty store, and returns the slots that the store lacks. c replaces
// the completeness in the backup.
func putAll(ctx context.Context, st *store.Store, open func() (io.ReadCloser, error), moved *MovedSlots,
	c completeness) (lacks cluster.SlotSet, err error) {
	var stored []byte // value of table.TagSlots
	borrowed := moved.borrowed()
	err = applyBackup(ctx, st, open, func(tx *store.Tx, k, v []byte) error {
		if _, ok := isInSlots(moved.Placement, &borrowed, k, v); ok { // of a move that had not ended
			return dropEntry(tx, k, v)
		}
		if k[0] == table.TagSlots {
			stored = v
		} else if isRestored(k, v) {
			tx.Put(k, v)
		}
		return nil
	})
	if err != nil {
		return lacks, err
	}
	slots := restoredSlots(stored, moved)
	for i := range moved.From {
		newest, err := putSlots(ctx, st, moved.Placement, &moved.From[i])
		if err != nil {
			return lacks, err
		}
		slots.versions = max(slots.versions, newest) // invariant 3 of slots.go
	}
	return slots.away, st.Update(ctx, func(tx *store.Tx) error {
		tx.Put(table.CompletenessKey, c.encode())
		tx.Put(table.SlotsKey, slots.encode())
		tx.Put(table.OwnReplicaKey, replica.RestoredState())
		return nil
	})
}

// isRestored reports whether an entry of a backup returns to the store.
func isRestored(k, v []byte) bool {
	switch k[0] {
	case table.TagCopy, table.TagReplica: // the state that was shared with the partner is out of date
		return false
	case table.TagRefused: // who removes an object server repeats the order
		return false
	case table.TagSeal: // the deletion that holds a bucket may have ended since
		end, err := table.DecodeSeal(v)
		return err != nil || end.State != table.Closed
	}
	return !isDerived(k[0]) // the server makes them anew
}

// checkRestored returns fault.Unavailable when 0.1.0 began a restore and did
// not finish it.
func checkRestored(r reader) error {
	_, marked, err := r.Get([]byte{table.TagRestore})
	if err == nil && marked {
		err = fault.New(fault.Unavailable, "a restore of this name server did not finish: restore it again")
	}
	return err
}
