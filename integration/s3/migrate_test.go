package s3

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
	"ostor/migrate"
)

// store returns the site as the source or target of a migration, with the keys of its system
// account. The migration connects to endpoint, or to the site's gateway if endpoint is empty.
func (s *site) store(endpoint string) *migrate.Store {
	s.t.Helper()
	if endpoint == "" {
		endpoint = s.gateway.URL
	}
	k := s.root.Keys[0]
	const defaultRegion = ""
	st, err := migrate.NewStore(endpoint, defaultRegion, func(context.Context) (migrate.Keys, error) {
		return migrate.Keys{AccessKey: k.AccessKey, SecretKey: k.Secret}, nil
	})
	must.Succeed(s.t, err)
	return st
}

// likeMinIO fills a site with the kinds of buckets, objects and versions that a MinIO server can
// have.
func (s *site) likeMinIO() {
	s.t.Helper()
	root := func(status int, method, target, body string, header ...string) answer {
		s.t.Helper()
		return s.want(status, "", ask{method: method, target: target, body: body, who: &s.root, header: header})
	}

	// The bucket "plain" has settings, more objects than fit on a page, and a folder marker.
	root(200, "PUT", "/plain", "")
	root(204, "PUT", "/plain?tagging", "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>")
	root(200, "PUT", "/plain?lifecycle", "<LifecycleConfiguration><Rule><ID>old</ID><Status>Enabled</Status>"+
		"<Filter><Prefix>tmp/</Prefix></Filter><Expiration><Days>3</Days></Expiration></Rule></LifecycleConfiguration>")
	var all sync.WaitGroup
	for n := range 4 {
		all.Go(func() {
			for i := n; i < 1100; i += 4 {
				root(200, "PUT", fmt.Sprintf("/plain/n/%04d", i), fmt.Sprint(i))
			}
		})
	}
	all.Wait()
	root(200, "PUT", "/plain/a%20b%2B%C3%BC%25/", "", "Content-Type: application/x-directory")

	// The bucket "public" has objects with ACLs.
	root(200, "PUT", "/public", "", "X-Amz-Object-Ownership: ObjectWriter")
	root(200, "PUT", "/public/key", "x", "X-Amz-Acl: public-read")
	root(200, "PUT", "/public/to-bob", "x", "X-Amz-Grant-Read: id="+s.bob.ID.String(),
		"X-Amz-Grant-Full-Control: id="+s.root.ID.String())

	// The bucket "box" has a null version, a version and a delete marker with MinIO's ids, and a
	// multipart object.
	root(200, "PUT", "/box", "")
	root(200, "PUT", "/box/key", "before versioning", "X-Amz-Meta-Number: 0")
	root(200, "PUT", "/box?versioning", versioningXML("Enabled"))
	// The third argument of imported is the id of the version, and the fourth has the seconds of
	// its time.
	s.want(200, "", s.imported("PUT", "/box/key", minioID, "05", "one", "X-Amz-Tagging: a%2B=b%20c",
		"X-Amz-Meta-Number: 1",
		"Content-Type: text/x-one", "Cache-Control: no-store", "Content-Encoding: br"))
	s.want(204, "", s.imported("DELETE", "/box/key", minioID2, "06", ""))
	part := strings.Repeat("x", 5<<20)
	id := s.want(200, "", s.imported("POST", "/box/parts?uploads", amazonID, "07", "",
		"X-Amz-Meta-A: b")).between("UploadId")
	at := "/box/parts?uploadId=" + id
	for i, body := range []string{part, part + "longer", "end"} {
		root(200, "PUT", fmt.Sprint(at, "&partNumber=", i+1), body)
	}
	s.want(200, "", s.imported("POST", at, amazonID, "07", completeXML(strings.Trim(etagOf(part), `"`),
		strings.Trim(etagOf(part+"longer"), `"`), strings.Trim(etagOf("end"), `"`))))

	// The bucket "locked" has an object with a retention, a legal hold and a checksum.
	root(200, "PUT", "/locked", "", "X-Amz-Bucket-Object-Lock-Enabled: true")
	root(200, "PUT", "/locked/key", "x", "X-Amz-Object-Lock-Mode: GOVERNANCE", "X-Amz-Object-Lock-Legal-Hold: ON",
		"X-Amz-Object-Lock-Retain-Until-Date: 2100-01-01T00:00:00Z",
		"X-Amz-Checksum-Sha256: LXEWQrcmsEQBYnyp+6wy9chTD7GQPMTbAiWHF5IaSIE=")
}

// everything returns what clients see of a bucket: the pages of its listing of versions, and the
// headers and size of its versions. It leaves out what differs between a bucket and its migrated
// copy, such as owners and request ids.
func (s *site) everything(bucket string) (all []string) {
	s.t.Helper()
	siteSpecific := regexp.MustCompile(`<Owner>.*?</Owner>|<(Next)?VersionIdMarker>[^<]*`)
	marker := ""
	for {
		got := s.want(200, "", ask{method: "GET", target: "/" + bucket + "?versions" + marker, who: &s.root})
		all = append(all, siteSpecific.ReplaceAllString(got.body, ""))
		for _, m := range regexp.MustCompile(`<Version><Key>([^<]*)</Key><VersionId>([^<]*)<`).
			FindAllStringSubmatch(got.body, -1) {
			key, version := m[1], m[2]
			if bucket == "plain" && !strings.HasSuffix(key, "7") {
				continue // This bucket is large, and reading a tenth of its objects is enough.
			}
			// This request may get 404, because the version may have been deleted since the
			// listing.
			reply := s.do(ask{method: "GET", who: &s.root, header: []string{"X-Amz-Checksum-Mode: ENABLED"},
				target: "/" + bucket + "/" + url.PathEscape(key) + "?versionId=" + version})
			for _, name := range []string{"Date", "X-Amz-Request-Id", "X-Amz-Id-2", "X-Amz-Req-Time-Micros",
				"X-Amz-Expiration"} {
				reply.header.Del(name)
			}
			all = append(all, fmt.Sprint(key, reply.status, reply.header, len(reply.body)))
		}
		if got.between("IsTruncated") != "true" {
			return all
		}
		marker = "&key-marker=" + url.QueryEscape(got.between("NextKeyMarker")) +
			"&version-id-marker=" + got.between("NextVersionIdMarker")
	}
}

// same checks that each of the buckets looks the same to clients on the site s as on the site from.
func (s *site) same(from *site, buckets ...string) {
	s.t.Helper()
	for _, b := range buckets {
		got, want := s.everything(b), from.everything(b)
		for i := range want {
			if i >= len(got) || got[i] != want[i] {
				// If got is too short, the message shows its last item.
				s.t.Fatalf("bucket %s differs: got %.3000s\nwant %.3000s", b, got[min(i, len(got)-1)], want[i])
			}
		}
	}
}

// TestMigrate copies a store with several kinds of versions. The first run is stopped in the
// middle.
func TestMigrate(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "moves large objects")
	from := newSite(t, 1, 1)
	to := newSite(t, 2, 1)
	from.likeMinIO()

	// The server middle stands in front of the source. It stops the first run at the 600th request,
	// which is about half of the 1,108 versions.
	ctx, kill := context.WithCancel(t.Context())
	defer kill()
	var reads atomic.Int64
	middle := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if reads.Add(1) == 600 {
			kill()
		}
		from.gateway.ServeHTTP(w, r)
	}))
	t.Cleanup(middle.Close)

	// A customer may not import, so a migration with a customer's keys fails before it copies an
	// object.
	k := to.alice.Keys[0]
	customer, err := migrate.NewStore(to.gateway.URL, "", func(context.Context) (migrate.Keys, error) {
		return migrate.Keys{AccessKey: k.AccessKey, SecretKey: k.Secret}, nil
	})
	must.Succeed(t, err)
	refused := &migrate.Migration{From: from.store(""), To: customer, Buckets: []string{"locked"}}
	if r, err := refused.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "system user") || r.Failed > 0 {
		t.Errorf("a migration with the keys of a customer: %+v, %v", r, err)
	}
	to.want(204, "", ask{method: "DELETE", target: "/locked"}) // The refused migration has created this bucket.

	var findings []migrate.Finding
	newMigration := func(source string) *migrate.Migration {
		findings = nil
		return &migrate.Migration{From: from.store(source), To: to.store(""),
			State: filepath.Join(t.TempDir(), "state"),
			Found: func(f migrate.Finding) { findings = append(findings, f) }}
	}
	const direct = "" // The migration reads from the source's gateway.
	killed := newMigration(middle.URL)
	if _, err := killed.Run(ctx); err == nil {
		t.Fatal("the first run was not stopped")
	}
	// A killed run can also leave a multipart upload at the target, which the next run must abort.
	// Create such an upload, and enter it in the state file.
	to.want(200, "", ask{method: "POST", target: "/plain/n/0001?uploads", who: &to.root})
	text, err := os.ReadFile(killed.State)
	must.Succeed(t, err)
	must.Succeed(t, os.WriteFile(killed.State, []byte(strings.Replace(string(text), "{",
		`{"uploads":[{"bucket":"plain","key":"n/0001"}],`, 1)), 0o600))

	// The second run resumes from the state file, so it copies only a part of the versions.
	again := newMigration(middle.URL)
	again.State = killed.State
	again.ReadBack = true
	r, err := again.Run(t.Context())
	problems := r.Different + r.Failed + r.Newer + r.Findings
	// The first run has copied about half of the versions. 900 leaves room for repeated work.
	resumed := r.Copied > 0 && r.Copied <= 900
	if err != nil || problems > 0 || r.Versions != 1108 || !resumed {
		t.Errorf("the second run: %+v, %v, %v", r, err, findings)
	}
	uploads := to.want(200, "", ask{method: "GET", target: "/plain?uploads", who: &to.root})
	if strings.Contains(uploads.body, "<Upload>") {
		t.Errorf("an upload of the first run is left: %s", uploads.body)
	}
	to.same(from, "plain", "box", "locked")
	for _, what := range []string{"/plain?tagging", "/plain?lifecycle", "/box?versioning", "/locked?object-lock"} {
		a := ask{method: "GET", target: what, who: &from.root}
		want := from.want(200, "", a)
		a.who = &to.root
		if to.want(200, "", a).body != want.body {
			t.Errorf("%s is different", what)
		}
	}

	// An ACL that grants access to everybody is copied. A grant to a single user is only reported.
	public := newMigration(direct)
	public.Buckets = []string{"public"}
	public.ACLs = true
	to.want(204, "", ask{method: "DELETE", target: "/public/key", who: &to.root})
	to.want(204, "", ask{method: "DELETE", target: "/public/to-bob", who: &to.root})
	if _, err := public.Run(t.Context()); err != nil || len(findings) != 1 || findings[0].Key != "to-bob" {
		t.Errorf("ACLs: %v, %v", err, findings)
	}
	to.want(200, "", ask{method: "GET", target: "/public/key", anonymous: true})
	to.want(403, "AccessDenied", ask{method: "GET", target: "/public/to-bob", anonymous: true})

	// Another run copies nothing again. A comparison finds a version that is missing at the target.
	if r, err := newMigration(direct).Run(t.Context()); err != nil || r.Copied+r.Different > 0 {
		t.Errorf("another run: %+v, %v", r, err)
	}
	to.want(204, "", ask{method: "DELETE", target: "/box/parts?versionId=" + amazonID, who: &to.root})
	compare := newMigration(direct)
	compare.CompareOnly = true
	if r, err := compare.Run(t.Context()); err != nil || r.Copied > 0 || r.Different != 1 {
		t.Errorf("a comparison: %+v, %v", r, err)
	}

	// A run copies the two missing versions again, but keeps an object that a client has written at
	// the target.
	to.want(204, "", ask{method: "DELETE", target: "/box/key?versionId=" + minioID, who: &to.root})
	to.want(200, "", ask{method: "PUT", target: "/plain/n/0007", body: "newer", who: &to.root})
	r, err = newMigration(direct).Run(t.Context())
	if err != nil || r.Copied != 2 || r.Newer != 1 || r.Different > 0 {
		t.Errorf("after changes at the target: %+v, %v, %v", r, err, findings)
	}
	if got := to.want(200, "", ask{method: "GET", target: "/plain/n/0007", who: &to.root}); got.body != "newer" {
		t.Errorf("the migration has replaced a newer object by %q", got.body)
	}
}

// TestMigrateFollows changes the source while the migration follows it.
func TestMigrateFollows(t *testing.T) {
	t.Parallel()
	from := newSite(t, 1, 1)
	to := newSite(t, 1, 1)
	put := func(s *site, status int, method, target, body string) {
		t.Helper()
		s.want(status, "", ask{method: method, target: target, body: body, who: &s.root})
	}
	for _, b := range []string{"/plain", "/box"} {
		put(from, 200, "PUT", b, "")
	}
	put(from, 200, "PUT", "/box?versioning", versioningXML("Enabled"))
	steps := []func(){
		func() {
			put(from, 200, "PUT", "/plain/a", "1")
			put(from, 200, "PUT", "/plain/b", "1")
			put(from, 200, "PUT", "/box/a", "1")
		},
		func() {
			put(from, 200, "PUT", "/plain/a", "2")
			put(from, 204, "DELETE", "/plain/b", "")
			put(from, 200, "PUT", "/box/a", "2")
			put(from, 204, "DELETE", "/box/a", "")
		},
		// The last step deletes version "2" of /box/a, which is listed right after the delete
		// marker.
		func() { put(from, 204, "DELETE", "/box/a?versionId="+from.versionsOf("box", "a")[1], "") },
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	m := &migrate.Migration{From: from.store(""), To: to.store("")}
	pass := 0
	var notes []string
	following := migrate.Following{Every: time.Millisecond,
		Behind: func(b migrate.Behind) { t.Errorf("behind: %+v", b) },
		Note:   func(text string) { notes = append(notes, text) }}
	// After each pass, the target must equal the source. Then the next step changes the source.
	following.Synced = func(p migrate.Pass) {
		if p.Failed > 0 {
			t.Errorf("pass %d: %+v", pass, p)
		}
		to.same(from, "plain", "box")
		if pass < len(steps) {
			steps[pass]()
		} else {
			stop()
		}
		pass++
	}
	must.Succeed(t, m.Follow(ctx, following))
	// There is a first pass, one for each step, and a last one after the stop.
	if pass < len(steps)+2 {
		t.Errorf("stopped after %d passes", pass)
	}
	// The two notes say that each round compares all keys, and that the last comparison begins.
	if len(notes) != 2 || !strings.Contains(notes[0], "each round compares all keys") {
		t.Errorf("the notes are %q", notes)
	}
	if got := to.versionsOf("box", "a"); !slices.Equal(got, from.versionsOf("box", "a")) || len(got) != 2 {
		t.Errorf("the copy has the versions %q", got)
	}

	// The migration deletes only its own copies, so an object that a client writes to the target
	// stays.
	put(to, 200, "PUT", "/plain/here", "x")
	ctx, stop = context.WithCancel(t.Context())
	defer stop()
	following.Synced = func(migrate.Pass) { stop() }
	must.Succeed(t, m.Follow(ctx, following))
	put(to, 200, "GET", "/plain/here", "")
}
