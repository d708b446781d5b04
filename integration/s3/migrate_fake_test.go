package s3

import (
	"bytes"
	"context"
	"crypto/md5"
	"fmt"
	"html"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"ostor/internal/testkit/must"
	"ostor/migrate"
)

// foreignStore is a fake of another vendor's S3 store, with the bucket "box". It cannot list
// versions, and its listings have two objects on each page.
type foreignStore struct {
	mu      sync.Mutex
	objects []*foreignObject // in the order of the listing
	// quirk, if set, makes the store deviate from S3. It is called before the store handles a
	// request, and may change that request. It returns true if it has answered the request itself.
	quirk func(w http.ResponseWriter, r *http.Request) bool
}

type foreignObject struct {
	key, etag string
	listed    *string // if set, listings show this ETag instead of etag
	body      []byte
	parts     map[int]int // the size of each part, by its number
	header    http.Header
}

var foreignTime = time.Date(2020, 2, 3, 4, 5, 6, 0, time.UTC)

// foreignPut returns an object as a single PUT creates it.
func foreignPut(key string, body []byte) *foreignObject {
	return &foreignObject{key: key, body: body, etag: fmt.Sprintf("%x", md5.Sum(body)), header: http.Header{}}
}

// foreignUpload returns an object as a multipart upload creates it. parts has the size of each part
// by its number, and the bytes come from the start of data.
func foreignUpload(key string, data []byte, parts map[int]int) *foreignObject {
	var sums []byte
	at := 0
	for _, n := range slices.Sorted(maps.Keys(parts)) {
		sum := md5.Sum(data[at : at+parts[n]])
		sums = append(sums, sum[:]...)
		at += parts[n]
	}
	return &foreignObject{key: key, body: data[:at], parts: parts, header: http.Header{},
		etag: fmt.Sprintf("%x-%d", md5.Sum(sums), len(parts))}
}

func (f *foreignStore) set(objects ...*foreignObject) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.objects = objects
}

// ServeHTTP answers ListBuckets, listings of objects, and reads of objects. It refuses tags, ACLs,
// listings of versions and all bucket settings as not implemented.
func (f *foreignStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	// A test can set f.quirk to change the request, or to answer it instead of the store.
	if f.quirk != nil && f.quirk(w, r) {
		return
	}
	f.mu.Lock()
	objects := f.objects
	f.mu.Unlock()
	q := r.URL.Query()
	key, isObject := strings.CutPrefix(r.URL.Path, "/box/")
	i := slices.IndexFunc(objects, func(o *foreignObject) bool { return o.key == key })
	isSubresource := q.Has("versions") || q.Has("tagging") || q.Has("acl")
	// The migration's listings always have max-keys. So a request for the bucket without max-keys
	// asks for a setting.
	isBucketSetting := !isObject && !q.Has("max-keys")
	switch {
	case r.URL.Path == "/":
		fmt.Fprint(w, "<ListAllMyBucketsResult><Buckets><Bucket><Name>box</Name></Bucket></Buckets>"+
			"</ListAllMyBucketsResult>")
	case isSubresource || isBucketSetting:
		refuseWith(w, http.StatusNotImplemented, "NotImplemented")
	case !isObject:
		listForeign(w, q, objects)
	case i < 0:
		refuseWith(w, http.StatusNotFound, "NoSuchKey")
	default:
		objects[i].serve(w, r)
	}
}

// refuseWith sends an S3 error. It always returns true, which a foreignStore.quirk can return to
// say that it has answered.
func refuseWith(w http.ResponseWriter, status int, code string) bool {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
	return true
}

// listForeign answers ListObjects or ListObjectsV2 with a page of up to two objects. The
// continuation token is the last key of the page.
func listForeign(w http.ResponseWriter, q url.Values, objects []*foreignObject) {
	after := q.Get("marker")
	if q.Has("list-type") {
		after = q.Get("continuation-token")
		if after == "" {
			after = q.Get("start-after")
		}
	}

	// Skip the objects up to and including the key in the variable after. If there is no such key,
	// IndexFunc returns -1, and none are skipped.
	objects = objects[1+slices.IndexFunc(objects, func(o *foreignObject) bool { return o.key == after }):]
	objects = slices.DeleteFunc(slices.Clone(objects), func(o *foreignObject) bool {
		return !strings.HasPrefix(o.key, q.Get("prefix"))
	})
	page := objects[:min(2, len(objects))]
	fmt.Fprintf(w, "<ListBucketResult><EncodingType>url</EncodingType><IsTruncated>%t</IsTruncated>", len(objects) > 2)
	for _, o := range page {
		etag := o.etag
		if o.listed != nil {
			etag = *o.listed
		}
		fmt.Fprintf(w, "<Contents><Key>%s</Key><LastModified>%s</LastModified><ETag>%q</ETag><Size>%d</Size>"+
			"</Contents>", url.QueryEscape(o.key), foreignTime.Format(time.RFC3339), etag, len(o.body))
	}
	if q.Has("list-type") {
		fmt.Fprintf(w, "<KeyCount>%d</KeyCount>", len(page))
	}
	if q.Has("list-type") && len(objects) > 2 {
		fmt.Fprintf(w, "<NextContinuationToken>%s</NextContinuationToken>", html.EscapeString(page[1].key))
	}
	fmt.Fprint(w, "</ListBucketResult>")
}

// serve answers a GET or HEAD for the object, for a range of it, or for one of its parts.
func (o *foreignObject) serve(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("ETag", `"`+o.etag+`"`)
	w.Header().Set("Content-Type", "text/x-foreign")
	maps.Copy(w.Header(), o.header)
	// A request for a part becomes a request for that part's range.
	if n, err := strconv.Atoi(r.FormValue("partNumber")); err == nil && o.parts != nil {
		if _, ok := o.parts[n]; !ok {
			refuseWith(w, http.StatusRequestedRangeNotSatisfiable, "InvalidPartNumber")
			return
		}
		offset := 0
		for other, size := range o.parts {
			if other < n {
				offset += size
			}
		}
		w.Header().Set("X-Amz-Mp-Parts-Count", strconv.Itoa(len(o.parts)))
		r.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", offset, offset+o.parts[n]-1))
	}
	http.ServeContent(w, r, "", foreignTime, bytes.NewReader(o.body))
}

// without removes a parameter from a request, to act like a store that ignores the parameter. It
// always returns false, which a foreignStore.quirk can return to say that it has not answered.
func without(r *http.Request, name string) bool {
	q := r.URL.Query()
	q.Del(name)
	r.URL.RawQuery = q.Encode()
	return false
}

// foreignMigration copies a foreignStore into a site.
type foreignMigration struct {
	*site
	from     *migrate.Store
	target   string // the URL to copy to; "" means the site's gateway
	findings string // what the latest migration has reported, one finding on each line
}

// newForeignMigration serves the fake store f over HTTP, and returns a helper that runs migrations
// from f to the site "to".
func newForeignMigration(t *testing.T, to *site, f *foreignStore) *foreignMigration {
	server := httptest.NewServer(f)
	t.Cleanup(server.Close)
	const defaultRegion = ""
	from, err := migrate.NewStore(server.URL, defaultRegion, func(context.Context) (migrate.Keys, error) {
		return migrate.Keys{AccessKey: "a", SecretKey: "s"}, nil
	})
	must.Succeed(t, err)
	return &foreignMigration{site: to, from: from}
}

// migration returns a new migration from the foreign store into the site. It empties m.findings, in
// which the new migration collects its findings.
func (m *foreignMigration) migration() *migrate.Migration {
	m.findings = ""
	return &migrate.Migration{From: m.from, To: m.store(m.target),
		Found: func(f migrate.Finding) { m.findings += f.String() + "\n" }}
}

// run runs a new migration to its end. With readBack, the final comparison also reads the copied
// bytes.
func (m *foreignMigration) run(readBack bool) migrate.Report {
	m.t.Helper()
	run := m.migration()
	run.ReadBack = readBack
	r, err := run.Run(m.t.Context())
	must.Succeed(m.t, err)
	return r
}

// has checks that the site has a copy of the foreign object o, with the same bytes, ETag, time and
// content type. It returns the reply to the GET.
func (m *foreignMigration) has(o *foreignObject) answer {
	m.t.Helper()
	got := m.do(ask{method: "GET", target: "/box/" + url.PathEscape(o.key), who: &m.root,
		header: []string{"X-Amz-Checksum-Mode: ENABLED", "Accept-Encoding: identity"}})
	sameContent := got.body == string(o.body) && got.header.Get("ETag") == `"`+o.etag+`"`
	sameTime := got.header.Get("Last-Modified") == foreignTime.Format(http.TimeFormat)
	if !sameContent || !sameTime || got.header.Get("Content-Type") != "text/x-foreign" {
		m.t.Errorf("the copy of %q: %d, %d bytes, %v\n%s", o.key, got.status, len(got.body), got.header, m.findings)
	}
	return got
}

// copies checks that a migration copies exactly these objects, and that a second one has nothing to
// do. It returns the findings of the first.
func (m *foreignMigration) copies(objects ...*foreignObject) string {
	m.t.Helper()
	n := int64(len(objects))
	const readBack = true
	if r := m.run(!readBack); r.Copied != n || r.Keys != n || r.Failed+r.Different > 0 {
		m.t.Fatalf("the first run: %+v\n%s", r, m.findings)
	}
	for _, o := range objects {
		m.has(o)
	}
	found := m.findings
	if r := m.run(readBack); r.Copied+r.Failed+r.Different > 0 {
		m.t.Errorf("the second run: %+v\n%s", r, m.findings)
	}
	return found
}
