package sso_test

import (
	"context"
	"errors"
	"log/slog"
	"reflect"
	"sync/atomic"
	"testing"
	"time"

	"ostor/gateway/account"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/iam"
	"ostor/internal/iam/entity"
	"ostor/internal/iam/sso"
	"ostor/internal/testkit/must"
)

// TestFailedSignInEndsOtherRights checks that a person loses their earlier session, key and rights
// when a sign-in fails because of a wrong rule or a withheld claim.
func TestFailedSignInEndsOtherRights(t *testing.T) {
	t.Parallel()
	w := newWorld(t, rules+"  - {when: {groups: lost}, account: nobody@example.com}")
	// The function "left" leaves the groups out of a token, and points to another source for them,
	// as Microsoft Entra does.
	left := func(c claims) claims {
		return with(c, claims{"groups": nil, "_claim_names": claims{"groups": "src1"},
			"_claim_sources": claims{"src1": claims{"endpoint": w.idp.URL}}})
	}
	for _, c := range []struct {
		who  claims
		text string
	}{
		// The rule for typo names a missing policy, that for dev a missing group, and that for lost
		// a missing account. In the last two cases, the provider withholds the groups.
		{alice("typo"), "could not be set up"}, {alice("dev"), "could not be set up"},
		{alice("writers", "typo"), "could not be set up"}, {alice("lost"), "could not be set up"},
		{left(with(alice(), claims{"email": "a@example.com", "email_verified": true})), "left out your claim groups"},
		{with(alice(), claims{"hasgroups": true}), "left out your claim groups"},
	} {
		b := w.signOn(alice("writers"), welcome)
		key := b.makeKey()
		w.signOn(c.who, c.text)
		if b.hasSession() || key.hasSession() || w.users(home) != "alice[]" {
			t.Errorf("%v: %s has a session: %v, a key: %v", c.who, w.users(home), b.hasSession(), key.hasSession())
		}
	}

	// If the token leaves the groups out, the userinfo can supply them. If the userinfo says that
	// it has left them out, the sign-in is refused.
	b := w.browser()
	b.expect(b.begin(answer{token: left(alice()), info: alice("writers")}, ""), welcome)
	b = w.browser()
	b.expect(b.begin(answer{token: claims{"sub": "1"}, info: left(alice())}, ""), "left out your claim groups")
}

// TestWithheldClaimThatDecidesNothing checks that a person whose groups are withheld still signs in
// if the outcome does not depend on the groups. Two rules name groups. But the first rule fails
// anyway because of the claim tid, and the third is for another account.
func TestWithheldClaimThatDecidesNothing(t *testing.T) {
	t.Parallel()
	w := newWorld(t, `create-users: true
rules:
  - {when: {groups: a, tid: other}, account: HOME, policies: IAMFullAccess}
  - {when: {tid: corp}, account: HOME}
  - {when: {groups: b}, account: sales@example.com}`)
	// With the claim hasgroups, a provider says that it has withheld the groups.
	w.signOn(claims{"sub": "1", "tid": "corp", "hasgroups": true}, welcome)
}

// outage is a store that counts its calls, and fails from a chosen call on.
type outage struct {
	cluster.Topology
	calls atomic.Int64
	from  atomic.Int64 // the number of the first call that fails; 0 if the store works
}

// NameServerOfRecord counts the call, and fails from call number o.from on.
func (o *outage) NameServerOfRecord(name string) (cluster.NameServer, error) {
	n := o.calls.Add(1)
	if from := o.from.Load(); from != 0 && n >= from {
		return nil, fault.New(fault.Unavailable, "the name server is away")
	}
	return o.Topology.NameServerOfRecord(name)
}

// gateway is a sign-on service whose store can be made to fail.
type gateway struct {
	*world
	*sso.Service
	store    outage
	accounts *account.Accounts
	dir      string
}

func (w *world) gateway() *gateway {
	g := &gateway{world: w, store: outage{Topology: w.topology}, dir: w.t.TempDir()}
	g.start()
	return g
}

// start makes a new service on the same directory, as a restart of the gateway would.
func (g *gateway) start() {
	w := g.world
	var err error
	// The cluster key has only zeros.
	g.accounts, err = account.New(account.Options{Topology: &g.store, Keys: account.OneKey(make([]byte, 32))})
	must.Succeed(w.t, err)
	config, err := sso.Load(w.config)
	must.Succeed(w.t, err)
	g.Service = sso.New(sso.Options{Config: config, Accounts: g.accounts, Logger: slog.New(slog.DiscardHandler),
		IAM: &iam.Service{Accounts: g.accounts, Clock: time.Now, Settings: w.tenants.Settings}, Dir: g.dir})
	w.t.Cleanup(g.Close)
}

// enter signs a person in, and makes a session and an application key for them. The function that
// it returns tries to use both, and returns their errors.
func (g *gateway) enter(who claims) (use func() (session, key error)) {
	ctx := g.t.Context()
	id, err := g.Admit(ctx, who)
	must.Succeed(g.t, err)
	session, err := g.accounts.CreateSession(ctx, account.NewSession{User: id, Duration: time.Hour, SignedIn: true})
	must.Succeed(g.t, err)
	key, err := g.accounts.AddKeySet(ctx, id, account.NewKeySet{Name: session.AccessKey})
	must.Succeed(g.t, err)
	use = func() (sessionErr, keyErr error) {
		_, sessionErr = g.accounts.Session(ctx, session.AccessKey, session.Token)
		_, keyErr = g.accounts.Lookup(ctx, key.Keys[0].AccessKey)
		return sessionErr, keyErr
	}
	must.Succeed(g.t, errors.Join(use()))
	return use
}

// await waits until use returns want for both the session and the key.
func (g *gateway) await(use func() (error, error), want error) {
	g.t.Helper()
	ctx, cancel := context.WithTimeout(g.t.Context(), 2*time.Minute)
	defer cancel()
	for session, key := use(); !errors.Is(session, want) || !errors.Is(key, want); session, key = use() {
		time.Sleep(10 * time.Millisecond)
		if ctx.Err() != nil {
			g.t.Fatalf("session: %v; key: %v; want %v", session, key, want)
		}
	}
}

// TestWithdrawalIsRepeated lets the store fail at each call of a sign-in that reduces a person's
// rights. The old session and key must stop working at once, and must be ended for good when the
// store is back.
func TestWithdrawalIsRepeated(t *testing.T) {
	t.Parallel()
	for name, demoted := range map[string]claims{"no rule": alice(), "less": alice("dev"), "wrong": alice("typo")} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := newWorld(t, rules).gateway()
			g.create(entity.Group, "team")
			// In each round, the store begins to fail one call later than in the round before. The
			// rounds end when the sign-in succeeds, or makes too few calls to reach the failure.
			for call, reached := int64(1), true; reached; call++ {
				use := g.enter(alice("writers"))
				g.store.from.Store(g.store.calls.Load() + call)
				_, err := g.Admit(t.Context(), demoted)
				reached = g.store.calls.Load() >= g.store.from.Load()
				if err == nil {
					break
				}
				if session, key := use(); session == nil || key == nil {
					t.Fatalf("call %d fails: session: %v; key: %v", call, session, key)
				}
				g.store.from.Store(0)
				g.await(use, s3.ErrInvalidAccessKeyID)
				if got := g.users(home); got != "alice[]" {
					t.Fatalf("call %d fails: the members are %s", call, got)
				}
			}
		})
	}
}

// TestOutageTakesNothingThatTheRulesGive checks that a sign-in which fails during an outage of the
// store leaves a person's session and key alone, if their claims have not changed.
func TestOutageTakesNothingThatTheRulesGive(t *testing.T) {
	t.Parallel()
	g := newWorld(t, rules).gateway()
	use := g.enter(alice("writers"))
	// during lets some sign-ins fail in an outage, and then ends the outage.
	during := func(all ...claims) {
		// Let the store fail from its first call on. The value 0 lets it work again.
		g.store.from.Store(1)
		for _, who := range all {
			if _, err := g.Admit(t.Context(), who); err == nil {
				t.Fatal("a sign-in works without the store")
			}
		}
		g.store.from.Store(0)
	}
	during(alice("writers"))
	g.await(use, nil)

	// A later sign-in does not revive the sessions and keys that a pending withdrawal must end. Nor
	// does that withdrawal take the rights of the later sign-in.
	during(alice(), alice("writers"))
	later := g.enter(alice("writers"))
	g.await(use, s3.ErrInvalidAccessKeyID)
	must.Succeed(g.t, errors.Join(later()))
}

// TestWithdrawalOutlastsTheProcess restarts a gateway that has a pending withdrawal. If the person
// has lost their group, the new process must complete the withdrawal. If their claims are
// unchanged, they must keep their access.
func TestWithdrawalOutlastsTheProcess(t *testing.T) {
	t.Parallel()
	for _, who := range []claims{alice(), alice("writers")} {
		g := newWorld(t, rules).gateway()
		use := g.enter(alice("writers"))
		g.store.from.Store(1)
		if _, err := g.Admit(t.Context(), who); err == nil {
			t.Fatal("a sign-in works without the store")
		}
		g.Close()
		g.store.from.Store(0)
		g.start()
		// A person with unchanged claims keeps the session and the key.
		if reflect.DeepEqual(who, alice("writers")) {
			g.await(use, nil)
			continue
		}
		if session, key := use(); session == nil || key == nil {
			t.Fatalf("after the start: session: %v; key: %v", session, key)
		}
		g.await(use, s3.ErrInvalidAccessKeyID)

		// Once the withdrawal is done, the next start must not repeat it.
		use = g.enter(alice("writers"))
		g.Close()
		g.start()
		g.await(use, nil)
	}
}
