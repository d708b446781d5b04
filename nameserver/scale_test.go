package nameserver

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/store"
	"ostor/internal/base/invariant"
	"ostor/internal/cluster"
	"ostor/internal/testkit/longtest"
	"ostor/nameserver/internal/table"
)

// The tests in this file measure the cost of a request when there are very many names. They count
// the entries that a request visits (store.Stats.Steps), the pages of the tree that it reads, and
// its allocations. So the results do not depend on the speed of the machine. Times are measured in
// integration/bench.

// largeServer is a server with many names. All names are in the tree on disk, and the cache is too
// small to hold them.
type largeServer struct {
	*Server
	t     *testing.T
	st    *site
	reads *fsbackend.Counters
}

// newLargeServer opens an empty server with a small cache, and counts its reads. It skips the test
// unless this is a long run.
func newLargeServer(t *testing.T) *largeServer {
	t.Helper()
	longtest.Only(t, "counts what one goroutine does with many names")
	const noCleanStop = false
	c := &largeServer{t: t}
	fs, counters := fsbackend.Count(memfs.New())
	c.st = newSite(fs)
	c.reads = counters
	o := &c.st.opts
	o.MemtableBytes = 32 << 20
	o.LogBytes = 64 << 20
	o.SegmentBytes = 16 << 20
	o.CacheBytes = 256 << 10
	// With a garbage delay, the collector polls only every few seconds. So it adds little to the
	// reads and visits that the tests count.
	o.GarbageDelay = time.Minute
	c.Server = c.st.mustOpen(t, noCleanStop)
	return c
}

// names creates n names, and writes them to the tree.
func (c *largeServer) names(bucket cluster.BucketID, n int, name func(i int) string) {
	c.t.Helper()
	fill(c.t, c.Server, bucket, n, name)
	c.flush()
}

func (c *largeServer) flush() {
	c.t.Helper()
	if err := c.Flush(ctxb); err != nil {
		c.t.Fatal(err)
	}
}

// cost calls f, and returns how many entries it visited and how many reads it made.
func (c *largeServer) cost(f func()) (steps, reads uint64) {
	c.t.Helper()
	s := c.Stats().Store.Steps
	r := c.reads.Reads.Load()
	f()
	return c.Stats().Store.Steps - s, uint64(c.reads.Reads.Load() - r)
}

// limit fails the test if f visits more entries of the engine than "steps", or makes more reads of
// files than "reads". It allows a margin for the server's background jobs, which search for expired
// guards and garbage.
func (c *largeServer) limit(what string, steps, reads uint64, f func()) {
	c.t.Helper()
	const background = 50
	steps += background
	reads += background
	gotSteps, gotReads := c.cost(f)
	tooManyReads := gotReads > reads && !invariant.Enabled // the checks of invariants read too
	if gotSteps > steps || tooManyReads {
		c.t.Errorf("%s visited %d entries and made %d reads, want at most %d and %d",
			what, gotSteps, gotReads, steps, reads)
	}
}

// list lists objects, and fails the test unless the page has the given numbers of entries and of
// common prefixes.
func (c *largeServer) list(r cluster.ListRequest, entries, prefixes int) cluster.ListPage {
	c.t.Helper()
	p, err := c.List(ctxb, r)
	if err != nil || len(p.Entries) != entries || len(p.Prefixes) != prefixes {
		c.t.Fatalf("list %+v: %d entries, %d prefixes, %v; want %d and %d",
			r, len(p.Entries), len(p.Prefixes), err, entries, prefixes)
	}
	return p
}

// listVersions lists versions, and fails the test unless the page has the given numbers of entries
// and of common prefixes.
func (c *largeServer) listVersions(r cluster.ListVersionsRequest, entries, prefixes int) cluster.ListPage {
	c.t.Helper()
	p, err := c.ListVersions(ctxb, r)
	if err != nil || len(p.Entries) != entries || len(p.Prefixes) != prefixes {
		c.t.Fatalf("list versions %+v: %d entries, %d prefixes, %v; want %d and %d",
			r, len(p.Entries), len(p.Prefixes), err, entries, prefixes)
	}
	return p
}

// TestGuardReadsAhead checks that a PUT reads the page of its key during Guard, while the object
// server stores the bytes, and that CreateEntry then reads nothing.
func TestGuardReadsAhead(t *testing.T) {
	t.Parallel()
	const bucket, objectServer = 1, 1
	c := newLargeServer(t)
	const n, puts = 60_000, 200
	name := func(i int) string { return fmt.Sprintf("logs/%07d", i) }
	c.names(bucket, n, name)
	var guards, creates uint64 // the reads of each kind of call
	for i := range puts {
		e := cluster.Entry{Key: name(i * (n / puts)), Size: 1, Modified: when, Content: c.st.links.Make(objectServer)}
		_, reads := c.cost(func() {
			err := c.Guard(ctxb, cluster.Guard{Bucket: bucket, Key: e.Key, Content: e.Content, Timeout: time.Hour})
			if err != nil {
				t.Fatal(err)
			}
		})
		guards += reads
		_, reads = c.cost(func() {
			if _, err := c.CreateEntry(ctxb, cluster.CreateEntryRequest{Bucket: bucket, Entry: e}); err != nil {
				t.Fatal(err)
			}
		})
		creates += reads
	}
	// At least every second Guard must read a page, but at most one CreateEntry in twenty.
	if guards < puts/2 || creates > puts/20 {
		t.Errorf("%d PUTs made %d reads in Guard and %d in CreateEntry, want most of them in Guard",
			puts, guards, creates)
	}
}

// TestListCost checks that the cost of a page of a listing does not depend on the size of the
// bucket.
func TestListCost(t *testing.T) {
	t.Parallel()
	const unversioned = 0
	c := newLargeServer(t)
	const n = 60_000
	// In bucket 1 the names share a common prefix. In bucket 2 each has its own.
	c.names(1, n, func(i int) string { return fmt.Sprintf("logs/%07d", i) })
	c.names(2, n, func(i int) string { return fmt.Sprintf("p%07d/x", i) })
	// These keys stay in the memtable, so a listing must merge it with the tree.
	put(t, c.st, c.Server, 1, "logs/0030000/late", unversioned)
	put(t, c.st, c.Server, 1, "z", unversioned)

	// list returns a function that sends the request to bucket 1, and checks the size of the page.
	list := func(r cluster.ListRequest, entries, prefixes int) func() {
		r.Bucket = 1
		return func() { c.list(r, entries, prefixes) }
	}
	// The two numbers in each call of c.limit bound the entries visited and the reads. The two
	// numbers that follow a request say how many entries and common prefixes it must return.
	c.limit("a delimiter over all names", 12, 12, list(cluster.ListRequest{Delimiter: "/"}, 1, 1))
	c.limit("a delimiter after a name in a common prefix", 12, 12,
		list(cluster.ListRequest{Delimiter: "/", After: "logs/0020000"}, 1, 0))
	c.limit("a delimiter over all versions", 16, 24, func() {
		c.listVersions(cluster.ListVersionsRequest{Bucket: 1, Delimiter: "/"}, 1, 1)
	})
	c.limit("a page in the middle", 1000+10, 60, list(cluster.ListRequest{After: "logs/0040000", Limit: 1000}, 1000, 0))
	// The worst case is one common prefix per name. Each costs a seek, but neighbours share a page
	// of the tree.
	c.limit("1000 prefixes", 3*1000+10, 60, func() {
		c.list(cluster.ListRequest{Bucket: 2, Delimiter: "/", After: "p0030000/", Limit: 1000}, 0, 1000)
	})
	c.limit("1000 prefixes of versions", 4*1000+20, 80, func() {
		r := cluster.ListVersionsRequest{Bucket: 2, Delimiter: "/", KeyMarker: "p0030000/", Limit: 1000}
		c.listVersions(r, 0, 1000)
	})

	// A listing of the whole bucket reads each leaf of the tree about once.
	pages := uint64(n/1000 + 1)
	_, all := c.cost(func() {
		got := 0
		for r := (cluster.ListRequest{Bucket: 2, Limit: 1000}); ; {
			p, err := c.List(ctxb, r)
			if err != nil {
				t.Fatal(err)
			}
			got += len(p.Entries)
			if !p.More {
				break
			}
			r.After = p.Next
		}
		if got != n {
			t.Fatalf("%d names are listed, want %d", got, n)
		}
	})
	const nameBytes, leafBytes = 160, 4096
	if leaves := uint64(n * nameBytes / leafBytes); all > leaves+4*pages && !invariant.Enabled {
		t.Errorf("the whole bucket took %d reads, want about one for each of %d leaves and %d for the %d pages",
			all, leaves, 4*pages, pages)
	}
}

// TestListMemory checks that a listing needs memory for one page only. It is not parallel, because
// it counts the allocations of the process.
func TestListMemory(t *testing.T) {
	if invariant.Enabled {
		t.Skip("the checks of invariants allocate memory")
	}
	c := newLargeServer(t)
	name := func(i int) string { return fmt.Sprintf("p%07d/x", i) }
	c.names(1, 3_000, name)
	c.names(2, 60_000, name)
	for _, tc := range []struct {
		what string
		list func(bucket cluster.BucketID)
	}{
		{"a page", func(b cluster.BucketID) {
			c.list(cluster.ListRequest{Bucket: b, After: "p0001", Limit: 1000}, 1000, 0)
		}},
		{"a page of prefixes", func(b cluster.BucketID) {
			c.list(cluster.ListRequest{Bucket: b, Delimiter: "/", After: "p0001", Limit: 1000}, 0, 1000)
		}},
		{"a page of versions", func(b cluster.BucketID) {
			c.listVersions(cluster.ListVersionsRequest{Bucket: b, KeyMarker: "p0001", Limit: 1000}, 1000, 0)
		}},
	} {
		const smallBucket, largeBucket = 1, 2
		small := testing.AllocsPerRun(5, func() { tc.list(smallBucket) })
		large := testing.AllocsPerRun(5, func() { tc.list(largeBucket) })
		// The listing of the large bucket may make hardly more allocations than that of the small
		// one, and at most 5 for each of the 1000 results.
		if large > small+100 || large > 5*1000 {
			t.Errorf("%s made %.0f allocations with 60,000 names and %.0f with 3,000", tc.what, large, small)
		}
	}
}

// TestVersionCost checks that the number of versions of a key does not change the cost of a
// request.
func TestVersionCost(t *testing.T) {
	t.Parallel()
	const bucket = 1
	c := newLargeServer(t)
	const n = 60_000
	versions := make([]cluster.VersionID, 0, n)
	// Add versions as CreateEntry does, but with many in each batch.
	for len(versions) < n {
		first := len(versions)
		err := c.store.Update(ctxb, func(tx *store.Tx) error {
			versions = versions[:first] // the store may run this function more than once
			for range 5000 {
				k, err := c.editKey(tx, bucket, "k")
				if err != nil {
					return err
				}
				const null = false
				v, err := k.add(table.EncodeHead(&cluster.Entry{Modified: when, ETag: "x"}), null)
				if err != nil {
					return err
				}
				versions = append(versions, v)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	c.flush()
	lookup := func(r cluster.LookupRequest) {
		t.Helper()
		r.Bucket = 1
		r.Key = "k"
		if _, err := c.Lookup(ctxb, r); err != nil {
			t.Fatal(err)
		}
	}
	remove := func(v cluster.VersionID) {
		t.Helper()
		d, err := c.DeleteEntry(ctxb, cluster.DeleteEntryRequest{Versioning: cluster.VersioningEnabled,
			LookupRequest: cluster.LookupRequest{Bucket: bucket, Key: "k", Version: v}})
		if err != nil || !d.Found {
			t.Fatalf("delete version %s: %+v, %v", v, d, err)
		}
	}
	// The two numbers in each call of c.limit bound the entries visited and the reads.
	c.limit("the current version", 0, 4, func() { lookup(cluster.LookupRequest{}) })
	c.limit("a version", 0, 6, func() { lookup(cluster.LookupRequest{Version: versions[n/3]}) })
	c.limit("a new version", 0, 8, func() { put(t, c.st, c.Server, bucket, "k", cluster.VersioningEnabled) })
	c.limit("deletion of a version", 0, 6, func() { remove(versions[n/2]) })
	// Version n/2 was removed above. A listing must accept it as its marker all the same.
	for _, at := range []int{0, 1, n / 2, n - 1000, n - 1} {
		// The listing goes from the newest version to the oldest, so the versions 0 to at-1 follow
		// the marker.
		want := min(at, 1000)
		if at > n/2 && at-n/2 <= 1000 {
			want-- // the page would have included the removed version
		}
		c.limit(fmt.Sprintf("a page of versions after number %d", at), 1000+20, 80, func() {
			r := cluster.ListVersionsRequest{Bucket: bucket, KeyMarker: "k", VersionMarker: versions[at], Limit: 1000}
			c.listVersions(r, want, 0)
		})
	}
	c.limit("the name", 8, 12, func() { c.list(cluster.ListRequest{Bucket: bucket}, 1, 0) })

	// Deleting versions from the newest to the oldest leaves tombstones in the memtable, in front
	// of the next current version. Each further deletion must not have to step over all these
	// tombstones.
	remove(c.currentVersion("k"))
	const deleted = 2000
	c.limit("repeated deletion of the current version", 6*deleted, 4*deleted, func() {
		for i := range deleted {
			remove(versions[n-1-i])
		}
	})
	if got := c.currentVersion("k"); got != versions[n-1-deleted] {
		t.Errorf("the current version is %s, want %s", got, versions[n-1-deleted])
	}
}

func (c *largeServer) currentVersion(key string) cluster.VersionID {
	c.t.Helper()
	e, err := c.Lookup(ctxb, cluster.LookupRequest{Bucket: 1, Key: key})
	if err != nil {
		c.t.Fatal(err)
	}
	return e.Version
}

// TestDeletedCost checks that a listing steps over deleted names only until the next checkpoint.
// Delete markers are versions, so a listing of objects always steps over them. A listing of
// versions skips all that share a common prefix at once.
func TestDeletedCost(t *testing.T) {
	t.Parallel()
	const unversioned = 0
	c := newLargeServer(t)
	const n = 20_000
	name := func(i int) string { return fmt.Sprintf("x/%07d", i) }
	c.names(1, n, name)
	put(t, c.st, c.Server, 1, "z", unversioned)

	// Delete the names of bucket 1, and give bucket 2 as many delete markers.
	err := c.store.Update(ctxb, func(tx *store.Tx) error {
		for i := range n {
			tx.Delete(table.NameKey(table.TagHead, 1, name(i), 0))
			b := table.EncodeHead(&cluster.Entry{Modified: when, DeleteMarker: true})
			const null = false
			table.RawEntry(b[table.HeadPrefixBytes:]).SetVersion(c.nextVersion(), null)
			tx.Put(table.NameKey(table.TagHead, 2, name(i), 0), b)
		}
		return nil
	})
	if err := errors.Join(err, c.RecountUsage(ctxb)); err != nil {
		t.Fatal(err)
	}
	// list returns a function that lists a bucket with a delimiter, and expects the given number of
	// entries and no common prefixes.
	list := func(bucket cluster.BucketID, entries int) func() {
		return func() { c.list(cluster.ListRequest{Bucket: bucket, Delimiter: "/"}, entries, 0) }
	}
	// The two numbers in each call of c.limit bound the entries visited and the reads. At first
	// each deleted name is visited twice: in the memtable, and in the tree.
	c.limit("a delimiter over deleted names", 2*n+20, n/10, list(1, 1))
	c.flush()
	c.limit("a delimiter over names deleted before the checkpoint", 12, 12, list(1, 1))
	c.limit("a delimiter over delete markers", n+20, n/10, list(2, 0))
	c.limit("a delimiter over versions that are delete markers", 16, 24, func() {
		c.listVersions(cluster.ListVersionsRequest{Bucket: 2, Delimiter: "/"}, 0, 1)
	})
}
