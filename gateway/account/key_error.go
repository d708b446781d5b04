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
	Err *s3.Error
	// Reason says why the key does not work. Only the operator and the key's own account see it.
	Reason  string
	User    cluster.UserID // the owner of the key
	Account cluster.UserID // the user's account; 0 = not known
	Name    string         // the user's name; "" = not known
	Parent  string         // the access key that asked for the temporary key; "" = none
	Locked  bool           // the operator has disabled the key, its user or its account
}

func (e *KeyError) Error() string { return e.Err.Error() }

// Unwrap returns the error for the client.
func (e *KeyError) Unwrap() error { return e.Err }

// refuse returns the KeyError for a key of this user. The client sees s3.ErrInvalidAccessKeyID.
func (u *userRecord) refuse(reason string) *KeyError {
	e := &KeyError{Err: s3.ErrInvalidAccessKeyID, Reason: reason, User: u.ID, Account: cmp.Or(u.Account, u.ID),
		Name: u.Email}
	// An IAM user or role with details is shown by name, not by address.
	if u.Details != nil {
		e.Name = u.entity().Name
	}
	return e
}

// ended explains why a temporary key does not work. If err says that the session's user or the
// access key that asked for it is refused, it returns a KeyError with the session's user and a
// reason. It returns other errors unchanged.
func (s *session) ended(err error) error {
	const ended = "The temporary key has ended with its access key or its user. "
	if cause, ok := errors.AsType[*KeyError](err); ok {
		e := KeyError{Err: cause.Err, User: s.User, Parent: s.Parent, Reason: ended + cause.Reason}
		if cause.User == s.User {
			e.Account = cause.Account
			e.Name = cause.Name
		} else { // hide the cause, which may reveal something about another account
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
