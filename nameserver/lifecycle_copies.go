package nameserver

import (
	"ostor/internal/cluster"
	"ostor/nameserver/internal/table"
)

// Lifecycle rules leave a version alone until replication has copied it (S3 User Guide, "S3
// Lifecycle and S3 Replication"). The rules apply in the first pass after the copy is complete.

// replicates reports whether the bucket has a replication configuration.
func (w *lifecycleWalk) replicates() bool {
	return cluster.GetAttribute(w.bucket.Attrs, cluster.AttrReplication) != nil
}

// lacksCopy reports whether the replication status of a version says that a destination does not
// have it. FAILED counts only while the bucket has a replication configuration. When that is
// deleted, gateways clear the status PENDING, but FAILED stays for ever.
func (w *lifecycleWalk) lacksCopy(e *cluster.Entry) bool {
	return cluster.CopyPending(e.Attrs) || (cluster.CopyFailed(e.Attrs) && w.replicates())
}

// unsentChanges knows which versions of a key have changes in the queue of replication. The status
// of a version is not enough: it shows neither a waiting delete marker, nor new tags and locks of a
// version that was copied already.
type unsentChanges struct {
	// from is where the changes will be read. It is nil once they have been read, and for a bucket
	// without replication.
	from   reader
	prefix []byte
	of     map[cluster.VersionID]bool // the versions that have a change waiting for replication
	all    bool                       // the changes are too many or damaged, so every version may have one
}

// unsent returns the changes of a key that wait for replication. They are read lazily, only when a
// rule applies to a version.
func (w *lifecycleWalk) unsent(r reader, key string) unsentChanges {
	if !w.replicates() {
		return unsentChanges{}
	}
	return unsentChanges{from: r, prefix: table.ChangePrefix(w.bucket.ID, key, cluster.QueueReplication)}
}

// has reports whether a version may have a change that waits for replication. The first call reads
// the queue.
func (u *unsentChanges) has(v cluster.VersionID) bool {
	// u.from is nil once the queue has been read. If it could not be read completely, every version
	// counts as having a change.
	if u.from != nil {
		u.all = !u.read()
		u.from = nil
	}
	return u.all || u.of[v]
}

// read fills u.of from the queue, and reports whether it could read all changes.
func (u *unsentChanges) read() bool {
	it := u.from.Iter(u.prefix, table.Successor(u.prefix))
	defer it.Close()
	u.of = map[cluster.VersionID]bool{}
	for n := 0; it.Next(); n++ {
		c, err := decodeChange(it.Key(), it.Value())
		if err != nil || n == cluster.MaxTakenChanges {
			return false
		}
		u.of[c.Version] = true
	}
	return it.Err() == nil
}
