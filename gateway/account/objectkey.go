package account

import (
	"context"
	"slices"
	"time"

	"ostor/internal/fault"
)

// ObjectKeyID identifies a key that encrypts the keys of objects with SSE-S3.
type ObjectKeyID [8]byte

// ObjectKey returns the newest key for encrypting the keys of objects, and its id. One such key is
// derived from each cluster key (FORMAT.md, "Encryption of objects").
func (a *Accounts) ObjectKey() (ObjectKeyID, []byte) {
	k := a.sealer.newest()
	return k.id, k.objects
}

// ObjectKeyOf returns the key that ObjectKey once returned with this id. It returns fault.Corrupt
// when the cluster key from which it is derived is missing.
func (a *Accounts) ObjectKeyOf(ctx context.Context, id ObjectKeyID) ([]byte, error) {
	for reloaded := false; ; reloaded = true {
		keys, loaded := a.sealer.current()
		if i := slices.IndexFunc(keys, func(k *clusterKey) bool { return k.id == id }); i >= 0 {
			return keys[i].objects, nil
		}
		// The cluster key may be new. Reload the keys once, unless they were loaded a moment ago.
		if reloaded || time.Since(loaded) < reloadEvery {
			return nil, fault.New(fault.Corrupt, "account: the cluster key %x, which encrypts the object, is missing: "+
				"restore control/cluster.key* from a copy", id)
		}
		if err := a.sealer.refresh(ctx); err != nil {
			return nil, err
		}
	}
}
