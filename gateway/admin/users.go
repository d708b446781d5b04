package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"ostor/gateway/account"
	"ostor/gateway/limits"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/iam/adminpolicy"
)

// User is an account with its root user, an IAM user, or a role.
type User struct {
	ID       string        `json:"id" doc:"16 hexadecimal digits"`
	Email    string        `json:"email"`
	Disabled bool          `json:"disabled" doc:"All requests of the user are refused."`
	System   bool          `json:"system" doc:"The user may use this API."`
	Created  time.Time     `json:"created"`
	Keys     []Key         `json:"keys"`
	Accounts []Account     `json:"accounts" doc:"Further holders of keys, which can do the same as the user."`
	Limits   limits.Limits `json:"limits"`

	Owner  string          `json:"owner,omitempty" doc:"Of a member: id of the user in whose buckets they work."`
	Groups []string        `json:"groups"`
	Policy json.RawMessage `json:"policy,omitempty" doc:"The user's own policy, in the language of bucket policies."`
	Trusts []account.Trust `json:"trusts" doc:"Who may get temporary keys of this user."`

	Roles []adminpolicy.Role `json:"roles,omitempty" doc:"The user may use this API only as far as these roles allow."`
}

// OwnerID returns the id of the user's account as the older API and the commands show it. For a
// root user, that is all zeros.
func (u *User) OwnerID() string { return cmp.Or(u.Owner, noOwner) }

// Account is a key set of a user, despite its name: a named set of application keys.
type Account struct {
	Name     string          `json:"name"`
	Label    *string         `json:"label,omitempty" doc:"What the customer calls the keys. Missing: the name."`
	Disabled bool            `json:"disabled,omitempty" doc:"The keys of the account are refused."`
	Policy   json.RawMessage `json:"policy,omitempty" doc:"Must allow each request, besides the policies of the user."`
	Keys     []Key           `json:"keys"`
}

// Key is an access key pair.
type Key struct {
	AccessKey string     `json:"accessKey"`
	SecretKey string     `json:"secretKey,omitempty" doc:"Only in the reply to the request that made the key."`
	Created   time.Time  `json:"created"`
	Expires   *time.Time `json:"expires,omitempty" doc:"The key is refused from then on."`
	Inactive  bool       `json:"inactive,omitempty" doc:"The customer or the operator has switched the key off."`
	Disabled  bool       `json:"disabled,omitempty" doc:"The operator has, and the customer cannot undo it."`
	LastUsed  *time.Time `json:"lastUsed,omitempty" doc:"Right to the minute. Only in the reply about one user."`
}

// UserPage is a page of users.
type UserPage struct {
	Users []User `json:"users"`
	Next  string `json:"next,omitempty" doc:"If there are more: the value of after for the next page."`
}

// userOf converts a user to the form of the API. It includes the secret keys only if secrets is
// set.
func userOf(u *account.User, secrets bool) User {
	out := User{ID: u.ID.String(), Email: u.Email, Disabled: u.Disabled, System: u.System, Created: u.Created,
		Keys: keysOf(u.Keys, secrets), Accounts: []Account{}, Limits: u.Limits,
		Groups: append([]string{}, u.Groups...), Policy: u.Policy, Trusts: append([]account.Trust{}, u.Trusts...),
		Roles: u.Roles}
	if u.Owner != 0 {
		out.Owner = u.Owner.String()
	}
	for _, keySet := range u.Accounts {
		out.Accounts = append(out.Accounts, accountOf(&keySet, secrets))
	}
	return out
}

// accountOf converts a key set to the form of the API, which calls it an account.
func accountOf(a *account.KeySet, secrets bool) Account {
	return Account{Name: a.Name, Label: a.Label, Disabled: a.Disabled, Policy: a.Policy, Keys: keysOf(a.Keys, secrets)}
}

func keysOf(keys []account.KeyPair, secrets bool) []Key {
	all := []Key{}
	for i := range keys {
		all = append(all, keyOf(&keys[i], secrets))
	}
	return all
}

// keyOf converts a key pair to the form of the API. It includes the secret key only if secret is
// set.
func keyOf(k *account.KeyPair, secret bool) Key {
	out := Key{AccessKey: k.AccessKey, Created: k.Created, Inactive: k.Inactive, Disabled: k.Locked}
	if secret {
		out.SecretKey = k.Secret
	}
	if !k.Expires.IsZero() {
		out.Expires = &k.Expires
	}
	return out
}

// UserPath names a user in a path.
type UserPath struct {
	User string `path:"user" doc:"Id of the user: 16 hexadecimal digits."`
}

func (p *UserPath) id() (cluster.UserID, error) { return userID(p.User) }

// userReply is a reply with a user.
type userReply struct {
	ETag string `header:"ETag"`
	Body User
}

// reply returns a reply with a user. made says that this request has created the user's keys, so
// that the reply includes their secrets.
func (m *Manager) reply(u *account.User, made bool) *userReply {
	return &userReply{ETag: etag(u.Epoch), Body: userOf(u, made || m.Secrets())}
}

// read returns a user. It includes the secrets if Options.Secrets asks for them and they can be
// decrypted.
func (m *Manager) read(ctx context.Context, id cluster.UserID) (account.User, error) {
	if m.Secrets() {
		if u, err := m.Accounts.Get(ctx, id); !errors.Is(err, fault.Corrupt) {
			return u, err
		}
	}
	return m.Accounts.Describe(ctx, id)
}

// ListUsersInput is the request of list-users.
type ListUsersInput struct {
	After string `query:"after" doc:"Id of a user: only later ones are listed."`
	Limit int    `query:"limit" default:"100" minimum:"1" maximum:"1000"`
	Email string `query:"email" doc:"Only the user with this address. Upper and lower case are the same."`
	Group string `query:"group" doc:"Only users in this group."`
	Owner string `query:"owner" doc:"Only the users of this account."`
	Key   string `query:"key" doc:"Only the user who has this access key."`
}

// ListUsers returns a page of users.
func (m *Manager) ListUsers(ctx context.Context, in *ListUsersInput) (page UserPage, err error) {
	page.Users = []User{}
	filters := slices.DeleteFunc([]string{in.Email, in.Key, in.Group, in.Owner}, isEmpty)
	if len(filters) > 1 {
		return page, fault.New(fault.Invalid, "name only one of email, key, group and owner")
	}

	// An address or an access key selects at most one user.
	if in.Email != "" || in.Key != "" {
		find := m.Accounts.FindEmailID
		value := in.Email
		if in.Key != "" {
			find = m.Accounts.FindKey
			value = in.Key
		}
		id, err := find(ctx, value)
		if isMissing(err) {
			return page, nil
		}
		if err != nil {
			return page, err
		}
		u, err := m.read(ctx, id)
		if err == nil {
			page.Users = append(page.Users, userOf(&u, m.Secrets()))
		}
		return page, err
	}

	// Otherwise list a page of a group's users, of an account's users, or of all users.
	var after cluster.UserID
	if in.After != "" {
		after, err = userID(in.After)
		if err != nil {
			return page, err
		}
	}
	var users []account.User
	var more bool
	switch {
	case in.Group != "":
		users, more, err = m.Accounts.UsersIn(ctx, in.Group, after, in.Limit, m.Secrets())
	case in.Owner != "":
		owner, ownerErr := userID(in.Owner)
		if ownerErr != nil {
			return page, ownerErr
		}
		users, more, err = m.Accounts.Principals(ctx, owner, after, in.Limit, m.Secrets())
	default:
		users, more, err = m.Accounts.Page(ctx, after, in.Limit, m.Secrets())
	}
	// An error of the listing is returned at the end.
	for i := range users {
		page.Users = append(page.Users, userOf(&users[i], m.Secrets()))
	}
	if more && len(users) > 0 {
		page.Next = page.Users[len(users)-1].ID
	}
	return page, err
}

func isEmpty(s string) bool { return s == "" }

// NewUser describes a user to create.
type NewUser struct {
	Email  string `json:"email" minLength:"1" maxLength:"254" doc:"Must be unique. It gets no mail."`
	System bool   `json:"system,omitempty" doc:"The user may use this API."`
	Owner  string `json:"owner,omitempty" doc:"Id of a user: makes a member, who works in the buckets of that user."`

	Disabled bool               `json:"disabled,omitempty"`
	Policy   json.RawMessage    `json:"policy,omitempty" doc:"A policy without principals."`
	Groups   []string           `json:"groups,omitempty"`
	Roles    []adminpolicy.Role `json:"roles,omitempty" enum:"read-only,customers" doc:"Makes an administrator."`
	Keys     []NewKey           `json:"keys,omitempty" doc:"Access keys from another system. Missing: a new one."`
}

// UserChange describes a change of a user. What is missing stays as it is.
type UserChange struct {
	Disabled *bool         `json:"disabled,omitempty"`
	Limits   limits.Change `json:"limits,omitempty" doc:"New limits by name. null brings the default back."`

	Policy json.RawMessage     `json:"policy,omitempty" doc:"A policy without principals. null removes it."`
	Groups *[]string           `json:"groups,omitempty" doc:"All groups of the user."`
	Trusts *[]account.Trust    `json:"trusts,omitempty" doc:"All who may get temporary keys of this user."`
	Roles  *[]adminpolicy.Role `json:"roles,omitempty" enum:"read-only,customers" doc:"All roles as an administrator."`
}

// NewKey describes a key to make.
type NewKey struct {
	Account   string     `json:"account,omitempty" doc:"The account that gets the key. Missing: the user gets it."`
	AccessKey string     `json:"accessKey,omitempty" doc:"An access key from another system. Missing: a new one."`
	SecretKey string     `json:"secretKey,omitempty" doc:"Its secret key. Missing: a random one."`
	Expires   *time.Time `json:"expires,omitempty" doc:"When the key stops working. Missing: never."`
}

// options returns the new key as package account describes it.
func (n *NewKey) options() account.NewKey {
	out := account.NewKey{AccessKey: n.AccessKey, Secret: n.SecretKey, Account: n.Account}
	if n.Expires != nil {
		out.Expires = *n.Expires
	}
	return out
}

// newKeys converts the keys of a new user or key set. It returns nil for no keys, which asks for
// one random key.
func newKeys(keys []NewKey) (all []account.NewKey) {
	for i := range keys {
		all = append(all, keys[i].options())
	}
	return all
}

// KeyChange replaces the secret key of an access key.
type KeyChange struct {
	SecretKey string     `json:"secretKey"`
	Expires   *time.Time `json:"expires,omitempty" doc:"When the key stops working. Missing: never."`
}

// NewAccount describes a new key set.
type NewAccount struct {
	Name     string          `json:"name" minLength:"1" maxLength:"128"`
	Disabled bool            `json:"disabled,omitempty"`
	Policy   json.RawMessage `json:"policy,omitempty" doc:"Must allow each request, besides the policies of the user."`
	Keys     []NewKey        `json:"keys,omitempty" doc:"Access keys from another system. Missing: a new one."`
}

// AccountChange describes a change of a key set. What is missing stays as it is.
type AccountChange struct {
	Disabled *bool           `json:"disabled,omitempty"`
	Policy   json.RawMessage `json:"policy,omitempty" doc:"A policy without principals. null removes it."`
}

// addLastUse fills in when each key of a user was last used.
func (m *Manager) addLastUse(ctx context.Context, u *User) error {
	keyLists := [][]Key{u.Keys}
	for _, keySet := range u.Accounts {
		keyLists = append(keyLists, keySet.Keys)
	}
	for _, keys := range keyLists {
		for i := range keys {
			at, err := m.Accounts.LastUse(ctx, keys[i].AccessKey)
			if err != nil {
				return err
			}
			if !at.IsZero() {
				keys[i].LastUsed = &at
			}
		}
	}
	return nil
}

// AccountPath names a key set of a user in a path.
type AccountPath struct {
	UserPath
	Account string `path:"account"`
}

type (
	keyReply     struct{ Body Key }
	accountReply struct{ Body Account }
)

// registerUsers adds the operations for users, their keys, and their key sets, which the API calls
// accounts.
func (m *Manager) registerUsers(api huma.API) {
	const keysAreNew, keysAreOld = true, false // the reply includes the secrets of new keys
	operation(api, "list-users", http.MethodGet, "/users", "List users", http.StatusOK,
		func(ctx context.Context, in *ListUsersInput) (*struct{ Body UserPage }, error) {
			page, err := m.ListUsers(ctx, in)
			return &struct{ Body UserPage }{page}, err
		})
	operation(api, "create-user", http.MethodPost, "/users", "Create a user with a key", http.StatusCreated,
		func(ctx context.Context, in *struct{ Body NewUser }) (*userReply, error) {
			u, err := m.CreateUser(ctx, &in.Body)
			return m.reply(&u, keysAreNew), err
		})
	operation(api, "get-user", http.MethodGet, "/users/{user}", "Get a user", http.StatusOK,
		func(ctx context.Context, in *UserPath) (*userReply, error) {
			id, err := in.id()
			if err != nil {
				return nil, err
			}
			u, err := m.read(ctx, id)
			if err != nil {
				return nil, err
			}
			out := m.reply(&u, keysAreOld)
			return out, m.addLastUse(ctx, &out.Body)
		})
	operation(api, "change-user", http.MethodPatch, "/users/{user}", "Change a user", http.StatusOK,
		func(ctx context.Context, in *struct {
			UserPath
			Version
			Body UserChange
		}) (*userReply, error) {
			id, err := in.id()
			if err != nil {
				return nil, err
			}
			expect, err := in.epoch()
			if err != nil {
				return nil, err
			}
			u, err := m.ChangeUser(ctx, id, expect, &in.Body)
			return m.reply(&u, keysAreOld), err
		})
	action(api, "delete-user", http.MethodDelete, "/users/{user}",
		"Delete a user, or an account without buckets and users. It takes some seconds.",
		func(ctx context.Context, in *UserPath) error {
			id, err := in.id()
			if err != nil {
				return err
			}
			return m.DeleteUser(ctx, id)
		})
	operation(api, "create-key", http.MethodPost, "/users/{user}/keys", "Add an access key", http.StatusCreated,
		func(ctx context.Context, in *struct {
			UserPath
			Body NewKey
		}) (*keyReply, error) {
			id, err := in.id()
			if err != nil {
				return nil, err
			}
			k, err := m.AddKey(ctx, id, &in.Body)
			return &keyReply{k}, err
		})
	action(api, "delete-key", http.MethodDelete, "/users/{user}/keys/{key}",
		"Revoke an access key. After 5 seconds nobody accepts it.",
		func(ctx context.Context, in *struct {
			UserPath
			Key string `path:"key"`
		}) error {
			id, err := in.id()
			if err != nil {
				return err
			}
			return m.DeleteKey(ctx, id, in.Key)
		})
	action(api, "replace-key", http.MethodPut, "/users/{user}/keys/{key}",
		"Give an access key from another system a new secret key",
		func(ctx context.Context, in *struct {
			UserPath
			Key  string `path:"key"`
			Body KeyChange
		}) error {
			id, err := in.id()
			if err != nil {
				return err
			}
			n := NewKey{AccessKey: in.Key, SecretKey: in.Body.SecretKey, Expires: in.Body.Expires}
			return m.ReplaceKey(ctx, id, &n)
		})
	operation(api, "create-account", http.MethodPost, "/users/{user}/accounts", "Add an account with a key",
		http.StatusCreated,
		func(ctx context.Context, in *struct {
			UserPath
			Body NewAccount
		}) (*accountReply, error) {
			id, err := in.id()
			if err != nil {
				return nil, err
			}
			a, err := m.AddAccount(ctx, id, &in.Body)
			return &accountReply{a}, err
		})
	operation(api, "get-account", http.MethodGet, "/users/{user}/accounts/{account}", "Get an account", http.StatusOK,
		func(ctx context.Context, in *AccountPath) (*accountReply, error) {
			id, err := in.id()
			if err != nil {
				return nil, err
			}
			a, err := m.Account(ctx, id, in.Account)
			return &accountReply{a}, err
		})
	operation(api, "change-account", http.MethodPatch, "/users/{user}/accounts/{account}", "Change an account",
		http.StatusOK,
		func(ctx context.Context, in *struct {
			AccountPath
			Body AccountChange
		}) (*accountReply, error) {
			id, err := in.id()
			if err != nil {
				return nil, err
			}
			a, err := m.ChangeAccount(ctx, id, in.Account, &in.Body)
			return &accountReply{a}, err
		})
	action(api, "delete-account", http.MethodDelete, "/users/{user}/accounts/{account}",
		"Delete an account with its keys",
		func(ctx context.Context, in *AccountPath) error {
			id, err := in.id()
			if err != nil {
				return err
			}
			return m.DeleteAccount(ctx, id, in.Account)
		})
}
