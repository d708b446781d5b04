package account

import (
	"cmp"
	"errors"

	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// KeyError is the error for an access key that exists, but does not work. The client learns only
// Err, so it cannot tell a disabled key from an unknown one.
type KeyError struct {
	Err     *s3.Error
	Reason  string         // for the operator and the key's account
	User    cluster.UserID // who has the key
	Account cluster.UserID // of User; 0 = not known
	Name    string         // of User; "" = not known
	Parent  string         // the access key from which a temporary key stems; "" = none
	Locked  bool           // the operator has disabled the key, its user or its account
}

func (e *KeyError) Error() string { return e.Err.Error() }

// Unwrap returns the error for the client.
func (e *KeyError) Unwrap() error { return e.Err }

// refuse returns s3.ErrInvalidAccessKeyID for a key of the user.
func (u *userRecord) refuse(reason string) *KeyError {
	e := &KeyError{Err: s3.ErrInvalidAccessKeyID, Reason: reason, User: u.ID, Account: cmp.Or(u.Account, u.ID),
		Name: u.Email}
	if u.Details != nil {
		e.Name = u.entity().Name
	}
	return e
}

// ended adds the user and a reason to err, if it says that the session has ended.
func (s *session) ended(err error) error {
	const ended = "The temporary key has ended with its access key or its user. "
	if cause, ok := errors.AsType[*KeyError](err); ok {
		e := KeyError{Err: cause.Err, User: s.User, Parent: s.Parent, Reason: ended + cause.Reason}
		if cause.User == s.User {
			e.Account = cause.Account
			e.Name = cause.Name
		} else { // the cause may tell of another account
			e.Reason = ended + "One of them is disabled or has expired."
		}
		return &e
	}
	if errors.Is(err, s3.ErrInvalidAccessKeyID) {
		return &KeyError{Err: s3.ErrInvalidAccessKeyID, User: s.User, Parent: s.Parent,
			Reason: ended + "One of them was deleted, changed or disabled, or the user has signed out."}
	}
	return err
}
