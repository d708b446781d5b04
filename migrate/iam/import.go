package iam

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"ostor/gateway/account"
	"ostor/gateway/admin"
	"ostor/internal/fault"
)

// Options of [Import].
type Options struct {
	Owner string // the id of the account that owns the copied buckets, and gets the imported users
	// Root is the access key of MinIO's root user, who is not in the export. The root user's
	// service accounts are imported only if Root is set. With RootSecret, the root key is imported
	// too.
	Root, RootSecret string

	Update bool // change what was imported before, if it is different in the export now
	DryRun bool // change nothing, only report

	// Secrets finds the access keys whose secret key in ostor differs from that in the export. If
	// Secrets is nil, Import finds such keys only if the management API shows secret keys.
	Secrets SecretChecker
}

// SecretChecker asks ostor whether it accepts an access key with a certain secret key.
type SecretChecker interface {
	Accepts(ctx context.Context, accessKey, secretKey string) (bool, error)
}

// Report says what Import has done, or would do.
type Report struct {
	Groups   Count  `json:"groups"`
	Users    Count  `json:"users"`
	Accounts Count  `json:"serviceAccounts"`
	Notes    []Note `json:"notes"`
}

// Count says what an import has done with the groups, the users or the service accounts. Same
// counts those that the import has left unchanged. That includes those whose state, policy or
// groups differ from the export, if Options.Update is not set.
type Count struct {
	New     int `json:"new"`
	Changed int `json:"changed"`
	Same    int `json:"unchanged"`
	Failed  int `json:"failed"`
}

// Note says what differs from MinIO after the import, and why.
type Note struct {
	Subject string `json:"subject"` // such as "user alice"
	Text    string `json:"text"`
	Failed  bool   `json:"failed,omitempty"` // the subject was not imported
}

// Failed returns how many groups, users and service accounts could not be imported, for example
// because they conflict with what ostor has already.
func (r *Report) Failed() int { return r.Groups.Failed + r.Users.Failed + r.Accounts.Failed }

// importer has the state of one Import.
type importer struct {
	Options
	*plan
	send      admin.Sender // nil for Check, which assumes a cluster with only the owner
	owner     *admin.User
	report    *Report
	keyOwners map[string]*admin.User // users of the account, by access key
	placed    []string               // for each of plan.groups, its name in ostor; "" if it has failed

	// taken has the names that this import uses. User names have a space in front, to keep them
	// apart from group names.
	taken map[string]bool
}

// Import brings the content of an export to a cluster. send needs the keys of a system account.
// When something was not imported, the report says why, and err is nil. After an error, Import can
// be repeated.
func Import(ctx context.Context, send admin.Sender, e *Export, o Options) (*Report, error) {
	owner, _, err := admin.Call[admin.User](ctx, send, "GET", "/users/"+url.PathEscape(o.Owner), "", nil)
	if err != nil {
		return nil, err
	}
	// Only an IAM user or a role has an Owner. The import needs the root user of an account.
	if owner.Owner != "" || owner.Disabled {
		return nil, fault.New(fault.Invalid, "user %s is disabled or is a member: choose a user who can own "+
			"buckets", owner.Email)
	}
	o.Owner = owner.ID
	return run(ctx, send, e, o, &owner)
}

// Check is a dry run of Import that needs no cluster. It assumes a new cluster with a single user,
// whose e-mail address is owner. That user has the key o.Root if o.RootSecret is set.
func Check(ctx context.Context, e *Export, o Options, owner string) (*Report, error) {
	u := &admin.User{ID: "owner", Email: owner}
	if o.RootSecret != "" {
		u.Keys = []admin.Key{{AccessKey: o.Root, SecretKey: o.RootSecret}}
	}
	o.Owner = u.ID
	o.DryRun = true
	return run(ctx, nil, e, o, u)
}

// run does the work of Import and Check. It plans the import, and then creates the groups before
// the users who join them.
func run(ctx context.Context, send admin.Sender, e *Export, o Options, owner *admin.User) (*Report, error) {
	// The map "taken" begins with the owner's address. Names of users have a space in front there,
	// to keep them apart from names of groups.
	i := &importer{Options: o, plan: newPlan(e, &o, time.Now()), send: send, owner: owner, report: &Report{},
		keyOwners: map[string]*admin.User{}, taken: map[string]bool{" " + strings.ToLower(owner.Email): true}}
	// Learn which access keys the users of the account have already.
	if err := i.eachUser(ctx, "owner", o.Owner, func(u *admin.User) { i.indexKeys(u) }); err != nil {
		return nil, err
	}
	for at := range i.groups {
		if err := i.putGroup(ctx, &i.groups[at]); err != nil {
			return nil, err
		}
	}
	for at := range i.users {
		if err := i.putUser(ctx, &i.users[at]); err != nil {
			return nil, err
		}
	}
	i.report.Notes = append([]Note{}, i.notes...)
	return i.report, nil
}

// indexKeys records u as the owner of each of their access keys.
func (i *importer) indexKeys(u *admin.User) {
	for _, k := range u.Keys {
		i.keyOwners[k.AccessKey] = u
	}
	for _, a := range u.Accounts {
		for _, k := range a.Keys {
			i.keyOwners[k.AccessKey] = u
		}
	}
}

// eachUser calls f for each user that the management API lists for the query filter=value. Without
// a cluster there are no users.
func (i *importer) eachUser(ctx context.Context, filter, value string, f func(*admin.User)) error {
	if i.send == nil {
		return nil
	}
	query := url.Values{filter: {value}, "limit": {"1000"}}
	tried := map[string]bool{}
	for {
		page, _, err := admin.Call[admin.UserPage](ctx, i.send, "GET", "/users?"+query.Encode(), "", nil)
		if err != nil {
			return err
		}
		for at := range page.Users {
			f(&page.Users[at])
		}
		if page.Next == "" {
			return nil
		}
		if tried[page.Next] {
			return fault.New(fault.Corrupt, "the list of users does not get further than %q", page.Next)
		}
		tried[page.Next] = true
		query.Set("after", page.Next)
	}
}

// fail records that a group, user or service account was not imported: it counts the failure in c,
// and adds a note to the report. The parameter "what" is the subject of that note. If err concerns
// more than this one subject, fail returns err instead, which ends the import.
func (i *importer) fail(c *Count, what string, err error) error {
	switch fault.KindOf(err) {
	case fault.Invalid, fault.TooLarge, fault.Exists, fault.NotFound, fault.Precondition:
		c.Failed++
		i.notes = append(i.notes, Note{Subject: what, Text: admin.Text(err), Failed: true})
		return nil
	}
	return err
}

const updateHint = "import-minio-users --update replaces it"

// reconcile handles a group, user or service account that is different in ostor and in the export.
//
// With the option Update, it calls update unless this is a dry run, and counts the item as changed
// unless that call fails. Without the option, it counts the item as unchanged, and adds a note to
// the report. The parameter "what" names the item in that note, and field names the property that
// differs.
func (i *importer) reconcile(c *Count, what, field string, update func() error) error {
	if i.Update {
		return i.apply(&c.Changed, update)
	}
	c.Same++
	i.note(what, "ostor has another "+field+" than MinIO. "+updateHint)
	return nil
}

// apply calls write unless this is a dry run, and increments count unless that call fails.
func (i *importer) apply(count *int, write func() error) error {
	if !i.DryRun {
		if err := write(); err != nil {
			return err
		}
	}
	*count++
	return nil
}

// putGroup creates a group, or finds the one that an earlier import has created. If somebody else's
// group has this name and another policy, that group stays as it is, and the new group gets a
// number after its name.
func (i *importer) putGroup(ctx context.Context, g *wantedGroup) error {
	const maxTries = 100
	c := &i.report.Groups
	what := "group " + g.name
	// Each way out of this function that does not end the import adds one item to i.placed: the
	// group's name in ostor, or "" if the group has failed.
	if err := account.CheckPolicy(g.policy); err != nil {
		i.placed = append(i.placed, "")
		return i.fail(c, what, err)
	}
	for n := 1; n < maxTries; n++ {
		// Find a name for the group. It must be free, or belong to a group that has this policy
		// already, or to a group whose users are all in the account.
		name := numbered(g.name, n)
		if i.taken[name] {
			continue
		}
		path := "/groups/" + url.PathEscape(name)
		found, etag, err := i.getGroup(ctx, path)
		isNew := errors.Is(err, fault.NotFound)
		if err != nil && !isNew {
			return err
		}
		if !isNew && !isEqual(found.Policy, g.policy) {
			ours, err := i.isOurs(ctx, name)
			if err != nil {
				return err
			}
			if !ours {
				continue
			}
		}

		// Take the name, and write the group if it is new or has to be updated.
		i.taken[name] = true
		i.placed = append(i.placed, name)
		put := func() error {
			_, _, err := admin.Call[account.Group](ctx, i.send, "PUT", path, etag, map[string]any{"policy": g.policy})
			return err
		}
		switch {
		case isNew:
			etag = `"0"` // makes the PUT fail if the group exists
			err = i.apply(&c.New, put)
		case isEqual(found.Policy, g.policy):
			c.Same++
		default:
			err = i.reconcile(c, what, "policy", put)
		}
		if err != nil {
			i.placed[len(i.placed)-1] = "" // the group has failed after all
			return i.fail(c, what, err)
		}
		return nil
	}
	i.placed = append(i.placed, "")
	return i.fail(c, what, fault.New(fault.Exists, "there are many groups with this name and other policies"))
}

// getGroup reads a group from the management API. Without a cluster, no group exists.
func (i *importer) getGroup(ctx context.Context, path string) (g account.Group, etag string, err error) {
	if i.send == nil {
		return g, "", fault.NotFound
	}
	return admin.Call[account.Group](ctx, i.send, "GET", path, "", nil)
}

// isOurs reports whether a group has users, and all of them belong to the account into which the
// import goes.
func (i *importer) isOurs(ctx context.Context, group string) (bool, error) {
	users := 0
	others := 0
	err := i.eachUser(ctx, "group", group, func(u *admin.User) {
		users++
		if u.Owner != i.Owner {
			others++
		}
	})
	return users > 0 && others == 0, err
}

// isEqual reports whether two policies are the same, apart from spaces.
func isEqual(a, b json.RawMessage) bool {
	var x, y bytes.Buffer
	return json.Compact(&x, a) == nil && json.Compact(&y, b) == nil && bytes.Equal(x.Bytes(), y.Bytes())
}

// find returns the user whose access key (filter "key") or e-mail address (filter "email") is
// value, or nil if there is none.
func (i *importer) find(ctx context.Context, filter, value string) (found *admin.User, err error) {
	err = i.eachUser(ctx, filter, value, func(u *admin.User) { found = u })
	return found, err
}

// checkKey returns fault.Exists if somebody else has the access key, and fault.Invalid if the key
// is not valid in ostor.
func (i *importer) checkKey(ctx context.Context, k *account.NewKey) error {
	if err := k.Check(i.now); err != nil {
		return err
	}
	u := i.keyOwners[k.AccessKey]
	if u == nil {
		var err error
		u, err = i.find(ctx, "key", k.AccessKey)
		if err != nil {
			return err
		}
	}
	switch {
	case u == nil:
		return nil
	case u.ID == i.Owner || u.Owner == i.Owner:
		return fault.New(fault.Exists, "user %s has the access key %s already", u.Email, k.AccessKey)
	}
	return fault.New(fault.Exists, "user %s has the access key %s already, and cannot use the buckets of %s: "+
		"remove the key there, or choose that user as the owner", u.Email, k.AccessKey, i.owner.Email)
}

// checkSecret returns fault.Exists if ostor has the access key of k with another secret key.
// Applications that use k would then be refused. keys must contain that access key.
func (i *importer) checkSecret(ctx context.Context, keys []admin.Key, k *account.NewKey) (err error) {
	same := true
	at := slices.IndexFunc(keys, func(o admin.Key) bool { return o.AccessKey == k.AccessKey })
	switch {
	case keys[at].SecretKey != "":
		same = keys[at].SecretKey == k.Secret
	case i.Secrets != nil:
		same, err = i.Secrets.Accepts(ctx, k.AccessKey, k.Secret)
	}
	if err != nil || same {
		return err
	}
	return errOtherSecret
}

var errOtherSecret = fault.New(fault.Exists, "ostor has this access key with another secret key")

// keepOwner handles a user of the export whose access key already belongs to the account's root
// user. That happens when ostor runs with the key of MinIO's root user. The key has access to all
// buckets, and stays as it is.
func (i *importer) keepOwner(ctx context.Context, m *wantedUser) error {
	// Report a conflict if the user is disabled or has service accounts. Otherwise the disabled
	// key, or the keys of the service accounts, would get the rights of the root user.
	if m.disabled || len(m.accounts) > 0 {
		return i.checkKey(ctx, &m.key)
	}
	if err := i.checkSecret(ctx, i.owner.Keys, &m.key); err != nil {
		return err
	}
	i.report.Users.Same++
	if m.key.AccessKey != i.Root {
		i.note(m.what, "its access key belongs to "+i.owner.Email+", who owns the buckets: no policy limits it")
	}
	return nil
}

// putUser creates or finds a user, with their key sets.
func (i *importer) putUser(ctx context.Context, m *wantedUser) error {
	// The access key identifies the user: it may be the root user's, an existing user's, or new.
	u := i.keyOwners[m.key.AccessKey]
	hasKey := func(k admin.Key) bool { return k.AccessKey == m.key.AccessKey }
	// Check the user's own policy and groups, still without key sets.
	err := i.checkRights(m, nil)
	switch {
	case err != nil:
	case slices.ContainsFunc(i.owner.Keys, hasKey):
		err = i.keepOwner(ctx, m)
	case u != nil && slices.ContainsFunc(u.Keys, hasKey):
		err = i.changeUser(ctx, m, u)
	default:
		u, err = i.newUser(ctx, m)
	}
	// Without the user, all their service accounts (m.accounts) fail too.
	if err != nil {
		for at := range m.accounts {
			i.report.Accounts.Failed++
			i.note(m.accounts[at].what, "its user was not imported")
		}
		return i.fail(&i.report.Users, m.what, err)
	}
	// A doubt is a reason why MinIO may have refused the user, who is therefore imported as
	// disabled.
	if m.doubt != "" {
		i.noteDoubt(m.what, m.doubt, quoted(u.Email))
	}

	// Import each service account as a key set. sets has those that have succeeded so far, so that
	// a dry run can check the limits for all of them together.
	var sets []account.NewKeySet
	for at := range m.accounts {
		a := &m.accounts[at]
		with := append(slices.Clip(sets), account.NewKeySet{Name: freeName(u, a.names), Disabled: a.disabled,
			Policy: a.policy, Keys: []account.NewKey{a.key}})
		err := account.CheckPolicy(a.policy)
		if err == nil && i.DryRun { // in a real import, the cluster checks the limits
			err = i.checkRights(m, with)
		}
		if err == nil {
			err = i.putAccount(ctx, a, u)
		}
		if err == nil {
			sets = with
			if a.doubt != "" {
				i.noteDoubt(a.what, a.doubt, quoted(u.Email)+" -n "+keySetOf(u, a.key.AccessKey).Name)
			}
		} else {
			// i.fail records the failure, and returns an error only if the whole import must end.
			err = i.fail(&i.report.Accounts, a.what, err)
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// checkRights returns an error if the rights and key sets of a user are beyond the limits of ostor.
func (i *importer) checkRights(m *wantedUser, sets []account.NewKeySet) error {
	if err := account.CheckPolicy(m.policy); err != nil {
		return err
	}
	var groups []account.Group
	for _, at := range m.groups {
		// i.placed has the name of each group in ostor, or "" if the import of the group has
		// failed.
		if i.placed[at] != "" {
			groups = append(groups, account.Group{Name: i.placed[at], Policy: i.groups[at].policy})
		}
	}
	return account.CheckFit(m.policy, groups, sets)
}

// noteDoubt reports that a user or service account is imported as disabled. The parameter "what"
// names the user or service account, and doubt is the reason. The note suggests the command
// `ostor admin enable-user -e`, followed by the parameter "arguments".
func (i *importer) noteDoubt(what, doubt, arguments string) {
	i.note(what, "it is imported as disabled: "+doubt+". To let it in, run: ostor admin enable-user -e "+arguments)
}

// quoted returns a name as a word for a shell.
func quoted(name string) string {
	if allowedName(name) == name {
		return name
	}
	return "'" + strings.ReplaceAll(name, "'", `'\''`) + "'"
}

// keySetOf returns the key set that has an access key, or nil.
func keySetOf(u *admin.User, accessKey string) *admin.Account {
	for at, a := range u.Accounts {
		if slices.ContainsFunc(a.Keys, func(k admin.Key) bool { return k.AccessKey == accessKey }) {
			return &u.Accounts[at]
		}
	}
	return nil
}

// groupsOf returns the names of a user's groups, ascending. A group that failed is left out, which
// reduces the user's rights. If that group has a Deny, groupsOf returns an error.
func (i *importer) groupsOf(m *wantedUser) ([]string, error) {
	names := []string{}
	for _, at := range m.groups {
		// i.placed has the name of each group in ostor, or "" if the import of the group has
		// failed.
		switch {
		case i.placed[at] != "":
			names = append(names, i.placed[at])
		case i.groups[at].denies:
			return nil, fault.New(fault.NotFound, "without the group %s, the user would have more rights",
				i.groups[at].name)
		}
	}
	slices.Sort(names)
	return names, nil
}

// newUser creates a user under the first free one of m.names. A dry run only returns what the user
// would be.
func (i *importer) newUser(ctx context.Context, m *wantedUser) (*admin.User, error) {
	if err := i.checkKey(ctx, &m.key); err != nil {
		return nil, err
	}
	groups, err := i.groupsOf(m)
	if err != nil {
		return nil, err
	}
	// The variable "taken" has the error to return if none of the names is free.
	var taken error
	for _, name := range m.names {
		other, err := i.find(ctx, "email", name)
		if err != nil {
			return nil, err
		}
		// i.taken also has the names of groups. A space in front marks the name of a user.
		if other != nil || i.taken[" "+strings.ToLower(name)] {
			taken = fault.New(fault.Exists,
				"there is a user %s already. gen-access-key -k can give them this access key", name)
			continue
		}
		n := admin.NewUser{Email: name, Owner: i.Owner, Disabled: m.disabled, Policy: m.policy, Groups: groups,
			Keys: []admin.NewKey{keyOf(&m.key)}}
		u := admin.User{Email: name, Owner: i.Owner, Keys: []admin.Key{{AccessKey: m.key.AccessKey}}}
		if !i.DryRun {
			u, _, err = admin.Call[admin.User](ctx, i.send, "POST", "/users", "", n)
			if err != nil {
				return nil, err
			}
		}
		i.taken[" "+strings.ToLower(name)] = true
		i.report.Users.New++
		i.indexKeys(&u)
		return &u, nil
	}
	return nil, taken
}

// keyOf converts a key to the form of the management API.
func keyOf(k *account.NewKey) admin.NewKey {
	n := admin.NewKey{AccessKey: k.AccessKey, SecretKey: k.Secret}
	if !k.Expires.IsZero() {
		n.Expires = &k.Expires
	}
	return n
}

// changeUser compares an existing user with the export, and changes the user if Update is set. In
// the report, the user counts as changed even if only their secret key or its expiry changes.
func (i *importer) changeUser(ctx context.Context, m *wantedUser, u *admin.User) error {
	c := &i.report.Users
	groups, err := i.groupsOf(m)
	if err != nil {
		return err
	}
	isSame := u.Disabled == m.disabled && slices.Equal(u.Groups, groups) && isSamePolicy(u.Policy, m.policy)
	changed, err := i.replaceKey(ctx, u, u.Keys, &m.key)
	if err != nil {
		return err
	}
	switch {
	case isSame && changed:
		c.Changed++
	case isSame:
		c.Same++
	default:
		err = i.reconcile(c, m.what, "state, policy or group of this user", func() error {
			_, _, err := admin.Call[admin.User](ctx, i.send, "PATCH", "/users/"+u.ID, "",
				admin.UserChange{Disabled: &m.disabled, Groups: &groups, Policy: orNull(m.policy)})
			return err
		})
	}
	return err
}

// orNull returns JSON's null for a nil policy. In a PATCH, null removes the old policy.
func orNull(policy json.RawMessage) json.RawMessage {
	if policy == nil {
		return json.RawMessage("null")
	}
	return policy
}

// isSamePolicy reports whether two policies are equal. nil and JSON's null both mean no policy.
func isSamePolicy(a, b json.RawMessage) bool { return isEqual(orNull(a), orNull(b)) }

// replaceKey handles an access key k that ostor has already, and that keys must contain. If Update
// is set, replaceKey stores the secret key and the expiry of k, and reports whether that has
// changed anything. Without Update, a different secret key is an error. A dry run only compares the
// secret keys.
func (i *importer) replaceKey(ctx context.Context, u *admin.User, keys []admin.Key, k *account.NewKey) (
	changed bool, err error) {
	if !i.Update || i.DryRun {
		err = i.checkSecret(ctx, keys, k)
		if !errors.Is(err, errOtherSecret) {
			return false, err
		}
		if i.Update {
			return true, nil
		}
		return false, fault.New(fault.Exists, "%v. %s", err, updateHint)
	}

	// The API may hide secret keys, so the user's ETag before and after the PUT shows whether the
	// key has changed.
	path := "/users/" + u.ID
	_, before, err := admin.Call[admin.User](ctx, i.send, "GET", path, "", nil)
	if err != nil {
		return false, err
	}
	n := keyOf(k)
	_, _, err = admin.Call[struct{}](ctx, i.send, http.MethodPut, path+"/keys/"+url.PathEscape(k.AccessKey), "",
		admin.KeyChange{SecretKey: n.SecretKey, Expires: n.Expires})
	if err != nil {
		return false, err
	}
	_, after, err := admin.Call[admin.User](ctx, i.send, "GET", path, "", nil)
	return before != after, err
}

// putAccount imports a service account as a key set of the user u. If u has its access key already,
// putAccount compares that key set with the export, and changes it if Update is set.
func (i *importer) putAccount(ctx context.Context, a *wantedAccount, u *admin.User) error {
	c := &i.report.Accounts
	if old := keySetOf(u, a.key.AccessKey); old != nil {
		isSame := old.Disabled == a.disabled && isSamePolicy(old.Policy, a.policy)
		changed, err := i.replaceKey(ctx, u, old.Keys, &a.key)
		switch {
		case err != nil:
		case isSame && changed:
			c.Changed++
		case isSame:
			c.Same++
		default:
			err = i.reconcile(c, a.what, "state or policy of this service account", func() error {
				path := "/users/" + u.ID + "/accounts/" + url.PathEscape(old.Name)
				_, _, err := admin.Call[admin.Account](ctx, i.send, "PATCH", path, "",
					admin.AccountChange{Disabled: &a.disabled, Policy: orNull(a.policy)})
				return err
			})
		}
		return err
	}

	// The key set is new. Even a dry run adds it to u, so that the checks of later key sets see its
	// name and its access key.
	if err := i.checkKey(ctx, &a.key); err != nil {
		return err
	}
	n := admin.NewAccount{Name: freeName(u, a.names), Disabled: a.disabled, Policy: a.policy,
		Keys: []admin.NewKey{keyOf(&a.key)}}
	made := admin.Account{Name: n.Name, Keys: []admin.Key{{AccessKey: a.key.AccessKey}}}
	if !i.DryRun {
		if _, _, err := admin.Call[admin.Account](ctx, i.send, "POST", "/users/"+u.ID+"/accounts", "", n); err != nil {
			return err
		}
	}
	c.New++
	u.Accounts = append(u.Accounts, made)
	i.indexKeys(u)
	return nil
}

// freeName returns the first of names that no key set of the user has. If all are taken, it appends
// a number.
func freeName(u *admin.User, names []string) string {
	for n := 1; ; n++ {
		for _, name := range names {
			name = numbered(name, n)
			if !slices.ContainsFunc(u.Accounts, func(a admin.Account) bool { return a.Name == name }) {
				return name
			}
		}
	}
}
