package sso

import (
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"ostor/gateway/account"
	"ostor/internal/base/pause"
	"ostor/internal/base/worker"
	"ostor/internal/fault"
	"ostor/internal/iam"
	"ostor/internal/iam/entity"
	"ostor/internal/observe/logkey"
)

// withdrawal takes a person's access to an account away. It never gives anything, so repeating it
// late cannot undo what another gateway has withdrawn since.
type withdrawal struct {
	account.Person
	unless *Grant // if not nil, a user who has exactly this grant keeps their access
}

// backlog has the withdrawals that have failed and wait for a retry. This process refuses the
// people whom they are about.
type backlog struct {
	dir string // has a file for each withdrawal; "" if they are kept only in memory
	mu  sync.Mutex
	// Each failed withdrawal is stored as a new pointer, so a running retry can notice that another
	// withdrawal has failed meanwhile.
	pending   map[account.Person]*withdrawal
	wake      chan struct{} // wakes the background job that retries
	retryLock chan struct{} // a lock that is held while a retry runs: a send takes it
	jobs      worker.Group
}

const (
	maxPending = 10_000
	// storeTimeout bounds the changes of one sign-in, or one withdrawal that is repeated.
	storeTimeout = time.Minute
)

// startRetries loads the pending withdrawals from dir, and starts the job that retries them.
func (s *Service) startRetries(dir string) {
	b := &backlog{dir: dir, pending: map[account.Person]*withdrawal{}, wake: make(chan struct{}, 1),
		retryLock: make(chan struct{}, 1)}
	s.backlog = b
	s.resume()
	b.jobs.Start(context.Background(), worker.Job{Name: "sign-on", Wake: b.wake,
		Run: s.retryAll, Retry: worker.Backoff{First: 100 * time.Millisecond, Max: 5 * time.Second},
		Log: s.log, Warning: "sign-on: cannot withdraw rights, will retry"})
}

// Close stops repeating withdrawals, and logs those that are left. Call it after the last sign-in.
func (s *Service) Close() {
	s.backlog.jobs.Stop()
	for p := range s.backlog.all() {
		s.log.Error("sign-on: rights were not withdrawn yet: start this gateway again, or disable the user",
			"account", p.Account, "person", p.Link)
	}
}

// withdraw carries a withdrawal out. If that fails, it is repeated in the background.
func (s *Service) withdraw(ctx context.Context, w withdrawal) error {
	err := s.lockOut(ctx, &w)
	if err != nil {
		s.log.Error("sign-on: cannot withdraw rights", "account", w.Account, "person", w.Link, logkey.Error, err)
		s.postpone(&w)
	}
	return err
}

// postpone remembers that taking a person's access away has failed, so that it is tried again. Only
// one withdrawal waits for each person, so w replaces an earlier one. If the two withdrawals make
// different exceptions, then w keeps no exception.
func (s *Service) postpone(w *withdrawal) {
	b := s.backlog
	b.mu.Lock()
	defer b.mu.Unlock()
	switch earlier := b.pending[w.Person]; {
	case earlier == nil && len(b.pending) >= maxPending:
		s.log.Error("sign-on: rights were not withdrawn, because too many withdrawals wait: disable the user",
			"account", w.Account, "person", w.Link)
		return
	case earlier != nil && !reflect.DeepEqual(earlier.unless, w.unless):
		// The two withdrawals spare the user only for different grants, and the user cannot match
		// both. So at least one withdrawal always applies, and the combined one is unconditional.
		w.unless = nil
	}
	s.savePending(w)
	pause.Wake(b.wake)
}

func (b *backlog) all() map[account.Person]*withdrawal {
	b.mu.Lock()
	defer b.mu.Unlock()
	return maps.Clone(b.pending)
}

func (b *backlog) of(p account.Person) *withdrawal {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.pending[p]
}

// retryAll repeats each pending withdrawal once, and returns the last error. After a success, the
// job sleeps until it is woken.
func (s *Service) retryAll(ctx context.Context) (_ time.Duration, last error) {
	for p := range s.backlog.all() {
		if err := s.retry(ctx, p); err != nil {
			last = err
		}
	}
	return worker.Idle, last
}

// retry repeats the pending withdrawal for a person, if there is one. It first waits for any retry
// that is running. So when it returns nil, no earlier retry can still take the rights of a new
// sign-in.
func (s *Service) retry(ctx context.Context, p account.Person) error {
	b := s.backlog
	if b.of(p) == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()

	// Take the retry lock. It is a channel, so that the wait can end with ctx.
	select {
	case b.retryLock <- struct{}{}:
		defer func() { <-b.retryLock }()
	case <-ctx.Done():
		return ctx.Err()
	}
	// Look again, because the retry that held the lock may have finished this withdrawal.
	w := b.of(p)
	if w == nil {
		return nil
	}
	again := *w // a copy, because lockOut may change it without holding b.mu
	err := s.lockOut(ctx, &again)
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.pending[p] != w:
		// Another withdrawal has failed meanwhile. It stays in the backlog, and has woken the job.
	case err != nil && again.unless != w.unless:
		// lockOut has cleared again.unless, so the withdrawal must be completed whatever rights the
		// user has at the next retry. Save the changed withdrawal for that retry.
		s.savePending(&again)
	case err == nil:
		s.removePending(p)
		s.log.Info("sign-on: a withdrawal of rights has caught up", "account", p.Account, "person", p.Link)
	}
	return err
}

// lockOut takes a user's groups, managed policies and roles, ends their sessions, and deactivates
// their keys. It does nothing if the user has exactly the grant w.unless, or does not exist.
//
// Sessions and keys must end too. Otherwise they would keep what inline and bucket policies allow,
// even what the removed groups and managed policies have denied. Or they would get the rights of
// the next person who signs in as this user.
func (s *Service) lockOut(ctx context.Context, w *withdrawal) error {
	accountID, err := s.accounts.FindEmailID(ctx, w.Account)
	if errors.Is(err, fault.Invalid) && !errors.Is(err, account.ErrAmbiguousEmail) {
		return nil // no account has this e-mail address
	}
	if err != nil {
		return unlessMissing(err)
	}

	// Find the person's user. The variable "keeps" says that the user has exactly the grant
	// w.unless, and so keeps their access.
	var user *entity.Entity
	var keeps bool
	err = s.change(ctx, accountID, func(t *iam.Tx) (err error) {
		user, err = t.Linked(w.Link)
		if err != nil || w.unless == nil {
			return err
		}
		keeps, err = hasRights(t, user, w.unless)
		return err
	})
	if err != nil || keeps {
		return unlessMissing(err)
	}

	// From here on the withdrawal is unconditional. Otherwise, after only some of the steps, the
	// user might match the grant in w.unless, and a retry would skip the remaining steps.
	w.unless = nil
	// End the sessions, and then take the rights and keys, even if the first step fails. Each step
	// takes effect on all gateways, and is useful without the other.
	sessionsErr := s.accounts.SignOutAll(ctx, user.ID)
	err = s.change(ctx, accountID, func(t *iam.Tx) error {
		current, err := t.Linked(w.Link)
		if err != nil {
			return unlessMissing(err) // the user is deleted, or now linked to another person
		}
		if err := setRights(t, current, Grant{}); err != nil {
			return err
		}
		return t.DeactivateKeys(current.Name)
	})
	return errors.Join(sessionsErr, err)
}

// hasRights reports whether a user has exactly the rights of a grant. It reports false if the grant
// names a group or policy that does not exist.
func hasRights(t *iam.Tx, user *entity.Entity, g *Grant) (bool, error) {
	surplus, missing, err := g.compare(t, user)
	if err != nil {
		return false, unlessMissing(err)
	}
	sameRoles := slices.Equal(user.AdminRoles, g.AdminRoles)
	return len(surplus)+len(missing) == 0 && user.OwnKeys == g.OwnKeys && sameRoles, nil
}

// unlessMissing returns err, or nil if err is fault.NotFound.
func unlessMissing(err error) error {
	if errors.Is(err, fault.NotFound) {
		return nil
	}
	return err
}
