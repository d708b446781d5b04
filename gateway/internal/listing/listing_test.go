package listing

import (
	"context"
	"fmt"
	"hash/fnv"
	"slices"
	"strings"
	"sync"
	"testing"

	"ostor/internal/cluster"
)

// volume has one bucket. All keys of a directory are on one of its name servers. Each key has
// perKey versions, and as many uploads.
type volume struct {
	cluster.Topology
	servers []*server

	mu     sync.Mutex
	pages  int // how many pages the name servers have sent
	listed int // how many items the name servers have sent in all pages
}

const perKey = 3

func newVolume(servers int) *volume {
	v := new(volume)
	for range servers {
		v.servers = append(v.servers, &server{v: v})
	}
	return v
}

// add adds a key that is larger than all others. A hash of the key's directory chooses its name
// server.
func (v *volume) add(key string) {
	h := fnv.New32a()
	h.Write([]byte(key[:strings.LastIndex(key, "/")+1]))
	// The upper 24 bits of the hash choose the server.
	s := v.servers[int(h.Sum32()>>8)%len(v.servers)]
	s.keys = append(s.keys, key)
}

func (v *volume) Shares(cluster.BucketID) (shares []cluster.Share, _ error) {
	for _, s := range v.servers {
		shares = append(shares, cluster.Share{NameServer: s})
	}
	return shares, nil
}

func (v *volume) RetryMoved(context.Context, int, error) bool { return false }

type server struct {
	cluster.NameServer
	v    *volume
	keys []string // sorted
}

// item is a common prefix if n is 0, and otherwise the n-th version or upload of a key.
type item struct {
	name string
	n    int
}

// items returns what a listing of the sorted keys shows, if each key has the given number of rows.
// With a delimiter, the part of a key up to its first slash is a common prefix.
func items(keys []string, rows int, delimiter string) (all []item) {
	for _, key := range keys {
		if dir, _, ok := strings.Cut(key, "/"); ok && delimiter != "" {
			all = append(all, item{name: dir + "/"})
			continue
		}
		for n := range rows {
			all = append(all, item{key, n + 1})
		}
	}
	return slices.Compact(all)
}

// page returns the server's items after a marker, and counts them in the volume. The parameter
// "rows" is how many versions or uploads each key has. A marker whose n is 0 skips all versions or
// uploads of its key.
func (s *server) page(rows int, delimiter string, after item, limit int) (page []item, more bool) {
	page = slices.DeleteFunc(items(s.keys, rows, delimiter), func(it item) bool {
		if it.name != after.name {
			return it.name < after.name
		}
		return after.n == 0 || it.n <= after.n
	})
	more = len(page) > limit
	page = page[:min(limit, len(page))]
	s.v.mu.Lock()
	defer s.v.mu.Unlock()
	s.v.pages++
	s.v.listed += len(page)
	return page, more
}

// List returns a page of objects. An item whose n is 0 is a common prefix.
func (s *server) List(_ context.Context, r cluster.ListRequest) (p cluster.ListPage, _ error) {
	const rowsPerKey = 1
	page, more := s.page(rowsPerKey, r.Delimiter, item{name: r.After}, r.Limit)
	for _, it := range page {
		p.More = more
		p.Next = it.name
		if it.n == 0 {
			p.Prefixes = append(p.Prefixes, it.name)
		} else {
			p.Entries = append(p.Entries, cluster.Entry{Key: it.name})
		}
	}
	return p, nil
}

// ListUploads returns a page of uploads. The first byte of an upload's id is its number within its
// key. An item whose n is 0 is a common prefix.
func (s *server) ListUploads(_ context.Context, r cluster.ListUploadsRequest) (p cluster.UploadPage, _ error) {
	page, more := s.page(perKey, r.Delimiter, item{r.KeyMarker, int(r.UploadMarker[0])}, r.Limit)
	for _, it := range page {
		p.More = more
		p.NextKey = it.name
		p.NextUpload = cluster.UploadID{byte(it.n)}
		if it.n == 0 {
			p.Prefixes = append(p.Prefixes, it.name)
		} else {
			p.Uploads = append(p.Uploads, cluster.Upload{Key: it.name, ID: p.NextUpload})
		}
	}
	return p, nil
}

// TestPagesHaveEachItemOnce follows the markers of listings with pages of many sizes. Several name
// servers return the same common prefix, and pages end between the uploads of a key.
func TestPagesHaveEachItemOnce(t *testing.T) {
	t.Parallel()
	// Half of the keys are in 120 directories below seven common prefixes, and half are in no
	// directory.
	var keys []string
	for i := range 120 {
		keys = append(keys, fmt.Sprintf("%d/%d/k", i%7, i), fmt.Sprintf("%d-%d", i%7, i))
	}
	slices.Sort(keys)
	for _, servers := range []int{1, 4} {
		v := newVolume(servers)
		for _, key := range keys {
			v.add(key)
		}
		for _, delimiter := range []string{"", "/"} {
			for _, limit := range []int{2, 7, 100, MaxItems} {
				if got := allObjects(t, v, delimiter, limit); !slices.Equal(got, items(keys, 1, delimiter)) {
					t.Errorf("%d servers, delimiter %q, pages of %d: objects %v", servers, delimiter, limit, got)
				}
				if got := allUploads(t, v, delimiter, limit); !slices.Equal(got, items(keys, perKey, delimiter)) {
					t.Errorf("%d servers, delimiter %q, pages of %d: uploads %v", servers, delimiter, limit, got)
				}
			}
		}
	}
}

// allObjects lists the objects of the volume's bucket page by page, and returns the items of all
// pages.
func allObjects(t *testing.T, v *volume, delimiter string, limit int) (all []item) {
	r := cluster.ListRequest{Delimiter: delimiter, Limit: limit}
	for {
		page, err := Objects(t.Context(), v, r, Endless)
		if err != nil {
			t.Fatal(err)
		}
		var rows []item
		for _, e := range page.Entries {
			// An item with the number 1 is the first version of its key.
			rows = append(rows, item{e.Key, 1})
		}
		all = append(all, withPrefixes(rows, page.Prefixes)...)
		r.After = page.Last
		if !page.More {
			return all
		}
	}
}

// allUploads lists the uploads of the volume's bucket page by page, and returns the items of all
// pages.
func allUploads(t *testing.T, v *volume, delimiter string, limit int) (all []item) {
	r := cluster.ListUploadsRequest{Delimiter: delimiter, Limit: limit}
	for {
		page, err := Uploads(t.Context(), v, r)
		if err != nil {
			t.Fatal(err)
		}
		var rows []item
		for _, u := range page.Uploads {
			rows = append(rows, item{u.Key, int(u.ID[0])})
		}
		all = append(all, withPrefixes(rows, page.Prefixes)...)
		if !page.More {
			return all
		}
		r.KeyMarker = page.Last
		r.UploadMarker = cluster.UploadID{}
		if page.EndsWithUpload {
			r.UploadMarker = page.Uploads[len(page.Uploads)-1].ID
		}
	}
}

// withPrefixes puts the common prefixes of a page between its rows.
func withPrefixes(rows []item, prefixes []string) []item {
	for _, p := range prefixes {
		rows = append(rows, item{name: p})
	}
	slices.SortStableFunc(rows, func(a, b item) int { return strings.Compare(a.name, b.name) })
	return rows
}

// TestListFetches counts the entries that name servers send for one page. They must send less than
// twice the page, in few rounds, whether the page is in one directory or in hundreds.
func TestListFetches(t *testing.T) {
	t.Parallel()
	const total, limit, servers = 2500, 500, 4
	for _, perDir := range []int{1, 30, 600, total} {
		v := newVolume(servers)
		for i := range total {
			v.add(fmt.Sprintf("d%05d/%05d", i/perDir, i%perDir))
		}

		// List the whole bucket, page by page.
		pages := 0
		names := 0
		r := cluster.ListRequest{Bucket: 7, Limit: limit}
		for {
			pages++
			page, err := Objects(t.Context(), v, r, Endless)
			if err != nil {
				t.Fatal(err)
			}
			names += len(page.Entries)
			r.After = page.Last
			if !page.More {
				break
			}
		}
		if names != total {
			t.Fatalf("%d names to a directory: %d are listed, want %d", perDir, names, total)
		}

		// Both bounds have some slack for the items and requests beyond the end of a page.
		if most := 2*total + 8*32*servers; v.listed > most {
			t.Errorf(
				"%d names to a directory: name servers sent %d names for %d, want at most %d", perDir, v.listed,
				total, most)
		}
		if most := pages * (servers + 8); v.pages > most {
			t.Errorf(
				"%d names to a directory: %d pages of %d took %d requests, want at most %d", perDir, pages, limit,
				v.pages, most)
		}
	}
}

// stopping is a name server that first returns an empty page, as if it had stopped among delete
// markers. That page has the marker in the field "at". After that marker the server lists its keys.
type stopping struct {
	cluster.NameServer
	at   string
	keys []string
}

func (s stopping) List(_ context.Context, r cluster.ListRequest) (page cluster.ListPage, err error) {
	if r.After < s.at {
		return cluster.ListPage{More: true, Next: s.at}, nil
	}
	for _, key := range s.keys {
		if key > r.After {
			page.Entries = append(page.Entries, cluster.Entry{Key: key})
		}
	}
	return page, nil
}

// TestStopAtOddKey lets a name server stop at a deleted key that happens to end with
// cluster.StillOpen, like the marker of a page that stops inside a common prefix. The listing must
// still have the objects before this key.
func TestStopAtOddKey(t *testing.T) {
	t.Parallel()
	shares := []cluster.Share{
		{NameServer: stopping{at: "b" + cluster.StillOpen, keys: []string{"c"}}},
		{NameServer: stopping{keys: []string{"a", "b5", "d"}}},
	}
	var got []string
	r := cluster.ListRequest{Bucket: 7, Delimiter: "/", Limit: 10}
	for {
		page, err := listFrom(t.Context(), shares, r, timeIsUp)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range page.Entries {
			got = append(got, e.Key)
		}
		r.After = page.Last
		if !page.More {
			break
		}
	}
	if want := []string{"a", "b5", "c", "d"}; !slices.Equal(got, want) {
		t.Errorf("listed %q, want %q", got, want)
	}
}
