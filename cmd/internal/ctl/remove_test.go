package ctl

import (
	"os"
	"path/filepath"
	"testing"

	"ostor/internal/fault"
	"ostor/internal/testkit/storetest"
)

// TestRemove removes a stopped volume. It must be hard to do that by accident.
func TestRemove(t *testing.T) {
	t.Parallel()
	dir := storetest.Copy(t)
	h := host(t)
	const volume = "0100000000000001"
	h.refused(fault.Precondition, "has records of buckets and users", "remove-service", dir, nsID)
	h.refused(fault.Precondition, "no other object server", "remove-service", dir, osID)
	h.refused(fault.NotFound, "has a service", "remove-service", dir, "1000000000000077")
	h.refused(fault.Precondition, "Nothing is deleted yet", "remove-vol", dir, volume)
	h.refused(fault.Invalid, "want "+volume, "remove-vol", dir, volume, "--delete-everything-in", "1")
	h.refused(fault.NotFound, "no volume", "remove-vol", dir, "0100000000000002", "--delete-everything-in",
		"0100000000000002")
	h.must("0 problems", "fsck", dir) // it releases the services, so the removal need not wait for their leases
	for range 2 {                     // the second time there is nothing left to do
		h.must("removed volume "+volume, "remove-vol", dir, volume, "--delete-everything-in", volume)
		for _, d := range []string{"services", "volumes/" + volume} {
			left, err := os.ReadDir(filepath.Join(dir, d))
			if err != nil || len(left) > 1 || len(left) == 1 && left[0].Name() != "removed" {
				t.Errorf("%s has %v, %v", d, left, err)
			}
		}
	}
}
