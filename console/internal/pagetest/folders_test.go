package pagetest

import (
	"fmt"
	"html"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ostor/internal/testkit/must"
)

// statement returns a policy statement about an S3 resource. The parameter "more" is the JSON of
// further members, each with a comma in front.
func statement(effect, action, resource, more string) string {
	return fmt.Sprintf(`{"Effect":%q,"Action":%q,"Resource":"arn:aws:s3:::%s"%s}`, effect, action, resource, more)
}

// document returns a policy with these statements.
func document(statements ...string) string {
	return `{"Version":"2012-10-17","Statement":[` + strings.Join(statements, ",") + `]}`
}

// prefixes returns a condition on s3:prefix, for the argument "more" of the function statement.
func prefixes(operator string, all ...string) string {
	return `,"Condition":{"` + operator + `":{"s3:prefix":["` + strings.Join(all, `","`) + `"]}}`
}

// userWith makes a user with an inline policy, if there are statements, and signs in as that user.
func (b *browser) userWith(name string, statements ...string) *browser {
	b.t.Helper()
	user := b.newUser(name)
	if len(statements) > 0 {
		b.must(`class="notice"`, "/account/user?name="+name, "do", "create", "name", "own", "policy",
			document(statements...))
	}
	return user
}

// folderLinks returns the folders to which the rows of a page lead, as BUCKET/PREFIX.
func (b *browser) folderLinks(path string) (all []string) {
	b.t.Helper()
	_, rows, _ := strings.Cut(b.shows(path, `id="rows"`), `id="rows"`)
	link := regexp.MustCompile(`href="\./buckets/([^/?"]+)\?prefix=([^"&]+)"`)
	for _, m := range link.FindAllStringSubmatch(rows, -1) {
		prefix, err := url.QueryUnescape(m[2])
		if err != nil {
			b.t.Fatal(err)
		}
		all = append(all, m[1]+"/"+prefix)
	}
	return all
}

// TestOwnFolders checks that users who may not list a whole bucket are led to the folders that
// their policies allow, and are shown no others.
func TestOwnFolders(t *testing.T) {
	t.Parallel()
	owner, access, secret := newCustomer(t, "led", "led", "led-shared", "led-hidden")

	// These three functions return policy statements. "list" allows listing the bucket "led", and
	// "like" allows that only for certain prefixes. "byName" is for a bucket policy, and lets one
	// user list a folder in the bucket "led-shared".
	list := func(more string) string { return statement("Allow", "s3:ListBucket", "led", more) }
	like := func(all ...string) string { return list(prefixes("StringLike", all...)) }
	byName := func(user, folder string) string {
		return statement("Allow", "s3:ListBucket", "led-shared", `,"Principal":"*","Condition":{"StringLike":`+
			`{"s3:prefix":"`+folder+`*"},"StringEquals":{"aws:username":"`+user+`"}}`)
	}
	// Each user comes with the statements of their inline policy, and with the folders that they
	// must be shown.
	users := []struct {
		name       string
		statements []string
		want       []string
	}{
		{"one", []string{like("album/*")}, []string{"led/album/"}},
		{"nested", []string{like("a/b/c/*", "a/b/c/d/*", "z/*")}, []string{"led/a/b/c/", "led/z/"}},
		{"stem", []string{like("logs*")}, []string{"led/logs"}},
		{"variable", []string{like("home/${aws:username}/*"), list(prefixes("StringEquals", "home/"))},
			[]string{"led/home/variable/"}},
		{"denied", []string{like("a/*", "hidden/*"),
			statement("Deny", "s3:ListBucket", "led", prefixes("StringLike", "hidden/*"))}, []string{"led/a/"}},
		{"excepted", []string{list(""), statement("Deny", "s3:ListBucket", "led", prefixes("StringNotLike", "x/*"))},
			[]string{"led/x/"}},
		{"writer", []string{statement("Allow", "s3:PutObject", "led/inbox/*", "")}, []string{"led/inbox/"}},
		{"member", nil, []string{"led/team/"}},
		{"named", nil, []string{"led-shared/for-named/"}},
	}
	browsers := map[string]*browser{}
	for _, u := range users {
		browsers[u.name] = owner.userWith(u.name, u.statements...)
	}

	// The user "member" gets a folder through a group, and "named" through a bucket policy.
	owner.must("created", groupsURL, "name", "team")
	owner.must(`class="notice"`, "/account/group?name=team", "do", "create", "name", "own", "policy",
		document(like("team/*")))
	owner.must(`class="notice"`, "/account/group?name=team", "do", "join", "other", "member")
	must.Succeed(t, clientOf(access, secret).PutBucketPolicy(t.Context(), "led-shared",
		document(byName("named", "for-named/"), byName("another", "hidden/"))))

	// The list of buckets, a search in it and the bucket's page all lead to the same folders.
	for _, u := range users {
		b := browsers[u.name]
		bucket, _, _ := strings.Cut(u.want[0], "/")
		for _, page := range []string{"/", "/?find=ED", "/buckets/" + bucket} {
			if got := b.folderLinks(page); !slices.Equal(got, u.want) {
				t.Errorf("%s: %s leads to %q, want %q", u.name, page, got, u.want)
			}
			b.hides(page, "led-hidden", "hidden/", "hidden%2F")
		}
		for _, folder := range u.want {
			b.shows("/buckets/"+strings.Replace(folder, "/", "?prefix=", 1), "Drop files")
		}
	}
	if got := browsers["nested"].folderLinks("/buckets/led?prefix=a/"); !slices.Equal(got, []string{"led/a/b/c/"}) {
		t.Errorf("the folder a/ leads to %q", got)
	}

	// A user whose policy names no bucket, but only the resource "*", is led to no bucket.
	// Statements about other users must reveal no folder to this user.
	anywhere := owner.userWith("anywhere", statement("Allow", "s3:PutObject", "*", ""))
	anywhere.hides("/", "buckets/led")
	anywhere.shows("/buckets/led-shared", "You may upload to it")
	anywhere.hides("/buckets/led-shared", "for-named", "hidden/")
}

// TestRefusalNamesAction checks that a refusal names the missing action. It asks as a user of the
// bucket's account, and as a stranger, to whom the gateway gives no reason.
func TestRefusalNamesAction(t *testing.T) {
	t.Parallel()
	owner, _, _ := newCustomer(t, "refusing", "refusing")
	stranger, _, _ := newCustomer(t, "refused")
	for _, b := range []*browser{owner.newUser("nobody"), stranger} {
		for page, action := range map[string]string{
			"": "s3:ListBucket", "?deleted=1": "s3:ListBucketVersions", "/object?key=a": "s3:GetObject",
			"/download?key=a": "s3:GetObject", "/download?key=a&version=null": "s3:GetObjectVersion",
			"/uploads": "s3:ListBucketMultipartUploads",
		} {
			status, text := b.get("/buckets/refusing" + page)
			if status != http.StatusForbidden || !regexp.MustCompile(action+`\b`).MatchString(text) {
				t.Errorf("%q: got %d without %s:\n%s", page, status, action, text)
			}
		}
		_, text := b.post("/buckets/refusing/delete", url.Values{"key": {"a"}})
		if !strings.Contains(text, "s3:DeleteObject") {
			t.Errorf("a deletion got\n%s", text)
		}
	}
}

// TestDeleteAsksWithCount checks that the confirmation of a deletion counts each object once, even
// if it is selected together with its folder.
func TestDeleteAsksWithCount(t *testing.T) {
	t.Parallel()
	b := asAdmin(t)
	b.must("created", "/buckets", "name", "counted")
	for _, key := range []string{"a", "b", "dir/c", "dir/sub/d"} {
		put(t, "counted", key, "text")
	}
	page := b.must("Delete 3 objects?", "/buckets/counted/delete", "ask", "1",
		"key", "a", "key", "dir/", "key", "dir/c")
	b.shows("/buckets/counted/settings", "It has 4 objects.")

	// Confirm by posting the page's hidden fields back.
	var form []string
	for _, m := range regexp.MustCompile(`type="hidden" name="(\w+)" value="([^"]*)"`).FindAllStringSubmatch(page, -1) {
		form = append(form, m[1], html.UnescapeString(m[2]))
	}
	b.must("3 objects deleted", "/buckets/counted/delete", form...)
}

// TestOperatorPagesThroughBuckets checks that the operator gets all buckets of another account by
// following the links to further rows.
func TestOperatorPagesThroughBuckets(t *testing.T) {
	t.Parallel()
	var want, got []string
	for i := range 60 {
		want = append(want, fmt.Sprintf("paged-%02d", i))
	}
	newCustomer(t, "paged", want...)
	operator := asAdmin(t)
	for next := "/?find=paged-"; next != ""; {
		page := operator.shows(next, "paged@customers.example")
		for _, m := range regexp.MustCompile(`<span>(paged-\d+)</span>`).FindAllStringSubmatch(page, -1) {
			got = append(got, m[1])
		}
		next = ""
		if more := regexp.MustCompile(`href="\.([^"]+)">More`).FindStringSubmatch(page); more != nil {
			next = html.UnescapeString(more[1])
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("the pages have %q", got)
	}
}

// TestFindBuckets searches for buckets as a customer, and as an operator who has no buckets of
// their own.
func TestFindBuckets(t *testing.T) {
	t.Parallel()
	customer, _, _ := newCustomer(t, "finder", "red-apples", "green-pears")
	access, secret := newAccount(t, asAdmin(t), "email", "second-operator@example.com", "system", "1")
	operator := signedIn(t, access, secret)
	for _, b := range []*browser{customer, operator} {
		b.shows("/?find=Apple", "red-apples")
		b.hides("/?find=Apple", "green-pears")
		b.shows("/?find=plums", "No bucket has “plums”")
	}
	operator.shows("/?find=apple", "finder@customers.example")
	operator.shows("/buckets", "Your own account has no buckets", "Buckets of other accounts")

	// A customer cannot ask for the buckets of other accounts.
	customer.hides("/?others=a", "other accounts", "<tr>\n")

	// A young store shows a week of usage by default. The audit log shows the customer by name.
	operator.shows("/admin/usage", `aria-current="true">7 days`)
	operator.shows("/admin/usage?range=month", `aria-current="true">30 days`)
	operator.shows("/admin/audit?text=finder@customers.example", ">finder@customers.example</span>")
}
