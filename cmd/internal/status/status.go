// Package status finds out whether a cluster is healthy, from the files on its mount and the
// answers of its processes. It needs no configuration service. Package health knows the problems
// and the advice for each of them.
//
// The package has no locks, and Read waits for its goroutine. A read can hang with the mount, so
// callers set their own time limit.
package status

import (
	"context"
	"fmt"
	"sync"
	"time"

	"ostor/daemon"
	"ostor/discovery/agent"
	"ostor/fsbackend"
	"ostor/gateway/admin"
	"ostor/internal/cli"
	"ostor/internal/cluster"
)

// Report is the state of a cluster.
type Report struct {
	Status string `json:"status"` // well, degraded, unknown or down
	Dir    string `json:"directory"`
	Free   uint64 `json:"free_bytes"`
	Size   uint64 `json:"size_bytes"`
	Used   Space  `json:"space"`
	agent.Health
	Held    Held   `json:"held"`    // held requests of the gateways that have answered
	Version string `json:"version"` // the version of this program

	Supervisor agent.Supervisor `json:"-"`
	Remote     bool             `json:"-"` // a gateway has made the report: see Ask
}

// Space is admin.Space with the names that status has in JSON. An unknown figure is null.
type Space struct {
	Total    *int64 `json:"total_bytes"`
	Current  *int64 `json:"current_bytes"`
	Old      *int64 `json:"old_version_bytes"`
	Uploads  *int64 `json:"upload_bytes"`
	Trash    *int64 `json:"trash_bytes"`
	Waiting  *int64 `json:"waiting_bytes"`
	Overhead *int64 `json:"overhead_bytes"`
	Holes    *int64 `json:"hole_bytes"`
	Shared   *int64 `json:"shared_bytes"`

	MoreWaiting bool           `json:"more_waiting"`
	Notes       []string       `json:"notes,omitempty"`
	Notices     []admin.Notice `json:"notices,omitempty"`
}

// Options say which cluster Read examines, and how.
type Options struct {
	FS  fsbackend.FS // the ostor directory
	Dir string       // the path of the ostor directory
	// Config lets Read ask the servers whether lost objects are still lost, and ask all processes
	// for their state. If Config is nil, Read uses only the files on the mount.
	Config *daemon.Config
	// HeartbeatWait is how long Read waits for the next heartbeat of a host that seems to be
	// silent.
	HeartbeatWait time.Duration
	// Space returns the free and the whole size of a file system in bytes.
	Space   func(dir string) (free, size uint64, err error)
	Version string // the version of this program
}

// Read returns the state of a cluster.
func Read(ctx context.Context, o Options) (*Report, error) {
	r := &Report{Dir: o.Dir, Held: Held{}, Version: o.Version}
	if o.Config == nil {
		if err := r.readHealth(ctx, agent.Inquiry{Wait: o.HeartbeatWait}, o); err != nil {
			return nil, err
		}
		return r, nil
	}
	// Ask the servers whether lost objects are still lost. Ignore an error: the loss records then
	// stay, and the report shows them.
	_ = daemon.RecheckLosses(ctx, *o.Config, o.FS)
	e := &daemon.Env{Config: *o.Config, FS: o.FS, Path: o.Dir}
	q := e.Inquiry(o.HeartbeatWait, func(hosts []daemon.HostMetrics) { r.Held = HeldIn(hosts) })

	// Ask for the space in parallel with the health, so that a server that hangs delays Read only
	// once.
	var used admin.Space
	var space sync.WaitGroup
	space.Go(func() { used = e.UsedSpace(ctx) })
	err := r.readHealth(ctx, q, o)
	space.Wait()
	if err != nil {
		return nil, err
	}
	// If the used space is unknown although all is healthy, a server was down when it was asked for
	// its space, and has come back since. So ask again.
	if used.Total == nil && len(r.Problems) == 0 && len(r.Notes) == 0 {
		used = e.UsedSpace(ctx)
	}
	r.Used = Space(used)
	return r, nil
}

// readHealth adds the health and the free space to the report.
func (r *Report) readHealth(ctx context.Context, q agent.Inquiry, o Options) error {
	q.Dir = o.Dir
	q.Spell = cli.Hint
	r.Supervisor = q.Supervisor
	var err error
	r.Health, err = q.Health(ctx, o.FS, time.Now())
	if err != nil {
		return err
	}
	r.Free, r.Size, err = o.Space(o.Dir)
	if err != nil {
		return fmt.Errorf("free space of %s: %w", o.Dir, err)
	}
	r.judge()
	return nil
}

// judge adds a problem if the free space is low, and sets the status from all problems.
func (r *Report) judge() {
	r.AddSpace(r.Free, r.Size)
	r.Status = r.State()
}

// TypeName names a service type as operators know it.
func TypeName(id cluster.ServiceID) string {
	switch id.Type() {
	case cluster.TypeName:
		return "NS"
	case cluster.TypeObject:
		return "OS"
	case cluster.TypeGateway:
		return "S3GW"
	}
	return id.Type().String()
}
