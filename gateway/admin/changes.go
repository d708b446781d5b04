package admin

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"ostor/discovery"
	"ostor/gateway/account"
	"ostor/gateway/audit"
	"ostor/gateway/internal/footprint"
	"ostor/gateway/limits"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/iam/adminpolicy"
	"ostor/internal/settings"
)

// Every change of the management API goes through [Manager.change], which records it in the audit
// log.

type callerKey struct{}

// WithCaller returns a context that tells the audit log who sends the requests. The fields Via,
// Address and User of e identify the caller.
func WithCaller(ctx context.Context, e audit.Entry) context.Context {
	return context.WithValue(ctx, callerKey{}, e)
}

// stateFunc returns the current state of what a change affects, without secrets. The audit log
// records that state before and after the change.
type stateFunc func(ctx context.Context) (any, error)

// trackedState is what a stateFunc returns for a thing whose changes the audit log records part by
// part. A later search uses these records to find the changes of a stolen key that are still in
// effect.
type trackedState struct {
	value any             // shown in the audit log as the state before or after the change
	print footprint.Print // the digests from which the effects of the change are computed
}

// valueOf returns what the audit log shows of the result of a stateFunc.
func valueOf(found any) any {
	if s, ok := found.(trackedState); ok {
		return s.value
	}
	return found
}

// printOf returns the digests in the result of a stateFunc, or nil if it is no trackedState.
func printOf(found any) footprint.Print {
	s, _ := found.(trackedState)
	return s.print
}

// stateTimeout bounds the time for reading the state after a change.
const stateTimeout = 5 * time.Second

// change calls do, and writes one entry to the audit log before the call and one after it. The
// second entry has the states that readState returns before and after the call.
func (m *Manager) change(ctx context.Context, action, subject string, readState stateFunc, do func() error) error {
	if m.Audit == nil {
		return do()
	}
	// The context has an entry that says who the caller is.
	e, _ := ctx.Value(callerKey{}).(audit.Entry)
	e.Action = action
	e.Subject = subject
	change, err := m.Audit.Start(ctx, e)
	if err != nil {
		return err
	}

	// The change goes ahead if its subject is missing or damaged, because the change may create or
	// repair the subject.
	before, err := readState(ctx)
	if err != nil {
		before = nil
		if !isMissing(err) && !errors.Is(err, fault.Corrupt) {
			change.End(nil, nil, err)
			return err
		}
	}

	err = do()

	// Read the new state even if the client has disconnected.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stateTimeout)
	defer cancel()
	after, readErr := readState(ctx)
	if readErr != nil {
		after = nil
	}
	// The effects are the parts whose digests differ between the two states.
	change.Effects = footprint.Effects(printOf(before), printOf(after))
	// If the new state cannot be read, record that the effects of the change are unknown.
	if readErr != nil && !isMissing(readErr) {
		change.Effects = []footprint.Effect{{Spot: footprint.Thing{Kind: footprint.Unknown}.Whole()}}
	}
	change.End(valueOf(before), valueOf(after), err)
	return err
}

// userState returns the function that reads a user for the audit log.
func (m *Manager) userState(id cluster.UserID) stateFunc {
	return func(ctx context.Context) (any, error) {
		u, err := m.Accounts.Describe(ctx, id)
		if err != nil {
			return nil, err
		}
		const anyAccount, withSecrets = 0, false // a user is found without the id of their account
		_, digests, err := m.Accounts.Footprint(ctx, anyAccount, id)
		return trackedState{userOf(&u, withSecrets), digests}, err
	}
}

// userStateByEmail is like userState, but finds the user by address. It is for the creation of a
// user, whose id is not known beforehand.
func (m *Manager) userStateByEmail(email string) stateFunc {
	return func(ctx context.Context) (any, error) {
		id, err := m.Accounts.FindEmailID(ctx, email)
		if err != nil {
			return nil, err
		}
		return m.userState(id)(ctx)
	}
}

// CreateUser makes a user with a key, and returns the user with the secret.
func (m *Manager) CreateUser(ctx context.Context, n *NewUser) (u account.User, err error) {
	if err := m.permitNewUser(ctx, n); err != nil {
		return u, err
	}
	err = m.change(ctx, "create-user", n.Email, m.userStateByEmail(n.Email), func() (err error) {
		o := account.CreateOptions{Email: n.Email, System: n.System, Disabled: n.Disabled, Policy: n.Policy,
			Groups: n.Groups, Roles: n.Roles, Keys: newKeys(n.Keys)}
		if n.Owner != "" {
			o.Owner, err = userID(n.Owner)
			if err != nil {
				return err
			}
		}
		u, err = m.Accounts.Create(ctx, o)
		return err
	})
	return u, err
}

// changeUser authorizes a change of an existing user, and makes it with an entry in the audit log.
// action is the id of the operation. The rights are checked again here, because a request of the
// older API is admitted for any of several operations.
func (m *Manager) changeUser(ctx context.Context, action string, id cluster.UserID, do func() error) error {
	if err := m.permitOne(ctx, m.aboutUser(id), actionsOf[action]); err != nil {
		return err
	}
	return m.change(ctx, action, id.String(), m.userState(id), do)
}

// ChangeUser changes a user. expect is the epoch that the change is based on, or AnyEpoch.
func (m *Manager) ChangeUser(ctx context.Context, id cluster.UserID, expect cluster.Epoch, c *UserChange) (
	u account.User, err error) {
	if err := m.permitUserChange(ctx, id, c); err != nil {
		return u, err
	}
	err = m.changeUser(ctx, "change-user", id, func() (err error) {
		u, err = m.Accounts.Change(ctx, id, expect, account.Change{Disabled: c.Disabled, Limits: c.Limits,
			Policy: c.Policy, Groups: c.Groups, Trusts: c.Trusts, Roles: c.Roles})
		return err
	})
	return u, err
}

// changeGroup calls do, and records the change of the operator group in the audit log.
func (m *Manager) changeGroup(ctx context.Context, action, name string, do func() error) error {
	return m.change(ctx, action, name, m.groupState(name), do)
}

// groupState returns the function that reads an operator group for the audit log.
func (m *Manager) groupState(name string) stateFunc {
	return func(ctx context.Context) (any, error) {
		g, err := m.Accounts.Group(ctx, name)
		if err != nil {
			return nil, err
		}
		thing := footprint.Thing{Kind: footprint.OperatorGroup, Name: name}
		return trackedState{g, footprint.Of(thing, []any{g.Policy})}, nil
	}
}

// PutGroup makes a group or changes its policy.
func (m *Manager) PutGroup(ctx context.Context, name string, expect cluster.Epoch, policy json.RawMessage) (
	g account.Group, err error) {
	err = m.changeGroup(ctx, "put-group", name, func() (err error) {
		g, err = m.Accounts.PutGroup(ctx, name, expect, policy)
		return err
	})
	return g, err
}

// DeleteGroup deletes a group without users.
func (m *Manager) DeleteGroup(ctx context.Context, name string) error {
	return m.changeGroup(ctx, "delete-group", name, func() error { return m.Accounts.DeleteGroup(ctx, name) })
}

// DeleteUser deletes a user, or an account without buckets and users.
func (m *Manager) DeleteUser(ctx context.Context, id cluster.UserID) error {
	return m.changeUser(ctx, "delete-user", id, func() error { return m.deleteUser(ctx, id) })
}

// AddKey makes a key and returns it with its secret.
func (m *Manager) AddKey(ctx context.Context, id cluster.UserID, n *NewKey) (k Key, err error) {
	err = m.changeUser(ctx, "create-key", id, func() error {
		made, err := m.Accounts.AddKey(ctx, id, n.options())
		const withSecret = true
		k = keyOf(&made, withSecret)
		return err
	})
	return k, err
}

// ReplaceKey gives an access key another secret key and expiry. It does nothing if the key has both
// already.
func (m *Manager) ReplaceKey(ctx context.Context, id cluster.UserID, n *NewKey) error {
	if same, err := m.Accounts.HasKey(ctx, id, n.options()); same || err != nil {
		return err
	}
	return m.changeUser(ctx, "replace-key", id, func() error { return m.Accounts.ReplaceKey(ctx, id, n.options()) })
}

// DeleteKey revokes a key.
func (m *Manager) DeleteKey(ctx context.Context, id cluster.UserID, accessKey string) error {
	return m.changeUser(ctx, "delete-key", id, func() error { return m.Accounts.RevokeKey(ctx, id, accessKey) })
}

// AddAccount adds a key set with its keys to a user, and returns it with the secrets.
func (m *Manager) AddAccount(ctx context.Context, id cluster.UserID, n *NewAccount) (a Account, err error) {
	err = m.changeUser(ctx, "create-account", id, func() error {
		made, err := m.Accounts.AddKeySet(ctx, id, account.NewKeySet{Name: n.Name, Disabled: n.Disabled,
			Policy: n.Policy, Keys: newKeys(n.Keys)})
		const withSecrets = true
		a = accountOf(&made, withSecrets)
		return err
	})
	return a, err
}

// Account returns a key set of a user. The API calls key sets accounts.
func (m *Manager) Account(ctx context.Context, id cluster.UserID, name string) (Account, error) {
	u, err := m.read(ctx, id)
	if err != nil {
		return Account{}, err
	}
	for i := range u.Accounts {
		if u.Accounts[i].Name == name {
			return accountOf(&u.Accounts[i], m.Secrets()), nil
		}
	}
	return Account{}, fault.New(fault.NotFound, "user %s has no account %q", id, name)
}

// ChangeAccount changes a key set, which the API calls an account, and returns it.
func (m *Manager) ChangeAccount(ctx context.Context, id cluster.UserID, name string, c *AccountChange) (
	Account, error) {
	if err := m.permit(ctx, m.aboutUser(id), c.action()); err != nil {
		return Account{}, err
	}
	err := m.changeUser(ctx, "change-account", id, func() error {
		return m.Accounts.ChangeKeySet(ctx, id, name, account.KeySetChange{Disabled: c.Disabled, Policy: c.Policy})
	})
	if err != nil {
		return Account{}, err
	}
	return m.Account(ctx, id, name)
}

// DeleteAccount deletes a key set, which the API calls an account, with its keys.
func (m *Manager) DeleteAccount(ctx context.Context, id cluster.UserID, name string) error {
	return m.changeUser(ctx, "delete-account", id, func() error { return m.Accounts.DeleteKeySet(ctx, id, name) })
}

// ChangeDefaults changes the limits of users and buckets that have none of their own.
func (m *Manager) ChangeDefaults(ctx context.Context, expect cluster.Epoch, c *DefaultsChange) (
	d limits.Defaults, epoch cluster.Epoch, err error) {
	if err := m.permit(ctx, aboutStore, adminpolicy.SetDefaultLimits); err != nil {
		return d, epoch, err
	}
	const noSubject = ""
	err = m.change(ctx, "change-defaults", noSubject, m.defaultsState, func() (err error) {
		d, epoch, err = m.Accounts.ChangeDefaults(ctx, expect, c.User, c.Bucket)
		return err
	})
	return d, epoch, err
}

// defaultsState reads the default limits for the audit log.
func (m *Manager) defaultsState(ctx context.Context) (any, error) {
	d, _, err := m.Accounts.Defaults(ctx)
	return trackedState{d, footprint.Of(footprint.Thing{Kind: footprint.Defaults}, []any{d})}, err
}

// DeleteTraffic deletes the traffic counters of the period with this name.
func (m *Manager) DeleteTraffic(ctx context.Context, name string) error {
	noState := func(context.Context) (any, error) { return nil, nil }
	return m.change(ctx, "delete-traffic", name, noState, func() error { return m.Traffic.Delete(name) })
}

// ChangeSettings changes settings of the cluster.
func (m *Manager) ChangeSettings(ctx context.Context, changes ...discovery.Setting) error {
	var names []string
	for _, c := range changes {
		names = append(names, c.Key)
	}
	const noSubject = ""
	return m.change(ctx, "change-settings", noSubject, m.settingsState(names...), func() error {
		_, err := m.Settings.PutSettings(changes...)
		return err
	})
}

// settingsState returns the function that reads the named settings for the audit log.
func (m *Manager) settingsState(names ...string) stateFunc {
	return func(context.Context) (any, error) {
		s, err := m.Settings.LoadSettings()
		values := map[string]string{}
		digests := footprint.Print{}

		// Besides its own settings, the cluster has values for the settings of its hosts.
		all := s.All()
		for _, row := range settings.Where((*settings.Setting).IsShared) {
			all = append(all, discovery.Setting{Key: row.Name, Value: row.Shown(s.ForHosts()[row.Name])})
		}
		for _, setting := range all {
			if slices.Contains(names, setting.Key) {
				values[setting.Key] = setting.Value
				digests.Add(footprint.Thing{Kind: footprint.Setting, Name: setting.Key}.Whole(), setting.Value)
			}
		}
		return trackedState{values, digests}, err
	}
}

// bucketState returns the function that reads a bucket for the audit log.
func (m *Manager) bucketState(name string) stateFunc {
	return func(ctx context.Context) (any, error) {
		b, err := m.readBucket(ctx, name)
		if err != nil {
			return nil, err
		}
		shown, err := bucketOf(&b)
		return trackedState{shown, footprint.OfBucket(&b)}, err
	}
}
