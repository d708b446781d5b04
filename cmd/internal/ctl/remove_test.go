package ctl

import (
	"os"
	"path/filepath"
	"testing"

	"ostor/internal/fault"
	"ostor/internal/testkit/storetest"
)

// TestRemove checks that remove-service and remove-vol refuse dangerous or unconfirmed removals,
// and that a confirmed remove-vol deletes a stopped volume.
func TestRemove(t *testing.T) {
	t.Parallel()
	dir := storetest.Copy(t)
	h := host(t)
	const volume = "0100000000000001"

	// The only name server and the only object server cannot be removed, nor can an unknown server.
	// A volume is removed only if its id is repeated correctly.
	h.refused(fault.Precondition, "has records of buckets and users", "remove-service", dir, nsID)
	h.refused(fault.Precondition, "no other object server", "remove-service", dir, osID)
	h.refused(fault.NotFound, "has a service", "remove-service", dir, "1000000000000077")
	h.refused(fault.Precondition, "Nothing is deleted yet", "remove-vol", dir, volume)
	h.refused(fault.Invalid, "want "+volume, "remove-vol", dir, volume, "--delete-everything-in", "1")
	h.refused(fault.NotFound, "no volume", "remove-vol", dir, "0100000000000002", "--delete-everything-in",
		"0100000000000002")

	// fsck releases the services, so the removal need not wait for their leases.
	h.must("0 problems", "fsck", dir)

	// The second removal must succeed too, although nothing is left to do.
	for range 2 {
		h.must("removed volume "+volume, "remove-vol", dir, volume, "--delete-everything-in", volume)
		for _, d := range []string{"services", "volumes/" + volume} {
			left, err := os.ReadDir(filepath.Join(dir, d))
			hasOnlyMarker := len(left) == 1 && left[0].Name() == "removed"
			isCleared := len(left) == 0 || hasOnlyMarker
			if err != nil || !isCleared {
				t.Errorf("%s has %v, %v", d, left, err)
			}
		}
	}
}
