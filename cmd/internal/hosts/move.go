package hosts

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/discovery/agent"
	"ostor/fsbackend"
	"ostor/internal/cli"
	"ostor/internal/cli/progress"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/mounts"
	"ostor/internal/ops/move"
	"ostor/internal/text/parse"
)

// A move copies the store in rounds. Each round restarts the servers by a handover, so that they
// write to new files and the former ones no longer change. It then copies these sealed files. What
// clients write meanwhile is left for the next round, or for the downtime.
const (
	// A server with fewer unsealed bytes is not worth a handover.
	worthSealing = 4 << 20
	// No further round begins if all servers together have at most this many unsealed bytes.
	fewBytes  = 32 << 20
	maxRounds = 8
)

// callLimit is the timeout of a call to an agent. It is long because a gateway may take two minutes
// to stop.
const callLimit = 3 * time.Minute

// MoveOptions are what the operator has chosen for ostor cluster move.
type MoveOptions struct {
	To     string // the new directory
	Finish bool   // also stop the cluster, and switch to the new directory
	// DefaultRedundancy means that the servers' new directories do not get the file system
	// attributes of the old ones.
	DefaultRedundancy bool
	Terminal          io.Writer
}

// Relocation is the plan of ostor cluster move, and its result.
type Relocation struct {
	*site
	MoveOptions
	Online   move.Copied // what was copied while the cluster served clients
	Offline  move.Copied // what was copied while the cluster was stopped
	Downtime time.Duration
	Unsealed int64 // roughly how many bytes were left to copy after the last round
	IsDone   bool  // the store is in the new directory

	move      *move.Move
	stoppedAt time.Time
	served    []cluster.HostID // the hosts whose agents ran before the cluster was stopped
}

// Move plans the move of this host's store to another directory.
func Move(ctx context.Context, o Options, w MoveOptions) (*Relocation, error) {
	found, err := readSite(o)
	if err != nil {
		return nil, err
	}
	r := &Relocation{site: found, MoveOptions: w}
	r.To, err = filepath.Abs(w.To)
	if err != nil {
		return nil, err
	}
	if !r.isMember() {
		return nil, refuse("run this command on a host of the cluster, with the store's file system mounted. For a " +
			"store without a cluster, stop ostor, and copy the directory with cp -a")
	}
	// This host's store already is in the new directory.
	if r.Dir == r.To {
		r.IsDone = true
		return r, nil
	}

	// Plan the steps that remain after any earlier attempt.
	_, stage, err := move.Read(r.fs)
	if err != nil {
		return nil, err
	}
	if stage >= move.Stopped && !w.Finish {
		// The store is stopped or has moved, so only --finish can go on. The error explains that.
		return nil, daemon.CheckNotMoved(r.Dir)
	}
	if err := r.checkDestination(ctx); err != nil {
		return nil, err
	}
	r.add("check that each host can use "+r.To, r.begin)
	if stage != move.Done {
		r.add("copy the store while clients work", r.copyInRounds)
	}
	if w.Finish && stage != move.Done {
		// If one of these two steps fails, resumingAfter lets the cluster continue in the old
		// directory.
		r.add("stop the cluster", r.resumingAfter(r.stop))
		r.add("copy the rest, and retire "+r.Dir, r.resumingAfter(r.copyRest))
	}
	if w.Finish {
		r.add("wait until the hosts serve "+r.To, r.complete)
	}
	return r, nil
}

// checkDestination returns all that this host finds wrong with the new directory.
func (r *Relocation) checkDestination(ctx context.Context) error {
	errSameStore := refuse("%s is the cluster's store by another path, so nothing must be copied. On one host after "+
		"the other, run: ostor cluster join %[1]s", cli.Quote(r.To))
	if parse.SamePath(r.To, r.Dir) {
		return errSameStore
	}
	if parse.IsBelow(r.To, r.Dir) || parse.IsBelow(r.Dir, r.To) {
		return refuse("%s and the store %s lie in each other: name another directory", r.To, r.Dir)
	}
	user, err := checkInstallation(ctx)
	if err != nil {
		return err
	}

	// Check the content of the new directory. If it already holds this cluster, it may be the same
	// store under a second mount.
	there, err := readSite(Options{Dir: r.To, Settings: r.Settings})
	if err != nil {
		return err
	}
	if err := move.Check(move.Options{From: r.Dir, To: r.To, Source: r.fs, Target: there.fs}); err != nil {
		if there.wasAdded() && there.checkIsSameStore() == nil {
			return errSameStore
		}
		return err
	}

	// Check the new mount as a host that joins would.
	if !r.Settings.New && !daemon.OnOwnMount(r.To) {
		return refuse("%s is on the root file system of this host: mount the new file system, and name a "+
			"directory on it. If the other hosts do share this directory, add --new", r.To)
	}
	verdict := mounts.Judge(there.nearestDir())
	there.Settings.AcceptUnsafeMount = true // Each agent judges its own mount by its own settings.
	if err := (&Setup{site: there}).checkMount(ctx, user, verdict); err != nil {
		return err
	}

	// Tell the operator what to expect.
	r.choose("from", r.Dir, "on "+mounts.Judge(r.Dir).Type)
	r.choose("to", r.To, "on "+verdict.Type)
	r.Notes = there.Notes
	// BlocksFiles says that the loss of a host can block its files on such a file system for longer
	// than gateways hold requests by default.
	if r.Finish && verdict.BlocksFiles && !mounts.Judge(r.Dir).BlocksFiles {
		r.note("A takeover on %s takes longer. So that requests wait for it, run this on one host after the other:\n"+
			"  ostor cluster join %s", verdict.Name, cli.Quote(r.To))
	}
	// The list only serves a note, so an error does not stop the move.
	if others, _ := move.LeftBehind(r.fs); len(others) > 0 {
		r.note("These names in %s are no part of the store, and are not copied: %s", r.Dir, strings.Join(others, ", "))
	}
	return r.checkAttributes(ctx, there.nearestDir())
}

// checkAttributes refuses a destination whose file system does not accept the attributes that set
// the redundancy of the servers' files.
func (r *Relocation) checkAttributes(ctx context.Context, dir string) error {
	ids, err := discovery.Services(r.fs)
	if err != nil || r.DefaultRedundancy {
		return err
	}
	checked := map[string]bool{}
	for _, id := range ids {
		text, err := discovery.AttributesOf(r.fs, id)
		if err != nil {
			return err
		}
		if checked[text] {
			continue
		}
		checked[text] = true
		if _, err := daemon.AttributesFor(ctx, dir, text); err != nil {
			return refuse("server %s has the redundancy %s, which %s cannot give it (%v). To use the default "+
				"redundancy of that file system, add --default-redundancy", id, text, dir, err)
		}
	}
	return nil
}

// begin creates the new directory, starts the move or resumes an earlier one, and lets each agent
// check that directory.
func (r *Relocation) begin(ctx context.Context) error {
	_, stageBefore, err := move.Read(r.fs)
	if err != nil {
		return err
	}
	if err := daemon.MakeDir(r.To); err != nil {
		return err
	}
	// Give the new directory to the user of the services. After a finished move, leave it alone,
	// because hosts may already serve it.
	if stageBefore != move.Done {
		if err := daemon.GiveToServices(r.To); err != nil {
			return err
		}
	}
	o := move.Options{From: r.Dir, To: r.To, Source: r.fs}
	o.Target, err = fsbackend.NewOS(r.To)
	if err != nil {
		return err
	}
	// Give the servers' new directories the attributes of the old ones, unless the operator wants
	// the default redundancy of the new file system.
	if !r.DefaultRedundancy {
		o.SetAttributes = func(dir, text string) error {
			attributes, err := daemon.AttributesFor(ctx, r.To, text)
			if err != nil {
				return err
			}
			return attributes.Set(dir)
		}
	}
	r.move, err = move.Open(o)
	// The hosts need no check once the move is past the stage of copying.
	if err != nil || r.move.Stage() != move.Copying {
		return err
	}
	err = r.checkHosts(ctx)
	// If a new move fails this first check, cancel it, so that the operator can name another
	// directory.
	if err != nil && stageBefore == move.NotMoving {
		closeErr := r.Close()
		_, cancelErr := move.Cancel(context.WithoutCancel(ctx), o.Source, o.Target)
		return errors.Join(err, closeErr, cancelErr)
	}
	return err
}

// Close releases the move, so that another command can work on it.
func (r *Relocation) Close() error {
	if r.move == nil {
		return nil
	}
	m := r.move
	r.move = nil
	return m.Close()
}

// checkHosts returns an error if a running host could not follow the store to its new directory. It
// records the running hosts in r.served.
func (r *Relocation) checkHosts(ctx context.Context) error {
	living, err := agent.Living(r.fs, time.Now())
	if err != nil {
		return err
	}
	if len(living) == 0 {
		return refuse("no agent runs: start %s on each host, because the agents seal the files for the copy", agentUnit)
	}
	r.served = nil
	for _, b := range living {
		r.served = append(r.served, b.Host)
	}
	return r.askAll(ctx, living, daemon.CheckMove)
}

// askAll asks the agents of some hosts, in parallel, to take a step of the move.
func (r *Relocation) askAll(ctx context.Context, hosts []discovery.Heartbeat, step daemon.MoveStep) error {
	ctx, cancel := context.WithTimeout(ctx, callLimit)
	defer cancel()
	problems := make([]error, len(hosts))
	var asking sync.WaitGroup
	for i, h := range hosts {
		asking.Go(func() {
			const noServer = 0
			err := r.Settings.AskToMove(ctx, h, step, noServer)
			if errors.Is(err, fault.NotSupported) {
				problems[i] = refuse("%s runs an older ostor, which cannot follow a move: upgrade it", h.Hostname)
			} else if err != nil {
				problems[i] = fmt.Errorf("%s: %w", h.Hostname, err)
			}
		})
	}
	asking.Wait()
	return errors.Join(problems...)
}

// copyInRounds copies until little is left, or until clients write about as fast as it copies.
func (r *Relocation) copyInRounds(ctx context.Context) error {
	// If an earlier attempt was killed while the cluster was stopped, no server runs, and there is
	// nothing to copy in rounds. Move.Stop undoes the renames that the earlier attempt may have
	// made.
	if r.move.Stage() == move.Stopped {
		return r.move.Stop()
	}
	for round := 1; ; round++ {
		servers, err := move.Servers(r.fs)
		if err != nil {
			return err
		}
		// Count the bytes that are left, and end the rounds if another one would not help much. The
		// first round always runs.
		before := r.Unsealed
		r.Unsealed = 0
		for _, s := range servers {
			r.Unsealed += s.Unsealed
		}
		// A round gains little if it has reduced the rest by less than a quarter.
		gainsLittle := round > 2 && r.Unsealed > before*3/4
		isEnough := r.Unsealed <= fewBytes || gainsLittle || round > maxRounds
		if round > 1 && isEnough {
			return nil
		}
		if err := r.seal(ctx, servers); err != nil {
			return err
		}
		bar := progress.Start(r.Terminal, fmt.Sprintf("round %d", round), progress.Bytes)
		const totalIsFinal = true
		copied, err := r.move.CopySealed(ctx, func(total int64) { bar.SetTotal(total, totalIsFinal) }, bar.Add)
		bar.Finish()
		if err != nil {
			return err
		}
		r.Online.Files += copied.Files
		r.Online.Bytes += copied.Bytes
	}
}

// seal restarts one server after the other by a handover, and waits until each one writes to new
// files.
func (r *Relocation) seal(ctx context.Context, servers []move.Server) error {
	servers = keep(servers, func(s move.Server) bool { return s.Unsealed >= worthSealing })
	bar := progress.Start(r.Terminal, "handing over servers", progress.Items)
	defer bar.Finish()
	const totalIsFinal = true
	bar.SetTotal(int64(len(servers)), totalIsFinal)
	for _, s := range servers {
		if err := await(ctx, func() error { return r.askToSeal(ctx, s) }); err != nil {
			return err
		}
		bar.Add(1)
	}
	return nil
}

// askToSeal returns nil if a server writes to the files of a new generation, so that its former
// files are sealed. Otherwise it asks for a handover, and returns an error so that the caller
// retries.
func (r *Relocation) askToSeal(ctx context.Context, s move.Server) error {
	living, err := agent.Living(r.fs, time.Now())
	if err != nil {
		return err
	}
	// The server writes to new files once its home generation has changed.
	home, err := move.Home(r.fs, s.ID)
	if err != nil || home != s.Home {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, callLimit)
	defer cancel()
	for _, h := range living {
		if h.Condition(s.ID) == discovery.Active {
			err = errors.Join(err, r.Settings.AskToMove(ctx, h, daemon.SealServer, s.ID))
		}
	}
	return errors.Join(fmt.Errorf("server %s has not started again with new files: see ostor status", s.ID), err)
}

// resumingAfter wraps a step, so that the cluster continues in its old directory if the step fails.
func (r *Relocation) resumingAfter(step func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		err := step(ctx)
		// There is nothing to resume unless the move has left the cluster stopped.
		if err == nil || r.move.Stage() != move.Stopped {
			return err
		}
		if failed := r.move.Resume(); failed != nil {
			return errors.Join(err, failed, daemon.CheckNotMoved(r.Dir))
		}
		return fmt.Errorf("%w\nThe cluster continues in %s", err, r.Dir)
	}
}

// stop stops all gateways, and then all agents with their servers. In the other order, the last
// requests would wait for servers that never answer.
func (r *Relocation) stop(ctx context.Context) error {
	// Check the hosts again, because the copy may have taken days.
	if r.move.Stage() == move.Copying {
		if err := r.checkHosts(ctx); err != nil {
			return err
		}
	}
	r.stoppedAt = time.Now()
	if err := r.move.Stop(); err != nil {
		return err
	}
	// Ask the agents again and again, until none of them is alive.
	err := await(ctx, func() error {
		living, err := agent.Living(r.fs, time.Now())
		if err != nil || len(living) == 0 {
			return err
		}
		// The next heartbeats show which agents have stopped. The replies to StopAgent are ignored,
		// because an agent may exit before it replies.
		failed := r.askAll(ctx, living, daemon.StopGateways)
		_ = r.askAll(context.WithoutCancel(ctx), living, daemon.StopAgent)
		if failed != nil {
			// Keep only the text of the error. If the error is a refusal, wrapping it would end the
			// retries of await.
			return fmt.Errorf("an agent does not stop: %s", failed.Error())
		}
		return fmt.Errorf("the agent of %s does not stop", living[0].Hostname)
	})
	if err != nil {
		return err
	}
	return r.move.CheckReleased()
}

// copyRest copies what the rounds have left, while the cluster is stopped.
func (r *Relocation) copyRest(ctx context.Context) (err error) {
	bar := progress.Start(r.Terminal, "copying the rest", progress.Bytes)
	defer bar.Finish()
	r.Offline, err = r.move.Finish(ctx, bar.Add)
	return err
}

// complete makes the copy the store, and waits until the hosts have followed it.
func (r *Relocation) complete(ctx context.Context) error {
	if err := r.move.Complete(); err != nil {
		return err
	}
	r.IsDone = true
	// Update the membership of this host here, because its agent may not be running.
	if err := daemon.SetMemberMount(r.Settings.Local, r.To); err != nil {
		return err
	}

	// Wait until all servers are active in the new directory, and so are the gateways of the hosts
	// that ran before.
	var view agent.Overview
	err := await(ctx, func() (err error) {
		const noWait = 0
		view, err = agent.ReadOverview(ctx, r.move.Target, time.Now(), noWait)
		if err != nil {
			return err
		}
		for _, row := range view.Services {
			isExpected := row.Service.Type() != cluster.TypeGateway || slices.Contains(r.served, row.Host)
			if isExpected && row.Status != agent.StatusActive {
				return fmt.Errorf("the store has moved, but service %s is %s: see ostor status",
					row.Service, row.Status)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	if !r.stoppedAt.IsZero() {
		r.Downtime = time.Since(r.stoppedAt)
	}
	for _, h := range view.HostRows {
		if h.Status != agent.StatusActive {
			r.note("%s does not run. It follows at its next start if it mounts both directories. Otherwise run this "+
				"there: ostor cluster join %s", h.Name, cli.Quote(r.To))
		}
	}
	return nil
}

// CancelMove plans to delete the unfinished copy of a store. The store stays where it is.
func CancelMove(o Options) (*Plan, error) {
	s, err := readSite(o)
	if err != nil {
		return nil, err
	}
	if s.fs == nil {
		// The directory does not exist, which IsStore explains in its error.
		return nil, daemon.IsStore(s.Dir)
	}
	record, stage, err := move.Read(s.fs)
	switch {
	case err != nil:
		return nil, err
	case stage == move.NotMoving:
		return &s.Plan, nil
	case stage == move.Done:
		return nil, refuse("the move can no longer be cancelled. To complete it, run ostor cluster move %s --finish",
			cli.Quote(record.To))
	}
	s.add("end the move, and delete the copy in "+record.To, func(ctx context.Context) error {
		target, _ := fsbackend.NewOS(record.To) // nil if the file system of the copy is gone
		deleted, err := move.Cancel(ctx, s.fs, target)
		if err == nil && !deleted {
			s.note("This host does not see the copy in %s. If it still exists, delete it.", record.To)
		}
		return err
	})
	return &s.Plan, nil
}
