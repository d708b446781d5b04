package s3

import (
	"html"
	"strings"
	"testing"
	"time"

	"ostor/internal/testkit/longtest"
)

// TestDocumentBombs sends a harmful document to every operation that takes one: too deep, too long,
// with entities, or malformed. The servers must not write anything.
func TestDocumentBombs(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	samples := s.samples()
	bombs := []struct {
		name string
		make func(doc string) string
	}{
		{"depth 100,000", func(string) string { return strings.Repeat("<a>", 100_000) }},
		{"depth 1000", func(string) string { return strings.Repeat("<a>", 1000) + strings.Repeat("</a>", 1000) }},
		{"elements", func(string) string { return "<a>" + strings.Repeat("<b/>", 1_000_000) + "</a>" }},
		{"expanding entities", func(doc string) string {
			return `<!DOCTYPE d [<!ENTITY a "aaaaaaaaaa"><!ENTITY b "&a;&a;&a;&a;&a;&a;&a;&a;">]>` +
				strings.Replace(doc, ">", ">&b;", 1)
		}},
		{"external entity", func(doc string) string {
			return `<!DOCTYPE d [<!ENTITY e SYSTEM "file:///etc/passwd">]>` + strings.Replace(doc, ">", ">&e;", 1)
		}},
		{"external document type",
			func(doc string) string { return `<!DOCTYPE d SYSTEM "http://127.0.0.1:1/x.dtd">` + doc }},
		{"charset", func(doc string) string { return `<?xml version="1.0" encoding="UTF-7"?>` + doc }},
		{"UTF-16", func(doc string) string { return "\xff\xfe" + strings.Join(strings.Split(doc, ""), "\x00") }},
		{"wrong UTF-8", func(doc string) string { return strings.Replace(doc, "</", "\xff</", 1) }},
		{"text behind", func(doc string) string { return doc + "x" }},
		{"second root", func(doc string) string { return doc + doc }},
		{"NUL behind", func(doc string) string { return doc + "\x00" }},
		{"cut off", func(doc string) string { return doc[:len(doc)-1] }},
		{"no document", func(string) string { return "{}" }},
		{"processing instruction", func(doc string) string { return doc + "<?php echo 1 ?>" }},
	}
	// Record the store's contents, so that the end of the test can compare them.
	checkUnchanged := s.contents()
	tried := 0
	// send sends the sample's request with another body. It must be refused with one of the codes.
	send := func(sm *sample, name, body string, codes ...string) {
		t.Helper()
		a := sm.ask
		a.body = body
		a.header = nil
		for _, h := range sm.header {
			// Drop X-Amz-Acl, because a request cannot have both that header and an ACL document.
			if !strings.HasPrefix(h, "X-Amz-Acl") {
				a.header = append(a.header, h)
			}
		}
		if sm.op == "DeleteObjects" {
			a.header = []string{md5Header(body)}
		}
		before := s.writes()
		s.refused(sm.op+", "+name, s.do(a), a.method, codes)
		if after := s.writes(); after != before {
			t.Errorf("%s, %s: the servers have written something", sm.op, name)
		}
		tried++
	}

	// The usual sample of CreateBucket has no document.
	samples = append(samples, sample{op: "CreateBucket",
		ask: ask{method: "PUT", target: "/bomb",
			body: "<CreateBucketConfiguration><LocationConstraint>us-east-1</LocationConstraint>" +
				"</CreateBucketConfiguration>"}})
	// A quick run tries only one document in five.
	chosen := longtest.Sample(t, 5)
	kinds := 0 // counts the operations that take an XML document
	for i := range samples {
		sm := &samples[i]
		// The samples that set an ACL get a document here. Skip all other samples that have no XML
		// body.
		switch {
		case sm.op == "PutBucketAcl" || sm.op == "PutObjectAcl":
			sm.body = aclXML(s.alice.ID.String())
		case !strings.HasPrefix(sm.body, "<"):
			continue
		}
		kinds++
		for _, b := range bombs {
			if !chosen() {
				continue
			}
			send(sm, b.name, b.make(sm.body), "MalformedXML", "MalformedACLError", "MaxMessageLengthExceeded")
		}
	}
	if kinds < 14 {
		t.Errorf("only %d operations take documents", kinds)
	}

	// A bucket policy is JSON and not XML, so it gets harmful documents of its own.
	policy := &sample{op: "PutBucketPolicy", method: "PUT", target: "/ruled?policy"}
	good := `{"Statement":[{"Effect":"Deny","Principal":"*","Action":"s3:GetObject",` +
		`"Resource":"arn:aws:s3:::ruled/x"}]}`
	// good[1:] is the valid policy without its opening brace.
	for name, body := range map[string]string{
		"20 KB":            `{"Id":"` + strings.Repeat("a", 20<<10) + `",` + good[1:],
		"128 KB of space":  good[:1] + strings.Repeat(" ", 128<<10) + good[1:],
		"depth":            `{"Statement":` + strings.Repeat("[", 10_000),
		"depth of objects": strings.Repeat(`{"Statement":`, 1000) + "1" + strings.Repeat("}", 1000),
		"text behind":      good + "x", "second": good + good, "NUL": good + "\x00", "XML": "<Policy/>",
		"number": "1e999999", "member twice": strings.Replace(good, "{", `{"Statement":[],`, 1),
		"100 KB": strings.Repeat("[", 100_000),
	} {
		send(policy, name, body, "MalformedPolicy", "MaxMessageLengthExceeded")
	}
	checkUnchanged()
	t.Logf("%d documents to %d operations", tried, kinds+1)
}

// TestHostileNames tries path traversal to another user's object, wherever a request can contain a
// key.
func TestHostileNames(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2, 1)
	s.setUp()
	spellings := []string{"../bobs/secret", "..%2Fbobs%2Fsecret", "%2e%2e/bobs/secret", "%2E%2E%2Fbobs%2Fsecret",
		"a/../../bobs/secret", "./../bobs/secret", "%252e%252e%252fbobs%252fsecret", "..%5Cbobs%5Csecret",
		"..\\bobs\\secret",
		"/bobs/secret", "//bobs/secret", "%00/../bobs/secret", "secret%00", "..%00/bobs/secret",
		"%c0%ae%c0%ae/bobs/secret", "..;/bobs/secret", "%0a../bobs/secret", "....//bobs/secret"}
	// bobs returns the listings of bob's bucket, which must not change.
	bobs := func() string {
		versions := s.want(200, "", ask{method: "GET", target: "/bobs?versions", who: &s.bob})
		uploads := s.want(200, "", ask{method: "GET", target: "/bobs?uploads", who: &s.bob})
		return versions.body + uploads.body
	}
	before := bobs()
	tried := 0
	// try sends a request. The reply must be no server error, and must not have "s3cr3t", which is
	// the content of bob's object.
	try := func(a ask) {
		t.Helper()
		got := s.do(a)
		if got.status >= 500 || strings.Contains(got.body, "s3cr3t") {
			t.Errorf("%s %s %q: %d %s", a.method, a.target, a.header, got.status, got.body)
		}
		tried++
	}

	// A quick run tries only one spelling in six. Alice sends each as the key in a path, as the
	// source of a copy, in the parameters of listings, in DeleteObjects, in a form, and with a
	// virtual host.
	chosen := longtest.Sample(t, 6)
	for _, key := range spellings {
		if !chosen() {
			continue
		}
		for _, sub := range []string{"", "?acl", "?tagging", "?attributes", "?uploads", "?retention", "?legal-hold",
			"?partNumber=1&uploadId=00", "?versionId=null"} {
			for _, method := range []string{"GET", "HEAD", "PUT", "POST", "DELETE"} {
				try(ask{method: method, target: "/box/" + key + sub, body: "x"})
			}
		}
		for _, source := range []string{"box/" + key, "/box/" + key, "box%2F" + key, key} {
			try(ask{method: "PUT", target: "/box/copied", header: []string{"X-Amz-Copy-Source: " + source}})
		}
		for _, parameter := range []string{"prefix=", "marker=", "list-type=2&start-after=",
			"list-type=2&continuation-token=", "delimiter=", "versions&key-marker=", "uploads&key-marker=",
			"uploads&prefix="} {
			try(ask{method: "GET", target: "/box?" + parameter + strings.ReplaceAll(key, ";", "%3B")})
		}
		doc := "<Delete><Object><Key>" + html.EscapeString(key) + "</Key></Object></Delete>"
		try(ask{method: "POST", target: "/box?delete", body: doc, header: []string{md5Header(doc)}})
		f := s.goodForm("V4", &s.alice)
		// The last field of the form is the value of "key".
		f.fields[len(f.fields)-1] = key
		try(f.ask("/box"))
		f.fields[len(f.fields)-1] = "${filename}"
		f.filename = key
		try(f.ask("/box"))
		try(ask{method: "GET", target: "/" + key, host: "box." + domain})
		try(ask{method: "PUT", target: "/" + key, host: "box." + domain, body: "x"})
	}
	if after := bobs(); after != before {
		t.Errorf("the bucket of bob has changed:\n%s\n%s", before, after)
	}
	if got := s.want(200, "", ask{method: "GET", target: "/bobs/secret", who: &s.bob}); got.body != "s3cr3t" {
		t.Errorf("the object of bob has the content %q", got.body)
	}
	t.Logf("%d requests", tried)
}

// TestOthersUploads checks that the id of a multipart upload works only with its own key and
// bucket, and only for a user with access. Ids that do not exist and invalid part numbers must be
// refused too.
func TestOthersUploads(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2, 1)
	f := s.setUp()
	complete := completeXML(f.etag)
	// requests returns one request for each operation that takes the id of an upload.
	requests := func(target, id string) []ask {
		return []ask{
			{method: "PUT", target: target + "?partNumber=1&uploadId=" + id, body: "evil"},
			{method: "PUT", target: target + "?partNumber=1&uploadId=" + id,
				header: []string{"X-Amz-Copy-Source: box/key"}},
			{method: "GET", target: target + "?uploadId=" + id},
			{method: "POST", target: target + "?uploadId=" + id, body: complete},
			{method: "DELETE", target: target + "?uploadId=" + id},
		}
	}

	// f.upload belongs to /box/parts, and f.aborted to /box/aborted. In each case below, the upload
	// id does not belong to the target.
	flipped := []byte(f.upload)
	flipped[len(flipped)-1] ^= 1
	for _, tc := range []struct{ target, id string }{
		{"/box/other", f.upload},
		{"/box/parts/", f.upload},
		{"/box//parts", f.upload},
		{"/vault/parts", f.upload},
		{"/box/aborted", f.upload},
		{"/box/parts", f.aborted},
		{"/box/parts", string(flipped)},
		{"/box/parts", ""},
		{"/box/parts", "0"},
		{"/box/parts", strings.Repeat("0", len(f.upload))},
		{"/box/parts", strings.Repeat("f", len(f.upload))},
		{"/box/parts", f.upload + "0"},
		{"/box/parts", strings.ToUpper(f.upload) + "%00"},
		{"/box/parts", "../parts"},
	} {
		for _, a := range requests(tc.target, tc.id) {
			if got := s.do(a); got.status != 404 || got.code() != "NoSuchUpload" {
				t.Errorf("%s %s: %d %s", a.method, a.target, got.status, got.body)
			}
		}
	}

	// Even with the right path and upload id, bob and an anonymous client are refused.
	for _, a := range requests("/box/parts", f.upload) {
		a.who = &s.bob
		s.want(403, "AccessDenied", a)
		a.who = nil
		a.anonymous = true
		s.want(403, "AccessDenied", a)
	}
	// Bob must not reach alice's upload through his own bucket either.
	for _, a := range requests("/bobs/parts", f.upload) {
		a.who = &s.bob
		if len(a.header) > 0 {
			continue // skip the copy of a part, because bob cannot read its source
		}
		s.want(404, "NoSuchUpload", a)
	}
	got := s.want(200, "", ask{method: "GET", target: "/box/parts?uploadId=" + f.upload})
	if strings.Count(got.body, "<Part>") != 1 || !strings.Contains(got.body, f.etag) {
		t.Errorf("the upload has changed: %s", got.body)
	}
	// Each of these part numbers is malformed, or outside the range from 1 to 10,000.
	for _, n := range []string{"0", "10001", "-1", "+1", "1.0", "", "2147483648", "99999999999999999999", "0x1",
		"%00"} {
		s.want(400, "InvalidArgument", ask{method: "PUT",
			target: "/box/parts?partNumber=" + n + "&uploadId=" + f.upload, body: "x"})
	}
}

// TestHeaderInjection puts line breaks into every value that the gateway can echo in a header of
// its reply. No reply may have the injected Set-Cookie header.
func TestHeaderInjection(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.setUp()
	const line = "%0d%0aSet-Cookie:%20a=b"
	for _, name := range []string{"cache-control", "content-disposition", "content-encoding", "content-language",
		"content-type", "expires"} {
		for _, value := range []string{line, "x" + line, "%00", "x%0ay", "x%0dy", "%7f"} {
			s.want(400, "InvalidArgument", ask{method: "GET", target: "/box/key?response-" + name + "=" + value})
		}
	}
	s.want(200, "", ask{method: "PUT", target: "/box?acl", header: []string{"X-Amz-Acl: public-read"}})
	s.want(200, "", ask{method: "PUT", target: "/box/page", body: "<script>",
		header: []string{"X-Amz-Acl: public-read"}})
	// An anonymous request must not override the reply's headers. Otherwise a link could declare
	// this object to be HTML, and a browser would run its script under the server's origin.
	for _, name := range []string{"cache-control", "content-disposition", "content-type"} {
		s.want(400, "InvalidRequest", ask{method: "GET", target: "/box/page?response-" + name + "=text/html",
			anonymous: true})
	}
	page := s.want(200, "", ask{method: "GET", target: "/box/page", anonymous: true}).header
	if page.Get("X-Content-Type-Options") != "nosniff" || page.Get("Content-Type") != "binary/octet-stream" {
		t.Errorf("a browser may run the script: %v", page)
	}

	// Inject the header through the fields of a form, and then through keys.
	var answers []answer
	for _, name := range []string{"Content-Type", "x-amz-meta-a", "success_action_redirect", "Cache-Control",
		"success_action_status"} {
		f := form{fields: append(signV2(&s.alice, policy(time.Hour, inBox, anyKey, `["starts-with", "$`+name+`", ""]`)),
			"key", "k", name, "http://x\r\nSet-Cookie: a=b"), file: "x"}
		answers = append(answers, s.do(f.ask("/box")), s.do(ask{method: "HEAD", target: "/box/k"}))
	}
	f := s.goodForm("V2", &s.alice)
	f.fields[len(f.fields)-1] = "k\r\nSet-Cookie: a=b" // the value of the field "key"
	answers = append(answers, s.do(f.ask("/box")), s.do(ask{method: "POST", target: "/box/k" + line + "?uploads"}),
		s.do(ask{method: "GET", target: "/box/none" + line}),
		s.do(ask{method: "PUT", target: "/box/copied", header: []string{"X-Amz-Copy-Source: box/k" + line}}))
	for i, got := range answers {
		if got.status >= 500 || got.header.Get("Set-Cookie") != "" {
			t.Errorf("answer %d: %d %v", i, got.status, got.header)
		}
	}
}

// TestNoSideDoors requests the usual paths of administration and debug pages on the public port.
// The gateway must treat them as bucket names.
func TestNoSideDoors(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	for _, path := range []string{"/metrics", "/debug/pprof/", "/debug/pprof/cmdline", "/debug/pprof/heap",
		"/debug/vars", "/healthz", "/status", "/admin", "/minio/admin/v3/info", "/.well-known/x", "/favicon.ico",
		"/cgi-bin/x", "/server-status"} {
		for _, anonymous := range []bool{true, false} {
			got := s.do(ask{method: "GET", target: path, anonymous: anonymous})
			rightStatus := got.status == 404 || got.status == 400
			rightCode := got.code() == "NoSuchBucket" || got.code() == "InvalidBucketName"
			if !rightStatus || !rightCode {
				t.Errorf("GET %s: %d %s", path, got.status, got.body)
			}
		}
	}

	// The management requests of the path "/" are closed to anonymous clients.
	for _, query := range []string{"?ostor-users", "?ostor-accounts", "?ostor-limits&id=1", "?Action=CreateUser",
		"?ostor-settings"} {
		for _, method := range []string{"GET", "PUT", "POST", "DELETE"} {
			got := s.do(ask{method: method, target: "/" + query, anonymous: true})
			if got.status != 403 && got.status != 405 {
				t.Errorf("%s /%s: %d %s", method, query, got.status, got.body)
			}
		}
	}
}
