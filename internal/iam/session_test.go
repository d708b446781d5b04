package iam

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ostor/gateway/account"
	"ostor/internal/fault"
	"ostor/internal/iam/entity"
	"ostor/internal/testkit/must"
)

// TestTwoGateways checks that a transaction notices a conflicting change that another gateway makes
// while the transaction runs.
func TestTwoGateways(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		mine, meanwhile step
		want            fault.Kind
	}{
		"the last place":     {create(ben), create(entity.User.Named("cid")), fault.TooLarge},
		"the same name":      {create(staff), create(staff), fault.Exists},
		"a policy in use":    {purge(rule), attach(ann, rule), fault.NotEmpty},
		"a deleted policy":   {attach(ann, rule), purge(rule), fault.NotFound},
		"the same key":       {appKey("", "app"), appKey("ann", "app"), fault.Exists},
		"a user who is gone": {appKey("ann", "app"), purge(ann), fault.NotFound},
	} {
		s := newSite(t)
		s.Settings = func() Settings { return Settings{Users: 2, Policies: 1} }
		s.ok("root", create(ann), create(rule))

		// The other gateway commits after the step c.mine has run, but before that step is
		// committed. The transaction must begin again, and then fail.
		err := s.do("root", c.mine, func(*Tx) error {
			s.gateway().ok("root", c.meanwhile)
			return nil
		})
		if !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

// TestOtherGatewaysFollow checks that a changed policy takes effect on another gateway within
// account.MaxTTL, although that gateway caches both keys and policies.
func TestOtherGatewaysFollow(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		other := s.gateway()
		s.ok("root", create(ann), create(ben), create(rule), attach(ann, rule), attach(ben, rule))
		other.reads("ann", true) // this read makes the other gateway cache ann's key and policy
		s.ok("root", putRule("Deny", "s3:*"))

		// A second later the other gateway caches ben's key, together with the old policy that it
		// still has in its cache.
		time.Sleep(time.Second)
		other.reads("ben", true)

		// MaxTTL after the change, ben must have lost the right too, although his key was cached
		// later.
		time.Sleep(account.MaxTTL - time.Second)
		other.reads("ann", false)
		other.reads("ben", false)
	})
}

// TestRepeatsStoreNothing checks that no record of the name server changes when steps are repeated,
// when a transaction undoes its own change, or when it fails.
func TestRepeatsStoreNothing(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	steps := []step{putRule("Allow", "*"), attach(ann, rule), join(ann, staff), give(ann, "Allow", "*"),
		updateKey("ann", "ann", newSecret), disable(ann, true)}
	s.ok("root", append([]step{create(ann), create(staff)}, steps...)...)
	before := maps.Clone(s.names.m)
	s.ok("root", steps...)
	s.ok("root", create(ben), purge(ben))
	// The last transaction fails, because a policy that is attached cannot be deleted.
	if err := s.do("root", create(ben), purge(rule)); err == nil || !reflect.DeepEqual(before, s.names.m) {
		t.Errorf("records have changed: %v", err)
	}
}

// TestNothingStaysOfACustomer checks that the name server has no record left after an account and
// its entities have been deleted.
func TestNothingStaysOfACustomer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.ok("root", create(ann), create(ben), create(staff), create(rule), join(ann, staff), join(ben, staff),
			attach(staff, rule))
		// Store a record of when ben's key was last used. Close waits until it is stored.
		s.Accounts.Used("ben")
		s.Accounts.Close()

		// Delete ann through package account, as the operator does, and the others through IAM.
		id, err := s.Accounts.FindKey(t.Context(), "ann")
		must.Succeed(s.t, errors.Join(err, s.Accounts.Delete(t.Context(), id)))
		s.ok("root", purge(ben), purge(staff))
		must.Succeed(s.t, s.Accounts.Delete(t.Context(), s.account))
		if len(s.names.m) > 0 {
			t.Error(slices.Sorted(maps.Keys(s.names.m)))
		}
	})
}

// TestLimits checks that exactly as many things can be added as each limit allows, and that the
// next one is refused.
func TestLimits(t *testing.T) {
	t.Parallel()
	// long is a valid policy of about 3 kB. Its Id takes the place of the opening brace.
	long := entity.Document{Text: `{"Id":"` + strings.Repeat("x", 3000) + `",` + doc("Allow", "*").Text[1:]}
	// Each function adds one thing with the given name. The function's key in the map is the number
	// of calls that must succeed.
	for limit, add := range map[int]func(*Tx, string) error{
		MaxGroups: func(t *Tx, n string) error { return create(entity.Group.Named(n))(t) },
		MaxGroupsOfUser: func(t *Tx, n string) error {
			return errors.Join(create(entity.Group.Named(n))(t), t.Join("ann", n))
		},
		MaxAttached: func(t *Tx, n string) error {
			return errors.Join(t.PutPolicy(n, long), t.Attach(ann, entity.Policy.Named(n)))
		},
		// The policy has one version already.
		MaxVersions - 1: func(t *Tx, _ string) error { return only(t.AddVersion(rule, long, true)) },
		maxTags:         func(t *Tx, n string) error { return t.Tag(ann, []entity.Tag{{Key: n}}) },
		// This is the limit for application keys.
		200: func(t *Tx, n string) error { return appKey("ann", n)(t) },
		// Three such policies fit in 10 KiB.
		3: func(t *Tx, n string) error { return t.PutInline(ann, n, long) },
	} {
		made := 0
		err := newSite(t).do("root", create(ann), create(rule), func(t *Tx) error {
			for ; made <= limit; made++ {
				if err := add(t, fmt.Sprint("name", made)); err != nil {
					return err
				}
			}
			return nil
		})
		if made != limit || !errors.Is(err, fault.TooLarge) {
			t.Errorf("made %d, want %d: %v", made, limit, err)
		}
	}
}

// TestFullUser checks that a user whose record is full of application keys can still switch each
// key off.
func TestFullUser(t *testing.T) {
	t.Parallel()
	s := newSite(t)

	// Fill the root user's record, first with long keys and then with short ones.
	for _, size := range []int{1000, 0} {
		var err error
		for err == nil {
			err = s.do("root", func(t *Tx) error {
				return only(t.CreateKey("", entity.Key{Application: true, Description: strings.Repeat("x", size)}))
			})
		}
		if !strings.Contains(err.Error(), "48 KiB") {
			t.Fatal(err)
		}
	}

	// Each application key is in a key set of its own. The field Accounts lists the key sets.
	u, err := s.Accounts.Describe(t.Context(), s.account)
	must.Succeed(s.t, err)
	for _, a := range u.Accounts {
		s.ok("root", updateKey("", a.Keys[0].AccessKey, switchOff))
	}
}

// TestFullUserSwitchesAllKeysOff checks that a user with a full record can switch all keys off in
// one transaction. The keys are as small as possible, so that the record has the most keys.
func TestFullUserSwitchesAllKeysOff(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	// Fill the record with ever smaller batches of keys. The slice "all" collects the steps that
	// switch the stored keys off.
	var all []step
	for _, n := range []int{128, 64, 32, 16, 8, 4, 2, 1} {
		var add, off []step
		for i := range n {
			name := fmt.Sprint("key", len(all)+i)
			add = append(add, func(t *Tx) error {
				return only(t.CreateKey("", entity.Key{Application: true, AccessKey: name, Label: name}))
			})
			off = append(off, updateKey("", name, switchOff))
		}
		if err := s.do("root", add...); !errors.Is(err, fault.TooLarge) {
			must.Succeed(s.t, err)
			all = append(all, off...)
		}
	}
	// One of the stored keys stands for all. After the switch, the record must still be full.
	s.reads("key100", true)
	s.ok("root", all...)
	s.reads("key100", false)
	s.fails(fault.TooLarge, "root", appKey("", "more"))
}

func TestDeactivateKeys(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.ok("root", create(ann), give(ann, "Allow", "*"), appKey("ann", "app"))
	deactivate := func(t *Tx) error { return t.DeactivateKeys("ann") }
	if s.do("ann", deactivate) == nil || s.do("root", deactivate) == nil {
		t.Error("a customer has switched all keys off")
	}
	// The keys "ann" and "app" still work after the refused calls. Once the operator has made the
	// call, only the key of the root user works.
	s.reads("ann", true)
	s.reads("app", true)
	s.ok("operator", deactivate)
	s.reads("ann", false)
	s.reads("app", false)
	s.reads("root", true)
}

// costly returns a policy that allows everything, and needs 1.5 MB when parsed. Each n gives a
// different text.
func costly(n int) entity.Document {
	return entity.Document{Text: fmt.Sprintf(
		`{"Statement":{"Effect":"Allow","Action":"*","Resource":["*","arn:aws:s3:::%d%s"]}}`,
		n, strings.Repeat("a*", 5000))}
}

func TestCostOfPoliciesIsBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.ok("root", create(ann), create(ben), create(staff), join(ben, staff))
		// A user loses all rights when the texts of their policies are too large together. 27
		// policies of 10 kB are just above the limit of 256 KiB. They go to ben and his group in
		// turn.
		for n := range 27 {
			p := entity.Policy.Named(fmt.Sprint(n))
			s.reads("ben", n > 0) // ben has no policy at first
			s.ok("root", func(t *Tx) error { return t.PutPolicy(p.Name, costly(0)) },
				attach([]entity.Ref{ben, staff}[n%2], p))
		}
		s.reads("ben", false)

		// An account that keeps changing a costly policy is refused as busy, until the old versions
		// have left the cache. The first 50 versions must be accepted, and the 100th must not.
		for n := range 100 {
			s.ok("root", func(t *Tx) error { return t.PutInline(ann, "p", costly(n)) })
			err := s.do("ann") // no steps: this only looks up ann's key
			if n < 50 && err != nil {
				t.Fatalf("policy %d: %v", n, err)
			}
			if n == 99 && !errors.Is(err, fault.Busy) {
				t.Fatalf("policy %d: %v", n, err)
			}
		}
		time.Sleep(account.MaxStale + time.Minute)
		s.reads("ann", true)
	})
}

// TestWorkOfATransactionIsBounded checks that a transaction fails once the evaluation of policies
// has cost more than maxWork.
func TestWorkOfATransactionIsBounded(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.ok("root", create(ann), give(ann, "Allow", "iam:*"))
	useUpWork := func(t *Tx) error {
		t.work.Store(maxWork)
		return nil
	}
	getUser := func(t *Tx) error { return only(t.Get("GetUser", ann)) }
	// The first getUser takes the work over the limit, so the second one is refused.
	if err := s.do("ann", useUpWork, getUser, getUser); !errors.Is(err, fault.TooLarge) {
		t.Error(err)
	}
}
