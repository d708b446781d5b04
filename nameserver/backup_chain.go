package nameserver

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/backupfile"
	"ostor/nameserver/internal/table"
)

// This file writes incremental backups. Such a backup continues an earlier one, its base, and has
// only the changes since then. Invariants:
//
//  1. A backup that can be continued has the state of one checkpoint. Once that checkpoint is
//     durable, the server stores a note with the backup's id and the checkpoint's number. So a
//     store that has the note also has that checkpoint in its history, whatever has happened to its
//     files since.
//  2. A restore removes the notes, so the next backup is a full one. The same holds after a loss of
//     the store, or when an older copy of its files was put back.

// backupNote records which checkpoint a backup has saved, so that a later backup can continue it.
type backupNote struct {
	id         BackupID
	base       BackupID
	checkpoint uint64
}

const (
	formatBackups   = 1
	backupNoteBytes = 40

	// maxBackupNotes is how many backups the server remembers. A backup whose base is forgotten
	// becomes a full backup.
	maxBackupNotes = 32
)

// BackupSince writes what has changed since the backup base. If this server does not know base, it
// writes everything. Other requests may run at the same time. The backup has everything that was
// acknowledged before the call, and later backups can continue it.
//
// While the file system is full, no checkpoint can be written. Then BackupSince falls back to
// Backup, whose result no backup can continue.
func (s *Server) BackupSince(ctx context.Context, service cluster.ServiceID, base BackupID, w io.Writer) (
	r BackupReport, err error) {
	slots := s.assignment(service)
	// An incremental backup is the difference between two checkpoints, so write one first.
	err = s.store.Checkpoint(ctx)
	if err == nil {
		r, err = s.backupSince(ctx, service, base, slots, w)
	}
	wroteNothing := r.ID == (BackupID{})
	if wroteNothing && errors.Is(err, fault.NoSpace) {
		return s.Backup(ctx, service, w)
	}
	if err != nil {
		return r, fmt.Errorf("nameserver: backup: %w", err)
	}
	return r, nil
}

// AnswerBackup returns the function that answers requests for backups. With a nil base it calls
// Backup, and otherwise BackupSince. A base of all zeros yields a full backup that later ones can
// continue.
func (s *Server) AnswerBackup(service cluster.ServiceID) func(context.Context, *[16]byte, io.Writer) error {
	return func(ctx context.Context, base *[16]byte, w io.Writer) (err error) {
		if base == nil {
			_, err = s.Backup(ctx, service, w)
		} else {
			_, err = s.BackupSince(ctx, service, *base, w)
		}
		return err
	}
}

// backupSince writes the backup, after BackupSince has made the checkpoint. If the ID in the
// returned report is zero, nothing has been written to w.
func (s *Server) backupSince(ctx context.Context, service cluster.ServiceID, base BackupID, slots *assignment,
	w io.Writer) (r BackupReport, err error) {
	err = s.view(func(snap *store.Snapshot) error {
		// Give the backup a random id, and record its checkpoint for later backups. since is the
		// checkpoint of the base, or 0 if this must be a full backup.
		n := backupNote{base: base, checkpoint: snap.Checkpointed()}
		_, _ = rand.Read(n.id[:]) // never fails
		since, err := s.noteBackup(ctx, n)
		if err != nil {
			return err
		}
		r.BackupHeader = BackupHeader{Service: service, Generation: s.generation, CreatedMs: s.now(), ID: n.id}
		if since > 0 {
			r.Base = base
		}
		bw, err := backupfile.NewWriter(w, r.file())
		if err != nil {
			return err
		}

		// Write the changes one key range at a time. Each range ends before a table that needs
		// other treatment: a derived table, which is skipped, or the slot state. The tag 0xff ends
		// the last range.
		from := []byte{0}
		for _, tag := range append(derivedTables[:], table.TagSlots, 0xff) {
			if err := snap.Diff(ctx, since, from, []byte{tag}, store.Diff{Put: bw.Add, Keep: bw.Keep}); err != nil {
				return err
			}
			from = []byte{tag + 1}
			if tag != table.TagSlots {
				continue
			}
			// Every backup has the slot state, even if that has not changed. To read its value as
			// of this backup's checkpoint, ask for the difference since checkpoint 0.
			var stored []byte
			err := snap.Diff(ctx, 0, table.SlotsKey, from, store.Diff{Keep: bw.Keep, Put: func(_, v []byte) error {
				stored = bytes.Clone(v)
				return nil
			}})
			if err == nil {
				err = slots.addSlots(bw, stored)
			}
			if err != nil {
				return err
			}
		}
		r.Entries = int64(bw.Entries)
		r.Bytes = int64(bw.Bytes)
		return bw.Close()
	})
	return r, err
}

// noteBackup records the id and the checkpoint of a new backup in the store. It returns the
// checkpoint of the backup's base, or 0 if the base is not known.
func (s *Server) noteBackup(ctx context.Context, n backupNote) (since uint64, err error) {
	err = s.store.Update(ctx, func(tx *store.Tx) error {
		b, found, err := tx.Get(table.BackupsKey)
		var notes []backupNote
		if err == nil && found {
			notes, err = decodeBackupNotes(b)
		}
		if err != nil {
			return err
		}
		since = 0
		for _, old := range notes {
			if old.id == n.base {
				since = old.checkpoint
			}
		}
		// Forget the earlier backups that continue the same base. If the caller had received one of
		// these backups, it would not ask for this base again.
		notes = slices.DeleteFunc(notes, func(old backupNote) bool { return since > 0 && old.base == n.base })
		notes = append(notes, n)
		// Keep only the newest maxBackupNotes backups.
		tx.Put(table.BackupsKey, encodeBackupNotes(notes[max(0, len(notes)-maxBackupNotes):]))
		return nil
	})
	return since, err
}

func encodeBackupNotes(notes []backupNote) []byte {
	b := []byte{formatBackups}
	for _, n := range notes {
		b = append(b, n.id[:]...)
		b = append(b, n.base[:]...)
		b = binary.LittleEndian.AppendUint64(b, n.checkpoint)
	}
	return b
}

// decodeBackupNotes is the inverse of encodeBackupNotes. After the format byte come one or more
// records of backupNoteBytes: the id (16 bytes), the base (16) and the checkpoint (8).
func decodeBackupNotes(b []byte) (notes []backupNote, err error) {
	if len(b) <= 1 || b[0] != formatBackups || len(b)%backupNoteBytes != 1 {
		return nil, fault.Undecodable("the list of backups", b, formatBackups)
	}
	for n := range slices.Chunk(b[1:], backupNoteBytes) {
		notes = append(notes, backupNote{BackupID(n), BackupID(n[16:]), binary.LittleEndian.Uint64(n[32:])})
	}
	return notes, nil
}

// MergeBackups reads a full backup, and then the backups that continue it. It writes a full backup
// with the state of the last one. It returns fault.Corrupt if a backup of the chain is damaged, or
// does not continue the one before it.
func MergeBackups(w io.Writer, chain []io.Reader) error { return backupfile.Merge(w, chain) }

// EmptyBackup returns the backup of a name server without any names, as of a time.
func EmptyBackup(service cluster.ServiceID, at time.Time) ([]byte, error) {
	var b bytes.Buffer
	w, err := backupfile.NewWriter(&b, backupfile.Header{Service: service, CreatedMs: at.UnixMilli()})
	if err == nil {
		err = w.Close()
	}
	return b.Bytes(), err
}
