package console

import (
	"cmp"
	"encoding/json"
	"strconv"
	"strings"

	"ostor/gateway/admin"
	"ostor/gateway/limits"
	"ostor/gateway/policy"
	"ostor/internal/iam/adminpolicy"
	"ostor/internal/iam/entity"
	"ostor/internal/s3client"
	"ostor/internal/text/parse"
)

// The management API has older words than these pages. Its "user" is the root user of an account
// or, if it has an owner, an IAM user or a role in that account. Its "account" is a key set.

const (
	accountsSection, accountsURL = "Accounts", "./admin/accounts"
	overviewTab                  = "Overview"
)

// accountsPage lists accounts by name. A search also finds users and roles, and accepts an id as
// well as a name.
type accountsPage struct {
	Rows       []accountRow
	Find, Next string
	First      bool // this page has the first rows of the list
}

type accountRow struct {
	admin.User
	Link *entityLink // set if the row is a user or role
	Name string      // the name of a user or role includes the name of its account

	Size, Quota string // Size and Quota are set only in the row of an account; "" = not known
}

// listAccounts shows the operator's list of accounts. If the browser already shows the page and
// asks for more rows, it sends only these rows.
func (req *request) listAccounts() error {
	q := req.r.URL.Query()
	p := &accountsPage{Find: strings.TrimSpace(q.Get("find")), First: q.Get("after") == ""}
	var list admin.UserPage
	// Users and roles are included only in a search.
	err := req.manage("GET", withParams("/accounts", "find", p.Find, "users", strconv.FormatBool(p.Find != ""),
		"after", q.Get("after")), nil, &list)
	if err != nil {
		return err
	}
	if list.Next != "" {
		p.Next = withParams(accountsURL, "find", p.Find, "after", list.Next)
	}

	// A search text of the right length may be an id. If it is none, the lookup just fails.
	if p.First && len(p.Find) == idDigits {
		var byID admin.User
		if err := req.manage("GET", userPath(strings.ToLower(p.Find)), nil, &byID); err == nil {
			list.Users = append([]admin.User{byID}, list.Users...)
		}
	}

	names := fullNames{}
	for i := range list.Users {
		row := accountRow{User: list.Users[i], Name: names.of(req, &list.Users[i])}
		// Only users and roles have an owner, which is their account. Their rows get a link.
		if row.Owner != "" {
			row.Link = new(linkOf(&row.User))
		}
		p.Rows = append(p.Rows, row)
	}
	req.addSizes(p.Rows)
	if req.isPart() {
		return req.fragment("operator-accounts", "rows", p)
	}
	return req.show("operator-accounts", accountsSection, accountsSection, p)
}

// createAccount creates an account with a first key, and shows that key.
func (req *request) createAccount() error {
	if err := req.readForm(); err != nil {
		return err
	}
	roles, err := adminpolicy.ParseRoles(req.r.PostForm["role"]...)
	if err != nil {
		return err
	}
	in := admin.NewUser{Email: req.field("email"), System: req.field("system") != "", Roles: roles,
		Keys: []admin.NewKey{req.newKey()}}
	// Only the form of the old address /admin/users has the field "owner".
	if owner := req.field("owner"); owner != "" {
		in.Owner, err = req.userOf(owner)
		if err != nil {
			return err
		}
	}
	var u admin.User
	if err := req.manage("POST", "/users", in, &u); err != nil {
		return err
	}
	return req.showKeys(&u, u.Keys)
}

// newKey returns the access key and the secret that the user has typed, in the form of the
// management API. What is empty will be generated.
func (req *request) newKey() admin.NewKey {
	k := req.chosenKey()
	return admin.NewKey{AccessKey: k.AccessKey, SecretKey: k.Secret}
}

// showKeys shows the operator the new keys of an account or a user, with their secrets.
func (req *request) showKeys(u *admin.User, keys []admin.Key) error {
	p := &newKeyPage{Identity: nameOf(*u), Back: operatorURL(*u)}
	for _, k := range keys {
		p.Keys = append(p.Keys, entity.Key{AccessKey: k.AccessKey, Secret: k.SecretKey})
	}
	return req.showNewKeys(accountsSection, p)
}

// linkOf converts a user or role of the management API into a link to its IAM entity. In the API,
// the e-mail address is NAME@ACCOUNT-ID for a user, and NAME@roles.ACCOUNT-ID for a role. A user
// whom the operator has created can have any other e-mail address, which is then the user's name.
func linkOf(u *admin.User) entityLink {
	if name, ok := strings.CutSuffix(u.Email, "@roles."+u.Owner); ok {
		return entityLink{entity.Role.Named(name), accountID(u.Owner)}
	}
	return entityLink{entity.User.Named(strings.TrimSuffix(u.Email, "@"+u.Owner)), accountID(u.Owner)}
}

// nameOf returns the name of an account, or of a user or role within its account.
func nameOf(u admin.User) string {
	if u.Owner == "" {
		return u.Email
	}
	return linkOf(&u).Name
}

// operatorURL returns the URL of the operator's page for an account, a user or a role.
func operatorURL(u admin.User) string {
	if u.Owner == "" {
		return accountID(u.ID).url("")
	}
	return withParams(accountID(u.Owner).url(""), "user", u.ID)
}

// fullNames caches full names by id. The full name of a user or role includes its account, so that
// users of different accounts can be told apart.
type fullNames map[string]string

// ofID returns the full name for an id. It returns the id itself if the lookup fails, as for a
// deleted user.
func (n fullNames) ofID(req *request, id string) string {
	if n[id] == "" {
		var u admin.User
		// Store the id first. It stays if the lookup fails.
		n[id] = id
		if req.manage("GET", userPath(id), nil, &u) == nil {
			n[id] = n.of(req, &u)
		}
	}
	return n[id]
}

// of returns the full name of an account, or of a user or role, as in "ann in shop@example.com".
func (n fullNames) of(req *request, u *admin.User) string {
	if u.Owner == "" {
		return u.Email
	}
	return nameOf(*u) + " in " + n.ofID(req, u.Owner)
}

// accountPage has what the operator sets for an account, or for a user or role in it.
type accountPage struct {
	admin.User
	Link      *entityLink      // set on the page of a user or role
	Usage     *admin.UserUsage // set on the page of an account, unless the usage is not known
	Buckets   []admin.Bucket
	More      bool // the account has more buckets than the page shows
	Quota     string
	Rates     []rate
	AllGroups []string // the operator groups that the page offers
	Self      bool     // the page shows the signed-in user
	Policy    policyPart
}

func userPath(id string) string { return "/users/" + s3client.Segment(id) }

// subject returns the id of the account, user or role that the request is about.
func (req *request) subject() string {
	return cmp.Or(req.r.URL.Query().Get("user"), req.r.PathValue("account"))
}

// showAccount shows the operator's page of an account. With the query parameter "user", it shows
// the page of a user or role in that account.
func (req *request) showAccount() error {
	p := &accountPage{User: *req.account}
	tab := overviewTab
	if req.r.URL.Query().Get("user") != "" {
		p.User = admin.User{}
		if err := req.manage("GET", userPath(req.subject()), nil, &p.User); err != nil {
			return err
		}
		if p.Owner != req.account.ID {
			return req.noPage()
		}
		p.Link = new(linkOf(&p.User))
		tab = p.Link.Of().Title
	} else if err := req.readStored(p); err != nil {
		return err
	}

	// Offer all operator groups. If the signed-in user may not list them, offer only the groups to
	// which the shown account, user or role belongs already.
	p.AllGroups = p.Groups
	if req.may(adminpolicy.ListPolicies) {
		all, err := req.operatorGroups()
		if err != nil {
			return err
		}
		p.AllGroups = all
	}
	p.Policy = req.policyPart(indented(string(p.User.Policy)))
	p.Quota, p.Rates = describeLimits(&p.Limits)
	p.Self = p.ID == req.self()
	return req.show("operator-account", tab, nameOf(p.User), p)
}

// readStored reads the usage and the first buckets of an account.
func (req *request) readStored(p *accountPage) error {
	var usage admin.UserUsage
	// Ignore an error, because the rest of the page is useful without the usage.
	if req.manage("GET", userPath(p.ID)+"/usage", nil, &usage) == nil {
		p.Usage = &usage
	}
	if !req.may(adminpolicy.ListBuckets) {
		return nil
	}
	var buckets admin.BucketPage
	err := req.manage("GET", withParams("/buckets", "owner", p.ID, "limit", "50"), nil, &buckets)
	p.Buckets = buckets.Buckets
	p.More = buckets.Next != ""
	return err
}

// self returns the id of the signed-in IAM user or role, or that of the account for a root user.
func (req *request) self() string {
	if req.who.Member != 0 {
		return idText(req.who.Member)
	}
	return idText(req.who.UserID)
}

const idDigits = 16

// idText formats an id as the management API does: in hexadecimal, padded with zeros.
func idText(id uint64) string {
	s := strconv.FormatUint(id, 16)
	return strings.Repeat("0", idDigits-len(s)) + s
}

// changeAccount makes one of the changes that an [accountPage] offers.
func (req *request) changeAccount() error {
	if err := req.readForm(); err != nil {
		return err
	}
	form := req.r.PostForm
	if form.Get("do") == "check-policy" {
		return req.fragment("operator-account", "explained", req.policyPart(form.Get("policy")))
	}

	// The page is about an account, or about a user or role in it.
	path := userPath(req.subject())
	var u admin.User
	if err := req.manage("GET", path, nil, &u); err != nil {
		return err
	}
	name := nameOf(u)
	back := operatorURL(u)
	text := ""
	var err error
	switch form.Get("do") {
	case "key": // Create a key. The form's field "account" names the key set that gets the key.
		var k admin.Key
		in := req.newKey()
		in.Account = form.Get("account")
		if err := req.manage("POST", path+"/keys", in, &k); err != nil {
			return err
		}
		return req.showKeys(&u, []admin.Key{k})
	case "account": // The management API calls a key set an account.
		var a admin.Account
		in := admin.NewAccount{Name: req.field("name"), Keys: []admin.NewKey{req.newKey()}}
		if err := req.manage("POST", path+"/accounts", in, &a); err != nil {
			return err
		}
		return req.showKeys(&u, a.Keys)
	case "revoke":
		text = "Key revoked."
		err = req.manage("DELETE", path+"/keys/"+s3client.Segment(form.Get("key")), nil, nil)
	case "delete-account": // The management API calls a key set an account.
		keySet := path + "/accounts/" + s3client.Segment(form.Get("account"))
		text = "Key set deleted."
		err = req.manage("DELETE", keySet, nil, nil)
	case "disable", "enable":
		off := form.Get("do") == "disable"
		text = name + " is enabled."
		if off {
			text = name + " is disabled: all its requests are refused."
		}
		err = req.manage("PATCH", path, admin.UserChange{Disabled: &off}, nil)
	case "limits":
		var c limits.Change
		c, err = req.readLimits()
		if err == nil {
			text = "Limits saved."
			err = req.manage("PATCH", path, admin.UserChange{Limits: c}, nil)
		}
	case "groups":
		// The slice must not be nil, because JSON null would leave the groups unchanged.
		groups := append([]string{}, form["group"]...)
		text = "Operator groups saved."
		err = req.manage("PATCH", path, admin.UserChange{Groups: &groups}, nil)
	case "policy":
		// An empty text removes the policy.
		doc := json.RawMessage("null")
		if strings.TrimSpace(form.Get("policy")) != "" {
			doc, err = req.readOwnPolicy()
			if err != nil {
				return err
			}
		}
		text = "Policy saved."
		err = req.manage("PATCH", path, admin.UserChange{Policy: doc}, nil)
	case "delete":
		back = accountsURL
		// After deleting a user or role, go back to the list of its kind in its account.
		if u.Owner != "" {
			back = linkOf(&u).Of().List()
		}
		text = name + " deleted."
		err = req.manage("DELETE", path, nil, nil)
	default:
		err = errOldPage
	}
	if err != nil {
		return err
	}
	return req.done(back, text)
}

// readOwnPolicy checks and returns the policy that the operator has typed into the form. The
// management API gets the policy in one line, so only this check can name the line of a mistake.
func (req *request) readOwnPolicy() (json.RawMessage, error) {
	doc := parse.Text([]byte(req.r.PostForm.Get("policy")))
	err := parse.CheckJSONSize(doc, maxPolicyValues)
	if err == nil {
		_, err = parse.ParseJSON(doc)
	}
	// Do not check the statements of a policy above the size limit. Leave it to the management API,
	// because it may fit once its spaces are removed.
	if err == nil && len(doc) <= policy.MaxBytes {
		_, err = policy.ParseIdentity(doc)
	}
	if err != nil {
		return nil, invalid("The policy is not valid", err.Error()+".")
	}
	return doc, nil
}

// errOldPage is returned for a form that this version of the console does not know.
var errOldPage = invalid("The request is not valid", "The page is out of date. Load it again.")
