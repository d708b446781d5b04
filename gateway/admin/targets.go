package admin

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"ostor/gateway/account"
	"ostor/gateway/internal/footprint"
	"ostor/gateway/notify"

	"ostor/internal/fault"
)

// Target is a destination for the event notifications of buckets.
type Target struct {
	Name      string   `json:"name"`
	ARN       string   `json:"arn" doc:"Names the target in the TopicConfiguration of a bucket."`
	URL       string   `json:"url"`
	HasSecret bool     `json:"hasSecret"`
	Users     []string `json:"users,omitempty" doc:"Ids of the users whose buckets may use it. Missing: all users."`
}

// NewTarget describes a new target.
type NewTarget struct {
	URL    string   `json:"url" doc:"Protocol and place: see the administrator's guide."`
	Secret string   `json:"secret,omitempty" doc:"Password or token. No reply contains it."`
	Users  []string `json:"users,omitempty" doc:"Ids of the users whose buckets may use it. Missing: all users."`
}

// TargetList has all targets.
type TargetList struct {
	Targets []Target `json:"targets"`
}

// TargetPath names a target in a path.
type TargetPath struct {
	Target string `path:"target"`
}

// targetOf converts an event target to the form of the API, without its secret. A secret that
// cannot be decrypted (t.Lost) still counts for HasSecret.
func targetOf(t *account.Target) Target {
	out := Target{Name: t.Name, ARN: "arn:aws:sns:::" + t.Name, URL: t.URL, HasSecret: t.Secret != "" || t.Lost != nil}
	for _, id := range t.Users {
		out.Users = append(out.Users, id.String())
	}
	return out
}

func (m *Manager) registerTargets(api huma.API) {
	type reply struct{ Body Target }
	operation(api, "list-targets", http.MethodGet, "/targets", "List the targets for events of buckets", http.StatusOK,
		func(ctx context.Context, _ *empty) (*struct{ Body TargetList }, error) {
			targets, err := m.Accounts.Targets(ctx)
			list := TargetList{Targets: []Target{}}
			for i := range targets {
				list.Targets = append(list.Targets, targetOf(&targets[i]))
			}
			return &struct{ Body TargetList }{list}, err
		})
	operation(api, "put-target", http.MethodPut, "/targets/{target}", "Define a target, or replace it", http.StatusOK,
		func(ctx context.Context, in *struct {
			TargetPath
			Body NewTarget
		}) (*reply, error) {
			t, err := m.PutTarget(ctx, in.Target, &in.Body)
			return &reply{t}, err
		})
	action(api, "delete-target", http.MethodDelete, "/targets/{target}",
		"Remove a target. Events for it are dropped.",
		func(ctx context.Context, in *TargetPath) error { return m.DeleteTarget(ctx, in.Target) })
	action(api, "test-target", http.MethodPost, "/targets/{target}/test", "Send a test event to a target",
		func(ctx context.Context, in *TargetPath) error {
			t, err := m.Accounts.Target(ctx, in.Target)
			if err != nil {
				return err
			}
			if err := m.TryTarget(ctx, &t); err != nil {
				return fault.Wrap(fault.Unavailable, err, "the event target %s does not work", t.Name)
			}
			return nil
		})
}

// changeTarget calls do, and records the change of the event target in the audit log.
func (m *Manager) changeTarget(ctx context.Context, action, name string, do func() error) error {
	return m.change(ctx, action, name, m.targetState(name), do)
}

// targetState returns the function that reads an event target for the audit log.
func (m *Manager) targetState(name string) stateFunc {
	return func(ctx context.Context) (any, error) {
		t, err := m.Accounts.Target(ctx, name)
		if err != nil {
			return nil, err
		}
		shown := targetOf(&t)
		return trackedState{shown, footprint.Of(footprint.Thing{Kind: footprint.Target, Name: name}, shown)}, nil
	}
}

// PutTarget defines a target or replaces it.
func (m *Manager) PutTarget(ctx context.Context, name string, n *NewTarget) (Target, error) {
	t := account.Target{Name: name, URL: n.URL, Secret: n.Secret}
	for _, text := range n.Users {
		id, err := userID(text)
		if err != nil {
			return Target{}, err
		}
		t.Users = append(t.Users, id)
	}
	if err := notify.Check(&t); err != nil {
		return Target{}, err
	}
	err := m.changeTarget(ctx, "put-target", name, func() error { return m.Accounts.PutTarget(ctx, t) })
	return targetOf(&t), err
}

// DeleteTarget removes a target.
func (m *Manager) DeleteTarget(ctx context.Context, name string) error {
	return m.changeTarget(ctx, "delete-target", name, func() error { return m.Accounts.DeleteTarget(ctx, name) })
}
