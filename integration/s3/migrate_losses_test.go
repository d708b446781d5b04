package s3

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ostor/internal/testkit/must"
	"ostor/migrate"
)

// follow runs a migration that follows the source, and stops it after its first pass. A stopped
// migration compares all keys once more. follow returns the report of that last pass.
func (m *foreignMigration) follow() (last migrate.Report) {
	m.t.Helper()
	ctx, stop := context.WithCancel(m.t.Context())
	defer stop()
	must.Succeed(m.t, m.migration().Follow(ctx, migrate.Following{Every: time.Hour, Note: func(string) {},
		Behind: func(migrate.Behind) {}, Synced: func(p migrate.Pass) {
			last = p.Report
			stop()
		}}))
	return last
}

// TestMigrateFailsForLosses checks that an object counts as failed if its copy would lack
// something, such as its tags or the right bytes.
func TestMigrateFailsForLosses(t *testing.T) {
	t.Parallel()
	to := newSite(t, 1, 1)
	tagged := foreignPut("tagged", []byte("x"))
	other := foreignPut("b", []byte("other"))
	tagged.header.Set("X-Amz-Tagging-Count", "1")
	var reads atomic.Int64
	for _, tc := range []struct {
		object  *foreignObject
		quirk   quirk // answers the requests for the object
		follows bool  // The test uses Follow instead of Run.
		finding string
	}{
		// The source refuses to send the tags.
		{tagged, func(w http.ResponseWriter, r *http.Request) bool {
			return r.URL.Query().Has("tagging") && refuseWith(w, 403, "AccessDenied")
		}, false, "s3:GetObjectTagging"},
		// The source sends different bytes for each request.
		{foreignPut("damaged", []byte("0")), func(w http.ResponseWriter, _ *http.Request) bool {
			fmt.Fprint(w, reads.Add(1))
			return true
		}, false, "BadDigest"},
		// The source cleans the path, and so sends another object.
		{foreignPut("a/../b", []byte("right")), func(w http.ResponseWriter, r *http.Request) bool {
			other.serve(w, r)
			return true
		}, false, "shortens"},
		// The source lists an object that it cannot find.
		{foreignPut("only listed", []byte("x")), func(w http.ResponseWriter, _ *http.Request) bool {
			return refuseWith(w, 404, "NoSuchKey")
		}, true, "does not send it"},
	} {
		m := newForeignMigration(t, to, &foreignStore{objects: []*foreignObject{tc.object},
			quirk: func(w http.ResponseWriter, r *http.Request) bool {
				return r.URL.Path == "/box/"+tc.object.key && tc.quirk(w, r)
			}})
		run := m.follow
		if !tc.follows {
			run = func() migrate.Report { return m.run(false) }
		}
		if r := run(); r.Copied > 0 || r.Failed != 1 || !strings.Contains(m.findings, tc.finding) {
			t.Errorf("%s: %+v\n%s", tc.object.key, r, m.findings)
		}
	}
}

// TestMigrateOddNames copies keys that are not clean paths, and version ids in the formats of other
// vendors' stores.
func TestMigrateOddNames(t *testing.T) {
	t.Parallel()
	var objects []*foreignObject
	for _, key := range []string{".", "..", "../other/k", "./a", "a/..", "a/./b", "a/b"} {
		objects = append(objects, foreignPut(key, []byte(key)))
	}
	// This header says that the source cannot send two entries of the object's metadata.
	objects[0].header.Set("X-Amz-Missing-Meta", "2")
	m := newForeignMigration(t, newSite(t, 1, 1), &foreignStore{objects: objects})
	if found := m.copies(objects...); !strings.Contains(found, "cannot send 2 of its entries") {
		t.Errorf("the findings are %q", found)
	}

	// The source lists version ids, but does not report that the bucket has versioning.
	ids := []string{"Jx0+q7/Lm2VtA9cEr4uZkw==", "2020-02-03T04:05:06.1234567Z", "1580702706000"}
	o := foreignPut("versions", []byte("x"))
	m = newForeignMigration(t, m.site, &foreignStore{objects: []*foreignObject{o},
		quirk: func(w http.ResponseWriter, r *http.Request) bool {
			if !r.URL.Query().Has("versions") {
				return false
			}
			fmt.Fprint(w, "<ListVersionsResult>")
			for _, id := range ids {
				fmt.Fprintf(w, "<Version><Key>%s</Key><VersionId>%s</VersionId><LastModified>%s</LastModified>"+
					"<ETag>%s</ETag><Size>1</Size></Version>", o.key, id, foreignTime.Format(time.RFC3339), o.etag)
			}
			fmt.Fprint(w, "</ListVersionsResult>")
			return true
		}})
	// The argument true makes the migration read the copied bytes back.
	if r := m.run(true); r.Copied != 3 || r.Failed+r.Different > 0 || !strings.Contains(m.findings, "gets versioning") {
		t.Fatalf("%+v\n%s", r, m.findings)
	}
	for _, id := range ids {
		at := "/box/versions?versionId=" + url.QueryEscape(id)
		got := m.want(200, "", ask{method: "GET", target: at, who: &m.root})
		if got.header.Get("X-Amz-Version-Id") != id {
			t.Errorf("version %s has the headers %v", id, got.header)
		}
	}
}

// TestMigrateFollowsHiddenVersions follows a source that refuses to list versions. The target
// already has some versions from an earlier migration. They must stay, although no listing shows
// them, and a new version must be added.
func TestMigrateFollowsHiddenVersions(t *testing.T) {
	t.Parallel()
	to := newSite(t, 1, 1)
	to.want(200, "", ask{method: "PUT", target: "/box", who: &to.root})
	to.want(200, "", ask{method: "PUT", target: "/box?versioning", body: versioningXML("Enabled"), who: &to.root})
	to.want(200, "", to.imported("PUT", "/box/deleted", "null", "05", "old"))
	to.want(204, "", to.imported("DELETE", "/box/deleted", minioID, "06", ""))
	to.want(200, "", to.imported("PUT", "/box/replaced", minioID2, "05", "old"))
	o := foreignPut("replaced", []byte("new"))
	o.header.Set("X-Amz-Version-Id", amazonID)

	// The source has versioning, and lists no object at first. After the migration's first pass, it
	// lists the object o.
	var passes atomic.Int64
	f := &foreignStore{}
	f.quirk = func(w http.ResponseWriter, r *http.Request) bool {
		switch q := r.URL.Query(); {
		case q.Has("versioning"):
			fmt.Fprint(w, versioningXML("Enabled"))
		case q.Has("lifecycle") && passes.Add(1) == 1:
			// The first request for the lifecycle rules shows that the migration has finished its
			// first copy of the objects.
			f.set(o)
			return false
		case q.Has("versions"), q.Get("versionId") == minioID2:
			refuseWith(w, 403, "AccessDenied")
		case q.Get("versionId") == "null":
			// An empty reply with status 200 says that the version still exists.
		case r.URL.Path == "/box/deleted":
			// Ceph answers with this 404 even if the request names the delete marker's version.
			w.Header().Set("X-Amz-Delete-Marker", "true")
			w.WriteHeader(404)
		default:
			return false
		}
		return true
	}
	m := newForeignMigration(t, to, f)
	m.follow()
	// The listing has the key "deleted" and then the key "replaced", each with its newest version
	// first.
	want := []string{minioID, "null", amazonID, minioID2}
	if got := to.versionsOf("box", ""); !slices.Equal(got, want) {
		t.Errorf("the versions are %q, want %q\n%s", got, want, m.findings)
	}
}

// TestMigrateKeepsConditionsOnBucketTags copies a bucket whose policy denies reads because of the
// bucket's tag. Such a Deny works only if the bucket has the tag and attribute-based access control
// (ABAC) is on, so the migration must copy both.
func TestMigrateKeepsConditionsOnBucketTags(t *testing.T) {
	t.Parallel()
	documents := map[string]string{
		"abac":    "<AbacStatus><Status>Enabled</Status></AbacStatus>",
		"tagging": "<Tagging><TagSet><Tag><Key>state</Key><Value>frozen</Value></Tag></TagSet></Tagging>",
		"policy": `{"Statement":{"Effect":"Deny","Principal":"*","Action":"s3:GetObject",` +
			`"Resource":"arn:aws:s3:::box/*","Condition":{"StringEquals":{"aws:ResourceTag/state":"frozen"}}}}`,
	}
	var asked []string
	source := &foreignStore{objects: []*foreignObject{foreignPut("a", []byte("x"))},
		quirk: func(w http.ResponseWriter, r *http.Request) bool {
			name := strings.TrimSuffix(r.URL.RawQuery, "=")
			document, ok := documents[name]
			if !ok || strings.Trim(r.URL.Path, "/") != "box" {
				return false
			}
			asked = append(asked, name)
			fmt.Fprint(w, document)
			return true
		}}
	m := newForeignMigration(t, newSite(t, 1, 1), source)
	if r := m.run(false); r.Copied != 1 {
		t.Fatalf("%+v\n%s", r, m.findings)
	}
	m.want(403, "AccessDenied", ask{method: "GET", target: "/box/a", who: &m.root})

	// The policy must not be in force without the tag and ABAC, not even for a moment.
	if want := []string{"tagging", "abac", "policy"}; len(asked) < 3 || !slices.Equal(asked[:3], want) {
		t.Errorf("the configurations were copied in the order %q, want %q", asked, want)
	}
}
