package ostor

import (
	"errors"
	"testing"

	"ostor/daemon"
	"ostor/gateway/account"
	"ostor/internal/fault"
)

// TestFirstUser checks that Start returns the keys of the first user only, and makes that user only
// in a store without users. The other users are customers.
func TestFirstUser(t *testing.T) {
	t.Parallel()
	c, dir := smallStore(t)
	s3 := startStore(t, c, dir)
	if !s3.NewUser || s3.AccessKey == "" || s3.SecretKey == "" {
		t.Fatalf("a new store: new user %t, access key %q", s3.NewUser, s3.AccessKey)
	}
	users, err := daemon.OpenAccounts(s3.env.FS, c, s3.topology)
	if err != nil {
		t.Fatal(err)
	}
	first, err := users.FindEmail(t.Context(), FirstUser)
	if err != nil {
		t.Fatal(err)
	}
	// check looks up the first user's keys as a new start would. want is the expected access key,
	// or "" for none.
	check := func(state, want string) {
		t.Helper()
		var again Server
		if err := again.findKeys(t.Context(), users); err != nil {
			t.Fatal(err)
		}
		if again.AccessKey != want {
			t.Errorf("%s: access key %q, want %q", state, again.AccessKey, want)
		}
		if hasSecret := again.SecretKey != ""; hasSecret != (want != "") {
			t.Errorf("%s: there is a secret key: %t", state, hasSecret)
		}
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	check("a second start", s3.AccessKey)
	must(users.SetDisabled(t.Context(), first.ID, true))
	check("the first user is disabled", "")
	must(users.SetDisabled(t.Context(), first.ID, false))
	must(users.RevokeKey(t.Context(), first.ID, s3.AccessKey))
	check("the first user has no keys", "")
	_, err = users.Create(t.Context(), account.CreateOptions{Email: "customer@example.com"})
	must(err)
	must(users.Delete(t.Context(), first.ID))
	check("the first user is deleted, and there is a customer", "")
	if _, err := users.FindEmail(t.Context(), FirstUser); !errors.Is(err, fault.NotFound) {
		t.Errorf("the deleted first user: got %v, want fault.NotFound", err)
	}
}
