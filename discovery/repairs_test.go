package discovery

import (
	"fmt"
	"testing"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/ops/loss"
)

var damagedObject = cluster.ObjectID{1, 2, 3}

func sampleRepairs() RepairRecord {
	location := DamageLocation{"services/1000000000000000/gen/00000000000000000001/pool-08.000001", 7, "node1",
		epochTime().UTC()}
	return RepairRecord{Service: 0x1000000000000000, Volume: 0x0100000000000001, Repaired: 2,
		Files: []RepairedFile{{location, 2, "photos/cat.jpg"}},
		Unrepaired: []UnrepairedObject{{location, damagedObject.String(), "photos/new.jpg",
			"the backup does not have it"}}}
}

// TestRepairs checks what ReadRepairs reports. Invalid files are ignored, an unrepaired object
// counts only with a loss record, old repairs expire, and the lists are bounded.
func TestRepairs(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	record := sampleRepairs()
	location := record.Files[0].DamagePlace
	lossDir := loss.In(fsys, VolumeDir(record.Volume))
	lossRecord := loss.Record{Kind: loss.Damaged, Service: record.Service, Object: damagedObject}
	plant(t, fsys, RepairsDir, "1000000000000001", []byte("damaged"))
	plant(t, fsys, RepairsDir, "1000000000000002", record.Append(nil)) // the record of another service
	// expect reads the repairs of a volume (0 for all) some time after the damage. want lists the
	// numbers of repaired objects, of files and of unrepaired objects, and the error.
	expect := func(volume cluster.ServiceID, after time.Duration, want string) {
		t.Helper()
		r, err := ReadRepairs(fsys, volume, location.Time.Add(after))
		if got := fmt.Sprint(r.Repaired, len(r.Files), len(r.Unrepaired), err); got != want {
			t.Errorf("objects, files, unrepaired objects and error: %s, want %s", got, want)
		}
	}

	// Record a repair with damage in two locations: the one that has a row already, and the same
	// file on another host. Only the second adds a row to record.Files.
	other := location
	other.Host++
	record.AddRepaired("photos/dog.jpg", location, other)
	if f := record.Files[1]; f.Objects != 3 || f.Last != "photos/dog.jpg" {
		t.Errorf("the row of the first host is %+v", f)
	}
	const (
		host       = 7
		allVolumes = 0
		atOnce     = 0
	)
	if err := record.Publish(fsys, host); err != nil {
		t.Fatal(err)
	}
	expect(allVolumes, atOnce, "3 2 0 <nil>")

	// With its loss record, the unrepaired object counts, and does not expire.
	if err := lossDir.Add(lossRecord); err != nil {
		t.Fatal(err)
	}
	expect(record.Volume, atOnce, "3 2 1 <nil>")
	expect(record.Volume+1, atOnce, "0 0 0 <nil>")
	expect(allVolumes, RepairsShownFor+time.Second, "0 0 1 <nil>")

	// Both lists keep only their newest rows.
	for i := range 3 * maxRepairRows {
		other.File = fmt.Sprint(i)
		record.AddRepaired("", other)
		record.AddUnrepaired(UnrepairedObject{Object: other.File})
	}
	if len(record.Files) != maxRepairRows || len(record.Unrepaired) != maxRepairRows ||
		record.Files[0].File != other.File {
		t.Errorf("the record has %d files and %d objects", len(record.Files), len(record.Unrepaired))
	}
}
