package objserver

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// The trash contains orphans. An object in the trash has a trash record beside its object record
// (FORMAT.md, "Trash record"). Nothing else changes: it can still be read, so it is not lost if its
// name is recovered. Invariants:
//
//  1. An object in the trash is deleted after Options.TrashFor. It is deleted earlier only if the
//     file system is full, or if an administrator wants it.
//  2. Before that, every name server of the volume is asked again. If one of them knows the object,
//     it leaves the trash.
//  3. An object that an administrator restored (cluster.TrashKept) is never deleted as an orphan.
//  4. Every trash record has an object. The batch that deletes an object also deletes its trash
//     record.

const (
	trashVersion  = 1
	trashKeyBytes = 1 + 16
	trashBytes    = 18 // the size of the value of a trash record

	trashChunk = 256              // the most objects in the trash that one transaction changes
	roomBytes  = 1 << 30          // how much makeRoom deletes from the trash when the file system is full
	roomEvery  = 10 * time.Second // the shortest pause between two calls of makeRoom
)

func appendTrashKey(b []byte, id cluster.ObjectID) []byte {
	return append(append(b, prefixTrash), id[:]...)
}

// encodeTrashed returns the value of a trash record: the version, the state, the time since when
// the object is in the trash, and its size.
func encodeTrashed(t cluster.TrashedObject) []byte {
	b := binary.LittleEndian.AppendUint64([]byte{trashVersion, byte(t.State)}, uint64(trashedMs(t)))
	return binary.LittleEndian.AppendUint64(b, uint64(t.Size))
}

// trashedMs returns the Unix time in ms of t.Since, or 0 for a zero time.
func trashedMs(t cluster.TrashedObject) int64 {
	if t.Since.IsZero() {
		return 0
	}
	return t.Since.UnixMilli()
}

// decodeTrashed decodes the key and value of a trash record. The value has the version (1 byte),
// the state (1), a Unix time in ms (8), and the object's size (8).
func decodeTrashed(k, v []byte) (t cluster.TrashedObject, err error) {
	if len(k) != trashKeyBytes || k[0] != prefixTrash || len(v) != trashBytes || v[0] != trashVersion {
		return t, fault.Undecodable(fmt.Sprintf("the trash record with key %x", k), v, trashVersion)
	}
	t.Object = cluster.ObjectID(k[1:])
	t.State = cluster.TrashState(v[1])
	t.Size = int64(binary.LittleEndian.Uint64(v[10:]))
	// TrashFound is the lowest valid state, and TrashKept the highest.
	if t.State < cluster.TrashFound || t.State > cluster.TrashKept {
		return t, fault.New(fault.Corrupt, "trash record with key %x has the invalid state %d", k, t.State)
	}
	if ms := int64(binary.LittleEndian.Uint64(v[2:])); ms != 0 {
		t.Since = time.UnixMilli(ms).UTC()
	}
	return t, nil
}

// eachTrashed calls fn for the objects in the trash from first to last, in order, until fn returns
// false.
func eachTrashed(sn *store.Snapshot, first, last cluster.ObjectID, fn func(cluster.TrashedObject) bool) error {
	// The upper bound is exclusive, so a zero byte is appended to the key of last.
	it := sn.Iter(appendTrashKey(nil, first), append(appendTrashKey(nil, last), 0))
	defer it.Close()
	for it.Next() {
		t, err := decodeTrashed(it.Key(), it.Value())
		if err != nil {
			return err
		}
		if !fn(t) {
			return nil
		}
	}
	return it.Err()
}

// lastObject is the highest possible object id.
var lastObject = cluster.ObjectID(bytes.Repeat([]byte{0xff}, 16))

// countTrash sets s.trashed and s.trashedBytes.
func (s *Server) countTrash() error {
	return s.store.View(func(sn *store.Snapshot) error {
		return eachTrashed(sn, cluster.ObjectID{}, lastObject, func(t cluster.TrashedObject) bool {
			s.trashed.Add(1)
			s.trashedBytes.Add(t.Size)
			return true
		})
	})
}

// selectTrash returns the objects in the trash from first to last for which want returns true. A
// nil want selects all of them. It returns at most limit objects, or all if limit is 0.
func (s *Server) selectTrash(first, last cluster.ObjectID, limit int,
	want func(cluster.TrashedObject) bool) (list []cluster.TrashedObject, err error) {
	if s.trashed.Load() == 0 {
		return nil, nil
	}
	err = s.store.View(func(sn *store.Snapshot) error {
		return eachTrashed(sn, first, last, func(t cluster.TrashedObject) bool {
			if want == nil || want(t) {
				list = append(list, t)
			}
			return limit == 0 || len(list) < limit
		})
	})
	return list, err
}

// putInTrash puts objects into the trash, or changes their trash records. It skips objects that do
// not exist any more, and returns the number of the others.
func (s *Server) putInTrash(ctx context.Context, list []cluster.TrashedObject) (n int64, err error) {
	for chunk := range slices.Chunk(list, trashChunk) {
		// s.trashed must grow before the transaction ends, because a deletion looks for a trash
		// record only if that count is not zero.
		var added, addedBytes, done int64
		err := s.store.Update(context.WithoutCancel(ctx), func(tx *store.Tx) error {
			// The store may run this function several times. Undo the counts of an earlier run.
			s.trashed.Add(-added)
			s.trashedBytes.Add(-addedBytes)
			added = 0
			addedBytes = 0
			done = 0
			tx.Frees() // accept this batch on a full disk, because it leads to deletions
			for _, t := range chunk {
				_, _, exists, err := loadExisting(tx, t.Object)
				if err != nil {
					return err
				}
				if !exists {
					continue
				}
				key := appendTrashKey(nil, t.Object)
				_, inTrash, err := tx.Get(key)
				if err != nil {
					return err
				}
				if !inTrash {
					added++
					addedBytes += t.Size
					s.trashed.Add(1)
					s.trashedBytes.Add(t.Size)
				}
				tx.Put(key, encodeTrashed(t))
				done++
			}
			return nil
		})
		if err != nil {
			s.trashed.Add(-added)
			s.trashedBytes.Add(-addedBytes)
			return n, err
		}
		n += done
		if err := s.interrupted(ctx); err != nil {
			return n, err
		}
	}
	return n, nil
}

// removeFromTrash removes the trash records of objects. It keeps the records of objects that an
// administrator has restored.
func (s *Server) removeFromTrash(ctx context.Context, list []cluster.TrashedObject) error {
	for chunk := range slices.Chunk(list, trashChunk) {
		var removed, removedBytes int64
		err := s.store.Update(context.WithoutCancel(ctx), func(tx *store.Tx) error {
			// The engine may run this function several times, so count from zero.
			removed = 0
			removedBytes = 0
			for _, t := range chunk {
				ok, err := isDeletable(tx, t.Object)
				if err != nil {
					return err
				}
				if ok {
					tx.Delete(appendTrashKey(nil, t.Object))
					removed++
					removedBytes += t.Size
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
		s.trashed.Add(-removed)
		s.trashedBytes.Add(-removedBytes)
	}
	return nil
}

// isDeletable reports whether an object is in the trash, and no administrator has restored it.
func isDeletable(tx *store.Tx, id cluster.ObjectID) (bool, error) {
	key := appendTrashKey(nil, id)
	v, ok, err := tx.Get(key)
	if err != nil || !ok {
		return false, err
	}
	t, err := decodeTrashed(key, v)
	return t.State != cluster.TrashKept, err
}

// isTrashed reports whether an object has a trash record.
func (s *Server) isTrashed(tx *store.Tx, id cluster.ObjectID) (bool, error) {
	if s.trashed.Load() == 0 { // the trash is usually empty, which saves the lookup
		return false, nil
	}
	_, ok, err := tx.Get(appendTrashKey(nil, id))
	return ok, err
}

// ListTrash implements cluster.Trash.
func (s *Server) ListTrash(_ context.Context, after cluster.ObjectID, limit int) ([]cluster.TrashedObject, error) {
	if err := s.enter(); err != nil {
		return nil, err
	}
	defer s.leave()
	if limit <= 0 || limit > cluster.MaxTrashPage {
		limit = cluster.MaxTrashPage
	}
	// selectTrash includes the first id of its range, so leave that one out.
	return s.selectTrash(after, lastObject, limit, func(t cluster.TrashedObject) bool { return t.Object != after })
}

// RestoreTrash implements cluster.Trash.
func (s *Server) RestoreTrash(ctx context.Context, ids []cluster.ObjectID) (int64, error) {
	return s.updateTrash(ctx, ids, func(t *cluster.TrashedObject) bool {
		// The record stays, with a state that keeps later searches from taking the object for an
		// orphan.
		t.State = cluster.TrashKept
		t.Since = time.Now()
		return true
	})
}

// EmptyTrash implements cluster.Trash.
func (s *Server) EmptyTrash(ctx context.Context, ids []cluster.ObjectID) (int64, error) {
	n, err := s.updateTrash(ctx, ids, func(t *cluster.TrashedObject) bool {
		// An object that an administrator has restored is deleted only if it is named explicitly.
		if t.State == cluster.TrashKept && len(ids) == 0 {
			return false
		}
		t.State = cluster.TrashBelieved
		t.Since = time.Time{} // a zero time makes the deletion due now
		return true
	})
	if n > 0 {
		s.askTrash(s.emptyRequested)
	}
	return n, err
}

// updateTrash changes trash records with fn. fn returns false if a record should stay as it is. ids
// selects the objects; if it is empty, all objects in the trash are selected.
func (s *Server) updateTrash(ctx context.Context, ids []cluster.ObjectID,
	fn func(*cluster.TrashedObject) bool) (n int64, err error) {
	if err := s.enter(); err != nil {
		return 0, err
	}
	defer s.leave()
	ids = slices.Clone(ids)
	slices.SortFunc(ids, compareIDs)
	var after cluster.ObjectID
	for {
		// Read the next page of the trash. selectTrash includes the first id of its range.
		isNew := func(t cluster.TrashedObject) bool { return t.Object != after }
		list, err := s.selectTrash(after, lastObject, cluster.MaxTrashPage, isNew)
		if err != nil || len(list) == 0 {
			return n, err
		}
		after = list[len(list)-1].Object

		// Change the selected records, and write them back.
		var changed []cluster.TrashedObject
		for _, t := range list {
			if len(ids) > 0 {
				if _, wanted := slices.BinarySearchFunc(ids, t.Object, compareIDs); !wanted {
					continue
				}
			}
			if fn(&t) {
				changed = append(changed, t)
			}
		}
		done, err := s.putInTrash(ctx, changed)
		n += done
		if err != nil {
			return n, err
		}
	}
}

// deleteTrashed deletes the objects in the trash for which due returns true, beginning with the
// oldest ids, and counts them in r. It stops when it has freed at least enough bytes; 0 means no
// limit. If a name server knows an object, the object leaves the trash instead.
func (s *Server) deleteTrashed(ctx context.Context, enough int64, due func(cluster.TrashedObject) bool,
	r *OrphanReport) error {
	var after cluster.ObjectID
	for {
		// Select the next batch. The range includes the id "after", at which the last batch has
		// ended, so leave that object out. Also leave out the objects that an administrator has
		// restored (TrashKept).
		list, err := s.selectTrash(after, lastObject, orphanBatch, func(t cluster.TrashedObject) bool {
			return t.Object != after && t.State != cluster.TrashKept && due(t)
		})
		if err != nil || len(list) == 0 {
			return err
		}
		after = list[len(list)-1].Object

		// Ask the name servers again. The objects that one of them knows leave the trash.
		ids := make([]cluster.ObjectID, len(list))
		for i, t := range list {
			ids[i] = t.Object
		}
		begun := time.Now()
		unknown, err := s.unknownToAll(ctx, ids)
		if err != nil {
			return err
		}
		// Split the batch: list keeps the objects that no name server knows, and the others go into
		// the slice "known".
		var known []cluster.TrashedObject
		list = slices.DeleteFunc(list, func(t cluster.TrashedObject) bool {
			if _, ok := slices.BinarySearchFunc(unknown, t.Object, compareIDs); ok {
				return false
			}
			known = append(known, t)
			return true
		})
		if err := s.returnFromTrash(ctx, known, r); err != nil {
			return err
		}

		// Delete the others in small transactions, with pauses between them.
		for chunk := range slices.Chunk(list, trashChunk) {
			if err := s.deleteOrphans(ctx, chunk, begun, r); err != nil {
				return err
			}
			if enough > 0 && r.FreedBytes >= enough {
				return nil
			}
			if err := s.sleep(ctx, deletePause); err != nil {
				return err
			}
		}
	}
}

// deleteOrphans deletes a chunk of objects from the trash. asked is when the name servers were
// asked about them. It fails if their answers have become too old.
func (s *Server) deleteOrphans(ctx context.Context, chunk []cluster.TrashedObject, asked time.Time,
	r *OrphanReport) error {
	ids := make([]cluster.ObjectID, len(chunk))
	for i, t := range chunk {
		ids[i] = t.Object
	}
	// Check the age of the answers within the transaction, which may have waited for the lease for
	// any length of time. Use both the monotonic and the wall clock, because the monotonic clock
	// stops while a machine is suspended.
	mayDelete := func(tx *store.Tx, id cluster.ObjectID) (bool, error) {
		byWallClock := asked.Round(0) // without the monotonic reading
		if max(time.Since(asked), time.Since(byWallClock)) > answerMaxAge {
			return false, fault.New(fault.Unavailable,
				"objserver: the answers of the name servers about orphans are too old")
		}
		return isDeletable(tx, id) // an administrator may have restored it meanwhile
	}
	return s.deleteObjects(ctx, ids, mayDelete, func(o deletedObject) {
		s.log.Info("deleted orphan", logkey.Object, o.id.String(), logkey.Bytes, o.size)
		r.Freed++
		r.FreedBytes += o.size
		s.n.orphansFreed.Add(1)
		s.n.orphanBytes.Add(o.size)
	})
}

// returnFromTrash takes objects out of the trash because a name server knows them.
func (s *Server) returnFromTrash(ctx context.Context, known []cluster.TrashedObject, r *OrphanReport) error {
	if len(known) == 0 {
		return nil
	}
	if err := s.removeFromTrash(ctx, known); err != nil {
		return err
	}
	r.Returned += int64(len(known))
	s.log.Warn("objects left the trash because a name server knows them",
		logkey.Count, len(known), logkey.Object, known[0].Object.String())
	return nil
}

// emptyTrash deletes the objects that an administrator wants to be deleted now. The caller holds
// orphansMu.
func (s *Server) emptyTrash(ctx context.Context) error {
	var r OrphanReport
	const noByteLimit = 0
	// EmptyTrash marks these objects with a zero time.
	return s.deleteTrashed(ctx, noByteLimit, func(t cluster.TrashedObject) bool { return t.Since.IsZero() }, &r)
}

// makeRoom deletes objects from the trash because a write found the file system full. The caller
// holds orphansMu.
func (s *Server) makeRoom(ctx context.Context) error {
	var r OrphanReport
	err := s.deleteTrashed(ctx, roomBytes, func(cluster.TrashedObject) bool { return true }, &r)
	if r.Freed > 0 {
		s.log.Warn("deleted orphans early because the file system is full",
			logkey.Count, r.Freed, logkey.Bytes, r.FreedBytes)
	}
	return err
}
