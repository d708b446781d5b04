package account

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"ostor/gateway/policy"
	"ostor/internal/base/outbound"
	"ostor/internal/cluster"
	"ostor/internal/control"
	"ostor/internal/fault"
	"ostor/internal/iam/adminpolicy"
	"ostor/internal/iam/miniopolicy"
)

// Limits on the policy, the groups and the trusts of a user.
const (
	maxPolicyBytes = 10 << 10
	maxGroups      = 50
	maxTrusts      = 20
	maxClaims      = 10
	maxTrustText   = 512
)

// Trust lets somebody else get temporary keys of a user. It names either another user, or some
// users of an OpenID Connect provider.
type Trust struct {
	User     string            `json:"user,omitempty" doc:"Id of a user who may call AssumeRole."`
	Issuer   string            `json:"issuer,omitempty" doc:"URL of an OpenID Connect provider."`
	Audience string            `json:"audience,omitempty" doc:"Its tokens must be for this audience."`
	Claims   map[string]string `json:"claims,omitempty" doc:"Claims of a token by name. * stands for any text."`
}

// Check returns fault.Invalid for a trust that could never apply, or that would let in everybody
// who has an account at an identity provider.
func (t *Trust) Check() error {
	texts := []string{t.Issuer, t.Audience}
	selectsUsers := false // set if the value of some claim is not made of wildcards alone
	for name, value := range t.Claims {
		texts = append(texts, name, value)
		selectsUsers = selectsUsers || strings.Trim(value, "*?") != ""
		if name == "" || value == "" {
			return fault.New(fault.Invalid, "a claim needs a name and a value, such as sub=alice")
		}
	}
	tooLong := func(s string) bool { return len(s) > maxTrustText }

	// A trust names either a user, or an identity provider.
	if t.User != "" {
		id, err := cluster.ParseID(t.User)
		isUserID := err == nil && cluster.UserID(id).String() == t.User
		describesTokens := t.Issuer != "" || t.Audience != "" || len(t.Claims) > 0
		if !isUserID || describesTokens {
			return fault.New(fault.Invalid,
				"a trust has either the id of a user, or the issuer, audience and claims of tokens")
		}
		return nil
	}
	switch err := CheckIssuer(t.Issuer); {
	case err != nil:
		return err
	case t.Audience == "" || !selectsUsers:
		return fault.New(fault.Invalid, "an issuer needs an audience, and a claim that selects its users, such as "+
			"sub=repo:example/shop:*. Others may have accounts there. For an identity provider of your own, "+
			"iss=%s selects all", t.Issuer)
	case len(t.Claims) > maxClaims || slices.ContainsFunc(texts, tooLong):
		return fault.New(fault.Invalid, "a trust has at most %d claims, and texts of %d bytes", maxClaims, maxTrustText)
	}
	return nil
}

// CheckIssuer returns fault.Invalid for a URL that no OpenID Connect provider can have.
func CheckIssuer(issuer string) error {
	if u := outbound.SafeURL(issuer); u == nil || u.RawQuery != "" || u.Fragment != "" {
		return fault.New(fault.Invalid, "%q is no issuer: want the https URL of an OpenID Connect provider", issuer)
	}
	return nil
}

// checkRights checks the fields that say what a user may do.
func checkRights(u *userRecord) error {
	if len(u.Groups) > maxGroups || len(u.Trusts) > maxTrusts || len(u.Policy) > maxPolicyBytes {
		return fault.New(fault.Invalid, "a user has at most %d groups, %d trusts, and a policy of %d bytes", maxGroups,
			maxTrusts, maxPolicyBytes)
	}
	for i := range u.Groups {
		isAscending := i == 0 || u.Groups[i-1] < u.Groups[i]
		if checkName(u.Groups[i]) != nil || !isAscending {
			return fault.New(fault.Invalid, "%q is no group", u.Groups[i])
		}
	}
	for i := range u.Trusts {
		if err := u.Trusts[i].Check(); err != nil {
			return err
		}
	}
	return adminpolicy.CheckRoles(u.Roles)
}

// changeRights applies the fields of a change that say what a user may do.
func (c *Change) changeRights(u *userRecord) error {
	if c.Policy != nil {
		var err error
		u.Policy, err = checkPolicy(c.Policy)
		if err != nil {
			return err
		}
	}
	if c.Groups != nil {
		u.Groups = slices.Compact(slices.Sorted(slices.Values(*c.Groups)))
	}
	if c.Trusts != nil {
		u.Trusts = *c.Trusts
	}
	if c.Roles != nil {
		if len(*c.Roles) > 0 && u.Account != 0 {
			return fault.New(fault.Invalid, "a user in an account gets the role of an administrator only from a rule "+
				"of single sign-on: make an account with that role")
		}
		u.Roles = slices.Compact(slices.Sorted(slices.Values(*c.Roles)))
	}
	return checkRights(u)
}

// checkPolicy validates a policy, and returns it in the compact form in which it is stored. It
// returns nil for an empty document or JSON's null.
func checkPolicy(doc json.RawMessage) (json.RawMessage, error) {
	doc = bytes.TrimSpace(doc)
	if len(doc) == 0 || string(doc) == "null" {
		return nil, nil
	}
	_, err := policy.ParseIdentity(doc)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "the policy is not valid")
	}
	doc, err = compact(doc)
	if err != nil {
		return nil, err
	}
	if len(doc) > maxPolicyBytes {
		return nil, fault.New(fault.Invalid, "the policy has %d bytes without spaces, at most %d are allowed", len(doc),
			maxPolicyBytes)
	}
	return doc, nil
}

// compact removes the white space from JSON. A policy that is decoded from a record needs this,
// because records are stored with indentation.
func compact(doc json.RawMessage) (json.RawMessage, error) {
	if doc == nil {
		return nil, nil
	}
	var b bytes.Buffer
	err := json.Compact(&b, doc)
	return b.Bytes(), err
}

// Group is an operator group: a policy that the operator gives to users of any accounts. The groups
// that customers make are something else: see entity.Group.
type Group struct {
	Name   string          `json:"name"`
	Policy json.RawMessage `json:"policy"`
	Epoch  cluster.Epoch   `json:"-"`
}

var groupKind = control.Kind{Name: "group", Version: 1}

func decodeGroup(r *cluster.Record) (g Group, err error) {
	if err := control.Decode(r.Value, groupKind, &g); err != nil {
		return g, fmt.Errorf("account: record %s: %w", r.Name, err)
	}
	g.Epoch = r.Epoch
	g.Policy, err = compact(g.Policy)
	if err != nil {
		return g, err
	}
	if r.Name != groupPrefix+g.Name {
		return g, fault.New(fault.Corrupt, "account: record %s is about group %s", r.Name, g.Name)
	}
	return g, nil
}

// Group returns a group, or fault.NotFound.
func (a *Accounts) Group(ctx context.Context, name string) (Group, error) {
	r, err := a.groupRecord(ctx, name)
	if err != nil {
		return Group{}, err
	}
	return decodeGroup(&r)
}

func (a *Accounts) groupRecord(ctx context.Context, name string) (r cluster.Record, err error) {
	r, err = a.record(ctx, groupPrefix+name)
	if errors.Is(err, fault.NotFound) {
		return r, fault.New(fault.NotFound, "account: there is no group %q", name)
	}
	return r, err
}

// Groups returns up to limit groups (0: 1000) whose names are greater than after, and whether there
// are more.
func (a *Accounts) Groups(ctx context.Context, after string, limit int) (groups []Group, more bool, err error) {
	page, more, err := a.list(ctx, groupPrefix, groupPrefix+after, limit)
	for i := range page {
		g, err := decodeGroup(&page[i])
		if err != nil {
			return nil, false, err
		}
		groups = append(groups, g)
	}
	return groups, more, err
}

// PutGroup makes a group or changes its policy. It returns fault.Precondition when the group does
// not have the expected epoch. cluster.AnyEpoch matches every epoch.
func (a *Accounts) PutGroup(ctx context.Context, name string, expect cluster.Epoch, doc json.RawMessage) (
	Group, error) {
	if checkName(name) != nil {
		return Group{}, fault.New(fault.Invalid,
			"the name of a group has 1 to %d letters, digits or characters of -._@+", maxNameBytes)
	}
	doc, err := checkPolicy(doc)
	if err != nil {
		return Group{}, err
	}
	if doc == nil {
		return Group{}, fault.New(fault.Invalid, "a group needs a policy")
	}
	g := Group{Name: name, Policy: doc}
	err = a.apply(ctx, []cluster.RecordChange{
		{Name: groupPrefix + name, Value: control.Append(nil, groupKind, g), Expect: expect}})
	if errors.Is(err, fault.Precondition) {
		return Group{}, fault.New(fault.Precondition, "account: group %s was changed meanwhile: read it again", name)
	}
	if err != nil {
		return Group{}, fmt.Errorf("account: change group %s: %w", name, err)
	}
	a.forgetAll()
	return a.Group(ctx, name)
}

// DeleteGroup deletes an operator group. It returns fault.NotEmpty if the group has users.
func (a *Accounts) DeleteGroup(ctx context.Context, name string) error {
	for range maxTries {
		r, err := a.groupRecord(ctx, name)
		if err != nil {
			return err
		}
		const fromStart, limit = 0, 1
		users, _, err := a.indexedUsers(ctx, inGroup(name), fromStart, limit)
		if err != nil {
			return err
		}
		if len(users) > 0 {
			return fault.New(fault.NotEmpty, "account: group %s has users, among them %s: remove them first", name,
				users[0])
		}
		// A user who joins the group meanwhile raises its epoch, so that this deletion fails.
		err = a.apply(ctx, []cluster.RecordChange{{Name: groupPrefix + name, Expect: r.Epoch}})
		if !errors.Is(err, fault.Precondition) {
			return err
		}
	}
	return errGaveUp("delete group " + name)
}

// storeGroups returns changes that rewrite, unchanged, the record of each operator group that a
// user joins. That raises the group's epoch, so a concurrent DeleteGroup fails. before and after
// are the user's groups around the change.
func (a *Accounts) storeGroups(ctx context.Context, before, after []string) (
	changes []cluster.RecordChange, err error) {
	for _, name := range after {
		if slices.Contains(before, name) {
			continue
		}
		r, err := a.groupRecord(ctx, name)
		if err != nil {
			return nil, err
		}
		changes = append(changes, cluster.RecordChange{Name: r.Name, Value: r.Value, Expect: r.Epoch})
	}
	return changes, nil
}

// UsersIn is [Accounts.Page] for the users in a group.
func (a *Accounts) UsersIn(ctx context.Context, group string, after cluster.UserID, limit int, secrets bool) (
	[]User, bool, error) {
	return a.indexedPage(ctx, inGroup(group), after, limit, secrets)
}

// Principals is [Accounts.Page] for the IAM users and roles of an account.
func (a *Accounts) Principals(ctx context.Context, account, after cluster.UserID, limit int, secrets bool) (
	[]User, bool, error) {
	return a.indexedPage(ctx, inAccount(account), after, limit, secrets)
}

// HasAdministrators reports whether a user in an account has the role of an administrator.
func (a *Accounts) HasAdministrators(ctx context.Context, account cluster.UserID) (bool, error) {
	const fromStart, limit = 0, 1
	ids, _, err := a.indexedUsers(ctx, administratorsIn(account), fromStart, limit)
	return len(ids) > 0, err
}

// indexedPage returns a page of the users in the index with the given prefix.
func (a *Accounts) indexedPage(ctx context.Context, prefix string, after cluster.UserID, limit int, secrets bool) (
	users []User, more bool, err error) {
	ids, more, err := a.indexedUsers(ctx, prefix, after, limit)
	if err != nil {
		return nil, false, err
	}
	read := a.Describe
	if secrets {
		read = a.Get
	}
	for _, id := range ids {
		u, err := read(ctx, id)
		if errors.Is(err, fault.NotFound) { // the user was deleted after the index was read
			continue
		}
		if err != nil {
			return nil, false, err
		}
		users = append(users, u)
	}
	return users, more, nil
}

// indexedUsers returns a page of the user ids in the index with the given prefix, and whether there
// are more.
func (a *Accounts) indexedUsers(ctx context.Context, prefix string, after cluster.UserID, limit int) (
	ids []cluster.UserID, more bool, err error) {
	page, more, err := a.list(ctx, prefix, prefix+after.String(), limit)
	for i := range page {
		id, err := decodeID(page[i].Name, page[i].Value)
		if err != nil {
			return nil, false, err
		}
		ids = append(ids, id)
	}
	return ids, more, err
}

// policyCache caches the parsed form of the policies that the operator has given to users, key sets
// and groups.
type policyCache struct {
	mu sync.Mutex
	m  map[policyName]cachedPolicy
}

// policyName is the key of a policy in policyCache. The policy of one operator group can have two
// entries, because a corrected form of it applies to users who were imported from MinIO.
type policyName struct {
	record   string
	imported bool // the policy is corrected with miniopolicy.CorrectImport
}

// policyName returns the cache key under which the policy in a record applies to this user.
func (u *userRecord) policyName(record string) policyName { return policyName{record, u.isImported()} }

type cachedPolicy struct {
	policy *policy.Policy
	doc    []byte
	read   time.Time
}

func (c *policyCache) get(name policyName) cachedPolicy {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.m[name]
}

// parse returns doc as a parsed policy, and caches it with the time when its record was read. It
// reuses the cached policy if doc has not changed.
func (c *policyCache) parse(name policyName, doc []byte, read time.Time) (*policy.Policy, error) {
	p := c.get(name)
	if p.policy == nil || !bytes.Equal(p.doc, doc) {
		enforced := doc
		if name.imported {
			enforced = miniopolicy.CorrectImport(doc)
		}
		parsed, err := policy.ParseIdentity(enforced)
		if err != nil {
			return nil, fault.Wrap(fault.Corrupt, err, "account: the policy in record %s", name.record)
		}
		p.policy = parsed
		p.doc = doc
	}
	p.read = read
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.m == nil {
		c.m = map[policyName]cachedPolicy{}
	}
	makeRoom(c.m, name, maxCached, func(old cachedPolicy) bool { return read.Sub(old.read) > MaxTTL })
	c.m[name] = p
	return p.policy, nil
}

// layerOf returns the policies of a user and of their groups. read is when the oldest of these
// policies was read.
func (a *Accounts) layerOf(ctx context.Context, u *userRecord, now time.Time) (
	l policy.Layer, read time.Time, err error) {
	l = policy.Layer{Of: "user " + u.Email, Member: u.Account != 0}
	read = now
	// A root user with administrator roles gets the policies of these roles, which allow nothing in
	// S3 and IAM.
	if len(u.Roles) > 0 && !l.Member {
		l.Policies = adminpolicy.LayerOf(u.Roles).Policies
	}
	if u.Policy != nil {
		p, err := a.policies.parse(u.policyName(userName(u.ID)), u.Policy, now)
		if err != nil {
			return l, read, err
		}
		l.Policies = append(l.Policies, policy.Named{Name: l.Of, Policy: p})
	}
	for _, name := range u.Groups {
		key := u.policyName(groupPrefix + name)
		known := a.policies.get(key)
		// Use a group's cached policy only for half of MaxTTL, so that the credential stays fresh
		// for the other half.
		if known.policy == nil || now.Sub(known.read) >= MaxTTL/2 {
			g, err := a.Group(ctx, name)
			if errors.Is(err, fault.NotFound) { // the user has left the group since the user's record was read
				err = fault.Wrap(fault.Unavailable, err, "account: read the groups of user %s", u.ID)
			}
			if err != nil {
				return l, read, err
			}
			known.policy, err = a.policies.parse(key, g.Policy, now)
			if err != nil {
				return l, read, err
			}
			known.read = now
		}
		if known.read.Before(read) {
			read = known.read
		}
		l.Policies = append(l.Policies, policy.Named{Name: "group " + name, Policy: known.policy})
	}
	return l, read, nil
}

// forgetAll drops all credentials and the operator's policies from the caches of this process.
func (a *Accounts) forgetAll() {
	a.policies.mu.Lock()
	a.policies.m = nil
	a.policies.mu.Unlock()
	const allUsers = 0
	a.cache.forget(allUsers)
	a.users.forget(allUsers)
}
