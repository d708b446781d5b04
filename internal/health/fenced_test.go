package health

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
)

// TestFencedHostIsToldToMountAgain checks that the advice for a fenced host says to unmount the
// storage, both in the status of another host and on the fenced host itself.
func TestFencedHostIsToldToMountAgain(t *testing.T) {
	t.Parallel()
	fenced := &Host{ID: 3, Hostname: "host3", Agent: Silent, Fenced: true}
	elsewhere := hostSilent.Report(&Facts{Hosts: []*Host{fenced}}, fenced)
	if !strings.Contains(elsewhere.What, "fenced") || !strings.Contains(elsewhere.Advice, "umount -l") {
		t.Errorf("on another host: %+v", elsewhere)
	}
	there := StoreUnreadable(Environment{}, fmt.Errorf("open volumes: %w", syscall.ESHUTDOWN))
	if !strings.Contains(there.Advice, "umount -l") {
		t.Errorf("on the fenced host: %+v", there)
	}
}
