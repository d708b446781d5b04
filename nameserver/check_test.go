package nameserver

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/store"
	"ostor/internal/base/setsum"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
)

// TestCheckFindsDamage breaks each invariant, and expects that Check reports it.
func TestCheckFindsDamage(t *testing.T) {
	t.Parallel()
	const noCleanStop = false
	id := cluster.NewUploadID()
	for _, tc := range []struct {
		name   string
		rule   int                                        // the number of the invariant that Check must name
		damage func(tx *store.Tx, old, cur cluster.Entry) // gets the two versions of the key "k"
	}{
		// The cases work on bucket 1, which is named "photos" and belongs to user 5. The last
		// argument of NameKey only reserves room in the key. The second argument of HeadOf is the
		// key's null version.
		{"version without head", 1, func(tx *store.Tx, _, _ cluster.Entry) {
			tx.Delete(table.NameKey(table.TagHead, 1, "k", 0))
		}},
		{"two null versions", 2, func(tx *store.Tx, old, _ cluster.Entry) {
			old.Null = true
			tx.Put(table.VersionKey(1, "k", old.Version), table.AppendEntry(nil, &old))
		}},
		{"head names a missing null version", 2, func(tx *store.Tx, _, cur cluster.Entry) {
			missing := cluster.VersionID{Generation: 1, Sequence: 999}
			tx.Put(table.NameKey(table.TagHead, 1, "k", 0), table.HeadOf(table.AppendEntry(nil, &cur), missing))
		}},
		{"version of a later generation", 3, func(tx *store.Tx, _, cur cluster.Entry) {
			cur.Version.Generation = 9
			tx.Put(table.NameKey(table.TagHead, 1, "k", 0), table.HeadOf(table.AppendEntry(nil, &cur),
				cluster.VersionID{}))
		}},
		{"object without its table", 4, func(tx *store.Tx, _, cur cluster.Entry) {
			cur.Content = cluster.Link{}
			cur.PartCount = 2
			cur.Table = cluster.ObjectID{1}
			tx.Put(table.NameKey(table.TagHead, 1, "k", 0), table.HeadOf(table.AppendEntry(nil, &cur),
				cluster.VersionID{}))
		}},
		{"table without object", 4, func(tx *store.Tx, _, _ cluster.Entry) {
			putTable(tx, 1, &cluster.Entry{Key: "k", Table: cluster.ObjectID{7}}, testParts())
		}},
		{"part without upload", 5, func(tx *store.Tx, _, _ cluster.Entry) { tx.Delete(table.UploadKey(1, "k", id)) }},
		{"link used twice", 6, func(tx *store.Tx, old, _ cluster.Entry) {
			tx.Put(table.NameKey(table.TagHead, 1, "other", 0),
				table.HeadOf(table.AppendEntry(nil, &old), cluster.VersionID{}))
		}},
		{"link used and queued", 6, func(tx *store.Tx, old, _ cluster.Entry) {
			g := table.Garbage{Kind: table.GarbageLink, Source: table.FromVersion, Bucket: 1, ID: old.Content.Object,
				Key: "k",
				Due: 1 << 50}
			seq := cluster.VersionID{Generation: 1, Sequence: 1 << 40}
			tx.Put(table.GarbageKey(old.Content.Server, seq), g.Encode())
		}},
		{"bucket not indexed", 7, func(tx *store.Tx, _, _ cluster.Entry) { tx.Delete(table.OwnerKey(5, "photos")) }},
		{"index without bucket", 7, func(tx *store.Tx, _, _ cluster.Entry) {
			tx.Put(table.OwnerKey(5, "missing"), []byte{1})
		}},
		{"sealed, but not queued", 8, func(tx *store.Tx, _, _ cluster.Entry) {
			tx.Put(table.SealKey(1), table.Seal{State: table.SealedEmpty, Epoch: 1}.Encode())
		}},
		{"guard not indexed", 9, func(tx *store.Tx, _, _ cluster.Entry) {
			l := cluster.Link{Server: 1, Object: cluster.ObjectID{5}}
			tx.Put(table.GuardKey(l), table.Guard{Deadline: 1 << 50, Bucket: 1, Key: "k"}.Encode())
		}},
		{"object without entry in the link index", 11, func(tx *store.Tx, old, _ cluster.Entry) {
			tx.Delete(table.LinkKey(old.Content))
		}},
		{"entry in the link index without object", 11, func(tx *store.Tx, old, _ cluster.Entry) {
			putLink(tx, cluster.Link{Server: old.Content.Server, Object: cluster.ObjectID{5}}, linkName{1, "k"})
		}},
		{"object in two keys, and one without an entry", 6, func(tx *store.Tx, old, cur cluster.Entry) {
			tx.Delete(table.LinkKey(cur.Content))
			tx.Put(table.NameKey(table.TagHead, 1, "other", 0),
				table.HeadOf(table.AppendEntry(nil, &old), cluster.VersionID{}))
		}},
		{"embedded object of no version", 12, func(tx *store.Tx, _, _ cluster.Entry) {
			tx.Put(table.DataKey(cluster.ObjectID{5}), []byte("x"))
		}},
		{"malformed head", 10, func(tx *store.Tx, _, _ cluster.Entry) {
			tx.Put(table.NameKey(table.TagHead, 1, "k", 0), []byte("x"))
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			st := newSite(memfs.New())
			st.opts.GarbageDelay = time.Hour
			s, err := st.open(ctxb, noCleanStop)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = s.Close(ctxb) }()

			// Start from an intact server with a bucket, two versions of a key, and an upload with
			// a part. Bucket 1 is added to the index of seals in memory, because one case writes a
			// seal directly, and a real seal would be in that index.
			s.seals.add(1)
			old := put(t, st, s, 1, "k", cluster.VersioningEnabled)
			cur := put(t, st, s, 1, "k", cluster.VersioningEnabled)
			_, err = s.CreateBucket(ctxb, cluster.Bucket{Name: "photos", ID: 1, Owner: 5, Created: when})
			if err := errors.Join(err, s.CreateUpload(ctxb, 1, cluster.Upload{ID: id, Key: "k", Initiated: when}),
				s.PutPart(ctxb, 1, "k", id, cluster.Part{Number: 1, Modified: when}), s.Check(ctxb)); err != nil {
				t.Fatal(err)
			}
			err = s.store.Update(ctxb, func(tx *store.Tx) error {
				tc.damage(tx, old, cur)
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
			err = s.Check(ctxb)
			want := fmt.Sprintf("invariant %d:", tc.rule)
			if !errors.Is(err, fault.Corrupt) || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want invariant %d", err, tc.rule)
			}
		})
	}
}

// TestCheckMemory checks that Check needs bounded memory even if it must examine every link. Each
// pass may collect only a few links, and all passes together must collect every link once.
func TestCheckMemory(t *testing.T) {
	t.Parallel()
	const (
		bucket      = 1
		unversioned = 0
		noCleanStop = false
	)
	const names, limit = 3000, 200
	st := newSite(memfs.New())
	s, err := st.open(ctxb, noCleanStop)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = s.Close(ctxb) }()
	for i := range names {
		put(t, st, s, bucket, fmt.Sprintf("k%d", i), unversioned)
	}

	// Run the checker's passes by hand, to see the memory of each.
	err = s.view(func(snap *store.Snapshot) error {
		c := newChecker(ctxb, s, snap)
		c.links = setsum.New(names) // one sum of hashes for each name, on average
		if err := c.heads(); err != nil {
			return err
		}
		total := 0
		for {
			// c.indexed is false, so the checker has no sums to compare, and examines all links.
			more, err := c.examine(limit)
			if err != nil || !more {
				if total != names {
					t.Errorf("%d links were examined, want %d", total, names)
				}
				return err
			}
			if n := len(c.referrers); n > 2*limit {
				t.Errorf("a pass has %d links in memory, the limit is %d", n, limit)
			}
			total += len(c.referrers)
		}
	})
	if err != nil {
		t.Error(err)
	}
}

// TestDescribe checks the text that Describe gives for one entry of each table. Verify must accept
// and refuse the same values as Describe.
func TestDescribe(t *testing.T) {
	t.Parallel()
	f := formats()
	link := cluster.Link{Server: 1, Object: cluster.ObjectID{1}}
	for _, tc := range []struct {
		key   []byte
		value string // the name of an example in formats()
		want  string
	}{
		{table.StringKey(table.TagBucket, "photos"), "bucket", `bucket "photos"`},
		// The value of an entry in the index by owner is not decoded. Any example whose first byte
		// is a known format will do.
		{table.OwnerKey(5, "photos"), "seal", `has bucket "photos"`},
		{table.GuardKey(link), "guard", "guard of object 01"},
		{table.BackupsKey, "backups", "can continue: 2"},
		{table.LinkKey(link), "link", `belongs to "a\x00b" of bucket 0000000000000003`},
		{table.IndexStateKey, "index-state", "link index of generation 4, continues at 6f6162"},
		{table.GarbageKey(0, cluster.VersionID{Generation: 1}), "garbage", "garbage: table"},
		{table.StringKey(table.TagRecord, "/u/1"), "record", `record "/u/1" epoch 4`},
		{table.SealKey(3), "seal", "seal of bucket 0000000000000003, epoch 0, forced"},
		{table.SealKey(3), "seal-2", "bucket 0000000000000003 was unsealed, epoch 7"},
		{table.NameKey(table.TagHead, 1, "k", 0), "head", `current "k"`},
		{table.VersionKey(1, "k", cluster.VersionID{}), "entry", `noncurrent "k"`},
		{table.UploadKey(1, "k", cluster.UploadID{4}), "upload", "upload 04"},
		{table.PartKey(1, "k", cluster.UploadID{4}, 10000), "part", "part 10000"},
		{table.ChunkKey(1, "k", cluster.ObjectID{4}, 1, 0), "chunk", "parts 1 to 10000"},
	} {
		got, err := Describe(tc.key, f[tc.value].encoded)
		if err != nil || !strings.Contains(got, tc.want) {
			t.Errorf("got %q, %v; want it to contain %q", got, err, tc.want)
		}
		for _, value := range [][]byte{f[tc.value].encoded, {0xff}, nil} {
			_, want := Describe(tc.key, value)
			if err := Verify(tc.key, value); (err == nil) != (want == nil) {
				t.Errorf("%q, value %x: Verify gives %v, and Describe %v", tc.key, value, err, want)
			}
		}
	}
	if _, err := Describe([]byte("?"), nil); !errors.Is(err, fault.Corrupt) {
		t.Errorf("got %v, want %v", err, fault.Corrupt)
	}
}

// TestOwnedBucketsAfterUpgrade lists a bucket whose entry in the index of owners has no details, as
// an earlier release has written it. The next change of the bucket must write a full entry.
func TestOwnedBucketsAfterUpgrade(t *testing.T) {
	t.Parallel()
	const noCleanStop = false
	s := newSite(memfs.New()).mustOpen(t, noCleanStop)
	b, err := s.CreateBucket(ctxb, cluster.Bucket{Name: "photos", ID: 1, Owner: 5, Created: when, Location: "eu"})
	if err != nil {
		t.Fatal(err)
	}

	// The old entry has only its format byte.
	key := table.OwnerKey(5, "photos")
	if err := s.store.Update(ctxb, func(tx *store.Tx) error {
		tx.Put(key, []byte{1})
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	// List the bucket before and after its update.
	for range 2 {
		page, err := s.ListOwned(ctxb, cluster.ListBucketsRequest{Owner: 5})
		if err != nil || len(page.Buckets) != 1 || page.Buckets[0] != b.Owned() {
			t.Errorf("got %+v, %v, want %+v", page, err, b.Owned())
		}
		b, err = s.UpdateBucket(ctxb, b)
		if err != nil {
			t.Fatal(err)
		}
	}
	err = s.view(func(snap *store.Snapshot) error {
		v, _, err := snap.Get(key)
		// A full entry has more than the format byte.
		if len(v) < 2 {
			t.Errorf("the entry is still %x", v)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
