package iam

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ostor/gateway/account"
	"ostor/gateway/audit"
	"ostor/gateway/policy"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/iam/entity"
	"ostor/internal/testkit/must"
)

// records is a fake name server that keeps only records, and whose calls can be made to fail. The
// tests in integration/iam use a real name server.
type records struct {
	cluster.NameServer
	mu     sync.Mutex
	m      map[string]cluster.Record
	failIn int // if set to n > 0, the nth call from now fails
}

var errUnreachable = fault.New(fault.Unavailable, "the name server is away")

// call runs f under the lock, unless this is the call that failIn has chosen to fail.
func (r *records) call(f func() error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failIn--
	if r.failIn == 0 {
		return errUnreachable
	}
	return f()
}

func (r *records) GetRecord(_ context.Context, name string) (found cluster.Record, err error) {
	err = r.call(func() error {
		found = r.m[name]
		if found.Epoch == 0 {
			return fault.NotFound
		}
		return nil
	})
	return found, err
}

// ListRecords returns at most two records, whatever the limit, so that callers must ask for further
// pages.
func (r *records) ListRecords(_ context.Context, prefix, after string, _ int) (all []cluster.Record, _ bool,
	err error) {
	err = r.call(func() error {
		for _, name := range slices.Sorted(maps.Keys(r.m)) {
			if strings.HasPrefix(name, prefix) && name > after {
				all = append(all, r.m[name])
			}
		}
		return nil
	})
	return all[:min(len(all), 2)], len(all) > 2, err
}

func (r *records) ApplyRecords(_ context.Context, changes []cluster.RecordChange) error {
	return r.call(func() error {
		for _, c := range changes {
			if c.Expect != cluster.AnyEpoch && c.Expect != r.m[c.Name].Epoch {
				return fault.Precondition
			}
		}
		for _, c := range changes {
			r.m[c.Name] = cluster.Record{Name: c.Name, Value: c.Value, Epoch: r.m[c.Name].Epoch + 1}
			if c.Value == nil {
				delete(r.m, c.Name)
			}
		}
		return nil
	})
}

type topology struct {
	cluster.Topology
	names *records
}

func (t topology) NameServerOfRecord(string) (cluster.NameServer, error) { return t.names, nil }
func (t topology) RecordServers() ([]cluster.NameServer, error)          { return nil, nil }

// site is a gateway with one customer. The access key of each user is their name.
type site struct {
	*Service
	t       *testing.T
	names   *records
	account entity.ID
}

func newSite(t *testing.T) *site {
	t.Helper()
	s := (&site{t: t, names: &records{m: map[string]cluster.Record{}}}).gateway()
	u, err := s.Accounts.Create(t.Context(), account.CreateOptions{Email: "owner@example.com",
		Keys: []account.NewKey{{AccessKey: "root"}}})
	must.Succeed(s.t, err)
	s.account = u.ID
	return s
}

// gateway returns another gateway of the same store.
func (s *site) gateway() *site {
	a, err := account.New(account.Options{Topology: topology{names: s.names},
		Keys: account.OneKey(make([]byte, account.KeyBytes))})
	must.Succeed(s.t, err)
	return &site{&Service{Accounts: a, Clock: time.Now, Settings: func() Settings { return Defaults }}, s.t, s.names,
		s.account}
}

// step is one operation in a transaction.
type step = func(*Tx) error

// noKeys looks up the condition keys of a request that has none.
func noKeys(string) []string { return nil }

// do runs steps in one transaction. who is an access key, or the word "operator".
func (s *site) do(who string, steps ...step) error {
	session := s.AsOperator(s.account, audit.Entry{})
	if who != "operator" {
		c, err := s.Accounts.Lookup(s.t.Context(), who)
		if err != nil {
			return err
		}
		session = s.As(Caller{Credential: &c, Condition: noKeys})
	}
	return session.Do(s.t.Context(), func(t *Tx) (err error) {
		for i := 0; i < len(steps) && err == nil; i++ {
			err = steps[i](t)
		}
		return err
	})
}

// ok is [site.do] for steps that must succeed.
func (s *site) ok(who string, steps ...step) {
	s.t.Helper()
	must.Succeed(s.t, s.do(who, steps...))
}

// fails checks that each step fails with the fault k. It also checks that the step does not succeed
// if any one of its calls to the name server fails.
func (s *site) fails(k fault.Kind, who string, steps ...step) {
	s.t.Helper()
	for i, f := range steps {
		// Let the first call fail, then the second, and so on, until the step runs without a fault.
		// Each try is on a new gateway, whose cache is empty.
		for n := 1; ; n++ {
			s.names.failIn = n
			err := s.gateway().do(who, f)
			injected := s.names.failIn <= 0 // false if the step has made fewer than n calls
			wrongKind := !injected && fault.KindOf(err) != k
			if err == nil || wrongKind {
				s.t.Fatalf("step %d of %s, with a fault in call %d: got %v, want %v", i, who, n, err, k)
			}
			if !injected {
				break
			}
		}
	}
	s.names.failIn = 0
}

// reads checks that an access key may read objects if want is true, and otherwise that it may not.
func (s *site) reads(key string, want bool) {
	s.t.Helper()
	c, err := s.Accounts.Lookup(s.t.Context(), key)
	// A key without an Identity has no policies, and may do everything in its account.
	got := err == nil && c.Identity == nil
	if err == nil && !got {
		d, _ := c.Identity.Decide(&policy.Request{Action: "s3:GetObject", Resource: "b/k"})
		got = d == policy.Allow
	}
	unexpectedErr := err != nil && !errors.Is(err, s3.ErrInvalidAccessKeyID)
	if got != want || unexpectedErr {
		s.t.Errorf("%s may read: %t, %v", key, got, err)
	}
}

// only drops the first result of a call, and returns the error.
func only[T any](_ T, err error) error { return err }

// doc returns a policy with one statement, which applies to all resources.
func doc(effect, action string) entity.Document {
	return entity.Document{Text: `{"Statement":{"Effect":"` + effect + `","Action":"` + action + `","Resource":"*"}}`}
}

var (
	ann, ben = entity.User.Named("ann"), entity.User.Named("ben")
	staff    = entity.Group.Named("staff")
	rule     = entity.Policy.Named("rule")
)

// create returns a step that makes an entity. A user also gets a key, whose access key is their
// name.
func create(r entity.Ref) step {
	return func(t *Tx) error {
		_, err := t.Create(New{Kind: r.Kind, Name: r.Name, Document: doc("Allow", "s3:*")})
		if err == nil && r.Kind == entity.User {
			_, err = t.CreateKey(r.Name, entity.Key{AccessKey: r.Name})
		}
		return err
	}
}

// give returns a step that gives an identity an inline policy with one statement. The policy is
// named after its effect, so it replaces an earlier one with the same effect.
func give(to entity.Ref, effect, action string) step {
	return func(t *Tx) error { return t.PutInline(to, effect, doc(effect, action)) }
}

// appKey returns a step that gives a user an application key. The user "" is the caller.
func appKey(user, accessKey string) step {
	return func(t *Tx) error { return only(t.CreateKey(user, entity.Key{AccessKey: accessKey, Application: true})) }
}

func updateKey(user, accessKey string, f func(*entity.Key)) step {
	return func(t *Tx) error { return t.UpdateKey(user, accessKey, f) }
}

func deleteKey(user, key string) step { return func(t *Tx) error { return t.DeleteKey(user, key) } }
func join(user, group entity.Ref) step {
	return func(t *Tx) error { return t.Join(user.Name, group.Name) }
}
func attach(to, p entity.Ref) step        { return func(t *Tx) error { return t.Attach(to, p) } }
func disable(r entity.Ref, off bool) step { return func(t *Tx) error { return t.SetDisabled(r, off) } }
func purge(r entity.Ref) step             { return func(t *Tx) error { return t.Purge(r) } }
func ownKeys(user string, allow bool) step {
	return func(t *Tx) error { return t.SetOwnKeys(user, allow) }
}

// putRule returns a step that makes or replaces the managed policy "rule", with one statement.
func putRule(effect, action string) step {
	return func(t *Tx) error { return t.PutPolicy(rule.Name, doc(effect, action)) }
}
