package discovery

import (
	"context"
	"testing"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// takingName is a name server that answers only for the slots that it has taken.
type takingName struct {
	cluster.NameServer
	taken cluster.SlotSet
}

func (n *takingName) TakenSlots(context.Context) (cluster.SlotSet, error) { return n.taken, nil }

// Lookup returns fault.Elsewhere until the server has taken any slot. Then Lookup finds every key.
func (n *takingName) Lookup(_ context.Context, r cluster.LookupRequest) (cluster.Entry, error) {
	if n.taken.Empty() {
		return cluster.Entry{}, fault.Elsewhere
	}
	return cluster.Entry{Key: r.Key}, nil
}

// TestUnpublishedSlots checks that lookups and listings reach the name server that has taken a
// slot, although the descriptor does not show the move.
func TestUnpublishedSlots(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	v, err := CreateVolume(fsys, VolumeSpec{Names: 2, Objects: 1})
	if err != nil {
		t.Fatal(err)
	}
	top, err := New(Options{FS: fsys, Volume: v.ID})
	if err != nil {
		t.Fatal(err)
	}
	defer top.Close()
	const bucket, key = 7, "dir/key"
	// The descriptor leads to the name server v.Names[from], but the other name server has taken
	// over its slots.
	from := v.keySlots()[v.BucketSlots.SlotOf(bucket, key)]
	receiver := &takingName{taken: v.KeySlotsOf(v.Names[from])}
	top.SetLocalName(v.Names[from], &takingName{})
	top.SetLocalName(v.Names[1-from], receiver)
	keys, err := top.KeysFor(bucket, key)
	if err == nil {
		_, err = keys.Lookup(t.Context(), cluster.LookupRequest{Bucket: bucket, Key: key})
	}
	if err != nil {
		t.Fatal(err)
	}
	shares, err := top.Shares(bucket)
	if err != nil || len(shares) != 1 || shares[0].NameServer != receiver {
		t.Errorf("a listing asks %v, %v; want only the receiver", shares, err)
	}
}
