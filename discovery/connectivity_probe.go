package discovery

import (
	"context"
	"sync"
	"time"

	"ostor/fsbackend"
	"ostor/internal/fault"
)

// probeFile exists for a moment while a process probes the mount. Readers of its directory ignore
// it.
const probeFile = aliveDir + "/probe"

// probeMount returns when the mount has answered. It also makes and removes a file, because CephFS
// answers listings from its cache while the metadata server is away. All hosts use one directory,
// so that a dead host's hold on it delays all alike. A write that fails has been answered too: the
// disk may be full.
func probeMount(fsys fsbackend.FS) error {
	if _, err := fsbackend.ListIfExists(fsys, changesDir); err != nil {
		return err
	}
	if f, err := fsys.Create(probeFile); err == nil {
		_ = f.Close()
	}
	_ = fsys.Remove(probeFile)
	return nil
}

// MountProbe tells gateways on other hosts whether the mount works here (wire.OpMount). It is safe
// for concurrent use.
type MountProbe struct {
	FS fsbackend.FS

	shared sharedProbe
}

// Probe returns fault.Unavailable if the mount fails, is slow, or does not answer before ctx ends.
// Calls share one goroutine, which ends when the mount answers.
func (m *MountProbe) Probe(ctx context.Context) error {
	return m.shared.run(ctx, func() error { return probeMount(m.FS) })
}

// sharedProbe has at most one call to the mount under way, so that calls do not pile up in a stall.
type sharedProbe struct {
	mu      sync.Mutex
	running *probing // nil = none
}

// probing is a call of a sharedProbe. err and slow are set before done is closed.
type probing struct {
	done chan struct{}
	err  error
	slow bool // a caller that joins near its end must not take the mount for quicker than its own
}

// run starts call, or joins the one that is under way. Its errors are those of MountProbe.Probe.
func (s *sharedProbe) run(ctx context.Context, call func() error) error {
	s.mu.Lock()
	p := s.running
	if p == nil {
		p = &probing{done: make(chan struct{})}
		s.running = p
		go func() {
			began := time.Now()
			p.err = call()
			p.slow = time.Since(began) > checkEvery
			s.mu.Lock()
			s.running = nil
			s.mu.Unlock()
			close(p.done)
		}()
	}
	s.mu.Unlock()
	select {
	case <-p.done:
		if p.err != nil {
			return fault.Wrap(fault.Unavailable, p.err, "the mount fails")
		}
		if p.slow {
			return fault.New(fault.Unavailable, "the mount is slow")
		}
		return nil
	case <-ctx.Done():
		return fault.New(fault.Unavailable, "the mount does not answer")
	}
}
