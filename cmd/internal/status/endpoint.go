package status

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"ostor/gateway/admin"
	"ostor/internal/health"
)

// Ask returns the state of a cluster as one of its gateways sees it. The report has no directory
// and no held requests, and its version is the gateway's. A gateway of a release before 0.6.0 sends
// no counts of hosts and services.
func Ask(ctx context.Context, send admin.Sender) (*Report, error) {
	const anyETag = ""
	c, _, err := admin.Call[admin.Cluster](ctx, send, http.MethodGet, "/cluster", anyETag, nil)
	if err != nil {
		return nil, err
	}
	r := &Report{Status: c.State, Version: c.Version, Remote: true}
	if c.Health != nil {
		if err := json.Unmarshal(c.Health, &r.Health); err != nil {
			return nil, fmt.Errorf("the health in the gateway's reply: %w", err)
		}
	}
	// Take the problems and notes from the reply's own lists. They replace any that were decoded
	// from its field Health.
	r.Problems = []health.Problem{}
	for _, p := range c.Problems {
		r.Problems = append(r.Problems, health.Problem{ID: health.ID(p.ID), Cause: p.Cause, Host: p.Host, What: p.What,
			Advice: p.Advice, Down: p.Down, Unknown: p.Unknown})
	}
	r.Notes = nil
	for _, n := range c.Notes {
		r.Notes = append(r.Notes, health.Note{ID: health.ID(n.ID), What: n.What, Advice: n.Advice, Host: n.Host})
	}
	if c.Capacity != nil {
		r.Free = uint64(c.Capacity.FreeBytes)
		r.Size = uint64(c.Capacity.TotalBytes)
	}
	if c.Space != nil {
		r.Used = Space(*c.Space)
	}
	return r, nil
}
