package store

import (
	"context"

	"ostor/fsbackend/btree"
)

// Diff receives the differences between a checkpoint and an earlier checkpoint: see btree.Diff.
type Diff = btree.Diff

// Checkpointed returns the number of the newest checkpoint that the snapshot is based on. The
// numbers grow with each checkpoint, even when the owner changes. Only a rebuilt store (Adopt)
// counts anew. A snapshot that was taken after the store was closed has the number 0.
func (sn *Snapshot) Checkpointed() uint64 {
	if sn.tree == nil {
		return 0
	}
	return uint64(sn.tree.snap.Root().TxID)
}

// Diff compares the keys in [from, to) of the snapshot's checkpoint ([Snapshot.Checkpointed]) with
// those of the checkpoint with the number since, which must be an earlier state of this store. With
// since = 0 every entry is new. Changes that the snapshot's checkpoint does not have yet are left
// out. The cost depends on what has changed: see btree.Snapshot.Diff.
//
// It returns fault.NoSpace when a full file system has left the checkpoint incomplete. The store
// knows that only after a call of [Store.Checkpoint].
func (sn *Snapshot) Diff(ctx context.Context, since uint64, from, to []byte, d Diff) error {
	if sn.tree == nil {
		return errClosed
	}
	if sn.tree.ahead {
		return errAhead
	}
	return sn.tree.snap.Diff(ctx, btree.TxID(since), from, to, d)
}
