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
	work  sync.WaitGroup // counts the goroutines that ask whether the backup still follows

	// busy is a lock of capacity 1. It is held while a change, a page of a copy or a new role is
	// written.
	busy chan struct{}
	// unstored is a change that the backup has, but that could not be stored here. It is guarded by
	// busy.
	unstored *batch
	// asking is a lock of capacity 1. It is held while the backup is asked whether it still
	// follows.
	asking chan struct{}

	stateChanged chan struct{} // wakes capabilityJob; capacity 1

	mu     sync.Mutex
	state  state // the member's state, as it is in the store
	closed bool  // Close has begun, so this member stops asking whether its backup still follows

	roleSince time.Time // when this member got its role
	demotions uint64    // how often this member has stopped answering requests

	// unheard is set while this member knows its role only from its store, and the partner has not
	// agreed to that role yet.
	unheard bool
	// confirmed is set in a primary once its backup has agreed to follow this process in this role.
	confirmed bool
	// missing is the number of changes that a starting primary lacks and its backup has.
	missing uint64

	startingTerm bool // this member has begun a term, and the partner does not follow yet
	// The field "ending" says that this member has tried to create the file that ends the term, and
	// has not stored the result yet. So the file may exist.
	ending bool

	// lastContact is when a backup has last heard from the primary, or when a primary has last got
	// its backup's agreement.
	lastContact time.Time
	// partnerLeft is when the partner announced its stop. It is zero if the partner has not done so
	// since the last change of role or term.
	partnerLeft time.Time
	// awaitedSince is when this member began to wait for a lost host in awaitDirectory. It is zero
	// while the member does not wait there.
	awaitedSince time.Time

	sendingCopy   uint64 // id of the copy that is being sent, or 0; changes go to the partner meanwhile
	receivingCopy uint64 // id of the copy that is being received, or 0
	copyErr       error  // the error of the last copy to the partner, or nil

	readable readable // what a backup may show to readers while its primary does not answer
	// The next message that will ask the backup whether it still follows this primary. It is nil if
	// no such message waits to be sent.
	next    *question
	waiting []*change // the calls of Update that wait for a batch
}

// DefaultFailoverTimeout is how long a backup waits for a message from the primary before it takes
// over.
const DefaultFailoverTimeout = 2 * time.Second

// Partner sends a message to the other name server. It does not retry.
type Partner func(ctx context.Context, m cluster.ReplicaMessage) (cluster.ReplicaReply, error)

// Options of Open.
type Options struct {
	// View and Update are the methods of the name server's store.
	View   func(fn func(*store.Snapshot) error) error
	Update func(ctx context.Context, fn func(*store.Tx) error) error

	Tables []byte // the first bytes that the keys of records can have, in ascending order
	// Prefix is put before each key in the store. It is nil for the name server's own records.
	Prefix []byte
	State  []byte // store key of the member's state

	Home    cluster.ServiceID // name server to which the records belong
	Self    cluster.ServiceID // name server on which this member runs
	FS      fsbackend.FS
	Partner Partner // nil: there is no partner, and this member always answers alone
	// Patience is the failover timeout. The other timeouts are multiples or fractions of it.
	// 0 = DefaultFailoverTimeout.
	Patience time.Duration
	Logger   *slog.Logger

	// FreshNames says that the mount is known to show at once the files that other hosts create.
	// Only then can reads go on while the partner is silent (invariant 6 in doc.go).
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

	// The files on the mount show whether there ever was a partner, and which term was the last.
	hadPartner, err := m.terms.exist()
	if err != nil {
		return err
	}
	newest, err := m.terms.newest()
	if err != nil {
		return err
	}
	firstStartWithPartner := m.isHome() && !hadPartner
	if firstStartWithPartner && (!found || m.state.role == restored) {
		return m.setState(state{role: alone}) // no other copy can exist yet
	}
	// Without a stored state, the role stays "none" until the partner has sent a copy.
	if !found {
		if m.isHome() {
			m.log.Warn("no bucket and user records here, the partner should have them")
		}
		return nil
	}
	// If the mount has a later term, this member's files are an old copy, and must not be used.
	// Only the name server to which the records belong keeps them, as a last resort.
	if newest > m.state.term && m.state.role != none {
		m.log.Warn("the bucket and user records here are out of date", "term", m.state.term, "newest", newest)
		m.state.role = none
		if m.isHome() {
			m.state.role = restored
		}
	}
	return nil
}

// isHome reports whether this member runs on the name server to which the records belong.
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

// jobName returns the name of a job. The two members on one name server get different names.
func (m *Member) jobName(what string) string {
	if m.isHome() {
		return "records-" + what
	}
	return "partner-records-" + what
}

// setState makes a state durable, and only then makes it this member's current state.
func (m *Member) setState(s state) error {
	err := m.opts.Update(context.WithoutCancel(m.run), func(tx *store.Tx) error {
		// Let the engine accept this batch even if the file system is full.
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
			level = slog.LevelDebug // the first roles in a new volume are not worth a message
		}
		m.log.Log(m.run, level, "role changed", "role", s.role.String(), "before", m.state.role.String(),
			"term", s.term)
	}

	// What was known about the partner under the old state does not apply to the new one.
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
// has no renewal, as when the mount hangs. Every view of the store makes this check, so checkLease
// opens an empty one.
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
	// There are two copies only during a term that both members are known to have entered.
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
	m.endTermIfPartnerLeft()
	before, answers := m.demotionCount() // how often this member had lost its role before the read
	if !answers {
		return m.viewAsBackup(fn)
	}
	return m.opts.View(func(sn *store.Snapshot) error {
		err := fn(m.viewOf(sn))
		// Confirm the role only after the read. The confirmation then proves that the records were
		// current when they were read (invariant 2 in doc.go).
		if e := m.confirmRead(ctx); e != nil {
			return e
		}
		// If this member was demoted since the read, the partner may have changed records, even if
		// this member answers again now.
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
// same time. If fn returns an error, nothing changes, and Update returns that error. Update returns
// fault.Elsewhere if the partner answers requests, or while the term cannot end because of a lost
// host. After fault.Unavailable the result is unknown.
//
// Calls that arrive while another batch is being written are written together, in the next batch.
func (m *Member) Update(ctx context.Context, fn func(Editor) error) error {
	if m.opts.Partner == nil {
		return m.opts.Update(ctx, func(tx *store.Tx) error { return fn(tx) })
	}
	if m.isBlocked() {
		return m.errElsewhere()
	}
	m.endTermIfPartnerLeft()

	// Queue the change, and take the lock m.busy. An earlier holder of the lock may have written
	// the change meanwhile. Otherwise this call writes batches until one has included it.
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
	// seq is the number of the batch in its term. nonce is a random number, by which the backup
	// recognizes a repeat.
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

	// Run the calls, and collect their changes in one batch.
	b := &batch{nonce: rand.Uint64()}
	n := 0 // number of calls in the batch
	// First store an earlier change that the backup has, but that could not be stored here.
	err := m.storeUnstoredLocked()
	if err == nil {
		// Records change only while busy is held, so the snapshot has their newest state.
		err = m.opts.View(func(sn *store.Snapshot) error {
			for ; n < len(all) && b.size < maxBatchBytes; n++ {
				// A draft lets one call see the earlier changes of the batch. It collects the
				// call's own changes apart, in d.own, so that they join the batch only if the call
				// succeeds.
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

	// An error fails all waiting calls. Otherwise the calls that did not fit wait for the next
	// batch.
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
	// Put the remaining calls before those that have arrived meanwhile.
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

	// During a term, the number of the batch is stored with it. A member that is alone stores no
	// such number.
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

	// The backup has the change already. If this member has failed to store the change, remember
	// the batch, so that it is stored before the next one.
	if err != nil {
		m.unstored = b
		return fault.Wrap(fault.Unavailable, err, "replica: only the backup has the change")
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.state = s
	if m.opts.FreshNames && !m.closed {
		// Ask the backup whether it still follows. That message also tells the backup that the
		// change is stored here too, so that the backup may show the change's keys to readers.
		m.nextQuestionLocked()
	}
	return nil
}

// storeUnstoredLocked retries a change that the backup has stored, but that this primary failed to
// store. It does nothing if there is no such change. The caller holds the lock m.busy.
func (m *Member) storeUnstoredLocked() error {
	s := m.currentState()
	b := m.unstored
	m.unstored = nil
	if b == nil || s.role != primary || b.seq != s.seq+1 {
		// If the term has ended, drop the change. Its caller was told that the result is unknown.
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

// steadyFor is how long a member must have had its role before it takes one of two actions, in
// units of the failover timeout. A partner waits so long before it returns the role of primary to
// the name server to which the records belong. And that name server waits so long before it reports
// the loss of the records.
const steadyFor = 4

// checkTermEvery is how often a member checks the mount for an end of its term, in units of the
// failover timeout.
const checkTermEvery = 30

// maintenanceJob does the periodic work that the member's role needs: see maintainOnce.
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
			// A round that comes very late means that this process was stalled.
			if gap := now.Sub(last); gap > 2*step {
				m.excuseSilence(gap-step, now)
			}
			last = now
			err := m.logFailure(m.maintainOnce(&c, now))
			// The next round begins at the next multiple of step. Subtract the time that this round
			// has taken.
			return untilMultiple(now, step) - time.Since(now), err
		}}
}

// excuseSilence is called after this member was stalled for gap. That time does not count as
// silence of the partner, because a frozen process could not hear the partner. And if the mount has
// stalled, it has probably stalled for the partner too.
func (m *Member) excuseSilence(gap time.Duration, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.lastContact = m.lastContact.Add(min(gap, now.Sub(m.lastContact)))
}

// report returns the status of maintenanceJob. Its field Trouble is set if the records lack their
// second copy.
func (m *Member) report() (r worker.Report) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.state.role == alone && m.copyErr != nil {
		r.Trouble = fmt.Errorf("buckets and users have no second copy: %w", m.copyErr)
	}
	return r
}

// logFailure logs and returns an error of the periodic work, which will be retried. It returns nil
// if the error comes only from Close or from a change of roles.
func (m *Member) logFailure(err error) error {
	if err == nil || m.run.Err() != nil || fault.KindOf(err) == fault.Elsewhere {
		return nil //nolint:nilerr // neither a stop nor a change of roles is a failure
	}
	m.log.Debug("will try again", logkey.Error, err)
	return err
}

// untilMultiple returns the time from now to the next multiple of step on the system clock. All
// members thus work at the same moments, so a name server wakes up only once for its own two
// members and for its partner's message. That matters because the wake-ups cost far more than the
// work. If the clock is set back, the result is still at most step.
func untilMultiple(now time.Time, step time.Duration) time.Duration {
	return step - time.Duration(now.UnixNano()%int64(step))
}

// maintainOnce does the periodic step that the member's role needs now, if there is one.
func (m *Member) maintainOnce(c *copier, now time.Time) error {
	// m.opts.Patience is the failover timeout. The variable "steady" says that this member has had
	// its role for several such timeouts, and that the partner has not announced a stop. The
	// variable "confirmed" says that the backup has agreed to follow this primary.
	m.mu.Lock()
	s := m.state
	silence := now.Sub(m.lastContact)
	confirmed := m.confirmed
	ending := m.ending
	steady := now.Sub(m.roleSince) > steadyFor*m.opts.Patience && !m.partnerHasLeftLocked()
	m.mu.Unlock()
	switch {
	case s.role == alone:
		// Give the partner a copy, so that a new term can begin.
		return c.copyIfDue(m, now)
	case s.role == primary && steady && confirmed && !m.isHome():
		// Both members have the same records, so the server to which the records belong can be the
		// primary again.
		return m.handBack(s.term)
	case s.role == primary && silence >= m.opts.Patience/4:
		// Ask the backup whether it still follows. That message also keeps the backup from taking
		// over.
		return m.confirm(m.run)
	case s.role == backup && (ending || silence > m.opts.Patience):
		// Take over, because the primary is silent, or because an earlier attempt to end the term
		// may have created its file on the mount already.
		m.log.Warn("no message from the primary, taking over", "term", s.term)
		return m.endTerm(s.term)
	case s.role == restored:
		// Use the restored records if the partner has no better ones.
		return m.useRestored()
	case s.role == none && steady && m.isHome():
		// No copy has come from the partner for a while. The partner may lack the records too.
		return m.reportLoss()
	}
	return nil
}

// termJob checks on the mount whether the term has ended. A former process of this member can end
// the term at any time, if that process does not know yet that the present process has taken over
// the name server. The partner could then never take over, because the partner could not end the
// term itself.
//
// This check is not part of maintenanceJob, because a slow mount must not delay the messages to the
// partner.
func (m *Member) termJob() worker.Job {
	return worker.Job{Name: m.jobName("term"), First: m.opts.Patience,
		Run: func(context.Context) (time.Duration, error) {
			checked, err := m.checkForEnd()
			if checked {
				return checkTermEvery * m.opts.Patience, m.logFailure(err)
			}
			return m.opts.Patience, m.logFailure(err)
		}}
}

// checkForEnd ends the term in this member if the mount shows that it has ended. checked is false
// if the member is in no confirmed term, or if the mount could not be read.
func (m *Member) checkForEnd() (checked bool, err error) {
	m.mu.Lock()
	s := m.state
	inTerm := s.role == backup || (s.role == primary && m.confirmed)
	m.mu.Unlock()
	if !inTerm {
		return false, nil
	}
	ended, err := m.terms.ended(s.term)
	if err != nil || !ended {
		return err == nil, err
	}
	return true, m.endTerm(s.term)
}
