package nameserver

import (
	"context"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
)

// For a long request, a gateway sends the headers of the reply before the version exists. One
// header has the id of that version, so the gateway reserves the id first. A reservation need not
// be stored, because no id is ever given out twice, not even by a later owner or after the key has
// moved.

// ReserveVersion implements [cluster.NameServer].
func (s *Server) ReserveVersion(ctx context.Context, bucket cluster.BucketID, key string) (cluster.VersionID, error) {
	if err := checkName(bucket, key); err != nil {
		return cluster.VersionID{}, err
	}
	var id cluster.VersionID
	err := s.viewFor(ctx, func(snap *store.Snapshot) error {
		id = s.nextVersion()
		// The key must be on this server, because another name server can give out equal ids.
		return s.checkKey(snap, bucket, key)
	})
	if err != nil {
		return cluster.VersionID{}, err
	}
	return id, nil
}

// canUseReserved reports whether the reserved id keeps the versions of the key in the order of
// their commits. It must be above all versions of the key, and below all ids that are still to
// come.
func (k *keyEditor) canUseReserved() bool {
	if k.reserved.Generation == 0 { // no id was reserved: the server never gives out ids of generation 0
		return false
	}
	if k.head.Entry != nil && k.head.Entry.Version().Compare(k.reserved) >= 0 {
		return false
	}
	// Draw a new id only to find out where the future ids begin. No version gets that id.
	return k.reserved.Compare(k.s.nextVersion()) < 0
}

// putReserved adds an entry as the current version, under the reserved id.
func (k *keyEditor) putReserved(e *cluster.Entry, encoded []byte) error {
	e.Version = k.reserved
	e.Null = false
	e.Latest = true
	// The last argument says that the entry is not the null version.
	return k.addCurrent(encoded, e.Version, false)
}
