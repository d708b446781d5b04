package worker

import (
	"errors"
	"slices"

	"ostor/internal/fault"
)

// Cause says who is responsible for the failure of a job. Its values never change, because
// processes of different versions exchange them. "" means that nothing is known besides the error.
type Cause string

// The causes of a job's failure.
const (
	CauseDestination Cause = "destination" // a server outside of the store does not accept what it is sent
	CauseCustomer    Cause = "customer"    // a customer's settings, such as a policy or a quota
	CauseUnavailable Cause = "unavailable" // something has not answered, as with any fault.Unavailable
)

// Because gives the error of a job a cause, and leaves its text as it is. It returns nil for nil.
func Because(cause Cause, err error) error {
	if err == nil {
		return nil
	}
	return causedError{err, cause}
}

type causedError struct {
	error
	cause Cause
}

func (e causedError) Unwrap() error { return e.error }

// CauseOf returns the cause that [Because] has given to an error. Without one, it returns
// CauseUnavailable if something has not answered, and otherwise "".
func CauseOf(err error) Cause {
	var caused causedError
	switch {
	case errors.As(err, &caused):
		return caused.cause
	case isUnavailable(err):
		return CauseUnavailable
	}
	return ""
}

// isUnavailable reports whether an error is of the kind fault.Unavailable. A job that calls several
// servers joins their errors, and then each of them must be of that kind.
func isUnavailable(err error) bool {
	var joined interface{ Unwrap() []error }
	kind := fault.KindOf(err)
	if kind != fault.Other || !errors.As(err, &joined) {
		return kind == fault.Unavailable
	}

	// The error is a join without a kind of its own. It counts as unavailable only if all of its
	// parts do.
	return !slices.ContainsFunc(joined.Unwrap(), func(part error) bool { return !isUnavailable(part) })
}
