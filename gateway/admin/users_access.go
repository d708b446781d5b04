package admin

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"

	"github.com/danielgtaylor/huma/v2"

	"ostor/gateway/account"
	"ostor/gateway/limits"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/iam/entity"
)

// UserAccess has the policies and settings that decide what an account's root user, an IAM user or
// a role may do.
type UserAccess struct {
	ARN        string            `json:"arn"`
	DisabledBy string            `json:"disabledBy,omitempty" enum:"operator,account"`
	Policies   []HeldPolicy      `json:"policies"`
	Groups     []AccountGroup    `json:"groups" doc:"The groups that a user is in, or all groups of an account."`
	Trusts     []account.Trust   `json:"trusts" doc:"Whom the operator lets get temporary keys of this user."`
	Limits     limits.Limits     `json:"limits" doc:"Its own, without the defaults."`
	Tags       map[string]string `json:"tags,omitempty"`

	OwnKeys        bool `json:"ownKeys,omitempty" doc:"The user may manage their own application keys."`
	SingleSignOn   bool `json:"singleSignOn,omitempty" doc:"Each sign-in replaces groups and attached policies."`
	SessionSeconds int  `json:"sessionSeconds,omitempty" doc:"The longest session of a role."`

	ManagedPolicies   []string `json:"managedPolicies,omitempty" doc:"Of an account: the names of its policies."`
	IdentityProviders []string `json:"identityProviders,omitempty" doc:"Of an account: their URLs."`
}

// HeldPolicy is a policy that applies to a user.
type HeldPolicy struct {
	Kind   string          `json:"kind" enum:"inline,attached,boundary,trust,key,operator,operator-group"`
	Name   string          `json:"name,omitempty" doc:"Of the policy, the operator group or the access key."`
	Group  string          `json:"group,omitempty" doc:"The user has the policy through this group."`
	Whole  bool            `json:"wholeAccount,omitempty" doc:"The policy limits everybody in the account."`
	Policy json.RawMessage `json:"policy"`
}

// AccountGroup is a group of users in an account.
type AccountGroup struct {
	Name     string   `json:"name"`
	Disabled bool     `json:"disabled,omitempty" doc:"All requests of its users are refused."`
	Policies []string `json:"policies" doc:"The names of its inline and attached policies."`
}

func (m *Manager) registerUserAccess(api huma.API) {
	operation(api, "get-user-access", http.MethodGet, "/users/{user}/access",
		"Get the policies, groups and trusts of an account, a user or a role", http.StatusOK,
		func(ctx context.Context, in *UserPath) (*struct{ Body UserAccess }, error) {
			id, err := in.id()
			if err != nil {
				return nil, err
			}
			a, err := m.userAccess(ctx, id)
			return &struct{ Body UserAccess }{a}, err
		})
}

// userAccess collects the policies, groups and trusts of a root user, an IAM user or a role.
func (m *Manager) userAccess(ctx context.Context, id cluster.UserID) (UserAccess, error) {
	u, err := m.Accounts.Describe(ctx, id)
	if err != nil {
		return UserAccess{}, err
	}
	accountID := u.Owner
	if accountID == 0 { // a root user has the id of the account
		accountID = id
	}
	tx, err := m.Accounts.Begin(ctx, accountID) // the transaction only reads, and is never committed
	if err != nil {
		return UserAccess{}, err
	}
	e, err := tx.ByID(ctx, id)
	if err != nil {
		return UserAccess{}, err
	}
	if e == nil {
		return UserAccess{}, fault.New(fault.NotFound, "user %s was deleted meanwhile", id)
	}
	r := accessReader{accounts: m.Accounts, tx: tx, UserAccess: accessOf(e)}
	r.Limits = u.Limits
	r.Trusts = append([]account.Trust{}, u.Trusts...)

	// The operator's policies for the account apply to everybody in it.
	if err := r.readOperator(ctx, tx.Root()); err != nil {
		return UserAccess{}, err
	}
	if e.IsRoot() {
		err = r.readAccount(ctx)
	} else {
		err = r.readPrincipal(ctx, e)
	}
	r.addKeys(e)
	return r.UserAccess, err
}

// accessOf returns the part of the reply that is in the entity itself.
func accessOf(e *entity.Entity) UserAccess {
	a := UserAccess{ARN: e.ARN(), Policies: []HeldPolicy{}, Groups: []AccountGroup{}, Tags: map[string]string{},
		OwnKeys: e.OwnKeys, SingleSignOn: e.Link != "", SessionSeconds: e.Trust.Seconds}
	switch {
	case e.Locked:
		a.DisabledBy = "operator"
	case e.Suspended:
		a.DisabledBy = "account"
	}
	for _, t := range e.Tags {
		a.Tags[t.Key] = t.Value
	}
	return a
}

// accessReader collects a UserAccess from the records of an account.
type accessReader struct {
	UserAccess
	accounts *account.Accounts
	tx       *account.Tx
}

// add adds a policy, unless it has no text.
func (r *accessReader) add(p HeldPolicy, text string) {
	if text != "" {
		p.Policy = json.RawMessage(text)
		r.Policies = append(r.Policies, p)
	}
}

// readOperator adds the policies that the operator has given to an account or a user.
func (r *accessReader) readOperator(ctx context.Context, e *entity.Entity) error {
	r.add(HeldPolicy{Kind: "operator", Whole: e.IsRoot()}, string(e.ProviderPolicy))
	for _, name := range e.ProviderGroups {
		// A missing group has no policy text, so add ignores it.
		g, err := r.accounts.Group(ctx, name)
		if err != nil && !isMissing(err) {
			return err
		}
		r.add(HeldPolicy{Kind: "operator-group", Name: name, Whole: e.IsRoot()}, string(g.Policy))
	}
	return nil
}

// readPrincipal adds the policies and groups of a user or role.
func (r *accessReader) readPrincipal(ctx context.Context, e *entity.Entity) error {
	if err := r.readOperator(ctx, e); err != nil {
		return err
	}
	own, err := r.policiesOf(ctx, e)
	if err != nil {
		return err
	}
	r.Policies = append(r.Policies, own...)
	groups, err := r.resolve(ctx, e.Groups...)
	if err != nil {
		return err
	}
	for _, g := range groups {
		inherited, err := r.addGroup(ctx, g)
		if err != nil {
			return err
		}
		r.Policies = append(r.Policies, inherited...)
	}
	boundaries, err := r.resolve(ctx, e.Boundary)
	if err != nil {
		return err
	}
	for _, b := range boundaries {
		r.add(HeldPolicy{Kind: "boundary", Name: b.Name}, b.Versions.Current().Text)
	}
	r.add(HeldPolicy{Kind: "trust"}, e.Trust.Text)
	return nil
}

// addKeys adds the policies of a user's application keys.
func (r *accessReader) addKeys(e *entity.Entity) {
	for i := range e.Keys {
		r.add(HeldPolicy{Kind: "key", Name: e.Keys[i].AccessKey}, e.Keys[i].Policy.Text)
	}
}

// addGroup adds a group, and returns its policies.
func (r *accessReader) addGroup(ctx context.Context, g *entity.Entity) ([]HeldPolicy, error) {
	policies, err := r.policiesOf(ctx, g)
	group := AccountGroup{Name: g.Name, Disabled: g.Disabled(), Policies: []string{}}
	for i := range policies {
		policies[i].Group = g.Name
		group.Policies = append(group.Policies, policies[i].Name)
	}
	r.Groups = append(r.Groups, group)
	return policies, err
}

// policiesOf returns the inline and the attached policies of an entity.
func (r *accessReader) policiesOf(ctx context.Context, e *entity.Entity) (all []HeldPolicy, _ error) {
	for _, p := range e.Inline {
		all = append(all, HeldPolicy{Kind: "inline", Name: p.Name, Policy: json.RawMessage(p.Text)})
	}
	attached, err := r.resolve(ctx, e.Attached...)
	for _, p := range attached {
		text := p.Versions.Current().Text
		all = append(all, HeldPolicy{Kind: "attached", Name: p.Name, Policy: json.RawMessage(text)})
	}
	return all, err
}

// readAccount adds the groups, managed policies and identity providers of the account.
func (r *accessReader) readAccount(ctx context.Context) error {
	for _, kind := range []entity.Kind{entity.Group, entity.Policy, entity.IdentityProvider} {
		ids, err := r.tx.Names(ctx, kind)
		if err != nil {
			return err
		}
		for _, name := range slices.Sorted(maps.Keys(ids)) {
			e, err := r.tx.ByID(ctx, ids[name])
			switch {
			case e == nil: // the entity was deleted meanwhile, or the read has failed
			case kind == entity.Group:
				_, err = r.addGroup(ctx, e)
			case kind == entity.Policy:
				r.ManagedPolicies = append(r.ManagedPolicies, e.Name)
			default:
				r.IdentityProviders = append(r.IdentityProviders, e.Issuer.URL)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// resolve returns the entities with these ids. It skips the id 0, and entities that were deleted.
func (r *accessReader) resolve(ctx context.Context, ids ...entity.ID) (all []*entity.Entity, _ error) {
	for _, id := range ids {
		if id == 0 {
			continue
		}
		e, err := r.tx.ByID(ctx, id)
		if err != nil {
			return nil, err
		}
		if e != nil {
			all = append(all, e)
		}
	}
	return all, nil
}
