package ostor

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"ostor/gateway/account"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/text/parse"
)

// applyRootKey gives FirstUser the key pair of the settings root-user and root-password. If the
// settings name another key than before, the former key is revoked. Keys that an administrator has
// generated stay. It returns the function that creates the default buckets.
func (s *Server) applyRootKey(ctx context.Context, accounts *account.Accounts) (makeBuckets func() error, err error) {
	c := &s.env.Config
	key, err := c.RootKey()
	nothingToDo := key.AccessKey == "" && len(c.DefaultBuckets) == 0
	if err != nil || nothingToDo {
		return func() error { return nil }, err
	}
	// Only warn, because earlier releases accept such a password, and clients may be using it.
	if parse.Unexpanded(key.Secret) {
		s.env.Log.Warn("root-password looks like an unexpanded variable, which everybody can guess")
	}

	// Find or create the user.
	u, err := accounts.FindEmail(ctx, FirstUser)
	made := errors.Is(err, fault.NotFound)
	if made {
		u, err = s.makeFirstUser(ctx, accounts)
	}
	if err != nil {
		return nil, fmt.Errorf("find the first user: %w", err)
	}

	// Set the key, unless the user has it already.
	if isLocked(u, key) {
		s.env.Log.Warn("the key of root-user stays disabled: change root-password, or run ostor key enable")
	} else if key.AccessKey != "" && !hasKey(u, key) {
		err := accounts.SetChosenKey(ctx, u.ID, key)
		if errors.Is(err, fault.Exists) {
			return nil, fmt.Errorf("set the key of the first user: %w; a key that was imported from MinIO works "+
				"without root-user and root-password (MINIO_ROOT_USER and MINIO_ROOT_PASSWORD), so remove them", err)
		}
		if err != nil {
			return nil, fmt.Errorf("set the key of the first user: %w", err)
		}
		// Creating the user has also generated a key. Revoke that key, because nobody knows it.
		if made {
			if err := accounts.RevokeKey(ctx, u.ID, u.Keys[0].AccessKey); err != nil {
				return nil, err
			}
		}
	}
	return func() error {
		err := c.MakeBuckets(ctx, s.topology, u.ID)
		if errors.Is(err, fault.NoSpace) {
			s.env.Log.Warn("the storage is full: a later start makes the default buckets", logkey.Error, err)
			return nil
		}
		return err
	}, nil
}

// isLocked reports whether u has the key pair key, and the operator has disabled it. The key may
// have leaked, so a restart must not enable it again.
func isLocked(u account.User, key account.NewKey) bool {
	return slices.ContainsFunc(u.Keys, func(k account.KeyPair) bool {
		return k.AccessKey == key.AccessKey && k.Secret == key.Secret && k.Locked
	})
}

// hasKey reports whether u has the key pair key, and that pair is active.
func hasKey(u account.User, key account.NewKey) bool {
	for _, k := range u.Keys {
		if k.AccessKey == key.AccessKey && k.Secret == key.Secret && !k.Inactive {
			return true
		}
	}
	return false
}
