package restart

import (
	"context"
	"errors"

	"ostor/discovery"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// answer is what a rollout has learnt from one request to a host.
type answer struct {
	Reply
	member discovery.Member
	err    error // why the agent has not answered; nil if it has
}

var errStopped = errors.New("its agent is stopped")

// ask sends a request to the agent of a host. It reads the agent's address from the mount each
// time, because a restart can change it.
func (r *Rollout) ask(ctx context.Context, id cluster.HostID, q Request) answer {
	var a answer
	a.member, a.err = discovery.ReadMember(r.FS, id)
	if a.err != nil {
		return a
	}
	if last := a.member.Last; last.Leaving || len(last.Addresses) == 0 {
		a.err = errStopped
		return a
	}
	limit := callLimit
	if q.Action == Check {
		limit = checkLimit
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	q.Rollout = r.id
	q.Operator = r.Operator.Address
	a.Reply, a.err = r.Call(ctx, a.member.Last, q)
	return a
}

// isTooOld reports whether the agent is of a release that does not know the requests of a rollout.
func (a answer) isTooOld() bool { return errors.Is(a.err, fault.NotSupported) }

// failure returns why the agent has not performed the request, or nil.
func (a answer) failure() error {
	if a.ReservedBy != "" {
		return fault.New(fault.Exists, "%s is restarting the cluster. If that command was killed, try again in %.0f s",
			a.ReservedBy, reservedFor.Seconds())
	}
	return a.err
}

// trouble returns the reason why the host does not serve, or why its agent gave no report.
func (a answer) trouble() string {
	switch {
	case a.err == nil && a.ReservedBy != "":
		return a.failure().Error()
	case a.err == nil:
		return a.Reason
	case a.member.StartError != "":
		return "its agent cannot start: " + a.member.StartError
	case errors.Is(a.err, errStopped):
		return a.err.Error()
	}
	return "its agent does not answer: " + a.err.Error()
}
