package replica

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/store"
	"ostor/internal/base/invariant"
	"ostor/internal/base/pause"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// Member is one of the two copies of a name server's records. It is safe for concurrent use.
type Member struct {
	opts  Options
	log   *slog.Logger
	terms termFiles
	run   context.Context // ends when Close begins
	stop  context.CancelFunc
	jobs  worker.Group
	work  sync.WaitGroup // questions to the backup

	busy     chan struct{} // lock, capacity 1: see the package comment
	unstored *batch        // the backup has it, but the store here had no room; guarded by busy
	asking   chan struct{} // lock, capacity 1: held while a question to the backup is sent

	stateChanged chan struct{} // wakes capabilityJob; capacity 1

	mu            sync.Mutex
	state         state     // durable
	startingTerm  bool      // the partner does not follow yet
	closed        bool      // no more questions to the backup
	sendingCopy   uint64    // id of the copy that is being sent, so changes go to the partner too; 0 = none
	receivingCopy uint64    // id of the copy that is being received; 0 = none
	lastContact   time.Time // a backup: last message from the primary; a primary: last agreement of the backup
	readable      readable  // a backup: what it may show while its primary is silent
	partnerLeft   time.Time // when the partner said that it stops; zero = it has not, in this role and term
	awaitedSince  time.Time // when awaitDirectory began to wait; zero = it does not
	roleSince     time.Time
	demotions     uint64    // how often this member has stopped answering requests
	confirmed     bool      // a primary: the backup has agreed since this process has this role
	unheard       bool      // the role is from the store, and the partner has not agreed to it yet
	missing       uint64    // a primary that starts: number of changes that only the backup has
	ending        bool      // the end of the term may be on the mount, but is not in state yet
	next          *question // not sent yet; nil = none
	waiting       []*change
	uncopied      error // why the last copy to the partner has failed; nil = it has not
}

// DefaultFailoverTimeout is how long a backup waits for a message from the primary before it takes
// over.
const DefaultFailoverTimeout = 2 * time.Second

// Partner sends a message to the other name server, at most once.
type Partner func(ctx context.Context, m cluster.ReplicaMessage) (cluster.ReplicaReply, error)

// Options of Open.
type Options struct {
	// View and Update are the methods of the name server's store.
	View   func(fn func(*store.Snapshot) error) error
	Update func(ctx context.Context, fn func(*store.Tx) error) error

	Tables []byte // first bytes of the keys of records, ascending
	Prefix []byte // of the keys in the store; nil for the home's own records
	State  []byte // store key of the member's state

	Home    cluster.ServiceID // name server to which the records belong
	Self    cluster.ServiceID
	FS      fsbackend.FS
	Partner Partner // nil: there is no partner, and the home always answers alone
	// Patience is the failover timeout. The other timeouts are multiples or fractions of it.
	// 0 = DefaultFailoverTimeout.
	Patience time.Duration
	Logger   *slog.Logger

	// FreshNames says that the mount is known to show the new names of other hosts at once. Then
	// reads go on while the partner is silent (invariant 6).
	FreshNames bool
}

// Open reads the member's state and starts its background work. The store must stay open until
// Close has returned.
func Open(o Options) (*Member, error) {
	if o.Patience == 0 {
		o.Patience = DefaultFailoverTimeout
	}
	m := &Member{opts: o, terms: termFilesOf(o.FS, o.Home), lastContact: time.Now(), roleSince: time.Now(),
		unheard: true, log: o.Logger.With("part", "replica", "home", o.Home.String()),
		busy: make(chan struct{}, 1), asking: make(chan struct{}, 1), stateChanged: make(chan struct{}, 1)}
	m.run, m.stop = context.WithCancel(context.Background())
	if o.Partner == nil {
		m.state.role = alone
		return m, nil
	}
	if err := m.load(); err != nil {
		m.stop()
		return nil, fault.Wrap(fault.KindOf(err), err, "replica: records of %s", o.Home)
	}
	m.jobs.Start(m.run, m.maintenanceJob())
	m.jobs.Start(m.run, m.termJob())
	if fsbackend.OnCephFS(o.FS) {
		m.jobs.Start(m.run, m.capabilityJob())
	}
	return m, nil
}

// load decides which role this member has after a start.
func (m *Member) load() error {
	var found bool
	err := m.opts.View(func(sn *store.Snapshot) (err error) {
		m.state, found, err = readState(sn, m.opts.State)
		return err
	})
	if err != nil {
		return err
	}
	hadPartner, err := m.terms.exist()
	if err != nil {
		return err
	}
	newest, err := m.terms.newest()
	if err != nil {
		return err
	}
	if m.isHome() && !hadPartner && (!found || m.state.role == restored) {
		return m.setState(state{role: alone}) // the first start with a partner
	}
	if !found {
		if m.isHome() {
			m.log.Warn("no bucket and user records here, the partner should have them")
		}
		return nil
	}
	if newest > m.state.term && m.state.role != none { // invariant 4
		m.log.Warn("the bucket and user records here are out of date", "term", m.state.term, "newest", newest)
		m.state.role = none
		if m.isHome() {
			m.state.role = restored
		}
	}
	return nil
}

func (m *Member) isHome() bool { return m.opts.Self == m.opts.Home }

// Close stops the background work and waits for it. Requests that are still running may fail.
func (m *Member) Close() {
	m.mu.Lock()
	m.closed = true
	m.mu.Unlock()
	m.stop()
	m.jobs.Stop()
	m.work.Wait()
}

// Jobs describes the background jobs.
func (m *Member) Jobs() []worker.Status { return m.jobs.Status() }

// jobName tells the jobs of the two members on a name server apart.
func (m *Member) jobName(what string) string {
	if m.isHome() {
		return "records-" + what
	}
	return "partner-records-" + what
}

// setState makes a state durable. Then the member acts on it.
func (m *Member) setState(s state) error {
	err := m.opts.Update(context.WithoutCancel(m.run), func(tx *store.Tx) error {
		tx.Frees()
		tx.Put(m.opts.State, s.encode())
		return nil
	})
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.state.role.answers() && !s.role.answers() {
		m.demotions++
	}
	if s.role != m.state.role {
		m.roleSince = time.Now()
		level := slog.LevelInfo
		if s.term <= 1 {
			level = slog.LevelDebug // a new volume
		}
		m.log.Log(m.run, level, "role changed", "role", s.role.String(), "before", m.state.role.String(),
			"term", s.term)
	}
	m.state = s
	m.lastContact = time.Now()
	m.partnerLeft = time.Time{}
	m.missing = 0
	m.ending = false
	m.unheard = false
	pause.Wake(m.stateChanged)
	return nil
}

// checkLease returns an error unless this process owns the name server. It waits while the lease
// has no renewal, as it does when the mount hangs.
func (m *Member) checkLease() error {
	return m.opts.View(func(*store.Snapshot) error { return nil })
}

func (m *Member) currentState() state {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state
}

// Copies returns how many name servers have the records now, as far as this one knows: 1 or 2.
func (m *Member) Copies() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.unheard: // the partner may be gone, or may have continued alone
	case m.startingTerm: // the partner may not use its copy yet
	case m.state.role == primary, m.state.role == backup:
		return 2
	}
	return 1
}

// errElsewhere is the error for requests to a member that does not answer them.
func (m *Member) errElsewhere() error {
	return fault.New(fault.Elsewhere, "replica: the partner answers requests for the records of %s", m.opts.Home)
}

// View calls fn with the records as they are at some moment during the call, and returns its error.
// It returns fault.Elsewhere when the partner answers requests.
func (m *Member) View(ctx context.Context, fn func(View) error) error {
	m.continueAlone()
	before, answers := m.demotionCount()
	if !answers {
		return m.viewAsBackup(fn)
	}
	return m.opts.View(func(sn *store.Snapshot) error {
		err := fn(m.viewOf(sn))
		if e := m.confirmRead(ctx); e != nil { // invariant 2: after the read
			return e
		}
		// The partner may have answered requests, and changed records, since the read.
		if now, _ := m.demotionCount(); now != before {
			return m.errElsewhere()
		}
		return err
	})
}

// demotionCount returns how often this member has stopped answering requests, and whether it
// answers now.
func (m *Member) demotionCount() (n uint64, answers bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.demotions, m.state.role.answers()
}

// Update calls fn and makes its changes durable, all of them or none. No other change runs at the
// same time. When fn returns an error, nothing changes, and Update returns that error. Update
// returns fault.Elsewhere when the partner answers requests, or while a lost host keeps the term
// from ending. After fault.Unavailable the result is unknown.
//
// Changes that arrive while others are written are written together.
func (m *Member) Update(ctx context.Context, fn func(Editor) error) error {
	if m.opts.Partner == nil {
		return m.opts.Update(ctx, func(tx *store.Tx) error { return fn(tx) })
	}
	if m.isBlocked() {
		return m.errElsewhere()
	}
	m.continueAlone()
	c := &change{fn: fn}
	m.mu.Lock()
	m.waiting = append(m.waiting, c)
	m.mu.Unlock()
	m.busy <- struct{}{}
	defer func() { <-m.busy }()
	for !c.done {
		m.writeBatchLocked()
	}
	return c.err
}

// change is one call of Update.
type change struct {
	fn   func(Editor) error
	err  error
	done bool
}

// batch has the changes of one or more calls of Update.
type batch struct {
	changes
	seq, nonce uint64
}

// maxBatchBytes is the size from which no more calls are added to a batch.
const maxBatchBytes = 1 << 20

// writeBatchLocked writes at least one of the waiting changes. busy is held.
func (m *Member) writeBatchLocked() {
	m.mu.Lock()
	all := m.waiting
	m.waiting = nil
	m.mu.Unlock()
	b := &batch{nonce: rand.Uint64()}
	n := 0 // calls in the batch
	err := m.storeUnstoredLocked()
	if err == nil {
		// Records change only under busy, so this is their newest state.
		err = m.opts.View(func(sn *store.Snapshot) error {
			for ; n < len(all) && b.size < maxBatchBytes; n++ {
				d := &draft{view: m.viewOf(sn), before: &b.changes}
				all[n].err = all[n].fn(d)
				if all[n].err == nil {
					b.add(d.own.list)
				}
			}
			return nil
		})
	}
	if err == nil {
		err = m.commitLocked(b)
	}
	if err != nil {
		n = len(all)
	}
	for _, c := range all[:n] {
		c.done = true
		if err != nil {
			c.err = err
		}
	}
	m.mu.Lock()
	m.waiting = append(all[n:len(all):len(all)], m.waiting...)
	m.mu.Unlock()
}

// commitLocked makes a batch durable, first at the backup and then here. For an empty batch it only
// makes sure that this member answers requests.
func (m *Member) commitLocked(b *batch) error {
	if len(b.list) == 0 {
		return m.confirmLocked()
	}
	if err := m.replicateLocked(b); err != nil {
		return err
	}
	return m.storeLocked(b)
}

// storeLocked makes a batch durable here.
func (m *Member) storeLocked(b *batch) error {
	s := m.currentState()
	invariant.Assert(s.role.answers(), "a %s makes a change", s.role)
	inTerm := s.role == primary
	if inTerm {
		invariant.Assert(b.seq == s.seq+1, "change %d after %d", b.seq, s.seq)
		s.seq = b.seq
		s.nonce = b.nonce
	}
	err := m.opts.Update(context.WithoutCancel(m.run), func(tx *store.Tx) error {
		m.put(tx, b.list)
		if inTerm {
			tx.Frees() // the backup has taken the change, so a full disk must not refuse it here
			tx.Put(m.opts.State, s.encode())
		}
		return nil
	})
	if !inTerm {
		return err
	}
	if err != nil {
		m.unstored = b
		return fault.Wrap(fault.Unavailable, err, "replica: only the backup has the change")
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.state = s
	if m.opts.FreshNames && !m.closed {
		m.nextQuestionLocked() // it tells the backup that the change is stored here too (invariant 6)
	}
	return nil
}

// storeUnstoredLocked makes the last change durable here if only the backup has it.
func (m *Member) storeUnstoredLocked() error {
	s := m.currentState()
	b := m.unstored
	m.unstored = nil
	if b == nil || s.role != primary || b.seq != s.seq+1 {
		// If the term has ended, the change is dropped. Its caller knows that the result is
		// unknown.
		return nil
	}
	return m.storeLocked(b)
}

// put adds entries to a transaction.
func (m *Member) put(tx *store.Tx, entries []cluster.ReplicaEntry) {
	for _, e := range entries {
		key := join(m.opts.Prefix, e.Key)
		if e.Value == nil {
			tx.Delete(key)
		} else {
			tx.Put(key, e.Value)
		}
	}
}

// steadyFor is how long a role must last before the home takes over again or reports a loss, in
// units of Patience.
const steadyFor = 4

// lookEvery is how often members look for an end of their term on the mount, in units of Patience.
const lookEvery = 30

// maintenanceJob does the regular work of the role.
func (m *Member) maintenanceJob() worker.Job {
	step := m.opts.Patience / 4
	last := time.Now()
	var c copier
	return worker.Job{Name: m.jobName("sync"), First: untilMultiple(last, step), Report: m.report,
		Run: func(context.Context) (time.Duration, error) {
			if err := m.checkLease(); err != nil {
				return step, m.logFailure(err)
			}
			now := time.Now()
			if gap := now.Sub(last); gap > 2*step {
				m.excuseSilence(gap-step, now)
			}
			last = now
			err := m.logFailure(m.maintainOnce(&c, now))
			return untilMultiple(now, step) - time.Since(now), err
		}}
}

// excuseSilence keeps a pause of this member from counting as a silence of its partner. A frozen
// process could not hear the partner. And if the mount has stalled, it has probably stalled for the
// partner too.
func (m *Member) excuseSilence(gap time.Duration, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.lastContact = m.lastContact.Add(min(gap, now.Sub(m.lastContact)))
}

// report tells whether the records lack their second copy.
func (m *Member) report() (r worker.Report) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.state.role == alone && m.uncopied != nil {
		r.Trouble = fmt.Errorf("buckets and users have no second copy: %w", m.uncopied)
	}
	return r
}

// logFailure logs and returns an error of the regular work, which is repeated. A change of roles is
// no failure.
func (m *Member) logFailure(err error) error {
	if err == nil || m.run.Err() != nil || fault.KindOf(err) == fault.Elsewhere {
		return nil //nolint:nilerr // neither a stop nor a change of roles is a failure
	}
	m.log.Debug("will try again", logkey.Error, err)
	return err
}

// untilMultiple returns the time from now to the next multiple of step on the system clock. All
// members use the same moments. So a name server wakes up once for its own two members and for the
// message of its partner. The wake-ups cost far more than the work. If the clock is set back, the
// result is still at most step.
func untilMultiple(now time.Time, step time.Duration) time.Duration {
	return step - time.Duration(now.UnixNano()%int64(step))
}

// maintainOnce does the step that is due now, if there is one.
func (m *Member) maintainOnce(c *copier, now time.Time) error {
	m.mu.Lock()
	s, silence, confirmed, ending := m.state, now.Sub(m.lastContact), m.confirmed, m.ending
	steady := now.Sub(m.roleSince) > steadyFor*m.opts.Patience && !m.partnerIsAwayLocked()
	m.mu.Unlock()
	switch {
	case s.role == alone:
		return c.copyIfDue(m, now)
	case s.role == primary && steady && confirmed && !m.isHome(): // both members have the same records
		return m.handBack(s.term)
	case s.role == primary && silence >= m.opts.Patience/4:
		return m.confirm(m.run)
	case s.role == backup && (ending || silence > m.opts.Patience):
		m.log.Warn("no message from the primary, taking over", "term", s.term)
		return m.endTerm(s.term)
	case s.role == restored:
		return m.useRestored()
	case s.role == none && steady && m.isHome():
		return m.reportLoss()
	}
	return nil
}

// termJob looks on the mount for an end of the term. A former process of this member can make one
// at any time: when it has lost the name server to this process, but does not know that yet. The
// partner could not take over then. This is no part of maintenanceJob, because a slow mount must
// not delay the messages to the partner.
func (m *Member) termJob() worker.Job {
	return worker.Job{Name: m.jobName("term"), First: m.opts.Patience,
		Run: func(context.Context) (time.Duration, error) {
			looked, err := m.lookForEnd()
			if looked {
				return lookEvery * m.opts.Patience, m.logFailure(err)
			}
			return m.opts.Patience, m.logFailure(err)
		}}
}

// lookForEnd ends the term here if it has an end on the mount. It reports whether it could look.
func (m *Member) lookForEnd() (looked bool, err error) {
	m.mu.Lock()
	s := m.state
	follows := m.state.role == backup || m.state.role == primary && m.confirmed
	m.mu.Unlock()
	if !follows {
		return false, nil
	}
	ended, err := m.terms.ended(s.term)
	if err != nil || !ended {
		return err == nil, err
	}
	return true, m.endTerm(s.term)
}
