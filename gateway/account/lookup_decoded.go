package account

import (
	"context"
	"sync"

	"ostor/internal/cluster"
)

// decodedUsers saves decoding the record of each active user again after every [MaxTTL]. With
// thousands of them, that is a large part of a small request. The record is still read each time,
// and an entry only serves for exactly the same bytes.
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
	maxDecodedBytes = 1 << 10 // of one record
)

// sharedUserOf is userOf for a caller that does not modify the result.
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
	makeRoom(c.m, r.Name, maxDecoded, func(decodedUser) bool { return false })
	c.m[r.Name] = decodedUser{string(r.Value), u}
	return u, nil
}
