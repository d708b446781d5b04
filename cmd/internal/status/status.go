// Package status finds out whether a cluster is healthy, from the files on its mount. It needs no
// configuration service. Package agent knows the problems and the advice for each of them.
//
// [Read] asks the gateways on a goroutine, and waits for it. The package has no locks. A read can
// hang with the mount, so callers set their own time limit.
package status

import (
	"context"
	"fmt"
	"slices"
	"time"

	"ostor/daemon"
	"ostor/discovery/agent"
	"ostor/fsbackend"
	"ostor/internal/cluster"
)

// Report is the state of a cluster.
type Report struct {
	Status string `json:"status"` // well, degraded or down
	Dir    string `json:"directory"`
	Free   uint64 `json:"free_bytes"`
	Size   uint64 `json:"size_bytes"`
	agent.Health
	Held    Held   `json:"held"`    // by the gateways that have answered
	Version string `json:"version"` // of this program
}

// Options say which cluster Read looks at.
type Options struct {
	FS  fsbackend.FS // the ostor directory
	Dir string       // its path
	// Config lets Read ask the servers whether lost objects are still lost, and the gateways what
	// they hold. nil = losses count as they are marked.
	Config *daemon.Config
	// HeartbeatWait is how long a host that seems to be silent may take for its next heartbeat.
	HeartbeatWait time.Duration
	// Space returns the free and the whole size of a file system in bytes.
	Space   func(dir string) (free, size uint64, err error)
	Version string // of this program
}

// Read returns the state of a cluster.
func Read(ctx context.Context, o Options) (*Report, error) {
	held := make(chan Held, 1)
	go func() { held <- readHeld(ctx, o) }()
	if o.Config != nil {
		_ = daemon.RecheckLosses(ctx, *o.Config, o.FS) // without an answer, the marks stay
	}
	health, err := agent.ReadHealth(ctx, o.FS, time.Now(), o.HeartbeatWait)
	r := &Report{Dir: o.Dir, Health: health, Held: <-held, Version: o.Version}
	if err != nil {
		return nil, err
	}
	if r.Free, r.Size, err = o.Space(o.Dir); err != nil {
		return nil, fmt.Errorf("free space of %s: %w", o.Dir, err)
	}
	r.judge()
	return r, nil
}

// AskFor is how long gateways may take to say what they hold. An agent waits 2 s for a frozen
// server.
const AskFor = 4 * time.Second

func readHeld(ctx context.Context, o Options) Held {
	if o.Config == nil {
		return Held{}
	}
	ctx, cancel := context.WithTimeout(ctx, AskFor)
	defer cancel()
	e := &daemon.Env{Config: *o.Config, FS: o.FS}
	hosts, _ := e.LiveMetrics(ctx, slices.Concat(HeldMetrics, serviceMetrics)) // ReadHealth reads the same files
	return HeldIn(hosts)
}

// serviceMetrics show LiveMetrics which servers share a process, so that it asks it only once.
var serviceMetrics = []string{"ostor_ns_guards", "ostor_os_objects"}

// judge adds problems of the free space, and sets the status.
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
