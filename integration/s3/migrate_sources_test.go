package s3

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
	"ostor/migrate"
)

// quirk is a way in which a foreignStore deviates from S3. See foreignStore.quirk.
type quirk = func(w http.ResponseWriter, r *http.Request) bool

// unsortedObjects returns objects in the order in which SeaweedFS lists them. It walks folders, so
// the keys are not sorted by their bytes.
func unsortedObjects() (all []*foreignObject) {
	for _, key := range []string{"a/1", "a/2", "a/3", "a b+%20", "a.txt", "dir/"} {
		// Each object contains its key, except for the folder marker "dir/", which is empty.
		all = append(all, foreignPut(key, []byte(strings.TrimSuffix(key, "dir/"))))
	}
	return all
}

// empty deletes the copies of some objects from the target, so that the next migration can use the
// same site.
func (m *foreignMigration) empty(objects []*foreignObject) {
	m.t.Helper()
	for _, o := range objects {
		m.want(204, "", ask{method: "DELETE", target: "/box/" + strings.NewReplacer("%", "%25", " ", "%20",
			"+", "%2B").Replace(o.key), who: &m.root})
	}
}

// TestMigrateWithoutVersions copies from stores that support only some of S3's listing operations
// and parameters.
func TestMigrateWithoutVersions(t *testing.T) {
	t.Parallel()
	to := newSite(t, 1, 1)
	// refusing returns a quirk that refuses each request with one of the named parameters.
	refusing := func(status int, names ...string) quirk {
		return func(w http.ResponseWriter, r *http.Request) bool {
			for _, name := range names {
				if r.URL.Query().Has(name) {
					return refuseWith(w, status, "No")
				}
			}
			return false
		}
	}
	for name, q := range map[string]quirk{
		// Garage refuses a signature for any region but its own, and names that region.
		"Garage": func(w http.ResponseWriter, r *http.Request) bool {
			if strings.Contains(r.Header.Get("Authorization"), "/garage/") {
				return false
			}
			w.WriteHeader(400)
			fmt.Fprint(w, "<Error><Code>AuthorizationHeaderMalformed</Code><Region>garage</Region></Error>")
			return true
		},
		"only ListObjects": refusing(400, "versions", "list-type"),
		"no encoding-type": refusing(400, "encoding-type"),
		"only ListBucket":  refusing(403, "versions", "versioning"),
		"ignores the kinds": func(_ http.ResponseWriter, r *http.Request) bool {
			return without(r, "versions") || without(r, "list-type")
		},
		"no versions listed": func(w http.ResponseWriter, r *http.Request) bool {
			if r.URL.Query().Has("versions") {
				fmt.Fprint(w, "<ListVersionsResult/>")
			}
			return r.URL.Query().Has("versions")
		},
	} {
		t.Log(name)
		objects := unsortedObjects()
		m := newForeignMigration(t, to, &foreignStore{objects: objects, quirk: q})
		found := m.copies(objects...)
		// A finding must warn of missing old versions if the source denies the listing of versions,
		// and in no other case.
		if strings.Contains(found, "old versions") != (name == "only ListBucket") {
			t.Errorf("%s: the findings are %q", name, found)
		}
		m.empty(objects)
	}
}

// TestMigrateResumesAndFollowsObjects resumes a migration after a key in an unsorted listing, and
// then follows the source's changes.
func TestMigrateResumesAndFollowsObjects(t *testing.T) {
	t.Parallel()
	objects := unsortedObjects()
	// While broken is set, the source refuses listings.
	var broken atomic.Bool
	f := &foreignStore{objects: objects[:3], quirk: func(w http.ResponseWriter, r *http.Request) bool {
		return broken.Load() && r.URL.Query().Has("max-keys") && refuseWith(w, 403, "AccessDenied")
	}}
	m := newForeignMigration(t, newSite(t, 1, 1), f)

	// Copy the first three objects. Then resume from a state file that names the last of them.
	m.copies(objects[:3]...)
	f.set(objects...)
	run := m.migration()
	run.State = filepath.Join(t.TempDir(), "state")
	state := fmt.Appendf(nil, `{"between":"%s %s","buckets":{"box":{"after":"a/3"}}}`, run.From, run.To)
	must.Succeed(t, os.WriteFile(run.State, state, 0o600))
	if r, err := run.Run(t.Context()); err != nil || r.Copied != 3 || r.Different > 0 {
		t.Fatalf("the resumed run: %+v, %v\n%s", r, err, m.findings)
	}

	// Follow the source. Its listings begin to fail after the first pass.
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	changed := foreignPut("a.txt", []byte("changed"))
	failed := false
	run = m.migration()
	// A failed listing is reported as a finding. The copied objects must still be at the target,
	// because the migration must not take the source for empty. Then the source recovers with
	// changed contents, which the last pass must copy.
	run.Found = func(migrate.Finding) {
		if broken.Swap(false) {
			failed = true
			m.has(objects[0])
			f.set(objects[1], objects[2], objects[3], changed)
			stop()
		}
	}
	// Each complete pass breaks the listings, until one of them has failed.
	must.Succeed(t, run.Follow(ctx, migrate.Following{Every: time.Millisecond, Note: func(string) {},
		Behind: func(migrate.Behind) {}, Synced: func(migrate.Pass) { broken.Store(!failed) }}))
	m.has(changed)
	m.has(objects[3])
	m.want(404, "NoSuchKey", ask{method: "GET", target: "/box/a/1", who: &m.root})
}

// TestMigrateHiddenVersions checks that every run reports a difference for a bucket whose versions
// the source refuses to list.
func TestMigrateHiddenVersions(t *testing.T) {
	t.Parallel()
	o := foreignPut("key", []byte("newest"))
	o.header.Set("X-Amz-Version-Id", minioID)
	m := newForeignMigration(t, newSite(t, 1, 1), &foreignStore{objects: []*foreignObject{o},
		quirk: func(w http.ResponseWriter, r *http.Request) bool {
			if r.URL.Query().Has("versioning") {
				fmt.Fprint(w, versioningXML("Enabled"))
				return true
			}
			q := r.URL.Query()
			isAboutVersions := q.Has("versions") || q.Has("versionId")
			return isAboutVersions && refuseWith(w, 403, "AccessDenied")
		}})

	// The first run copies the current version, and the second copies nothing.
	for _, copied := range []int64{1, 0} {
		r := m.run(true)
		if r.Copied != copied || r.Different != 1 || !strings.Contains(m.findings, "ListBucketVersions") {
			t.Errorf("%+v\n%s", r, m.findings)
		}
	}
	if id := m.has(o).header.Get("X-Amz-Version-Id"); id != minioID {
		t.Errorf("the copy has the version id %q", id)
	}
}

// TestMigrateOddETags copies small objects whose ETags or replies differ from those of Amazon S3.
func TestMigrateOddETags(t *testing.T) {
	t.Parallel()
	odd := func(key, etag, body string) *foreignObject {
		o := foreignPut(key, []byte(body))
		o.etag = etag
		return o
	}
	hex := strings.Repeat("0a", 16)
	sum := sha256.Sum256([]byte("x"))
	objects := []*foreignObject{
		odd("azure", "0x8DB5", "x"), odd("empty, random", hex+"-1", ""), odd("empty, three parts", hex+"-3", ""),
		foreignUpload("empty, uploaded", nil, map[int]int{1: 0}), foreignPut("packed", []byte("packed")),
		odd("random", hex+"-1", "x"), odd("random, SHA256", hex+"-1", "x"),
		foreignUpload("small parts", []byte("abcdefg"), map[int]int{1: 3, 2: 4}), odd("too many", hex+"-20000", "x"),
		foreignPut("wrongly listed", []byte("x")), foreignPut("xlisted without ETag", []byte("x")),
	}
	// The objects 9 ("wrongly listed") and 10 are listed with a wrong and an empty ETag. Object 6
	// ("random, SHA256") has a checksum, and object 0 ("azure") claims to have a tag.
	objects[9].listed = &hex
	objects[10].listed = new(string)
	objects[6].header.Set("X-Amz-Checksum-Sha256", base64.StdEncoding.EncodeToString(sum[:]))
	objects[0].header.Set("X-Amz-Tagging-Count", "1")
	m := newForeignMigration(t, newSite(t, 1, 1), &foreignStore{objects: objects,
		quirk: func(w http.ResponseWriter, r *http.Request) bool {
			// The source decompresses the object "packed", unless the client accepts its encoding.
			if r.URL.Path != "/box/packed" || strings.Contains(r.Header.Get("Accept-Encoding"), "br") {
				return false
			}
			w.(http.Flusher).Flush() // an early flush keeps Content-Length out of the reply
			fmt.Fprint(w, "unpacked on the way")
			return true
		}})
	found := m.copies(objects...)
	for _, want := range []string{"box/random: ETag", "box/small parts: parts", "box/azure: tags"} {
		if !strings.Contains(found, want) {
			t.Errorf("the findings lack %q:\n%s", want, found)
		}
	}
	if got := m.has(objects[6]).header; got.Get("X-Amz-Checksum-Sha256") == "" {
		t.Errorf("the checksum is lost: %v", got)
	}

	// The object "azure" has kept its foreign ETag. A part that is copied from it must get the MD5
	// of its bytes as its ETag, or else this completion would fail.
	at := "/box/joined?uploadId=" + m.want(200, "", ask{method: "POST", target: "/box/joined?uploads",
		who: &m.root}).between("UploadId")
	m.want(200, "", ask{method: "PUT", target: at + "&partNumber=1", who: &m.root,
		header: []string{"X-Amz-Copy-Source: /box/azure"}})
	m.want(200, "", ask{method: "POST", target: at, who: &m.root, body: completeXML(strings.Trim(etagOf("x"), `"`))})
}

// TestMigrateRandomETags copies many objects whose ETags only look like MD5 sums. The migration
// must report only the first five of them, and then say that there are more.
func TestMigrateRandomETags(t *testing.T) {
	t.Parallel()
	var objects []*foreignObject
	for i := range 12 {
		o := foreignPut(fmt.Sprintf("%02d", i), []byte("x"))
		o.etag = fmt.Sprintf("%012x4000%016x", i, uint64(8<<60)) // a random (version 4) UUID without hyphens
		objects = append(objects, o)
	}
	found := newForeignMigration(t, newSite(t, 1, 1), &foreignStore{objects: objects}).copies(objects...)
	if strings.Count(found, ": ETag: ") != 5 || !strings.Contains(found, "are not listed") {
		t.Errorf("the findings are\n%s", found)
	}
}

// TestMigrateDamagedAtRest copies an object whose bytes never match its ETag. The copy must fail,
// unless AnyETag is set.
func TestMigrateDamagedAtRest(t *testing.T) {
	t.Parallel()
	o := foreignPut("key", []byte("wrong"))
	o.etag = strings.Trim(etagOf("right"), `"`)
	m := newForeignMigration(t, newSite(t, 1, 1), &foreignStore{objects: []*foreignObject{o}})
	if r := m.run(false); r.Copied > 0 || r.Failed != 1 || !strings.Contains(m.findings, "--any-etag") {
		t.Errorf("%+v\n%s", r, m.findings)
	}
	run := m.migration()
	run.AnyETag = true
	if r, err := run.Run(t.Context()); err != nil || r.Copied != 1 {
		t.Errorf("with AnyETag: %+v, %v", r, err)
	}
	m.has(o)
}

// TestMigrateRanges copies multipart objects from stores that ignore or refuse requests for parts
// and ranges.
func TestMigrateRanges(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "moves large objects")
	const part = 5 << 20
	data := make([]byte, 2*part+100)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)

	// The source has five kinds of objects. The object "gaps" has part numbers that are not
	// consecutive. In "even", the first part has the usual size of 5 MiB, and in "uneven" it does
	// not. The object "random" has an ETag that does not come from its parts, and "single" was
	// written with one PUT.
	gaps := foreignUpload("key", data, map[int]int{2: part + 1, 5: part, 90: 99})
	even := foreignUpload("key", data, map[int]int{1: part, 2: 100})
	uneven := foreignUpload("key", data, map[int]int{1: part + 7, 2: 100})
	random := foreignUpload("key", data, even.parts)
	single := foreignPut("key", data[:part+100])
	random.etag = strings.Repeat("0a", 16) + "-2"
	crc := base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE(single.body)))
	single.header.Set("X-Amz-Checksum-Crc32", crc)
	// noParts makes the source ignore the parameter partNumber. Like each quirk, it returns true
	// only if it has answered the request itself.
	noParts := func(_ http.ResponseWriter, r *http.Request) bool { return without(r, "partNumber") }
	// "spoiled" is set when the source has sent its one damaged range.
	var spoiled atomic.Bool

	to := newSite(t, 1, 1)
	narrow := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// Refuse a PUT of more than one part's size, as S3 refuses a PUT of more than 5 GiB.
		if r.ContentLength > part {
			_, _ = io.Copy(io.Discard, r.Body)
			refuseWith(w, 400, "EntityTooLarge")
			return
		}
		to.gateway.ServeHTTP(w, r)
	}))
	t.Cleanup(narrow.Close)
	// In each case, the migration's findings must contain the text in the field "finding". If that
	// text is empty, there must be no findings.
	for _, tc := range []struct {
		name    string
		object  *foreignObject
		quirk   quirk
		finding string
	}{
		{"gaps", gaps, nil, ""},
		{"a single PUT", single, nil, ""},
		{"random ETags", random, nil, "ETag"},
		{"ignores partNumber", even, noParts, ""},
		{"ignores partNumber, uneven", uneven, noParts, "parts"},
		{"ignores partNumber for HEAD", uneven, func(w http.ResponseWriter, r *http.Request) bool {
			w.Header().Set("X-Amz-Mp-Parts-Count", "2")
			return r.Method == http.MethodHead && noParts(w, r)
		}, ""},
		{"refuses partNumber", even, func(w http.ResponseWriter, r *http.Request) bool {
			return r.URL.Query().Has("partNumber") && refuseWith(w, 400, "InvalidArgument")
		}, ""},
		{"ignores Range", even, func(w http.ResponseWriter, r *http.Request) bool {
			r.Header.Del("Range")
			return noParts(w, r)
		}, ""},
		{"damages a range once", even, func(w http.ResponseWriter, r *http.Request) bool {
			if !strings.HasPrefix(r.Header.Get("Range"), fmt.Sprint("bytes=", part)) || spoiled.Swap(true) {
				return false
			}
			// Send the second range from bytes that are shifted by one.
			(&foreignObject{etag: even.etag, body: data[1 : 1+len(even.body)]}).serve(w, r)
			return true
		}, ""},
	} {
		t.Log(tc.name)
		m := newForeignMigration(t, to, &foreignStore{objects: []*foreignObject{tc.object}, quirk: tc.quirk})
		if tc.object == single {
			m.target = narrow.URL
		}
		found := m.copies(tc.object)
		unexpected := tc.finding == "" && found != ""
		if unexpected || !strings.Contains(found, tc.finding) {
			t.Errorf("%s: the findings are %q", tc.name, found)
		}

		// The copy of the object "gaps" must keep its part numbers. The object "single" had to be
		// uploaded in parts, but its copy must keep the ETag and the checksum, and work as the
		// source of a further copy.
		switch tc.object {
		case gaps:
			got := m.want(206, "", ask{method: "GET", target: "/box/key?partNumber=90", who: &m.root})
			if got.body != string(data[2*part+1:]) {
				t.Errorf("part 90 has %d bytes", len(got.body))
			}
		case single:
			got := m.want(200, "", ask{method: "GET", target: "/box/key?attributes", who: &m.root,
				header: []string{"X-Amz-Object-Attributes: ETag,Checksum,ObjectParts"}})
			if got.between("ETag") != single.etag || got.between("ChecksumCRC32") != crc {
				t.Errorf("the attributes are %s", got.body)
			}
			m.want(200, "", ask{method: "PUT", target: "/box/copy", who: &m.root,
				header: []string{"X-Amz-Copy-Source: /box/key"}})
			if m.want(200, "", ask{method: "GET", target: "/box/copy", who: &m.root}).body != string(single.body) {
				t.Error("CopyObject gives other bytes")
			}
			m.empty([]*foreignObject{{key: "copy"}})
		}
		m.empty([]*foreignObject{tc.object})
	}

	// The source replaces an object between the reads of two ranges, and ignores If-Match. The
	// migration must not join the ranges into one object. The next run copies the new object.
	f := &foreignStore{objects: []*foreignObject{even}}
	replaced := foreignUpload("key", data[1:], even.parts)
	f.quirk = func(_ http.ResponseWriter, r *http.Request) bool {
		r.Header.Del("If-Match")
		if strings.HasPrefix(r.Header.Get("Range"), fmt.Sprint("bytes=", part)) {
			f.set(replaced)
		}
		return false
	}
	m := newForeignMigration(t, to, f)
	if r := m.run(false); r.Copied > 0 || r.Different != 1 {
		t.Errorf("a replaced object: %+v", r)
	}
	if got := m.want(200, "", ask{method: "GET", target: "/box?uploads", who: &m.root}); got.between("Key") != "" {
		t.Errorf("an upload is left: %s", got.body)
	}
	m.copies(replaced)
}
