package nameserver

import (
	"context"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
)

// A gateway sends the headers of a long request before the version exists, and one of them has the
// id of that version. So it reserves the id first. Nothing is stored for a reservation, because no
// id is ever given out twice, also not by a later owner or after the key has moved.

// ReserveVersion implements [cluster.NameServer].
func (s *Server) ReserveVersion(ctx context.Context, bucket cluster.BucketID, key string) (cluster.VersionID, error) {
	if err := checkName(bucket, key); err != nil {
		return cluster.VersionID{}, err
	}
	var id cluster.VersionID
	err := s.viewFor(ctx, func(snap *store.Snapshot) error {
		id = s.nextVersion()
		return s.checkKey(snap, bucket, key) // the ids of another name server can equal ours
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
	if k.reserved.Generation == 0 { // there is none; only imported versions have this generation
		return false
	}
	if k.head.Entry != nil && k.head.Entry.Version().Compare(k.reserved) >= 0 {
		return false
	}
	return k.reserved.Compare(k.s.nextVersion()) < 0
}

// putReserved is putCurrent for a version that gets the reserved id.
func (k *keyEditor) putReserved(e *cluster.Entry, encoded []byte) error {
	e.Version = k.reserved
	e.Null = false
	e.Latest = true
	return k.addCurrent(encoded, e.Version, false)
}
