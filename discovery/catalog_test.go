package discovery

import (
	"slices"
	"testing"
	"time"

	"ostor/fsbackend/fstest/memfs"
)

func sampleCatalog() Catalog {
	at := epochTime().UTC()
	return Catalog{Repository: "00000000000000ab", Location: "/mnt/backup", Hostname: "node1", Time: at, Count: 300,
		Oldest: at.Add(-time.Hour), Snapshots: []CatalogSnapshot{{at, 5000, 70, 1}, {at.Add(-time.Minute), 4000, 9, 0}}}
}

// TestCatalogs checks that catalogs are listed newest first, that invalid files are skipped, and
// that a new repository replaces the former one in the same location.
func TestCatalogs(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	// The first file cannot be decoded. The second has a name that does not match its repository.
	plant(t, fsys, BackupsDir, catalogPrefix+"damaged", []byte("ostor"))
	plant(t, fsys, BackupsDir, catalogPrefix+"misplaced", sampleCatalog().Append(nil))
	// Each step publishes the catalog of one repository. want lists the ids of all catalogs
	// afterwards.
	for i, step := range []struct {
		id, location, host string
		want               []string
	}{
		{"a", "/mnt/backup", "node1", []string{"a"}},
		{"b", "/mnt/backup", "node2", []string{"b", "a"}},
		{"a", "/mnt/backup", "node1", []string{"a", "b"}},
		// The repository "c" replaces the repository "a", which has the same path and host.
		{"c", "/mnt/backup", "node1", []string{"c", "b"}},
		{"d", "s3://safe", "node1", []string{"d", "c", "b"}},
		{"e", "s3://safe", "node2", []string{"e", "c", "b"}},
	} {
		c := Catalog{Repository: step.id, Location: step.location, Hostname: step.host, Time: time.Unix(int64(i), 0)}
		const writer = 1 // the id of the host that writes the file
		if err := PublishCatalog(fsys, writer, c); err != nil {
			t.Fatal(err)
		}
		all, err := ReadCatalogs(fsys)
		var got []string
		for _, c := range all {
			got = append(got, c.Repository)
		}
		if err != nil || !slices.Equal(got, step.want) {
			t.Errorf("step %d: got %v, %v, want %v", i, got, err, step.want)
		}
	}
}
