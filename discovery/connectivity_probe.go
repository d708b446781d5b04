package discovery

import (
	"context"
	"sync"
	"time"

	"ostor/fsbackend"
	"ostor/internal/fault"
)

// probeFile exists for a moment while a process probes the mount. Readers of aliveDir ignore it.
const probeFile = aliveDir + "/probe"

// probeMount returns when the mount has answered. A listing is not enough, because CephFS answers
// listings from its cache while the metadata server is unreachable. So probeMount also creates and
// removes a file. All hosts do that in the same directory, so that a dead host's CephFS capability
// on the directory delays them all alike.
//
// A write that fails counts as an answer too, because the disk may only be full.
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
// Concurrent calls share one goroutine, which ends when the mount answers.
func (m *MountProbe) Probe(ctx context.Context) error {
	return m.shared.run(ctx, func() error { return probeMount(m.FS) })
}

// sharedProbe lets concurrent callers share one call to the mount, so that calls do not pile up
// during a stall.
type sharedProbe struct {
	mu      sync.Mutex
	running *probing // nil if no call is running
}

// probing is one call that a sharedProbe makes. err and slow are set before done is closed.
type probing struct {
	done chan struct{}
	err  error
	// slow says that the whole call took longer than checkEvery. Without this flag, a gateway whose
	// question arrives near the end of the call would get a quick answer, and conclude that this
	// mount is faster than its own.
	slow bool
}

// run starts call, or waits for the call that is already running. It returns the same errors as
// MountProbe.Probe.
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
