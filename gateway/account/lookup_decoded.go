package account

import (
	"context"
	"sync"

	"ostor/internal/cluster"
)

// decodedUsers caches decoded user records, so that the record of an active user is not decoded
// again after every [MaxTTL]. With thousands of active users, decoding would be a large part of the
// cost of a small request. The record is still read each time, and an entry is used only if the
// bytes are exactly the same.
type decodedUsers struct {
	mu sync.Mutex
	m  map[string]decodedUser // by the name of the record
}

type decodedUser struct {
	value string
	user  *userRecord
}

const (
	maxDecoded      = 16384
	maxDecodedBytes = 1 << 10 // larger records are not cached
)

// sharedUserOf is like userOf, but may return a cached record, which the caller must not modify.
func (a *Accounts) sharedUserOf(ctx context.Context, r cluster.Record) (*userRecord, error) {
	c := &a.decoded
	c.mu.Lock()
	known, ok := c.m[r.Name]
	c.mu.Unlock()
	if ok && known.user.epoch == r.Epoch && known.value == string(r.Value) {
		return known.user, nil
	}
	u, err := a.userOf(ctx, r)
	if err != nil || len(r.Value) > maxDecodedBytes {
		return u, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.m == nil {
		c.m = map[string]decodedUser{}
	}
	neverOutdated := func(decodedUser) bool { return false }
	makeRoom(c.m, r.Name, maxDecoded, neverOutdated)
	c.m[r.Name] = decodedUser{string(r.Value), u}
	return u, nil
}
