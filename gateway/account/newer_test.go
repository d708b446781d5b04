package account

import (
	"bytes"
	"errors"
	"testing"

	"ostor/internal/cluster"
	"ostor/internal/control"
	"ostor/internal/control/controltest"
	"ostor/internal/fault"
)

// TestNewerRecords gives each kind of record a format version from the future. Reads and changes
// must fail with an error that says so, and leave the record alone.
func TestNewerRecords(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	f := newFake()
	a := open(t, f)
	u := create(t, a, "user@example.com")
	for _, c := range []struct {
		kind, name string
		use        func() error
	}{
		{"user", userName(u.ID), func() error {
			_, err := a.Get(ctx, u.ID)
			return err
		}},
		{"user", userName(u.ID), func() error {
			_, err := a.List(ctx)
			return err
		}},
		{"user", userName(u.ID), func() error {
			_, err := a.Lookup(ctx, u.Keys[0].AccessKey)
			return err
		}},
		{"group", groupPrefix + "g", func() error {
			_, err := a.Group(ctx, "g")
			return err
		}},
		{"entity", entityName(u.ID, 99), func() error {
			_, err := a.rightsOf(ctx, &fetchResult{}, u.ID, 99)
			return err
		}},
		{"event-target", targetPrefix + "t", func() error {
			_, err := a.Targets(ctx)
			return err
		}},
		{"sessions", sessionsName, func() error { return a.dropLostTokenKeys(ctx) }},
		{"sign-outs", signOutsName(u.ID), func() error { return a.SignOutAll(ctx, u.ID) }},
		{"defaults", defaultsName, func() error {
			_, _, err := a.ChangeDefaults(ctx, cluster.AnyEpoch, nil, nil)
			return err
		}},
	} {
		value := controltest.File(control.Kind{Name: c.kind, Version: 9}, "{\n}\n")
		change := cluster.RecordChange{Name: c.name, Value: value, Expect: cluster.AnyEpoch}
		if err := a.apply(ctx, []cluster.RecordChange{change}); err != nil {
			t.Fatal(err)
		}
		if err := c.use(); !fault.IsNewer(err) || errors.Is(err, fault.Corrupt) {
			t.Errorf("%s: %v", c.kind, err)
		}
		if !bytes.Equal(f.users.records[c.name].Value, value) {
			t.Errorf("%s: the record was changed", c.kind)
		}
	}
}
