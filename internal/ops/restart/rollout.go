package restart

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/gateway/audit"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// Times of a rollout.
const (
	callLimit  = 5 * time.Second // the timeout of a request to an agent
	checkLimit = time.Minute     // the timeout of the action Check, which starts a program
	pollEvery  = 250 * time.Millisecond
	renewEvery = reservedFor / 4
	// settleLimit is how long a rollout waits for a cluster to become healthy. That is enough for a
	// handover, and for a restart that an earlier, interrupted rollout has begun.
	settleLimit = 30 * time.Second
)

// Rollout restarts the agents of a cluster. Set its exported fields, and call Run once.
type Rollout struct {
	FS fsbackend.FS
	// Call sends a request to the agent that has published a heartbeat. It returns
	// fault.NotSupported if the agent does not know such requests.
	Call     func(ctx context.Context, last discovery.Heartbeat, q Request) (Reply, error)
	Audit    *audit.Log
	Operator audit.Entry  // says who runs the restart, for the audit log
	Progress func(string) // gets a line for each step

	Hosts     []string      // names, addresses or ids of the hosts to restart; empty = all hosts
	Timeout   time.Duration // how long the restart of one host may take
	Force     bool          // go on although the cluster is not healthy
	SkipCheck bool          // do not ask the hosts whether they could start
	DryRun    bool          // make all checks, but restart nothing

	id      string
	members []discovery.Member // the hosts at the start of the rollout, ascending by id
}

// Outcome is what has happened to a host.
type Outcome string

// The outcomes.
const (
	Restarted  Outcome = "restarted"
	Failed     Outcome = "failed"      // the host could not start, or has not come back
	Unfinished Outcome = "unfinished"  // the rollout was interrupted while this host restarted
	Pending    Outcome = "pending"     // the rollout has not reached this host
	TooOld     Outcome = "too-old"     // the host's agent is too old to restart on request
	NotRunning Outcome = "not-running" // the host's agent does not answer
)

// Result is the outcome for one host.
type Result struct {
	ID      cluster.HostID `json:"id"`
	Name    string         `json:"name"`
	Outcome Outcome        `json:"outcome"`
	Version string         `json:"version,omitempty"`
	Seconds float64        `json:"seconds,omitempty"` // how long the restart took
	Error   string         `json:"error,omitempty"`
}

// Errors of Run that the operator can override, with Rollout.Force and Rollout.SkipCheck.
var (
	ErrUnhealthy   = errors.New("the cluster is not healthy enough for a restart")
	ErrCannotStart = errors.New("a host could not start with its settings")
)

// Run restarts the hosts, and stops at the first host that does not come back. It returns a result
// for each chosen host, even together with an error. Hosts that are too old or do not run are no
// error.
func (r *Rollout) Run(ctx context.Context) ([]Result, error) {
	members, err := discovery.Members(r.FS)
	if err != nil {
		return nil, err
	}
	chosen, err := r.choose(members)
	if err != nil {
		return nil, err
	}
	r.id = rand.Text()
	r.members = slices.DeleteFunc(members, hasLeft)
	slices.SortFunc(r.members, func(a, b discovery.Member) int { return cmp.Compare(a.ID, b.ID) })
	release := r.keepReserved(ctx)
	defer release()

	// Find the hosts that can be restarted, and make all checks before the first restart.
	r.Progress("Checking " + parse.FormatCount(len(r.members), "host") + ".")
	found, err := r.settle(ctx)
	if err != nil {
		return nil, err
	}
	results := plan(chosen, found)
	var due []*Result
	for i := range results {
		if results[i].Outcome == Pending {
			due = append(due, &results[i])
		}
	}
	if len(due) == 0 {
		return results, nil
	}
	if err := r.checkHealth(found, due[0].ID); err != nil {
		return results, err
	}
	if err := r.checkSettings(ctx, due); err != nil || r.DryRun {
		return results, err
	}

	// Restart one host after the other, and check the health of the cluster before each.
	for i, host := range due {
		found, err := r.settle(ctx)
		if err != nil {
			return results, err
		}
		if err := r.checkHealth(found, host.ID); err != nil {
			return results, err
		}
		if err := r.restartAudited(ctx, host, fmt.Sprintf("[%d/%d] %s", i+1, len(due), host.Name)); err != nil {
			return results, err
		}
	}
	return results, nil
}

// hasLeft reports whether a host has stopped for good: its agent has stopped, and nothing says that
// it should run. A host that has only just stopped does not count, because it may be in the middle
// of a restart.
func hasLeft(m discovery.Member) bool {
	return !m.Configured && m.Last.Leaving && m.StartError == "" && time.Since(m.Last.Wall) >= settleLimit
}

// choose returns the hosts that r.Hosts names, in that order, or all hosts if r.Hosts is empty. It
// leaves out hosts that have stopped for good.
func (r *Rollout) choose(members []discovery.Member) ([]discovery.Member, error) {
	members = slices.DeleteFunc(slices.Clone(members), hasLeft)
	if len(members) == 0 {
		return nil, fault.New(fault.NotFound, "no agent runs on this store. If it has a single server, run "+
			"systemctl restart ostor")
	}
	if len(r.Hosts) == 0 {
		return members, nil
	}
	var names []string
	for _, m := range members {
		names = append(names, m.Name)
	}
	var chosen []discovery.Member
	// An entry of r.Hosts can match several hosts, and several entries can match the same host.
	for _, word := range r.Hosts {
		isNamed := func(m discovery.Member) bool {
			return word != "" && slices.Contains([]string{m.Name, m.Address, m.ID.String()}, word)
		}
		if !slices.ContainsFunc(members, isNamed) {
			return nil, fault.New(fault.NotFound, "the cluster has no host %q. Its hosts are: %s", word,
				strings.Join(names, ", "))
		}
		for _, m := range members {
			isChosen := slices.ContainsFunc(chosen, func(c discovery.Member) bool { return c.ID == m.ID })
			if isNamed(m) && !isChosen {
				chosen = append(chosen, m)
			}
		}
	}
	return chosen, nil
}

// plan returns the initial results of the chosen hosts, in the order of their restarts. Failing
// hosts come first (rule 3 in doc.go).
func plan(chosen []discovery.Member, found map[cluster.HostID]answer) []Result {
	var first, rest []Result
	for _, m := range chosen {
		a := found[m.ID]
		result := Result{ID: m.ID, Name: m.Name, Outcome: Pending, Version: a.Version}
		switch {
		case a.isTooOld():
			result.Outcome = TooOld
		case a.err != nil:
			result.Outcome = NotRunning
			result.Error = a.trouble()
		}
		if a.Phase == Failing {
			first = append(first, result)
		} else {
			rest = append(rest, result)
		}
	}
	return append(first, rest...)
}

// checkSettings asks each host whether its next process could start. It asks all hosts before it
// restarts any, so that a mistake does not leave the cluster half changed.
func (r *Rollout) checkSettings(ctx context.Context, due []*Result) error {
	if r.SkipCheck {
		return nil
	}
	var refusals []string
	for _, host := range due {
		a := r.ask(ctx, host.ID, Request{Action: Check})
		if err := a.failure(); err != nil {
			return fmt.Errorf("check the settings of %s: %w", host.Name, err)
		}
		if a.Refusal != "" {
			host.Outcome = Failed
			host.Error = a.Refusal
			refusals = append(refusals, host.Name+": "+a.Refusal)
		}
	}
	if len(refusals) > 0 {
		return fmt.Errorf("%w:\n  %s", ErrCannotStart, strings.Join(refusals, "\n  "))
	}
	return nil
}

// settle asks all hosts for their state until the cluster is healthy, and returns their last
// answers. It returns them at once if Force is set or a problem cannot go away by itself, and at
// the latest after settleLimit. An unhealthy cluster is no error here.
func (r *Rollout) settle(ctx context.Context) (map[cluster.HostID]answer, error) {
	const tellAfter = 2 * time.Second
	began := time.Now()
	told := false
	for {
		found, err := r.survey(ctx)
		if err != nil {
			return nil, err
		}
		problems, mayPass := r.problems(found)
		if r.Force || len(problems) == 0 || !mayPass || time.Since(began) >= settleLimit {
			return found, nil
		}
		if !told && time.Since(began) >= tellAfter {
			told = true
			r.Progress("Waiting, because " + problems[0] + ".")
		}
		if err := pause.For(ctx, pollEvery); err != nil {
			return nil, err
		}
	}
}

// checkHealth returns nil if it is safe to restart the host whose id is next. That needs a healthy
// cluster, unless that host is failing anyway, or Force is set (rules 2 and 3 in doc.go).
func (r *Rollout) checkHealth(found map[cluster.HostID]answer, next cluster.HostID) error {
	problems, _ := r.problems(found)
	if r.Force || found[next].Phase == Failing || len(problems) == 0 {
		return nil
	}
	return fmt.Errorf("%w:\n  %s", ErrUnhealthy, strings.Join(problems, "\n  "))
}

// problems returns what is wrong with the cluster. mayPass says that all of it may go away by
// itself.
func (r *Rollout) problems(found map[cluster.HostID]answer) (problems []string, mayPass bool) {
	// unserved is the number of servers that run on no host. If the agents disagree, it is the
	// highest number that one of them reports.
	unserved := 0
	mayPass = true
	for _, m := range r.members {
		a := found[m.ID]
		unserved = max(unserved, a.Away)
		// Skip a host whose agent is too old to say how it is, one that serves, and one that has
		// stopped for good.
		if a.isTooOld() || a.Phase == Serving || hasLeft(a.member) {
			continue
		}
		problems = append(problems, m.Name+" does not serve: "+a.trouble())
		if a.Phase == Failing || a.member.StartError != "" {
			mayPass = false
		}
	}
	if unserved > 0 {
		problems = append(problems, "no host runs "+parse.FormatCount(unserved, "server"))
	}
	return problems, mayPass
}

// restartAudited restarts a host, and records that in the audit log and in the result.
func (r *Rollout) restartAudited(ctx context.Context, host *Result, label string) error {
	entry := r.Operator
	entry.Action = "restart-host"
	entry.Subject = host.Name
	end, err := r.Audit.Begin(ctx, entry)
	if err != nil {
		return err
	}
	// The audit entry has the version of ostor before and after the restart.
	type content struct {
		Version string `json:"version"`
	}
	before := content{host.Version}
	began := time.Now()
	r.Progress(label + ": restarting")
	version, err := r.restart(ctx, host.ID, label)
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("interrupted. %s finishes its restart by itself", host.Name)
	}
	end(before, content{version}, err)
	took := time.Since(began)
	host.Seconds = took.Round(time.Millisecond).Seconds()
	switch {
	case err == nil:
		host.Outcome = Restarted
		host.Version = version
		r.Progress(fmt.Sprintf("%s: serves again after %.0f s", label, took.Seconds()))
		return nil
	case ctx.Err() != nil:
		host.Outcome = Unfinished
		return err
	}
	host.Outcome = Failed
	host.Error = err.Error()
	return fmt.Errorf("%s has not come back: %w", host.Name, err)
}

// restart restarts the agent of a host, and returns its new version when the host serves and all
// servers run.
func (r *Rollout) restart(ctx context.Context, id cluster.HostID, label string) (version string, err error) {
	const remindEvery = 15 * time.Second
	// The reply to a reservation has the id of the present process.
	old := r.ask(ctx, id, Request{Action: Reserve})
	if err := old.failure(); err != nil {
		return "", err
	}
	began := time.Now()
	reminded := began
	for {
		// The request may get lost, so repeat it until a new process answers. The new process
		// ignores it, because it names the old process (rule 4 in doc.go).
		a := r.ask(ctx, id, Request{Action: Restart, Process: old.Process})
		if a.err == nil {
			a = r.ask(ctx, id, Request{Action: Report})
		}
		isNew := a.err == nil && a.Process != old.Process
		cannotStart := a.err != nil && a.member.StartError != ""
		waitingFor := a.trouble()
		switch {
		case a.isTooOld():
			// The agent was downgraded. It answers, but cannot report its state.
			return "", nil
		case cannotStart, isNew && a.Phase == Failing:
			return "", errors.New(waitingFor)
		case isNew && a.Phase == Serving:
			// The host is back. Also wait until every server of the cluster runs somewhere. a.Away
			// counts the servers that run on no host.
			if a.Away == 0 || r.Force {
				return a.Version, nil
			}
			waitingFor = "no host runs " + parse.FormatCount(a.Away, "server")
		}
		if time.Since(began) >= r.Timeout {
			return "", fmt.Errorf("after %s, %s", parse.FormatDuration(r.Timeout), waitingFor)
		}
		if time.Since(reminded) >= remindEvery {
			reminded = time.Now()
			r.Progress(label + ": " + waitingFor)
		}
		if err := pause.For(ctx, pollEvery); err != nil {
			return "", err
		}
	}
}

// survey asks all hosts for their state, and reserves them for this rollout. It asks in the order
// of their ids. So if two rollouts begin together, the one that reserves the first host gets all.
func (r *Rollout) survey(ctx context.Context) (map[cluster.HostID]answer, error) {
	found := map[cluster.HostID]answer{}
	for _, m := range r.members {
		a := r.ask(ctx, m.ID, Request{Action: Report})
		if a.ReservedBy != "" {
			return nil, a.failure()
		}
		found[m.ID] = a
	}
	return found, ctx.Err()
}

// keepReserved keeps all agents reserved for this rollout, by renewing the reservations in the
// background. The returned function ends that, and releases the agents.
func (r *Rollout) keepReserved(ctx context.Context) (release func()) {
	// The calls ignore the cancellation of ctx and always finish, so that no renewal can arrive
	// after the release.
	calls := context.WithoutCancel(ctx)
	ctx, cancel := context.WithCancel(ctx)
	var renewing sync.WaitGroup
	renewing.Go(func() {
		for pause.For(ctx, renewEvery) == nil {
			r.sendToAll(calls, Reserve)
		}
	})
	return func() {
		cancel()
		renewing.Wait()
		r.sendToAll(calls, Release)
	}
}

// sendToAll sends an action to all hosts at once, and ignores their answers.
func (r *Rollout) sendToAll(ctx context.Context, action Action) {
	var calls sync.WaitGroup
	for _, m := range r.members {
		calls.Go(func() { r.ask(ctx, m.ID, Request{Action: action}) })
	}
	calls.Wait()
}
