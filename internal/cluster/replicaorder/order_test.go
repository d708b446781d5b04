package replicaorder

import (
	"testing"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// here is the bucket in which the replicas arrive.
const here cluster.BucketID = 5

var noon = time.Date(2026, 3, 4, 12, 0, 0, 0, time.UTC)

// at returns the time that is some seconds after noon.
func at(seconds int) time.Time { return noon.Add(time.Duration(seconds) * time.Second) }

// id returns the n-th version id of a name server.
func id(n uint64) cluster.VersionID { return cluster.VersionID{Generation: 1, Sequence: n} }

// written returns a version that a client has written here, some seconds after noon.
func written(seconds int) *cluster.Entry {
	return &cluster.Entry{Version: id(1), Modified: at(seconds)}
}

// unrecorded returns the replica of version n of a bucket as a release before 0.6.0 has stored it:
// without the attribute AttrOrder.
func unrecorded(bucket string, n uint64, seconds int) *cluster.Entry {
	// The value of AttrReplica is the format, the status REPLICA, and the name of the original.
	status := "\x01\x04" + `{"":"` + bucket + "/" + id(n).String() + `"}`
	return &cluster.Entry{Modified: at(seconds), ETag: "e", Size: 1,
		Attrs: []cluster.Attribute{{ID: cluster.AttrReplica, Value: []byte(status)}}}
}

// replica returns the replica of version n of the bucket source, which was written there some
// seconds after noon. Source 0 stands for a sender before 0.6.0.
func replica(source cluster.BucketID, n uint64, seconds int) *cluster.Entry {
	return with(unrecorded("far", n, seconds), Record{Position: Position{at(seconds), source, id(n)}, Writer: 7})
}

// with stores r in the attributes of e, and returns e.
func with(e *cluster.Entry, r Record) *cluster.Entry {
	e.Attrs = cluster.SetAttribute(e.Attrs, cluster.AttrOrder, r.Encode())
	return e
}

// TestCompare checks which of an arriving replica and the current version counts as newer.
func TestCompare(t *testing.T) {
	t.Parallel()
	// The versions "corrected" and "imported" were both written at second 1, but are ordered at
	// second 3.
	corrected := with(written(1), Record{Time: at(3)})
	imported := written(1)
	imported.Attrs = []cluster.Attribute{cluster.Imported{ID: "x", Order: at(3)}.Attribute()}
	for name, tc := range map[string]struct {
		replica, current *cluster.Entry
		want             int
	}{
		// The arguments of replica() are the source bucket, the version's number and the time. The
		// argument of written() is the time. The bucket at which the replica arrives has the id 5.
		// The last column is 1 if the replica is newer, and -1 if it is older.
		"later":                       {replica(9, 1, 2), written(1), 1},
		"earlier":                     {replica(9, 9, 1), written(2), -1},
		"same time, higher bucket":    {replica(9, 1, 1), written(1), 1},
		"same time, lower bucket":     {replica(3, 9, 1), written(1), -1},
		"before a corrected write":    {replica(9, 1, 2), corrected, -1},
		"before an import's order":    {replica(9, 1, 2), imported, -1},
		"itself":                      {replica(9, 1, 1), replica(9, 1, 1), 0},
		"earlier, but a higher id":    {replica(9, 2, 1), replica(9, 1, 2), 1},
		"the same of an old sender":   {replica(0, 2, 1), replica(9, 1, 2), 1},
		"the same after an upgrade":   {replica(9, 2, 1), unrecorded("far", 1, 2), 1},
		"higher id of another source": {replica(8, 2, 1), replica(9, 1, 2), -1},
		"higher id of another name":   {replica(0, 2, 1), unrecorded("other", 1, 2), -1},
		"later, from a restore":       {replica(9, 1, 2), replica(9, 2, 1), 1},
		"earlier, and a lower id":     {replica(9, 1, 1), replica(9, 2, 2), -1},
	} {
		if got := Compare(here, tc.replica, tc.current); got != tc.want {
			t.Errorf("%s: got %d, want %d", name, got, tc.want)
		}
	}
}

// TestRepeats checks when an arriving replica counts as a second copy of a stored version.
func TestRepeats(t *testing.T) {
	t.Parallel()
	// The function "changed" returns a variant of the replica "first". The function "random"
	// returns a variant whose ETag is random, and so says nothing about the content.
	changed := func(change func(*cluster.Entry, *Record)) *cluster.Entry {
		e := replica(9, 1, 1)
		r, _ := RecordOf(e.Attrs)
		change(e, &r)
		return with(e, r)
	}
	random := func(etag string) *cluster.Entry {
		return changed(func(e *cluster.Entry, r *Record) {
			e.ETag = etag
			r.RandomETag = true
		})
	}
	first := replica(9, 1, 1)
	marker := changed(func(e *cluster.Entry, _ *Record) { e.DeleteMarker = true })
	for name, tc := range map[string]struct {
		replica, stored *cluster.Entry
		want            bool
	}{
		// The arguments of replica() are the source bucket, the version's number and the time.
		"the same":                 {replica(9, 1, 1), first, true},
		"from an upgraded sender":  {first, replica(0, 1, 1), true},
		"stored before an upgrade": {first, unrecorded("far", 1, 1), true},
		"random ETags":             {random("a"), random("b"), true},
		"one random ETag":          {random("a"), first, false},
		"another version":          {replica(9, 2, 1), first, false},
		"the id of a lost version": {replica(9, 1, 2), first, false},
		"another source":           {replica(8, 1, 1), first, false},
		"a client's write":         {first, written(1), false},
		"another writer":           {changed(func(_ *cluster.Entry, r *Record) { r.Writer++ }), first, false},
		"another owner":            {changed(func(e *cluster.Entry, _ *Record) { e.Owner++ }), first, false},
		"another size":             {changed(func(e *cluster.Entry, _ *Record) { e.Size++ }), first, false},
		"other content":            {changed(func(e *cluster.Entry, _ *Record) { e.ETag = "f" }), first, false},
		"other content, no record": {random("f"), unrecorded("far", 1, 1), false},
		"a delete marker":          {marker, first, false},
	} {
		if got := Repeats(tc.replica, tc.stored); got != tc.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

// TestHeaders checks the texts of positions and stamps in HTTP headers. A parser must ignore
// further fields, and refuse malformed ones.
func TestHeaders(t *testing.T) {
	t.Parallel()
	const position = "1772625600000 0000000000000009 00000000000000010000000000000002"
	p := Position{noon, 9, id(2)}
	if got, err := ParsePosition(position + " later"); got != p || err != nil || p.String() != position {
		t.Errorf("got %v, %v, and the header %q", got, err, p)
	}
	const stamp = "1772625600000 00000000000000ff"
	s := Stamp{noon, 255}
	if got, err := ParseStamp(stamp + " later"); got != s || err != nil || s.String() != stamp {
		t.Errorf("got %v, %v, and the header %q", got, err, s)
	}
	// The bad texts have too few fields, a negative time, an id that is not hex, or a time that is
	// far too large.
	for _, bad := range []string{"", "1", "-1 9 " + id(1).String(), "1 g " + id(1).String(),
		"999999999999999999 9 " + id(1).String()} {
		if _, err := ParsePosition(bad); fault.KindOf(err) != fault.Invalid {
			t.Errorf("the position %q: got %v", bad, err)
		}
		if _, err := ParseStamp(bad); fault.KindOf(err) != fault.Invalid {
			t.Errorf("the stamp %q: got %v", bad, err)
		}
	}
}

// FuzzAttributes decodes arbitrary bytes as each attribute. A value that is accepted must survive
// being encoded and decoded again.
func FuzzAttributes(f *testing.F) {
	// The first two seeds are values of AttrOrder and AttrTagsStamp, with arbitrary fields.
	f.Add(Record{Position{noon, 9, id(2)}, 7, true, at(1)}.Encode())
	f.Add(Stamp{noon, 255}.Attribute(cluster.AttrTags).Value)
	// The third seed is a value of AttrReplica: its format, its status, and the copies by
	// destination.
	f.Add([]byte("\x01\x04" + `{"":"far/null"}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		e := &cluster.Entry{Attrs: []cluster.Attribute{{ID: cluster.AttrReplica, Value: b},
			{ID: cluster.AttrOrder, Value: b}, {ID: cluster.AttrTagsStamp, Value: b}}}
		if got := Compare(here, e, e); got != 0 {
			t.Errorf("a version compares with itself as %d", got)
		}
		if s, ok := StampOf(e.Attrs, cluster.AttrTags); ok {
			if again, _ := StampOf([]cluster.Attribute{s.Attribute(cluster.AttrTags)}, cluster.AttrTags); again != s {
				t.Errorf("got %v, want %v", again, s)
			}
		}
		if r, ok := RecordOf(e.Attrs); ok {
			if again, _ := RecordOf(with(e, r).Attrs); again != r {
				t.Errorf("got %v, want %v", again, r)
			}
		}
	})
}
