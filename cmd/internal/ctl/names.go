package ctl

import (
	"context"
	"errors"
	"time"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/gateway/admin"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// namesLimit is how long a report waits for the names of users. It is short, because the report
// must also appear while a name server is down.
const namesLimit = 2 * time.Second

// nameBook looks up and caches the names of accounts and users, in all volumes of a running store.
type nameBook struct {
	settings func() (daemon.Config, error)
	dir      string
	known    admin.Names
	failed   time.Time // when the last lookup failed
}

// namesOf returns the names of the accounts, users and roles with the given ids. The entry is empty
// for an id whose name it cannot get. After a failed lookup it uses only the cache for retryAfter.
func (d *nameBook) namesOf(ctx context.Context, ids ...string) admin.Names {
	const retryAfter = 30 * time.Second
	if d.known == nil {
		d.known = admin.Names{}
	}
	// Collect the ids that are not in the cache. Skip each text that is not an id in its exact
	// spelling.
	var missing []cluster.UserID
	for _, text := range ids {
		_, known := d.known[text]
		if id, err := cluster.ParseID(text); !known && err == nil && cluster.UserID(id).String() == text {
			missing = append(missing, cluster.UserID(id))
		}
	}
	if len(missing) > 0 && time.Since(d.failed) > retryAfter {
		if err := d.learn(ctx, missing); err != nil {
			d.failed = time.Now()
		}
	}
	names := admin.Names{}
	for _, id := range ids {
		names[id] = d.known[id]
	}
	return names
}

// learn asks the store for the names that belong to ids, and adds them to the cache. It caches an
// empty entry for an id that the store does not know, so that the id is not looked up again.
func (d *nameBook) learn(ctx context.Context, ids []cluster.UserID) error {
	found, err := d.ask(ctx, namesLimit, func(ctx context.Context, m *admin.Manager) (found []admin.Who, _ error) {
		for _, id := range ids {
			w, err := m.Who(ctx, id)
			if err == nil {
				found = append(found, w)
			} else if !errors.Is(err, fault.NotFound) {
				return nil, err
			}
		}
		return found, nil
	})
	if err != nil {
		return err
	}
	for _, id := range ids {
		d.known[id.String()] = admin.Who{}
	}
	for _, w := range found {
		d.known[w.ID] = w
	}
	return nil
}

// find returns the account or user that a text names, or fault.NotFound.
func (d *nameBook) find(ctx context.Context, text string) (none admin.Who, _ error) {
	found, err := d.ask(ctx, statusLimit, func(ctx context.Context, m *admin.Manager) ([]admin.Who, error) {
		const anyAccount = 0
		w, err := m.FindWho(ctx, text, anyAccount)
		if errors.Is(err, fault.NotFound) {
			return nil, nil
		}
		return []admin.Who{w}, err
	})
	switch {
	case err != nil:
		return none, err
	case len(found) == 0:
		return none, fault.New(fault.NotFound, "no account or user has the address, name or access key %q", text)
	case len(found) > 1:
		return none, fault.New(fault.Invalid, "several volumes have %q: write an id, such as %s", text, found[0].ID)
	}
	return found[0], nil
}

// ask calls f with the admin.Manager of each volume of the store, and concatenates the results. It
// gives up after limit.
func (d *nameBook) ask(ctx context.Context, limit time.Duration,
	f func(context.Context, *admin.Manager) ([]admin.Who, error)) ([]admin.Who, error) {
	c, err := d.settings()
	if err != nil {
		return nil, err
	}
	c.Log = "error"
	// inVolume calls f for the volume in c.Volume, which the loop below sets.
	inVolume := func(ctx context.Context) (_ []admin.Who, err error) {
		running, err := daemon.FindRunning(c, d.dir)
		if err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, running.Close()) }()
		accounts, err := running.Accounts()
		if err != nil {
			return nil, err
		}
		return f(ctx, &admin.Manager{Accounts: accounts})
	}
	return awaitMount(ctx, limit, func(ctx context.Context) (all []admin.Who, _ error) {
		fs, err := fsbackend.NewOS(d.dir)
		if err != nil {
			return nil, err
		}
		volumes, err := discovery.Volumes(fs)
		if err != nil {
			return nil, err
		}
		for i := range volumes {
			c.Volume = volumes[i].String()
			found, err := inVolume(ctx)
			if err != nil {
				return nil, daemon.ExplainUnreachable(err, d.dir)
			}
			all = append(all, found...)
		}
		return all, nil
	})
}
