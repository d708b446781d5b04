package agent

import (
	"context"
	"fmt"
	"slices"
	"time"

	"ostor/discovery"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/observe/logkey"
	"ostor/internal/text/escape"
)

// A host may be unable to start services, for example because its configuration has an unknown key,
// or a program is missing. Such a host must not get services, because each failed start makes a
// service unavailable for a while.
//
// So the agent makes trials, which are dry runs of a service ([Runner].Try). It makes a trial after
// its own start, and after each process that ended without having served. It repeats a failed
// trial. The heartbeat says why the last trial failed, and no agent chooses this host until a trial
// succeeds.
//
// A trial does not find every fault. When one service fails here again and again, the service may
// be damaged, and the agent gives it up: it leaves the service to other hosts. When the agent gives
// up two different services in a row, this host is probably at fault. Its heartbeat then asks all
// agents to avoid this host when they place any service. The host is avoided for 40N, where N is
// the agent's unit of time (Options.Unit), and for twice as long each further time.

// Limits of trials.
const (
	trialLimit = 16 // longest duration of a trial, in units of N
	// After this host has given up two different services in a row, the agents avoid it for a
	// period when they place services. The period doubles each time that this happens again, but at
	// most maxDoublings times.
	maxDoublings = 5
)

// startTrials records whether the agent can start services, as far as its trials (dry runs of a
// service) and its failed starts show. Agent.mu guards it.
type startTrials struct {
	// The field "cause" says why the last trial failed, and is "" if the trial succeeded. No server
	// starts while the field is set.
	cause string
	next  cluster.ServiceID // make the next trial with this service; 0 = no trial is due
	tryAt time.Duration     // earliest time of the next trial
	tried bool              // the first trial has begun

	finished bool // the first trial has ended

	// gaveUp is the last service that this host has left to other hosts because it failed here
	// repeatedly. The field is reset to 0 when a service that started later has served for a while.
	gaveUp      cluster.ServiceID
	gaveUpAt    time.Duration
	avoidReason string // why the agents should avoid this host when they place services
	avoidUntil  time.Duration
	avoided     int // for how many periods in a row the agents have avoided this host
}

// troubleLocked returns the reason why agents should give services to other hosts than this one. It
// returns "" if there is no such reason.
func (a *Agent) troubleLocked() string {
	switch {
	case a.leaving:
		return stoppingTrouble
	case a.trials.cause == "" && a.now() < a.trials.avoidUntil:
		return a.trials.avoidReason
	}
	return a.trials.cause
}

// makeTrials makes dry runs of services whenever they are due, until ctx ends. They show whether
// this host can start services.
func (a *Agent) makeTrials(ctx context.Context) {
	for failures := 0; pause.For(ctx, a.opts.Unit/4) == nil; {
		id := a.trialDue()
		if id == 0 {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, trialLimit*a.opts.Unit)
		err := a.opts.Runner.Try(limited, id)
		if limited.Err() != nil {
			// A timeout is no failure, because the mount may hang, which is no fault of this host.
			err = nil
		}
		cancel()
		if ctx.Err() != nil {
			return
		}
		failures++
		if err == nil {
			failures = 0
		}
		a.noteTrial(id, err, pauseAfter(failures, a.opts.Unit))
	}
}

// trialDue returns the service with which a dry run is due now, or 0 if none is due.
func (a *Agent) trialDue() cluster.ServiceID {
	a.mu.Lock()
	defer a.mu.Unlock()
	// The first dry run is due as soon as a poll has found any service.
	if !a.trials.tried && len(a.services) > 0 {
		a.trials.tried = true
		a.trials.next = a.services[0].id
	}
	if a.now() < a.trials.tryAt {
		return 0
	}
	id := a.trials.next
	a.trials.next = 0
	if id != 0 && !slices.ContainsFunc(a.services, func(s serviceState) bool { return s.id == id }) {
		// The service was removed, so its trials would always fail. Use another service instead.
		if len(a.services) == 0 {
			// No service is left to try, so forget the last failure, which keeps servers from
			// starting.
			a.trials.cause = ""
			return 0
		}
		id = a.services[0].id
	}
	return id
}

// noteTrial stores the result of a dry run of the service id. After a failure, again is the pause
// before the next dry run.
func (a *Agent) noteTrial(id cluster.ServiceID, err error, again time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.trials.finished = true
	before := a.trials.cause
	a.trials.cause = ""
	if err != nil {
		a.log.Error("this host cannot start services", logkey.Error, err, "again_in", again.String())
		a.trials.cause = plainText(err.Error())
		a.trials.next = id
		a.trials.tryAt = a.now() + again
	} else if before != "" {
		a.log.Info("this host can start services again")
	}
	// Tell the other hosts soon if this host's ability to start services has changed.
	if a.trials.cause != before {
		a.actSoon()
	}
}

// noteGivenUpLocked is called when this host leaves a service to other hosts because it has failed
// here repeatedly. If the host has just given up another service too, the host is probably at
// fault. Then noteGivenUpLocked starts a period in which the agents avoid this host when they place
// services.
func (a *Agent) noteGivenUpLocked(id cluster.ServiceID) {
	t := &a.trials
	isSecondService := t.gaveUp != 0 && t.gaveUp != id
	if isSecondService && a.now() >= t.avoidUntil {
		pause := doubled(givenUpFor*a.opts.Unit, t.avoided, maxDoublings)
		t.avoided++
		t.avoidReason = fmt.Sprintf("services %s and %s ended %d times in a row each", t.gaveUp, id, givenUpAfter)
		t.avoidUntil = a.now() + pause
		a.log.Error("two services failed here: other hosts are preferred for a while", logkey.Error, t.avoidReason,
			"again_in", pause.String())
	}
	t.gaveUp = id
	t.gaveUpAt = a.now()
}

// forgetGivenUpLocked forgets that this host has given services up, if job j has started since then
// and has served for 8N. That shows that the host itself works.
func (a *Agent) forgetGivenUpLocked(now time.Duration, j *job) {
	if j.serving && j.since > a.trials.gaveUpAt && now-j.since >= settledAfter*a.opts.Unit {
		a.trials.gaveUp = 0
		a.trials.avoided = 0
	}
}

// logAbility logs what the heartbeat h of another host says: that the host is stopping, that it
// cannot start services, or that it can start them again.
func (a *Agent) logAbility(h discovery.Heartbeat) {
	if h.Trouble == stoppingTrouble {
		a.log.Info("another host is stopping", logkey.Host, h.Host.String(), "hostname", h.Hostname)
		return
	}
	if h.Trouble != "" {
		a.log.Warn("another host cannot start services and gets none", logkey.Host, h.Host.String(),
			"hostname", h.Hostname, logkey.Error, h.Trouble)
		return
	}
	a.log.Info("another host can start services again", logkey.Host, h.Host.String(), "hostname", h.Hostname)
}

// plainText escapes and shortens a text, so that it fits into Heartbeat.Trouble.
func plainText(s string) string {
	s = escape.ASCII(s)
	return s[:min(len(s), discovery.MaxTroubleBytes)]
}
