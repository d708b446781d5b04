package nameserver

import (
	"bytes"
	"context"
	"io"
	"slices"

	"ostor/discovery"
	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/nameserver/internal/table"
)

// MovedSlots are slots that a name server must have after a restore, and that its own backup lacks.
type MovedSlots struct {
	Placement discovery.KeyPlacement
	// From has the backups from which the names of these slots are taken.
	From []SlotSource
	// Incomplete has the slots for which no backup is known to have all names.
	Incomplete cluster.SlotSet
}

// SlotSource is the backup of another name server, from which a restore takes some slots.
type SlotSource struct {
	Slots cluster.SlotSet
	Open  func() (io.ReadCloser, error) // returns a full backup, from its beginning
}

// borrowed returns all slots whose names a restore takes from the backups of other servers.
func (m *MovedSlots) borrowed() (slots cluster.SlotSet) {
	for i := range m.From {
		slots.AddAll(&m.From[i].Slots)
	}
	return slots
}

// restoredSlots returns the slot state after a restore. The parameter "old" is the value in the
// backup, or nil. The state describes what the backups had, until the next start computes it again
// from the slot table.
func restoredSlots(old []byte, moved *MovedSlots) *slotState {
	st := &slotState{restored: true}
	// Begin with what the server's own backup had. If that has no slot state, or one that does not
	// decode, begin with an empty state.
	if before, err := decodeSlotState(old); err == nil {
		r := before.report()
		st.placement = before.placement
		st.versions = before.versions
		st.received = r.Has
		st.away = r.Lacks
		st.entries = r.Rest
	}
	borrowed := moved.borrowed()
	if borrowed.Empty() && moved.Incomplete.Empty() {
		return st
	}

	// Slots from other backups count as present, unless they are known to be incomplete. Entries of
	// slots that are not present stay marked for removal.
	st.placement = moved.Placement
	st.received.AddAll(&borrowed)
	st.received.RemoveAll(&moved.Incomplete)
	st.away.AddAll(&moved.Incomplete)
	st.away.RemoveAll(&st.received)
	st.entries.AddAll(&borrowed)
	st.entries.KeepAll(&st.away)
	return st
}

// isInSlots reports whether an entry belongs to one of slots, and would move with it. If so, the
// first result has the entry's slot, bucket and object key.
func isInSlots(p discovery.KeyPlacement, slots *cluster.SlotSet, k, v []byte) (entrySlot, bool) {
	// The first byte of a store key is the tag of its table.
	if slots.Empty() || !slices.Contains(sentTables[:], k[0]) {
		return entrySlot{}, false
	}
	n, ok, err := slotOfEntry(p, k, v)
	return n, ok && err == nil && slots.Has(n.slot)
}

// dropEntry is called for an entry that a restore leaves out. It takes back what the restore has
// already written for that entry: its embedded object, or its share of the length of a queue. Both
// come earlier in a backup than the entry itself.
func dropEntry(tx *store.Tx, k, v []byte) error {
	if id, ok := embeddedObject(k[0], v); ok {
		tx.Delete(table.DataKey(id))
	}
	if k[0] == table.TagChange {
		return countChange(tx, k, -1)
	}
	return nil
}

// putSlots adds the entries of some slots from the backup of another name server to a restored
// store. It returns the generation of the newest versions of that server.
func putSlots(ctx context.Context, st *store.Store, p discovery.KeyPlacement, from *SlotSource) (uint64, error) {
	// 1. Find the deleted buckets. Their content is left out, as in a move. The same pass reads the
	// other server's slot state, and h is the header of its backup.
	deleted := map[cluster.BucketID]bool{}
	// The variable "added" is the other server's slotState.versions: the number that it added to
	// its owner's generation to get the generation in the ids of new versions.
	added := uint64(0)
	h, err := openBackup(from.Open, func(k, v []byte) error {
		if id, _, ok := table.SplitBucketKey(k); ok && k[0] == table.TagSeal {
			seal, err := table.DecodeSeal(v)
			deleted[id] = err == nil && seal.Sealed()
		} else if k[0] == table.TagSlots {
			added = restoredSlots(v, &MovedSlots{}).versions
		}
		return ctx.Err()
	})
	if err != nil {
		return 0, err
	}
	// 2. Copy the names. Store an empty value for each embedded object that they need.
	err = applyBackup(ctx, st, from.Open, func(tx *store.Tx, k, v []byte) error {
		// Leave out the entries of other slots, of tables that are derived from the names, and of
		// deleted buckets.
		n, ok := isInSlots(p, &from.Slots, k, v)
		if !ok || isDerived(k[0]) || deleted[n.bucket] {
			return nil
		}
		// Also leave out the buckets that the restored server knows as deleted.
		if seal, err := getSeal(tx, n.bucket); err != nil || seal.Sealed() {
			return err
		}
		if id, ok := embeddedObject(k[0], v); ok {
			tx.Put(table.DataKey(id), []byte{})
		}
		// Make the keys of garbage entries unique, as keyAtReceiver does in a move.
		if k[0] == table.TagGarbage && len(k) == table.GarbageKeyBytes {
			k = table.AppendServiceID(bytes.Clone(k), h.Service)
		}
		tx.Put(k, v)
		// An entry of a queue of changes counts towards that queue's stored length, so add it.
		if k[0] == table.TagChange {
			return countChange(tx, k, 1)
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	// 3. Replace the empty values by the bytes of the embedded objects.
	return h.Generation + added, applyBackup(ctx, st, from.Open, func(tx *store.Tx, k, v []byte) error {
		if k[0] != table.TagData {
			return nil
		}
		_, needed, err := tx.Get(k)
		if needed {
			tx.Put(k, v)
		}
		return err
	})
}
