package ctl

import (
	"os"
	"path/filepath"
	"testing"

	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/storetest"
)

// TestAcceptShortLog checks that a service whose log ends before a record that was once durable
// does not start until the loss is accepted.
func TestAcceptShortLog(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "starts a store many times")
	dir := storetest.Copy(t)
	h := host(t)

	// Add the file that says that record 999999 of the name server was durable. Its log is far
	// shorter.
	generations, err := filepath.Glob(filepath.Join(dir, "services", nsID, "gen", "*", "roots"))
	if err != nil || len(generations) == 0 {
		t.Fatalf("generations %q, %v", generations, err)
	}
	mark := filepath.Join(filepath.Dir(generations[len(generations)-1]), "durable-00000000000000999999")
	if err := os.WriteFile(mark, nil, 0o600); err != nil {
		t.Fatal(err)
	}

	// The object server has lost nothing, so there is nothing to accept for it.
	h.refused(fault.Precondition, "", "accept-loss", dir, "--service", osID)
	h.refused(fault.Corrupt, "record 999999 was durable", "fsck", dir)
	h.must("can start", "accept-loss", dir, "--service", nsID)
	h.must("", "fsck", dir)

	// accept-loss refuses the id of a gateway.
	h.refused(fault.Invalid, "want the id of a", "accept-loss", dir, "--service", "8000000000000000")
}
