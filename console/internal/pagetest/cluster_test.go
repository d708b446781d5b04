package pagetest

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/version"
)

func TestClusterPageHasVersion(t *testing.T) {
	t.Parallel()
	if status, page := asAdmin(t).get("/admin"); status != http.StatusOK ||
		!strings.Contains(page, "runs ostor "+version.Number) {
		t.Errorf("got %d\n%s", status, page)
	}
}

// TestClusterPageShowsRepairs publishes the record of a repair, as an object server would, and
// checks that the page Cluster shows it.
func TestClusterPageShowsRepairs(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	_, operator := startStore(t, dir)
	record := discovery.RepairRecord{Service: 0x1000000000000000}
	record.AddRepaired("photos/<b>",
		discovery.DamageLocation{File: "pool-08.000001", Hostname: "node7", Time: time.Now()})
	fsys, err := fsbackend.NewOS(filepath.Join(dir, "store"))
	if err != nil {
		t.Fatal(err)
	}
	const hostID = 7
	if err := record.Publish(fsys, hostID); err != nil {
		t.Fatal(err)
	}
	// Poll, because the gateway may still cache the description of the cluster that the overview
	// has fetched.
	operator.awaits("/admin", "1 damaged object repaired")
	operator.shows("/admin", "pool-08.000001", "node7", "photos/<b>")
}

func TestClusterPageWithoutBackup(t *testing.T) {
	t.Parallel()
	if _, page := asAdmin(t).get("/admin"); !strings.Contains(page, "No backup of the whole store") {
		t.Errorf("got\n%s", page)
	}
}

func TestClusterPageShowsSpace(t *testing.T) {
	t.Parallel()
	operator := asAdmin(t)
	// Wait until the servers have counted their space.
	operator.awaits("/admin", "in the files of the store")
	operator.shows("/admin", "Used space", "Current objects", "Old versions", "Unfinished uploads", "Trash",
		"Waiting to be freed", "Overhead")
}
