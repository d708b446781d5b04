package nameserver

import (
	"ostor/internal/cluster"
	"ostor/nameserver/internal/table"
)

// Lifecycle rules leave a version alone until replication has copied it (S3 User Guide, "S3
// Lifecycle and S3 Replication"). The first pass after that applies them.

// replicates reports whether the bucket has a replication configuration.
func (w *lifecycleWalk) replicates() bool {
	return cluster.GetAttribute(w.bucket.Attrs, cluster.AttrReplication) != nil
}

// lacksCopy reports whether the status of a version says that a destination does not have it.
// Gateways end PENDING when the configuration is deleted, but nobody comes back to FAILED.
func (w *lifecycleWalk) lacksCopy(e *cluster.Entry) bool {
	return cluster.CopyPending(e.Attrs) || cluster.CopyFailed(e.Attrs) && w.replicates()
}

// unsentChanges knows which versions of a key have changes in the queue of replication. No status
// shows a waiting delete marker, or the new tags and locks of a version that has its copies.
type unsentChanges struct {
	from   reader // nil: there are none, or they have been read
	prefix []byte
	of     map[cluster.VersionID]bool
	all    bool // they are too many or damaged, so every version may have one
}

// unsent returns the waiting changes of a key. They are read when a rule applies to a version.
func (w *lifecycleWalk) unsent(r reader, key string) unsentChanges {
	if !w.replicates() {
		return unsentChanges{}
	}
	return unsentChanges{from: r, prefix: table.ChangePrefix(w.bucket.ID, key, cluster.QueueReplication)}
}

func (u *unsentChanges) has(v cluster.VersionID) bool {
	if u.from != nil {
		u.all = !u.read()
		u.from = nil
	}
	return u.all || u.of[v]
}

// read reports whether it has read all changes.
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
