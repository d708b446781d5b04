package removal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/base/pause"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/ops/loss"
)

// Options configures [Server]. FS, Topology and Server are required.
type Options struct {
	FS       fsbackend.FS
	Topology *discovery.Topology
	Server   cluster.ServiceID

	// AcceptLoss removes the server although names refer to objects that cannot be read, if there
	// are at most MaxLoss of them.
	AcceptLoss bool
	MaxLoss    int64
	Workers    int // how many objects are copied at the same time; 0 means 16

	// WritesFor is how long running writes may go on after all other objects were moved. Then they
	// fail, and clients repeat them. 0 means 1 hour, and a negative value means no wait.
	WritesFor time.Duration
	// Notice is the time that gateways get to learn that the server is leaving. Until then guards
	// are not refused, because an upload fails if its guard is refused. 0 means 10 s, and a
	// negative value means no wait.
	Notice time.Duration
	// LostAfter is how long a server must be silent before AcceptLoss gives up all its objects. An
	// agent may be restarting the server meanwhile. 0 means 5 minutes, and a negative value means
	// no wait.
	LostAfter time.Duration
	Pause     time.Duration // the time between two passes; 0 means 5 s
	// Report is called every Pause, by another goroutine.
	Report func(Progress)
}

// Progress says what a removal has done, and what is left.
type Progress struct {
	Moved int64 `json:"moved"` // objects that this call has moved
	Bytes int64 `json:"bytes"` // the size of the moved objects
	// Left counts the objects that the name servers have listed, but that the current pass has not
	// examined yet.
	Left int64 `json:"left"`
	// Lost counts the objects that a name refers to, and that the last pass has found damaged or
	// missing.
	Lost     int64     `json:"lost"`
	Examples []Damaged `json:"damaged,omitempty"`
	Waiting  string    `json:"waiting,omitempty"` // what the removal is waiting for
}

// Damaged is an object that has a name, but cannot be moved because it is damaged or missing.
type Damaged struct {
	cluster.LinkHolder //nolint:staticcheck // a cluster.Referrer; the name of the field is released

	Error string
}

// Server moves all objects of an object server to others, and removes the server from the
// descriptor of its volume. It returns when that is done. Call it again after an error.
//
// It returns fault.Precondition when objects are damaged or missing, unless AcceptLoss is set, and
// fault.Stale when somebody has cancelled the removal.
func Server(ctx context.Context, o Options) (Progress, error) {
	o.Workers = cmp.Or(o.Workers, defaultWorkers)
	o.WritesFor = cmp.Or(o.WritesFor, time.Hour)
	o.Notice = cmp.Or(o.Notice, 10*time.Second)
	o.LostAfter = cmp.Or(o.LostAfter, 5*time.Minute)
	o.Pause = cmp.Or(o.Pause, 5*time.Second)
	if o.Report == nil {
		o.Report = func(Progress) {}
	}

	// If the descriptor lacks the server, an earlier call may have been interrupted just before its
	// end.
	if err := o.Topology.Refresh(); err != nil {
		return Progress{}, err
	}
	if v := o.Topology.Volume(); !slices.Contains(v.Objects(), o.Server) {
		return Progress{}, o.confirmLeft(ctx)
	}

	// Mark the server as leaving, so that it gets no new objects.
	class, err := Mark(o.FS, o.Topology.Volume().ID, o.Server)
	if err != nil {
		return Progress{}, err
	}
	if err := o.Topology.Refresh(); err != nil {
		return Progress{}, err
	}
	m := &mover{topology: o.Topology, server: o.Server, place: placeIn(o.Topology, class, o.Server), workers: o.Workers}
	stop := pause.Every(o.Pause, func() { o.Report(m.progress()) })
	defer stop()

	// If the server does not answer, all its objects count as lost. Without AcceptLoss the removal
	// then fails, after one pass that counts the objects for the error message.
	if err := o.reach(ctx); err != nil {
		m.lost = true
		if !o.AcceptLoss {
			if _, perr := m.pass(ctx); perr != nil {
				return m.progress(), errors.Join(err, perr)
			}
			return m.progress(), fault.Wrap(fault.Unavailable, err,
				"object server %s does not answer, so its %d objects cannot be moved. Start it. If its files are lost "+
					"for ever, remove it with --accept-loss", o.Server, m.progress().Lost)
		}
	}
	err = o.run(ctx, m)
	return m.progress(), err
}

// reach returns nil if the server answers.
func (o *Options) reach(ctx context.Context) error {
	s, err := o.Topology.ObjectServer(o.Server)
	if err == nil {
		_, err = s.StatObject(ctx, cluster.ObjectID{1})
	}
	// No object has this id. NotFound and Corrupt show that the server has looked for one, so the
	// server answers.
	if kind := fault.KindOf(err); kind == fault.NotFound || kind == fault.Corrupt {
		return nil
	}
	return err
}

// run makes passes over the server's objects until the server is removed from the descriptor.
func (o *Options) run(ctx context.Context, m *mover) error {
	proven := proof{o: o} // how far it is proved that nothing refers to the server
	begun := time.Now()
	movedBefore := int64(0)
	backoff := worker.Backoff{First: o.Pause, Max: 6 * o.Pause}
	fruitless := 0 // passes in a row that have moved nothing
	for {
		if err := o.checkLeaving(); err != nil {
			return err
		}
		// m.lost says that the server was gone. If it has come back, the proof begins anew.
		if m.lost && o.reach(ctx) == nil {
			m.lost = false
			proven = proof{o: o}
		}
		// "busy" is the number of objects that the pass could not move yet.
		busy, err := m.pass(ctx)
		if err != nil && !isTransient(err) {
			return err
		}

		// Finish the removal, or say what it is waiting for.
		var waiting string
		lost := m.progress().Lost
		tolerated := int64(0)
		if o.AcceptLoss {
			tolerated = o.MaxLoss
		}
		switch {
		case err != nil:
			waiting = err.Error()
		case busy > 0:
			waiting = fmt.Sprintf("%d objects could not be moved yet: %v", busy, m.lastErr)
		case lost > tolerated:
			return fault.New(fault.Precondition, "%d objects of server %s have a name, but their bytes are damaged or "+
				"missing. Replace them, or give them up with --accept-loss %[1]d", lost, o.Server)
		case m.lost && time.Since(begun) < o.LostAfter:
			waiting = fmt.Sprintf("the server does not answer: waiting %s, in case it returns", o.LostAfter)
		case time.Since(begun) < o.Notice:
			waiting = "gateways must notice that the server is leaving"
		default:
			// Nothing is left to move. Remove the server if nothing refers to it any more. The last
			// argument of finish says whether names still refer to objects that cannot be read.
			var done bool
			done, waiting, err = proven.finish(ctx, lost > 0 || m.lost)
			if err != nil || done {
				return err
			}
		}
		m.setWaiting(waiting)

		// Back off while nothing moves. The removal is then waiting for others, and passes are
		// expensive.
		if moved := m.progress().Moved; moved > movedBefore {
			movedBefore = moved
			fruitless = 0
		} else {
			fruitless++
		}
		if err := pause.For(ctx, backoff.After(fruitless+1)); err != nil {
			return err
		}
	}
}

// checkLeaving returns an error if somebody has cancelled or finished the removal.
func (o *Options) checkLeaving() error {
	if err := o.Topology.Refresh(); err != nil {
		return err
	}
	v := o.Topology.Volume()
	switch {
	case v.IsLeaving(o.Server):
		return nil
	case slices.Contains(v.Objects(), o.Server):
		return fault.New(fault.Stale, "the removal of object server %s was cancelled", o.Server)
	}
	return fault.New(fault.Exists, "object server %s was removed by another command", o.Server)
}

// isTransient reports whether a later attempt may succeed after err.
func isTransient(err error) bool {
	kind := fault.KindOf(err)
	return kind == fault.Unavailable || kind == fault.Busy || kind == fault.Elsewhere
}

// proof is the state of the check that nothing refers to a leaving object server any more
// (invariant 2 in doc.go).
type proof struct {
	o        *Options
	refusing time.Time // when the name servers began to refuse guards for the server

	// These two fields matter only when unreadable objects are given up: see finish. The field
	// unguarded is the epoch in which no name server had a guard for the server. The field passes
	// is the number of passes since then.
	unguarded cluster.Epoch
	passes    int
}

// finish is called after a pass that has left nothing to move. It tells the name servers to refuse
// guards for the server. If nothing refers to the server, finish removes it from the volume's
// descriptor. Otherwise the result "waiting" says what is left.
//
// lost says that names still refer to objects that cannot be read. Then finish cannot tell whether
// a running write has added another name. So it first cancels all guards, and waits for two more
// passes.
func (p *proof) finish(ctx context.Context, lost bool) (done bool, waiting string, err error) {
	o := p.o
	v := o.Topology.Volume()
	names, err := o.Topology.NameServers()
	if err != nil {
		return false, "", err
	}
	if len(names) != len(v.Names) {
		return false, "the volume is changing", nil
	}

	// Make all name servers refuse new guards for the leaving server. After WritesFor, or if
	// objects are lost, make them end the existing guards too. Each name server answers whether
	// guards or names still use the leaving server.
	if p.refusing.IsZero() {
		p.refusing = time.Now()
	}
	order := cluster.GuardsRefused
	if lost || time.Since(p.refusing) >= o.WritesFor {
		order = cluster.GuardsEnded
	}
	var use cluster.ServerUse
	for i, ns := range names {
		useHere, err := ns.RefuseGuards(ctx, o.Server, v.Epoch, order)
		if errors.Is(err, fault.Stale) || isTransient(err) {
			return false, fmt.Sprintf("name server %s: %v", v.Names[i], err), nil
		}
		if err != nil {
			return false, "", fmt.Errorf("name server %s: %w", v.Names[i], err)
		}
		use |= useHere
	}
	switch {
	case use&cluster.UsedByGuards != 0:
		return false, "running writes must end", nil
	case use&cluster.UsedByLinks != 0 && !lost:
		return false, "the name servers must delete garbage, which takes some minutes, " +
			"or 20 if names have just moved between them", nil
	case lost && p.unguarded != v.Epoch:
		// No guards are left, and p.unguarded records the epoch in which that was found. The two
		// further passes count from here.
		p.unguarded = v.Epoch
		p.passes = 0
	}
	p.passes++
	if lost && p.passes <= 2 {
		return false, "looking for the last new names", nil
	}

	// Record for ostor status that names have lost their objects.
	if lost {
		lossDir := loss.In(o.FS, discovery.VolumeDir(v.ID))
		if err := lossDir.Add(loss.Record{Kind: loss.Incomplete, Service: o.Server}); err != nil {
			return false, "", err
		}
	}

	// Drop the server from the descriptor, unless the volume has changed since the name servers
	// were asked.
	changed := fault.New(fault.Busy, "the volume has changed meanwhile")
	_, err = discovery.ChangeVolume(o.FS, v.ID, func(newest *discovery.Volume) error {
		// ChangeVolume calls this function again if a concurrent change may have overlooked its
		// edit. If the newest descriptor already lacks the server, a higher epoch is no reason to
		// fail, and the server must stay removed.
		if newest.Epoch != v.Epoch && slices.Contains(newest.Objects(), o.Server) {
			return changed
		}
		newest.DropObjects(o.Server)
		return nil
	})
	if errors.Is(err, changed) {
		return false, changed.Error(), nil
	}
	// Record the removal, so that the server's process stops and is not started again.
	if err == nil {
		err = discovery.MarkLeft(o.FS, v.ID, o.Server)
	}
	if err != nil {
		return false, "", err
	}
	return true, "", o.Topology.Refresh()
}

// confirmLeft completes a removal that was interrupted after the server had been dropped from the
// descriptor. It asks all name servers again, because after damage to a descriptor a server can be
// missing although it is in use.
func (o *Options) confirmLeft(ctx context.Context) error {
	v := o.Topology.Volume()
	left, err := discovery.HasLeft(o.FS, v.ID, o.Server)
	if err != nil {
		return err
	}
	if left {
		// The interrupted removal may not have synced its record that the server has left.
		return discovery.MarkLeft(o.FS, v.ID, o.Server)
	}

	// Make all name servers refuse guards for the object server, and learn what still uses that
	// server.
	var use cluster.ServerUse
	err = o.Topology.EachNameServer(func(ns cluster.NameServer) error {
		here, err := ns.RefuseGuards(ctx, o.Server, v.Epoch, cluster.GuardsRefused)
		use |= here
		return err
	})
	if err != nil {
		return err
	}

	hasGuards := use&cluster.UsedByGuards != 0
	isReferenced := use != cluster.Unused
	inUse := hasGuards || (isReferenced && !o.AcceptLoss)
	if isReferenced && !inUse {
		// The administrator accepts a loss, but only of MaxLoss objects. A mover whose server is
		// marked as lost moves nothing, and only counts the objects.
		m := &mover{topology: o.Topology, server: o.Server, workers: o.Workers, lost: true}
		if _, err := m.pass(ctx); err != nil {
			return err
		}
		inUse = m.progress().Lost > o.MaxLoss
	}
	// A server that is in use stays in the volume, so let the name servers accept guards for it
	// again.
	if inUse {
		if err := allowGuards(ctx, o.Topology, o.Server, v.Epoch); err != nil {
			return err
		}
		return fault.New(fault.Precondition,
			"the descriptor of volume %s does not have object server %s, but names refer to it. Is a newer descriptor "+
				"damaged? Look with ostor ctl inspect check", v.ID, o.Server)
	}
	return discovery.MarkLeft(o.FS, v.ID, o.Server)
}

// Mark marks an object server as leaving, and returns its storage class. It returns fault.NotFound
// if the volume does not have the server, and fault.Precondition if it is the last one of its
// class.
func Mark(fsys fsbackend.FS, volume, server cluster.ServiceID) (class uint8, err error) {
	v, err := discovery.LoadVolume(fsys, volume)
	if err != nil {
		return 0, err
	}
	class, err = classOf(&v, server)
	// A server that is marked already needs no new epoch.
	if err != nil || v.IsLeaving(server) {
		return class, err
	}
	_, err = discovery.ChangeVolume(fsys, volume, func(v *discovery.Volume) error {
		// Check again in the newest descriptor.
		if _, err := classOf(v, server); err != nil {
			return err
		}
		v.SetLeaving(server, true)
		return nil
	})
	return class, err
}

// classOf returns the storage class of a server, and an error if no other server can take its
// objects.
func classOf(v *discovery.Volume, server cluster.ServiceID) (uint8, error) {
	class, stay, found := v.ClassOf(server)
	if !found {
		return 0, fault.New(fault.NotFound, "volume %s has no object server %s", v.ID, server)
	}
	if !slices.ContainsFunc(stay, func(id cluster.ServiceID) bool { return id != server }) {
		return 0, fault.New(fault.Precondition,
			"no other object server of storage class %d can take the objects of %s: add one first", class, server)
	}
	return class, nil
}

// Cancel cancels the removal of an object server. The server gets new objects again, and keeps the
// objects that it still has. Call Cancel again after an error.
func Cancel(ctx context.Context, fsys fsbackend.FS, t *discovery.Topology, server cluster.ServiceID) error {
	// Change the descriptor twice. While name servers refuse guards for the server, it must stay
	// marked as leaving, or gateways would use it. So the first change only raises the epoch, which
	// invalidates the proofs of running removals. The second one clears the mark.
	for _, leaving := range [...]bool{true, false} {
		v, err := discovery.ChangeVolume(fsys, t.Volume().ID, func(v *discovery.Volume) error {
			if !slices.Contains(v.Objects(), server) {
				return fault.New(fault.NotFound, "volume %s has no object server %s", v.ID, server)
			}
			if !leaving {
				v.SetLeaving(server, false)
			}
			return nil
		})
		if err != nil {
			return err
		}
		if err := t.Refresh(); err != nil {
			return err
		}
		if err := allowGuards(ctx, t, server, v.Epoch); err != nil {
			return err
		}
	}
	return nil
}

// allowGuards tells all name servers to accept guards for an object server again, so that it can
// get new objects. epoch is that of the descriptor on which the order is based.
func allowGuards(ctx context.Context, t *discovery.Topology, server cluster.ServiceID, epoch cluster.Epoch) error {
	err := t.EachNameServer(func(ns cluster.NameServer) error {
		_, err := ns.RefuseGuards(ctx, server, epoch, cluster.GuardsAllowed)
		return err
	})
	if fault.KindOf(err) == fault.Stale {
		return fault.New(fault.Busy, "somebody else changes the removal of object server %s: try again", server)
	}
	if err != nil {
		return fmt.Errorf("allow new objects on server %s: %w; run the same command again", server, err)
	}
	return nil
}

// progress returns a copy of what the mover has done so far.
func (m *mover) progress() Progress {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.done
	p.Examples = slices.Clone(p.Examples)
	return p
}

// setWaiting records for the progress report what the removal is waiting for.
func (m *mover) setWaiting(what string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.done.Waiting = what
}
