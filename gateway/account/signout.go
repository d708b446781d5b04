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

// Sessions of the console are not stored, so people can sign in to a store that is full. Only their
// early end is stored. A session is known by its user and the nanosecond at which it began.

// signOuts is the record of the sessions of a user that have ended early. Times are nanoseconds
// since 1970.
type signOuts struct {
	Ended []int64 `json:"ended,omitempty"` // when these sessions began, ascending
	UpTo  int64   `json:"up_to,omitempty"` // all that began until then have ended
	// Enabled is when the user was last enabled: a cutoff (session_end.go). Earlier sessions have
	// ended, for a root user also those of the IAM users and roles.
	Enabled int64 `json:"enabled,omitempty"`
}

var signOutsKind = control.Kind{Name: "sign-outs", Version: 1}

// maxSignOuts bounds Ended. Beyond it, the user's oldest sessions end too: merely forgetting an
// entry would bring its session back.
const maxSignOuts = 256

func signOutsName(user cluster.UserID) string { return directory + "out-" + user.String() }

// CheckSignIn returns s3.ErrInvalidAccessKeyID if the session that a user began at a time has ended
// early. The answer is as old as one of Lookup.
func (a *Accounts) CheckSignIn(ctx context.Context, who *s3.Credential, began time.Time) error {
	user := senderOf(who)
	at := began.UnixNano()
	key := fmt.Sprint(user, "@", at)
	marked := s3.Credential{UserID: who.UserID, Member: who.Member, AccessKey: who.AccessKey, Temporary: who.Temporary}
	if _, ok, err := a.users.get(key, a.now()); ok {
		return err
	}
	_, err := a.ask(ctx, &a.users, key, func(ctx context.Context, _ string) (found, error) {
		f := found{credential: s3.Credential{UserID: marked.UserID, Member: marked.Member}, read: a.now()} // for forget
		own, _, err := a.readSignOuts(ctx, signOutsName(user))
		if err != nil {
			return f, err
		}
		cutoff, err := a.readCutoff(ctx, &marked)
		if err == nil && (at <= max(own.UpTo, cutoff) || slices.Contains(own.Ended, at)) {
			err = s3.ErrInvalidAccessKeyID
		}
		return f, err
	})
	return err
}

// SignOut ends the session that a user began at a time: here at once, and on all gateways within
// [MaxTTL].
func (a *Accounts) SignOut(ctx context.Context, who *s3.Credential, began time.Time) error {
	return a.changeSignOuts(ctx, senderOf(who), func(s *signOuts) {
		expired := a.now().Add(-MaxSession).UnixNano()
		s.Ended = append(s.Ended, began.UnixNano())
		slices.Sort(s.Ended)
		for len(s.Ended) > maxSignOuts || len(s.Ended) > 0 && s.Ended[0] < expired {
			s.UpTo = max(s.UpTo, s.Ended[0])
			s.Ended = s.Ended[1:]
		}
	})
}

// SignOutAll ends all sessions that a user has begun so far.
func (a *Accounts) SignOutAll(ctx context.Context, user cluster.UserID) error {
	return a.changeSignOuts(ctx, user, func(s *signOuts) { s.UpTo = max(s.UpTo, a.now().UnixNano()) })
}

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
