package s3admin

import (
	"cmp"
	"context"
	"encoding/json"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"ostor/gateway/admin"
	"ostor/internal/cli"
	"ostor/internal/fault"
)

const exampleKey = "38e7f6c011776e8d7902"

func keyNoun(open opener) *cobra.Command {
	return newNoun("key", "list, create, disable and revoke access keys",
		`An access key and its secret key let a client sign in. The holder of a key is a user, or the root
user of an account. Each holder can have two keys. For more, use key sets: a key set is a named
group of up to two additional keys, for example for one application.

To rotate a key, create a new key, switch the clients to it, and then delete the old key.

If a key has leaked:
  ostor key disable KEY                    stop it
  ostor trace --access-key KEY --since 7d  see what it did
  ostor key leftovers KEY --since 7d       find what it has left behind
  ostor key replace KEY                    give a new one`,
		keyList(open), keyShow(open), keyCreate(open), keyDelete(open),
		keyDisable(open), keyEnable(open), keyLeftovers(open), keyReplace(open))
}

// ownedKey is an access key with its owner.
type ownedKey struct {
	admin.Key
	Account string `json:"account"`
	User    string `json:"user,omitempty"`
	KeySet  string `json:"keySet,omitempty"`
	State   string `json:"state"` // active, inactive, expired or disabled

	set admin.Account // the key set that has the key; zero for the user's own keys
}

// keysOf returns the keys of the user u: first their own, and then those of their key sets. w has
// the names of u. Unless secrets is true, it leaves the secret keys out.
func keysOf(w admin.Who, u *admin.User, secrets bool) []ownedKey {
	all := []ownedKey{}
	// Treat the user's own keys as a key set without a name. The management API calls a key set an
	// Account.
	for _, set := range slices.Concat([]admin.Account{{Keys: u.Keys}}, u.Accounts) {
		for _, k := range set.Keys {
			owned := ownedKey{Key: k, Account: w.Account, User: w.User, KeySet: set.Name, State: "active", set: set}
			// Keep only the key set's settings, and not its other keys with their secrets.
			owned.set.Keys = nil
			switch {
			case k.Expires != nil && !k.Expires.After(time.Now()):
				owned.State = "expired"
			// Inactive is set if the customer or the operator has switched the key off. Disabled is
			// set only for the operator, whose decision the customer cannot undo.
			case k.Inactive && !k.Disabled:
				owned.State = "inactive"
			case k.Disabled || set.Disabled || u.Disabled:
				owned.State = "disabled"
			}
			if !secrets {
				owned.SecretKey = ""
			}
			all = append(all, owned)
		}
	}
	return all
}

// addKeys adds a line for each access key with its state, and one for its secret key if that is
// known.
func (t *table) addKeys(keys []ownedKey) {
	for i := range keys {
		k := &keys[i]
		text := k.AccessKey + "  " + k.State
		for _, note := range [][2]string{
			{"key set", k.KeySet}, {"expires", timeText(k.Expires)}, {"last used", timeText(k.LastUsed)},
		} {
			if note[1] != "" {
				text += ", " + note[0] + " " + note[1]
			}
		}
		t.add("access key", text)
		if k.SecretKey != "" {
			t.add("secret key", k.SecretKey)
		}
	}
}

// printNew prints a new key with its owner.
func (v *verb) printNew(w admin.Who, k *admin.Key) error {
	t := whoFields(w)
	t.add("access key", k.AccessKey)
	if k.SecretKey != "" {
		t.add("secret key", k.SecretKey)
	}
	if k.Expires != nil {
		t.add("expires", timeText(k.Expires))
	}
	return v.print(struct {
		admin.Who
		*admin.Key
	}{w, k}, t)
}

// secretsWanted reports whether the user has asked for secret keys. It returns an error if they
// have, but the client cannot get secret keys.
type secretsWanted func(*client) (bool, error)

// secretsFlag adds the flag --secrets. Only a client on the store's directory can get secret keys.
func (v *verb) secretsFlag() secretsWanted {
	wanted := v.Flags().Bool("secrets", false, "show secret keys; needs the store's directory")
	return func(c *client) (bool, error) {
		if *wanted && c.mount == "" {
			return false, cli.Usage(fault.New(fault.Invalid, "an endpoint sends no secret keys: use --secrets on a "+
				"host with the mount, or make a new key with ostor key create"))
		}
		return *wanted, nil
	}
}

// findKeyOwner returns the account or user who has an access key. Unlike admin.FindWho, it accepts
// only a key, and not the name of a user.
func findKeyOwner(ctx context.Context, c *client, key string) (admin.Who, error) {
	page, err := call[admin.UserPage](ctx, c, "GET", "/users?key="+url.QueryEscape(key), nil)
	if err != nil {
		return admin.Who{}, err
	}
	if len(page.Users) == 0 {
		return admin.Who{}, errNoKeyOwner(ctx, c, key)
	}
	return admin.FindWho(ctx, c.do, page.Users[0].ID)
}

func keyList(open opener) *cobra.Command {
	v := newVerb(open, "list", "list access keys with their holders",
		"list prints the access keys, their holders and states, and the minute in which each was last used.",
		"ostor key list ./data", "ostor key list --user web", "ostor key list --account "+exampleAccount+" --secrets")
	only := v.Flags().String("account", "", "list only the keys of this `ACCOUNT` and of its users")
	user := v.Flags().String("user", "", "list only the keys of this `USER`")
	v.MarkFlagsMutuallyExclusive("account", "user")
	secrets := v.secretsFlag()
	// A long list takes time, so the usual timeout does not apply.
	v.slow = true
	return v.do(func(ctx context.Context, c *client) error {
		showSecrets, err := secrets(c)
		if err != nil {
			return err
		}

		// Read the keys of the account that --account or --user names, or of all accounts.
		var w admin.Who
		if *user != "" {
			w, err = admin.FindWho(ctx, c.do, *user)
		} else {
			w, err = accountFilter(ctx, c, *only)
		}
		if err != nil {
			return err
		}
		people, err := readPeople(ctx, c, admin.Who{ID: w.AccountID}, showSecrets)
		if err != nil {
			return err
		}
		keys := []ownedKey{}
		for _, p := range people {
			if *user == "" || p.ID == w.ID {
				keys = append(keys, p.Keys...)
			}
		}
		uses, err := lastUses(ctx, c)
		if err != nil {
			return err
		}

		// With --secrets, the last column has the secret key in place of the last use.
		t := table{{"ACCESS KEY", "ACCOUNT", "USER", "KEY SET", "STATE", "EXPIRES", "LAST USED"}}
		if showSecrets {
			t[0][len(t[0])-1] = "SECRET KEY"
		}
		for i := range keys {
			k := &keys[i]
			if at, used := uses[k.AccessKey]; used {
				k.LastUsed = &at
			}
			last := cmp.Or(timeText(k.LastUsed), "never")
			if showSecrets {
				last = k.SecretKey
			} else if uses == nil {
				// The endpoint runs an older release, which cannot list the last uses.
				last = "unknown"
			}
			t.add(k.AccessKey, k.Account, k.User, k.KeySet, k.State, timeText(k.Expires), last)
		}
		return v.print(map[string]any{"keys": keys}, t)
	})
}

// keyDetails is everything that decides what an access key can do, except for its owner's policies.
type keyDetails struct {
	ownedKey
	Kind            string          `json:"type"` // "application" in a key set, else "personal"
	Label           string          `json:"label,omitempty"`
	Policy          json.RawMessage `json:"policy,omitempty"`
	System          bool            `json:"system,omitempty"`
	UserDisabled    bool            `json:"userDisabled,omitempty"`
	AccountDisabled bool            `json:"accountDisabled,omitempty"`
	Refused         string          `json:"refused,omitempty"` // all reasons for which the key does not work

	owner admin.Who
}

// readKey returns the details of an access key, with the reasons for which it does not work.
func readKey(ctx context.Context, c *client, key string, secrets secretsWanted) (*keyDetails, error) {
	p, err := readPerson(ctx, c, findKeyOwner, key, secrets)
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(p.Keys, func(k ownedKey) bool { return k.AccessKey == key })
	if at < 0 {
		return nil, fault.New(fault.NotFound, "the access key %q was deleted meanwhile", key)
	}
	k := &keyDetails{ownedKey: p.Keys[at], Kind: "personal", Policy: p.Keys[at].set.Policy, owner: p.Who,
		UserDisabled: p.Disabled && p.User != "", AccountDisabled: p.Locked}
	// A key with a policy of its own does not have all rights of a system account.
	k.System = p.System && k.Policy == nil
	if k.KeySet != "" {
		k.Kind = "application"
	}
	if k.set.Label != nil {
		k.Label = *k.set.Label
	}
	k.Refused = k.reasons()
	return k, nil
}

// reasons says why the key does not work. It returns "" if it works.
func (k *keyDetails) reasons() string {
	var all []string
	for _, reason := range []struct {
		holds bool
		text  string
	}{
		{k.State == "expired", "it has expired"},
		{k.Disabled, "the operator has disabled it"},
		{k.Inactive && !k.Disabled, "it was deactivated in its account"},
		{k.set.Disabled, "its key set " + k.KeySet + " is disabled"},
		{k.UserDisabled, "its user is disabled"},
		{k.AccountDisabled, "its account is disabled"},
	} {
		if reason.holds {
			all = append(all, reason.text)
		}
	}
	return strings.Join(all, ", and ")
}

// fields returns the lines of ostor key show.
func (k *keyDetails) fields() table {
	t := whoFields(k.owner)
	t.addKeys([]ownedKey{k.ownedKey})
	t.add("created", timeText(&k.Created))
	t.add("expires", cmp.Or(timeText(k.Expires), "never"))
	t.add("last used", cmp.Or(timeText(k.LastUsed), "never"))
	t.add("kind", k.Kind)
	if k.Label != "" {
		t.add("label", k.Label)
	}
	rights := "all rights of its user"
	switch {
	case k.Policy != nil:
		rights = "the rights of its user that its own policy allows too"
	case k.System:
		rights = "all rights of a system account, which manages the store"
	// A key without a user belongs to the account's root user.
	case k.User == "":
		rights = "all rights of the account's root user"
	}
	t.add("rights", rights)
	if k.Policy != nil {
		t.add("policy", string(k.Policy))
	}
	if k.Refused != "" {
		t.add("refused", "because "+k.Refused)
	}
	return t
}

func keyShow(open opener) *cobra.Command {
	v := newVerb(open, "show KEY", "show who holds an access key, whether it works, and when it was last used",
		`show prints the holder, state, expiry, kind and own policy of an access key. The last use is right
to the minute, and includes the key's temporary keys. For a deleted key, show fails, and says whose
key it was and who has deleted it.`,
		"ostor key show "+exampleKey, "ostor key show ./data "+exampleKey+" --secrets")
	secrets := v.secretsFlag()
	return v.do(func(ctx context.Context, c *client) error {
		k, err := readKey(ctx, c, v.names[0], secrets)
		if err != nil {
			return err
		}
		return v.print(k, k.fields())
	})
}

func keyCreate(open opener) *cobra.Command {
	v := newVerb(open, "create HOLDER", "give an account or user another access key",
		`create makes an access key for an account or user, and prints it with its secret key. Name the
HOLDER by `+whoHelp+`.

To keep using a key from another system, give it with --access-key. The command then asks for the
secret key, or reads the secret key from standard input.`,
		"ostor key create web --expires 90d", "ostor key create ./data "+exampleAccount+" --key-set backup",
		"ostor key create web --access-key AKIAIOSFODNN7EXAMPLE <secret.txt")
	set := v.Flags().String("key-set", "", "`NAME` of the key set that gets the key; a missing key set is created")
	key := v.Flags().String("access-key", "", "import this existing access `KEY` instead of generating one")
	expires := v.expiresFlag()
	return v.do(func(ctx context.Context, c *client) error {
		n, err := v.newKey(*key, *expires)
		if err != nil {
			return err
		}
		id, err := findUser(ctx, c, v.names[0])
		if err != nil {
			return err
		}
		w, err := admin.FindWho(ctx, c.do, id)
		if err != nil {
			return err
		}
		k, err := addKey(ctx, c, w.ID, *set, n)
		if err != nil {
			return err
		}
		if *key != "" {
			k.SecretKey = "" // do not print a secret that the user has supplied
		}
		return v.printNew(w, &k)
	})
}

// addKey gives a new key to the user whose id is given. If set is not empty, the key goes into the
// key set of that name, which addKey creates if necessary.
func addKey(ctx context.Context, c *client, id, set string, n admin.NewKey) (admin.Key, error) {
	u, err := call[admin.User](ctx, c, "GET", "/users/"+id, nil)
	if err != nil {
		return admin.Key{}, err
	}
	// The management API calls a key set an account.
	if set == "" || slices.ContainsFunc(u.Accounts, func(a admin.Account) bool { return a.Name == set }) {
		n.Account = set
		return call[admin.Key](ctx, c, "POST", "/users/"+id+"/keys", n)
	}
	made, err := call[admin.Account](ctx, c, "POST", "/users/"+id+"/accounts",
		admin.NewAccount{Name: set, Keys: []admin.NewKey{n}})
	if err != nil {
		return admin.Key{}, err
	}
	return made.Keys[0], nil
}

func keyDelete(open opener) *cobra.Command {
	v := newVerb(open, "delete KEY", "revoke an access key",
		`delete revokes an access key. Within five seconds, all gateways refuse requests that are signed with
it. The holder keeps their other keys.`,
		"ostor key delete "+exampleKey)
	return v.do(func(ctx context.Context, c *client) error {
		key := v.names[0]
		w, err := findKeyOwner(ctx, c, key)
		if err != nil {
			return err
		}
		if _, err := call[struct{}](ctx, c, "DELETE", keyPath(w, key), nil); err != nil {
			return err
		}
		return v.done("key", key, "deleted")
	})
}
