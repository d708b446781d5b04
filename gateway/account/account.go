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
	System   bool // marks a system account, which may use the management API
	Disabled bool
	Created  time.Time // UTC
	Keys     []KeyPair // at most 2, in the order of creation
	Accounts []KeySet  // the key sets, ascending by name
	Limits   limits.Limits
	Owner    cluster.UserID  // the account of an IAM user or role; 0 for a root user
	Policy   json.RawMessage // the policy that the operator has given to the user; nil = none
	Groups   []string        // the operator groups, ascending
	Trusts   []Trust         // who may get temporary keys of this user
	Epoch    cluster.Epoch   // grows by one with each change of the user

	// Roles lists the user's administrator roles in ascending order. A system account that has
	// roles may do only what they allow.
	Roles []entity.AdminRole
}

// KeySet is a named set of application keys of a user. If the set has no policy, its keys have the
// same rights as the user's own keys.
type KeySet struct {
	Name     string
	Disabled bool
	Policy   json.RawMessage // a request needs both this policy and the user's to allow it; nil = none
	Keys     []KeyPair       // at most 2
	// Label is the name that the customer has given to the keys, and may be empty. If it is nil,
	// Name serves as the label.
	Label *string
}

// KeyPair is an access key with its secret.
type KeyPair struct {
	// AccessKey is either generated or chosen by the user. A generated one is the user id in 16 hex
	// digits, followed by 4 upper-case letters or digits.
	AccessKey string
	Secret    string // never logged; "" if the caller did not ask for it
	Created   time.Time
	Expires   time.Time // zero = never
	Inactive  bool      // the customer or the operator has disabled the key
	Locked    bool      // the operator has disabled the key, and the customer cannot enable it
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
	// staleTimeout is the timeout of a read that can fall back on a stale cached result. It is long
	// enough for a silent name server to be marked as unreachable, so that the next read fails at
	// once.
	staleTimeout = 1500 * time.Millisecond
	// retryAfter is how long to wait before retrying a read that the name server did not answer.
	retryAfter = time.Second
)

// Accounts is the database of all accounts and their users.
type Accounts struct {
	topology cluster.Topology
	sealer   sealer
	now      func() time.Time
	cache    lookupCache // credentials by access key
	// users caches credentials without secrets by user id. It also caches cutoffs, and whether a
	// session of the console has ended.
	users            lookupCache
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

// New returns the database of accounts that is stored in a volume's service bucket. It loads the
// cluster keys, but reads no record yet. It returns fault.Invalid for a cluster key of a wrong
// length.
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

// Page returns up to limit users (0 means 1000) whose ids are greater than after, ascending, and
// whether there are more. If secrets is set, it also decrypts their secret keys.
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

// page returns up to limit user records, beginning with the first one whose name sorts behind the
// argument "after".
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
	for _, stored := range u.KeySets {
		set := KeySet{Name: stored.Name, Disabled: stored.Disabled, Policy: stored.Policy, Keys: pairs(stored.Keys)}
		if stored.Notes != nil {
			set.Label = new(stored.Notes.Label)
		}
		user.Accounts = append(user.Accounts, set) // despite its name, Accounts lists key sets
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
	// Despite its name, user.Accounts lists the key sets, in the same order as u.KeySets.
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
