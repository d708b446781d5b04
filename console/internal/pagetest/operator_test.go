package pagetest

import (
	"html"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ostor/gateway/account"
)

// accountURL searches for an account by name, and returns the path of the operator's page for it.
func (b *browser) accountURL(name string) string {
	b.t.Helper()
	_, found := b.get("/admin/accounts?find=" + url.QueryEscape(name))
	return strings.TrimSuffix(regexp.MustCompile(`/admin/accounts/[0-9a-f]{16}"`).FindString(found), `"`)
}

// settingsURL opens the page of a user or role, and returns its link to the operator's settings for
// them.
func (b *browser) settingsURL(page string) string {
	b.t.Helper()
	_, found := b.get(page)
	return regexp.MustCompile(`/admin/accounts/\w+\?user=\w+`).FindString(found)
}

// TestAccountsAreSortedAcrossPages checks that a search lists accounts, users and roles by name
// without regard to case, across three pages.
func TestAccountsAreSortedAcrossPages(t *testing.T) {
	t.Parallel()
	var want []string
	for i := 100; i < 350; i++ {
		name := []string{"sorted-", "Sorted-", "SORTED-"}[i%3] + strconv.Itoa(i) + "@example.com"
		u, err := accounts.Create(t.Context(), account.CreateOptions{Email: name})
		if err != nil {
			t.Fatal(err)
		}
		want = append(want, name)
		// Some accounts also get a user, which the operator creates.
		if i%50 == 0 {
			_, err := accounts.Create(t.Context(), account.CreateOptions{Email: name + ".in", Owner: u.ID})
			if err != nil {
				t.Fatal(err)
			}
			want = append(want, name+".in in "+name)
		}
	}
	operator := asAdmin(t)
	first := operator.accountURL(want[0])
	operator.must("created", first+"/users", "name", "sorted-user")
	operator.must("created", first+"/roles", "name", "sorted-role", "policy", trusting("*"))
	want = append(want, "sorted-role in "+want[0], "sorted-user in "+want[0])

	// Without a search, the list has only accounts.
	operator.hides("/admin/accounts", `<span class="tag">user`, `<span class="tag">role`)
	row := regexp.MustCompile(`<span>([^<]+)</span></a>`)
	more := regexp.MustCompile(`class="more" hx-get="\.([^"]+)"`)
	var got []string
	pages := 0

	// Load all rows of a search. link is a match of the pattern "more", so link[1] is the URL of
	// the next rows. The loop begins with a made-up match.
	for link := []string{"", "/admin/accounts?find=orTED-"}; link != nil; pages++ {
		_, _, page := operator.send("GET", html.UnescapeString(link[1]), "", "", "HX-Request", "true")
		for _, m := range row.FindAllStringSubmatch(page, -1) {
			got = append(got, m[1])
		}
		link = more.FindStringSubmatch(page)
	}
	if !slices.Equal(got, want) || pages != 3 {
		t.Errorf("%d pages have %q", pages, got)
	}
	operator.shows("/admin/accounts?find=sorted-none", "No name matches")
	// The name of this account looks like the e-mail address that ostor makes up for an IAM user.
	const odd = "odd@0123456789abcdef"
	newAccount(t, operator, "email", odd)
	operator.shows(operator.accountURL(odd), odd)
}

// trusting returns a trust policy that lets a principal assume a role.
func trusting(principal string) string {
	return `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"` + principal +
		`"},"Action":"sts:AssumeRole"}]}`
}

// TestOperatorInAnAccount checks that the operator can see and change the users, groups, roles and
// policies of a customer's account, and that the customer cannot open these pages of the operator.
func TestOperatorInAnAccount(t *testing.T) {
	t.Parallel()
	root, _, _ := newCustomer(t, "visited", "of-visited")
	// furnish creates an IAM user, a group and a policy, and returns the user's access key.
	key := root.furnish("app@visited")
	root.must("Role deploy created", "/account/roles", "name", "deploy", "policy", trusting("*"))
	operator := asAdmin(t)
	in := operator.accountURL("visited@customers.example") // the operator's page of the account
	id := strings.TrimPrefix(in, "/admin/accounts/")
	user := in + "/user?name=app%40visited"

	// The operator sees each page with this text. The customer can neither open it nor post to it.
	for page, want := range map[string]string{
		in: "of-visited", in + "/users": user, in + "/groups": in + "/group?name=app", in + "/roles": "deploy",
		in + "/policies": `value="of-visited"`, user: key, in + "/role?name=deploy": "sts:AssumeRole",
		in + "/policy?name=app%40visited": user, user + "&inline=inner": "CORS",
	} {
		operator.shows(page, want, "visited@customers.example")
		if status, _ := root.get(page); status != http.StatusForbidden {
			t.Errorf("a customer gets %d for %s", status, page)
		}
		root.refuses(403, "may not", page, "do", "delete", "name", "new")
	}

	// The operator's changes go to the customer's account, and not to their own. The audit log
	// names the operator, and uses the manual's words.
	operator.hides(usersURL, "app@visited")
	operator.must("Group visitors created", in+"/groups", "name", "visitors")
	root.shows(groupsURL, "visitors")
	operator.shows("/admin/audit?text="+id+":group/visitors", "admin@ostor.local")
	operator.shows("/admin/audit?text=visited@customers.example", "Create account")
	operator.hides("/admin/audit?text=visited@customers.example", "create-user")

	// No page may show the e-mail address that ostor makes up for a user or role, which contains
	// the account's id.
	operator.must("saved", "/admin/operator-groups/visitors", "policy", allowing("s3:ListAllMyBuckets"))
	settings := operator.settingsURL(user)
	for _, page := range []string{settings, operator.settingsURL(in + "/role?name=deploy")} {
		operator.must(`value="visitors" checked`, page, "do", "groups", "group", "visitors")
		operator.hides(page, "@"+id, "@roles.")
	}
	operator.shows("/admin/operator-groups/visitors", "app@visited in visited@customers.example", "deploy in visited@")

	// A search finds the user by a part of the name, or by the id, which is the last 16 characters
	// of their URL.
	for _, find := range []string{"APP@visited", "pp@visi", settings[len(settings)-16:]} {
		operator.shows("/admin/accounts?find="+find, user, "app@visited in visited@customers.example")
		operator.hides("/admin/accounts?find="+find, "@"+id)
	}
	operator.shows("/admin/accounts?find="+id, in+`"`)
	operator.hides("/admin/accounts?find="+id, "app@visited")

	// The IAM user's page does not exist below another account, and the user's id is not accepted
	// as the id of an account.
	other := operator.accountURL("admin@ostor.local")
	for _, page := range []string{strings.Replace(settings, in, other, 1),
		"/admin/accounts/" + settings[len(settings)-16:]} {
		if status, _ := operator.get(page); status != http.StatusNotFound {
			t.Errorf("%s: got %d", page, status)
		}
	}

	// Each row has the text that the resulting page must show, followed by the fields of the form.
	for _, change := range [][]string{
		{`value="1.5"`, "do", "limits", "quotaBytes", "1.5", "get", "100"},
		{"s3:GetObject", "do", "policy", "policy", allowing("s3:GetObject")},
		{secretShown, "do", "account", "name", "backup"},
		{"Key set backup", "do", "limits"},
		{"Key set deleted", "do", "delete-account", "account", "backup"},
		{"all its requests are refused", "do", "disable"},
		{"app@visited is enabled", "do", "enable"},
		{"Key revoked", "do", "revoke", "key", key},
	} {
		operator.must(change[0], settings, change[1:]...)
	}
	_, _, csv := operator.send("GET", "/admin/users.csv", "", "")
	if !strings.HasPrefix(csv, "user,bytes,objects,buckets,email\n") {
		t.Errorf("the CSV is\n%s", csv)
	}
}

// TestOperatorsDisableIsALock checks that an account cannot enable a user or role that the operator
// has disabled.
func TestOperatorsDisableIsALock(t *testing.T) {
	t.Parallel()
	root, _, _ := newCustomer(t, "locked")
	root.must("created", usersURL, "name", "bob")
	root.must("created", "/account/roles", "name", "deploy", "policy", trusting("*"))
	operator := asAdmin(t)
	in := operator.accountURL("locked@customers.example")
	for _, page := range []string{"/user?name=bob", "/role?name=deploy"} {
		operator.must("disabled by the operator", in+page, "do", "disable")
		root.refuses(405, "operator has disabled", "/account"+page, "do", "enable")
		operator.must("is enabled", in+page, "do", "enable")
		// The operator's settings for the user or role must not have a button Disable.
		operator.hides(operator.settingsURL(in+page), `value="disable"`)

		// The operator can also lock what the account has disabled already.
		root.must("is disabled", "/account"+page, "do", "disable")
		operator.shows(in+page, `value="disable"`)
		operator.must("disabled by the operator", in+page, "do", "disable")
	}
}

// TestOperatorSeesLabelsOfKeys checks that the operator's page of an account shows application keys
// by their labels, and not as the key sets in which they are stored.
func TestOperatorSeesLabelsOfKeys(t *testing.T) {
	t.Parallel()
	root, _, _ := newCustomer(t, "labels")
	root.makeKey(keysURL, keyForm("label", "Nightly <backup> ä/")...)
	key, _ := root.makeKey(keysURL, keyForm()...)
	operator := asAdmin(t)
	in := operator.accountURL("labels@customers.example")
	page := operator.shows(in, "Nightly <backup> ä/", "Application key", key)
	// The account has its first key and the two application keys. Each key must have only one
	// button.
	if strings.Contains(page, "Key set key-") || strings.Count(page, `class="quiet" name="do"`) != 3 {
		t.Errorf("want one button for each of 3 keys:\n%s", page)
	}
}

// TestRoles creates a role with the trust policy that the page suggests, changes its policies, and
// deletes it.
func TestRoles(t *testing.T) {
	t.Parallel()
	root, _, _ := newCustomer(t, "roles")
	const roles, role = "/account/roles", "/account/role?name=deploy"
	_, page := root.get(roles)
	// Take the suggested trust policy from the page's text area.
	offered := html.UnescapeString(regexp.MustCompile(`(?s)<textarea[^>]*>(.*)</textarea>`).FindStringSubmatch(page)[1])
	// The arguments of must and refuses are a text that the reply must have, the path, and the
	// names and values of the form. The suggested policy trusts the account's root user.
	root.refuses(400, "", roles, "name", "deploy", "policy", "{")
	root.must(":root", roles, "name", "deploy", "policy", offered)
	root.must("Policy attached", role, "do", "attach", "attached", "aws:AmazonS3ReadOnlyAccess")
	root.shows("/account/policy?name=aws:AmazonS3ReadOnlyAccess", role)
	root.must("Policy saved", role, "do", "create", "name", "own", "policy", allowing("s3:PutObject"))
	root.shows(role+"&inline=own", "may upload objects")

	// A user without policies can neither see nor change the role.
	bob := root.newUser("bob")
	bob.shows(role, "iam:GetRole")
	bob.refuses(403, "iam:UpdateAssumeRolePolicy", role, "do", "trust", "policy", trusting("*"))
	root.must(`"AWS": "*"`, role, "do", "trust", "policy", trusting("*"))
	// A role cannot join a group, so no current page has such a form.
	root.refuses(400, "out of date", role, "do", "join", "other", "bob")
	root.must("Role deploy deleted", role, "do", "delete")
}

// TestOldAddresses checks that the console's addresses of earlier releases still accept forms, and
// redirect to the present pages.
func TestOldAddresses(t *testing.T) {
	t.Parallel()
	operator := asAdmin(t)
	access, secret := operator.makeKey("/admin/users", "email", "old@example.com")
	root := signedIn(t, access, secret)
	operator.makeKey("/admin/users", "email", "old.user@example.com", "owner", "old@example.com")
	in := operator.accountURL("old@example.com")
	settings := operator.settingsURL(in + "/user?name=old.user@example.com")
	oldUser := "/admin/users/" + settings[len(settings)-16:] // a user's URL ends with their id
	operator.must("Operator group saved", "/admin/groups/old", "policy", allowing("s3:GetObject"))
	operator.must(`value="old" checked`, oldUser, "do", "groups", "group", "old")
	root.must("User bob created", "/account/members", "name", "bob")
	root.must("bob is disabled", "/account/member?name=bob", "do", "disable")
	for old, want := range map[string]string{
		"/admin/users":                       "/admin/accounts",
		"/admin/users?email=old@example.com": "/admin/accounts?find=old%40example.com",
		oldUser:                              settings,
		"/admin/users/" + in[len(in)-16:]:    in,
		"/admin/groups":                      "/admin/operator-groups",
		"/admin/groups/old":                  "/admin/operator-groups/old",
		"/admin/groups/-?name=..":            "/admin/operator-groups/-?name=..",
		"/account/members?find=b":            "/account/users?find=b",
		"/account/member?name=bob":           "/account/user?name=bob",
	} {
		b := operator
		if strings.HasPrefix(old, "/account/") {
			b = root
		}
		if got, _ := b.open(b.home + old); got.String() != b.home+want {
			t.Errorf("%s leads to %s, want %s", old, got, want)
		}
	}
	operator.shows("/admin/users?email=old.user@example.com", in+"/user?name=old.user",
		"old.user@example.com in old@example.com")
	operator.must("old.user@example.com deleted", oldUser, "do", "delete")
}

// TestChosenKeys checks that each form that creates a key accepts an access key and a secret of the
// user's choice, unless they are invalid or taken.
func TestChosenKeys(t *testing.T) {
	t.Parallel()
	root, _, _ := newCustomer(t, "choosing")
	operator := asAdmin(t)
	in := operator.accountURL("choosing@customers.example")
	root.must("created", usersURL, "name", "bob")
	root.makeKey(usersURL, "name", "taken-by-choice", "secret-key", "a password")
	signedIn(t, "taken-by-choice", "a password") // the user's name has become the access key
	for i, form := range []struct {
		*browser
		path   string
		fields []string
	}{
		{root, keysURL, keyForm()},
		{root, bobURL, []string{"do", "personal-key"}},
		{root, usersURL, []string{"name", "carol", "with-key", "1"}},
		{operator, "/admin/accounts", []string{"email", "chosen@example.com"}},
		{operator, in, []string{"do", "key"}},
		{operator, in, []string{"do", "account", "name", "set"}},
	} {
		with := func(access, secret string) []string {
			return append([]string{"access-key", access, "secret-key", secret}, form.fields...)
		}
		access := "chosen-" + strconv.Itoa(i)
		secret := "correct <horse>"
		form.refuses(400, "8 to 128", form.path, with(access, "short")...)
		form.refuses(400, "without spaces", form.path, with("a b c", secret)...)
		form.refuses(409, "", form.path, with("taken-by-choice", secret)...)
		gotAccess, gotSecret := form.makeKey(form.path, with(access, secret)...)
		if gotAccess != access || gotSecret != secret {
			t.Errorf("%s %v: got the key %q, %q", form.path, form.fields, gotAccess, gotSecret)
		}
		signedIn(t, access, secret)
	}
}

// TestSecretWithSpacesAround checks that the login ignores spaces around a pasted secret, unless
// they are part of the secret.
func TestSecretWithSpacesAround(t *testing.T) {
	t.Parallel()
	_, err := accounts.Create(t.Context(), account.CreateOptions{Email: "spaces@customers.example",
		Keys: []account.NewKey{{AccessKey: "spaced", Secret: " a password "}}})
	if err != nil {
		t.Fatal(err)
	}
	signedIn(t, "spaced", " a password ")
	signedIn(t, server.AccessKey, " "+server.SecretKey+" ")
	form := url.Values{"access-key": {"spaced"}, "secret-key": {"a password"}}
	if status, _ := newBrowser(t).post("/login", form); status != http.StatusForbidden {
		t.Errorf("another secret got %d", status)
	}
}

// TestAccountsShowSizeAndQuota checks that the list of accounts shows the size and the quota of an
// account, also after the quota is removed.
func TestAccountsShowSizeAndQuota(t *testing.T) {
	t.Parallel()
	const name = "with-quota@example.com"
	if _, err := accounts.Create(t.Context(), account.CreateOptions{Email: name}); err != nil {
		t.Fatal(err)
	}
	operator := asAdmin(t)
	wantCells := func(quota string) {
		t.Helper()
		_, page := operator.get("/admin/accounts?find=with-quota")
		if !strings.Contains(page, `<td class="num">0 B</td><td class="num">`+quota+`</td>`) {
			t.Errorf("want the quota %s in\n%s", quota, page)
		}
	}
	for _, quota := range []string{"1.5 TB", "none"} {
		operator.must("saved", operator.accountURL(name), "do", "limits", "quotaBytes", quota)
		wantCells(quota)
	}
}
