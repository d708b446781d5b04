package account

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// AdoptNewestKey encrypts all secrets with the newest cluster key, and retires the older keys, so
// that no gateway encrypts with them again. If endSessions is set, it also revokes all temporary
// keys. It returns the number of users whose secrets it has encrypted again. It calls progress with
// the number of users checked so far. After an error, call it again.
func (a *Accounts) AdoptNewestKey(ctx context.Context, endSessions bool, progress func(users int)) (changed int64,
	err error) {
	if err := a.sealer.refresh(ctx); err != nil {
		return 0, err
	}
	// A gateway reloads the cluster keys at most once in reloadEvery. Wait until all gateways are
	// ready to reload when they meet a secret under the new key.
	if err := pause.For(ctx, 2*reloadEvery); err != nil {
		return 0, fault.Wrap(fault.Unavailable, err, "account: replace the cluster key")
	}

	// Retire the older keys first, so that nobody stores a new secret under them.
	keys, _ := a.sealer.current()
	newest := keys[len(keys)-1]
	for _, key := range keys[:len(keys)-1] {
		// The mere existence of the record key.retired marks a cluster key as retired.
		err := a.apply(ctx, []cluster.RecordChange{{Name: key.retired, Value: []byte{1}, Expect: cluster.AnyEpoch}})
		if err != nil {
			return 0, err
		}
	}

	// Make a new key for tokens. If endSessions is set, it replaces all older ones. Otherwise it is
	// needed only if the newest token key, k.Keys[0], is still encrypted with an older cluster key.
	// The function returns true to ask for a new token key.
	if err := a.changeTokenKeys(ctx, func(k *tokenKeys, sealer *clusterKey) bool {
		if endSessions {
			k.Keys = nil
		}
		if len(k.Keys) == 0 {
			return endSessions
		}
		// A secret opens with the newest cluster key only if that key has encrypted it. A token key
		// belongs to no access key, hence the empty argument.
		_, isNew := sealer.open(k.Keys[0].Sealed, sessionsName, "")
		return !isNew
	}); err != nil {
		return 0, err
	}
	if err := a.resealTargets(ctx); err != nil {
		return 0, err
	}

	// Encrypt the secrets of the users again.
	isOld := func(u *userRecord, k *keyRecord) bool {
		_, isNew := newest.open(k.SealedSecret, userName(u.ID), k.AccessKey)
		return !isNew
	}
	// Change several users at once, because the name server commits concurrent changes together.
	const atOnce = 16
	var (
		group, working = errgroup.WithContext(ctx)
		resealed       atomic.Int64
		users          int
	)
	group.SetLimit(atOnce)
	err = a.forEach(working, func(u *userRecord) error {
		users++
		if users%1000 == 0 {
			progress(users)
		}
		if !slices.ContainsFunc(u.allKeys(), func(k keyRecord) bool { return isOld(u, &k) }) {
			return nil
		}
		group.Go(func() error {
			_, err := a.change(working, u.ID, cluster.AnyEpoch, a.reseal)
			if errors.Is(err, fault.NotFound) { // the user was deleted meanwhile
				return nil
			}
			resealed.Add(1)
			return err
		})
		return nil
	})
	err = cmp.Or(group.Wait(), err)
	progress(users)
	return resealed.Load(), err
}

// reseal encrypts all secrets of a user again. Secrets that are damaged stay as they are.
func (a *Accounts) reseal(u *userRecord) error {
	for _, keys := range u.keyLists() {
		for i := range *keys {
			k := &(*keys)[i]
			secret, err := a.secretOf(u, *k)
			if errors.Is(err, fault.Corrupt) {
				continue
			}
			if err != nil {
				return err
			}
			u.setSecret(k, secret)
		}
	}
	return nil
}
