package admin

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"

	"ostor/gateway/account"
	"ostor/gateway/audit"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/iam"
	"ostor/internal/iam/adminpolicy"
)

type rightsKey struct{}

// WithRights returns a context whose requests are authorized by the policies and roles of an
// administrator. A context without rights may do everything, like a command that runs on a host
// with the mount.
func WithRights(ctx context.Context, c adminpolicy.Caller) context.Context {
	if adminpolicy.IsUnlimited(c.Credential) {
		return ctx
	}
	return context.WithValue(ctx, rightsKey{}, c)
}

// limitedCaller returns the administrator that WithRights has stored. limited is false if the
// caller may do everything.
func limitedCaller(ctx context.Context) (c adminpolicy.Caller, limited bool) {
	c, limited = ctx.Value(rightsKey{}).(adminpolicy.Caller)
	return c, limited
}

// IsRefusal reports whether an error says that an administrator is not allowed an action.
func IsRefusal(err error) bool {
	_, is := errors.AsType[*adminpolicy.Refusal](err)
	return is
}

// permit returns an error unless the caller may do all of the actions to the subject.
func (m *Manager) permit(ctx context.Context, about subject, actions ...adminpolicy.Action) error {
	caller, limited := limitedCaller(ctx)
	if !limited || len(actions) == 0 {
		return nil
	}
	target, err := about(ctx)
	if err != nil {
		return err
	}
	for _, a := range actions {
		if err := caller.Check(a, target); err != nil {
			return err
		}
	}
	return nil
}

// permitOne returns an error unless the caller may do at least one of the actions to the subject.
func (m *Manager) permitOne(ctx context.Context, about subject, actions []adminpolicy.Action) error {
	caller, limited := limitedCaller(ctx)
	switch {
	case !limited:
		return nil
	case len(actions) == 0:
		return fault.New(fault.Internal, "this operation has no action, so no policy can allow it")
	case m.Secrets():
		return fault.New(fault.NotSupported, "this program shows secret keys, so it serves no limited administrator")
	}
	target, err := about(ctx)
	if err != nil {
		return err
	}
	return caller.CheckOne(actions, target)
}

// permitted returns the actions that the caller may do.
func permitted(ctx context.Context, about subject) ([]adminpolicy.Action, error) {
	caller, limited := limitedCaller(ctx)
	if !limited {
		return adminpolicy.Actions(), nil
	}
	target, err := about(ctx)
	if err != nil {
		return nil, err
	}
	isRefused := func(a adminpolicy.Action) bool { return !caller.May(a, target) }
	return slices.DeleteFunc(adminpolicy.Actions(), isRefused), nil
}

// SessionIn returns an IAM session in which the caller administers the account id. The session
// checks each change against the caller's policies.
func (m *Manager) SessionIn(ctx context.Context, id cluster.UserID) *iam.Session {
	who, _ := ctx.Value(callerKey{}).(audit.Entry)
	permit := func(a adminpolicy.Action, to cluster.UserID) error { return m.permit(ctx, m.aboutEntity(id, to), a) }
	return m.Tenants.AsAdministrator(id, who, permit)
}

// subject returns the target of a request, against which policies are checked. It is a function so
// that it runs only when needed: it calls a name server, and an unlimited caller needs no check. A
// missing user or bucket is no error here, so that a refused caller does not learn whether it
// exists.
type subject func(context.Context) (adminpolicy.Target, error)

// aboutStore is the subject of a request that concerns the whole store. The zero adminpolicy.Target
// stands for the whole store.
func aboutStore(context.Context) (adminpolicy.Target, error) { return adminpolicy.Target{}, nil }

// aboutUser returns the subject for an account, or for a user or role in an account.
func (m *Manager) aboutUser(id cluster.UserID) subject {
	return func(ctx context.Context) (adminpolicy.Target, error) {
		u, err := m.Accounts.Describe(ctx, id)
		if isMissing(err) {
			return adminpolicy.Target{Account: id}, nil
		}
		if err != nil {
			return adminpolicy.Target{}, err
		}
		target := adminpolicy.Target{Account: cmp.Or(u.Owner, u.ID), Administrator: isAdministrator(&u)}
		// An account counts as an administrator if one of its users is one, because disabling the
		// account or changing its policy affects that user too.
		if u.Owner == 0 {
			has, err := m.Accounts.HasAdministrators(ctx, id)
			target.Administrator = target.Administrator || has
			return target, err
		}

		// An IAM user or role also counts as an administrator if their account does.
		root, err := m.aboutUser(u.Owner)(ctx)
		if err != nil {
			return adminpolicy.Target{}, err
		}
		target.Administrator = target.Administrator || root.Administrator
		target.User, err = m.Accounts.Resources(ctx, id)
		return target, err
	}
}

// aboutEntity returns the subject for a user or role of an account. For any other entity, and for
// one that is not stored yet, the subject is the account.
func (m *Manager) aboutEntity(account, id cluster.UserID) subject {
	return func(ctx context.Context) (adminpolicy.Target, error) {
		target, err := m.aboutUser(cmp.Or(id, account))(ctx)
		if err != nil || target.Account == account {
			return target, err
		}
		// id is no user or role of this account.
		return m.aboutUser(account)(ctx)
	}
}

func isAdministrator(u *account.User) bool { return u.System || len(u.Roles) > 0 }

// aboutBucket returns the subject for a bucket, which includes the account that owns it.
func (m *Manager) aboutBucket(name string) subject {
	return func(ctx context.Context) (adminpolicy.Target, error) {
		b, err := m.readBucket(ctx, name)
		if isMissing(err) {
			return adminpolicy.Target{Bucket: name}, nil
		}
		if err != nil {
			return adminpolicy.Target{}, err
		}
		return m.aboutBucketOf(b.Owner, name)(ctx)
	}
}

// aboutBucketOf returns the subject for a bucket that an account has, or is about to get.
func (m *Manager) aboutBucketOf(owner cluster.UserID, name string) subject {
	return func(ctx context.Context) (adminpolicy.Target, error) {
		target, err := m.aboutUser(owner)(ctx)
		target.Bucket = name
		return target, err
	}
}

// permitNewUser checks that the caller may create the account or user, with all the rights that n
// gives it.
func (m *Manager) permitNewUser(ctx context.Context, n *NewUser) error {
	if n.Owner != "" {
		owner, err := userID(n.Owner)
		if err != nil {
			return err
		}
		// A new IAM user comes with a key, so the caller also needs CreateKey.
		return m.permit(ctx, m.aboutUser(owner), adminpolicy.ManageIdentities, adminpolicy.CreateKey)
	}
	actions := []adminpolicy.Action{adminpolicy.CreateAccount}
	if n.Policy != nil || len(n.Groups) > 0 {
		actions = append(actions, adminpolicy.PutAccountPolicy)
	}
	// Creating an account with the address of the store's first account needs the same action as
	// creating an administrator. The settings root-user and default-buckets apply to whoever has
	// that address.
	if n.System || len(n.Roles) > 0 || account.IsFirstAddress(n.Email) {
		actions = append(actions, adminpolicy.ManageAdministrators)
	}
	return m.permit(ctx, aboutStore, actions...)
}

// permitUserChange checks that the caller may make each part of a change. Setting a policy needs
// different actions for an account and for an IAM user: a policy only limits an account, but it
// gives rights to an IAM user.
func (m *Manager) permitUserChange(ctx context.Context, id cluster.UserID, c *UserChange) error {
	// A caller who is not limited may do everything.
	if _, limited := limitedCaller(ctx); !limited {
		return nil
	}
	// aboutUser returns a function that looks the user up. Call it once here, and give its result
	// to m.permit at the end.
	target, err := m.aboutUser(id)(ctx)
	if err != nil {
		return err
	}
	var actions []adminpolicy.Action
	if c.Disabled != nil {
		actions = append(actions, adminpolicy.SetAccountState)
	}
	if c.Limits != nil {
		actions = append(actions, adminpolicy.SetLimits)
	}
	setsPolicy := c.Policy != nil || c.Groups != nil
	isAccount := target.Account == id
	if setsPolicy && isAccount {
		actions = append(actions, adminpolicy.PutAccountPolicy)
	}
	grantsRights := setsPolicy && !isAccount
	if grantsRights || c.Trusts != nil {
		actions = append(actions, adminpolicy.ManageIdentities)
	}
	if c.Roles != nil {
		actions = append(actions, adminpolicy.ManageAdministrators)
	}
	return m.permit(ctx, func(context.Context) (adminpolicy.Target, error) { return target, nil }, actions...)
}

// action returns the policy action that a change of a key set needs. Any change but merely
// disabling the set could give its keys more rights, and so counts as creating a key.
func (c *AccountChange) action() adminpolicy.Action {
	if c.Disabled != nil && *c.Disabled && c.Policy == nil {
		return adminpolicy.RevokeKey
	}
	return adminpolicy.CreateKey
}

// permitBucketChange checks that the caller may make each part of a change. To transfer a bucket,
// the caller needs the action for both the old and the new owner.
func (m *Manager) permitBucketChange(ctx context.Context, name string, c *BucketChange) error {
	if c.Limits != nil {
		if err := m.permit(ctx, m.aboutBucket(name), adminpolicy.SetLimits); err != nil {
			return err
		}
	}
	if c.Owner == nil {
		return nil
	}
	if err := m.permit(ctx, m.aboutBucket(name), adminpolicy.SetBucketOwner); err != nil {
		return err
	}
	owner, err := userID(*c.Owner)
	if err != nil {
		return err
	}
	return m.permit(ctx, m.aboutBucketOf(owner, name), adminpolicy.SetBucketOwner)
}

// permitBucketDeletion checks that the caller may delete a bucket. If locked is set, the caller
// must also be allowed to bypass object lock.
func (m *Manager) permitBucketDeletion(ctx context.Context, name string, locked bool) error {
	actions := []adminpolicy.Action{adminpolicy.DeleteBucket}
	if locked {
		actions = append(actions, adminpolicy.BypassObjectLock)
	}
	return m.permit(ctx, m.aboutBucket(name), actions...)
}

// permitApply authorizes the operation apply for the account with the given address. The caller
// must be allowed to read the account, and to change something in it. Each step of the operation
// later checks the action that it needs.
func (m *Manager) permitApply(ctx context.Context, address string) error {
	if _, limited := limitedCaller(ctx); !limited {
		return nil
	}

	// If the account does not exist yet, the caller needs these rights on the whole store.
	about := subject(aboutStore)
	id, err := m.Accounts.FindEmailID(ctx, address)
	// Only an error of the server ends the call. After an error such as an unknown address, the
	// subject stays the whole store.
	if err == nil {
		about = m.aboutUser(id)
	} else if unlessClientError(err) != nil {
		return err
	}
	if err := m.permitOne(ctx, about, actionsOf["apply"]); err != nil {
		return err
	}
	return m.permit(ctx, about, adminpolicy.GetAccount)
}

// permitBucketSettings checks that the caller may make the changes between two states of a bucket.
// It serves the operation apply. For a new bucket, before is the zero value.
func (m *Manager) permitBucketSettings(ctx context.Context, before, after *cluster.Bucket) error {
	var actions []adminpolicy.Action
	// The ids differ for a new bucket. A change of versioning has no action of its own, and needs
	// CreateBucket too.
	if before.ID != after.ID || before.Versioning != after.Versioning {
		actions = append(actions, adminpolicy.CreateBucket)
	}
	if !bytes.Equal(cluster.GetAttribute(before.Attrs, cluster.AttrLimits),
		cluster.GetAttribute(after.Attrs, cluster.AttrLimits)) {
		actions = append(actions, adminpolicy.SetLimits)
	}
	return m.permit(ctx, m.aboutBucketOf(after.Owner, after.Name), actions...)
}
