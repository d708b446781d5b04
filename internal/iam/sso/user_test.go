package sso_test

import (
	"errors"
	"regexp"
	"strings"
	"testing"

	"ostor/internal/iam"
	"ostor/internal/iam/entity"
	"ostor/internal/testkit/must"
)

// posts sends a form and follows a redirect. The test stops unless the resulting page contains the
// text.
func (b *browser) posts(path, form, text string) (page string) {
	b.t.Helper()
	follower := *b
	follower.CheckRedirect = nil
	_, _, page = follower.send("POST", path, form)
	if !strings.Contains(page, text) {
		b.t.Fatalf("%s %s: want %q\n%s", path, form, text, page)
	}
	return page
}

const keysPage, keyForm, keyMade = "/account/keys", "do=key&access=all&hours=never", "Copy the secret key"

// makeKey makes an application key in the console, and returns another browser that has signed in
// with that key.
func (b *browser) makeKey() *browser {
	b.t.Helper()
	// The page shows the access key and then the secret key, each in a read-only field.
	key := regexp.MustCompile(`readonly value="([^"]+)"`).FindAllStringSubmatch(b.posts(keysPage, keyForm, keyMade), 2)
	user := b.browser()
	user.posts("/login", "access-key="+key[0][1]+"&secret-key="+strings.ReplaceAll(key[1][1], "+", "%2B"), "Sign out")
	return user
}

func (w *world) activeKeys(user string) (n int) {
	w.in(home, func(t *iam.Tx) error {
		e, err := t.Keys(user)
		must.Succeed(w.t, err)
		for _, k := range e.Keys {
			if !k.Inactive {
				n++
			}
		}
		return nil
	})
	return n
}

// TestKeysEndWithAccess checks that a person who loses access also loses all their keys. It fills
// the user's record with keys first, because an inactive key takes more room than an active one.
func TestKeysEndWithAccess(t *testing.T) {
	t.Parallel()
	w := newWorld(t, rules)
	key := w.signOn(alice("writers"), welcome).makeKey()
	b := w.signOn(alice("writers"), welcome)
	if !key.hasSession() {
		t.Error("a sign-in has ended the person's key")
	}
	// Make keys until the console refuses another.
	for page := keyMade; strings.Contains(page, keyMade); {
		page = b.posts(keysPage, keyForm, "")
	}
	w.signOn(alice(), noRule)
	n := w.activeKeys("alice")
	if got := w.users(home); n != 0 || got != "alice[]" {
		t.Errorf("%s has %d active keys", got, n)
	}
	// All keys must be deactivated in one change. A slow store would not finish a change for each
	// key in time.
	_, _, log := w.admin().send("GET", "/admin/audit", "")
	if n := strings.Count(log, "UpdateAccessKey"); n != 1 {
		t.Errorf("the audit log shows %d changes of keys, want one", n)
	}
}

// TestUserPassesToAnotherPerson checks that a user's keys are deactivated when a rule passes the
// user to another person, but not when that rule is wrong.
func TestUserPassesToAnotherPerson(t *testing.T) {
	t.Parallel()
	w := newWorld(t, `rules:
  - {when: {sub: 1}, account: HOME, member: ops, own-keys: true}
  - {when: {sub: 2}, account: HOME, member: ops, policies: missing}
  - {when: {sub: 3}, account: HOME, member: ops, policies: AmazonS3FullAccess}
  - {when: {sub: 4}, account: HOME, member: HOME}
  - {when: {sub: 5}, account: nobody@example.com, member: ops}`)
	w.in(home, func(t *iam.Tx) error {
		_, err := t.Create(iam.New{Kind: entity.User, Name: "ops"})
		_, keyErr := t.CreateKey("ops", entity.Key{})
		return errors.Join(err, keyErr)
	})
	w.signOn(claims{"sub": "1"}, welcome).makeKey()

	// The rules for these three subjects are wrong. The first names a missing policy, the second
	// the root user, and the third a missing account.
	for _, sub := range []string{"2", "4", "5"} {
		w.signOn(claims{"sub": sub}, "could not be set up")
	}
	before := w.activeKeys("ops")
	w.signOn(claims{"sub": "3"}, welcome)
	if after := w.activeKeys("ops"); before != 2 || after != 0 {
		t.Errorf("the first person has %d active keys, and keeps %d", before, after)
	}
}

// TestAccountPages checks that the console's pages for an account obey the rights that the rules
// give. A change of these rights must also reach open sessions and keys.
func TestAccountPages(t *testing.T) {
	t.Parallel()
	w := newWorld(t, rules+"  - {when: {groups: leads}, account: HOME, policies: IAMFullAccess}")
	const members, own = "/account/members", "/account/member?name=alice"

	// alice may make application keys, but may not manage the account. The last argument of posts
	// is a text that the resulting page must have, here the action that is refused.
	b := w.signOn(alice("writers"), welcome)
	b.posts(keysPage, "do=personal-key", "iam:CreateAccessKey")
	b.posts(members, "name=bob", "iam:CreateUser")
	b.posts(own, "do=attach&attached=aws:IAMFullAccess", "iam:AttachUserPolicy")
	key := b.makeKey()

	// A lead manages users and groups, but cannot make a key for the root user.
	lead := w.signOn(claims{"sub": "2", "groups": "leads"}, welcome)
	lead.posts(members, "name=bob&with-key=1", keyMade)
	lead.posts("/account/groups", "name=team", "Group team created")
	lead.posts(own, "do=join&other=team", "Each sign-in replaces")
	if page := lead.posts("/account/member?name="+home, "do=personal-key", ""); strings.Contains(page, keyMade) {
		t.Error("a member has made a key of the owner")
	}

	// alice's key can make a bucket, until she signs on again with a group that lacks this right.
	// Then a lead disables her, which must end her sessions.
	key.posts("/buckets", "name=first", "Bucket first created")
	// this sign-on also takes the rights from her earlier session and key
	w.signOn(alice("dev"), welcome)
	b.posts(keysPage, keyForm, "iam:CreateAccessKey")
	key.posts("/buckets", "name=second", "You may not")
	lead.posts(own, "do=disable", "alice is disabled")
	if b.hasSession() || key.hasSession() {
		t.Error("a disabled member has a session")
	}
}
