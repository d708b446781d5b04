package sso_test

import (
	"crypto/ed25519"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"ostor/internal/iam/entity"
	"ostor/internal/iam/sso"
	"ostor/internal/testkit/must"
)

const rules = `create-users: true
rules:
  - {when: {groups: writers}, account: HOME, policies: AmazonS3FullAccess, own-keys: true}
  - {when: {groups: [dev, "ops-*"]}, account: HOME, groups: team}
  - {when: {groups: sales, org.country: de}, account: sales@example.com, policies: IAMFullAccess}
  - {when: {email: "*@example.com"}, account: HOME, policies: AmazonS3ReadOnlyAccess}
  - {when: {groups: typo}, account: HOME, policies: missing}
`

const noRule, invalid = "no rule gives you access", "gave no valid answer"

// alice returns the claims of the tests' usual person, with these groups.
func alice(groups ...string) claims {
	return claims{"sub": "1", "preferred_username": "alice", "groups": groups, "org": claims{"country": "de"}}
}

// with adds the claims of more to c, and returns c.
func with(c, more claims) claims {
	maps.Copy(c, more)
	return c
}

// TestRules signs one person in again and again, while their claims change. Each time, the person's
// user in each account must have exactly what the rules give.
func TestRules(t *testing.T) {
	t.Parallel()
	w := newWorld(t, rules)
	w.create(entity.Group, "team")
	w.admin().send("POST", "/admin/users", "email=sales@example.com")
	last := w.browser()
	for i, c := range []struct {
		who claims
		// "text" is what the page must say. "home" and "sales" are the users that these two
		// accounts must have afterwards.
		text, home, sales string
		lastStays         bool // the session from the previous row still works
	}{
		// Names of groups are case-sensitive, and the rule for the group typo names a missing
		// policy. Later rows fail because a rule needs the claim org.country, or a verified
		// address.
		{alice("Writers", "ops"), noRule, "", "", false},
		{alice("writers", "typo"), "could not be set up", "", "", false},
		{alice("sales", "ops-1", "writers"), welcome, "alice[AmazonS3FullAccess team own-keys]", "", false},
		{with(alice("dev"), claims{"preferred_username": "renamed"}), welcome, "alice[team]", "", true},
		{alice("sales"), welcome, "alice[]", "alice[IAMFullAccess]", false},
		{with(alice("sales"), claims{"org": nil}), noRule, "alice[]", "alice[]", false},
		{with(alice(), claims{"email": "a@example.com"}), noRule, "alice[]", "alice[]", false},
		{with(alice(), claims{"email": "a@example.com", "email_verified": true}), welcome,
			"alice[AmazonS3ReadOnlyAccess]", "alice[]", false},
	} {
		b := w.signOn(c.who, c.text)
		own := w.users(home)
		sales := w.users("sales@example.com")
		if own != c.home || sales != c.sales || last.hasSession() != c.lastStays {
			t.Errorf("row %d: members %q and %q; earlier session: %v", i, own, sales, last.hasSession())
		}
		last = b
	}

	// Disabling an account ends the sessions of its people, and refuses their next sign-in.
	last = w.signOn(alice("sales"), welcome)
	accountID, err := w.tenants.Accounts.FindEmailID(t.Context(), "sales@example.com")
	must.Succeed(w.t, err)
	w.admin().send("POST", "/admin/users/"+accountID.String(), "do=disable")
	w.signOn(alice("sales"), "account is disabled")
	if last.hasSession() {
		t.Error("a member of a disabled owner has a session")
	}
	if _, _, page := w.admin().send("GET", "/admin/audit", ""); !strings.Contains(page, "sign-on") {
		t.Errorf("the audit log has no change by sign-on:\n%s", page)
	}
}

// TestNamesTakeNobodyOver checks that a person whose name is taken or not valid gets a new user,
// and never an existing one.
func TestNamesTakeNobodyOver(t *testing.T) {
	t.Parallel()
	w := newWorld(t, rules)
	w.create(entity.Group, "team")
	w.create(entity.User, "bob")
	// In order, the names are: that of bob in another letter case, that of the root user, one that
	// looks like an id, one with forbidden characters, and one without any allowed character.
	for sub, name := range map[string]string{"1": "Bob", "2": home, "3": "0123456789abcdef", "4": "<c d>", "e": "李"} {
		w.signOn(claims{"sub": sub, "preferred_username": name, "email": home, "groups": "dev"}, welcome)
	}
	// X stands for the suffix that makes a name unique. The last person is named after the subject
	// "e", because the e-mail address is not verified.
	const want = "0123456789abcdef-X[team] admin@ostor.local-X[team] bob[] Bob-X[team] c_d[team] e[team]"
	if got := regexp.MustCompile(`-[0-9a-f]{8}\b`).ReplaceAllString(w.users(home), "-X"); got != want {
		t.Errorf("the members are %s", got)
	}
}

// TestExistingUsers checks a configuration without create-users. A person signs in only if a rule
// names their user, and the session ends when that user passes to another person, or is disabled.
func TestExistingUsers(t *testing.T) {
	t.Parallel()
	w := newWorld(t, `rules:
  - {when: {sub: "*"}, account: HOME, policies: AmazonS3ReadOnlyAccess}
  - {when: {sub: 2}, account: HOME, member: alice}
  - {when: {sub: 3}, account: HOME, member: alice}`)
	id := w.create(entity.User, "alice").ID
	w.signOn(alice(), "you have no user here")
	former := w.signOn(claims{"sub": "3"}, welcome)
	b := w.signOn(claims{"sub": "2"}, welcome)
	if got := w.users(home); got != "alice[AmazonS3ReadOnlyAccess]" || former.hasSession() {
		t.Errorf("the members are %s; session of the former person: %v", got, former.hasSession())
	}

	// The session must stay ended after the user is enabled again.
	for _, c := range [][2]string{{"disable", "Your user alice is disabled"}, {"enable", welcome}} {
		w.admin().send("POST", "/admin/users/"+id.String(), "do="+c[0])
		w.signOn(claims{"sub": "2"}, c[1])
		if b.hasSession() {
			t.Errorf("after %s, the old session works", c[0])
		}
	}
}

// TestWrongAnswers checks that no wrong token, userinfo or callback signs anybody in.
func TestWrongAnswers(t *testing.T) {
	t.Parallel()
	w := newWorld(t, rules)
	for _, wrong := range []claims{{"nonce": "other"}, {"nonce": nil}, {"aud": "other", "azp": "ostor"},
		{"azp": "other"}, {"azp": claims{}}, {"aud": []string{"ostor", "other"}},
		{"iss": w.idp.URL + "/other"}, {"exp": 1}, {"sub": ""}} {
		w.signOn(with(alice("writers"), wrong), invalid)
	}
	b := w.browser()
	good := answer{token: alice("writers")}

	// A token with a foreign signature, and a userinfo about another person, are refused.
	b.expect(b.begin(answer{token: good.token, key: ed25519.NewKeyFromSeed(make([]byte, 32))}, ""), invalid)
	b.expect(b.begin(answer{token: good.token, info: claims{"sub": "2"}}, ""), invalid)

	// The userinfo cannot replace the token's groups, or verify the token's address.
	b.expect(b.begin(answer{token: alice("guests"), info: good.token}, ""), noRule)
	b.expect(b.begin(answer{token: with(alice(), claims{"email": "a@example.com"}),
		info: claims{"email": "a@example.org", "email_verified": true}}, ""), noRule)

	// The callback names another issuer, or has an error in place of a code.
	b.expect(b.begin(good, "")+"&iss=other", "another identity provider")
	b.expect(strings.Replace(b.begin(good, ""), "code=", "error=access_denied&x=", 1), "access_denied")

	// A code counts only in the browser that began its sign-in.
	foreign := w.browser().begin(good, "")
	own := b.begin(good, "")
	b.expect(foreign, "another browser").expect("/callback", "another browser")
	// Send the foreign code with this browser's own state.
	b.expect(strings.Split(foreign, "&")[0]+"&"+strings.Split(own, "&")[1], invalid)
	b.expect(own, "has expired") // the previous request has used up this state
	if got := w.users(home); got != "" {
		t.Errorf("the members are %s", got)
	}
}

// TestUserinfo checks that a malformed userinfo fails a sign-in, and that a good one supplies the
// claims that the token lacks.
func TestUserinfo(t *testing.T) {
	t.Parallel()
	b := newWorld(t, rules).browser()
	token := claims{"sub": "1", "azp": "ostor"}
	const noNextPage = ""

	malformed := claims{"email_verified": 7} // a number where a boolean belongs
	callback := b.begin(answer{token: alice("writers"), info: malformed}, noNextPage)
	b.expect(callback, invalid)

	// A provider may name itself in the parameter iss of its callback, as this one does.
	callback = b.begin(answer{token: token, info: alice("writers")}, noNextPage)
	b.expect(callback+"&iss="+b.idp.URL, welcome)
}

// TestSession checks where a sign-in leads, which pages its session can open, and that signing out
// ends only that session.
func TestSession(t *testing.T) {
	t.Parallel()
	w := newWorld(t, rules)
	b := w.browser()
	good := answer{token: alice("writers")}

	// A sign-in leads to the page in "next", unless that is longer than 512 bytes or on another
	// site.
	long := "/?" + strings.Repeat("&", 510)
	for next, want := range map[string]string{long: "." + long, long + "x": "./", "//other.test": "./"} {
		first := b.begin(good, next)
		// Begin two more sign-ins, as if in other tabs.
		b.begin(good, long)
		b.begin(good, long)
		if _, h, _ := b.send("GET", first, ""); h.Get("Refresh") != "0; url="+want {
			t.Errorf("next=%s leads to %q", next, h.Get("Refresh"))
		}
	}

	// The session reaches the pages of a bucket, but not those for administrators.
	b.send("POST", "/buckets", "name=team")
	b.send("POST", "/buckets/team/folder", "name=a")
	for _, page := range []string{"", "/settings", "/uploads", "/zip?prefix=a/", "/download?key=a/"} {
		if status, _, text := b.send("GET", "/buckets/team"+page, ""); status != http.StatusOK {
			t.Errorf("%s: got %d\n%s", page, status, text)
		}
	}
	if status, _, _ := b.send("GET", "/admin/accounts", ""); status != http.StatusForbidden {
		t.Errorf("a member of a system user gets %d for the users of the store", status)
	}

	// Copy the cookies of one session, and sign that session out. The copy must stop working, and a
	// second session must go on.
	console, err := url.Parse(w.server.Console)
	must.Succeed(w.t, err)
	for kind, two := range map[string][2]*browser{"sign-on": {b, w.signOn(good.token, welcome)},
		"keys": {w.admin(), w.admin()}} {
		copied := w.browser()
		copied.Jar.SetCookies(console, two[0].Jar.Cookies(console))
		before := copied.hasSession()
		two[0].send("POST", "/logout", "")
		after := copied.hasSession()
		other := two[1].hasSession()
		if !before || after || !other {
			t.Errorf("%s: a copy works before the sign-out: %v, after it: %v; another session: %v", kind, before,
				after, other)
		}
	}
}

func TestExpiredAndForeignAttempts(t *testing.T) {
	t.Parallel()
	s := sso.New(sso.Options{Config: &sso.Config{}})
	now := time.Now().Unix()
	defer s.Close()
	// The first attempt has expired. The second one has another state than the provider's answer.
	for _, a := range []sso.Attempt{{State: "own", Expires: now}, {State: "other", Expires: now + 3600}} {
		if _, err := s.Finish(t.Context(), a, url.Values{"state": {"own"}}); !errors.Is(err, sso.ErrNoAttempt) {
			t.Errorf("%+v: %v", a, err)
		}
	}
}

// TestIdentityProviderIsDown checks that the console still offers its login page, and still accepts
// access keys, while the identity provider does not answer.
func TestIdentityProviderIsDown(t *testing.T) {
	t.Parallel()
	w := newWorld(t, rules)
	w.idp.Close()
	w.browser().expect("/login", "Sign in with").expect("/sign-on", invalid)
	if !w.admin().hasSession() {
		t.Error("keys do not work")
	}
}
