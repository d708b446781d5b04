package account

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"ostor/gateway/limits"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/iam/entity"
)

// User is a root user, an IAM user or a role: whoever has a record of the kind "user".
type User struct {
	ID       cluster.UserID
	Email    string
	System   bool // a system account: may use the management API
	Disabled bool
	Created  time.Time // UTC
	Keys     []KeyPair // at most 2, in the order of creation
	Accounts []KeySet  // the key sets, ascending by name
	Limits   limits.Limits
	Owner    cluster.UserID  // the account of an IAM user or role; 0 for a root user
	Policy   json.RawMessage // nil = none
	Groups   []string        // the operator groups, ascending
	Trusts   []Trust         // who may get temporary keys of this user
	Epoch    cluster.Epoch   // grows by one with each change of the user

	// Roles make the user an administrator. They also limit a system account to what they allow.
	// They are in ascending order.
	Roles []entity.AdminRole
}

// KeySet is a named set of application keys of a user. If the set has no policy, its keys have the
// same rights as the user's own keys.
type KeySet struct {
	Name     string
	Disabled bool
	Policy   json.RawMessage // a request needs both this policy and the user's to allow it; nil = none
	Keys     []KeyPair       // at most 2
	Label    *string         // the customer's name for the keys, which may be ""; nil = same as Name
}

// KeyPair is an access key with its secret.
type KeyPair struct {
	// AccessKey is either generated or chosen by the user. A generated one is the user id in 16 hex
	// digits, followed by 4 upper-case letters or digits.
	AccessKey string
	Secret    string // never logged; "" if the caller did not ask for it
	Created   time.Time
	Expires   time.Time // zero = never
	Inactive  bool      // switched off, by the customer or the operator
	Locked    bool      // the operator has switched the key off, and the customer cannot undo that
}

// Options configure [Accounts].
type Options struct {
	Topology cluster.Topology
	// Keys returns the cluster keys, the oldest first. New calls it once. Methods call it again
	// when the cluster key may have been replaced, for example when a secret does not decrypt.
	Keys func() ([][]byte, error)
	Now  func() time.Time // nil = time.Now
}

// MaxTTL is how long the result of a lookup is cached. So every gateway refuses a revoked key after
// at most this time.
const MaxTTL = 5 * time.Second

// MaxStale is how long a cached result is still used beyond MaxTTL, while the name server that
// stores the users does not answer.
const MaxStale = 15 * time.Minute

const (
	// staleTimeout is the timeout of a read that can fall back on a stale result. It is longer than
	// the time after which a server counts as unreachable, so that the next read fails at once.
	staleTimeout = 1500 * time.Millisecond
	// retryAfter is how long to wait before retrying a read that the name server did not answer.
	retryAfter = time.Second
)

// Accounts is the database of all accounts and their users.
type Accounts struct {
	topology         cluster.Topology
	sealer           sealer
	now              func() time.Time
	cache            lookupCache // credentials by access key
	users            lookupCache // credentials by user id, without secrets; also cutoffs and sign-ins
	decoded          decodedUsers
	policies         policyCache
	rights           rightsCache
	customerPolicies customerPolicies
	sessions         sessionCache
	limits           limitCache
	used             usedKeys
	first            firstUser
	bars             bars
}

// OneKey returns a function for Options.Keys that always gives this one cluster key.
func OneKey(key []byte) func() ([][]byte, error) {
	return func() ([][]byte, error) { return [][]byte{key}, nil }
}

// New returns the database in a volume's service bucket. It reads only the cluster keys. It returns
// fault.Invalid for a key of a wrong length.
func New(o Options) (*Accounts, error) {
	a := &Accounts{topology: o.Topology, now: o.Now}
	a.sealer.load = o.Keys
	if err := a.sealer.read(); err != nil {
		return nil, err
	}
	if a.now == nil {
		a.now = time.Now
	}
	return a, nil
}

// List returns all users with their secrets, sorted by id. It fails when a record is damaged.
func (a *Accounts) List(ctx context.Context) (users []User, err error) {
	err = a.forEach(ctx, func(u *userRecord) error {
		user, err := a.withSecrets(u)
		users = append(users, user)
		return err
	})
	if err != nil {
		return nil, err
	}
	return users, nil
}

// Page returns up to limit users (0: 1000) whose ids are greater than after, ascending, and whether
// there are more.
func (a *Accounts) Page(ctx context.Context, after cluster.UserID, limit int, secrets bool) (
	users []User, more bool, err error) {
	records, more, err := a.page(ctx, userName(after), limit)
	for _, r := range records {
		u := r.user()
		if secrets {
			u, err = a.withSecrets(r)
			if err != nil {
				return nil, false, err
			}
		}
		users = append(users, u)
	}
	return users, more, err
}

// page returns up to limit user records whose record names sort after the name after.
func (a *Accounts) page(ctx context.Context, after string, limit int) (users []*userRecord, more bool, err error) {
	page, more, err := a.list(ctx, userPrefix, after, limit)
	if err != nil {
		return nil, false, fmt.Errorf("account: list users: %w", err)
	}
	for _, r := range page {
		u, err := a.userOf(ctx, r)
		if err != nil {
			return nil, false, err
		}
		users = append(users, u)
	}
	return users, more, nil
}

// forEach calls f for every user, in the order of their ids.
func (a *Accounts) forEach(ctx context.Context, f func(*userRecord) error) error {
	for after, more := "", true; more; {
		var page []*userRecord
		var err error
		page, more, err = a.page(ctx, after, 0)
		if err != nil {
			return err
		}
		for _, u := range page {
			if err := f(u); err != nil {
				return err
			}
			after = userName(u.ID)
		}
	}
	return nil
}

// Get returns a user by id, or fault.NotFound.
func (a *Accounts) Get(ctx context.Context, id cluster.UserID) (User, error) {
	u, err := a.read(ctx, id)
	if err != nil {
		return User{}, err
	}
	return a.withSecrets(u)
}

// Email returns the address of a user, or fault.NotFound. It decrypts no secret.
func (a *Accounts) Email(ctx context.Context, id cluster.UserID) (string, error) {
	u, err := a.read(ctx, id)
	if err != nil {
		return "", err
	}
	return u.Email, nil
}

// Describe returns a user without secrets, or fault.NotFound. It decrypts nothing, so it also works
// when a secret is damaged.
func (a *Accounts) Describe(ctx context.Context, id cluster.UserID) (User, error) {
	u, err := a.read(ctx, id)
	if err != nil {
		return User{}, err
	}
	return u.user(), nil
}

// Resources returns all forms that the last field of a user's ARN can take in a policy, or
// fault.NotFound.
func (a *Accounts) Resources(ctx context.Context, id cluster.UserID) ([]string, error) {
	u, err := a.read(ctx, id)
	if err != nil {
		return nil, err
	}
	return u.entity().Resources(), nil
}

// user returns the user of a record, without secrets.
func (u *userRecord) user() User {
	user := User{ID: u.ID, Email: u.Email, System: u.System, Disabled: u.Disabled, Created: u.Created,
		Keys: pairs(u.Keys), Limits: u.Limits, Owner: u.Account, Policy: u.Policy, Groups: u.Groups, Trusts: u.Trusts,
		Roles: u.Roles, Epoch: u.epoch}
	for _, h := range u.KeySets {
		set := KeySet{Name: h.Name, Disabled: h.Disabled, Policy: h.Policy, Keys: pairs(h.Keys)}
		if h.Notes != nil {
			set.Label = new(h.Notes.Label)
		}
		user.Accounts = append(user.Accounts, set)
	}
	return user
}

// pairs converts stored keys to key pairs without secrets.
func pairs(keys []keyRecord) (all []KeyPair) {
	for _, k := range keys {
		all = append(all, KeyPair{AccessKey: k.AccessKey, Created: k.Created, Expires: k.Expires, Inactive: k.Inactive,
			Locked: k.locked})
	}
	return all
}

// withSecrets returns the user of a record, with decrypted secrets.
func (a *Accounts) withSecrets(u *userRecord) (User, error) {
	user := u.user()
	fill := func(keys []KeyPair, records []keyRecord) (err error) {
		for i := range keys {
			keys[i].Secret, err = a.secretOf(u, records[i])
			if err != nil {
				return err
			}
		}
		return nil
	}
	err := fill(user.Keys, u.Keys)
	for i := range user.Accounts {
		err = errors.Join(err, fill(user.Accounts[i].Keys, u.KeySets[i].Keys))
	}
	if err != nil {
		return User{}, err
	}
	return user, nil
}

// secretOf decrypts the secret of a user's key pair.
func (a *Accounts) secretOf(u *userRecord, k keyRecord) (string, error) {
	return a.sealer.open(k.SealedSecret, userName(u.ID), k.AccessKey)
}

// read returns a user's record, or fault.NotFound.
func (a *Accounts) read(ctx context.Context, id cluster.UserID) (*userRecord, error) {
	return a.readWith(ctx, id, a.userOf)
}

// readWith is like read, but decodes the record with the given function.
func (a *Accounts) readWith(ctx context.Context, id cluster.UserID,
	decode func(context.Context, cluster.Record) (*userRecord, error)) (*userRecord, error) {
	r, err := a.record(ctx, userName(id))
	if errors.Is(err, fault.NotFound) {
		return nil, fault.New(fault.NotFound, "account: there is no user %s", id)
	}
	if err != nil {
		return nil, fmt.Errorf("account: read user %s: %w", id, err)
	}
	return decode(ctx, r)
}
