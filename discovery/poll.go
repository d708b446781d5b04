package discovery

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/observe/logkey"
)

// follow makes the polls look at a server.
func (t *Topology) follow(id cluster.ServiceID, r followed) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.followed[id] = r
}

const (
	relaxedPause = 5  // time between two polls with Options.Relaxed, in units of PollEvery
	sweepPolls   = 60 // one poll in so many is a sweep
	maxPings     = 32 // of each poll
)

// pollUntilClose polls the mount and the servers in use.
func (t *Topology) pollUntilClose() {
	p := poller{t: t, changes: NewChanges(t.opts.FS)}
	for pause := int64(1); ; {
		timer := time.NewTimer(time.Duration(pause) * t.opts.PollEvery)
		select {
		case <-t.ctx.Done():
			timer.Stop()
			return
		case <-timer.C:
		}
		last := t.polls.Add(pause) - pause
		t.pollNeighbours()
		moving := p.poll(last)
		pause = 1
		if t.opts.Relaxed && !moving {
			pause = relaxedPause
		}
	}
}

// poller is the state of the goroutine that polls.
//
// A poll reads one small directory, the list of changes. It reads other directories only when the
// list says that they changed. Every sweepPolls polls, and after a gap in the list, it reads them
// all: that is a sweep. It finds changes that are not in the list, and costs one listing each for
// the volume, the settings and all services together.
type poller struct {
	t       *Topology
	changes *Changes
	reads   int // of the list of changes

	volume, settings, services bool // what must be read; stays true after an error
}

// poll reads the mount and polls the servers, as pollServers does. It wakes the watch when either
// does not answer.
func (p *poller) poll(last int64) (moving bool) {
	t, m := p.t, p.t.connectivity.monitor.Load()
	if m == nil {
		p.readMount(new(peerList))
		return t.pollServers(last)
	}
	var holding sync.WaitGroup
	holding.Add(1)
	hangs := time.AfterFunc(checkEvery, func() {
		defer holding.Done()
		m.note(&m.pollFails, true)
		t.holdCalls()
	})
	ok := p.readMount(&m.peers)
	if ok {
		m.peers.update(t.opts.FS, t.view.Load(), m.opts.Host)
	}
	if !hangs.Stop() {
		holding.Wait()
		t.releaseTransfers()
	}
	m.note(&m.pollFails, !ok)
	moving = t.pollServers(last)
	m.note(&m.callsFail, moving)
	return moving
}

// readMount reads the list of changes, and what has changed. It reports whether it got the list.
func (p *poller) readMount(known *peerList) bool {
	t := p.t
	list, missed, err := p.changes.next()
	if err != nil {
		t.log.Warn("cannot read the list of changes; the known servers stay in use", logkey.Error, err)
		return false
	}
	t.noteConnectivity() // before the silence is forgotten
	t.read.Store(t.age())
	p.reads++
	if missed || p.reads%sweepPolls == 0 {
		p.volume = true
		p.settings = true
		p.services = true
		known.sweep(missed || t.Connectivity() == CutOff) // a lost hint must not keep it so
	}
	for _, c := range list {
		switch c.id {
		case t.opts.Volume:
			p.volume = true
		case settingsID:
			p.settings = true
		default:
			t.ownerChanged(c.id, cluster.Generation(c.number))
			known.changed(c.id)
		}
	}
	if p.volume {
		err = t.pollVolume()
		if err != nil {
			t.log.Warn("cannot read the volume descriptor; the known one stays in use", logkey.Error, err)
		}
		p.volume = err != nil
	}
	if p.settings {
		err = t.pollSettings()
		if err != nil {
			t.log.Warn("cannot read the settings; the known ones stay in use", logkey.Error, err)
		}
		p.settings = err != nil
	}
	if p.services {
		err = t.sweepOwners()
		if err != nil {
			t.log.Warn("cannot look for new owners of services; the known ones stay in use", logkey.Error, err)
		}
		p.services = err != nil
	}
	return true
}

// ownerChanged tells a server in use that it has a new owner.
func (t *Topology) ownerChanged(id cluster.ServiceID, g cluster.Generation) {
	t.mu.Lock()
	r := t.followed[id]
	t.mu.Unlock()
	if r != nil {
		r.changed(g)
	}
}

// sweepOwners looks for new owners of all servers in use.
func (t *Topology) sweepOwners() error {
	t.mu.Lock()
	n := len(t.followed)
	t.mu.Unlock()
	if n == 0 {
		return nil
	}
	newest, err := newestServed(t.opts.FS, t.opts.Volume)
	for id, g := range newest {
		t.ownerChanged(id, g)
	}
	return err
}

// pollServers polls the servers in use. last is the time of the poll before this one. It reports
// whether one of them may have a new owner.
func (t *Topology) pollServers(last int64) (moving bool) {
	t.mu.Lock()
	all := maps.Clone(t.followed)
	t.mu.Unlock()
	pings := maxPings
	for id, r := range all { // in random order
		inUse, moves := r.poll(last, &pings)
		moving = moving || moves
		if inUse {
			continue
		}
		t.mu.Lock()
		if r.unused(last) { // else a call has just begun to use it again
			delete(t.followed, id)
		}
		t.mu.Unlock()
	}
	return moving
}

// pollVolume adopts a newer descriptor when there is one.
func (t *Topology) pollVolume() error {
	known := t.Volume()
	names, err := t.opts.FS.List(VolumeDir(known.ID))
	if err != nil {
		return fmt.Errorf("discovery: volume %s: %w", known.ID, withKind(err))
	}
	if slices.Contains(names, removedName) {
		if !t.removed.Swap(true) {
			t.mu.Lock()
			t.replaceLocked(known) // wakes UntilRemoved
			t.mu.Unlock()
		}
		return nil
	}
	epochs, _ := numbers(names, "")
	slices.Sort(epochs)
	if len(epochs) == 0 || epochs[len(epochs)-1] <= uint64(known.Epoch) {
		return nil
	}
	v, err := LoadVolume(t.opts.FS, known.ID)
	if err != nil {
		return err
	}
	if v.Epoch <= known.Epoch { // the newer one is incomplete
		return nil
	}
	t.mu.Lock()
	if v.Epoch <= t.Volume().Epoch { // another goroutine was faster
		t.mu.Unlock()
		return nil
	}
	added := t.replaceLocked(v)
	t.mu.Unlock()
	t.log.Info("volume changed", "epoch", uint64(v.Epoch), logkey.Count, len(v.Names)+len(v.Objects()))
	if added {
		_ = t.sweepOwners() // they may serve already; after an error the next sweep finds them
	}
	return nil
}

// pollSettings adopts newer settings when there are any.
func (t *Topology) pollSettings() error {
	known := t.Settings()
	epochs, err := settingsEpochs(t.opts.FS)
	if err != nil {
		return err
	}
	if len(epochs) == 0 || epochs[len(epochs)-1] <= uint64(known.Epoch) {
		return nil
	}
	s, err := LoadSettings(t.opts.FS)
	if err != nil {
		return err
	}
	if s.Epoch <= known.Epoch { // the newer ones are incomplete
		return nil
	}
	t.set.Store(&s)
	t.log.Info("settings changed", "epoch", uint64(s.Epoch))
	return nil
}
