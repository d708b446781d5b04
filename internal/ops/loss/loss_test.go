package loss

import (
	"slices"
	"testing"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
)

// TestBound adds more records of missing objects than a volume keeps. The surplus must show as one
// record of the kind Incomplete.
func TestBound(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	server := cluster.NewServiceID(cluster.TypeObject, 1)
	d := In(fsys, "volume")
	list := func() []Record {
		t.Helper()
		all, err := d.List()
		if err != nil {
			t.Fatal(err)
		}
		return all
	}
	var records []Record
	for range MaxObjects + 5 {
		records = append(records, Record{Missing, server, cluster.NewObjectID()})
	}
	restored := Record{Kind: Restored, Service: cluster.NewServiceID(cluster.TypeName, 0)}
	if err := d.Add(append(records, restored)...); err != nil {
		t.Fatal(err)
	}
	// Besides the MaxObjects objects, there are the records Incomplete and Restored.
	if all := list(); len(all) != MaxObjects+2 || !slices.Contains(all, Record{Kind: Incomplete, Service: server}) {
		t.Errorf("there are %d marks, or none for the server", len(all))
	}
	if n := Count(list()); n != MaxObjects {
		t.Errorf("at least %d objects are lost, want %d", n, MaxObjects)
	}

	// A complete check finds only one object missing. It must leave alone the record of the other
	// server, and ignore a foreign file.
	if f, err := fsys.Create("volume/lost/.DS_Store"); err != nil || f.Close() != nil {
		t.Fatal(err)
	}
	last := records[len(records)-1]
	if err := d.Replace(func(r Record) bool { return r.Service == server }, []Record{last}); err != nil {
		t.Fatal(err)
	}
	if all := list(); !slices.Equal(all, []Record{last, restored}) {
		t.Errorf("after a check the marks are %v", all)
	}
}
