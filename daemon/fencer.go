package daemon

import (
	"context"
	"fmt"
	"sync"
	"time"

	"ostor/fsbackend"
	"ostor/internal/base/worker"
	"ostor/internal/fault"
	"ostor/internal/ops/contact"
	"ostor/internal/ops/fence"
)

// fencer implements agent.Fencer with the settings of a host. An agent has a fencer even if it
// fences nobody, because other hosts must know the CephFS client of its mount to fence it.
type fencer struct {
	env *Env

	mu     sync.Mutex
	client contact.CephClient // the CephFS client of this host's mount
	ready  bool               // true if fencing is configured, and its last check has passed
}

// Intervals of the job that checks whether this host could fence.
const (
	fenceCheckEvery = 10 * time.Minute
	fenceCheckRetry = 15 * time.Second
)

func (f *fencer) IsReady() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.ready
}

func (f *fencer) Client() contact.CephClient {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.client
}

// Fence cuts a lost host off, with the program of the setting fence-command, or else with the
// blocklist of Ceph.
func (f *fencer) Fence(ctx context.Context, t fence.Target) error {
	if program := f.env.Config.FenceCommand; program != "" {
		return fence.Command{Program: program}.Fence(ctx, t)
	}
	return f.ceph().Fence(ctx, f.Client(), t)
}

func (f *fencer) ceph() fence.Ceph { return fence.Ceph{User: f.env.Config.FenceCephUser} }

func (f *fencer) isWanted() bool { return f.env.Config.Fence || f.env.Config.FenceCommand != "" }

// start starts the job that checks whether this host could fence. A failed check appears in ostor
// status, so that the operator learns of a wrong key before a host is lost.
func (f *fencer) start(ctx context.Context) {
	// On CephFS the job runs even without fencing, because it also looks up the mount's client.
	if !f.isWanted() && !fsbackend.OnCephFS(f.env.FS) {
		return
	}
	run := func(ctx context.Context) (time.Duration, error) {
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		err := f.check(ctx)
		f.mu.Lock()
		f.ready = f.isWanted() && err == nil
		f.mu.Unlock()
		if err != nil && f.isWanted() {
			return fenceCheckRetry, fmt.Errorf("%w (see docs/reference/fencing.md)", err)
		}
		return fenceCheckEvery, nil
	}
	f.env.processJobs().Start(ctx,
		worker.Job{Name: "fence-check", Run: run, Log: f.env.Log, Warning: "this host cannot fence lost hosts"})
}

// check looks up the CephFS client of the mount, and returns an error if this host could not fence
// another one.
func (f *fencer) check(ctx context.Context) error {
	c := &f.env.Config
	onCephFS := fsbackend.OnCephFS(f.env.FS)
	var clientErr error
	if onCephFS {
		clientErr = f.findClient(ctx)
	}
	switch {
	case c.Profile != autoProfile:
		return fault.New(fault.Invalid, "fencing needs the profile auto, but this host has %s", c.Profile)
	case c.FenceCommand != "":
		return fence.Command{Program: c.FenceCommand}.Check()
	case !onCephFS:
		return fault.New(fault.Invalid, "the store is not on CephFS, so fencing needs the setting fence-command")
	}
	return clientErr
}

// findClient updates f.client, the CephFS client of this host's mount. The client can change,
// because the kernel makes a new one after an eviction. If the client is the same as before and its
// address cannot be looked up, the known address stays.
func (f *fencer) findClient(ctx context.Context) error {
	client, err := fence.ClientOf(f.env.Path)
	if err != nil {
		return err
	}
	if known := f.Client(); known.Is(client) {
		client.Address = known.Address
	}
	f.setClient(client)

	// Only a host that fences with the blocklist asks Ceph for the client's address.
	if !f.env.Config.Fence {
		return nil
	}
	client.Address, err = f.ceph().FindAddress(ctx, client)
	if err != nil {
		return err
	}
	f.setClient(client)
	return nil
}

func (f *fencer) setClient(client contact.CephClient) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.client = client
}
