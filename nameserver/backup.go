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
	Bytes   int64 // total size of the keys and values
}

// Backup writes one durable state of all tables to w, except the derived tables such as the link
// index and the usage counters. Other requests may run at the same time. service is the id of this
// server. The backup is complete when Backup has returned nil and the caller has made the bytes
// durable.
func (s *Server) Backup(ctx context.Context, service cluster.ServiceID, w io.Writer) (r BackupReport, err error) {
	r.BackupHeader = BackupHeader{Service: service, Generation: s.generation, CreatedMs: s.now()}
	slots := s.assignment(service)
	err = s.view(func(snap *store.Snapshot) error {
		bw, err := backupfile.NewWriter(w, r.file())
		if err != nil {
			return err
		}

		// Entries must be written in key order: first the tables before the slot state, then the
		// slot state, which addSlots completes from the slot table, and then the tables after it.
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
		// Skip the derived tables, because a restored server builds them again.
		if tag := it.Key()[0]; isDerived(tag) {
			it.Seek([]byte{tag + 1})
			continue
		}
		if err := w.Add(it.Key(), it.Value()); err != nil {
			return err
		}
	}
	return it.Err()
}

// derivedTables are left out of backups, because they can be rebuilt from the other tables or
// matter only for a short time. Their tags ascend, and are all less than table.TagSlots.
var derivedTables = [...]byte{table.TagUsageState, table.TagBackups, table.TagIndexState, table.TagUsage,
	table.TagLifecycle, table.TagReceipt, table.TagLink}

func isDerived(tag byte) bool { return bytes.IndexByte(derivedTables[:], tag) >= 0 }

// Restore replaces all data of the name server in opts.Dir by a backup. The present content of that
// directory does not matter. The server must not be open. open returns the bytes of the backup from
// the beginning. It is called twice, because Restore verifies the whole backup before it changes
// anything. The owner's generation must be later than the backup's, because versions are ordered by
// it.
//
// If the partner has newer bucket and service records than the backup, the partner's records are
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
	// Lacks has the slots whose names the restore could not bring back completely. If the slot
	// table gives one of these slots to the restored server, that server is missing names.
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

// restore does the work of RestoreWith, and fills in the report r.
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
	// Refuse to replace a store that a newer release has written. It may be intact, although this
	// program cannot read it.
	if err := store.FindNewer(ctx, opts.FS, opts.Dir, Verify); err != nil {
		return err
	}
	// 2. Write the backup to a new, empty store beside the old one. Its names count as unconfirmed,
	//    so that nothing is freed until an administrator confirms them.
	o := opts.storeOptions()
	o.Anew = true
	st, err := store.Open(ctx, o)
	if err != nil {
		return err
	}
	r.Lacks, err = putAll(ctx, st, open, moved, completeness{state: namesUnconfirmed, sinceMs: r.CreatedMs})
	// 3. Replace the old store. From here on the restore cannot be undone. The new store must be
	// closed even after an error, so errors are returned only at the end.
	if err == nil {
		err = st.Adopt(ctx)
	}
	if cerr := st.Close(context.WithoutCancel(ctx)); err == nil {
		err = cerr
	}
	return err
}

// openBackup opens a backup, and calls fn for each of its entries: see ReadBackup.
func openBackup(open func() (io.ReadCloser, error), fn func(k, v []byte) error) (BackupHeader, error) {
	f, err := open()
	if err != nil {
		return BackupHeader{}, err
	}
	defer f.Close()
	return ReadBackup(f, fn)
}

// applyBackup commits a batch when it reaches one of these sizes.
const (
	restoreBatchBytes   = 512 << 10
	restoreBatchEntries = 1000
)

// applyBackup calls fn for each entry of a backup, in batches of the store.
func applyBackup(ctx context.Context, st *store.Store, open func() (io.ReadCloser, error),
	fn func(tx *store.Tx, k, v []byte) error) error {
	// Entries collect in keys and values until commit applies them in one batch.
	var keys, values [][]byte
	size := 0
	commit := func() error {
		batchKeys := keys
		batchValues := values
		keys = nil
		values = nil
		size = 0
		return st.Update(ctx, func(tx *store.Tx) error {
			for i := range batchKeys {
				if err := fn(tx, batchKeys[i], batchValues[i]); err != nil {
					return err
				}
			}
			return nil
		})
	}
	_, err := openBackup(open, func(k, v []byte) error {
		keys = append(keys, bytes.Clone(k))
		// Unlike bytes.Clone, append never returns nil, even for an empty value.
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

// putAll writes a backup to an empty store, and returns the slots whose names the store lacks. The
// completeness c, which says whether names may be missing, replaces the one in the backup.
func putAll(ctx context.Context, st *store.Store, open func() (io.ReadCloser, error), moved *MovedSlots,
	c completeness) (lacks cluster.SlotSet, err error) {
	// stored will hold the backup's slot state, the value of table.TagSlots.
	var stored []byte
	borrowed := moved.borrowed()
	err = applyBackup(ctx, st, open, func(tx *store.Tx, k, v []byte) error {
		// Borrowed slots are those whose names come from the backups of other servers. Any entries
		// of them in this backup are left over from an unfinished move, so leave them out.
		if _, ok := isInSlots(moved.Placement, &borrowed, k, v); ok {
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

	// Add the names of the borrowed slots from the other backups.
	slots := restoredSlots(stored, moved)
	for i := range moved.From {
		newest, err := putSlots(ctx, st, moved.Placement, &moved.From[i])
		if err != nil {
			return lacks, err
		}
		// slots.versions raises the generation in the ids of new versions. They must sort after all
		// versions from the other backup (invariant 3 of slots.go).
		slots.versions = max(slots.versions, newest)
	}

	// Finally, store the three values that are not simply copied from the backup: the completeness
	// of the names, the slot state and the replica state.
	return slots.away, st.Update(ctx, func(tx *store.Tx) error {
		tx.Put(table.CompletenessKey, c.encode())
		tx.Put(table.SlotsKey, slots.encode())
		tx.Put(table.OwnReplicaKey, replica.RestoredState())
		return nil
	})
}

// isRestored reports whether a restore copies an entry of the backup into the new store.
func isRestored(k, v []byte) bool {
	switch k[0] {
	// Do not restore the copy of the partner's records, or the states of their replication. Both
	// are out of date.
	case table.TagCopy, table.TagReplica:
		return false
	// Whoever is removing an object server will ask again that guards for it be refused.
	case table.TagRefused:
		return false
	case table.TagSeal: // leave out the state Closed, because the attempt to delete the bucket may have ended
		seal, err := table.DecodeSeal(v)
		return err != nil || seal.State != table.Closed
	}
	return !isDerived(k[0]) // the server rebuilds the derived tables
}

// checkRestored returns fault.Unavailable if release 0.1.0 began a restore and did not finish it.
func checkRestored(r reader) error {
	_, marked, err := r.Get([]byte{table.TagRestore})
	if err == nil && marked {
		err = fault.New(fault.Unavailable, "a restore of this name server did not finish: restore it again")
	}
	return err
}
