package gateway

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// TestNewerAttributes raises the version of each stored attribute, and expects that its reader
// takes it for data of a newer ostor.
func TestNewerAttributes(t *testing.T) {
	t.Parallel()
	for name, a := range storedAttributes(t) {
		if a.decode == nil {
			continue
		}
		next := a.value[0] + 1
		// The envelope has one more known version than its example, which restored objects use.
		if name == "envelope" {
			next++
		}
		err := a.decode([]byte{next})
		if !fault.IsNewer(err) || errors.Is(err, fault.Corrupt) {
			t.Errorf("%s: %v", name, err)
		} else if e := errorFor(err); e.Status != http.StatusServiceUnavailable ||
			!strings.Contains(e.Message, "newer ostor") {
			t.Errorf("%s: the client gets %v", name, e)
		}
	}
	if !cluster.CopyPending(cluster.SetAttribute(nil, cluster.AttrReplica, []byte{2})) {
		t.Error("lifecycle rules may remove a version whose replication status is unknown")
	}
}
