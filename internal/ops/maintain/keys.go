package maintain

import (
	"context"
	"fmt"

	"ostor/discovery"
	"ostor/gateway/account"
	"ostor/gateway/audit"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/ops/clusterkey"
)

// Keys changes the cluster key, and records the change in the audit log.
type Keys struct {
	Store  clusterkey.Store
	Audit  *audit.Log
	Caller audit.Entry // says who asks for the change, for the audit log
}

// WithAccounts calls fn with the accounts of a running volume.
type WithAccounts func(volume cluster.ServiceID, fn func(*account.Accounts) error) error

// Rotate adds a cluster key while the cluster runs, and encrypts all secrets of all volumes with
// it. With endSessions, all temporary keys become invalid. After an error, call Rotate again.
func (k Keys) Rotate(ctx context.Context, with WithAccounts, endSessions bool, progress func(string)) (err error) {
	volumes, err := discovery.Volumes(k.Store.FS)
	if err != nil {
		return err
	}
	if _, err := k.Store.Load(); err != nil {
		return err
	}
	k.Caller.Action = "rotate-cluster-key"
	end, err := k.Audit.Begin(ctx, k.Caller)
	if err != nil {
		return err
	}
	// The audit entry records no state from before or after the change.
	defer func() { end(nil, nil, err) }()

	if err := k.Store.Add(); err != nil {
		return err
	}
	changed := int64(0)
	for _, id := range volumes {
		err := with(id, func(accounts *account.Accounts) error {
			n, err := accounts.AdoptNewestKey(ctx, endSessions, func(users int) {
				progress(fmt.Sprintf("volume %s: checked %d users", id, users))
			})
			changed += n
			return err
		})
		if err != nil {
			return fmt.Errorf("volume %s: %w", id, err)
		}
	}
	// If the cluster keys are in local files instead of on the mount, Add creates no key. If no
	// user's secret had to be encrypted again either, the administrator has not provided a new key.
	if changed == 0 && k.Store.Local != "" {
		return fault.New(fault.Invalid, "the newest key is in use already: first copy a new one, 32 random bytes, to "+
			"%s-N on all hosts, with the next free number N", k.Store.Local)
	}
	progress(fmt.Sprintf("encrypted the secret keys of %d users again", changed))
	return nil
}

// WithNames starts the stopped name servers of a volume, calls fn with them, and stops them again.
type WithNames func(fn func(cluster.Topology) error) error

// ReplaceLost makes a new cluster key for a volume whose key is lost. Nobody can read the secrets
// that the lost key encrypted, so their users get new key pairs. ReplaceLost returns these users,
// even together with an error. After an interruption, the next call continues with the same key.
func (k Keys) ReplaceLost(ctx context.Context, with WithNames) (changed []account.User, err error) {
	err = k.Store.ReplaceLost(func(keys [][]byte) error {
		return with(func(t cluster.Topology) (err error) {
			changed, err = k.replaceUserKeys(ctx, t, keys)
			return err
		})
	})
	return changed, err
}

// replaceUserKeys gives new key pairs to the users whose secrets none of the cluster keys can
// decrypt.
func (k Keys) replaceUserKeys(ctx context.Context, t cluster.Topology, keys [][]byte) ([]account.User, error) {
	accounts, err := account.New(account.Options{Topology: t, Keys: func() ([][]byte, error) { return keys, nil }})
	if err != nil {
		return nil, err
	}
	// The audit entry is begun before the change, and completed by the function "end" afterwards.
	k.Caller.Action = "replace-keys"
	end, err := k.Audit.Begin(ctx, k.Caller)
	if err != nil {
		return nil, err
	}
	changed, err := accounts.ReplaceLostKeys(ctx)
	users := []string{}
	for i := range changed {
		users = append(users, changed[i].ID.String())
	}
	// The audit entry lists the users who have got new keys.
	end(nil, map[string]any{"users": users}, err)
	return changed, err
}
