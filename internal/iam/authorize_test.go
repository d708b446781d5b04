package iam

import (
	"errors"
	"testing"
	"time"

	"ostor/gateway/account"
	"ostor/gateway/policy"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/iam/entity"
	"ostor/internal/testkit/must"
)

func switchOff(k *entity.Key) { k.Inactive = true }
func newSecret(k *entity.Key) { k.Secret = "a new secret" }
func expire(k *entity.Key)    { k.Expires = time.Now().Add(time.Hour) }
func restrict(k *entity.Key)  { k.Policy = doc("Allow", "s3:PutObject") }

// TestOwnKeys checks that OwnKeys lets a user manage their own application keys and nothing else,
// and that a Deny still counts.
func TestOwnKeys(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	const self = "" // as the name of a user, it means the caller
	s.ok("root", create(ann), create(ben), ownKeys("ben", true), appKey("ben", "bens"), give(ann, "Allow", "s3:*"))

	// Without OwnKeys, ann can neither make a key nor give herself that right.
	s.fails(fault.Denied, "ann", appKey(self, "app"), ownKeys("ann", true))

	// With OwnKeys, she makes, changes, lists and restricts her application key.
	s.ok("root", ownKeys("ann", true))
	s.ok("ann", appKey(self, "app"), updateKey(self, "app", newSecret),
		func(t *Tx) error { return errors.Join(only(t.Keys(self)), only(t.KeyOwner("ListAccessKeys", "app"))) })
	s.reads("app", true)
	s.ok("ann", updateKey(self, "app", restrict))
	s.reads("app", false)

	// The application key makes no keys. ann can change nothing else, and take nobody's access key.
	s.fails(fault.Denied, "app", appKey(self, "free"))
	s.fails(fault.Denied, "ann", appKey("ben", "new"), deleteKey("ben", "bens"), deleteKey("ben", "none"),
		deleteKey(self, "ann"), updateKey(self, "ann", switchOff), give(ann, "Allow", "*"), disable(ben, true),
		purge(ben), putRule("Allow", "*"),
		func(t *Tx) error { return only(t.CreateKey(self, entity.Key{})) },
		func(t *Tx) error { return only(t.KeyOwner("ListAccessKeys", "bens")) })
	s.fails(fault.Exists, "ann", appKey(self, "bens"), appKey(self, "root"))

	// A Deny stops new keys, and so does the loss of OwnKeys. ann can still delete her key.
	s.ok("root", give(ann, "Deny", "iam:CreateAccessKey"), ownKeys("ben", false))
	s.fails(fault.Denied, "ann", appKey(self, "new"))
	s.fails(fault.Denied, "ben", appKey(self, "new"))
	s.ok("ann", deleteKey(self, "app"))
}

// TestChangesOfKeys checks which rights a change of a key needs, and which changes are refused.
func TestChangesOfKeys(t *testing.T) {
	t.Parallel()
	s := newSite(t)

	// The actions iam:Update* switch a key off, but do not change its secret, expiry or policy.
	s.ok("root", create(ann), create(ben), appKey("ben", "app"), give(ann, "Allow", "iam:Update*"))
	s.ok("ann", updateKey("ben", "app", switchOff))
	s.fails(fault.Denied, "ann", updateKey("ben", "app", newSecret), updateKey("ben", "app", expire),
		updateKey("ben", "app", restrict), ownKeys("ann", true))

	// This replaces ann's policy. iam:CreateAccessKey alone is not enough to set OwnKeys.
	s.ok("root", give(ann, "Allow", "iam:CreateAccessKey"))
	s.fails(fault.Denied, "ann", ownKeys("ben", true))

	// A policy that a key cannot have is refused, and never dropped silently. The key "ben" is no
	// application key. Invalid policies and secrets are refused too.
	s.fails(fault.Invalid, "root", updateKey("ben", "ben", restrict),
		updateKey("ben", "ben", func(k *entity.Key) {
			k.Application = true
			restrict(k)
		}),
		updateKey("ben", "app", func(k *entity.Key) { k.Policy.Text = "null" }),
		updateKey("ben", "app", func(k *entity.Key) { k.Secret = "short" }),
		func(t *Tx) error { return only(t.CreateKey("ben", entity.Key{Policy: doc("Deny", "*")})) })

	// The root user cannot give up their last key with all rights, whatever application keys they
	// have. The operator can delete it. The user "" is the caller.
	s.ok("root", appKey("", "one"), appKey("", "two"), appKey("", "three"), appKey("", "four"),
		updateKey("", "one", restrict), updateKey("", "two", expire), updateKey("", "three", switchOff))
	s.ok("operator", updateKey("", "four", func(k *entity.Key) { k.Locked = true }))
	s.fails(fault.NotEmpty, "root", deleteKey("", "root"), updateKey("", "root", expire))
	s.ok("root", updateKey("", "root", newSecret))
	s.ok("operator", deleteKey("", "four"), deleteKey("", "root"))
}

// TestDisabling checks that disabling a user or their group stops the user's keys, and that only
// the operator enables a user whom the operator has disabled.
func TestDisabling(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.ok("root", create(ann), create(staff), join(ann, staff), give(ann, "Allow", "*"), appKey("ann", "app"))
	for _, r := range []entity.Ref{ann, staff} {
		s.ok("root", disable(r, true))
		s.reads("app", false)
		s.ok("root", disable(r, false))
		s.reads("app", true)
	}

	// The operator disables ann too, through package account. Only the operator can undo that.
	id, err := s.Accounts.FindKey(t.Context(), "ann")
	must.Succeed(s.t, err)
	s.ok("root", disable(ann, true))
	must.Succeed(s.t, s.Accounts.SetDisabled(t.Context(), id, true))
	s.ok("root", disable(ann, true))
	s.fails(fault.MethodNotAllowed, "root", disable(ann, false), purge(ann))
	s.ok("operator", disable(ann, false))
	s.reads("app", true)

	// An empty user name must not let the root user change themselves. And a policy cannot be
	// disabled.
	self := entity.User.Named("")
	s.fails(fault.NotFound, "root", join(self, staff))
	s.fails(fault.Invalid, "root", disable(self, true), purge(self), give(self, "Allow", "*"), disable(rule, true))
}

// TestNoDenyIsLost checks that a Deny in a group, a boundary or an inline policy applies, also
// while any one record is lost or damaged.
func TestNoDenyIsLost(t *testing.T) {
	t.Parallel()
	s := newSite(t)

	// Both users are allowed everything. But the policy rule denies new keys: to ann through her
	// group, and to ben as his boundary. Inline policies also keep ann from changing a user who has
	// a boundary, and from changing rule.
	bound := func(t *Tx) error { return t.SetBoundary(ben, rule) }
	s.ok("root", create(ann), create(ben), create(staff), join(ann, staff), putRule("Deny", "iam:CreateAccessKey"),
		attach(staff, rule), give(ann, "Allow", "*"), give(ben, "Allow", "*"), bound,
		func(t *Tx) error {
			return t.PutInline(ann, "p", entity.Document{Text: `{"Statement":{"Effect":"Deny","Action":"*",
				"Resource":"*","Condition":{"Null":{"iam:PermissionsBoundary":"false"}}}}`})
		}, give(ann, "Deny", "iam:CreatePolicyVersion"))
	s.fails(fault.Denied, "ann", appKey("", "new"), purge(ben), putRule("Allow", "*"))
	s.fails(fault.Denied, "ben", appKey("", "new"))
	s.fails(fault.NotEmpty, "root", purge(rule), purge(staff))

	// Remove and then damage each record of the name server in turn. ann must never get a key.
	for name, r := range s.names.m {
		for _, broken := range []cluster.Record{{}, {Name: name, Epoch: 1, Value: []byte("x")}} {
			s.names.m[name] = broken
			if s.gateway().do("ann", appKey("", "new")) == nil {
				t.Fatalf("ann makes a key without %s", name)
			}
		}
		s.names.m[name] = r
	}
}

// TestCredentials checks which kinds of credentials may change an account.
func TestCredentials(t *testing.T) {
	t.Parallel()
	// Each credential is of the account's root user. Stale says that the key could not be checked
	// just now, and SignedIn that a temporary key is a console session from single sign-on.
	for c, allowed := range map[s3.Credential]bool{
		{Stale: true}: false, {Temporary: true}: false, {Temporary: true, SignedIn: true}: true,
		{Expiring: true}: false, {Expiring: true, System: true}: true,
	} {
		s := newSite(t)
		c.UserID = uint64(s.account)
		if err := s.As(Caller{Credential: &c}).Do(t.Context(), create(ann)); (err == nil) != allowed {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// TestLinks checks that only the operator links a user to single sign-on, and that a link leads to
// one user of one account until that user is deleted.
func TestLinks(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	link := func(user string) step { return func(t *Tx) error { return t.SetLink(user, "issuer subject") } }
	find := func(t *Tx) error { return only(t.Linked("issuer subject")) }
	s.ok("operator", create(ann), create(ben), link("ann"), link("ann"), find)
	s.fails(fault.Denied, "root", link("ben"))
	s.fails(fault.Denied, "ben", find)
	s.fails(fault.Exists, "operator", link("ben"))

	// Another account does not find the link.
	must.Succeed(s.t, only(s.Accounts.Create(t.Context(), account.CreateOptions{Email: "other@example.com",
		Keys: []account.NewKey{{AccessKey: "other"}}})))
	s.fails(fault.NotFound, "other", find)

	// A new user with ann's name does not inherit her link.
	s.ok("root", purge(ann), create(ann))
	s.fails(fault.NotFound, "operator", find)
}

// TestNumberIsNoPrincipal checks that a trust policy is refused if it names a principal by the
// account's 12-digit number, and not by the account's id.
func TestNumberIsNoPrincipal(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	for _, who := range []string{entity.Number(s.account), "arn:aws:iam::" + entity.Number(s.account) + ":user/ann"} {
		trust := entity.Document{Text: `{"Statement":{"Effect":"Deny","Action":"*","Principal":{"AWS":"` + who + `"}}}`}
		s.fails(fault.Invalid, "root", func(t *Tx) error {
			return only(t.Create(New{Kind: entity.Role, Name: "r",
				Document: trust}))
		})
	}
}

// TestFaultsWidenNothing checks that a failed call to the name server gives no more rights. A name
// that can't be read does not mean the whole account, and a count that can't be read is not zero.
func TestFaultsWidenNothing(t *testing.T) {
	t.Parallel()
	s := newSite(t)

	// The account has one user, "old", and may have no more. A trust policy names that user.
	must.Succeed(s.t, only(s.Accounts.Create(t.Context(), account.CreateOptions{Email: "old", Owner: s.account})))
	p, err := policy.ParseTrust([]byte(`{"Statement":{"Effect":"Allow","Action":"*",
		"Principal":{"AWS":"arn:aws:iam::` + s.account.String() + `:user/old"}}}`))
	must.Succeed(s.t, err)
	s.Settings = func() Settings { return Settings{Users: 1} }

	// Let the nth call to the name server fail, for each n.
	for n := range 20 {
		s.names.failIn = n
		if ids, err := s.Principals(t.Context(), p, nil); err == nil && len(ids) != 1 {
			t.Errorf("fault in call %d: the name is not bound", n)
		}
		s.names.failIn = n
		if s.do("operator", create(ann)) == nil {
			t.Errorf("fault in call %d: a user beyond the limit", n)
		}
	}
}

// TestUnreadablePolicy checks that a user's key is refused as corrupt if one of their policies
// cannot be parsed. A later release with a larger policy language could have stored such a policy.
func TestUnreadablePolicy(t *testing.T) {
	t.Parallel()
	for _, r := range []entity.Ref{ann, staff} {
		s := newSite(t)
		s.ok("root", create(ann), create(staff), join(ann, staff), putRule("Allow", "*"), attach(ann, rule),
			give(r, "Allow", "*"), give(r, "Deny", "s3:*"), func(t *Tx) error {
				// Bypass the validation, and store an action that the parser does not know.
				e, err := t.find(r)
				e.Inline[0].Document = doc("Deny", "s3:Future")
				return err
			})
		// Ask twice, so that the refusal must also survive whatever the first lookup has cached.
		for range 2 {
			if err := s.do("ann"); !errors.Is(err, fault.Corrupt) {
				t.Errorf("%s: %v", r.Name, err)
			}
		}
	}
}

// TestKeyOfRoleIsNoUsersKey checks that an access key which was added to the record of a role is
// not found as the key of a user.
func TestKeyOfRoleIsNoUsersKey(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	var role *entity.Entity
	s.ok("root", func(t *Tx) (err error) {
		role, err = t.Create(New{Kind: entity.Role, Name: "ann",
			Document: entity.Document{Text: `{"Statement":{"Effect":"Allow","Action":"*","Principal":"*"}}`}})
		return err
	})
	must.Succeed(s.t, only(s.Accounts.AddKey(t.Context(), role.ID, account.NewKey{AccessKey: "roles"})))
	s.fails(fault.NotFound, "root", func(t *Tx) error { return only(t.KeyOwner("DeleteAccessKey", "roles")) })

	// A separate check: an invalid document cannot replace the text of a policy.
	s.ok("root", create(rule))
	s.fails(fault.Invalid, "root", putRule("Deny", "s3:Typo"))
}
