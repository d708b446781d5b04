package account

import (
	"context"
	"encoding/json"
	"errors"
	"testing"
	"time"

	"ostor/gateway/policy"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// TestNobodyTakesKeysOfOthers checks that no method lets a user take, change or revoke the access
// key of another user.
func TestNobodyTakesKeysOfOthers(t *testing.T) {
	t.Parallel()
	f := newFake()
	a := open(t, f)
	ctx := t.Context()
	const secret = "secret-of-the-owner"
	root, err := a.Create(ctx, CreateOptions{Email: "owner@example.com", Keys: []NewKey{{AccessKey: "Backup/Job=1",
		Secret: secret}}})
	if err != nil {
		t.Fatal(err)
	}
	app := NewKeySet{Name: "app", Keys: []NewKey{{AccessKey: "app", Secret: secret}}}
	if _, err := a.AddKeySet(ctx, root.ID, app); err != nil {
		t.Fatal(err)
	}
	thief := create(t, a, "thief@example.com")
	for _, taken := range []string{"Backup/Job=1", "app"} {
		key := NewKey{AccessKey: taken, Secret: "secret-of-the-thief"}
		for what, try := range map[string]func() error{
			"Create": func() error {
				_, err := a.Create(ctx, CreateOptions{Email: "new@example.com", Keys: []NewKey{key}})
				return err
			},
			"AddKey": func() error {
				_, err := a.AddKey(ctx, thief.ID, key)
				return err
			},
			"AddAccount": func() error {
				_, err := a.AddKeySet(ctx, thief.ID, NewKeySet{Name: "x", Keys: []NewKey{key}})
				return err
			},
			"ReplaceKey": func() error { return a.ReplaceKey(ctx, thief.ID, key) },
			"HasKey": func() error {
				_, err := a.HasKey(ctx, thief.ID, key)
				return err
			},
			"RevokeKey": func() error { return a.RevokeKey(ctx, thief.ID, taken) },
		} {
			if err := try(); !errors.Is(err, fault.Exists) && !errors.Is(err, fault.NotFound) {
				t.Errorf("%s of %s: %v", what, taken, err)
			}
		}
		if c, err := a.Lookup(ctx, taken); err != nil || c.UserID != uint64(root.ID) || c.Secret != secret {
			t.Errorf("%s belongs to %x now: %v", taken, c.UserID, err)
		}
		if id, err := a.FindKey(ctx, taken); err != nil || id != root.ID {
			t.Errorf("FindKey: %s, %v", id, err)
		}
	}
	if _, err := a.FindEmail(ctx, "new@example.com"); !errors.Is(err, fault.NotFound) {
		t.Errorf("a user was made without their key: %v", err)
	}
	// A slash and its escaped form are different keys.
	if _, err := a.AddKey(ctx, thief.ID, NewKey{AccessKey: "Backup%2FJob=1"}); err != nil {
		t.Error(err)
	}
	// Another user takes the access key just before Create stores its batch.
	f.users.before = func() {
		if _, err := a.AddKey(context.Background(), root.ID, NewKey{AccessKey: "late"}); err != nil {
			t.Error(err)
		}
	}
	_, err = a.Create(ctx, CreateOptions{Email: "new@example.com", Keys: []NewKey{{AccessKey: "late"}}})
	if !errors.Is(err, fault.Exists) {
		t.Errorf("two users have made the same key: %v", err)
	}
}

// TestRestrictedKeySets checks that the keys of a key set can do only what the set's policy allows,
// also by way of temporary keys.
func TestRestrictedKeySets(t *testing.T) {
	t.Parallel()
	a := open(t, newFake())
	now := time.Now()
	a.now = func() time.Time { return now }
	ctx := t.Context()
	u, err := a.Create(ctx, CreateOptions{Email: "u@example.com", System: true})
	if err != nil {
		t.Fatal(err)
	}
	other := create(t, a, "other@example.com")
	app, err := a.AddKeySet(ctx, u.ID, NewKeySet{Name: "app"})
	if err != nil {
		t.Fatal(err)
	}
	key := app.Keys[0].AccessKey

	// While the key set has no policy, its key can get a temporary key of another user.
	before, err := a.CreateSession(ctx, NewSession{User: other.ID, Parent: key, Duration: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	readOnly := json.RawMessage(`{"Statement":[{"Effect":"Allow","Action":"s3:GetObject","Resource":"*"}]}`)
	if err := a.ChangeKeySet(ctx, u.ID, "app", KeySetChange{Policy: readOnly}); err != nil {
		t.Fatal(err)
	}

	// The key and its temporary keys may read, and nothing else.
	decide := func(c s3.Credential, action string) policy.Decision {
		d, _ := c.Identity.Decide(&policy.Request{User: u.ID.String(), Action: action, Resource: "b/k"})
		return d
	}
	check := func(what string, c s3.Credential, err error) {
		t.Helper()
		if err != nil || c.System || decide(c, "s3:GetObject") != policy.Allow ||
			decide(c, "s3:PutObject") != policy.Deny {
			t.Errorf("%s: %+v, %v", what, c, err)
		}
	}
	c, err := a.Lookup(ctx, key)
	check("the key", c, err)
	own, err := a.CreateSession(ctx, NewSession{User: u.ID, Parent: key, Duration: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	c, err = a.Session(ctx, own.AccessKey, own.Token)
	check("its temporary key", c, err)

	// The key cannot escape its policy by getting a temporary key of another user.
	if _, err := a.CreateSession(ctx, NewSession{User: other.ID, Parent: key, Duration: time.Hour}); !errors.Is(err,
		s3.ErrAccessDenied) {
		t.Errorf("it has a temporary key of another user: %v", err)
	}
	if _, err := a.Session(ctx, before.AccessKey, before.Token); !errors.Is(err, s3.ErrAccessDenied) {
		t.Errorf("the temporary key of another user, from before, still works: %v", err)
	}
	if c, err := a.Lookup(ctx, u.Keys[0].AccessKey); err != nil || !c.System || c.Identity != nil {
		t.Errorf("the user's own key is limited: %+v, %v", c, err)
	}

	// Disabling the key set ends its key and its temporary key, and keeps the policy.
	disabled := true
	if err := a.ChangeKeySet(ctx, u.ID, "app", KeySetChange{Disabled: &disabled}); err != nil {
		t.Fatal(err)
	}
	for what, err := range map[string]error{
		"its key": func() error {
			_, err := a.Lookup(ctx, key)
			return err
		}(),
		"its temporary key": func() error {
			_, err := a.Session(ctx, own.AccessKey, own.Token)
			return err
		}(),
	} {
		if !errors.Is(err, s3.ErrInvalidAccessKeyID) {
			t.Errorf("the key set is disabled, but %s works: %v", what, err)
		}
	}
	if got, err := a.Describe(ctx, u.ID); err != nil || string(got.Accounts[0].Policy) != string(readOnly) {
		t.Errorf("the policy is %s, %v", got.Accounts[0].Policy, err)
	}

	// An unknown key set and an unknown user are not found.
	if err := a.ChangeKeySet(ctx, u.ID, "none", KeySetChange{}); !errors.Is(err, fault.NotFound) {
		t.Error(err)
	}
	if err := a.ChangeKeySet(ctx, cluster.UserID(5), "app", KeySetChange{}); !errors.Is(err, fault.NotFound) {
		t.Error(err)
	}
}
