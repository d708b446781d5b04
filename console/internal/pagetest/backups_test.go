package pagetest

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"ostor/discovery"
)

// TestBackupsAfterAReplacedRepository checks the page of backups in two special cases: a repository
// is damaged but is not listed, and a snapshot has only embedded objects.
func TestBackupsAfterAReplacedRepository(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	_, operator := startStore(t, dir)

	// Record the backups of one repository, with a snapshot that does not record the size of the
	// store. Also record damage in another repository.
	c := discovery.Catalog{Repository: "00000000000000cd", Location: "/mnt/backup", Time: time.Now(), Count: 1,
		Snapshots: []discovery.CatalogSnapshot{{Time: time.Now(), Written: 1_000_000}}}
	damage := discovery.DamagedBackupFile("00000000000000ab")
	if err := os.MkdirAll(filepath.Join(dir, "store", discovery.BackupsDir), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, b := range map[string][]byte{damage: nil,
		discovery.BackupsDir + "/catalog." + c.Repository: c.Append(nil)} {
		if err := os.WriteFile(filepath.Join(dir, "store", name), b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const page = "/admin/backups"
	operator.shows(page, "A backup of the whole store is damaged", damage,
		"--verify DIR REPOSITORY", "leaves out small objects")
	operator.hides(page, "--verify REPOSITORY", "Size of the store")

	// The warning goes away with the record of the damage.
	if err := os.Remove(filepath.Join(dir, "store", damage)); err != nil {
		t.Fatal(err)
	}
	operator.hides(page, "damaged")
}
