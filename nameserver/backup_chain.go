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

// Backups that continue others. Invariants:
//
//  1. A backup that can be continued has the state of one checkpoint. The server notes the id of
//     the backup, and the number of the checkpoint, after that checkpoint is durable. So a store
//     with the note has had that checkpoint in its past, whatever happened to its files since.
//  2. A restore removes the notes. So the next backup has everything, as after a loss of the store,
//     or when an older copy of its files was put back.

// backupNote is the note about one backup.
type backupNote struct {
	id         BackupID
	base       BackupID
	checkpoint uint64
}

const (
	formatBackups   = 1
	backupNoteBytes = 40
	maxBackupNotes  = 32 // the oldest ones are forgotten: their next backup has everything
)

// BackupSince writes what has changed since the backup base. When this server does not know that
// one, it writes everything. Other requests may run at the same time. The backup has everything
// that was acknowledged before the call, and later ones can continue it.
//
// While the file system is full, there can be no checkpoint. Then the result is the same as for
// Backup, which no backup can continue.
func (s *Server) BackupSince(ctx context.Context, service cluster.ServiceID, base BackupID, w io.Writer) (
	r BackupReport, err error) {
	slots := s.assignment(service)
	err = s.store.Checkpoint(ctx)
	if err == nil {
		r, err = s.backupSince(ctx, service, base, slots, w)
	}
	if r.ID == (BackupID{}) && errors.Is(err, fault.NoSpace) {
		return s.Backup(ctx, service, w)
	}
	if err != nil {
		return r, fmt.Errorf("nameserver: backup: %w", err)
	}
	return r, nil
}

// AnswerBackup returns the function that answers requests for backups: Backup without a base, and
// BackupSince with one. The base may be zero.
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

// backupSince is BackupSince after the checkpoint. When it returns a header without an id, it has
// written nothing.
func (s *Server) backupSince(ctx context.Context, service cluster.ServiceID, base BackupID, slots *assignment,
	w io.Writer) (r BackupReport, err error) {
	err = s.view(func(snap *store.Snapshot) error {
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
		from := []byte{0}
		for _, tag := range append(derivedTables[:], table.TagSlots, 0xff) {
			if err := snap.Diff(ctx, since, from, []byte{tag}, store.Diff{Put: bw.Add, Keep: bw.Keep}); err != nil {
				return err
			}
			from = []byte{tag + 1}
			if tag != table.TagSlots {
				continue
			}
			var stored []byte // as of the checkpoint. Every backup has it, also when it has not changed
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

// noteBackup adds a note, and returns the checkpoint of its base; 0 when the base is not known.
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
		// Somebody who continues the same backup again did not get the one that continued it.
		notes = slices.DeleteFunc(notes, func(old backupNote) bool { return since > 0 && old.base == n.base })
		notes = append(notes, n)
		tx.Put(table.BackupsKey, encodeBackupNotes(notes[max(0, len(notes)-maxBackupNotes):]))
		return nil
	})
	return since, err
}

func encodeBackupNotes(notes []backupNote) []byte {
	b := []byte{formatBackups}
	for _, n := range notes {
		b = binary.LittleEndian.AppendUint64(append(append(b, n.id[:]...), n.base[:]...), n.checkpoint)
	}
	return b
}

func decodeBackupNotes(b []byte) (notes []backupNote, err error) {
	if len(b) <= 1 || b[0] != formatBackups || len(b)%backupNoteBytes != 1 {
		return nil, fault.Undecodable("the list of backups", b, formatBackups)
	}
	for n := range slices.Chunk(b[1:], backupNoteBytes) {
		notes = append(notes, backupNote{BackupID(n), BackupID(n[16:]), binary.LittleEndian.Uint64(n[32:])})
	}
	return notes, nil
}

// MergeBackups reads a backup that has everything, and then the backups that continue it. It
// writes a backup that has everything as of the last one. It returns fault.Corrupt when a part is
// damaged, or does not continue the one before it.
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
