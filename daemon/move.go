package daemon

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"time"

	"ostor/discovery"
	"ostor/discovery/agent"
	"ostor/fsbackend"
	"ostor/internal/base/pause"
	"ostor/internal/cli"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/mounts"
	"ostor/internal/observe/logkey"
	"ostor/internal/ops/move"
	"ostor/internal/rpc"
)

// This file has the agent's part of ostor cluster move, which gives the store another directory.
// The agent exits for the last step of the move, and its supervisor starts it again. The new agent
// waits until that step has ended, and then serves whichever directory has the store.

// MoveStep is a step that ostor cluster move asks an agent to take. The request does not name the
// new directory: the agent reads it from the move's record in the store.
type MoveStep uint16

// The steps of a move. Their numbers are operations of the agent's RPC service.
const (
	CheckMove    MoveStep = 32 // the agent says whether it could serve the new directory
	SealServer   MoveStep = 33 // the agent hands over the server that the request names
	StopGateways MoveStep = 34 // the agent replies when its gateways have ended
	StopAgent    MoveStep = 35 // the agent ends with ExitLost
)

// gatewaysStoppedFor is how long an agent waits for StopAgent after StopGateways. Then it exits
// anyway, because the command may have been killed, and an agent must not go on without gateways.
const gatewaysStoppedFor = time.Minute

// AskToMove asks the agent of a host to take a step of a move. Only SealServer uses id. An agent of
// a release without moves returns fault.NotSupported.
func (c *Config) AskToMove(ctx context.Context, host discovery.Heartbeat, step MoveStep, id cluster.ServiceID) error {
	_, err := c.callAgent(ctx, host, uint16(step), binary.LittleEndian.AppendUint64(nil, uint64(id)))
	return err
}

// errStoppedForMove is the cause with which an agent stops cleanly for the last step of a move.
var errStoppedForMove = lostError{errors.New("the agent has stopped for the last step of ostor cluster move")}

// withMove adds the steps of a move to the calls that an agent answers.
func (p *Process) withMove(a *agent.Agent, next rpc.Handler) rpc.Handler {
	return func(ctx context.Context, c *rpc.Call) error {
		const idBytes = 8 // The request of each step is a service id.
		step := MoveStep(c.Op)
		// The steps are consecutive operations, from CheckMove to StopAgent. Pass all other calls
		// on.
		if step < CheckMove || step > StopAgent || len(c.Request) != idBytes {
			return next(ctx, c)
		}
		record, stage, err := move.Read(p.FS)
		if err != nil {
			return err
		}
		switch {
		// Refuse any step if no move has begun. While the move is still copying, refuse the last
		// two steps, which stop the gateways and the agent.
		case stage == move.NotMoving, step >= StopGateways && stage == move.Copying:
			return fault.New(fault.Precondition, "its store in %s does not show the move", p.Path)
		case step == CheckMove:
			return p.checkDestination(record)
		case step == SealServer:
			a.HandOver(cluster.ServiceID(binary.LittleEndian.Uint64(c.Request)))
		case step == StopGateways:
			// Stop the agent after a while even if StopAgent never comes.
			defer func() { time.AfterFunc(gatewaysStoppedFor, func() { (*p.stop)(errStoppedForMove) }) }()
			return a.StopGateways(ctx)
		case step == StopAgent:
			(*p.stop)(errStoppedForMove)
		}
		return nil
	}
}

// checkDestination returns an error if this agent could not serve the store in its new directory.
func (p *Process) checkDestination(record move.Record) error {
	if !p.FollowsMoves {
		return fault.New(fault.Precondition, "its agent gets the store's directory from an argument or from "+
			"OSTOR_MOUNT: remove that, and restart the agent")
	}
	err := withDir(record.To, func(dir fsbackend.FS) error {
		// The new directory must show the record of this very move.
		arrival, err := move.Arrival(dir)
		if err != nil {
			return err
		}
		if arrival != record {
			return errors.New("it has other files there")
		}

		// The mount of the new directory must have the features that safety needs.
		scratch := "._probe-" + p.Host.ID.String() // A store ignores names that begin with "._".
		if err := dir.MkdirAll(scratch); err != nil {
			return err
		}
		defer func() { _ = dir.Remove(scratch) }()
		for _, f := range agent.Probe(dir, scratch, "probe") {
			if f.Required && f.Err != nil {
				return fault.Wrap(fault.NotSupported, f.Err, "the mount lacks %s", f.What)
			}
		}
		return nil
	})
	if err != nil {
		return fault.New(fault.Precondition, "its agent cannot use %s (%v): mount the same file system there, and "+
			"let the user ostor write to it", record.To, err)
	}
	if hazards := mounts.Judge(record.To).Hazards; len(hazards) > 0 && !p.Config.AcceptUnsafeMount {
		return fault.New(fault.Precondition, "its mount of %s is not safe: %s. Advice: %s. To use the mount as it "+
			"is, set accept-unsafe-mount, and restart the agent", record.To, hazards[0], hazards[0].Remedy)
	}
	return nil
}

// FollowMove waits until no move keeps the store of this host's cluster from being served, or until
// ctx ends. If the store has moved, FollowMove writes the new directory into this host's
// membership.
func FollowMove(ctx context.Context, log *slog.Logger) error {
	local, err := LocalDir()
	if err != nil {
		return nil //nolint:nilerr // a host without a local directory has no membership
	}
	logged := "" // the last obstacle that was logged
	for {
		next, obstacle := nextDirectory(memberMount())
		switch {
		case obstacle != nil:
			if obstacle.Error() != logged {
				logged = obstacle.Error()
				log.Warn("waiting for the move of the store", logkey.Error, obstacle)
			}
			if err := pause.For(ctx, time.Second/4); err != nil {
				return err
			}
		case next == "":
			return nil
		default:
			log.Info("following the store to its new directory", "dir", next)
			if err := SetMemberMount(local, next); err != nil {
				return err
			}
		}
	}
}

// nextDirectory returns where the store in dir has moved, or "" if it is still there. The error
// says why neither directory can be served now.
func nextDirectory(dir string) (string, error) {
	record, stage := moveOf(dir)
	switch stage {
	case move.NotMoving, move.Copying:
		return "", nil
	case move.Stopped:
		return "", CheckNotMoved(dir)
	}

	// The store has left dir. Its new directory must be mounted on this host, and have the record
	// of the same move.
	err := withDir(record.To, func(next fsbackend.FS) error {
		if arrival, err := move.Arrival(next); err != nil || arrival != record {
			return errors.Join(err, errors.New("it has not this store"))
		}
		return nil
	})
	if err != nil {
		return "", fault.New(fault.Unavailable, "the store has moved to %s: mount its file system", record.To)
	}
	// Follow the store only if it is complete in the new directory, or is moving on from there.
	if _, further := moveOf(record.To); further == move.NotMoving && IsStore(record.To) != nil {
		return "", fault.New(fault.Unavailable, "the move of the store is not complete. If it does not run any more, "+
			"run ostor cluster move %s --finish", cli.Quote(record.To))
	}
	return record.To, nil
}

// CheckNotMoved returns fault.Unavailable if the store in dir has moved away, or is stopped for the
// last step of its move, or has not arrived there yet.
func CheckNotMoved(dir string) error {
	record, stage := moveOf(dir)
	switch stage {
	case move.Stopped:
		return fault.New(fault.Unavailable, "the cluster is stopped for the last step of its move. If that does not "+
			"run any more, run ostor cluster move %s --finish, or ostor cluster move --cancel", cli.Quote(record.To))
	case move.Done:
		return fault.New(fault.Unavailable, "%s is an outdated copy: the store has moved to %s. If the move was "+
			"interrupted, run ostor cluster move %s --finish", dir, record.To, cli.Quote(record.To))
	}
	var isCopy bool
	// Ignore an error, because the caller's next use of dir runs into the same one.
	_ = withDir(dir, func(fsys fsbackend.FS) error {
		isCopy = move.IsUnfinishedCopy(fsys)
		return nil
	})
	if isCopy {
		return fault.New(fault.Unavailable, "%s has the unfinished copy of a store. To make it the cluster's store, "+
			"run ostor cluster move %s --finish", dir, cli.Quote(dir))
	}
	return nil
}

// moveOf returns the record and the stage of the move that leads away from dir. After an error, it
// returns move.NotMoving. That is safe: the caller's next step runs into any error of the mount,
// and a store that has moved cannot be served in any case.
func moveOf(dir string) (record move.Record, stage move.Stage) {
	err := withDir(dir, func(store fsbackend.FS) (err error) {
		record, stage, err = move.Read(store)
		return err
	})
	if err != nil {
		return record, move.NotMoving
	}
	return record, stage
}

// withDir opens a directory only for the time of a call, so that it can be unmounted afterwards.
func withDir(dir string, use func(fsbackend.FS) error) error {
	fsys, err := fsbackend.NewOS(dir)
	if err != nil {
		return err
	}
	return errors.Join(use(fsys), fsys.(io.Closer).Close())
}
