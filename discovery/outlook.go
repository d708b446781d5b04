package discovery

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"ostor/fsbackend"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/rpc/wire"
)

// Outlook says whether it is worth waiting for a service that does not answer.
type Outlook uint8

// The outlooks.
const (
	// Connected is the usual one: this process will find the service when it is back.
	Connected Outlook = iota
	// Stalled says that the file system stands still, and that no other host would do better.
	// Either it stands still on all hosts, or CephFS waits for a lost client.
	Stalled
	// CutOff says that this host has lost the mount or the network. Others can do better.
	CutOff
)

// String returns the name of the outlook in logs and metrics.
func (o Outlook) String() string {
	switch o {
	case Stalled:
		return "stalled"
	case CutOff:
		return "cut_off"
	}
	return "connected"
}

// Outlook returns the present outlook. It is cheap. Without KeepLookout it is always Connected.
func (t *Topology) Outlook() Outlook { return Outlook(t.lookout.now.Load()) }

// LookoutOptions are the options of KeepLookout. All are required.
type LookoutOptions struct {
	Host cluster.HostID // of this process
	// Dial connects to a server of either type, which should answer wire.OpMount with a MountProbe.
	// An error has the *net.OpError of a TCP connection that could not be made.
	Dial func(ctx context.Context, o Owner) (Witness, error)
	// NoRoute reports that this host has no route to an address of an owner file, or that the
	// interface of the route has no link.
	NoRoute func(address string) bool
}

// Witness is a connection to a server on another host.
type Witness interface {
	wire.Caller
	Close() error
}

// KeepLookout makes t find the outlook until Close. Call it once. While the mount and the servers
// answer, it costs a few reads when a service has moved, and nothing else.
func (t *Topology) KeepLookout(opts LookoutOptions) {
	w := &watch{t: t, opts: opts, wake: make(chan struct{}, 1)}
	if t.lookout.watch.CompareAndSwap(nil, w) {
		t.work.Go(w.run)
	}
}

// lookout is what a Topology has of the outlook.
type lookout struct {
	now   atomic.Uint32
	watch atomic.Pointer[watch] // nil before KeepLookout
}

const (
	lookEvery   = time.Second             // a round of the watch; a read of the mount may take as long
	dialWitness = 1500 * time.Millisecond // long enough to send a lost SYN again
	// At the end of a stall the hosts get their mounts back one after the other.
	afterStall = 15 * time.Second
	// A host lives for so long after a new heartbeat: two of them in the slowest profile.
	livesFor = 20 * time.Second
)

// watch finds the outlook. It sleeps until a poll hangs or fails, or a server does not answer. Then
// it makes a finding in each round, from a look at the mount and from calls to witnesses.
type watch struct {
	t         *Topology
	opts      LookoutOptions
	witnesses witnesses
	session   sharedProbe // asks the metadata server of CephFS

	pollFails, callsFail atomic.Bool
	wake                 chan struct{} // capacity 1

	// Only run uses the rest.
	suspected Outlook   // by the last findings
	rounds    int       // how many of them agree
	stalled   time.Time // when the outlook was last found to be Stalled
	pulses    map[cluster.HostID]pulse
}

// pulse is the last heartbeat of a host that cannot be reached.
type pulse struct {
	seq uint64
	at  time.Time // when it appeared; zero if it was there from the beginning
}

// finding is the result of a round. The zero value says nothing.
type finding struct {
	outlook Outlook
	// rounds is how many findings in a row must agree. Rounds count and not seconds, because a
	// pause of this process spoils only one round, however long it is.
	rounds int
	reason string
}

var (
	allWell     = finding{Connected, 1, ""}
	standsStill = finding{Stalled, 2, "the mount hangs, and no other host does better"}
	isBlocked   = finding{Stalled, 2, "the mount hangs, but CephFS answers: it waits for another client"}
	mountFails  = finding{CutOff, 3, "the mount returns errors"}
	mountHangs  = finding{CutOff, 3, "the mount hangs, but works on another host"}
	nothingLeft = finding{CutOff, 2, "the mount hangs, and no other host can be reached"}
	noRoute     = finding{CutOff, 1, "this host has no link or no route to the others"}
	agentGaveUp = finding{CutOff, 1, "the agent of this host reports that it has lost the network"}
	noneReached = finding{CutOff, 2, "no other host can be reached"}
)

// note sets pollFails or callsFail.
func (w *watch) note(trouble *atomic.Bool, has bool) {
	trouble.Store(has)
	if has {
		pause.Wake(w.wake)
	}
}

func (w *watch) run() {
	for {
		select {
		case <-w.wake:
		case <-w.t.ctx.Done():
			return
		}
		for w.pollFails.Load() || w.callsFail.Load() || w.t.Outlook() != Connected {
			next := time.Now().Add(lookEvery)
			w.look(w.t.ctx)
			if pause.For(w.t.ctx, time.Until(next)) != nil {
				return
			}
		}
		w.rounds = 0
		w.pulses = nil
	}
}

// sight is what a look at the mount has shown.
type sight struct {
	err    error
	signs  map[cluster.HostID]Sign
	report Unreachable // of this host's agent; empty if there is none
}

// look looks at the mount once. That is one round if the mount answers, and else as many as it
// takes.
func (w *watch) look(ctx context.Context) {
	seen := make(chan sight, 1)
	w.t.work.Go(func() { seen <- w.readMount() })
	rounds := time.NewTicker(lookEvery)
	defer rounds.Stop()
	holdsCalls := false
	for {
		select {
		case s := <-seen:
			if holdsCalls {
				w.t.releaseTransfers()
			}
			if s.err != nil {
				w.adopt(mountFails)
			} else {
				w.adopt(w.judgeNetwork(ctx, s))
			}
			return
		case <-rounds.C:
			if len(seen) > 0 { // the mount has answered during the last round
				continue
			}
			w.t.holdCalls()
			holdsCalls = true
			if f := w.judgeHang(ctx); len(seen) == 0 {
				w.adopt(f)
			}
		case <-ctx.Done():
			return
		}
	}
}

func (w *watch) readMount() (s sight) {
	fsys := w.t.opts.FS
	s.err = probeMount(fsys)
	if s.err != nil {
		return s
	}
	s.signs, s.err = Alive(fsys)
	if s.err != nil {
		return s
	}
	if own := s.signs[w.opts.Host]; own.Unreachable != 0 {
		// The agent may just replace its report. An unreadable one has no effect.
		if u, err := ReadUnreachable(fsys, w.opts.Host, own.Unreachable); err == nil && u.Current(own.Seq) {
			s.report = u
		}
	}
	return s
}

// judgeHang finds out whether the mount hangs only here.
func (w *watch) judgeHang(ctx context.Context) finding {
	var hasSession bool
	var asking sync.WaitGroup
	asking.Go(func() { hasSession = w.hasSession(ctx) })
	v := w.visit(ctx, true)
	asking.Wait()
	switch {
	case v.noRoute:
		return noRoute
	case v.best == unreached && v.hosts > 1: // a single silent host may be the one that is lost
		return nothingLeft
	case hasSession:
		// A lost client may block a call here, and not the probe of another host. But the services
		// of a lost host come back no sooner for the gateways there.
		return isBlocked
	case v.best == mountWorks:
		return mountHangs
	case v.best == mountStalls || v.hosts == 0:
		return standsStill
	case v.best == reached: // servers that have ended, or don't know the call
		return finding{}
	case !w.pollFails.Load():
		// The only other host is silent, and only writes hang. They may wait for that host.
		return standsStill
	}
	return nothingLeft
}

// hasSession reports whether the mount is CephFS, and its metadata server answers at once.
func (w *watch) hasSession(ctx context.Context) bool {
	fsys := w.t.opts.FS
	if !fsbackend.OnCephFS(fsys) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, lookEvery)
	defer cancel()
	err := w.session.run(ctx, func() error { return PingMetadataServer(fsys) })
	return err == nil
}

// judgeNetwork finds out whether this host has lost the network, while its mount works. If the
// other hosts have died instead, their services will come here.
func (w *watch) judgeNetwork(ctx context.Context, s sight) finding {
	v := w.visit(ctx, false)
	if len(v.lost) > 0 && (s.report.CutOff || s.report.NoLink) {
		return agentGaveUp
	}
	if v.hosts == 0 || len(v.lost) < v.hosts {
		w.pulses = nil
		return allWell
	}
	if v.noRoute {
		return noRoute
	}
	// Of two hosts with a broken link, the agents choose one.
	if w.living(v.lost, s.signs) >= 2 {
		return noneReached
	}
	return allWell
}

// living returns how many of some hosts have written a heartbeat since they were lost. Without
// agents all count, because nothing would take their services over.
func (w *watch) living(lost []cluster.HostID, signs map[cluster.HostID]Sign) (n int) {
	if len(signs) == 0 {
		return len(lost)
	}
	pulses := make(map[cluster.HostID]pulse, len(lost))
	for _, h := range lost {
		p, known := w.pulses[h]
		if seq := signs[h].Seq; !known {
			p.seq = seq
		} else if seq > p.seq {
			p = pulse{seq, time.Now()}
		}
		pulses[h] = p
		if time.Since(p.at) < livesFor {
			n++
		}
	}
	w.pulses = pulses
	return n
}

// adopt changes the outlook when enough findings agree.
func (w *watch) adopt(f finding) {
	if f.rounds == 0 || w.t.ctx.Err() != nil {
		return
	}
	if f.outlook != w.suspected {
		w.suspected = f.outlook
		w.rounds = 0
	}
	w.rounds++
	if w.rounds < f.rounds {
		return
	}
	if f.outlook == Stalled {
		w.stalled = time.Now()
	}
	if (f == mountHangs || f == nothingLeft) && time.Since(w.stalled) < afterStall {
		return
	}
	if Outlook(w.t.lookout.now.Swap(uint32(f.outlook))) == f.outlook {
		return
	}
	switch f.outlook {
	case Connected:
		w.t.log.Info("this gateway has the mount and the network again")
	case Stalled:
		w.t.log.Warn("the file system stands still", "reason", f.reason)
	case CutOff:
		w.t.log.Error("this gateway is cut off, so its requests do not wait", "reason", f.reason)
	}
}

// testimony is what a call to a witness shows. A higher one says more.
type testimony uint8

const (
	unreached   testimony = iota // no packet came back from its host
	reached                      // nothing is known about its mount
	mountStalls                  // its mount hangs or fails, or it is frozen
	mountWorks
)

// visited is what the calls of a round have shown.
type visited struct {
	hosts   int              // that were called
	lost    []cluster.HostID // those that were not reached
	best    testimony
	noRoute bool // hosts were called, and this host has a route to none of them
}

// visit calls the witnesses, all at the same time.
func (w *watch) visit(ctx context.Context, askMount bool) visited {
	owners := w.witnesses.choose(w.opts.Host)
	said := make([]testimony, len(owners))
	var calls sync.WaitGroup
	for i, o := range owners {
		calls.Go(func() { said[i] = w.ask(ctx, o, askMount) })
	}
	calls.Wait()
	hosts := map[cluster.HostID]testimony{}
	v := visited{noRoute: len(owners) > 0}
	for i, o := range owners {
		hosts[o.Host] = max(hosts[o.Host], said[i])
		v.noRoute = v.noRoute && said[i] == unreached && w.opts.NoRoute(o.Addresses[0])
	}
	for h, t := range hosts {
		v.hosts++
		v.best = max(v.best, t)
		if t == unreached {
			v.lost = append(v.lost, h)
		}
	}
	return v
}

func (w *watch) ask(ctx context.Context, o Owner, askMount bool) testimony {
	dialing, cancel := context.WithTimeout(ctx, dialWitness)
	defer cancel()
	c, err := w.opts.Dial(dialing, o)
	if isUnreached(err) {
		return unreached
	}
	if err != nil && dialing.Err() != nil { // it is frozen, and CephFS makes the others wait for its host
		return mountStalls
	}
	if err != nil {
		return reached
	}
	defer func() { _ = c.Close() }()
	if !askMount {
		return reached
	}
	asking, cancel := context.WithTimeout(ctx, lookEvery)
	defer cancel()
	switch _, err := c.Call(asking, wire.OpMount, nil, nil); {
	case err == nil:
		return mountWorks
	case asking.Err() != nil || fault.KindOf(err) == fault.Unavailable && !NotExecuted(err):
		return mountStalls
	}
	return reached
}

// isUnreached reports whether err says that a host does not answer. The kernel of a host answers
// also for a server that has ended or is frozen.
func isUnreached(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	if !ok || op.Op != "dial" || op.Net != "tcp" {
		return false
	}
	return op.Timeout() || errors.Is(op, syscall.EHOSTUNREACH) || errors.Is(op, syscall.ENETUNREACH) ||
		errors.Is(op, syscall.EHOSTDOWN) || errors.Is(op, syscall.ENETDOWN)
}
