package objserver

import (
	"testing"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/testkit/goldentest"
)

// TestGoldenTrash checks the stored form of a trash record.
func TestGoldenTrash(t *testing.T) {
	t.Parallel()
	want := cluster.TrashedObject{Object: goldenID(), State: cluster.TrashKept, Size: 5000,
		Since: time.UnixMilli(1709209815123).UTC()}
	key, value := appendTrashKey(nil, want.Object), encodeTrashed(want)
	if got, err := decodeTrashed(key, value); err != nil || got != want {
		t.Errorf("got %+v, %v", got, err)
	}
	goldentest.Check(t, "trash", append(key, value...))
}
