package s3

import (
	"crypto/md5"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ostor/gateway"
	"ostor/gateway/admin"
	"ostor/gateway/changes"
)

// These version ids have the formats of MinIO and Amazon S3.
const (
	minioID  = "4f7b1f3e-8d0c-4b57-9d4c-2a1f7f1f0c11"
	minioID2 = "00000000-8d0c-4b57-9d4c-2a1f7f1f0c12"
	amazonID = "3sL4kqtJlcpXroDTDmJ.rmSpXd3dIbrH"
)

// imported returns a request of the system account that imports a version from another store. The
// version gets the version id id, and the time 2020-01-02T03:04:<seconds>Z.
func (s *site) imported(method, target, id, seconds, body string, header ...string) ask {
	return ask{method: method, target: target, body: body, who: &s.root, header: append(header,
		"X-Ostor-Import: 2020-01-02T03:04:"+seconds+"Z", "X-Ostor-Import-Version: "+id)}
}

// versionsOf returns the version ids in a listing, from new to old.
func (s *site) versionsOf(bucket, prefix string) (ids []string) {
	s.t.Helper()
	got := s.want(200, "", ask{method: "GET", target: "/" + bucket + "?versions&prefix=" + prefix, who: &s.root})
	for _, m := range regexp.MustCompile(`<VersionId>([^<]*)</VersionId>`).FindAllStringSubmatch(got.body, -1) {
		ids = append(ids, m[1])
	}
	return ids
}

// TestImport copies versions with the ids, times and ETags of another store.
func TestImport(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2, 1)
	const lock = "X-Amz-Bucket-Object-Lock-Enabled: true"
	s.want(200, "", ask{method: "PUT", target: "/box", who: &s.root, header: []string{lock}})
	s.want(200, "", ask{method: "PUT", target: "/box?object-lock", who: &s.root, body: "<ObjectLockConfiguration>" +
		"<ObjectLockEnabled>Enabled</ObjectLockEnabled>" +
		"<Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Years>2</Years></DefaultRetention></Rule>" +
		"</ObjectLockConfiguration>"})

	// 1. Import the newer version before the older one. Send each import twice, as a client does
	//    after a lost reply. The imported DELETE creates a delete marker between the two versions.
	const etag = `X-Ostor-Import-Etag: "0123456789abcdef0123456789abcdef-7"`
	// The arguments of s.imported are the method, the target, the version id, the seconds of the
	// version's time, and the body.
	for range 2 {
		s.want(200, "", s.imported("PUT", "/box/key", amazonID, "06.789", "new"))
		got := s.want(200, "", s.imported("PUT", "/box/key", minioID, "05", "old", etag, "X-Amz-Meta-A: b",
			"X-Amz-Tagging: c=d", "Content-Type: text/x-old"))
		if id := got.header.Get("X-Amz-Version-Id"); id != minioID {
			t.Errorf("the reply has the version id %q", id)
		}
		s.want(204, "", s.imported("DELETE", "/box/key", minioID2, "06", ""))
	}
	if got, want := s.versionsOf("box", "key"), []string{amazonID, minioID2, minioID}; !slices.Equal(got, want) {
		t.Errorf("the bucket has the versions %q, want %q", got, want)
	}

	// 2. Clients find the version by its original id, with its ETag, time, metadata and tags. The
	//    bucket's default retention does not apply to it.
	at := "/box/key?versionId=" + minioID
	got := s.want(200, "", ask{method: "GET", target: at, who: &s.root})
	for name, want := range map[string]string{"ETag": `"0123456789abcdef0123456789abcdef-7"`,
		"Last-Modified": "Thu, 02 Jan 2020 03:04:05 GMT", "X-Amz-Version-Id": minioID, "X-Amz-Meta-A": "b",
		"X-Amz-Tagging-Count": "1", "Content-Type": "text/x-old", "X-Amz-Object-Lock-Mode": ""} {
		if v := got.header.Get(name); v != want {
			t.Errorf("%s is %q, want %q", name, v, want)
		}
	}
	if got.body != "old" {
		t.Errorf("got %q", got.body)
	}
	// minioID2 is the id of the delete marker.
	s.want(405, "MethodNotAllowed", ask{method: "GET", target: "/box/key?versionId=" + minioID2, who: &s.root})
	s.want(200, "", ask{method: "PUT", target: "/box/copy", who: &s.root,
		header: []string{"X-Amz-Copy-Source: box/key?versionId=" + minioID}})
	if ids := s.versionsOf("box", "copy"); len(ids) != 1 || ids[0] == minioID {
		t.Errorf("a copy has the version ids %q", ids)
	}

	// 3. A version that a client writes here stays the current version, even after a later import.
	s.want(200, "", ask{method: "PUT", target: "/box/key", who: &s.root, body: "here"})
	s.want(200, "", s.imported("PUT", "/box/key", "0123456789012345", "59", "late"))
	if got := s.want(200, "", ask{method: "GET", target: "/box/key", who: &s.root}); got.body != "here" {
		t.Errorf("the current version is %q", got.body)
	}

	// 4. Object lock protects imported versions, with the retention dates of the other store.
	const mode = "X-Amz-Object-Lock-Mode: COMPLIANCE"
	sum := md5.Sum([]byte("x"))
	digest := "Content-MD5: " + base64.StdEncoding.EncodeToString(sum[:])
	s.want(200, "", s.imported("PUT", "/box/locked", minioID, "01", "x", mode, digest,
		"X-Amz-Object-Lock-Retain-Until-Date: 2100-01-01T00:00:00Z"))
	s.want(200, "", s.imported("PUT", "/box/locked", minioID2, "02", "x", mode, digest,
		"X-Amz-Object-Lock-Retain-Until-Date: 2021-01-01T00:00:00Z"))
	head := s.want(200, "", ask{method: "HEAD", target: "/box/locked", who: &s.root})
	if etag := head.header.Get("ETag"); etag != `"`+hex.EncodeToString(sum[:])+`"` {
		t.Errorf("got the ETag %s", etag)
	}
	// The retention of the version minioID still runs, so not even an import can delete that
	// version. The retention of the version minioID2 has ended.
	s.want(403, "AccessDenied", ask{method: "DELETE", target: "/box/locked?versionId=" + minioID, who: &s.root})
	s.want(403, "AccessDenied", s.imported("DELETE", "/box/locked?versionId="+minioID, minioID, "01", ""))
	deleted := s.want(204, "", ask{method: "DELETE", target: "/box/locked?versionId=" + minioID2, who: &s.root})
	if id := deleted.header.Get("X-Amz-Version-Id"); id != minioID2 {
		t.Errorf("deleted version %s, want %s", id, minioID2)
	}
	s.want(404, "NoSuchVersion", ask{method: "GET", target: "/box/locked?versionId=" + minioID2, who: &s.root})
}

// TestImportedParts imports a multipart object. Its parts and its ETag stay the same.
func TestImportedParts(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.want(200, "", ask{method: "PUT", target: "/box", who: &s.root})
	first := strings.Repeat("x", 5<<20)
	// The object is imported twice. The second upload finds that the version exists, and must leave
	// nothing behind.
	for range 2 {
		// The arguments "null" and "05" are the id of the imported version, and the seconds of its
		// time.
		id := s.want(200, "", s.imported("POST", "/box/key?uploads", "null", "05", "")).between("UploadId")
		at := "/box/key?uploadId=" + id
		for i, body := range []string{first, "end"} {
			s.want(200, "", ask{method: "PUT", target: fmt.Sprint(at, "&partNumber=", i+1), body: body, who: &s.root})
		}
		s.want(200, "", s.imported("POST", at, "null", "05", completeXML(strings.Trim(etagOf(first), `"`),
			strings.Trim(etagOf("end"), `"`)), "X-Ostor-Import-Etag: some-2"))
	}
	uploads := s.want(200, "", ask{method: "GET", target: "/box?uploads", who: &s.root})
	if strings.Contains(uploads.body, "<Upload>") {
		t.Errorf("the second upload is left: %s", uploads.body)
	}
	got := s.want(206, "", ask{method: "GET", target: "/box/key?partNumber=2", who: &s.root})
	if got.body != "end" || got.header.Get("ETag") != `"some-2"` || got.header.Get("X-Amz-Mp-Parts-Count") != "2" {
		t.Errorf("part 2 is %q with %v", got.body, got.header)
	}

	// An import replaces an existing null version only if the imported version is the newer one.
	s.want(409, "VersionAlreadyExists", s.imported("PUT", "/box/key", "null", "04", "older"))
	s.want(200, "", s.imported("PUT", "/box/key", "null", "06", "newer"))
	s.want(204, "", s.imported("DELETE", "/box/key?versionId=null", "null", "06", ""))
	s.want(404, "NoSuchKey", ask{method: "GET", target: "/box/key", who: &s.root})

	// An import neither deletes nor replaces a null version that a client has written here.
	s.want(200, "", ask{method: "PUT", target: "/box/key", body: "here", who: &s.root})
	s.want(204, "", s.imported("DELETE", "/box/key?versionId=null", "null", "06", ""))
	s.want(409, "VersionAlreadyExists", s.imported("PUT", "/box/key", "null", "07", "late"))
	if got := s.want(200, "", ask{method: "GET", target: "/box/key", who: &s.root}); got.body != "here" {
		t.Errorf("got %q", got.body)
	}
}

// TestImportIsNoUpload checks that an import accepts tags and metadata that a normal upload
// refuses.
func TestImportIsNoUpload(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.want(200, "", ask{method: "PUT", target: "/box", who: &s.root})
	long := strings.Repeat("x", 5000)
	// Each key of the map is a header, and its value is the error that a normal upload with this
	// header gets, if any.
	for header, code := range map[string]string{"X-Amz-Tagging: aws%3Aa=%3F": "InvalidTag",
		"Content-Disposition: " + long: "MetadataTooLarge", "X-Amz-Meta-A: " + long: "MetadataTooLarge",
		"X-Amz-Website-Redirect-Location: near": "InvalidRedirectLocation", "X-Minio-Meta-A: b": ""} {
		name, value, _ := strings.Cut(header, ": ")
		upload := ask{method: "PUT", target: "/box/" + name, who: &s.root, header: []string{header}}
		s.want(200, "", s.imported("PUT", upload.target, "null", "05", "x", header))
		s.want(200, "", ask{method: "PUT", target: "/box/copy", who: &s.root,
			header: []string{"X-Amz-Copy-Source: " + upload.target}})
		got := s.want(200, "", ask{method: "GET", target: upload.target, who: &s.root}).header.Get(name)
		// A GET does not return tags in a header, so read them with GetObjectTagging, from the copy
		// of the object.
		tags := s.want(200, "", ask{method: "GET", target: "/box/copy?tagging", who: &s.root})
		hasTag := tags.between("Key")+"="+tags.between("Value") == "aws:a=?"
		if got != value && !hasTag {
			t.Errorf("%s is %.20q", name, got)
		}
		if code != "" {
			s.want(400, code, upload)
		}
	}

	// An import may also give a bucket a tag that begins with "aws:", but no unknown "ostor:" tag.
	s.want(400, "InvalidTag", ask{method: "PUT", target: "/box?tagging", who: &s.root, body: tagXML("aws:a", "b")})
	s.want(204, "", s.imported("PUT", "/box?tagging", "null", "05", tagXML("aws:a", "b")))
	s.want(400, "InvalidTag", s.imported("PUT", "/box?tagging", "null", "05", tagXML("ostor:unknown", "b")))
}

// TestImportOfTheFuture imports a version with a date far in the future, as from a store with a
// wrong clock. Replication must copy it in order with the older versions.
func TestImportOfTheFuture(t *testing.T) {
	t.Parallel()
	s := newReplicatingSite(t)
	s.alice = s.root // The helpers act as alice, but only a system account may import.
	s.versionedBucket("box")
	s.versionedBucket("copies")
	importOfYear := func(year string) ask {
		return ask{method: "PUT", target: "/box/key", body: "x", who: &s.root,
			header: []string{"X-Ostor-Import: " + year + "-01-02T03:04:05Z", "X-Ostor-Import-Version: " + minioID}}
	}
	// 2499 is the last year that an import may have. That version stays current when older ones are
	// imported.
	s.want(400, "InvalidArgument", importOfYear("2500"))
	s.want(200, "", importOfYear("2499"))
	s.want(200, "", s.imported("PUT", "/box/key", "null", "05", "old"))
	s.want(200, "", s.imported("PUT", "/box/key", "with+signs/of=Base64", "06", "newer"))
	got := s.want(200, "", ask{method: "GET", target: "/box/key"})
	if at := got.header.Get("Last-Modified"); at != "Fri, 02 Jan 2499 03:04:05 GMT" {
		t.Errorf("the version is of %s", at)
	}

	// Replicate the existing versions. They must arrive in the same order.
	s.replicate("box", "copies", nil)
	manage[admin.ReplicationPage](s.site, 200, "POST", "/buckets/box/replicate", "")
	// Change the object, so that a gateway starts to replicate at once.
	s.want(200, "", ask{method: "PUT", target: "/box/key?tagging", body: tagXML("a", "b")})
	s.wait("/box/key", "COMPLETED")
	if got := s.versions("copies", "key"); !slices.Equal(got, []string{etagOf("x"), etagOf("newer"), etagOf("old")}) {
		t.Errorf("the destination has %q", got)
	}

	// A version that a client writes here becomes current, although its date is earlier.
	s.want(200, "", ask{method: "PUT", target: "/box/key", body: "here"})
	if got := s.want(200, "", ask{method: "GET", target: "/box/key"}); got.body != "here" {
		t.Errorf("the current version is %q", got.body)
	}
}

// TestImportedEvents checks that an import produces no event, and that the event of a later change
// has the imported version id.
func TestImportedEvents(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.want(200, "", ask{method: "PUT", target: "/box", who: &s.root})
	s.want(200, "", ask{method: "PUT", target: "/box?versioning", who: &s.root, body: versioningXML("Enabled")})
	s.notify("box")
	heard := make(heardEvents, 10)
	s = s.with(gateway.Options{Events: heard})
	s.want(200, "", s.imported("PUT", "/box/key", minioID, "05", "x"))
	s.want(204, "", s.imported("DELETE", "/box/key", minioID2, "06", ""))
	s.want(204, "", ask{method: "DELETE", target: "/box/key?versionId=" + minioID, who: &s.root})
	if e := <-heard; e.Event != changes.ObjectDeleted || e.Imported != minioID {
		t.Errorf("the first event is %+v", e)
	}
}

// TestImportIsForAdministrators sends imports that must be refused.
func TestImportIsForAdministrators(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.bucket("box") // the bucket belongs to alice
	s.want(200, "", ask{method: "PUT", target: "/own", who: &s.root})
	asAlice := s.imported("PUT", "/box/key", "null", "05", "x")
	asAlice.who = nil
	s.want(403, "AccessDenied", asAlice)
	s.want(403, "AccessDenied", s.imported("PUT", "/box/key", "null", "05", "x")) // root does not own the bucket
	req := s.signed(ask{method: "PUT", target: "/own/key", who: &s.root, body: "x"})
	req.Header.Set("X-Ostor-Import", "2020-01-02T03:04:05Z") // added after the signature
	if got := s.send(req); got.status != http.StatusForbidden {
		t.Errorf("an import with a header that is not signed gets %d", got.status)
	}

	// In order: a version id for a bucket without versioning, an id that is too short, an id that
	// ostor reserves, an invalid time, a copy, and a deletion with two different ids.
	for _, tc := range []struct {
		status int
		code   string
		ask
	}{
		{409, "InvalidBucketState", s.imported("PUT", "/own/key", minioID, "05", "x")},
		{400, "InvalidArgument", s.imported("PUT", "/own/key", "short", "05", "x")},
		{400, "InvalidArgument", s.imported("PUT", "/own/key", "0000000000000000000000000000002a", "05", "x")},
		{400, "InvalidArgument", s.imported("PUT", "/own/key", "null", "65", "x")},
		{400, "InvalidRequest", s.imported("PUT", "/own/key", "null", "05", "", "X-Amz-Copy-Source: own/other")},
		{400, "InvalidArgument", s.imported("DELETE", "/own/key?versionId="+minioID, "null", "05", "")},
	} {
		s.want(tc.status, tc.code, tc.ask)
	}
	if ids := s.versionsOf("own", ""); len(ids) > 0 {
		t.Errorf("refused imports have created %q", ids)
	}
}
