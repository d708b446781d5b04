// Package turn lets one gateway at a time do background work of a volume. A record of the service
// bucket has the state of the work, as JSON. The gateway that works changes it from time to time.
// When it has not changed for long, another gateway continues. Package claim decides who works.
//
// Two gateways may work at the same time for a moment, for example when one was frozen. The next
// change of the slower one fails: see [Taken].
package turn

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"ostor/gateway/internal/claim"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Turn is the right to work, as one gateway sees it. Only one goroutine may use it.
type Turn[S any] struct {
	Topology cluster.Topology
	Record   string // its name
	Clock    func() time.Time

	claim claim.Claim
}

// Read returns the state, and for how long it has not changed while this gateway looked. Without a
// record, found is false, and the time means nothing.
func (t *Turn[S]) Read(ctx context.Context) (s S, unchanged time.Duration, found bool, err error) {
	s, epoch, err := Read[S](ctx, t.Topology, t.Record)
	if err != nil {
		return s, 0, false, err
	}
	return s, t.claim.Observe(epoch, t.Clock()), epoch != 0, nil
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

// Write changes the state. With that a gateway takes the turn, and keeps it. Write returns
// fault.Precondition when another gateway has changed the state since Read.
func (t *Turn[S]) Write(ctx context.Context, s *S) error {
	value, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return t.claim.Write(ctx, t.Topology, t.Record, value, t.Clock)
}

// Keep is Write if this gateway has not changed the state for a time. The others then see that it
// still works.
func (t *Turn[S]) Keep(ctx context.Context, s *S, after time.Duration) error {
	if t.Clock().Sub(t.claim.Written()) < after {
		return nil
	}
	return t.Write(ctx, s)
}

// Taken hides the error of work that ended because another gateway has taken the turn.
func Taken(err error) error {
	if errors.Is(err, fault.Precondition) {
		return nil
	}
	return err
}
