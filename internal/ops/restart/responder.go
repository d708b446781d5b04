package restart

import (
	"context"
	"crypto/rand"
	"sync"
	"time"

	"ostor/internal/fault"
)

// reservedFor is how long an agent stays reserved for a rolling restart after the last request of
// that restart.
const reservedFor = 20 * time.Second

// Action is what a request asks for. Every action but Release also reserves the agent.
type Action string

// The actions.
const (
	Reserve Action = "reserve"
	Report  Action = "report"  // report the state of the host
	Check   Action = "check"   // find out whether the next process could start with its settings
	Restart Action = "restart" // begin the restart, and reply at once
	Release Action = "release"
)

// Request is a call of a rollout to an agent. It travels as JSON, so both sides ignore fields of
// later releases.
type Request struct {
	Action   Action `json:"action"`
	Rollout  string `json:"rollout"`           // a random id that identifies the rollout
	Operator string `json:"operator"`          // USER@HOST, for messages
	Process  string `json:"process,omitempty"` // for Restart: the id of the process to end (Reply.Process)
}

// Phase says whether a host serves.
type Phase string

// The phases.
const (
	Starting   Phase = "starting" // the host does not serve yet, but needs no help
	Serving    Phase = "serving"
	Failing    Phase = "failing" // the host will not serve until somebody acts
	Restarting Phase = "restarting"
)

// State describes whether a host and the servers of its cluster serve.
type State struct {
	Phase  Phase  `json:"phase,omitempty"`
	Reason string `json:"reason,omitempty"` // why the host does not serve
	Away   int    `json:"away,omitempty"`   // how many servers of the cluster serve on no host
}

// Reply is the answer of an agent.
type Reply struct {
	State          // set only in the reply to Report
	Process string `json:"process"` // a random id of the agent's process, new after each restart
	Version string `json:"version"`
	// ReservedBy is the operator of another rollout that has reserved the agent. If it is set, the
	// agent has not performed the request.
	ReservedBy string `json:"reserved_by,omitempty"`
	// Refusal says why the next process could not start. It is set only in the reply to Check.
	Refusal string `json:"refusal,omitempty"`
}

// Host is what a Responder needs of its agent.
type Host interface {
	// State returns the current state of the host.
	State(ctx context.Context) State
	// Check returns why the agent could not start again with its present settings, or nil.
	Check(ctx context.Context) error
	// Restart begins the restart and returns. It is called at most once.
	Restart(operator string)
}

// Responder answers the requests of rollouts in one process of an agent.
type Responder struct {
	host    Host
	process string
	version string

	mu         sync.Mutex
	reservedBy Request   // the last request of the rollout that has the reservation
	until      time.Time // when the reservation expires
	restarting bool
}

// NewResponder returns the responder of an agent. version is the version of ostor that the agent
// runs.
func NewResponder(host Host, version string) *Responder {
	return &Responder{host: host, process: rand.Text(), version: version}
}

// Answer performs a request. It returns fault.NotSupported for an unknown action.
func (r *Responder) Answer(ctx context.Context, q Request) (Reply, error) {
	reply := Reply{Process: r.process, Version: r.version}
	// Every request reserves this agent for its rollout, or releases it. If another rollout has the
	// reservation, only name that rollout's operator.
	if other, reserved := r.reserve(q); !reserved {
		reply.ReservedBy = other
		return reply, nil
	}
	switch q.Action {
	// r.reserve has done all that these actions need.
	case Reserve, Release:
	case Report:
		reply.State = r.state(ctx)
	case Check:
		if err := r.host.Check(ctx); err != nil {
			reply.Refusal = err.Error()
		}
	case Restart:
		// Ignore a request that was meant for an earlier process, or that comes twice.
		if q.Process == r.process && r.beginRestart() {
			r.host.Restart(q.Operator)
		}
	default:
		return Reply{}, fault.New(fault.NotSupported, "this agent does not know the action %q", q.Action)
	}
	return reply, nil
}

// reserve reserves the agent for the rollout that has sent q, or renews or releases that
// reservation. If another rollout has the reservation, reserved is false, and other is the operator
// of that rollout.
func (r *Responder) reserve(q Request) (other string, reserved bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if q.Rollout != r.reservedBy.Rollout && time.Now().Before(r.until) {
		return r.reservedBy.Operator, false
	}
	r.reservedBy = q
	r.until = time.Now().Add(reservedFor)
	if q.Action == Release {
		r.until = time.Time{}
	}
	return "", true
}

// state returns the state of the host, or the phase Restarting once a restart has begun.
func (r *Responder) state(ctx context.Context) State {
	r.mu.Lock()
	restarting := r.restarting
	r.mu.Unlock()
	if restarting {
		return State{Phase: Restarting, Reason: "it finishes its requests, and hands its servers over"}
	}
	return r.host.State(ctx)
}

// beginRestart records that the agent restarts. It returns true only for the first call.
func (r *Responder) beginRestart() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	first := !r.restarting
	r.restarting = true
	return first
}
