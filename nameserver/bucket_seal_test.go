package nameserver

import (
	"context"
	"errors"
	"testing"

	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/rpc/wire"
)

// TestHoldDuringMove moves the slots of a closed bucket to a name server that does not know the
// bucket. The bucket's upload must wait until the bucket is open again, and then arrive with its
// usage counters.
func TestHoldDuringMove(t *testing.T) {
	t.Parallel()
	const slotsPerBucket, firstServer = 64, 0
	v := newSlotVolume(t, slotsPerBucket)
	a := v.servers[0].Load()
	b := v.servers[1].Load()
	const bucket = 7
	u := cluster.Upload{ID: cluster.NewUploadID(), Key: "dir/key", Initiated: when}
	const epoch = 5

	// No message is lost. The hook only tells when the source has begun to send names.
	filled := make(chan struct{}, 1)
	v.lose = func(m cluster.SlotMessage) (request, reply bool) {
		// The first SlotsFill message says which buckets are closed or sealed, and the later ones
		// have names.
		if m.Step == cluster.SlotsFill && m.Seq > 1 {
			pause.Wake(filled)
		}
		return false, false
	}
	err := errors.Join(a.CreateUpload(ctxb, bucket, u), a.HoldBucket(ctxb, bucket, epoch), a.RecountUsage(ctxb),
		a.CollectNow(ctxb), a.Check(ctxb), a.MoveSlots(ctxb, everySlot, nameB))
	if err != nil {
		t.Fatal(err)
	}
	<-filled

	// Open the bucket again on both servers, and let the move end.
	if err := errors.Join(b.UnsealBucket(ctxb, bucket, epoch), a.UnsealBucket(ctxb, bucket, epoch)); err != nil {
		t.Fatal(err)
	}
	v.move(t, firstServer, everySlot)
	if _, err := b.GetUpload(ctxb, bucket, u.Key, u.ID); errors.Join(err, b.Check(ctxb)) != nil {
		t.Errorf("the upload: %v; the tables: %v", err, b.Check(ctxb))
	}
}

// olderServer is a name server of 0.2.0, which does not know HOLD_BUCKET.
type olderServer struct{ to cluster.NameServer }

func (s olderServer) Call(ctx context.Context, op uint16, request, reply []byte) ([]byte, error) {
	if wire.OpName(op) == "HOLD_BUCKET" {
		return nil, fault.New(fault.NotSupported, "operation %d", op)
	}
	return wire.ServeName(ctx, s.to, op, request, reply[:0])
}

// TestHoldOnOlderServer checks that HoldBucket also closes a bucket on a server that does not know
// the call, as during a rolling upgrade.
func TestHoldOnOlderServer(t *testing.T) {
	t.Parallel()
	const (
		bucket         = 7
		epoch          = 5
		slotsPerBucket = 64
	)
	s := newSlotVolume(t, slotsPerBucket).servers[0].Load()
	if err := wire.NewNameServer(olderServer{s}).HoldBucket(ctxb, bucket, epoch); err != nil {
		t.Fatal(err)
	}
	if _, err := s.List(ctxb, cluster.ListRequest{Bucket: bucket}); !errors.Is(err, fault.NoBucket) {
		t.Errorf("got %v, want fault.NoBucket", err)
	}
}
