package fsck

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
	"ostor/internal/base/together"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// The check of a running volume has four steps. Each step has a task for each server, and runs in
// rounds: every task gets a short time slice, and then the check rests if clients are busy.
//
//  1. Only a time slice that has succeeded changes the State. So a slice can be repeated after a
//     restart of its server, and a saved State neither skips nor repeats a finding.
//  2. A server compares its tables on one snapshot. Names are compared with objects on a cut
//     (online_names.go), and objects with names by the rules of the search for orphans
//     (online_objects.go). So the work of clients never looks like damage.
//  3. Whatever a server retains for the check, such as a snapshot or a cut, expires by itself when
//     no more time slices come.

// OnlineOptions are the options of [RunOnline]. FS, Volume and Servers are required.
type OnlineOptions struct {
	FS      fsbackend.FS
	Volume  cluster.ServiceID
	Servers Servers

	Payloads  bool          // also read every byte of every object
	OrphanAge time.Duration // younger objects may be without a name: see Options.OrphanAge

	// Share is the percentage of the time for which the check works while clients are busy. 0 means
	// DefaultShare.
	Share int

	// Progress is called after each round, when the State may be saved. May be nil.
	Progress func(Progress)
}

// Servers finds the running servers of a volume. It is safe for concurrent use.
type Servers interface {
	Name(id cluster.ServiceID) cluster.NameChecker
	Object(id cluster.ServiceID) cluster.ObjectChecker
	// Disconnect closes all connections, so that the next calls find the present owners of the
	// services. No call may be running.
	Disconnect()
}

// Progress says how far RunOnline is.
type Progress struct {
	Step, Steps int    // Step counts from 1
	What        string // what the step checks, such as "tables"
	Done, Total int64  // the work of this step; Total is an estimate
	Waiting     error  // why the last round has failed; nil if it has succeeded
}

// DefaultShare is the default of OnlineOptions.Share.
const DefaultShare = 10

const (
	tasksAtOnce = 16
	// pollEvery is how often the check loads the volume from the mount, and asks its servers how
	// busy they are.
	pollEvery = 200 * time.Millisecond
	// busyFor is for how long clients count as busy after their last requests.
	busyFor = 2 * time.Second
	// maxRest is the longest rest between two rounds. The cut must not expire meanwhile.
	maxRest = cluster.CutLife / 3
	// roundTimeout is the timeout of one round. A host that has not answered by then may be dead.
	roundTimeout = 30 * time.Second
	// serverTimeout is for how long a round is retried while a server restarts or moves.
	serverTimeout = 2 * time.Minute
	// startTimeout replaces serverTimeout at the start of the check. It is shorter, because a
	// server may have been stopped on purpose.
	startTimeout = 15 * time.Second
	// clockSkew is how far the clock of a gateway may be ahead of the servers' clocks.
	clockSkew = 5 * time.Second

	// While a server's snapshot retains more than hurryBytes of old pages, the check works for at
	// least hurryShare percent of the time, so that the pages are freed sooner.
	hurryBytes = 1 << 30
	hurryShare = 50
)

// step is a step of the check. The numbers are saved in the State, so they must not change.
type step int

const (
	stepFiles step = iota + 1
	stepTables
	stepNames
	stepObjects
)

var stepTitles = [...]string{stepFiles: "files", stepTables: "tables", stepNames: "names", stepObjects: "objects"}

// online is one run of RunOnline.
type online struct {
	OnlineOptions
	state  *State
	report func(Problem)

	volume    discovery.Volume
	status    map[cluster.ServiceID]cluster.CheckStatus
	now       time.Time // the latest time that any server has reported
	polledAt  time.Time // when the servers were last asked for their status
	busyUntil time.Time
	cut       *cut // nil outside of stepNames
	buckets   bucketCache
}

// taskSlice is a task, and what its present time slice has found.
type taskSlice struct {
	task
	done           bool
	findings       []finding
	links, orphans int64
}

// found adds a finding about service id.
func (t *taskSlice) found(id cluster.ServiceID, format string, args ...any) {
	t.findings = append(t.findings, finding{id, fmt.Sprintf(format, args...)})
}

// RunOnline checks a running volume, and calls report for each problem. It changes nothing but st.
// Pass a zero State to begin a check. To continue after a failure, pass the State of the failed
// call, and the same options. RunOnline then first reports the problems that the State has kept.
func RunOnline(ctx context.Context, o OnlineOptions, st *State, report func(Problem)) (Summary, error) {
	r := &online{OnlineOptions: o, state: st, report: report}
	defer o.Servers.Disconnect()
	defer r.closeCut(ctx)
	// r.poll loads the volume, and reads the status of all its servers.
	_, err := r.withRetries(ctx, startTimeout, r.poll)
	if fault.KindOf(err) == fault.Unavailable {
		return Summary{}, fmt.Errorf("only a part of the volume answers. Start or stop all its services, or check one "+
			"of them with --service: %w", err)
	}
	if err != nil {
		return Summary{}, err
	}
	if st.Step == 0 { // a new check
		*st = State{ID: cluster.RandomID(), Begun: r.now}
	}
	for _, f := range st.Findings {
		report(f.problem())
	}

	// Run rounds until the last step has no tasks left.
	for st.Step < stepObjects || len(st.Tasks) > 0 {
		took, err := r.withRetries(ctx, serverTimeout, r.round)
		if err != nil {
			return Summary{}, err
		}
		// Report the progress, and rest if clients are busy.
		r.progress(nil)
		if err := pause.For(ctx, r.restAfter(took)); err != nil {
			return Summary{}, err
		}
	}
	s := Summary{Services: int64(len(r.status)), Links: st.Links, Problems: st.Problems}
	s.Orphans.Kept = st.Orphans
	for _, server := range r.status {
		s.Objects += server.Objects - server.Trash
		s.Trash += server.Trash
	}
	return s, nil
}

// withRetries calls round, and retries it after temporary errors, such as a server that is down. It
// gives up when the time "wait" has passed. It returns how long the last attempt took.
func (r *online) withRetries(ctx context.Context, wait time.Duration,
	round func(context.Context) error) (time.Duration, error) {
	retry := worker.Backoff{First: 20 * time.Millisecond, Max: time.Second}
	for first := time.Now(); ; {
		begun := time.Now()
		limited, cancel := context.WithTimeout(ctx, roundTimeout)
		err := round(limited)
		cancel()
		took := time.Since(begun)
		if ctx.Err() != nil {
			return 0, ctx.Err()
		}
		if err == nil {
			return took, nil
		}
		r.progress(err)
		if !isTemporary(err) || time.Since(first) > wait {
			return took, err
		}
		// A server may have moved, so the next attempt connects, polls and takes its cut anew.
		r.closeCut(ctx)
		r.Servers.Disconnect()
		r.polledAt = time.Time{}
		if err := pause.For(ctx, retry.Next()); err != nil {
			return 0, err
		}
	}
}

// isTemporary reports whether an error is temporary. That includes fault.NotFound, which here means
// that a cut has expired.
func isTemporary(err error) bool {
	return slices.Contains([]fault.Kind{fault.Unavailable, fault.Busy, fault.Stale, fault.NotFound}, fault.KindOf(err))
}

// restAfter returns how long to rest after a round that has worked for the given time, so that the
// check keeps to its share of the time. It is 0 unless clients are busy.
func (r *online) restAfter(work time.Duration) time.Duration {
	if time.Now().After(r.busyUntil) {
		return 0
	}
	share := time.Duration(cmp.Or(r.Share, DefaultShare)) // in percent
	// Hurry while a server retains many old pages for the snapshot that the check reads.
	for _, t := range r.state.Tasks {
		if r.state.Step <= stepTables && r.status[t.Service].HeldBytes > hurryBytes {
			share = max(share, hurryShare)
		}
	}
	return min(work*(100-share)/share, maxRest)
}

// progress calls OnlineOptions.Progress, once the check has begun. waiting is the error of the last
// round, or nil.
func (r *online) progress(waiting error) {
	st := r.state
	if r.Progress != nil && st.Step > 0 {
		r.Progress(Progress{Step: int(st.Step), Steps: int(stepObjects), What: stepTitles[st.Step], Done: st.Done,
			Total: max(st.Total, st.Done), Waiting: waiting})
	}
}

// round gives a time slice to each of the first tasksAtOnce tasks, and adds their results to the
// State. A task whose slice has failed stays as it was.
func (r *online) round(ctx context.Context) error {
	if err := r.prepare(ctx); err != nil {
		return err
	}
	st := r.state
	results := make([]*taskSlice, min(len(st.Tasks), tasksAtOnce))
	err := together.Each(len(results), len(results), func(i int) (err error) {
		results[i], err = r.runSlice(ctx, st.Tasks[i])
		return err
	})

	// Add up the results, and keep the tasks that are not done.
	var left []task
	for i, old := range st.Tasks {
		if i >= len(results) || results[i] == nil {
			left = append(left, old)
			continue
		}
		t := results[i]
		st.Done += t.Read - old.Read
		st.Links += t.links
		st.Orphans += t.orphans
		st.add(t.findings, r.report)
		if !t.done {
			left = append(left, t.task)
		}
	}
	st.Tasks = left
	return err
}

// prepare gets ready for a round. It polls the servers if that is due, begins the next step if the
// present one has no tasks left, and keeps the cut fresh.
func (r *online) prepare(ctx context.Context) error {
	if time.Since(r.polledAt) >= pollEvery {
		if err := r.poll(ctx); err != nil {
			return err
		}
	}
	if len(r.state.Tasks) == 0 && r.state.Step < stepObjects {
		r.closeCut(ctx)
		if err := r.begin(ctx, r.state.Step+1); err != nil {
			return err
		}
	}
	if r.state.Step == stepNames {
		return r.refreshCut(ctx)
	}
	return nil
}

// poll loads the volume from the mount, and reads the status of all its servers. It also notes
// whether clients are busy.
func (r *online) poll(ctx context.Context) (err error) {
	r.volume, err = discovery.LoadVolume(r.FS, r.Volume)
	if err != nil {
		return err
	}
	ids := r.services()
	all := make([]cluster.CheckStatus, len(ids))
	err = askEach(ids, func(i int, id cluster.ServiceID) (err error) {
		all[i], err = r.checker(id).CheckStatus(ctx)
		if fault.KindOf(err) == fault.NotSupported {
			return fault.New(fault.NotSupported, "its release of ostor is too old to be checked while it runs: "+
				"update ostor on all hosts, or stop ostor for the check")
		}
		return err
	})
	if err != nil {
		return err
	}
	before := r.status
	r.status = map[cluster.ServiceID]cluster.CheckStatus{}
	r.polledAt = time.Now()
	for i, id := range ids {
		// A single request since the last poll does not count as load.
		if old, ok := before[id]; ok && all[i].Requests > old.Requests+1 {
			r.busyUntil = time.Now().Add(busyFor)
		}
		r.status[id] = all[i]
		// r.now is the latest time that any server has reported.
		if all[i].Time.After(r.now) {
			r.now = all[i].Time
		}
	}
	return nil
}

// begin starts the given step: it replaces the tasks in the State, and estimates their work.
func (r *online) begin(ctx context.Context, next step) error {
	var tasks []task
	var total int64
	switch next {
	case stepFiles, stepTables:
		for _, id := range r.services() {
			tasks = append(tasks, task{Service: id})
			total += r.status[id].Entries
		}
	case stepNames:
		if err := r.checkSlotTable(ctx); err != nil {
			return err
		}
		for _, id := range r.volume.Names {
			names, _ := r.Servers.Name(id).CountNames(ctx) // only an estimate, so an error does not matter
			tasks = append(tasks, task{Service: id, Slots: r.volume.KeySlotsOf(id)})
			total += names
		}
	case stepObjects:
		for _, id := range r.volume.Objects() {
			tasks = append(tasks, task{Service: id})
			total += r.status[id].Objects
		}
	}
	r.state.Step = next
	r.state.Tasks = tasks
	r.state.Done = 0
	r.state.Total = total
	return nil
}

// runSlice gives one time slice to a task. Damage that stops the server's check becomes a finding,
// and ends the task.
func (r *online) runSlice(ctx context.Context, of task) (t *taskSlice, err error) {
	t = &taskSlice{task: of}
	switch _, present := r.status[t.Service]; {
	case !present: // the server was removed from the volume
		t.done = true
	case r.state.Step == stepFiles:
		err = r.checkFiles(ctx, t)
	case r.state.Step == stepTables:
		err = r.checkPart(ctx, t, cluster.CheckTables)
	case r.state.Step == stepNames:
		err = r.checkLinks(ctx, t)
	default:
		err = r.checkBlocks(ctx, t)
	}
	if kind := fault.KindOf(err); kind == fault.Corrupt || kind == fault.Internal {
		t.found(t.Service, "the check of its %s has ended at this damage: %v", stepTitles[r.state.Step], err)
		t.done = true
	} else if err != nil {
		return nil, fmt.Errorf("check the %s of service %s: %w", stepTitles[r.state.Step], t.Service, err)
	}
	return t, nil
}

// checkFiles lets a server go on checking its files. At the end, it also checks that the service's
// directory has all that the next start needs.
func (r *online) checkFiles(ctx context.Context, t *taskSlice) error {
	if err := r.checkPart(ctx, t, cluster.CheckFiles); err != nil || !t.done {
		return err
	}
	_, err := discovery.CheckService(r.FS, t.Service)
	if !errors.Is(err, fault.Precondition) {
		return err
	}
	t.found(t.Service, "it would not start again: %v", err)
	// If the service has just been removed from the volume, checkUnchanged fails the round, which
	// discards this finding.
	return r.checkUnchanged()
}

// checkPart lets a server go on with its own check of its files or tables for one time slice.
func (r *online) checkPart(ctx context.Context, t *taskSlice, part cluster.CheckedPart) error {
	reply, err := r.checker(t.Service).CheckPart(ctx, cluster.CheckPartRequest{Check: r.state.ID, Part: part})
	if err != nil {
		return err
	}
	t.Read = reply.Entries
	t.done = reply.Done
	for _, p := range reply.Problems {
		t.found(t.Service, "%s", p)
	}
	return nil
}

// checkUnchanged makes the round fail if the volume has other servers or slots than r.volume says.
func (r *online) checkUnchanged() error {
	now, err := discovery.LoadVolume(r.FS, r.Volume)
	if err == nil && now.Epoch != r.volume.Epoch {
		return fault.New(fault.Unavailable, "the servers or the slots of the volume are changing")
	}
	return err
}

// skipped returns the period since the check began, shifted by the skew of clocks. The check leaves
// out objects that were created in it, so that it ends however fast clients write.
func (r *online) skipped() cluster.Period {
	return cluster.Period{From: r.state.Begun.Add(clockSkew), To: r.now.Add(clockSkew)}
}

func (r *online) services() []cluster.ServiceID {
	return slices.Concat(r.volume.Names, r.volume.Objects())
}

func (r *online) checker(id cluster.ServiceID) cluster.Checker {
	if id.Type() == cluster.TypeName {
		return r.Servers.Name(id)
	}
	return r.Servers.Object(id)
}

// askEach calls ask for all the servers in parallel. Its error names the server.
func askEach(ids []cluster.ServiceID, ask func(i int, id cluster.ServiceID) error) error {
	return together.Each(len(ids), len(ids), func(i int) error {
		if err := ask(i, ids[i]); err != nil {
			return fmt.Errorf("service %s: %w", ids[i], err)
		}
		return nil
	})
}
