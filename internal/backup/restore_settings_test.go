package backup

import (
	"bytes"
	"testing"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/cluster/overflow"
	"ostor/internal/testkit/must"
)

// TestLargeSettings restores a bucket whose settings are stored in pieces, and together are too
// large for one call. It restores the bucket into a new store, and into the same store after its
// deletion.
func TestLargeSettings(t *testing.T) {
	m, _ := modelOf(t)
	m.backup() // so that the next backup saves the settings as changes
	ctx := t.Context()
	saved := []cluster.Attribute{
		{ID: cluster.AttrWebsite, Value: bytes.Repeat([]byte("w"), 100<<10)},
		{ID: cluster.AttrMetrics, Value: bytes.Repeat([]byte("m"), overflow.MaxDeferredBytes)},
		{ID: cluster.AttrTiering, Value: bytes.Repeat([]byte("t"), 100<<10)},
	}
	must.Do(m.volume.addSettings(ctx, "one", saved))
	// Wait for the snapshot's time, which is rounded up to a millisecond.
	time.Sleep(time.Until(m.backup().Snapshot.Name.Time))
	check := func(where string) {
		t.Helper()
		b := must.Get(m.volume.getBucket(ctx, "one"))
		b = must.Get(overflow.Whole(ctx, m.volume, &b, cluster.AttrMetrics, cluster.AttrTiering))
		for _, a := range saved {
			if !bytes.Equal(cluster.GetAttribute(b.Attrs, a.ID), a.Value) {
				t.Errorf("%s, attribute %d has another value", where, a.ID)
			}
		}
	}
	other := restored(t, restoreOf(t, m.Backend, ""))

	m.deleteBucket("one")
	must.Get(m.restore(bucketOne, time.Time{}))
	check("in the same store")
	m.use(other)
	check("in a new store")
}
