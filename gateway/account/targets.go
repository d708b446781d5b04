package account

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"ostor/internal/cluster"
	"ostor/internal/control"
	"ostor/internal/fault"
)

// Target is a destination for the event notifications of buckets. Package notify says what its URL
// means.
type Target struct {
	Name   string
	URL    string
	Secret string           // password or token; "" = none
	Users  []cluster.UserID // the accounts whose buckets may send events here; empty = all
	Epoch  cluster.Epoch
	Lost   error // why the secret cannot be decrypted; nil if it can
}

// targetRecord is a target as the name server stores it.
type targetRecord struct {
	Name         string           `json:"name"`
	URL          string           `json:"url"`
	SealedSecret []byte           `json:"sealed_secret,omitempty"`
	Users        []cluster.UserID `json:"users,omitempty"`
}

var targetKind = control.Kind{Name: "event-target", Version: 1}

const (
	maxTargetURL    = 2 << 10
	maxTargetSecret = 4 << 10 // some tokens are long
	maxTargetUsers  = 1000
)

// Targets returns all targets with their secrets, sorted by name. A secret that cannot be decrypted
// only sets Lost in its target, so that the other targets still work.
func (a *Accounts) Targets(ctx context.Context) (targets []Target, err error) {
	for after, more := "", true; more; {
		var page []cluster.Record
		// The limit 0 asks for pages of the default size.
		page, more, err = a.list(ctx, targetPrefix, after, 0)
		if err != nil {
			return nil, fmt.Errorf("account: list event targets: %w", err)
		}
		for i := range page {
			t, err := a.decodeTarget(&page[i])
			if err != nil {
				return nil, err
			}
			targets = append(targets, t)
			after = page[i].Name
		}
	}
	return targets, nil
}

// decodeTarget decodes the record of an event target. If the secret cannot be decrypted, it reports
// that in t.Lost instead of failing.
func (a *Accounts) decodeTarget(r *cluster.Record) (t Target, err error) {
	var stored targetRecord
	if err := control.Decode(r.Value, targetKind, &stored); err != nil {
		return t, fmt.Errorf("account: record %s: %w", r.Name, err)
	}
	if r.Name != targetPrefix+stored.Name {
		return t, fault.New(fault.Corrupt, "account: record %s is about event target %s", r.Name, stored.Name)
	}
	t = Target{Name: stored.Name, URL: stored.URL, Users: stored.Users, Epoch: r.Epoch}
	if len(stored.SealedSecret) > 0 {
		const noAccessKey = ""
		t.Secret, t.Lost = a.sealer.open(stored.SealedSecret, r.Name, noAccessKey)
	}
	return t, nil
}

// Target returns a target, or fault.NotFound.
func (a *Accounts) Target(ctx context.Context, name string) (Target, error) {
	r, err := a.record(ctx, targetPrefix+name)
	if errors.Is(err, fault.NotFound) {
		return Target{}, fault.New(fault.NotFound, "account: there is no event target %q", name)
	}
	if err != nil {
		return Target{}, fmt.Errorf("account: read event target %s: %w", name, err)
	}
	return a.decodeTarget(&r)
}

// PutTarget makes a target or replaces it. The caller has checked its URL.
func (a *Accounts) PutTarget(ctx context.Context, t Target) error {
	if checkName(t.Name) != nil {
		return fault.New(fault.Invalid,
			"the name of an event target has 1 to %d letters, digits or characters of -._@+", maxNameBytes)
	}
	if len(t.URL) > maxTargetURL || len(t.Secret) > maxTargetSecret || len(t.Users) > maxTargetUsers {
		return fault.New(fault.Invalid,
			"an event target has a URL of at most %d bytes, a secret of %d bytes, and %d users", maxTargetURL,
			maxTargetSecret, maxTargetUsers)
	}
	if strings.HasPrefix(t.Secret, "\ufeff") {
		return errByteOrderMark
	}
	return a.storeTarget(ctx, t, cluster.AnyEpoch)
}

// storeTarget stores a target if its record has the expected epoch.
func (a *Accounts) storeTarget(ctx context.Context, t Target, expect cluster.Epoch) error {
	for range maxTries {
		sealer := a.sealer.newest()
		name := targetPrefix + t.Name
		r := targetRecord{Name: t.Name, URL: t.URL, Users: t.Users}
		if t.Secret != "" {
			const noAccessKey = ""
			r.SealedSecret = sealer.seal(t.Secret, name, noAccessKey)
		}

		// sealer.guard() makes the batch fail if the cluster key has been retired. With AnyEpoch,
		// that is the only possible conflict, and the only one that is retried.
		err := a.apply(ctx, []cluster.RecordChange{sealer.guard(),
			{Name: name, Value: control.Append(nil, targetKind, r), Expect: expect}})
		if !errors.Is(err, fault.Precondition) || expect != cluster.AnyEpoch {
			return err
		}
		if err := a.sealer.refresh(ctx); err != nil { // the cluster key was replaced
			return err
		}
	}
	return fault.New(fault.Unavailable, "account: store event target %s: gave up after %d tries: try again", t.Name,
		maxTries)
}

// DeleteTarget deletes a target, or returns fault.NotFound.
func (a *Accounts) DeleteTarget(ctx context.Context, name string) error {
	t, err := a.Target(ctx, name)
	if err != nil {
		return err
	}
	return a.apply(ctx, []cluster.RecordChange{removal(targetPrefix + t.Name)})
}

// resealTargets encrypts the secrets of all targets with the newest cluster key.
func (a *Accounts) resealTargets(ctx context.Context) error {
	targets, err := a.Targets(ctx)
	if err != nil {
		return err
	}
	for _, t := range targets {
		// t.Lost says why the secret cannot be decrypted. A damaged secret is skipped, like a
		// missing one. Any other failure to decrypt is an error.
		if t.Lost != nil && !errors.Is(t.Lost, fault.Corrupt) {
			return t.Lost
		}
		if t.Secret == "" {
			continue
		}
		// A target that was changed meanwhile has the newest key already.
		if err := a.storeTarget(ctx, t, t.Epoch); err != nil && !errors.Is(err, fault.Precondition) {
			return err
		}
	}
	return nil
}
