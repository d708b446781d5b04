package nameserver

import (
	"bytes"
	"context"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/backupfile"
	"ostor/nameserver/internal/table"
)

var _ cluster.ItemRestorer = (*Server)(nil)

// RestoreItem implements [cluster.ItemRestorer].
func (s *Server) RestoreItem(ctx context.Context, item cluster.CutItem) error {
	it, err := DecodeItem(item.Key, item.Value)
	if err == nil {
		it.Data = bytes.Clone(item.Data)
		err = checkItem(it)
	}
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "restore an item")
	}

	// The item keeps its id, so the ids of future versions must be higher.
	if err := s.raiseAbove(ctx, it.Entry.Version); err != nil {
		return err
	}
	if it.Kind == ItemChange {
		return s.restoreChange(ctx, it, item)
	}
	// An imported version has a second id, from its original store. Keep that one free too.
	if err := s.raiseVersions(ctx, &it.Entry); err != nil {
		return err
	}
	e := &it.Entry
	// Give an embedded object a new id. If the item is restored as a copy, the original may still
	// have the old id.
	if e.Content.Embedded() {
		e.Content.Object = cluster.NewObjectID()
	}
	encoded := table.EncodeHead(e)
	var used []*guardItem

	// Store the content, and insert the version among the others by its id.
	err = s.store.Update(ctx, func(tx *store.Tx) error {
		k, err := s.editKey(tx, it.In, e.Key)
		if err != nil {
			return err
		}
		if err := k.checkFree(e); err != nil {
			return err
		}
		used, err = s.putContent(tx, it.In, e, it.Data, it.Parts)
		if err != nil {
			return err
		}
		err = k.insert(e, encoded)
		s.publish(tx, cluster.FeedCreated, it.In, e)
		return err
	})
	if err == nil {
		s.guards.remove(used...)
	}
	return err
}

// checkItem validates an item for RestoreItem. It sets the offsets of the parts, and sorts the
// attributes.
func checkItem(it *Item) (err error) {
	e := &it.Entry
	if err := checkName(it.In, e.Key); err != nil {
		return err
	}
	// A restored id may have up to twice the generation cluster.MaxVersionGeneration, because
	// imports can raise generations to just above that constant. Running uploads cannot be
	// restored.
	if e.Version.IsZero() || e.Version.Generation > 2*cluster.MaxVersionGeneration || it.Kind == ItemUpload {
		return fault.New(fault.Invalid, "%q has no valid version id", e.Key)
	}
	// A queued change has no content or metadata to check.
	if it.Kind == ItemChange {
		return nil
	}
	// An object has either parts, or embedded bytes in it.Data, or at most one link. Embedded bytes
	// need no check beyond contentFitsEntry.
	switch {
	case !contentFitsEntry(it):
		err = fault.New(fault.Invalid, "the content of %q does not fit its entry", e.Key)
	case e.PartCount > 0:
		it.Parts, err = placeParts(e, it.Parts)
	case len(it.Data) == 0:
		err = checkContent(e.Size, e.Content, cluster.MaxPutBytes)
	}
	if err != nil {
		return err
	}
	return checkMetadata(e)
}

// contentFitsEntry reports whether an item has the parts and the embedded bytes that its entry
// announces.
func contentFitsEntry(it *Item) bool {
	e := &it.Entry
	if int(e.PartCount) != len(it.Parts) {
		return false
	}
	size := int64(len(it.Data))
	if !e.Content.Embedded() {
		return size == 0
	}
	return size > 0 && size <= cluster.MaxEmbeddedBytes && size == e.StoredSize()
}

// checkFree returns fault.Exists if the key has a version that clients know by the id of e, or a
// part table with the id of e's table.
func (k *keyEditor) checkFree(e *cluster.Entry) error {
	// Look for a version with the same id and, if e is the null version, for another null version.
	found, _, err := k.find(e.Version, false)
	if err == nil && found == nil && e.Null {
		found, _, err = k.find(cluster.VersionID{}, true)
	}
	if err != nil {
		return err
	}
	if found != nil {
		return fault.New(fault.Exists, "%q has this version", k.key)
	}
	if e.PartCount > 0 {
		free, err := isEmpty(k.tx, table.TablePrefix(k.bucket, k.key, e.Table))
		if err != nil {
			return err
		}
		if !free {
			return fault.New(fault.Exists, "%q has a table of parts with this id", k.key)
		}
	}
	// Clients know an imported version by the id that it had in its original store.
	if from, _ := cluster.ImportOf(e.Attrs); from.ID != "" {
		return k.checkNewImport(from.ID)
	}
	return nil
}

// restoreChange puts a saved change back into its queue, unless it is there already.
func (s *Server) restoreChange(ctx context.Context, it *Item, item cluster.CutItem) error {
	k, err := storeKeyOf(item.Key)
	if err != nil {
		return err
	}
	// The item's value begins with the value of the store entry.
	v, _, _ := backupfile.CutBytes(bytes.Clone(item.Value))
	return s.store.Update(ctx, func(tx *store.Tx) error {
		if err := s.checkKey(tx, it.In, it.Entry.Key); err != nil {
			return err
		}
		if _, found, err := tx.Get(k); err != nil || found {
			return err
		}
		tx.Put(k, v)
		return countChange(tx, k, 1)
	})
}
