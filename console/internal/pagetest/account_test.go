package pagetest

import (
	"html"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"ostor/internal/testkit/longtest"
)

const (
	keysURL     = "/account/keys"
	usersURL    = "/account/users"
	groupsURL   = "/account/groups"
	policiesURL = "/account/policies"
	bobURL      = "/account/user?name=bob"
	secretShown = "Copy the secret key now"
)

// newCustomer creates an account with these buckets. It returns a browser that is signed in as the
// account's root user, and that user's keys.
func newCustomer(t *testing.T, name string, buckets ...string) (b *browser, access, secret string) {
	t.Helper()
	access, secret = newAccount(t, asAdmin(t), "email", name+"@customers.example")
	b = signedIn(t, access, secret)
	for _, bucket := range buckets {
		b.must("created", "/buckets", "name", bucket)
	}
	return b, access, secret
}

// makeKey posts a form that creates a key, and returns the key from the resulting page.
func (b *browser) makeKey(path string, pairs ...string) (access, secret string) {
	b.t.Helper()
	// The page shows the access key and the secret in two read-only fields.
	keys := regexp.MustCompile(`readonly value="([^"]+)"`).FindAllStringSubmatch(b.must(secretShown, path, pairs...), 2)
	return keys[0][1], html.UnescapeString(keys[1][1])
}

// newUser creates an IAM user with a key, and returns a new browser that is signed in as that user.
// pairs has further names and values for the form.
func (b *browser) newUser(name string, pairs ...string) *browser {
	b.t.Helper()
	access, secret := b.makeKey(usersURL, append(pairs, "name", name, "with-key", "1")...)
	return signedIn(b.t, access, secret)
}

// keyForm returns the form for a key that may read all buckets and never expires. The names and
// values in pairs override these defaults, because the console reads the first value of a field.
func keyForm(pairs ...string) []string {
	return append(pairs, "do", "key", "access", "read", "hours", "never")
}

// refuses posts a form as the console's script does, and checks that it is refused with this
// status. The reply must be a message for the open page that contains the text want. pairs has the
// form's names and values in turn.
func (b *browser) refuses(status int, want, path string, pairs ...string) {
	b.t.Helper()
	form := url.Values{}
	for i := 0; i < len(pairs); i += 2 {
		form.Add(pairs[i], pairs[i+1])
	}
	got, h, text := b.send("POST", path, "application/x-www-form-urlencoded", form.Encode(), "HX-Request", "true")
	staysOpen := h.Get("HX-Retarget") == "#alerts"
	if got != status || !staysOpen || !strings.Contains(html.UnescapeString(text), want) {
		b.t.Errorf("%s %q: got %d, want %d with %q:\n%s", path, pairs, got, status, want, text)
	}
}

// hides fails the test if a page has one of these texts.
func (b *browser) hides(path string, texts ...string) {
	b.t.Helper()
	status, page := b.get(path)
	for _, text := range texts {
		if status >= http.StatusInternalServerError || strings.Contains(html.UnescapeString(page), text) {
			b.t.Errorf("%s: got %d, want a page without %q:\n%s", path, status, text, page)
		}
	}
}

// allowing returns a policy that allows these actions on all resources.
func allowing(actions ...string) string {
	return `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["` + strings.Join(actions, `","`) +
		`"],"Resource":"*"}]}`
}

// TestUsersAndGroups changes a user and a group in each way that their pages offer, and checks the
// effect on the user's rights.
func TestUsersAndGroups(t *testing.T) {
	t.Parallel()
	owner, _, _ := newCustomer(t, "users", "of-users")
	// The policy is missing, so this request fails. It must not create bob, or the next one would
	// fail.
	owner.refuses(404, "cannot be found", usersURL, "name", "bob", "attached", "missing")
	access, secret := owner.makeKey(usersURL, "name", "bob", "with-key", "1")
	bob := signedIn(t, access, secret)
	owner.refuses(409, "This name is taken", usersURL, "name", "BOB")
	owner.refuses(400, "letters, digits", usersURL, "name", "a b")
	owner.refuses(404, "does not exist", "/account/user?name=", keyForm()...)
	owner.must("Group .. created", groupsURL, "name", "..")
	const group, reader = "/account/group?name=..", "aws:AmazonS3ReadOnlyAccess"
	// The first page has one of these texts if bob may list buckets, may not, or is signed out.
	const lists, denied, out = "of-users", "You may not list buckets", "Sign in to ostor"
	bob.shows("/", denied, `title="bob"`)
	// Disabling bob ends his session, and enabling him does not bring it back.
	for _, do := range []string{"disable", "enable"} {
		owner.must("bob is "+do+"d", bobURL, "do", do)
		bob.shows("/", out)
	}
	bob = signedIn(t, access, secret)
	// Each step posts a form as the owner, and checks what bob then sees on the first page.
	for _, step := range []struct {
		path string
		form []string
		sees string
	}{
		{bobURL, []string{"attach", "attached", reader}, lists},
		{bobURL, []string{"detach", "attached", reader}, denied},
		{bobURL, []string{"create", "name", "own", "policy", allowing("s3:*")}, lists},
		{bobURL, []string{"save", "name", "own", "policy", allowing("s3:GetObject")}, denied},
		{group, []string{"create", "name", "own", "policy", allowing("s3:*")}, denied},
		{bobURL, []string{"join", "other", ".."}, lists},
		{group, []string{"disable"}, denied},
		{group, []string{"enable"}, lists},
		{group, []string{"leave", "other", "bob"}, denied},
		{group, []string{"join", "other", "bob"}, lists},
		{group, []string{"delete-inline", "name", "own"}, denied},
		{group, []string{"attach", "attached", reader}, lists},
	} {
		t.Log(step.path, step.form)
		owner.must(`class="notice"`, step.path, append([]string{"do"}, step.form...)...)
		bob.shows("/", step.sees)
	}

	// A second inline policy cannot have the same name, even in upper case. Links must work for the
	// group named "..".
	owner.refuses(409, "already an inline policy", bobURL, "do", "create", "name", "OWN", "policy", allowing("*"))
	owner.shows(bobURL+"&inline=own", "may download objects in all buckets")
	if seen := owner.crawl(); !seen[owner.home+group] || !seen[owner.home+"/account/user?inline=own&name=bob"] {
		t.Errorf("links lead only to %v", seen)
	}

	// A group has no keys, and cannot be deleted while it has members.
	owner.refuses(400, "out of date", group, keyForm("other", "bob")...)
	owner.refuses(409, "remove its users", group, "do", "delete")
	owner.must("User bob deleted", bobURL, "do", "delete")
	bob.shows("/", out)
	owner.must("Group .. deleted", group, "do", "delete")
	asAdmin(t).shows("/admin/audit?text=iam:DeleteGroup", "users@customers.example")
}

// TestManagedPolicies creates a managed policy, changes its versions and deletes it. A user's
// rights must follow the version in use.
func TestManagedPolicies(t *testing.T) {
	t.Parallel()
	owner, _, _ := newCustomer(t, "managed", "of-managed")
	const name = "AdministratorAccess" // also the name of a built-in policy
	const own, builtIn = "/account/policy?name=" + name, "/account/policy?name=aws:" + name

	// The draft of a policy names the chosen folder. An error in a policy is reported with its line
	// number.
	owner.must("of-managed/in/*", policiesURL, "do", "draft", "bucket", "of-managed", "folder", "in", "access", "read")
	owner.must("Line 3", "/account/check-policy", "policy", "\n\n"+allowing("s3:GetObjekt"))
	owner.refuses(400, "line 3", policiesURL, "name", name, "policy", "\n\n"+allowing("s3:GetObjekt"))
	owner.must("created", policiesURL, "name", name, "policy", allowing("s3:GetObject"))

	// The customer's policy is not confused with the built-in one of the same name.
	bob := owner.newUser("bob", "attached", name)
	bob.hides("/", "of-managed")
	owner.shows(own, ">bob<")
	owner.shows(builtIn, "do everything in the whole account", "Nobody yet")
	owner.refuses(403, "cannot be changed", builtIn, "do", "save", "policy", allowing("*"))

	// A policy keeps five versions. Saving a sixth must name one to delete.
	for version := 2; version <= 5; version++ {
		owner.must("Version "+strconv.Itoa(version), own, "do", "save", "policy", allowing("s3:*"))
	}
	bob.shows("/", "of-managed")
	owner.refuses(400, "A limit is reached", own, "do", "save", "policy", allowing("*"))
	// Saving an invalid policy must not delete version 1, although the form names that version to
	// make room. The request after this one needs version 1.
	owner.refuses(400, "not valid", own, "do", "save", "version", "1", "policy", "{")
	owner.must("Delete version 2 to save", own, "do", "use-version", "version", "1")
	bob.hides("/", "of-managed")
	owner.must("Version 6", own, "do", "save", "version", "2", "policy", allowing("s3:*"))
	owner.must("Version deleted", own, "do", "delete-version", "version", "3")
	owner.hides(own, "Version 2", "Version 3")

	// A policy cannot be deleted while it is attached.
	owner.refuses(409, "detach it", own, "do", "delete")
	owner.must("detached", bobURL, "do", "detach", "attached", name)
	owner.must("deleted", own, "do", "delete")
}

// furnish creates a user, a group and a managed policy that all have this name. The user is in the
// group and has the policy. The user and the group each get an inline policy "inner". It returns
// the user's access key.
func (b *browser) furnish(name string) string {
	b.t.Helper()
	b.must("created", policiesURL, "name", name, "description", "Described", "policy", allowing("s3:RestoreObject"))
	b.must("saved", "/account/policy?name="+name, "do", "save", "policy", allowing("s3:RestoreObject"))
	b.must("created", groupsURL, "name", name)
	key, _ := b.makeKey(usersURL, "name", name, "attached", name, "with-key", "1")
	b.must("added", "/account/group?name="+name, "do", "join", "other", name)
	for _, page := range []string{"/account/user?name=", "/account/group?name="} {
		b.must("saved", page+name, "do", "create", "name", "inner", "policy", allowing("s3:PutBucketCORS"))
	}
	return key
}

// refusesAll tries each change to the user, group and policy that furnish has created, and wants
// each to be refused with this status and text.
func (b *browser) refusesAll(status int, want, name, key string) {
	b.t.Helper()
	const common = "delete disable enable attach detach join leave create save delete-inline"
	for page, changes := range map[string]string{
		"user": common + " own-keys key revoke activate deactivate", "group": common,
		"policy": "delete save use-version delete-version",
	} {
		for do := range strings.FieldsSeq(changes) {
			// One form has the fields of all the changes. Each change reads only the fields that it
			// needs.
			b.refuses(status, want, "/account/"+page+"?name="+name, keyForm("do", do, "attached", name, "other", name,
				"key", key, "name", "inner", "version", "1", "policy", allowing("*"))...)
		}
	}
}

// TestAccountsReachNothingOfOthers checks that no customer can see or change the users, groups,
// policies, keys and buckets of another account.
func TestAccountsReachNothingOfOthers(t *testing.T) {
	t.Parallel()
	type customer struct {
		*browser
		name, ownKey, userKey string
	}
	var all []customer
	for _, name := range []string{"account-a", "account-b", "account-c"} {
		b, key, _ := newCustomer(t, name, name)
		// furnish gives the account a user, a group and a policy, all named like the account. It
		// returns the user's access key.
		all = append(all, customer{b, name, key, b.furnish(name)})
		b.must("attached", "/account/user?name="+name, "do", "attach", "attached", "aws:IAMFullAccess")
	}

	// Each customer tries to reach each other customer's entities and keys, by their names.
	for _, c := range all {
		for _, other := range all {
			if c == other {
				continue
			}
			c.refusesAll(404, "cannot be found", other.name, other.userKey)
			c.refusesAll(404, "cannot be found", other.name+"@customers.example", other.ownKey)
			user := "/account/user?name=" + c.name
			for _, page := range []string{user, "/account/group?name=" + c.name} {
				c.refuses(404, "cannot be found", page, "do", "attach", "attached", other.name)
				c.refuses(404, "cannot be found", page, "do", "join", "other", other.name)
			}
			for _, do := range []string{"revoke", "deactivate"} {
				c.refuses(404, "cannot be found", keysURL, "do", do, "key", other.ownKey)
				c.refuses(404, "cannot be found", user, "do", do, "key", other.userKey)
			}
			for _, page := range []string{"user?", "user?inline=inner&", "group?", "policy?"} {
				if status, _ := c.get("/account/" + page + "name=" + other.name); status != http.StatusNotFound {
					t.Errorf("%s gets %d for %s of %s", c.name, status, page, other.name)
				}
			}
			for _, page := range []string{keysURL, usersURL, groupsURL, policiesURL, user,
				"/account/policy?name=aws:IAMFullAccess"} {
				c.hides(page, other.name, other.ownKey, other.userKey)
			}
			// A key that names another account's bucket gets no access to it.
			access, secret := c.makeKey(keysURL, keyForm("bucket", other.name, "access", "write")...)
			wantStatus(t, access, secret, 403, "PUT", other.name+"/a", "")
		}
	}
	// All these attempts must have left each account as it was.
	for _, c := range all {
		c.shows("/account/user?name="+c.name, "Deactivate "+c.userKey, "Detach "+c.name, "Remove "+c.name, "inner")
	}
}

// TestUserSeesWhatPoliciesAllow checks that a user sees each fact on the account's pages only if
// their policy allows the matching IAM action.
func TestUserSeesWhatPoliciesAllow(t *testing.T) {
	t.Parallel()
	owner, ownKey, _ := newCustomer(t, "delegating")
	key := owner.furnish("eve")
	bob := owner.newUser("bob")
	const user, group, policy = "/account/user?name=eve", "/account/group?name=eve", "/account/policy?name=eve"
	bob.shows(user, "You may not see this page", "iam:GetUser")
	bob.shows(usersURL, "iam:ListUsers")

	// For each action, facts has a page and the text that only this action reveals there.
	facts := map[string]struct{ page, text string }{
		"ListUsers": {usersURL, "user?name=eve"}, "ListGroups": {groupsURL, "name=eve"},
		"ListPolicies": {policiesURL, "name=eve"}, "GetUser": {user, "user/eve</span>"},
		"ListAccessKeys": {user, key}, "ListAttachedUserPolicies": {user, "Detach eve"},
		"ListUserPolicies": {user, "inner"}, "ListGroupsForUser": {user, "Remove eve"},
		"GetUserPolicy": {user + "&inline=inner", "CORS"}, "GetGroupPolicy": {group + "&inline=inner", "CORS"},
		"GetGroup": {group, "Remove eve"}, "ListGroupPolicies": {group, "inner"}, "GetPolicy": {policy, "Described"},
		"GetPolicyVersion": {policy, "RestoreObject"}, "ListPolicyVersions": {policy, "Version 2"},
		"ListEntitiesForPolicy": {policy, "user?name=eve"},
	}
	// give replaces bob's inline policy. Bob must see each fact if he is allowed only its action,
	// and must not see it if he is allowed all actions except that one.
	give := func(doc string) { owner.must("saved", bobURL, "do", "save", "name", "rights", "policy", doc) }
	for action, fact := range facts {
		give(allowing("iam:" + action))
		bob.shows(fact.page, fact.text)
		give(strings.Replace(allowing("iam:"+action), "Action", "NotAction", 1))
		bob.hides(fact.page, fact.text)
	}

	// Rights to read allow no change. The right to create a user does not allow giving the new user
	// a policy or a key.
	give(allowing("iam:Get*", "iam:List*"))
	bob.refusesAll(403, "iam:", "eve", key)
	give(allowing("iam:CreateUser"))
	bob.refuses(403, "iam:AttachUserPolicy", usersURL, "name", "new", "attached", "aws:AdministratorAccess")
	bob.refuses(403, "iam:CreateAccessKey", usersURL, "name", "new", "with-key", "1")
	bob.must("User new created", usersURL, "name", "new")

	// Even with all rights, bob cannot reach the root user.
	give(allowing("*"))
	bob.refusesAll(404, "cannot be found", "delegating@customers.example", ownKey)
}

// TestThousandUsers checks that long lists of users are complete and in order across pages. When
// long tests are on, it fills the account up to its limit.
func TestThousandUsers(t *testing.T) {
	t.Parallel()
	owner, _, _ := newCustomer(t, "thousand")
	const group = "/account/group?name=all"
	owner.must("created", groupsURL, "name", "all")

	// Create the users and add them to the group. Not following the redirects saves rendering a
	// page for each.
	owner.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	from, to := 1670, 1790 // enough users for two pages
	full := longtest.On(t)
	if full {
		from, to = 1000, 2000
	}
	for i := from; i < to; i++ {
		name := "User-" + strconv.Itoa(i)
		for _, path := range []string{usersURL, group} {
			form := url.Values{"name": {name}, "do": {"join"}, "other": {name}}
			if status, page := owner.post(path, form); status != http.StatusSeeOther {
				t.Fatalf("%s: got %d:\n%s", name, status, page)
			}
		}
	}
	if full {
		owner.shows(usersURL, "1,000 of at most 1,000", "The limit is reached")
		owner.refuses(400, "limit of 1000", usersURL, "name", "one-more")
		owner.shows(group, "1,000 in all", `<input name="other"`)
	}
	// Follow each list to its end. want has the number of its first user, and the number after its
	// last.
	row := regexp.MustCompile(`>User-(\d+)<`)
	more := regexp.MustCompile(`class="more" hx-get="\.([^"]+)"`)
	for first, want := range map[string][2]int{
		usersURL: {from, to}, group: {from, to},
		usersURL + "?find=SER-177": {1770, 1780}, group + "&find=SER-177": {1770, 1780},
	} {
		next := want[0]
		// link is a match of the pattern "more", so link[1] is the URL of the next rows. The loop
		// begins with a made-up match. A page has at most 100 rows.
		for link := []string{"", first}; link != nil; {
			_, _, page := owner.send("GET", html.UnescapeString(link[1]), "", "", "HX-Request", "true")
			for i, m := range row.FindAllStringSubmatch(page, -1) {
				if m[1] != strconv.Itoa(next) || i >= 100 {
					t.Fatalf("%s: row %d is %s, want %d", link[1], i, m[1], next)
				}
				next++
			}
			link = more.FindStringSubmatch(page)
		}
		if next != want[1] {
			t.Errorf("%s ends before %d, want %d", first, next, want[1])
		}
	}
}

// TestSelfServiceOff checks that a customer can neither see nor change keys, users, groups and
// policies once the operator has turned self-service off.
func TestSelfServiceOff(t *testing.T) {
	t.Parallel()
	store := storeWithCustomer(t)
	admin := newBrowser(t)
	admin.home = store.Console
	owner := newBrowser(t)
	owner.home = store.Console
	admin.must("Sign out", "/login", "access-key", store.AccessKey, "secret-key", store.SecretKey)
	access, secret := newAccount(t, admin, "email", "off@example.com")
	owner.must("Sign out", "/login", "access-key", access, "secret-key", secret)
	key := owner.furnish("bob")
	admin.must("Settings saved", "/admin/settings", "ostor.self_service.enabled", "0")
	const off = "turned self-service off"
	// Wait until the gateway has the new setting.
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		if _, page := owner.get(keysURL); strings.Contains(page, off) {
			break
		}
	}
	for _, page := range []string{keysURL, usersURL, groupsURL, policiesURL, bobURL} {
		owner.shows(page, off)
		owner.refuses(403, off, page, keyForm("name", "new")...)
	}
	owner.refusesAll(403, off, "bob", key)

	// The operator can still make keys.
	admin.makeKey(keysURL, keyForm()...)
}
