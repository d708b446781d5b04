// Package leader elects the one gateway that does some background work of a volume. A record of the
// service bucket has the state of the work, as JSON. The gateway that works changes it from time to
// time. When it has not changed for long, another gateway continues. Package claim decides who
// works.
//
// Two gateways may work at the same time for a moment, for example when one was frozen. The next
// change of the slower one fails: see [IgnoreLost].
package leader

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"ostor/gateway/internal/claim"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Election is the choice of the gateway that does one job, as one gateway sees it. Only one
// goroutine may use it.
type Election[S any] struct {
	Topology cluster.Topology
	Record   string // the name of the record that has the job's state
	Clock    func() time.Time

	claim claim.Claim
}

// Read returns the job's state, and for how long this gateway has seen it unchanged. If there is no
// record, found is false, and unchanged means nothing.
func (e *Election[S]) Read(ctx context.Context) (s S, unchanged time.Duration, found bool, err error) {
	s, epoch, err := Read[S](ctx, e.Topology, e.Record)
	if err != nil {
		return s, 0, false, err
	}
	// A record that does not exist has the epoch 0.
	return s, e.claim.Observe(epoch, e.Clock()), epoch != 0, nil
}

// Read returns the state in a record, and its epoch. Without a record, both are zero.
func Read[S any](ctx context.Context, t cluster.Topology, record string) (s S, epoch cluster.Epoch, err error) {
	ns, err := t.NameServerOfRecord(record)
	if err != nil {
		return s, 0, err
	}
	r, err := ns.GetRecord(ctx, record)
	if fault.KindOf(err) == fault.NotFound {
		return s, 0, nil
	}
	if err == nil && r.Epoch != 0 {
		err = json.Unmarshal(r.Value, &s)
	}
	return s, r.Epoch, err
}

// Write stores the job's state. A gateway becomes the leader by a write, and stays it by further
// writes. Write returns fault.Precondition when another gateway has changed the state since Read.
func (e *Election[S]) Write(ctx context.Context, s *S) error {
	value, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return e.claim.Write(ctx, e.Topology, e.Record, value, e.Clock)
}

// Keep calls Write, unless this gateway's last write is more recent than the given duration. The
// write shows the other gateways that the leader still works.
func (e *Election[S]) Keep(ctx context.Context, s *S, after time.Duration) error {
	if e.Clock().Sub(e.claim.Written()) < after {
		return nil
	}
	return e.Write(ctx, s)
}

// IgnoreLost hides the error of work that ended because another gateway has become the leader.
func IgnoreLost(err error) error {
	if errors.Is(err, fault.Precondition) {
		return nil
	}
	return err
}
