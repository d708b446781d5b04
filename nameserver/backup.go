package nameserver

import (
	"bytes"
	"context"
	"fmt"
	"io"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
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
	canceled := cancelCheck{ctx: ctx}
	err = s.view(func(snap *store.Snapshot) error {
		bw, err := newBackupWriter(w, r.BackupHeader)
		if err != nil {
			return err
		}
		it := snap.Iter([]byte{0}, nil)
		defer it.Close()
		for it.Next() {
			if err := canceled.err(); err != nil {
				return err
			}
			if tag := it.Key()[0]; isDerived(tag) { // a restored server makes it anew
				it.Seek([]byte{tag + 1})
				continue
			}
			r.Entries++
			if err := bw.add(it.Key(), it.Value()); err != nil {
				return err
			}
		}
		r.Bytes = int64(bw.bytes)
		if err := it.Err(); err != nil {
			return err
		}
		return bw.close()
	})
	if err != nil {
		return r, fmt.Errorf("nameserver: backup: %w", err)
	}
	return r, nil
}

// derivedTables follow from the others, or are made anew. They ascend.
var derivedTables = [...]byte{tagUsageState, tagBackups, tagIndexState, tagUsage, tagLifecycle, tagLink}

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
	opts.EnsureDefaults()
	if err := opts.Validate(); err != nil {
		return r, err
	}
	if err := restore(ctx, &opts, service, open, &r); err != nil {
		return r, fmt.Errorf("nameserver: restore: %w", err)
	}
	return r, nil
}

func restore(ctx context.Context, opts *Options, service cluster.ServiceID, open func() (io.ReadCloser, error),
	r *BackupReport) (err error) {
	// 1. Verify the backup.
	r.BackupHeader, err = openBackup(open, func(k, v []byte) error {
		r.Entries++
		r.Bytes += int64(len(k) + len(v))
		if k[0] == tagRestore {
			return fault.New(fault.Corrupt,
				"the backup was made from a server whose own restore had not finished: use another one")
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
	// 2. Write it to a new store.
	o := opts.storeOptions()
	o.Anew = true
	st, err := store.Open(ctx, o)
	if err != nil {
		return err
	}
	err = putAll(ctx, st, open, completeness{state: namesUnconfirmed, sinceMs: r.CreatedMs})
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

// putAll writes a backup to an empty store. c replaces the completeness in the backup.
func putAll(ctx context.Context, st *store.Store, open func() (io.ReadCloser, error), c completeness) error {
	var keys, values [][]byte
	var slots []byte // value of tagSlots
	size := 0
	commit := func() error {
		ks, vs := keys, values
		keys, values, size = nil, nil, 0
		return st.Update(ctx, func(tx *store.Tx) error {
			for i := range ks {
				tx.Put(ks[i], vs[i])
			}
			return nil
		})
	}
	_, err := openBackup(open, func(k, v []byte) error {
		// The state that was shared with the partner is out of date.
		if k[0] == tagCopy || k[0] == tagReplica {
			return nil
		}
		if isDerived(k[0]) { // an earlier version did not know that
			return nil
		}
		if k[0] == tagRefused { // who removes an object server repeats the order
			return nil
		}
		if k[0] == tagSlots {
			slots = bytes.Clone(v)
			return nil
		}
		keys, values = append(keys, bytes.Clone(k)), append(values, append([]byte{}, v...))
		if size += len(k) + len(v); size >= restoreBatchBytes || len(keys) >= restoreBatchEntries {
			return commit()
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := commit(); err != nil {
		return err
	}
	return st.Update(ctx, func(tx *store.Tx) error {
		tx.Put(completenessKey, c.encode())
		tx.Put(slotsKey, restoredSlots(slots))
		tx.Put(ownReplicaKey, replica.RestoredState())
		return nil
	})
}

// checkRestored returns fault.Unavailable when an earlier version of ostor began a restore and did
// not finish it.
func checkRestored(r reader) error {
	_, marked, err := r.Get([]byte{tagRestore})
	if err == nil && marked {
		err = fault.New(fault.Unavailable, "a restore of this name server did not finish: restore it again")
	}
	return err
}
