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
	unless *Grant // a user who has exactly this keeps it; nil = none
}

// backlog has the withdrawals that have failed. Their people are barred from this process.
type backlog struct {
	dir       string // has their files; "" = there are none
	mu        sync.Mutex
	pending   map[account.Person]*withdrawal // each failure stores a new pointer
	wake      chan struct{}
	retryLock chan struct{} // full during a retry
	jobs      worker.Group
}

const (
	maxPending = 10_000
	// storeTimeout bounds the changes of one sign-in, or one withdrawal that is repeated.
	storeTimeout = time.Minute
)

func (s *Service) startRetries(dir string) {
	b := &backlog{pending: map[account.Person]*withdrawal{}, wake: make(chan struct{}, 1),
		retryLock: make(chan struct{}, 1)}
	b.dir, s.backlog = dir, b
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

// postpone adds a withdrawal to the backlog. A person has at most one there, which takes all that
// either of two would take.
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
		w.unless = nil // no user has both
	}
	s.keep(w)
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

func (s *Service) retryAll(ctx context.Context) (_ time.Duration, last error) {
	for p := range s.backlog.all() {
		if err := s.retry(ctx, p); err != nil {
			last = err
		}
	}
	return worker.Idle, last
}

// retry repeats the withdrawal that waits for a person, if there is one. Once it returns nil, no
// earlier retry is under way that could take the rights of a new sign-in.
func (s *Service) retry(ctx context.Context, p account.Person) error {
	b := s.backlog
	if b.of(p) == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	select {
	case b.retryLock <- struct{}{}:
		defer func() { <-b.retryLock }()
	case <-ctx.Done():
		return ctx.Err()
	}
	w := b.of(p)
	if w == nil {
		return nil
	}
	again := *w
	err := s.lockOut(ctx, &again)
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.pending[p] != w: // it has failed anew, and the job was woken
	case err != nil && again.unless != w.unless:
		s.keep(&again)
	case err == nil:
		s.forget(p)
		s.log.Info("sign-on: a withdrawal of rights has caught up", "account", p.Account, "person", p.Link)
	}
	return err
}

// lockOut takes the rights of the rules from a user, ends the sessions, and deactivates the keys.
// These would otherwise keep what inline and bucket policies allow, without the denials of the
// rules, or get a successor's rights.
func (s *Service) lockOut(ctx context.Context, w *withdrawal) error {
	accountID, err := s.accounts.FindEmailID(ctx, w.Account)
	if errors.Is(err, fault.Invalid) && !errors.Is(err, account.ErrAmbiguousEmail) {
		return nil // nobody has such an address
	}
	if err != nil {
		return unlessMissing(err)
	}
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
	w.unless = nil // after half of the steps the user may have it
	// Each step holds on all gateways, and is worth trying without the other.
	sessionsErr := s.accounts.SignOutAll(ctx, user.ID)
	err = s.change(ctx, accountID, func(t *iam.Tx) error {
		current, err := t.Linked(w.Link)
		if err != nil {
			return unlessMissing(err) // deleted, or another sign-in has passed the user on
		}
		if err := setRights(t, current, Grant{}); err != nil {
			return err
		}
		return t.DeactivateKeys(current.Name)
	})
	return errors.Join(sessionsErr, err)
}

// hasRights reports whether a user has exactly a grant. Nobody has one that names something
// missing.
func hasRights(t *iam.Tx, user *entity.Entity, g *Grant) (bool, error) {
	surplus, missing, err := g.compare(t, user)
	if err != nil {
		return false, unlessMissing(err)
	}
	sameRoles := slices.Equal(user.AdminRoles, g.AdminRoles)
	return len(surplus)+len(missing) == 0 && user.OwnKeys == g.OwnKeys && sameRoles, nil
}

func unlessMissing(err error) error {
	if errors.Is(err, fault.NotFound) {
		return nil
	}
	return err
}
