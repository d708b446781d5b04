package account

import (
	"errors"
	"testing"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// TestTargets stores, replaces and deletes event targets, and checks their secrets under different
// cluster keys.
func TestTargets(t *testing.T) {
	t.Parallel()
	f := newFake()
	files := &keyring{}
	files.n.Store(1)
	a := openWith(t, f, files.read)
	put := func(target Target) {
		t.Helper()
		if err := a.PutTarget(t.Context(), target); err != nil {
			t.Fatal(err)
		}
	}
	put(Target{Name: "queue", URL: "amqp://host/", Secret: "old"})
	put(Target{Name: "hook", URL: "https://host/", Users: []cluster.UserID{7}})
	put(Target{Name: "queue", URL: "amqp://other/", Secret: "s3cret"})
	if err := a.PutTarget(t.Context(), Target{Name: "a/b"}); !errors.Is(err, fault.Invalid) {
		t.Errorf("a name with a slash: %v", err)
	}

	// After a second cluster key is adopted, that key alone decrypts the secret.
	files.n.Store(2)
	admin := openWith(t, f, files.read)
	const endSessions = false
	if _, err := admin.AdoptNewestKey(t.Context(), endSessions, func(int) {}); err != nil {
		t.Fatal(err)
	}
	newest := openWith(t, f, func() ([][]byte, error) {
		all, err := files.read()
		return all[1:], err
	})
	list, err := newest.Targets(t.Context())
	if err != nil || len(list) != 2 || list[0].Name != "hook" || len(list[0].Users) != 1 || list[0].Lost != nil ||
		list[1].URL != "amqp://other/" || list[1].Secret != "s3cret" {
		t.Errorf("with the new key alone: %+v, %v", list, err)
	}

	// If its cluster key is missing, a target loses its secret. Targets without a secret still
	// work.
	lost := openWith(t, f, OneKey(make([]byte, KeyBytes)))
	list, err = lost.Targets(t.Context())
	if err != nil || len(list) != 2 || list[0].Lost != nil ||
		!errors.Is(list[1].Lost, fault.Corrupt) {
		t.Errorf("with another key: %+v, %v", list, err)
	}

	if err := a.DeleteTarget(t.Context(), "queue"); err != nil {
		t.Fatal(err)
	}
	if err := a.DeleteTarget(t.Context(), "queue"); !errors.Is(err, fault.NotFound) {
		t.Errorf("deleted twice: %v", err)
	}
	if _, err := a.Target(t.Context(), "queue"); !errors.Is(err, fault.NotFound) {
		t.Errorf("after the deletion: %v", err)
	}
}
