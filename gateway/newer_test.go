package gateway

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// TestNewerAttributes gives each stored attribute a format version that does not exist yet. The
// attribute's decoder must report data of a newer ostor, and not corruption.
func TestNewerAttributes(t *testing.T) {
	t.Parallel()
	for name, a := range storedAttributes(t) {
		if a.decode == nil {
			continue
		}
		unknownVersion := a.value[0] + 1 // The first byte of a value is its format version.
		// The example of the encryption envelope has format version 1. Skip version 2, which exists
		// for restored objects.
		if name == "envelope" {
			unknownVersion++
		}
		err := a.decode([]byte{unknownVersion})
		if !fault.IsNewer(err) || errors.Is(err, fault.Corrupt) {
			t.Errorf("%s: %v", name, err)
			continue
		}
		e := errorFor(err)
		if e.Status != http.StatusServiceUnavailable || !strings.Contains(e.Message, "newer ostor") {
			t.Errorf("%s: the client gets %v", name, e)
		}
	}

	// A replication status in an unknown format must count as pending, so that lifecycle rules keep
	// the version.
	if !cluster.CopyPending(cluster.SetAttribute(nil, cluster.AttrReplica, []byte{2})) {
		t.Error("lifecycle rules may remove a version whose replication status is unknown")
	}
}
