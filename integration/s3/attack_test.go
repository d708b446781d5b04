package s3

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/gateway/account"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// attack changes a valid request, either before it is signed or after.
type attack struct {
	name    string
	fits    func(w way, sm *sample) bool // selects the requests to attack; nil selects all
	prepare func(a *ask)                 // changes the request before it is signed
	who     func(s *site) *account.User  // returns the signer; nil keeps the sample's user
	at      time.Duration                // the time of the signature, relative to now

	// change alters the request after it is signed.
	change func(s *site, w way, r *http.Request)

	// codes lists the acceptable error codes. The word "malformed" stands for the code that the
	// request's type of signature gets for malformed credentials.
	codes string
}

func v4Only(w way, _ *sample) bool        { return w.version == 4 }
func headerOnly(w way, _ *sample) bool    { return !w.presigned }
func presignedOnly(w way, _ *sample) bool { return w.presigned }
func withBody(_ way, sm *sample) bool     { return sm.body != "" }

// notDeleteObjects excludes DeleteObjects, which reports a denial for each key in its reply instead
// of failing as a whole.
func notDeleteObjects(_ way, sm *sample) bool { return sm.op != "DeleteObjects" }

func isBob(s *site) *account.User { return &s.bob }

// isIAMUser returns alice's IAM user, who has no policies.
func isIAMUser(s *site) *account.User { return &s.iamUser }

// isCarol returns carol, whose account is disabled before the attacks begin.
func isCarol(s *site) *account.User { return &s.carol }

// signatureAttacks change the sender or the content of a request. The reply must be the documented
// error. The servers must not write anything.
var signatureAttacks = []attack{
	{name: "anonymous", change: stripCredentials, codes: "AccessDenied"},
	{name: "not the owner", fits: func(_ way, sm *sample) bool { return !sm.everybody }, who: isBob,
		codes: "AccessDenied"},
	{name: "member without rights", fits: notDeleteObjects, who: isIAMUser, codes: "AccessDenied"},
	{name: "disabled user", who: isCarol, codes: "InvalidAccessKeyId"},
	{name: "bad signature", change: breakSignature, codes: "SignatureDoesNotMatch"},
	{name: "unknown key", change: func(s *site, w way, r *http.Request) { replaceKey(s, r, "00000000000000ffZZZZ") },
		codes: "InvalidAccessKeyId"},
	{name: "key of nonsense", change: func(s *site, w way, r *http.Request) { replaceKey(s, r, "../u/x") },
		codes: "InvalidAccessKeyId"},
	{name: "another's key", change: func(s *site, w way, r *http.Request) { replaceKey(s, r, s.bob.Keys[0].AccessKey) },
		codes: "SignatureDoesNotMatch"},
	{name: "header and query credentials", change: bothMechanisms, codes: "InvalidArgument"},
	{name: "two Authorization headers", fits: headerOnly,
		change: func(_ *site, _ way, r *http.Request) { r.Header.Add("Authorization", r.Header.Get("Authorization")) },
		codes:  "InvalidArgument"},
	{name: "other scheme", change: func(_ *site, _ way, r *http.Request) {
		r.Header.Set("Authorization", "Basic YTpi")
	}, codes: "InvalidArgument"},
	{name: "empty Authorization", fits: headerOnly,
		change: func(_ *site, _ way, r *http.Request) { r.Header.Set("Authorization", "") }, codes: "AccessDenied"},

	{name: "other host", fits: v4Only, change: func(_ *site, _ way, r *http.Request) { r.Host = "other" },
		codes: "SignatureDoesNotMatch MethodNotAllowed"},
	{name: "bucket by host instead of path",
		change: func(_ *site, _ way, r *http.Request) { r.Host = "bobs." + domain },
		codes:  "SignatureDoesNotMatch MethodNotAllowed InvalidArgument"},
	{name: "forwarded host", who: isBob, fits: func(_ way, sm *sample) bool { return !sm.everybody },
		change: func(s *site, _ way, r *http.Request) {
			for _, name := range []string{"X-Forwarded-Host", "X-Host", "Forwarded", "X-Original-Url", "X-Rewrite-Url",
				"X-Http-Method-Override"} {
				r.Header.Set(name, "/bobs/secret")
			}
		}, codes: "AccessDenied"},
	{name: "host not signed", fits: v4Only, change: func(_ *site, w way, r *http.Request) {
		if w.presigned {
			setQuery(r, "X-Amz-SignedHeaders", "x-amz-date")
		} else {
			replaceAuth(r, "host;", "")
		}
	}, codes: "malformed"},
	{name: "other region", fits: v4Only, change: replaceScope("us-east-1", "eu-west-1"),
		codes: "SignatureDoesNotMatch"},
	{name: "wrong service", fits: v4Only, change: replaceScope("/s3/", "/iam/"), codes: "malformed"},
	{name: "wrong end of scope", fits: v4Only, change: replaceScope("aws4_request", "aws5_request"),
		codes: "malformed"},
	{name: "wrong day", fits: v4Only, change: replaceScope(time.Now().UTC().Format("/2006"), "/1999"),
		codes: "malformed"},

	{name: "signed too long ago", fits: headerOnly, at: -15*time.Minute - 5*time.Second, codes: "RequestTimeTooSkewed"},
	{name: "signed in the future", fits: headerOnly, at: 16 * time.Minute, codes: "RequestTimeTooSkewed"},
	{name: "presigned and expired", fits: presignedOnly, at: -62 * time.Second, codes: "AccessDenied"},
	{name: "presigned in the future", fits: func(w way, _ *sample) bool { return w.presigned && w.version == 4 },
		at: 16 * time.Minute, codes: "AccessDenied"},
	{name: "Expires absent", fits: presignedOnly, change: setExpires(""), codes: "malformed"},
	{name: "Expires 0", fits: presignedOnly, change: setExpires("0"), codes: "malformed AccessDenied"},
	{name: "Expires -1", fits: presignedOnly, change: setExpires("-1"), codes: "malformed AccessDenied"},
	{name: "Expires beyond a week", fits: v4Only, change: func(s *site, w way, r *http.Request) {
		if w.presigned {
			setExpires("604801")(s, w, r)
			return
		}
		// If the signature is in the header, X-Amz-Expires is just a parameter that was not signed.
		addQuery(r, "X-Amz-Expires=604801")
	}, codes: "AccessDenied malformed SignatureDoesNotMatch"},
	{name: "Expires overflows", fits: presignedOnly, change: setExpires("99999999999999999999"),
		codes: "malformed AccessDenied"},
	{name: "Expires later", fits: presignedOnly, change: func(s *site, w way, r *http.Request) {
		later := "61"
		if w.version == 2 {
			later = fmt.Sprint(time.Now().Add(time.Hour).Unix())
		}
		setExpires(later)(s, w, r)
	}, codes: "SignatureDoesNotMatch"},

	{name: "method changed to PUT", fits: notMethod("PUT"), change: setMethod("PUT"),
		codes: "SignatureDoesNotMatch MethodNotAllowed"},
	{name: "method changed to DELETE", fits: notMethod("DELETE"), change: setMethod("DELETE"),
		codes: "SignatureDoesNotMatch MethodNotAllowed"},
	{name: "method changed to GET", fits: notMethod("GET"), change: setMethod("GET"),
		codes: "SignatureDoesNotMatch MethodNotAllowed"},
	{name: "another key", change: func(_ *site, _ way, r *http.Request) {
		r.URL.Opaque = strings.TrimSuffix(r.URL.Opaque, "/") + "/x"
	}, codes: "SignatureDoesNotMatch MethodNotAllowed InvalidArgument"},
	{name: "another bucket", change: func(_ *site, w way, r *http.Request) {
		if _, rest, ok := strings.Cut(r.Host, "."+domain); w.hosted && ok {
			r.Host = "bobs." + domain + rest
			return
		}
		host, path, _ := strings.Cut(strings.TrimPrefix(r.URL.Opaque, "//"), "/")
		_, key, _ := strings.Cut(path, "/")
		r.URL.Opaque = "//" + host + "/bobs/" + key
	}, codes: "SignatureDoesNotMatch MethodNotAllowed InvalidArgument"},
	{name: "response header asked for", change: appendQuery("response-content-type=text/html"),
		codes: "SignatureDoesNotMatch"},
	{name: "version asked for", change: appendQuery("versionId=null"), codes: "SignatureDoesNotMatch"},
	{name: "parameter twice", change: appendQuery("x-id=1&x-id=1"), codes: "InvalidArgument"},
	{name: "parameter twice, once escaped", change: appendQuery("x-id=1&x%2Did=2"), codes: "InvalidArgument"},
	{name: "sub-resource added", change: appendQuery("policy"),
		codes: "SignatureDoesNotMatch InvalidArgument MethodNotAllowed"},
	{name: "malformed escape in the query", change: appendQuery("x=%zz"), codes: "InvalidURI"},
	{name: "semicolon in the query", change: appendQuery("response-expires=1;y=2"), codes: "SignatureDoesNotMatch"},
	{name: "signed header twice", prepare: addHeader("X-Amz-Meta-A: 1"),
		change: func(_ *site, _ way, r *http.Request) { r.Header.Add("X-Amz-Meta-A", "2") },
		codes:  "SignatureDoesNotMatch"},
	{name: "signed header changed", prepare: addHeader("X-Amz-Meta-A: 1"),
		change: func(_ *site, _ way, r *http.Request) { r.Header.Set("X-Amz-Meta-A", "2") },
		codes:  "SignatureDoesNotMatch"},
	{name: "signed header taken away", prepare: addHeader("X-Amz-Meta-A: 1"),
		change: func(_ *site, _ way, r *http.Request) { r.Header.Del("X-Amz-Meta-A") }, codes: "SignatureDoesNotMatch"},

	{name: "other body",
		fits: func(w way, sm *sample) bool { return withBody(w, sm) && w.version == 4 && !w.presigned },
		change: func(_ *site, _ way, r *http.Request) {
			b := strings.Repeat("x", int(r.ContentLength))
			r.Body = io.NopCloser(strings.NewReader(b))
		}, codes: "XAmzContentSHA256Mismatch"},
	{name: "Content-MD5 of another body", fits: withBody, prepare: digest(md5Header("another")), codes: "BadDigest"},
	{name: "Content-MD5 malformed", fits: withBody, prepare: digest("Content-MD5: bm90IGl0"), codes: "InvalidDigest"},
	{name: "checksum of another body", fits: func(w way, sm *sample) bool {
		// In CompleteMultipartUpload, the checksum header describes the object and not the body.
		return withBody(w, sm) && sm.op != "CompleteMultipartUpload"
	},
		prepare: addHeader("X-Amz-Checksum-Crc32: " + crc32Of("another")), codes: "BadDigest"},
	{name: "unsigned chunks with a garbage signature",
		fits: func(w way, sm *sample) bool { return withBody(w, sm) && w.version == 4 && !w.presigned },
		prepare: func(a *ask) {
			a.header = append(a.header, "X-Amz-Content-Sha256: STREAMING-UNSIGNED-PAYLOAD-TRAILER",
				"X-Amz-Trailer: x-amz-checksum-crc32", fmt.Sprintf("X-Amz-Decoded-Content-Length: %d", len(a.body)))
			a.body = fmt.Sprintf("%x\r\n%s\r\n0\r\nx-amz-checksum-crc32:%s\r\n\r\n", len(a.body), a.body,
				crc32Of(a.body))
		}, change: breakSignature, codes: "SignatureDoesNotMatch"},
	{name: "signed chunks without a chain",
		fits: func(w way, sm *sample) bool { return withBody(w, sm) && w.version == 2 }, prepare: func(a *ask) {
			a.header = append(a.header, "X-Amz-Content-Sha256: STREAMING-AWS4-HMAC-SHA256-PAYLOAD",
				fmt.Sprintf("X-Amz-Decoded-Content-Length: %d", len(a.body)))
		}, codes: "InvalidRequest"},
}

// extraHeaders are headers that would change what a request does, or for whom it is made.
// unsignedHeaders adds each of them to a request that is already signed.
var extraHeaders = []string{
	"X-Amz-Copy-Source: bobs/secret", "X-Amz-Copy-Source: box/key", "X-Amz-Copy-Source-Range: bytes=0-1",
	"X-Amz-Acl: public-read", "X-Amz-Grant-Read: uri=http://acs.amazonaws.com/groups/global/AllUsers",
	"X-Amz-Meta-A: b", "X-Amz-Tagging: a=b", "X-Amz-Security-Token: t",
	"X-Amz-Content-Sha256: STREAMING-UNSIGNED-PAYLOAD-TRAILER",
	"X-Amz-Bypass-Governance-Retention: true", "X-Amz-Object-Lock-Legal-Hold: OFF",
	"X-Amz-Storage-Class: STANDARD", "X-Amz-Metadata-Directive: REPLACE", "X-Amz-Expected-Bucket-Owner: 0",
	"X-Amz-Object-Ownership: ObjectWriter", "X-Amz-Date: 20300101T000000Z", "X-Amz-New: 1",
}

// unsignedHeaders returns one attack for each of extraHeaders.
func unsignedHeaders() []attack {
	list := make([]attack, len(extraHeaders))
	for i, h := range extraHeaders {
		name, value, _ := strings.Cut(h, ": ")
		list[i] = attack{name: "unsigned " + h,
			change: func(_ *site, _ way, r *http.Request) { r.Header.Add(name, value) },
			codes:  "AccessDenied SignatureDoesNotMatch InvalidArgument RequestTimeTooSkewed InvalidToken"}
	}
	return list
}

// TestAttacks tries every attack on every operation with every signature type. Then each operation
// must still succeed.
func TestAttacks(t *testing.T) {
	t.Parallel()
	attacks := slices.Concat(signatureAttacks, unsignedHeaders())
	// Each of the "ways" is one kind of signature.
	for i, w := range ways {
		t.Run(w.name, func(t *testing.T) {
			t.Parallel()
			// A quick run tries only the first kind of signature.
			if i > 0 {
				longtest.Only(t, "sends thousands of requests for each kind of signature")
			}
			s := newSite(t, 2, 1)
			// A sample is a valid request for one operation.
			samples := s.samples()
			// The management API accepts only path-style requests with a version 4 signature in the
			// header.
			if w.version == 4 && !w.hosted && !w.presigned {
				samples = append(samples, sample{op: "Management",
					ask: ask{method: "GET", target: "/?ostor-users", who: &s.root}, status: 200})
			}

			// Carol is the disabled user of the attacks.
			must.Succeed(t, s.accounts.SetDisabled(t.Context(), s.carol.ID, true))
			checkUnchanged := s.contents()
			tried := 0
			// A quick run tries only one attack in eight.
			chosen := longtest.Sample(t, 8)
			for i := range samples {
				sm := &samples[i]
				if !sm.canBeSignedWith(w) {
					continue
				}
				for j := range attacks {
					a := &attacks[j]
					applies := a.fits == nil || a.fits(w, sm)
					if applies && chosen() {
						s.try(w, sm, a)
						tried++
					}
				}
			}
			checkUnchanged()

			// After all attacks, each valid request must still succeed.
			for i := range samples {
				sm := &samples[i]
				var got answer
				// A sample that cannot use this kind of signature is sent with the default
				// signature.
				needsHeaderSignature := sm.noURL && w.presigned
				if !sm.canBeSignedWith(w) || needsHeaderSignature {
					got = s.do(sm.ask)
				} else {
					got = s.send(w.sign(s, sm.ask, cmp.Or(sm.who, &s.alice), time.Now()))
				}
				if got.status != sm.status || !strings.Contains(got.body, sm.shows) {
					t.Errorf("%s: the valid request got %d %s", sm.op, got.status, got.body)
				}
			}
			s.allServed(samples)
			t.Logf("%d attacks", tried)
		})
	}
}

// canBeSignedWith reports whether the sample can be signed in the way w. It cannot if it is marked
// as unsigned, or if w uses signature version 2 and the operation accepts only version 4.
func (sm *sample) canBeSignedWith(w way) bool {
	if sm.unsigned {
		return false
	}
	return !sm.onlyV4 || w.version != 2
}

// try applies the attack a to the sample request sm, signs it in the way w, and sends it. It checks
// that the request is refused, and that the servers wrote nothing.
func (s *site) try(w way, sm *sample, a *attack) {
	s.t.Helper()
	before := s.writes()
	target := sm.ask
	target.header = slices.Clone(target.header)
	if a.prepare != nil {
		a.prepare(&target)
	}
	who := cmp.Or(sm.who, &s.alice)
	if a.who != nil {
		who = a.who(s)
	}
	req := w.sign(s, target, who, time.Now().Add(a.at))
	if a.change != nil {
		a.change(s, w, req)
	}
	s.refused(sm.op+", "+a.name, s.send(req), req.Method, wantCodes(w, a.codes))
	if after := s.writes(); after != before {
		s.t.Errorf("%s, %s: the servers have written something: %s, then %s", sm.op, a.name, before, after)
	}
}

// wantCodes splits the codes of an attack, and replaces "malformed" with the code for the signature
// type of w.
func wantCodes(w way, codes string) []string {
	malformed := "AuthorizationHeaderMalformed"
	switch {
	case w.version == 2:
		malformed = "AccessDenied"
	case w.presigned:
		malformed = "AuthorizationQueryParametersError"
	}
	return strings.Fields(strings.Replace(codes, "malformed", malformed, 1))
}

// refused checks that got is a client error with one of the codes and with the usual headers, and
// that it shows no secrets. what names the request in the messages of failures.
func (s *site) refused(what string, got answer, method string, codes []string) {
	s.t.Helper()
	isClientError := got.status >= 400 && got.status < 500
	hasWantedCode := method == "HEAD" || slices.Contains(codes, got.code()) // a reply to HEAD has no body
	if !isClientError || !hasWantedCode {
		s.t.Errorf("%s: got %d %s, want %s", what, got.status, got.body, codes)
	}

	shown := got.body + fmt.Sprint(got.header)
	// The first two strings are the contents of the objects that setUp has stored.
	for _, secret := range []string{"c0ntent", "s3cr3t", s.alice.Keys[0].Secret, s.bob.Keys[0].Secret, "alice@"} {
		if strings.Contains(shown, secret) {
			s.t.Errorf("%s: the reply contains %q: %s", what, secret, shown)
		}
	}
	h := got.header
	if h.Get("X-Amz-Request-Id") == "" || h.Get("X-Content-Type-Options") != "nosniff" ||
		h.Get("Content-Type") != "application/xml" {
		s.t.Errorf("%s: the headers are %v", what, h)
	}
}

// contents lists the buckets, versions and uploads of alice and bob. It returns a function that
// lists them again, and checks that nothing has changed.
func (s *site) contents() (unchanged func()) {
	s.t.Helper()
	list := func() string {
		s.t.Helper()
		var all strings.Builder
		for _, who := range []*account.User{&s.alice, &s.bob} {
			buckets := s.want(200, "", ask{method: "GET", target: "/", who: who}).body
			all.WriteString(buckets)
			for _, part := range strings.Split(buckets, "<Name>")[1:] {
				name, _, _ := strings.Cut(part, "<")
				for _, what := range []string{"versions", "uploads"} {
					all.WriteString(s.want(200, "", ask{method: "GET", target: "/" + name + "?" + what, who: who}).body)
				}
			}
		}
		return all.String()
	}
	before := list()
	return func() {
		s.t.Helper()
		if after := list(); after != before {
			s.t.Errorf("the buckets have changed:\n%s\n%s", before, after)
		}
	}
}

// writes describes how many transactions the servers have made. On a site from joinSite, whose
// servers run in another process, the result never changes.
func (s *site) writes() string {
	// When an access key has signed a request, the gateway stores the time of this use in the
	// background, at most once a minute. Closing the accounts stops these writes, which would be
	// blamed on the request under test.
	s.accounts.Close()
	var names, objects uint64
	for _, n := range s.cluster.Names {
		names += n.Stats().Store.Updates
	}
	for _, o := range s.cluster.Objects {
		objects += o.Stats().Store.Updates
	}
	return fmt.Sprintf("%d writes of names, %d of objects", names, objects)
}

// allServed checks that every operation of the gateway has a sample that succeeded.
func (s *site) allServed(samples []sample) {
	s.t.Helper()
	// A site from joinSite has no access to the gateway's metrics.
	if s.metrics == nil {
		return
	}
	// Poll, because the gateway counts a request that listens for events only after it has noticed
	// that the client is gone.
	var problems []string
	soon.Reached(func() bool {
		problems = s.notServed(samples)
		return len(problems) == 0
	})
	for _, problem := range problems {
		s.t.Error(problem)
	}
}

// notServed compares the samples with the gateway's metrics. It reports each operation that has no
// successful sample, and any panics.
func (s *site) notServed(samples []sample) (problems []string) {
	families, err := s.metrics.Gather()
	must.Succeed(s.t, err)

	// served counts the successful requests of each operation. The metrics have the label "None"
	// for requests that match no operation. That label needs neither a success nor a sample.
	served := map[string]float64{"None": 1}
	sampled := map[string]bool{"None": true}
	for i := range samples {
		sampled[samples[i].op] = true
	}
	panics := -1.0 // stays negative if the metric of panics is missing
	for _, f := range families {
		for _, m := range f.GetMetric() {
			switch f.GetName() {
			case "ostor_s3gw_req_total":
				// The labels are sorted by name, so the status class comes before the operation.
				class := m.GetLabel()[0].GetValue()
				op := m.GetLabel()[1].GetValue()
				// These operations can never succeed, so any request for them counts.
				alwaysFails := slices.Contains([]string{"NotImplemented", "GetObjectTorrent", "GetObjectAnnotation",
					"RestoreObject", "UpdateObjectEncryption"}, op)
				if class == "2xx" || alwaysFails {
					served[op] += m.GetCounter().GetValue()
				}
			case "ostor_s3gw_panics_total":
				panics = m.GetCounter().GetValue()
			}
		}
	}
	for op, n := range served {
		if op == "Management" && !sampled[op] {
			continue // the management API has a sample for only one type of signature
		}
		if n == 0 || !sampled[op] {
			problems = append(problems, "operation "+op+" has no sample that succeeds")
		}
	}
	// The gateway has more than 50 operations, so a lower number means that metrics are missing.
	if len(served) < 50 || panics != 0 {
		problems = append(problems, fmt.Sprintf("%d operations, %v panics", len(served), panics))
	}
	return problems
}

// stripCredentials makes a signed request anonymous.
func stripCredentials(_ *site, _ way, r *http.Request) {
	r.Header.Del("Authorization")
	q := r.URL.Query()
	for name := range q {
		if strings.HasPrefix(name, "X-Amz-") || name == "AWSAccessKeyId" || name == "Signature" || name == "Expires" {
			q.Del(name)
		}
	}
	r.URL.RawQuery = q.Encode()
}

// breakSignature changes the first character of the request's signature.
func breakSignature(_ *site, w way, r *http.Request) {
	spoil := func(v string) string {
		digit := "0"
		if v[0] == '0' {
			digit = "1"
		}
		return digit + v[1:]
	}
	switch {
	case w.presigned && w.version == 4:
		setQuery(r, "X-Amz-Signature", spoil(r.URL.Query().Get("X-Amz-Signature")))
	case w.presigned:
		setQuery(r, "Signature", spoil(r.URL.Query().Get("Signature")))
	default:
		// The signature ends the header. It follows "Signature=" in version 4, and "<access key>:"
		// in version 2.
		auth := r.Header.Get("Authorization")
		start := strings.LastIndexAny(auth, "=:") + 1
		if w.version == 2 {
			start = strings.IndexByte(auth, ':') + 1
		}
		r.Header.Set("Authorization", auth[:start]+spoil(auth[start:]))
	}
}

// bothMechanisms gives a request credentials both in the Authorization header and in the query.
func bothMechanisms(s *site, w way, r *http.Request) {
	if w.presigned {
		// A version 2 signature has 20 bytes. Its value does not matter here.
		r.Header.Set("Authorization", "AWS "+s.bob.Keys[0].AccessKey+":"+
			base64.StdEncoding.EncodeToString(make([]byte, 20)))
		return
	}
	addQuery(r, "X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Signature=00")
}

func replaceAuth(r *http.Request, from, to string) {
	r.Header.Set("Authorization", strings.Replace(r.Header.Get("Authorization"), from, to, 1))
}

// replaceKey puts the given access key into a signed request, in place of the access key of alice
// or root.
func replaceKey(s *site, r *http.Request, key string) {
	for _, who := range [...]*account.User{&s.alice, &s.root} {
		old := who.Keys[0].AccessKey
		r.URL.RawQuery = strings.Replace(r.URL.RawQuery, old, strings.ReplaceAll(key, "/", "%2F"), 1)
		if r.Header.Get("Authorization") != "" {
			replaceAuth(r, old, key)
		}
	}
}

// replaceScope returns a change that replaces text in the credential scope of a version 4
// signature.
func replaceScope(from, to string) func(*site, way, *http.Request) {
	return func(_ *site, w way, r *http.Request) {
		if w.presigned {
			setQuery(r, "X-Amz-Credential", strings.Replace(r.URL.Query().Get("X-Amz-Credential"), from, to, 1))
			return
		}
		replaceAuth(r, from, to)
	}
}

// setExpires returns a change that sets the expiry parameter of a presigned request to v. An empty
// v removes the parameter.
func setExpires(v string) func(*site, way, *http.Request) {
	return func(_ *site, w way, r *http.Request) {
		if w.version == 4 {
			setQuery(r, "X-Amz-Expires", v)
		} else {
			setQuery(r, "Expires", v)
		}
	}
}

func notMethod(m string) func(way, *sample) bool {
	return func(_ way, sm *sample) bool { return sm.method != m }
}

func setMethod(m string) func(*site, way, *http.Request) {
	return func(_ *site, _ way, r *http.Request) { r.Method = m }
}

func appendQuery(raw string) func(*site, way, *http.Request) {
	return func(_ *site, _ way, r *http.Request) { addQuery(r, raw) }
}

func addHeader(h string) func(*ask) {
	return func(a *ask) { a.header = append(a.header, h) }
}

// digest returns a function that replaces the Content-MD5 header of a request. header is the whole
// new line, "Content-MD5: value".
func digest(header string) func(*ask) {
	return func(a *ask) {
		a.header = append(slices.DeleteFunc(a.header,
			func(h string) bool { return strings.HasPrefix(h, "Content-MD5") }), header)
	}
}
