package intent

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"ostor/internal/base/hold"
	"ostor/internal/base/hold/holdtest"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// moving is a store with one name server and one empty bucket. The first removal of the bucket gets
// no answer.
type moving struct {
	cluster.Topology
	cluster.NameServer
	executed bool // the removal that gets no answer takes effect
	away     int  // how many reads of the bucket fail after the removal that gets no answer
	rival    bool // another request deletes the bucket when it is open again

	// The field "tried" is set by the first call that asks for the removal. The field "gone" is set
	// once the bucket is deleted.
	tried, gone bool
}

func (m *moving) Shares(cluster.BucketID) ([]cluster.Share, error)                      { return nil, nil }
func (m *moving) NameServerOfBucket(string) (cluster.NameServer, error)                 { return m, nil }
func (m *moving) NameServerOfRecord(string) (cluster.NameServer, error)                 { return m, nil }
func (m *moving) EachNameServer(f func(cluster.NameServer) error) error                 { return f(m) }
func (*moving) ApplyRecords(context.Context, []cluster.RecordChange) error              { return nil }
func (*moving) HoldBucket(context.Context, cluster.BucketID, cluster.Epoch) error       { return nil }
func (*moving) SealBucket(context.Context, cluster.BucketID, cluster.Epoch, bool) error { return nil }
func (*moving) UpdateBucket(_ context.Context, b cluster.Bucket) (cluster.Bucket, error) {
	return b, nil
}

// UnsealBucket opens the bucket again, which is when the rival deletes it.
func (m *moving) UnsealBucket(context.Context, cluster.BucketID, cluster.Epoch) error {
	m.gone = m.rival
	return nil
}

// GetBucket fails with fault.Unavailable for the next m.away calls. After that it returns the
// bucket, unless m.gone is set.
func (m *moving) GetBucket(_ context.Context, name string) (cluster.Bucket, error) {
	switch {
	case m.away > 0:
		m.away--
		return cluster.Bucket{}, fault.Unavailable
	case m.gone:
		return cluster.Bucket{}, fault.NoBucket
	}
	return cluster.Bucket{Name: name}, nil
}

// DeleteBucket hangs until its context ends on the first call, and works on later ones.
func (m *moving) DeleteBucket(ctx context.Context, _ string, _ cluster.BucketID, _ cluster.Epoch) error {
	switch {
	case !m.tried:
		m.tried = true
		// The test case decides whether the call takes effect although it gets no answer.
		m.gone = m.executed
		<-ctx.Done()
		return ctx.Err()
	case m.gone:
		return fault.NoBucket
	}
	m.gone = true
	return nil
}

// TestHeldDeletion lets the first attempt to delete a bucket time out, in a request that may wait
// for a name server. The request must succeed. It may get NoBucket instead only if another request
// has deleted the bucket.
func TestHeldDeletion(t *testing.T) {
	t.Parallel()
	// In the field "store", "executed" says that the first attempt takes effect, "away" is how many
	// reads of the bucket fail, and "rival" lets another request delete the bucket.
	for name, tc := range map[string]struct {
		store moving
		force bool
		want  error
	}{
		"not executed":                   {},
		"executed":                       {store: moving{executed: true}},
		"executed, and long away":        {store: moving{executed: true, away: 1}},
		"not executed, and long away":    {store: moving{away: 1}},
		"executed by force":              {store: moving{executed: true}, force: true},
		"undone, and deleted by another": {store: moving{rival: true}, want: fault.NoBucket},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx := hold.With(t.Context(), &holdtest.Request{For: time.Minute})
				err := New(&tc.store, nil).DeleteBucket(ctx, cluster.Bucket{Name: "shop"}, tc.force)
				if !errors.Is(err, tc.want) || !tc.store.gone {
					t.Errorf("got %v, want %v; the bucket is gone: %v", err, tc.want, tc.store.gone)
				}
			})
		})
	}
}
