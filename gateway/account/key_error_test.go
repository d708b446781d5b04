package account

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ostor/gateway/s3"
)

// TestKeyErrors checks that the error for a key that does not work has a reason and a user, which
// the client does not see.
func TestKeyErrors(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := open(t, newFake())
		u := create(t, a, "u@example.com")
		// want checks the error that the client sees, and a part of the reason that it does not
		// see.
		want := func(err error, reply *s3.Error, reason string) {
			t.Helper()
			e, ok := errors.AsType[*KeyError](err)
			if !ok || e.Error() != reply.Error() || e.User != u.ID || !strings.Contains(e.Reason, reason) {
				t.Errorf("got %#v, want %q", err, reason)
			}
		}

		// The access key expires after a minute, and its temporary key after an hour. The fake
		// clock starts at midnight on 2000-01-01.
		short, err := a.AddKey(t.Context(), u.ID, NewKey{Expires: time.Now().Add(time.Minute)})
		if err != nil {
			t.Fatal(err)
		}
		n := NewSession{User: u.ID, Parent: short.AccessKey, Duration: time.Hour}
		session, err := a.CreateSession(t.Context(), n)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Minute)
		_, err = a.Lookup(t.Context(), short.AccessKey)
		want(err, s3.ErrInvalidAccessKeyID, "The access key expired at 2000-01-01T00:01:00Z.")
		_, err = a.Session(t.Context(), session.AccessKey, session.Token)
		want(err, s3.ErrInvalidAccessKeyID, "has ended with its access key or its user. The access key expired")
		time.Sleep(time.Hour)
		_, err = a.Session(t.Context(), session.AccessKey, session.Token)
		want(err, s3.ErrExpiredToken, "The temporary key expired at 2000-01-01T01:00:00Z.")
		if err := a.SetDisabled(t.Context(), u.ID, true); err != nil {
			t.Fatal(err)
		}
		_, err = a.Lookup(t.Context(), u.Keys[0].AccessKey)
		want(err, s3.ErrInvalidAccessKeyID, "The account u@example.com is disabled.")
	})
}
