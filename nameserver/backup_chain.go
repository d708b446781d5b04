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

var backupsKey = []byte{tagBackups}

// BackupSince writes what has changed since the backup base. When this server does not know that
// one, it writes everything. Other requests may run at the same time. The backup has everything
// that was acknowledged before the call, and later ones can continue it.
//
// While the file system is full, there can be no checkpoint. Then the result is that of Backup,
// which no backup can continue.
func (s *Server) BackupSince(ctx context.Context, service cluster.ServiceID, base BackupID, w io.Writer) (
	r BackupReport, err error) {
	slots := s.assignment(service)
	if err = s.store.Checkpoint(ctx); err == nil {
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
		bw, err := newBackupWriter(w, r.BackupHeader)
		if err != nil {
			return err
		}
		from := []byte{0}
		for _, tag := range append(derivedTables[:], tagSlots, 0xff) {
			if err := snap.Diff(ctx, since, from, []byte{tag}, store.Diff{Put: bw.add, Keep: bw.keep}); err != nil {
				return err
			}
			from = []byte{tag + 1}
			if tag != tagSlots {
				continue
			}
			var stored []byte // as of the checkpoint. Every backup has it, also when it has not changed
			err := snap.Diff(ctx, 0, slotsKey, from, store.Diff{Keep: bw.keep, Put: func(_, v []byte) error {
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
		r.Entries, r.Bytes = int64(bw.entries), int64(bw.bytes)
		return bw.close()
	})
	return r, err
}

// noteBackup adds a note, and returns the checkpoint of its base; 0 when the base is not known.
func (s *Server) noteBackup(ctx context.Context, n backupNote) (since uint64, err error) {
	err = s.store.Update(ctx, func(tx *store.Tx) error {
		b, found, err := tx.Get(backupsKey)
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
		tx.Put(backupsKey, encodeBackupNotes(notes[max(0, len(notes)-maxBackupNotes):]))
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

// MergeBackups reads a backup that has everything, and those that continue it, one after the other.
// It writes a backup that has everything as of the last one. It returns fault.Corrupt when a part
// is damaged, or does not continue the one before it.
func MergeBackups(w io.Writer, chain []io.Reader) error {
	var all entries
	var h BackupHeader
	for i, r := range chain {
		d, err := newBackupReader(r)
		if err != nil {
			return err
		}
		if d.header.Base != h.ID || i > 0 && (h.ID == BackupID{} || d.header.Service != h.Service) {
			return fault.New(fault.Corrupt, "a part of the backup does not continue the one before it")
		}
		h = d.header
		if i == 0 {
			all = d.entry
		} else {
			all = d.over(all)
		}
	}
	h.ID, h.Base = BackupID{}, BackupID{}
	bw, err := newBackupWriter(w, h)
	if err != nil {
		return err
	}
	for {
		k, v, err := all()
		if err != nil {
			return err
		}
		if k == nil {
			return bw.close()
		}
		if err := bw.add(k, v); err != nil {
			return err
		}
	}
}

// EmptyBackup returns the backup of a name server without any names, as of a time.
func EmptyBackup(service cluster.ServiceID, at time.Time) ([]byte, error) {
	var b bytes.Buffer
	w, err := newBackupWriter(&b, BackupHeader{Service: service, CreatedMs: at.UnixMilli()})
	if err == nil {
		err = w.close()
	}
	return b.Bytes(), err
}

// entries returns the next entry, in ascending order of keys. k is nil after the last one. The
// slices are valid until the next call.
type entries func() (k, v []byte, err error)

// entry is the entries of a backup that has everything.
func (d *backupReader) entry() (k, v []byte, err error) {
	more, err := d.next()
	if err != nil || !more {
		return nil, nil, err
	}
	return d.key, d.value, nil
}

// over returns the entries of a backup that continues base.
func (d *backupReader) over(base entries) entries {
	var k, v []byte // of the base; nil before its first entry
	inside := false // k is in the range that d keeps, and was returned
	return func() (_, _ []byte, err error) {
		if inside && !bytes.Equal(k, d.last) {
			if k, v, err = base(); err == nil && (k == nil || bytes.Compare(k, d.last) > 0) {
				err = d.unfit()
			}
			return k, v, err
		}
		inside = false
		more, err := d.next()
		if err != nil || !more {
			return nil, nil, err
		}
		if !d.kept {
			return d.key, d.value, nil
		}
		for k == nil || bytes.Compare(k, d.key) < 0 {
			if k, v, err = base(); err != nil {
				return nil, nil, err
			}
			if k == nil {
				return nil, nil, d.unfit()
			}
		}
		if !bytes.Equal(k, d.key) {
			return nil, nil, d.unfit()
		}
		inside = true
		return k, v, nil
	}
}

// unfit returns the error for a range whose first or last key the base does not have.
func (d *backupReader) unfit() error {
	return d.damaged("it does not fit to the backup that it continues")
}
