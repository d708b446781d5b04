package replica

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/store"
	"ostor/internal/base/worker"
	"ostor/internal/fault"
)

// Nearly every request reads a bucket and an account. If these reads waited for the end of the
// term, the loss of one host would stop most requests of the cluster: for the failover timeout on
// any file system, and on CephFS until the session of the lost host has ended. So while its partner
// is silent, a member confirms its reads by checking on the mount that the term goes on (invariant
// 6 in doc.go). Changes still wait for the end of the term.

// These times are in eighths of the failover timeout. A primary sends a message at least every four
// eighths.
const (
	answerWithin = 2 // how long a primary waits for its backup before it asks the mount
	silentAfter  = 5 // a partner that has sent nothing for this long counts as silent
)

// eighths returns n eighths of the failover timeout.
func (m *Member) eighths(n time.Duration) time.Duration { return m.opts.Patience * n / 8 }

// partnerIsSilent reports whether the partner has missed its regular message.
func (m *Member) partnerIsSilent() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return time.Since(m.lastContact) > m.eighths(silentAfter)
}

// confirmRead returns nil if this member had the right to answer a read, like confirm. But if the
// backup does not answer, it only checks on the mount that the term goes on, and does not wait for
// the term to end.
func (m *Member) confirmRead(ctx context.Context) error {
	// The mount can stand in for the backup only if it shows the files of other hosts at once
	// (FreshNames), and if this member is a primary whose backup has agreed to follow it in this
	// term.
	m.mu.Lock()
	s := m.state
	mayAskMount := m.opts.FreshNames && s.role == primary && m.confirmed && !m.startingTerm
	m.mu.Unlock()
	if !mayAskMount {
		return m.confirm(ctx)
	}

	// First ask the backup whether it still follows, unless the backup is known to be silent. Go on
	// only if that call times out.
	if !m.partnerIsSilent() {
		brief, cancel := context.WithTimeout(ctx, m.eighths(answerWithin))
		defer cancel()
		err := m.confirm(brief)
		if err == nil || brief.Err() == nil {
			return err
		}
	}

	// If the mount does not prove that the term goes on, wait for the backup or the term's end.
	if m.termGoesOn(s.term) {
		return nil
	}
	return m.confirm(ctx)
}

// viewAsBackup does the work of View in a member that does not answer requests. If the member is
// the backup of a silent primary, it still answers reads. It refuses only those that ask for a key
// of the last change, unless the primary has confirmed that change.
func (m *Member) viewAsBackup(fn func(View) error) error {
	// The backup may answer only if the mount shows the files of other hosts at once (FreshNames),
	// and if its records are known to equal the primary's. m.readable names the state for which
	// that is known, and lists the keys of the last change as exceptions.
	m.mu.Lock()
	readable := m.readable
	mayAskMount := m.opts.FreshNames && m.state.role == backup && m.state == readable.state
	m.mu.Unlock()
	if !mayAskMount || !m.partnerIsSilent() {
		return m.errElsewhere()
	}
	return m.opts.View(func(sn *store.Snapshot) error {
		s, _, err := readState(sn, m.opts.State)
		if err != nil {
			return err
		}
		if s != readable.state { // a change has just arrived, and keysInDoubt does not list its keys yet
			return m.errElsewhere()
		}

		// Run the read. Refuse its result if it has asked for a key of the last change, and the
		// primary has not confirmed that change.
		inDoubt := &doubt{keys: readable.keysInDoubt}
		view := m.viewOf(sn)
		view.doubt = inDoubt
		err = fn(view)
		if inDoubt.touched {
			return m.errElsewhere()
		}
		// While the term goes on, this backup has every acknowledged change. A live primary may
		// have made another change since the snapshot. That change was not acknowledged before this
		// call began, so the read may be ordered before it.
		if !m.termGoesOn(s.term) {
			return m.errElsewhere()
		}
		return err
	})
}

// termGoesOn reports whether the mount proves that nobody had ended a term when the call began.
func (m *Member) termGoesOn(term uint64) bool {
	goesOn, err := m.terms.goesOn(term)
	return err == nil && goesOn
}

// awaitDirectory blocks until the file that ends a term can be created without waiting for a lost
// host. It matters only on CephFS. There, a creation waits for every host that has a capability for
// the directory, and blocks all look-ups in it meanwhile. Reads need these look-ups. So the member
// does its waiting by touching a file in a separate directory, called the waiting room, for which
// both members keep a capability.
func (m *Member) awaitDirectory() error {
	if !fsbackend.OnCephFS(m.opts.FS) {
		return nil
	}
	m.setAwaitedSince(time.Now())
	defer m.setAwaitedSince(time.Time{})
	return m.unlessClosed(func() error {
		// Ignore the error: the call is made only in order to wait.
		_ = fsbackend.Touch(m.opts.FS, m.terms.waitingRoom()+"/"+m.opts.Self.String())
		return nil
	})
}

func (m *Member) setAwaitedSince(t time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.awaitedSince = t
}

// isBlocked reports whether the end of the term is waiting for a lost host. Changes are refused
// meanwhile. If they waited here, their calls would time out, and gateways would consider the whole
// name server unreachable.
func (m *Member) isBlocked() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return !m.awaitedSince.IsZero() && time.Since(m.awaitedSince) > m.eighths(1)
}

// unlessClosed calls do, which may wait for a lost host. It returns early if the member is closed.
// The goroutine of do then ends when the mount answers.
func (m *Member) unlessClosed(do func() error) error {
	done := make(chan error, 1)
	go func() { done <- do() }()
	select {
	case <-m.run.Done():
		return errClosed
	case err := <-done:
		return err
	}
}

// capabilityJob keeps the CephFS capability of this host for the directory in which awaitDirectory
// waits. The end of a term takes the capability away, so the job runs at once when the next term
// begins. If this host were lost without the capability, the partner would not wait in that
// directory. It would go on to create the file that ends the term, and that would block its reads.
func (m *Member) capabilityJob() worker.Job {
	renew := func(context.Context) (time.Duration, error) {
		if s := m.currentState(); s.role != primary && s.role != backup {
			return worker.Idle, nil
		}
		return capabilityEvery * m.opts.Patience, m.logFailure(m.unlessClosed(m.listWaitingRoom))
	}
	return worker.Job{Name: m.jobName("hold"), Wake: m.stateChanged, Run: renew}
}

// listWaitingRoom lists the directory in which members wait for a lost host, and creates it if it
// is missing. On CephFS, the listing gives this host the capability for the directory.
func (m *Member) listWaitingRoom() error {
	_, err := m.opts.FS.List(m.terms.waitingRoom())
	if errors.Is(err, fs.ErrNotExist) {
		err = m.createWaitingRoom()
	}
	if errors.Is(err, fault.NoSpace) { // a full disk is reported elsewhere
		return nil
	}
	return err
}

// createWaitingRoom creates the directory in which members wait for a lost host. It then lists the
// directory, which gives this host the CephFS capability for it.
func (m *Member) createWaitingRoom() error {
	if err := m.opts.FS.MkdirAll(m.terms.waitingRoom()); err != nil {
		return err
	}
	_, err := m.opts.FS.List(m.terms.waitingRoom())
	return err
}

// capabilityEvery is the pause of capabilityJob, in units of the failover timeout.
const capabilityEvery = 2
