package pagetest

import (
	"encoding/json"
	"html"
	"maps"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ostor/gateway/account"
	"ostor/internal/testkit/must"
)

var (
	linkInPage    = regexp.MustCompile(`<a [^>]*href="\./([^"]*)"`)
	linkOfOthers  = regexp.MustCompile(`^(admin/(accounts/|operator-groups/|usage\?|audit\?)|buckets/|requests\?)`)
	routeInSource = regexp.MustCompile(`"(GET|POST) (/admin[^"]*|/account/[a-z-]+)":`)
	buttonInPage  = regexp.MustCompile(`<button[^>]* (?:name="do" value|data-open)="([^"]+)"|<button class="primary">`)
)

// customerWithAll creates an account with a bucket, a user, a group, a role and policies. It
// returns the account's id.
func customerWithAll(t *testing.T, name string) string {
	t.Helper()
	access, secret := newAccount(t, asAdmin(t), "email", name+"@example.com")
	b := signedIn(t, access, secret)
	const allowAll = `{"Statement":{"Effect":"Allow","Action":"s3:*","Resource":"*"}}`
	b.must("created", "/buckets", "name", name)
	b.must("created", "/account/groups", "name", "team")
	// The next two forms may answer with any text, as long as they succeed.
	b.must("", "/account/policies", "do", "create", "name", "all", "policy", allowAll)
	b.must("", "/account/policy?name=all", "do", "save", "policy", strings.Replace(allowAll, "s3:*", "s3:Get*", 1))
	// The role trusts its own account, whose id is the first 16 digits of a generated access key.
	b.must("created", "/account/roles", "name", "ci", "policy", `{"Statement":{"Effect":"Allow",`+
		`"Principal":{"AWS":"`+access[:16]+`"},"Action":"sts:AssumeRole"}}`)
	b.makeKey(usersURL, "name", "till", "with-key", "1", "attached", "all")
	b.must("added", "/account/user?name=till", "do", "join", "other", "team")
	b.must("saved", "/account/user?name=till", "do", "create", "name", "own", "policy", allowAll)
	// A generated access key begins with the 16 digits of the account's id.
	return access[:16]
}

// buttons opens each page of the navigation, and the pages of the customer with this id and bucket.
// Every link on the way must work. It returns the names of all buttons that change something.
func (b *browser) buttons(id, bucket string) (buttons []string) {
	b.t.Helper()
	todo := []string{"", "admin/accounts/" + id}
	found := map[string]bool{}
	for i := 0; i < len(todo); i++ {
		status, page := b.get("/" + todo[i])
		if status != http.StatusOK || strings.Contains(page, "You may not") {
			b.t.Errorf("the link to /%s leads to status %d:\n%s", todo[i], status, page)
		}
		// A primary button without a name is recorded as "".
		for _, button := range buttonInPage.FindAllStringSubmatch(page, -1) {
			found[button[1]] = true
		}
		// Follow the links to general pages and to this customer's. Skip those to other accounts
		// and buckets, which other tests change, and to built-in policies.
		for _, link := range linkInPage.FindAllStringSubmatch(page, -1) {
			to := html.UnescapeString(link[1])
			// The links to built-in policies have names that begin with "aws:".
			isOfAccount := strings.Contains(to, id) && !strings.Contains(to, "name=aws")
			isOfCustomer := isOfAccount || to == "buckets/"+bucket
			isWanted := isOfCustomer || !linkOfOthers.MatchString(to)
			if isWanted && !slices.Contains(todo, to) {
				todo = append(todo, to)
			}
		}
	}

	// Make sure that the walk has reached the customer's pages.
	for _, want := range []string{"buckets/" + bucket, "inline=own", "role?name=ci", "policy?name=all"} {
		if !slices.ContainsFunc(todo, func(to string) bool { return strings.Contains(to, want) }) {
			b.t.Errorf("no page leads to %s: %q", want, todo)
		}
	}
	return slices.Sorted(maps.Keys(found))
}

// TestPagesOfRoles checks that an administrator with a role is offered only what they may do.
func TestPagesOfRoles(t *testing.T) {
	t.Parallel()
	id := customerWithAll(t, "of-roles")
	// Each role comes with the buttons that it must get. The button without a name creates an
	// account.
	for role, want := range map[string][]string{
		"read-only": nil,
		"customers": {"", "admin", "delete", "disable", "limits", "new-account", "policy", "revoke"},
	} {
		access, secret := newAccount(t, asAdmin(t), "email", role+"@example.com", "role", role)
		b := signedIn(t, access, secret)
		// Another test may have made an operator group, which adds a button.
		got := b.buttons(id, "of-roles")
		got = slices.DeleteFunc(got, func(do string) bool { return want != nil && do == "groups" })
		if !slices.Equal(got, want) {
			t.Errorf("%s has the buttons %q, want %q", role, got, want)
		}

		// The administrator's access key begins with the id of their own account. The page of that
		// account must offer no change.
		_, page := b.get("/admin/accounts/" + access[:16])
		withoutDialogs := regexp.MustCompile(`(?s)<dialog.*`).ReplaceAllString(page, "")
		if !strings.Contains(page, "administrator: "+role) || buttonInPage.MatchString(withoutDialogs) {
			t.Errorf("%s can change their own account:\n%s", role, page)
		}

		// Forms that would create keys or give rights in the customer's account are refused.
		for path, form := range map[string]url.Values{
			"/user?name=till": {"do": {"personal-key"}}, "/users": {"name": {"mine"}, "with-key": {"1"}},
			"/group?name=team": {"do": {"attach"}, "attached": {"all"}}, "": {"do": {"key"}},
		} {
			if status, page := b.post("/admin/accounts/"+id+path, form); status != http.StatusForbidden {
				t.Errorf("%s: %s %v: got %d\n%s", role, path, form, status, page)
			}
		}
	}
}

// TestEachPageNeedsAnAction checks that each of the operator's routes needs an "admin:" action. It
// calls them all as a system account whose policy allows only S3 and IAM.
func TestEachPageNeedsAnAction(t *testing.T) {
	t.Parallel()
	id := customerWithAll(t, "of-denied")
	u, err := accounts.Create(t.Context(), account.CreateOptions{Email: "denied@example.com", System: true,
		Policy: json.RawMessage(`{"Statement":{"Effect":"Allow","Action":["s3:*","iam:*"],"Resource":"*"}}`)})
	must.Succeed(t, err)
	b := signedIn(t, u.Keys[0].AccessKey, u.Keys[0].Secret)
	if _, page := b.get("/"); strings.Contains(page, "./admin") || strings.Contains(page, "of-denied") {
		t.Errorf("the first page has parts of the operator:\n%s", page)
	}

	// Take the routes from the source, so that the test covers every new one.
	var source []byte
	for _, file := range []string{"../../console.go", "../../oldroutes.go"} {
		text, err := os.ReadFile(file)
		must.Succeed(t, err)
		source = append(source, text...)
	}
	routes := routeInSource.FindAllStringSubmatch(string(source), -1)
	if len(routes) < 30 {
		t.Fatalf("the source has only the routes %q", routes)
	}

	// Call the routes below /account in their form for the operator, within the customer's account.
	names := strings.NewReplacer("/account/", "/admin/accounts/"+id+"/", "{account}", id, "{group}", "any")
	const form = "do=delete&name=till&email=mine%40example.com"
	// In a match, route[1] is the HTTP method and route[2] is the path.
	for _, route := range routes {
		if route[2] == "/account/keys" || strings.HasPrefix(route[2], "/account/member") {
			continue // these routes exist only for the user's own account
		}
		path := names.Replace(route[2]) + "?name=till"
		body := form
		if route[2] == "/admin/events" {
			body = "do=remove&name=any"
		}
		status, _, page := b.send(route[1], path, "application/x-www-form-urlencoded", body)
		if status != http.StatusForbidden || !strings.Contains(page, "not authorized to perform admin:") {
			t.Errorf("%s %s: got %d\n%s", route[1], path, status, page)
		}
	}
}
