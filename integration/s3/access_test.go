package s3

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
)

// TestVersionsHaveOneName checks that a policy that denies access to a version by its id cannot be
// bypassed with another spelling of the id.
func TestVersionsHaveOneName(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 2)
	s.bucket("box")
	s.want(200, "", ask{method: "PUT", target: "/box/key", body: "null version"})
	s.want(200, "", ask{method: "PUT", target: "/box/last", body: "x"})
	// The null version has a second id, which encodes its position among the versions of its key. A
	// listing that ends at this version reveals that id in NextVersionIdMarker.
	positionID := s.want(200, "", ask{method: "GET", target: "/box?versions&max-keys=1"}).between("NextVersionIdMarker")
	s.versioning("box", "Enabled")
	var id string
	// The id must contain a letter, so that its upper-case spelling differs. The low digits of
	// version ids count up, so a letter comes soon.
	for !strings.ContainsAny(id, "abcdef") {
		id = s.want(200, "", ask{method: "PUT", target: "/box/key", body: "secret"}).header.Get("X-Amz-Version-Id")
	}
	s.want(200, "", ask{method: "PUT", target: "/box/key", body: "public"})

	for _, tc := range []struct{ denied, asked string }{
		{id, id},
		{id, strings.ToUpper(id)},
		{"null", "null"},
		{"null", positionID},
	} {
		policy := fmt.Sprintf(`{"Version":"2012-10-17","Statement":[
			{"Effect":"Allow","Principal":"*","Action":"s3:*","Resource":"arn:aws:s3:::box/*"},
			{"Effect":"Deny","Principal":"*","Action":"s3:*","Resource":"arn:aws:s3:::box/*",
			 "Condition":{"StringEquals":{"s3:versionid":%q}}}]}`, tc.denied)
		s.want(204, "", ask{method: "PUT", target: "/box?policy", body: policy})
		version := "/box/key?versionId=" + tc.asked
		for _, a := range []ask{
			{method: "GET", target: version},
			{method: "HEAD", target: version},
			{method: "DELETE", target: version},
			{method: "GET", target: version + "&acl"},
			{method: "PUT", target: version + "&acl", header: []string{"X-Amz-Acl: public-read"}},
			{method: "GET", target: version + "&tagging"},
			{method: "PUT", target: version + "&tagging", body: tagXML("a", "b")},
			{method: "PUT", target: "/box/copy", header: []string{"X-Amz-Copy-Source: " + version}},
		} {
			a.who = &s.bob
			if got := s.do(a); got.status != 403 && got.status != 400 {
				t.Errorf("version %s is denied: %s %s: got %d %s", tc.denied, a.method, a.target, got.status, got.body)
			}
		}

		// DeleteObjects answers 200, and reports the denial in its body.
		body := "<Delete><Object><Key>key</Key><VersionId>" + tc.asked + "</VersionId></Object></Delete>"
		got := s.want(200, "", ask{method: "POST", target: "/box?delete", who: &s.bob, body: body,
			header: []string{md5Header(body)}})
		if !strings.Contains(got.body, "<Error>") {
			t.Errorf("version %s is denied, but DeleteObjects deleted %s: %s", tc.denied, tc.asked, got.body)
		}
	}
}

// TestServiceBucketHasNoName checks that no bucket name leads to the internal records of users and
// uploads.
func TestServiceBucketHasNoName(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.bucket("box")
	// The record of alice has the key /u/id-<her id> in the service bucket. Each name below tries
	// to reach the service bucket as the path of a request, as a virtual host, and as the source of
	// a copy.
	user := "id-" + s.alice.ID.String()
	for _, name := range []string{"/u/" + user, "//u/" + user, "/%2Fu%2F" + user, "/.service/u/" + user,
		"/service/u/" + user, "/%00/u/" + user, "/0000000000000000/u/" + user, "/u", "/m", "/tmp/x", "/..%2Fu/" + user,
		"/%2e%2e/u/" + user, "/box/..%2F..%2Fu%2F" + user, "/box//u/" + user} {
		// A name below /box/ is an ordinary key of that bucket, so requests for it may succeed.
		belowBox := strings.HasPrefix(name, "/box/")
		for _, method := range []string{"GET", "HEAD", "PUT", "DELETE"} {
			got := s.do(ask{method: method, target: name})
			if got.status >= 500 || strings.Contains(got.body, "alice@") {
				t.Errorf("%s %s: %d %s", method, name, got.status, got.body)
			}
			showsContent := got.status == http.StatusOK && method != "PUT" && got.body != ""
			isListing := strings.Contains(got.body, "ListBucketResult")
			if showsContent && !belowBox && !isListing {
				t.Errorf("%s %s shows %s", method, name, got.body)
			}
		}
		virtualHost := strings.Trim(strings.ReplaceAll(name, "/", "."), ".") + "." + domain
		got := s.do(ask{method: "GET", target: "/", host: virtualHost})
		if got.status >= 500 || strings.Contains(got.body, user+"</Key>") {
			t.Errorf("GET of host %s: %d %s", virtualHost, got.status, got.body)
		}
		got = s.do(ask{method: "PUT", target: "/box/copy", header: []string{"X-Amz-Copy-Source: " + name}})
		copiedFromOutside := got.status < 400 && !belowBox
		if copiedFromOutside || got.status >= 500 {
			t.Errorf("copy of %s: %d %s", name, got.status, got.body)
		}
	}

	// A policy may only name its own bucket. "box/../u/*" is valid, because it names keys in box.
	for _, resource := range []string{"/u/*", "u/*", ".service/*", "box/../u/*", "../u/*"} {
		doc := `{"Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:*","Resource":"arn:aws:s3:::` + resource +
			`"}]}`
		got := s.do(ask{method: "PUT", target: "/box?policy", body: doc})
		wronglyAccepted := got.status == 204 && resource != "box/../u/*"
		if wronglyAccepted || got.status >= 500 {
			t.Errorf("a policy of %s: %d %s", resource, got.status, got.body)
		}
	}

	// Requests for a whole bucket must not accept such names either.
	for _, target := range []string{"/u", "/m", "/.service", "/%2Fu", "/u%2F"} {
		for _, a := range []ask{
			s.goodForm("V4", &s.alice).ask(target),
			{method: "POST", target: target + "?delete", body: "<Delete/>", header: []string{md5Header("<Delete/>")}},
			{method: "PUT", target: target},
			{method: "GET", target: target + "?uploads"},
		} {
			if got := s.do(a); got.status < 400 || got.status >= 500 {
				t.Errorf("%s %s: %d %s", a.method, a.target, got.status, got.body)
			}
		}
	}
	if u, err := s.accounts.Get(t.Context(), s.alice.ID); err != nil || u.Email != "alice@example.com" {
		t.Errorf("the record of alice has changed: %v, %v", u, err)
	}
}

// TestConcurrentACLChanges sets the ACL of a bucket with fifty clients at once. The gateway retries
// a change that loses the race against another change, so every request must succeed.
func TestConcurrentACLChanges(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.bucket("box")
	var wg sync.WaitGroup
	for range 50 {
		wg.Go(func() {
			s.want(200, "", ask{method: "PUT", target: "/box?acl", header: []string{"X-Amz-Acl: public-read"}})
		})
	}
	wg.Wait()
}
