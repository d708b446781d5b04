// Package turn lets one gateway at a time do background work of a volume. A record of the service
// bucket has the state of the work. The gateway that works changes it from time to time. When it
// has not changed for long, another gateway continues.
//
// Two gateways may work at the same time for a moment, for example when one was frozen. The next
// change of the slower one fails: see [Taken].
package turn

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Turn is the right to work, as one gateway sees it. Only one goroutine may use it.
type Turn[S any] struct {
	Topology cluster.Topology
	Record   string // its name
	Clock    func() time.Time

	epoch   cluster.Epoch // of the record when it was read last
	since   time.Time     // since when the record has it
	changed time.Time     // when this gateway changed the record
}

// Read returns the state, and for how long it has not changed while this gateway looked. Without a
// record, found is false, and the time means nothing.
func (t *Turn[S]) Read(ctx context.Context) (s S, unchanged time.Duration, found bool, err error) {
	s, epoch, err := Read[S](ctx, t.Topology, t.Record)
	if err != nil {
		return s, 0, false, err
	}
	now := t.Clock()
	if epoch != t.epoch {
		t.epoch, t.since = epoch, now
	}
	return s, now.Sub(t.since), epoch != 0, nil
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
	ns, err := t.Topology.NameServerOfRecord(t.Record)
	if err != nil {
		return err
	}
	value, err := json.Marshal(s)
	if err != nil {
		return err
	}
	change := cluster.RecordChange{Name: t.Record, Value: value, Expect: t.epoch}
	if err := ns.ApplyRecords(ctx, []cluster.RecordChange{change}); err != nil {
		return err
	}
	t.epoch++
	t.changed = t.Clock()
	t.since = t.changed
	return nil
}

// Keep is Write if this gateway has not changed the state for a time. The others then see that it
// still works.
func (t *Turn[S]) Keep(ctx context.Context, s *S, after time.Duration) error {
	if t.Clock().Sub(t.changed) < after {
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
