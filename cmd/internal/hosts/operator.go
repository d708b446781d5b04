package hosts

import (
	"context"
	"errors"
	"slices"

	"ostor"
	"ostor/daemon"
	"ostor/gateway/account"
	"ostor/internal/fault"
)

// Operator is a system account, which opens the operator's pages of the console.
type Operator struct {
	Email     string `json:"email"`
	AccessKey string `json:"access_key"`
	SecretKey string `json:"secret_key"`
}

// withAccounts calls use with the accounts of the store. It retries until the name servers answer,
// because they may not have found their partners yet.
func (s *Setup) withAccounts(ctx context.Context, use func(*account.Accounts) error) (err error) {
	v, err := daemon.GatewayVolume(s.fs, s.Settings.Volume)
	if err != nil {
		return err
	}
	c := s.Settings
	c.Log = "error"
	c.Volume = v.ID.String()
	running, err := daemon.FindRunning(c, s.Dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, running.Close()) }()
	accounts, err := running.Accounts()
	if err != nil {
		return err
	}
	return await(ctx, func() error {
		// Read one user without its secrets, to see that the name servers answer. Then read the
		// user with its secrets, to see that the cluster key decrypts them.
		const fromStart, limit = 0, 1
		const withoutSecrets, withSecrets = false, true
		if _, _, err := accounts.Page(ctx, fromStart, limit, withoutSecrets); err != nil {
			return err
		}
		if _, _, err := accounts.Page(ctx, fromStart, limit, withSecrets); err != nil &&
			!errors.Is(err, fault.Unavailable) {
			return refuse("this host cannot open the store's secrets (%v): give it the same files for cluster-key as "+
				"the other hosts", err)
		}
		return use(accounts)
	})
}

// checkKey checks that this host's cluster key decrypts the store's secrets. With a wrong key, its
// gateway would encrypt new secrets that no other host can read.
func (s *Setup) checkKey(ctx context.Context) error {
	return s.withAccounts(ctx, func(*account.Accounts) error { return nil })
}

// findOperator sets s.Operator to a system account that works. It may create that account.
func (s *Setup) findOperator(ctx context.Context) error {
	var u account.User
	if err := s.withAccounts(ctx, func(accounts *account.Accounts) (err error) {
		u, err = s.operatorIn(ctx, accounts)
		return err
	}); err != nil {
		return err
	}
	at := slices.IndexFunc(u.Keys, func(k account.KeyPair) bool { return !k.Inactive })
	if !isOperator(u) || at < 0 {
		s.note("The store has no operator's account that works. To make one: ostor account create EMAIL --system")
		return nil
	}
	s.Operator = &Operator{u.Email, u.Keys[at].AccessKey, u.Keys[at].Secret}
	return nil
}

// isOperator reports whether u is an enabled system account that no role restricts.
func isOperator(u account.User) bool { return u.System && len(u.Roles) == 0 && !u.Disabled }

// operatorIn returns the first account of ostor serve, or another system account. It creates the
// first account if there is neither.
func (s *Setup) operatorIn(ctx context.Context, accounts *account.Accounts) (account.User, error) {
	first, findErr := accounts.FindEmail(ctx, ostor.FirstUser)
	// Return if the lookup has failed for another reason than a missing account, or if the first
	// account is an operator.
	if unlessMissing(findErr) != nil || isOperator(first) {
		return first, findErr
	}
	all, err := accounts.List(ctx)
	if err != nil {
		return first, err
	}
	if at := slices.IndexFunc(all, isOperator); at >= 0 {
		return all[at], nil
	}
	// If the first account exists but is no operator, somebody has taken its rights on purpose.
	// Leave it so.
	if findErr == nil {
		return first, nil
	}
	o := account.CreateOptions{Email: ostor.FirstUser, System: true}
	// Use the root keys from the settings, if any. checkSettings has already reported an error in
	// them.
	if key, _ := s.Settings.RootKey(); key.AccessKey != "" {
		o.Keys = []account.NewKey{key}
	}
	u, err := accounts.Create(ctx, o)
	if errors.Is(err, fault.Exists) {
		// Turn the error into a refusal, so that await does not retry it.
		return u, refuse("%v", err)
	}
	return u, err
}
