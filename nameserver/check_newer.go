package nameserver

import (
	"context"
	"fmt"

	"ostor/fsbackend/store"
	"ostor/internal/base/timeslice"
	"ostor/internal/fault"
)

// findNewer returns an error for the first value that a newer ostor has written, or nil if there is
// none. Such a value seems to break invariants, because this program cannot tell what it refers to.
func findNewer(ctx context.Context, snap *store.Snapshot) error {
	// This range has all tables, because every tag is below 0xff.
	it := snap.Iter([]byte{0}, []byte{0xff})
	defer it.Close()
	// Wait counts one unit of work, and pauses if the check has used up its time slice.
	for timeslice.Wait(ctx, 1) == nil && it.Next() {
		if err := Verify(it.Key(), it.Value()); fault.IsNewer(err) {
			return fmt.Errorf("nameserver: key %q: %w", it.Key(), err)
		}
	}
	return nil
}
