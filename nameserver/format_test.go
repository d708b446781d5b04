package nameserver

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
)

var when = time.Date(2024, 2, 29, 12, 30, 15, 123e6, time.UTC)

// fullEntry returns an entry that has all fields, and whose bytes are in a single object.
func fullEntry() cluster.Entry {
	return cluster.Entry{Key: "dir/key", Version: cluster.VersionID{Generation: 3, Sequence: 258}, Null: true,
		Modified: when, Owner: 0x1122334455667788, Size: 1 << 33, ETag: "5d41402abc4b2a76b9719d911017c592",
		Content:      cluster.Link{Server: 0x1000000000000002, Object: cluster.ObjectID{1, 2, 3, 15: 16}},
		StorageClass: 2,
		Headers:      []cluster.Header{{Name: "cache-control", Value: ""}, {Name: "content-type", Value: "text/plain"}},
		UserMeta:     []cluster.Header{{Name: "colour", Value: "\u00fcber"}},
		Checksum:     cluster.Checksum{Algorithm: cluster.ChecksumCRC64NVME, Value: []byte("12345678")},
		Attrs:        []cluster.Attribute{{ID: cluster.AttrACL, Value: []byte("acl")}, {ID: 700, Value: []byte{}}}}
}

// partsEntry returns the entry of a multipart object with 10,000 parts.
func partsEntry() cluster.Entry {
	e := fullEntry()
	e.Content = cluster.Link{}
	e.PartCount = 10000
	e.Table = cluster.ObjectID{9}
	e.ETag += "-10000"
	e.Null = false
	e.Checksum.Composite = true
	return e
}

func markerEntry() cluster.Entry {
	return cluster.Entry{Key: "dir/key", Version: cluster.VersionID{Generation: 1, Sequence: 1}, DeleteMarker: true,
		Modified: when, Owner: 5}
}

func testParts() []cluster.Part {
	return []cluster.Part{
		{Number: 1, Size: cluster.MinPartBytes, Content: cluster.Link{Server: 1, Object: cluster.ObjectID{1}},
			ETag: "5d41402abc4b2a76b9719d911017c592", Modified: when},
		{Number: 10000, Offset: cluster.MinPartBytes, ETag: "odd", Modified: when,
			Checksum: cluster.Checksum{Algorithm: cluster.ChecksumSHA256, Value: bytes.Repeat([]byte{7}, 32)}},
	}
}

// formatExample is a stored value in its encoded and its decoded form, with its decoder.
type formatExample struct {
	encoded []byte
	decoded any
	decode  func([]byte) (any, error)
}

// formats returns an example of each kind of stored value, by the name of its golden file.
func formats() map[string]formatExample {
	// The values are arbitrary, but the golden files depend on them.
	full := fullEntry()
	parts := partsEntry()
	marker := markerEntry()
	ps := testParts()
	entry := func(b []byte) (any, error) { return table.DecodeEntry(b, "dir/key", table.DetailAll) }
	bucket := cluster.Bucket{Name: "photos", ID: 1, Owner: 2, Created: when, Epoch: 3, Location: "eu-1",
		Versioning: cluster.VersioningSuspended,
		Attrs:      []cluster.Attribute{{ID: cluster.AttrPolicy, Value: []byte("{}")}}}
	template := full
	template.Key = ""
	template.Content = cluster.Link{}
	template.Size = 0
	upload := cluster.Upload{ID: cluster.UploadID{4}, Key: "dir/key", Initiated: when, Owner: 6, Template: template}
	g := table.Guard{Deadline: table.Millis(when), Bucket: 3, Key: "a\x00b"}
	q := table.Garbage{Kind: table.GarbageTable, Source: table.FromVersion, Due: table.Millis(when), Bucket: 1,
		ID: [16]byte{5}, Key: "k",
		Version: cluster.VersionID{Generation: 1, Sequence: 2}}
	pieced := ps[1]
	pieced.SetObjects([]cluster.Piece{{Size: 5, Content: cluster.Link{Server: 6, Object: cluster.ObjectID{7}}},
		{Size: pieced.Size - 5, Content: pieced.Content}})
	head := table.HeadOf(table.AppendEntry(nil, &full), cluster.VersionID{Generation: 2, Sequence: 9})
	small := full
	small.Content = cluster.Link{Object: cluster.ObjectID{7}}
	moving := slotState{placement: 64, versions: 3, out: outgoingMove{phase: moveClosed, to: 0x0800000000000001,
		id: cluster.MoveID{Generation: 4, Number: 5}},
		in: []incomingMove{{from: 0x0800000000000001, id: cluster.MoveID{Generation: 1, Number: 2}, state: taken},
			{from: 0x0800000000000002, id: cluster.MoveID{Generation: 3, Number: 1}, state: receiving}}}
	for i, set := range moving.sets() {
		set.Add(i)
	}
	counters := usageRow{changed: table.Millis(when), hour: hourUse{9, 300}, last: hourUse{1 << 40, 3600 << 40}}
	counters.classes[0] = cluster.ClassUsage{Objects: 2, Bytes: 1 << 40, OldVersions: 3, OldBytes: 4, DeleteMarkers: 5,
		Uploads: 6, UploadBytes: 7}
	counters.classes[2] = cluster.ClassUsage{Objects: 1}
	counting := usageState{generation: 4, placement: 64, next: []byte("oab")}
	night := lifecycleState{day: 20100, next: []byte("oab")}
	changed := cluster.Change{ID: cluster.VersionID{Generation: 3, Sequence: 260}, Kind: cluster.ChangeMoved, Bucket: 3,
		BucketName: "photos", Key: "a\x00b", Time: when, Note: []byte("note"), Version: full.Version, Null: true,
		Size: full.Size, ETag: full.ETag, StorageClass: 2}
	moving.out.slots.Add(4095)
	moving.in[1].slots.Add(7)
	moving.update()
	notes := []backupNote{{BackupID{1}, BackupID{}, 7}, {BackupID{2}, BackupID{1}, 1 << 40}}
	return map[string]formatExample{
		"backups": {encodeBackupNotes(notes), notes,
			func(b []byte) (any, error) { return decodeBackupNotes(b) }},
		"slots":          {moving.encode(), &moving, func(b []byte) (any, error) { return decodeSlotState(b) }},
		"entry-embedded": {table.AppendEntry(nil, &small), small, entry},
		"entry":          {table.AppendEntry(nil, &full), full, entry},
		"entry-parts":    {table.AppendEntry(nil, &parts), parts, entry},
		"entry-marker":   {table.AppendEntry(nil, &marker), marker, entry},
		"head": {head, head, func(b []byte) (any, error) {
			h, err := table.DecodeHead(b)
			if err != nil {
				return nil, err
			}
			return table.HeadOf(h.Entry, h.Null), nil
		}},
		"part":        {table.EncodePart(&ps[1]), ps[1], func(b []byte) (any, error) { return table.DecodePart(b) }},
		"part-pieces": {table.EncodePart(&pieced), pieced, func(b []byte) (any, error) { return table.DecodePart(b) }},
		"chunk":       {table.EncodeChunk(ps), ps, func(b []byte) (any, error) { return table.DecodeChunk(b, nil) }},
		"upload": {table.EncodeUpload(&upload), upload, func(b []byte) (any, error) {
			return table.DecodeUpload(b, "dir/key", cluster.UploadID{4}, table.DetailAll)
		}},
		"bucket": {table.EncodeBucket(&bucket), bucket, func(b []byte) (any, error) {
			return table.DecodeBucket(b, "photos")
		}},
		"guard":   {g.Encode(), g, func(b []byte) (any, error) { return table.DecodeGuard(b) }},
		"garbage": {q.Encode(), q, func(b []byte) (any, error) { return table.DecodeGarbage(b) }},
		"record": {table.EncodeRecord(4, []byte("value")),
			cluster.Record{Name: "/u/1", Value: []byte("value"), Epoch: 4},
			func(b []byte) (any, error) { return table.DecodeRecord(b, "/u/1") }},
		"completeness": {completeness{namesUnconfirmed, table.Millis(when)}.encode(),
			completeness{namesUnconfirmed, table.Millis(when)},
			func(b []byte) (any, error) { return decodeCompleteness(b) }},
		"link": {linkName{3, "a\x00b"}.append(nil), linkName{3, "a\x00b"},
			func(b []byte) (any, error) { return decodeLinkName(b) }},
		"index-state": {indexState{4, 5, []byte("oab")}.encode(), indexState{4, 5, []byte("oab")},
			func(b []byte) (any, error) { return decodeIndexState(b) }},
		"change": {encodeChange(&changed), changed, func(b []byte) (any, error) {
			return decodeChange(table.ChangeKey(changed.Bucket, changed.Key, cluster.QueueEvents, changed.ID), b)
		}},
		"order": {guardOrder{7, cluster.GuardsEnded}.encode(), guardOrder{7, cluster.GuardsEnded},
			func(b []byte) (any, error) { return decodeGuardOrder(b) }},
		"usage": {counters.encode(), counters, func(b []byte) (any, error) {
			var u usageRow
			err := u.decode(b)
			return u, err
		}},
		"lifecycle-state": {night.encode(), night, func(b []byte) (any, error) { return decodeLifecycleState(b) }},
		"usage-state":     {counting.encode(), counting, func(b []byte) (any, error) { return decodeUsageState(b) }},
		// The example "seal" has format 1, which is not written any more: the format and the state,
		// without an epoch.
		"seal": {
			[]byte{1, 1},
			table.Seal{State: table.SealedForced},
			func(b []byte) (any, error) { return table.DecodeSeal(b) },
		},
		"seal-3": {table.Seal{State: table.Closed, Epoch: 7}.Encode(), table.Seal{State: table.Closed, Epoch: 7},
			func(b []byte) (any, error) { return table.DecodeSeal(b) }},
		"seal-2": {
			table.Seal{State: table.Unsealed, Epoch: 7}.Encode(),
			table.Seal{State: table.Unsealed, Epoch: 7},
			func(b []byte) (any, error) { return table.DecodeSeal(b) },
		},
	}
}

// TestFormats checks that the example of each stored value decodes to what was encoded.
func TestFormats(t *testing.T) {
	t.Parallel()
	for name, f := range formats() {
		t.Run(name, func(t *testing.T) {
			got, err := f.decode(f.encoded)
			if err != nil || !reflect.DeepEqual(got, f.decoded) {
				t.Fatalf("got %+v, %v\nwant %+v", got, err, f.decoded)
			}
			// A truncated value must be refused or decode to something else. It must not cause a
			// panic.
			for n := range f.encoded {
				if short, err := f.decode(f.encoded[:n]); err == nil && reflect.DeepEqual(short, f.decoded) {
					t.Errorf("the first %d of %d bytes decode to the same", n, len(f.encoded))
				}
			}
		})
	}
}

// TestGolden checks that the example of each stored value is encoded as in its golden file, and is
// decoded from that file again.
func TestGolden(t *testing.T) {
	t.Parallel()
	for name, f := range formats() {
		file := filepath.Join("testdata", "golden", "v1", name)
		if *rewriteFlag {
			if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(file, f.encoded, 0o644); err != nil {
				t.Fatal(err)
			}
		}
		golden, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(golden, f.encoded) {
			t.Errorf("%s: encodes as\n%x, the golden file has\n%x", name, f.encoded, golden)
		}
		if got, err := f.decode(golden); err != nil || !reflect.DeepEqual(got, f.decoded) {
			t.Errorf("%s: the golden file decodes to %+v, %v", name, got, err)
		}
	}
}

// TestPiecesHaveThePart checks that a part which is stored in several objects is corrupt unless
// their sizes add up to its own size.
func TestPiecesHaveThePart(t *testing.T) {
	t.Parallel()
	p := cluster.Part{Number: 1, Size: 100, Pieces: newPieces(3, 100)}
	if _, err := table.DecodePart(table.EncodePart(&p)); err != nil {
		t.Fatal(err)
	}
	p.Pieces[1].Size--
	if _, err := table.DecodePart(table.EncodePart(&p)); !errors.Is(err, fault.Corrupt) {
		t.Errorf("a part whose pieces have a byte less: %v", err)
	}
}

// TestListingDetail checks which fields of an entry are left out when it is decoded for a listing.
func TestListingDetail(t *testing.T) {
	t.Parallel()
	e := fullEntry()
	got, err := table.DecodeEntry(table.AppendEntry(nil, &e), e.Key, table.DetailListing)
	e.Headers = nil
	e.UserMeta = nil
	e.Attrs = e.Attrs[:1] // only the ACL stays
	e.Checksum.Value = nil
	if err != nil || !reflect.DeepEqual(got, e) {
		t.Fatalf("got %+v, %v\nwant %+v", got, err, e)
	}
}

// TestEntryBytesIsABound checks that no encoded entry is longer than table.EntryBytes says.
func TestEntryBytesIsABound(t *testing.T) {
	t.Parallel()
	longest := cluster.Entry{ETag: strings.Repeat("x", table.MaxETagBytes),
		Checksum: cluster.Checksum{Algorithm: 1, Value: make([]byte, table.MaxChecksumBytes)}}
	for _, e := range []cluster.Entry{fullEntry(), partsEntry(), markerEntry(), longest} {
		if n := len(table.AppendEntry(nil, &e)); n > table.EntryBytes(&e) {
			t.Errorf("entry of %d bytes, the bound is %d", n, table.EntryBytes(&e))
		}
	}
}

// FuzzDecode gives random bytes to all decoders. They must not panic. An accepted value must be the
// same after it was encoded and decoded again.
func FuzzDecode(f *testing.F) {
	for _, v := range formats() {
		f.Add(v.encoded)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, v := range formats() {
			_, _ = v.decode(b)
		}
		if e, err := table.DecodeEntry(b, "k", table.DetailAll); err == nil {
			again, err := table.DecodeEntry(table.AppendEntry(nil, &e), "k", table.DetailAll)
			if err != nil || !reflect.DeepEqual(again, e) {
				t.Fatalf("got %+v, %v\nwant %+v", again, err, e)
			}
			if _, err := table.DecodeEntry(b, "k", table.DetailListing); err != nil {
				t.Fatalf("decodes in full, but not for a listing: %v", err)
			}
		}
		if ps, err := table.DecodeChunk(b, nil); err == nil && len(ps) > 0 {
			if again, err := table.DecodeChunk(table.EncodeChunk(ps), nil); err != nil ||
				!reflect.DeepEqual(again, ps) {
				t.Fatalf("got %+v, %v\nwant %+v", again, err, ps)
			}
		}
		if g, err := table.DecodeGarbage(b); err == nil && !bytes.Equal(g.Encode(), b) {
			t.Fatalf("%x encodes as %x", b, g.Encode())
		}
		// Each letter is the tag of a table. Use the bytes as a key of that table, and as its
		// value.
		for _, tag := range "bBeghHlLopqrstuv" {
			_, _ = Describe(append([]byte{byte(tag)}, b...), b)
			_, _ = Describe(append(table.NameKey(byte(tag), 1, "k", 0), b...), b)
		}
	})
}
