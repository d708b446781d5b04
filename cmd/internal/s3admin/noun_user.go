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

	"ostor"
	"ostor/gateway/admin"
	"ostor/internal/fault"
	"ostor/internal/iam/adminpolicy"
	"ostor/internal/iam/declared"
)

// userNoun returns ostor user with its subcommands.
func userNoun(open opener) *cobra.Command {
	const disable, enable = true, false
	return newNoun("user", "list and manage the users in accounts, and explain their rights",
		`A user is an identity inside an account, for a person or an application. A user owns no buckets.
They work in the account's buckets, and may do only what policies allow.

USER is the name of a user or role, one of their access keys, their ARN, or their id. If several
accounts have a user with that name, write ACCOUNT/NAME.`,
		userList(open), userShow(open), userCreate(open), userDelete(open),
		switchVerb(open, "user", "web", findPrincipal, disable), switchVerb(open, "user", "web", findPrincipal, enable),
		userExplain(open))
}

// person is an account, a user or a role, with their keys.
type person struct {
	admin.Who
	Disabled bool            `json:"disabled"`
	Locked   bool            `json:"accountDisabled,omitempty"` // the whole account is disabled
	System   bool            `json:"system,omitempty"`
	Created  time.Time       `json:"created"`
	Groups   []string        `json:"operatorGroups"`
	Policy   json.RawMessage `json:"operatorPolicy,omitempty"`
	Keys     []ownedKey      `json:"keys"`

	Roles  []adminpolicy.Role `json:"roles,omitempty"`  // the roles of an administrator
	Access *admin.UserAccess  `json:"access,omitempty"` // set only by the show commands
}

// personOf describes the user u. root is the root user of their account, and may be u itself.
// Unless secrets is true, it leaves the secret keys out.
func personOf(u, root *admin.User, secrets bool) *person {
	w := u.Who(root.Email)
	// The keys of a user count as disabled if the whole account is.
	acting := *u
	acting.Disabled = u.Disabled || root.Disabled
	return &person{Who: w, Disabled: u.Disabled, Locked: root.Disabled, System: u.System, Created: u.Created,
		Groups: u.Groups, Policy: u.Policy, Roles: u.Roles, Keys: keysOf(w, &acting, secrets)}
}

// state says whether the person is enabled, and which rights as an administrator they have.
func (p *person) state() string {
	if p.Locked && !p.Disabled {
		return "account disabled"
	}
	return accountState(p.Disabled, p.System, p.Roles)
}

// readPerson looks text up with find, and returns that account or user with their keys, including
// when each key was last used.
func readPerson(ctx context.Context, c *client, find finder, text string, secrets secretsWanted) (*person, error) {
	showSecrets, err := secrets(c)
	if err != nil {
		return nil, err
	}
	w, err := find(ctx, c, text)
	if err != nil {
		return nil, err
	}
	u, err := call[admin.User](ctx, c, "GET", "/users/"+w.ID, nil)
	// u.Owner is the id of the user's account. It is empty if u is the root user itself.
	root := u
	if err == nil && u.Owner != "" {
		root, err = call[admin.User](ctx, c, "GET", "/users/"+u.Owner, nil)
	}
	return personOf(&u, &root, showSecrets), err
}

// readPeople returns the root user, the users and the roles of an account, sorted by account and
// name. If account is the zero Who, it returns those of all accounts. Unless secrets is true, it
// leaves the secret keys out.
func readPeople(ctx context.Context, c *client, account admin.Who, secrets bool) ([]*person, error) {
	var users []admin.User
	filter := url.Values{}
	byID := map[string]*admin.User{}
	if account.ID != "" {
		root, err := call[admin.User](ctx, c, "GET", "/users/"+account.ID, nil)
		if err != nil {
			return nil, err
		}
		users = append(users, root)
		filter.Set("owner", account.ID)
	}
	if err := eachUser(ctx, c, filter, func(page []admin.User) error {
		users = append(users, page...)
		return nil
	}); err != nil {
		return nil, err
	}
	for i := range users {
		byID[users[i].ID] = &users[i]
	}
	all := []*person{}
	for i := range users {
		u := &users[i]
		// Skip a user whose account is not in the list. Such an account was created during the
		// listing, after its page had been read.
		if root := byID[cmp.Or(u.Owner, u.ID)]; root != nil {
			all = append(all, personOf(u, root, secrets))
		}
	}
	slices.SortFunc(all, func(a, b *person) int {
		return cmp.Or(cmp.Compare(a.Account, b.Account), cmp.Compare(a.User, b.User))
	})
	return all, nil
}

// whoFields returns the lines that begin the output about an account, a user or a role: the
// account's e-mail address, and the name of the user or role.
func whoFields(w admin.Who) table {
	t := table{{"account", w.Account}}
	if w.User != "" {
		t.add(kindOf(w), w.User)
	}
	return t
}

func kindOf(w admin.Who) string {
	if w.Role {
		return "role"
	}
	return "user"
}

// fields returns the first lines of ostor account show and ostor user show.
func (p *person) fields() table {
	t := whoFields(p.Who)
	t.add("id", p.ID)
	t.add("state", p.state())
	t.add("created", timeText(&p.Created))
	if len(p.Groups) > 0 {
		t.add("operator groups", strings.Join(p.Groups, ", "))
	}
	if p.Policy != nil {
		t.add("operator's policy", "see ostor admin query-policy -i "+p.ID)
	}
	return t
}

func userList(open opener) *cobra.Command {
	const noLongHelp = ""
	v := newVerb(open, "list", "list the users and roles of all accounts, or of one", noLongHelp,
		"ostor user list ./data", "ostor user list --account "+exampleAccount)
	only := v.Flags().String("account", "", "list only the users of this `ACCOUNT`")
	v.slow = true
	return v.do(func(ctx context.Context, c *client) error {
		account, err := accountFilter(ctx, c, *only)
		if err != nil {
			return err
		}
		const withSecrets = false
		all, err := readPeople(ctx, c, account, withSecrets)
		if err != nil {
			return err
		}
		// Leave out the root users, which have no name.
		all = slices.DeleteFunc(all, func(p *person) bool { return p.User == "" })
		t := table{{"NAME", "ACCOUNT", "KIND", "KEYS", "STATE"}}
		for _, p := range all {
			t.add(p.User, p.Account, kindOf(p.Who), numberText(int64(len(p.Keys))), p.state())
		}
		return v.print(map[string]any{"users": all}, t)
	})
}

func userShow(open opener) *cobra.Command {
	v := newVerb(open, "show USER", "show a user with their keys, groups and policies",
		`show prints a user's account, state, keys and groups, and every policy that counts for them: their
own, those of their groups, their boundary, and the operator's. For a role, it prints who may assume
it. To ask whether they may do something, use ostor user explain.`,
		"ostor user show web", "ostor user show ./data "+exampleAccount+"/web --secrets")
	secrets := v.secretsFlag()
	return v.do(func(ctx context.Context, c *client) error {
		p, err := readPerson(ctx, c, findPrincipal, v.names[0], secrets)
		if err != nil {
			return err
		}
		t := p.fields()
		p.Access = readAccess[admin.UserAccess](ctx, v.subcommand, c, "/users/"+p.ID)
		t.addUserAccess(ctx, c, p.Who, p.Access)
		t.addKeys(p.Keys)
		return v.print(p, t)
	})
}

const ownerHelp = "the `ACCOUNT` that gets it (default: the first account, admin@ostor.local)"

func userCreate(open opener) *cobra.Command {
	v := newVerb(open, "create NAME", "create a user with an access key",
		`create makes a user in an account, and prints their access key and secret key. The user belongs to
the first account, admin@ostor.local, unless you name another account with --account.

--read and --read-write give the user access to a bucket, or to one folder of a bucket. The bucket
must already exist in that account. To grant other rights, use the console, aws iam, or ostor admin
set-policy.`,
		"ostor user create web --account "+exampleAccount+" --read-write photos",
		"ostor user create ./data reporter --read s3://reports/public")
	owner := v.Flags().String("account", "", ownerHelp)
	read := v.Flags().StringArray("read", nil, "`BUCKET` or BUCKET/FOLDER that they may read; can be repeated")
	write := v.Flags().StringArray("read-write", nil, "`BUCKET` or BUCKET/FOLDER that they may also change")
	return v.do(func(ctx context.Context, c *client) error {
		want := declared.User{Entry: declared.Entry{Name: v.names[0]},
			Rights: declared.Rights{Read: withoutSchemes(*read), ReadWrite: withoutSchemes(*write)}}
		account, err := createIn(ctx, c, *owner, declared.Account{Users: []declared.User{want}})
		if err != nil {
			return err
		}

		// Give the new user a key. The API knows the user by the e-mail address NAME@ACCOUNT-ID.
		u, err := userByEmail(ctx, c, want.Name+"@"+account.ID)
		if err != nil {
			return err
		}
		k, err := call[admin.Key](ctx, c, "POST", "/users/"+u.ID+"/keys", admin.NewKey{})
		if err != nil {
			return fault.Wrap(fault.KindOf(err), err, "the user has no key yet: run ostor key create")
		}
		return v.printNew(u.Who(account.Account), &k)
	})
}

// withoutSchemes turns s3:// URLs and ARNs into plain BUCKET or BUCKET/FOLDER.
func withoutSchemes(paths []string) (plain []string) {
	for _, p := range paths {
		if resource, isARN := strings.CutPrefix(p, bucketARN); isARN {
			p = strings.TrimSuffix(resource, "/*")
		}
		plain = append(plain, strings.TrimPrefix(p, "s3://"))
	}
	return plain
}

// createIn creates buckets or users in the account that owner names, or in the first account if
// owner is empty. It returns that account.
func createIn(ctx context.Context, c *client, owner string, what declared.Account) (admin.Who, error) {
	w, err := findAccount(ctx, c, cmp.Or(owner, ostor.FirstUser))
	if err != nil {
		if owner == "" && fault.KindOf(err) == fault.NotFound {
			err = fault.New(fault.NotFound, "there is no account %s: name another with --account", ostor.FirstUser)
		}
		return w, err
	}
	root, err := call[admin.User](ctx, c, "GET", "/users/"+w.ID, nil)
	if err != nil {
		return w, err
	}
	// Send no e-mail address for the first account. The API then chooses that account itself, and
	// refuses the request if a customer has taken the e-mail address of the first account.
	isFirst := root.System && strings.EqualFold(w.Account, ostor.FirstUser)
	if owner != "" && !isFirst {
		what.Email = w.Account
	}
	_, err = call[declared.Report](ctx, c, "POST", "/apply", declared.Request{Account: what, OnlyNew: true})
	return w, err
}

func userDelete(open opener) *cobra.Command {
	v := newVerb(open, "delete USER", "delete a user with their keys",
		`delete removes a user or role, and their keys. The objects that they have uploaded stay, because
objects belong to the account.`,
		"ostor user delete "+exampleAccount+"/web")
	return v.do(func(ctx context.Context, c *client) error {
		w, err := findPrincipal(ctx, c, v.names[0])
		if err != nil {
			return err
		}
		if _, err := call[struct{}](ctx, c, "DELETE", "/users/"+w.ID, nil); err != nil {
			return err
		}
		return v.done("user", w.String(), "deleted")
	})
}

func userExplain(open opener) *cobra.Command {
	v := newVerb(open, "explain USER ACTION RESOURCE", "say whether a user may do something, and which rule decides",
		`explain says whether a request would be allowed, and which rule decides. Use it when a client gets
AccessDenied, or to check a new policy. It does not carry out the request.

  USER       a user, an account, or the word anonymous. If you give an access key, the policy
             of that key counts too
  ACTION     an S3 operation such as ListObjectsV2, or a policy action such as s3:ListBucket
             or admin:DeleteBucket
  RESOURCE   s3://BUCKET or s3://BUCKET/KEY. For ListBuckets, write s3://. For an action of
             admin:, it can also be an account, a user, or '*' for the whole store

The bucket must exist. To ask about reading an object, name an object that exists.`,
		"ostor user explain web ListObjectsV2 s3://invoices",
		"ostor user explain ./data anonymous GetObject s3://photos/a.jpg --condition aws:SourceIp=192.0.2.1")
	conditions := v.Flags().StringArray("condition", nil, "`NAME=VALUE` of a condition key")
	return v.do(func(ctx context.Context, c *client) error {
		return v.explain(ctx, c, v.names[0], v.names[1], v.names[2], *conditions)
	})
}
