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

// follow adds a server to those that each poll checks.
func (t *Topology) follow(id cluster.ServiceID, r followed) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.followed[id] = r
}

const (
	relaxedPause = 5 // time between two polls with Options.Relaxed, in units of PollEvery
	// Once in this many polls, the poller also looks for changes that are missing from the list of
	// changes.
	sweepPolls = 60
	maxPings   = 32 // one poll pings at most this many servers
)

// pollUntilClose polls the mount and the servers in use.
func (t *Topology) pollUntilClose() {
	p := poller{t: t, changes: NewChanges(t.opts.FS)}
	// pause is the time until the next poll, in units of PollEvery.
	for pause := int64(1); ; {
		timer := time.NewTimer(time.Duration(pause) * t.opts.PollEvery)
		select {
		case <-t.ctx.Done():
			timer.Stop()
			return
		case <-timer.C:
		}
		previous := t.polls.Add(pause) - pause // the time of the previous poll
		t.pollNeighbours()
		moving := p.poll(previous)
		pause = 1
		if t.opts.Relaxed && !moving {
			pause = relaxedPause
		}
	}
}

// poller is the state of the goroutine that polls.
//
// A poll reads one small directory, the list of changes. It reads other directories only when the
// list says that they have changed. Every sweepPolls polls, and after a gap in the list, the poller
// reads all of them. This is called a sweep. A sweep finds the changes that are missing from the
// list, and costs three listings: the volume, the settings, and the generations of all services.
type poller struct {
	t       *Topology
	changes *Changes
	reads   int // how often the list of changes was read

	// These flags say what must be read again. Each stays true until that read has succeeded.
	volume, settings, services bool
}

// poll reads the mount, and then polls the servers in use. If the mount or a server does not
// answer, poll wakes the connectivity monitor. The parameter "last" is the time of the previous
// poll, as in Topology.polls. moving reports that a server may have a new owner.
func (p *poller) poll(last int64) (moving bool) {
	t := p.t
	m := t.connectivity.monitor.Load()
	if m == nil {
		// Without a monitor, nobody needs the list of peers.
		p.readMount(new(peerList))
		return t.pollServers(last)
	}

	// If the read hangs, a timer tells the monitor, and marks the running calls as held.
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
		// The poll was slow, so the timer has fired. Wait until its function has marked the calls
		// at all gates as held. Then end that state for the uploads and downloads.
		holding.Wait()
		t.releaseTransfers()
	}
	m.note(&m.pollFails, !ok)
	moving = t.pollServers(last)
	m.note(&m.callsFail, moving)
	return moving
}

// readMount reads the list of changes, and then the files that have changed. It tells the peerList
// which services have new owners. It reports whether it could read the list.
func (p *poller) readMount(peers *peerList) bool {
	t := p.t
	list, missed, err := p.changes.next()
	if err != nil {
		t.log.Warn("cannot read the list of changes; the known servers stay in use", logkey.Error, err)
		return false
	}
	// noteConnectivity must see the old time of the last read, to notice a stall.
	t.noteConnectivity()
	t.lastRead.Store(t.age())
	p.reads++

	// From time to time, and whenever entries of the list of changes were missed, read everything.
	// The three flags say that the descriptor, the settings and the owners of services must be
	// read.
	if missed || p.reads%sweepPolls == 0 {
		p.volume = true
		p.settings = true
		p.services = true
		// A host that counts as cut off reads the owner files of all peers again. The list of
		// changes may lack the move of a peer, and the stale address would keep the host cut off
		// for ever.
		peers.sweep(missed || t.Connectivity() == CutOff)
	}
	for _, c := range list {
		switch c.id {
		case t.opts.Volume:
			p.volume = true
		case settingsID:
			p.settings = true
		default:
			t.ownerChanged(c.id, cluster.Generation(c.number))
			peers.changed(c.id)
		}
	}

	// Read what has changed. After an error its flag stays set, so the next poll tries again.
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

// ownerChanged records that generation g now owns a service, so that this process connects to the
// new owner. It does nothing if this process does not use the service.
func (t *Topology) ownerChanged(id cluster.ServiceID, g cluster.Generation) {
	t.mu.Lock()
	r := t.followed[id]
	t.mu.Unlock()
	if r != nil {
		r.changed(g)
	}
}

// sweepOwners looks for new owners of all servers in use, without relying on the list of changes.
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

// pollServers polls the servers in use. The parameter "last" is the time of the previous poll, in
// the units of Topology.polls. pollServers reports whether any server may have a new owner.
func (t *Topology) pollServers(last int64) (moving bool) {
	t.mu.Lock()
	all := maps.Clone(t.followed)
	t.mu.Unlock()
	pings := maxPings        // how many servers this poll may still ping
	for id, r := range all { // the random order of a map shares the limited pings fairly
		inUse, moves := r.poll(last, &pings)
		moving = moving || moves
		if inUse {
			continue
		}
		t.mu.Lock()
		// Check again under the lock, because a call may just have begun to use the server.
		if r.unused(last) {
			delete(t.followed, id)
		}
		t.mu.Unlock()
	}
	return moving
}

// pollVolume adopts a newer descriptor of the volume when there is one. It also notices that the
// volume was removed.
func (t *Topology) pollVolume() error {
	known := t.Volume()
	names, err := t.opts.FS.List(VolumeDir(known.ID))
	if err != nil {
		return fmt.Errorf("discovery: volume %s: %w", known.ID, withKind(err))
	}
	if slices.Contains(names, removedName) {
		if !t.removed.Swap(true) {
			t.mu.Lock()
			// Replacing the view wakes the goroutines of UntilRemoved, which cancel their contexts.
			t.replaceLocked(known)
			t.mu.Unlock()
		}
		return nil
	}
	// The names of the descriptors are their epochs. Load nothing unless one is newer than the
	// known.
	const noSuffix = ""
	epochs, _ := numbers(names, noSuffix)
	slices.Sort(epochs)
	if len(epochs) == 0 || epochs[len(epochs)-1] <= uint64(known.Epoch) {
		return nil
	}
	v, err := LoadVolume(t.opts.FS, known.ID)
	if err != nil {
		return err
	}
	if v.Epoch <= known.Epoch { // the newer descriptor is incomplete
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
		// The new object servers may be serving already, so look for their owners now. After an
		// error, a later poll finds them.
		_ = t.sweepOwners()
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
	if s.Epoch <= known.Epoch { // the newer settings file is incomplete
		return nil
	}
	t.settings.Store(&s)
	t.log.Info("settings changed", "epoch", uint64(s.Epoch))
	return nil
}
