package account

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/control"
	"ostor/internal/fault"
)

// Sessions of the console are not stored, so that people can sign in even when the store is full.
// Only a sign-out is stored. A session is identified by its user and the nanosecond at which it
// began.

// signOuts is the record of the sessions of a user that have ended early. Times are nanoseconds
// since 1970.
type signOuts struct {
	Ended []int64 `json:"ended,omitempty"` // the start times of signed-out sessions, ascending
	UpTo  int64   `json:"up_to,omitempty"` // all sessions that began up to this time have ended
	// Enabled is the cutoff (session_end.go): the time when the user was last enabled. All earlier
	// sessions have ended. The cutoff of a root user also ends the sessions of the account's IAM
	// users and roles.
	Enabled int64 `json:"enabled,omitempty"`
}

var signOutsKind = control.Kind{Name: "sign-outs", Version: 1}

// maxSignOuts bounds the length of signOuts.Ended. Simply dropping the oldest entry would bring its
// session back. So SignOut raises UpTo to that entry, which also ends all older sessions of the
// user.
const maxSignOuts = 256

func signOutsName(user cluster.UserID) string { return directory + "out-" + user.String() }

// CheckSignIn returns s3.ErrInvalidAccessKeyID if a session of the console has been ended early.
// The session is identified by its user's credential and the time at which it began. The result is
// cached like that of Lookup.
func (a *Accounts) CheckSignIn(ctx context.Context, who *s3.Credential, began time.Time) error {
	user := senderOf(who)
	at := began.UnixNano()
	key := fmt.Sprint(user, "@", at)
	caller := s3.Credential{UserID: who.UserID, Member: who.Member, AccessKey: who.AccessKey, Temporary: who.Temporary}
	if _, ok, err := a.users.get(key, a.now()); ok {
		return err
	}
	_, err := a.fetchShared(ctx, &a.users, key, func(ctx context.Context, _ string) (fetchResult, error) {
		// The cache entry needs the ids of the account and the user, so that the method forget can
		// find the entry.
		f := fetchResult{credential: s3.Credential{UserID: caller.UserID, Member: caller.Member}, read: a.now()}
		own, _, err := a.readSignOuts(ctx, signOutsName(user))
		if err != nil {
			return f, err
		}
		cutoff, err := a.readCutoff(ctx, &caller)
		if err != nil {
			return f, err
		}
		// The session has ended if it began no later than a cutoff or own.UpTo, or if it was signed
		// out by itself.
		if at <= max(own.UpTo, cutoff) || slices.Contains(own.Ended, at) {
			return f, s3.ErrInvalidAccessKeyID
		}
		return f, nil
	})
	return err
}

// SignOut ends a session of the console, which is identified by its user's credential and the time
// at which it began. It takes effect at once in this process, and on all gateways within [MaxTTL].
func (a *Accounts) SignOut(ctx context.Context, who *s3.Credential, began time.Time) error {
	return a.changeSignOuts(ctx, senderOf(who), func(s *signOuts) {
		expired := a.now().Add(-MaxSession).UnixNano()
		s.Ended = append(s.Ended, began.UnixNano())
		slices.Sort(s.Ended)
		// Drop the oldest entries while the list is too long, or their sessions have expired.
		// Raising UpTo keeps these sessions ended.
		for len(s.Ended) > maxSignOuts || (len(s.Ended) > 0 && s.Ended[0] < expired) {
			s.UpTo = max(s.UpTo, s.Ended[0])
			s.Ended = s.Ended[1:]
		}
	})
}

// SignOutAll ends all sessions that a user has begun so far.
func (a *Accounts) SignOutAll(ctx context.Context, user cluster.UserID) error {
	return a.changeSignOuts(ctx, user, func(s *signOuts) { s.UpTo = max(s.UpTo, a.now().UnixNano()) })
}

// changeSignOuts applies change to the record of a user's sign-outs, and stores it. It retries if
// the record has changed meanwhile.
func (a *Accounts) changeSignOuts(ctx context.Context, user cluster.UserID, change func(*signOuts)) error {
	defer a.users.forget(user)
	for range maxTries {
		s, epoch, err := a.readSignOuts(ctx, signOutsName(user))
		if err != nil {
			return err
		}
		change(&s)
		err = a.apply(ctx, []cluster.RecordChange{
			{Name: signOutsName(user), Value: control.Append(nil, signOutsKind, s), Expect: epoch}})
		if !errors.Is(err, fault.Precondition) {
			return err
		}
	}
	return errGaveUp("sign out")
}

// readSignOuts returns the named record of sign-outs and its epoch, or zero values if there is
// none.
func (a *Accounts) readSignOuts(ctx context.Context, name string) (s signOuts, _ cluster.Epoch, _ error) {
	r, err := a.record(ctx, name)
	if errors.Is(err, fault.NotFound) {
		return s, 0, nil
	}
	if err == nil {
		err = control.Decode(r.Value, signOutsKind, &s)
	}
	if err != nil {
		return s, 0, fmt.Errorf("account: read the sign-outs in %s: %w", name, err)
	}
	return s, r.Epoch, nil
}
