package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"strings"

	"ostor/gateway/admin"
)

// These are the measured pages of the console. B, KEY and ID stand for a bucket, a key and an
// account. A search for zzz finds nothing, so it reads as much as the console allows for one
// request.
var (
	accountPages = []string{"/", "/?find=zzz", "/buckets/B", "/buckets/B?prefix=blobs/", "/buckets/B?find=zzz",
		"/buckets/B?prefix=blobs/&sort=size", "/buckets/B/object?key=KEY", "/buckets/B/download?key=KEY",
		"/buckets/B/access", "/buckets/B/destinations", "/buckets/B/uploads", "/buckets/B/settings", "/requests",
		"/account/keys", "/account/users", "/account/user?name=bench", "/account/groups", "/account/group?name=bench",
		"/account/roles", "/account/role?name=bench", "/account/policies", "/account/policy?name=bench"}
	operatorPages = []string{"/", "/buckets", "/?find=zzz",
		"/requests", "/admin", "/admin/jobs", "/admin/accounts",
		"/admin/accounts?find=zzz", "/admin/accounts/ID", "/admin/accounts/ID/users", "/admin/operator-groups",
		"/admin/operator-groups/bench", "/admin/usage", "/admin/usage?user=ID", "/admin/usage?bucket=B",
		"/admin/users.csv", "/admin/backups", "/admin/events", "/admin/audit", "/admin/settings"}
)

// consoleUsers has the browsers of two users who are signed in to the console of one store.
type consoleUsers struct {
	account, operator *http.Client
	// The field "words" replaces the placeholders B, KEY and ID in the path of a page.
	words *strings.Replacer
}

// pages prints a row with the CPU time of each page of the console.
func (t *growth) pages() error {
	usersOf := map[*grown]*consoleUsers{}
	for _, g := range t.stores {
		users, err := newConsoleUsers(g)
		if err != nil {
			return err
		}
		usersOf[g] = users
	}
	// row measures one page in both stores. browser selects the user who asks for it.
	row := func(who, page string, browser func(*consoleUsers) *http.Client) error {
		const conns, requests = 1, 5
		return t.cpuRow(who+" "+page, conns, requests, func(g *grown) error {
			return fetch(browser(usersOf[g]), g.c.console+usersOf[g].words.Replace(page))
		})
	}
	for _, page := range accountPages {
		if err := row("account", page, func(v *consoleUsers) *http.Client { return v.account }); err != nil {
			return err
		}
	}
	for _, page := range operatorPages {
		if err := row("operator", page, func(v *consoleUsers) *http.Client { return v.operator }); err != nil {
			return err
		}
	}
	return nil
}

// newConsoleUsers signs in as the operator and as an account. It creates the user, group, role and
// policy named "bench" that the pages show.
func newConsoleUsers(g *grown) (*consoleUsers, error) {
	owner, bucket := g.load.firstObject(g.cl)
	b, err := manage[admin.Bucket](g.cl, "GET", "/buckets/"+bucket, nil)
	if err != nil {
		return nil, err
	}
	key, _ := hashedObject(0)
	// The paths of the pages have the placeholders B, ID and KEY for a bucket, its owner and an
	// object.
	v := &consoleUsers{words: strings.NewReplacer("B", bucket, "ID", b.Owner, "KEY", key)}
	v.operator, err = signIn(g.c)
	if err != nil {
		return nil, err
	}
	v.account, err = signIn(owner.c)
	if err != nil {
		return nil, err
	}

	// Create each entity with the form on the page that lists its kind.
	const statement = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow",%s}]}`
	for _, e := range []struct{ page, list, policy string }{
		{"user", "users", ""}, {"group", "groups", ""},
		{"role", "roles", fmt.Sprintf(statement, `"Action":"sts:AssumeRole","Principal":{"AWS":"`+b.Owner+`"}`)},
		{"policy", "policies", fmt.Sprintf(statement, `"Action":"s3:GetObject","Resource":"*"`)},
	} {
		if fetch(v.account, g.c.console+"/account/"+e.page+"?name=bench") == nil {
			continue // an earlier run has created this entity
		}
		err := submit(v.account, g.c.console+"/account/"+e.list, url.Values{"name": {"bench"}, "policy": {e.policy}})
		if err != nil {
			return nil, err
		}
	}
	return v, nil
}

// signIn returns a browser that is signed in to the console with the keys of c.
func signIn(c config) (*http.Client, error) {
	jar, err := cookiejar.New(nil)
	if err != nil {
		return nil, err
	}
	browser := &http.Client{Jar: jar}
	return browser, submit(browser, c.console+"/login", url.Values{"access-key": {c.access}, "secret-key": {c.secret}})
}

func submit(browser *http.Client, page string, form url.Values) error {
	resp, err := browser.PostForm(page, form)
	if err != nil {
		return err
	}
	return readPage(resp)
}

func fetch(browser *http.Client, page string) error {
	resp, err := browser.Get(page)
	if err != nil {
		return err
	}
	return readPage(resp)
}

// readPage reads a page of the console to its end. It returns an error unless the status is 200,
// and also if the console has redirected to the form for signing in.
func readPage(resp *http.Response) error {
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK || resp.Request.URL.Path == "/login" {
		return fmt.Errorf("ended at %s with %s", resp.Request.URL, resp.Status)
	}
	_, err := io.Copy(io.Discard, resp.Body)
	return err
}
