package iam

import (
	"context"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"ostor/discovery"
	"ostor/gateway/account"
	"ostor/gateway/audit"
	"ostor/gateway/s3"
	"ostor/internal/base/pause"
	"ostor/internal/fault"
	"ostor/internal/iam/adminpolicy"
	"ostor/internal/iam/entity"
)

// Service makes sessions, and answers the questions about roles and principals that need no
// session. It is safe for concurrent use. Settings is called for each transaction, so that the
// operator's changes need no restart.
type Service struct {
	Accounts *account.Accounts
	Audit    *audit.Log // nil if changes are not logged
	Settings func() Settings
	Clock    func() time.Time

	mu     sync.Mutex
	queues map[entity.ID]*txQueue // has an entry for each account with a running or waiting transaction
}

// Settings are what the operator allows each account.
type Settings struct {
	Off      bool // self-service is off: only system accounts and the operator's commands manage accounts
	Users    int  // the most users of an account, and also the most roles
	Policies int  // the limit for managed policies
}

// Limit returns how many entities of a kind an account may have.
func (s Settings) Limit(k entity.Kind) int {
	return map[entity.Kind]int{entity.User: s.Users, entity.Role: s.Users, entity.Policy: s.Policies,
		entity.Group: MaxGroups, entity.IdentityProvider: MaxIdentityProviders}[k]
}

// SettingsOf returns the part of the cluster's settings that is about accounts.
func SettingsOf(s discovery.Settings) Settings {
	return Settings{Off: !s.On(discovery.SettingSelfService), Users: s.Number(discovery.SettingMaxUsers),
		Policies: s.Number(discovery.SettingMaxPolicies)}
}

// Defaults are the settings of an operator who has set none.
var Defaults = SettingsOf(discovery.Settings{})

// Caller is the sender of a signed request.
type Caller struct {
	Credential *s3.Credential
	Condition  func(key string) []string // returns the request's values for a condition key
	Entry      audit.Entry               // has the fields Via, Address and User for the audit log
	// Admit, unless it is nil, is called before a change is logged, and may refuse the change. The
	// function that it returns is called after the change. The gateway uses Admit to limit how fast
	// a customer can fill the audit log.
	Admit func() (done func(), err error)

	exactNames bool   // names of entities are case-sensitive; set by [Session.WithExactNames]
	permit     Permit // limits an administrator; nil unless set by [Service.AsAdministrator]
}

// Session is a caller who works in one account. It has nothing to do with the sessions of temporary
// keys. It has no state: each [Session.Do] reads the account anew.
type Session struct {
	service *Service
	account entity.ID
	caller  Caller // caller.Credential is nil for the operator
}

// As returns the session of a caller in their own account. The account comes from the credential,
// never from a request, so that no request can reach another account.
func (s *Service) As(c Caller) *Session { return &Session{s, entity.ID(c.Credential.UserID), c} }

// Tx is a transaction in an account. It is valid until the function that got it returns. Callers do
// not modify the entities that it returns. A method that fails changes nothing.
//
// Methods only stage their changes, and later methods see them. So a caller can make a user and
// give them a key in one transaction.
type Tx struct {
	*Session
	ctx      context.Context
	store    *account.Tx
	settings Settings
	actions  []string     // the authorized actions that may have changed something, for the audit log
	work     atomic.Int64 // the cost of evaluating the caller's policies so far; see maxWork
}

// maxTries bounds how often a transaction begins again after a change on another gateway.
const maxTries = 20

// Do calls f, and stores its changes if it returns nil. Nothing is stored or logged if everything
// is as it was, so tools can repeat their work at no cost. A refusal is logged.
//
// Do calls f again if another gateway has changed the account meanwhile. So f must have no effect
// outside the transaction, and must set its results anew in each call.
func (s *Session) Do(ctx context.Context, f func(*Tx) error) error {
	err := s.do(ctx, f)
	if r, ok := errors.AsType[*refusal](err); ok {
		s.logRefusal(ctx, r.action, r.arn)
	}
	if r, ok := errors.AsType[*adminpolicy.Refusal](err); ok {
		s.logRefusal(ctx, string(r.Action), s.account.String())
	}
	return err
}

func (s *Session) logRefusal(ctx context.Context, action, subject string) {
	if s.service.Audit == nil {
		return
	}
	e := s.caller.Entry
	e.Action = action
	e.Subject = subject
	s.service.Audit.Refuse(ctx, e)
}

// do is [Session.Do] without the logging of refusals.
func (s *Session) do(ctx context.Context, f func(*Tx) error) error {
	settings := s.service.Settings()
	if err := s.admit(settings); err != nil {
		return err
	}
	leave, err := s.service.enter(ctx, s.account)
	if err != nil {
		return err
	}
	defer leave()
	for try := range maxTries {
		t := &Tx{Session: s, ctx: ctx, settings: settings}
		t.store, err = s.service.Accounts.Begin(ctx, s.account)
		if err != nil {
			return err
		}
		if err := f(t); err != nil {
			return err
		}
		// The commit fails with fault.Precondition if another gateway has changed the account
		// meanwhile.
		if err := t.commit(); !errors.Is(err, fault.Precondition) {
			return err
		}
		// Pause for a random time, so that two gateways do not collide again and again.
		if pause.For(ctx, rand.N(time.Duration(try+1)*10*time.Millisecond)) != nil {
			break
		}
	}
	return errBusy
}

var errBusy = fault.New(fault.Busy, "too many requests manage this account at once: try again")

// Changes returns the entities that have changed so far, by ARN, without secrets. An entity whose
// only change is a secret looks the same in before and after.
func (t *Tx) Changes() (before, after map[string]json.RawMessage) { return t.store.Changes() }

// txQueue runs the transactions of an account one at a time in this process. Correctness does not
// depend on the queue, because a commit fails if the account has changed meanwhile. But without it
// only one of many concurrent transactions could commit, and a tool that sends requests in parallel
// would use up their retries.
type txQueue struct {
	busy    chan struct{} // a lock that the running transaction holds: a send takes it, a receive releases it
	waiting int           // the number of transactions that wait or run
}

// maxWaiting bounds the queue of an account, so that one account cannot keep any number of requests
// waiting in a gateway.
const maxWaiting = 64

// enter waits until no other transaction of the account runs in this process. The caller must call
// leave afterwards. A queue is deleted when it becomes empty, so the table of queues does not grow
// with the number of customers.
func (s *Service) enter(ctx context.Context, account entity.ID) (leave func(), err error) {
	// count adds n to the length of the account's queue, and returns the queue and its new length.
	count := func(n int) (*txQueue, int) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.queues == nil {
			s.queues = map[entity.ID]*txQueue{}
		}
		if s.queues[account] == nil {
			s.queues[account] = &txQueue{busy: make(chan struct{}, 1)}
		}
		q := s.queues[account]
		q.waiting += n
		if q.waiting == 0 {
			delete(s.queues, account)
		}
		return q, q.waiting
	}

	// Join the queue unless it is full, and wait for its lock. The lock is a channel, so that the
	// wait can end with ctx.
	if q, waiting := count(1); waiting <= maxWaiting {
		select {
		case q.busy <- struct{}{}:
			return func() {
				<-q.busy
				count(-1)
			}, nil
		case <-ctx.Done():
		}
	}
	count(-1)
	return nil, errBusy
}

// now returns the current time as records store it: in UTC, to the millisecond.
func (t *Tx) now() time.Time { return t.service.Clock().UTC().Truncate(time.Millisecond) }
