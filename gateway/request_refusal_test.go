package gateway

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/xml"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"ostor/gateway/access"
	"ostor/gateway/account"
	"ostor/gateway/internal/throttle"
	"ostor/gateway/limits"
	"ostor/gateway/policy"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// These are the access key and the ARN of carol, an IAM user of alice's account.
const (
	carol    = "AKCAROL"
	carolARN = "arn:aws:iam::00000000000a11ce:user/carol"
)

// explainingSite is a site that also returns how the gateway explains each refusal to the operator.
// It has alice's bucket "box" with the object "k", and bob's bucket "bobs".
type explainingSite struct {
	*site
	proxy func(*http.Request) // changes each request on its way to the gateway; may be nil
	last  chan explained      // passes the explanation of the latest request from the handler to the test
}

// newExplainingSite starts a site with alice's bucket "box" and bob's bucket "bobs". The object
// box/k has the tag kind=secret.
func newExplainingSite(t *testing.T) *explainingSite {
	s := &explainingSite{site: newSite(t, 1), last: make(chan explained, 1)}
	s.want(200, "", ask{method: "PUT", target: "/box"})
	s.want(200, "", ask{method: "PUT", target: "/box/k", body: "data", header: []string{"X-Amz-Tagging: kind=secret"}})
	s.want(200, "", ask{method: "PUT", target: "/bobs", key: bob})
	return s
}

// ask sends a request. It returns the reply, and the explanation that the operator would see.
func (s *explainingSite) ask(a ask) (answer, explained) {
	// Serve the request through a handler of our own, which can see the gateway's state of the
	// request after the reply.
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.proxy != nil {
			s.proxy(r)
		}
		var served *call
		const pathStyle = "" // No bucket is in the host name.
		s.gateway.answer(w, r, pathStyle, func(g *Gateway, c *call) error {
			served = c
			return g.serve(c)
		})
		s.last <- served.explanation()
	}))
	defer server.Close()
	// Send the request with a copy of the site that points to this server.
	through := *s.site
	through.url = server.URL
	return through.do(a), <-s.last
}

// setCarol creates or replaces the IAM user carol, with these layers of policies.
func (s *explainingSite) setCarol(layers ...policy.Layer) {
	s.gateway.accounts.(fakeAccounts)[carol] = s3.Credential{AccessKey: carol, Secret: "carol's secret",
		UserID: 0xa11ce, Member: 0xca, Profile: &s3.Profile{ARN: carolARN, Name: "carol"},
		Identity: &policy.Identity{Layers: layers}}
}

// setPolicy sets the policy of a bucket. key is the access key that signs the request.
func (s *explainingSite) setPolicy(bucket, key string, statements ...string) {
	s.want(204, "", ask{method: "PUT", target: "/" + bucket + "?policy", key: key,
		body: `{"Version":"2012-10-17","Statement":[` + strings.Join(statements, ",") + `]}`})
}

// layer returns a layer of the given kind for carol. It has one policy, named "group staff", with
// these statements.
func (s *explainingSite) layer(kind policy.Kind, statements ...string) policy.Layer {
	p, err := policy.ParseCustomer([]byte(`{"Statement":[` + strings.Join(statements, ",") + `]}`))
	if err != nil {
		s.t.Fatal(err)
	}
	return policy.Layer{Of: "user carol", Kind: kind, Member: kind == policy.IdentityBased,
		Policies: []policy.Named{{Name: "group staff", Policy: p}}}
}

// ownRule returns a statement for a user's own policy, which applies to all resources.
func ownRule(effect, action string) string {
	return `{"Effect":"` + effect + `","Action":"` + action + `","Resource":"*"}`
}

// bucketRule returns a statement for a bucket policy, which applies to everybody.
func bucketRule(sid, effect, action, resource string) string {
	return `{"Sid":"` + sid + `","Effect":"` + effect + `","Principal":"*","Action":"` + action +
		`","Resource":"arn:aws:s3:::` + resource + `"}`
}

// message returns the Message of the error document in the reply, or "" if there is none.
func (a answer) message() string {
	var e struct{ Message string }
	_ = xml.Unmarshal([]byte(a.body), &e) // Message stays "" if the body is no error document.
	return e.Message
}

// TestRefusalTellsOwnAccountWhy checks that a user of the account that owns the bucket learns from
// the error message which action was refused, and by which kind of policy.
func TestRefusalTellsOwnAccountWhy(t *testing.T) {
	t.Parallel()
	s := newExplainingSite(t)
	s.setPolicy("box", alice, bucketRule("Other", "Deny", "s3:PutObject", "box/other"),
		bucketRule("Keep", "Deny", "s3:DeleteObject", "box/k"))
	s.want(200, "", ask{method: "PUT", target: "/box?publicAccessBlock", body: `<PublicAccessBlockConfiguration>` +
		`<BlockPublicAcls>true</BlockPublicAcls><BlockPublicPolicy>true</BlockPublicPolicy>` +
		`</PublicAccessBlockConfiguration>`})

	// own returns the layers of a user who has only an identity-based policy with these statements.
	own := func(statements ...string) []policy.Layer {
		return []policy.Layer{s.layer(policy.IdentityBased, statements...)}
	}
	all := ownRule("Allow", "s3:*")
	writes := ownRule("Allow", "s3:PutObject")
	get := ask{method: "GET", target: "/box/k"}
	put := func(header string) ask { return ask{method: "PUT", target: "/box/new", header: []string{header}} }
	const object, written = ` on resource: "arn:aws:s3:::box/k" `, ` on resource: "arn:aws:s3:::box/new" `
	for _, tc := range []struct {
		layers []policy.Layer // the policies of carol, who sends the request
		ask    ask
		// action is the refused action, and message is what follows it in the client's error.
		// reason is a part of the explanation for the operator.
		action, message, reason string
	}{
		{own(writes), get, "s3:GetObject", object + "because no identity-based policy allows the s3:GetObject action",
			"no policy of user carol allows it"},
		{own(all, ownRule("Deny", "s3:Get*")), get, "s3:GetObject",
			object + "with an explicit deny in an identity-based policy",
			"statement 2 in the policy of group staff denies it"},
		{append(own(all), s.layer(policy.SessionPolicy, writes)), get, "s3:GetObject",
			object + "because no session policy allows the s3:GetObject action", "no policy of"},
		{append(own(all), s.layer(policy.PermissionsBoundary, ownRule("Deny", "s3:*"))), get, "s3:GetObject",
			object + "with an explicit deny in a permissions boundary", "statement 1 in"},
		{own(all), ask{method: "DELETE", target: "/box/k"}, "s3:DeleteObject",
			object + "with an explicit deny in a resource-based policy",
			"s3:DeleteObject is refused, because statement 2 (Keep) in the policy of the bucket denies it."},
		{own(writes), ask{method: "DELETE", target: "/box/k"}, "s3:DeleteObject",
			object + "with an explicit deny in a resource-based policy", "(Keep)"},
		{own(writes), put("X-Amz-Copy-Source: box/k"), "s3:GetObject",
			object + "because no identity-based policy allows the s3:GetObject action", "no policy of"},
		{own(writes), put("X-Amz-Tagging: a=b"), "s3:PutObjectTagging",
			written + "because no identity-based policy allows the s3:PutObjectTagging action", "no policy of"},
		{own(writes), put("X-Amz-Object-Lock-Legal-Hold: ON"), "s3:PutObjectLegalHold",
			written + "because no identity-based policy allows the s3:PutObjectLegalHold action", "no policy of"},
		{own(all), put("X-Amz-Acl: public-read"), "s3:PutObject",
			written + "because public ACLs are prevented by the BlockPublicAcls setting in S3 Block Public Access.",
			"BlockPublicAcls"},
		{own(all), ask{method: "PUT", target: "/box?policy",
			body: `{"Statement":[` + bucketRule("", "Allow", "s3:GetObject", "box/*") + `]}`}, "s3:PutBucketPolicy",
			` on resource: "arn:aws:s3:::box" because public policies are prevented by the BlockPublicPolicy setting ` +
				"in S3 Block Public Access.", "BlockPublicPolicy"},
		{own(writes), ask{method: "PUT", target: "/more"}, "s3:CreateBucket",
			` on resource: "arn:aws:s3:::more" because no identity-based policy allows the s3:CreateBucket action`,
			"no policy of"},
		{own(writes), ask{method: "GET", target: "/"}, "s3:ListAllMyBuckets",
			" because no identity-based policy allows the s3:ListAllMyBuckets action", "no policy of"},
	} {
		s.setCarol(tc.layers...)
		tc.ask.key = carol
		got, why := s.ask(tc.ask)
		want := "User: " + carolARN + " is not authorized to perform: " + tc.action + tc.message
		if got.status != 403 || got.code() != "AccessDenied" || got.message() != want {
			t.Errorf("%v: got %d %s\nwant %s", tc.ask, got.status, got.body, want)
		}
		namesCause := why.action == tc.action && strings.Contains(why.reason, tc.reason)
		// 0xca is the id of carol, and 0xa11ce that of alice's account, to which carol belongs.
		namesCarol := why.sender.AccessKey == carol && why.sender.UserID == 0xca &&
			why.sender.AccountID == 0xa11ce && why.sender.User == "carol"
		if !namesCause || !namesCarol || why.private {
			t.Errorf("%v: explained as %+v, want %q", tc.ask, why, tc.reason)
		}
	}
}

// TestRefusalTellsStrangersNothing checks that a refusal by the rules of another account says only
// "Access Denied.". The operator still gets the reason, marked as private.
func TestRefusalTellsStrangersNothing(t *testing.T) {
	t.Parallel()
	s := newExplainingSite(t)
	s.setPolicy("box", alice, bucketRule("Drop", "Allow", "s3:PutObject", "box/*"),
		bucketRule("Keep", "Deny", "s3:DeleteObject", "box/*"))
	s.setPolicy("bobs", bob, bucketRule("NoReads", "Deny", "s3:GetObject", "bobs/*"))
	copyOf := []string{"X-Amz-Copy-Source: bobs/k"}
	for _, tc := range []struct {
		ask            ask
		action, reason string
	}{
		{ask{method: "DELETE", target: "/box/k", key: bob}, "s3:DeleteObject", "statement 2 (Keep)"},
		{ask{method: "DELETE", target: "/box/k", key: nobody}, "s3:DeleteObject", "statement 2 (Keep)"},
		{ask{method: "GET", target: "/box/k", key: bob}, "s3:GetObject", "nor an ACL allows it"},
		{ask{method: "GET", target: "/box/none", key: bob}, "s3:GetObject", "does not exist"},
		{ask{method: "PUT", target: "/box/n", key: bob, header: []string{"X-Amz-Tagging: a=b"}}, "s3:PutObject",
			"s3:PutObjectTagging is refused"},
		{ask{method: "PUT", target: "/box/n", header: copyOf}, "s3:PutObject", "s3:GetObject on arn:aws:s3:::bobs/k"},
		// The policy of bob's own bucket denies him access to the source of the copy. Telling him
		// so would reveal that alice's policy lets him write into her bucket.
		{ask{method: "PUT", target: "/box/n", key: bob, header: copyOf}, "s3:PutObject", "(NoReads)"},
		{ask{method: "GET", target: "/box/k", key: bob, header: []string{"X-Amz-Expected-Bucket-Owner: 1"}},
			"s3:GetObject", "does not name the owner"},
	} {
		got, why := s.ask(tc.ask)
		if got.status != 403 || got.message() != "Access Denied." {
			t.Errorf("%v: got %d %s", tc.ask, got.status, got.body)
		}
		namesRequest := why.action == tc.action && why.resource == "arn:aws:s3:::"+tc.ask.target[1:]
		if !why.private || !namesRequest || !strings.Contains(why.reason, tc.reason) {
			t.Errorf("%v: explained as %+v, want %q", tc.ask, why, tc.reason)
		}
	}
}

// TestRefusalHidesWhetherKeyExists checks that a caller who may not list the bucket gets the same
// error in three cases: a missing key, an object of another account, and an object that a policy
// denies by its tag.
func TestRefusalHidesWhetherKeyExists(t *testing.T) {
	t.Parallel()
	s := newExplainingSite(t)

	// The object "foreign" belongs to bob, "k" has the tag kind=secret, and "none" does not exist.
	s.setPolicy("box", alice, bucketRule("", "Allow", "s3:PutObject", "box/*"))
	s.want(200, "", ask{method: "PUT", target: "/box/foreign", key: bob})
	rules := []string{ownRule("Allow", "s3:GetObject"), `{"Effect":"Deny","Action":"s3:GetObject","Resource":"*",` +
		`"Condition":{"StringEquals":{"s3:ExistingObjectTag/kind":"secret"}}}`}
	for key, realCause := range map[string]string{"none": "does not exist", "k": "explicit deny in an identity-based",
		"foreign": "no resource-based policy"} {
		s.setCarol(s.layer(policy.IdentityBased, rules...))
		for _, a := range []ask{{method: "GET", target: "/box/" + key, key: carol},
			{method: "PUT", target: "/box/copy", key: carol, header: []string{"X-Amz-Copy-Source: box/" + key}}} {
			got, why := s.ask(a)
			const want = "User: " + carolARN + ` is not authorized to perform: s3:ListBucket on resource: ` +
				`"arn:aws:s3:::box" because no identity-based policy allows the s3:ListBucket action. Without that ` +
				"permission, a missing key gets the same answer as an object that the user may not use."
			if got.message() != want || !why.private || why.resource != "arn:aws:s3:::"+a.target[1:] {
				t.Errorf("%v: got %s, explained as %+v", a, got.body, why)
			}
		}

		// With the permission to list, the caller learns the real cause.
		s.setCarol(s.layer(policy.IdentityBased, append(rules, ownRule("Allow", "s3:ListBucket"))...))
		got, why := s.ask(ask{method: "GET", target: "/box/" + key, key: carol})
		if why.private || !strings.Contains(got.message(), realCause) {
			t.Errorf("%s with s3:ListBucket: got %s, explained as %+v", key, got.body, why)
		}
	}
}

// TestRefusedKeysOfDeleteObjects lets a policy deny two of the three objects of a DeleteObjects.
// The reply must give the reason for both. The explanation for the operator must count them, and
// describe the first.
func TestRefusedKeysOfDeleteObjects(t *testing.T) {
	t.Parallel()
	s := newExplainingSite(t)
	// DeleteObjects drops the first statement in advance, because its condition does not hold (see
	// Policy.Narrow). The refusal must still call the other statement "statement 2".
	s.setPolicy("box", alice, `{"Effect":"Deny","Principal":"*","Action":"s3:*","Resource":"arn:aws:s3:::box/*",`+
		`"Condition":{"StringEquals":{"aws:Referer":"x"}}}`, bucketRule("Keep", "Deny", "s3:DeleteObject", "box/keep*"))
	const body = "<Delete><Object><Key>k</Key></Object><Object><Key>keep1</Key></Object>" +
		"<Object><Key>keep2</Key></Object></Delete>"
	sum := md5.Sum([]byte(body))
	got, why := s.ask(ask{method: "POST", target: "/box?delete", body: body,
		header: []string{"Content-MD5: " + base64.StdEncoding.EncodeToString(sum[:])}})
	if got.status != 200 || strings.Count(got.body, "with an explicit deny in a resource-based policy") != 2 ||
		!strings.Contains(got.body, "arn:aws:s3:::box/keep2") {
		t.Errorf("got %d %s", got.status, got.body)
	}
	if why.keys != 2 || why.resource != "arn:aws:s3:::box/keep1" ||
		!strings.Contains(why.reason, "statement 2 (Keep)") {
		t.Errorf("explained as %+v", why)
	}
}

// TestStatementsOfOperatorArePrivate checks that a refusal by a policy that the operator has set is
// marked as private, whereas a refusal by the account's own policy is not. It uses DeleteObjects,
// which must keep that difference in the smaller copies of the policies that Policy.Narrow makes
// for it.
func TestStatementsOfOperatorArePrivate(t *testing.T) {
	t.Parallel()
	s := newExplainingSite(t)

	// s.layer parses carol's policy as one that a customer has written, and s.setIdentity parses
	// alice's as one of the operator.
	s.setCarol(s.layer(policy.IdentityBased, ownRule("Deny", "s3:*")))
	s.setIdentity(alice, ownRule("Deny", "s3:*"))
	const body = "<Delete><Object><Key>k</Key></Object></Delete>"
	sum := md5.Sum([]byte(body))
	for key, private := range map[string]bool{alice: true, carol: false} {
		_, why := s.ask(ask{method: "POST", target: "/box?delete", body: body, key: key,
			header: []string{"Content-MD5: " + base64.StdEncoding.EncodeToString(sum[:])}})
		if why.keys != 1 || why.private != private {
			t.Errorf("%s: explained as %+v", key, why)
		}
	}
}

// TestRefusalNamesBlockedPublicAccess makes an object public by its ACL and by the bucket's policy,
// and then blocks public access for the whole gateway. The explanation of each refusal must name
// the setting that has caused it.
func TestRefusalNamesBlockedPublicAccess(t *testing.T) {
	t.Parallel()
	s := newExplainingSite(t)
	s.setPolicy("box", alice, bucketRule("", "Allow", "s3:DeleteObject", "box/*"))
	s.want(200, "", ask{method: "PUT", target: "/box/open", header: []string{"X-Amz-Acl: public-read"}})
	s.gateway.settings.blockPublic = func() bool { return true }
	for method, want := range map[string]string{"GET": "IgnorePublicAcls", "DELETE": "RestrictPublicBuckets"} {
		if _, why := s.ask(ask{method: method, target: "/box/open", key: nobody}); !strings.Contains(why.reason, want) {
			t.Errorf("%s: explained as %+v, want %s", method, why, want)
		}
	}
}

// TestRefusalNamesLock checks that the explanation of a refused deletion names the retention or the
// legal hold that protects the version.
func TestRefusalNamesLock(t *testing.T) {
	t.Parallel()
	s := newExplainingSite(t)
	until := time.Date(2100, 1, 2, 3, 4, 5, 0, time.UTC)
	retained := func(compliance bool) cluster.Attribute {
		return cluster.Attribute{ID: cluster.AttrRetention,
			Value: cluster.Retention{Compliance: compliance, Until: until}.Encode()}
	}
	s.setCarol(s.layer(policy.IdentityBased, ownRule("Allow", "s3:DeleteObject")))
	cred := s.gateway.accounts.(fakeAccounts)[carol]
	held := cluster.Attribute{ID: cluster.AttrLegalHold, Value: cluster.EncodeLegalHold(true)}
	for want, lock := range map[string]cluster.Attribute{
		"The version is retained until 2100-01-02T03:04:05Z in governance mode.": retained(false),
		"The version is retained until 2100-01-02T03:04:05Z in compliance mode.": retained(true),
		"The version is under a legal hold.":                                     held,
	} {
		c := &call{g: s.gateway, r: httptest.NewRequest("DELETE", "/box/k", nil), who: principalOf(&cred),
			bkt: &cluster.Bucket{Name: "box", Owner: 0xa11ce}, settings: &access.Settings{}}

		// Build the error of a name server that refuses the deletion, and let the gateway explain
		// it.
		const mayBypass, noVersion = false, ""
		locked := explainLock(cluster.CheckRemoval([]cluster.Attribute{lock}, time.Now(), mayBypass))
		c.result.refused.err = c.explainBypass(locked, "k", noVersion)
		if why := c.explanation(); errorFor(c.result.refused.err) != s3.ErrLocked || why.reason != want {
			t.Errorf("got %v, explained as %+v, want %s", c.result.refused.err, why, want)
		}

		// If carol asks to bypass the lock, the error also tells her that she lacks that
		// permission.
		c.r.Header.Set("X-Amz-Bypass-Governance-Retention", "true")
		got := errorFor(c.explainBypass(locked, "k", noVersion)).Message
		wantPrefix := s3.ErrLocked.Message +
			" User: " + carolARN + " is not authorized to perform: s3:BypassGovernanceRetention"
		if !strings.HasPrefix(got, wantPrefix) {
			t.Errorf("with bypass: %s", got)
		}
	}
}

// TestWrongSignatureIsExplained changes signed requests as a proxy or a wrong clock would. The
// explanation must name the change, and must not show the values of headers, which may be secret.
func TestWrongSignatureIsExplained(t *testing.T) {
	t.Parallel()
	s := newExplainingSite(t)
	s.gateway.regions = newRegions("us-east-1")

	// moveHost imitates a proxy that replaces the Host header, and adds a header of its own.
	moveHost := func(header, value string) func(*http.Request) {
		return func(r *http.Request) {
			r.Host = "10.0.0.1:9000"
			r.Header.Set(header, value)
		}
	}
	// replace changes a text in the Authorization header.
	replace := func(old, with string) func(*http.Request) {
		return func(r *http.Request) {
			r.Header.Set("Authorization", strings.Replace(r.Header.Get("Authorization"), old, with, 1))
		}
	}
	// dated leaves the request alone, and sets the gateway's clock ahead by d.
	dated := func(d time.Duration) func(*http.Request) {
		return func(*http.Request) {
			now := time.Now().Add(d)
			s.gateway.clock = func() time.Time { return now }
		}
	}
	const mismatch, changedHost = "SignatureDoesNotMatch", `changed the header Host from "store.test:9000"`
	for _, tc := range []struct {
		proxy        func(*http.Request) // runs after the request is signed, before the gateway gets it
		code, reason string
	}{
		{moveHost("X-Forwarded-Host", "store.test:9000, inner"), mismatch, changedHost},
		{moveHost("Forwarded", `for=10.1.1.1;host="store.test:9000";proto=http`), mismatch, changedHost},
		{func(r *http.Request) { r.Host = "store.test" }, mismatch, changedHost},
		{moveHost("Via", "proxy"), mismatch, `may have replaced the header Host by "10.0.0.1:9000"`},
		{func(r *http.Request) { r.Header.Set("X-Amz-Security-Token", "hidden") }, "AccessDenied", ""},
		{func(r *http.Request) { r.Header.Del("X-Amz-Meta-A") }, mismatch, "did not arrive: x-amz-meta-a."},
		{func(r *http.Request) { r.Header.Set("X-Amz-Meta-A", "hidden too") }, mismatch,
			"The secret key is probably wrong. Otherwise a proxy changed the path, the query or a signed header"},
		{func(r *http.Request) { r.URL.Path = "/box/a/b" }, mismatch, `from "/box/a//b" to "/box/a/b"`},
		{func(r *http.Request) { r.Method = "DELETE" }, mismatch, "signed as GET and arrived as DELETE"},
		{replace("us-east-1", "eu-west-1"), "AuthorizationHeaderMalformed", `region "eu-west-1", but this store has`},
		{dated(90*time.Minute + 10*time.Second), "RequestTimeTooSkewed", "s behind the gateway's clock"},
		{dated(-90*time.Minute - 10*time.Second), "RequestTimeTooSkewed", "s ahead of the gateway's clock"},
		{func(r *http.Request) {
			r.Header.Set("X-Amz-Date", time.Now().UTC().Format(http.TimeFormat))
			r.Header.Set("Authorization", "AWS "+alice+":"+base64.StdEncoding.EncodeToString(make([]byte, 20)))
		}, mismatch, "signature version 2"},
		{func(r *http.Request) {
			r.Header.Del("Authorization")
			r.URL.RawQuery = "X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Date=20200101T000000Z&X-Amz-Expires=60&" +
				"X-Amz-Credential=" + alice + "/20200101/us-east-1/s3/aws4_request&X-Amz-SignedHeaders=host&" +
				"X-Amz-Signature=" + strings.Repeat("0", 64)
		}, "AccessDenied", "The presigned URL expired at 2020-01-01T00:01:00Z"},
	} {
		s.proxy = tc.proxy
		s.gateway.clock = time.Now
		// The word "hidden" marks the values of headers, which no explanation may show.
		got, why := s.ask(ask{method: "GET", target: "/box/a//b", host: "store.test:9000",
			header: []string{"X-Amz-Meta-A: hidden"}})
		namesCause := got.code() == tc.code && strings.Contains(why.reason, tc.reason)
		namesAlice := why.sender.AccessKey == alice && why.sender.UserID == 0xa11ce
		if !namesCause || !namesAlice || strings.Contains(why.reason, "hidden") {
			t.Errorf("got %s, explained as %+v\nwant %s: %s", got.code(), why, tc.code, tc.reason)
		}
	}
}

// TestOnlyKnownKeysAreShown checks that an explanation shows only the beginning of an unknown
// access key, because the user may have swapped it with the secret key. A disabled key is shown in
// full.
func TestOnlyKnownKeysAreShown(t *testing.T) {
	t.Parallel()
	s := newExplainingSite(t)
	const swapped = "wJal/rXUtnFEMI/K7MDENG" // a secret key in place of the access key
	// The key must also be hidden when the request is refused because of clock skew.
	for _, skew := range []time.Duration{0, time.Hour} {
		s.gateway.clock = func() time.Time { return time.Now().Add(skew) }
		_, why := s.ask(ask{method: "GET", target: "/box/k", key: swapped})
		// The explanation shows the first four characters and the length, names no user, and has no
		// more of the key in its reason.
		if why.sender.AccessKey != "wJal... (22 characters)" || why.sender.UserID != 0 || why.reason == "" ||
			strings.Contains(why.reason, "rXUt") {
			t.Errorf("explained as %+v", why)
		}
	}

	// Pretend that alice's key is disabled. Only the operator learns the reason.
	s.gateway.clock = time.Now
	s.gateway.lookup = func(context.Context, string) (s3.Credential, error) {
		return s3.Credential{}, &account.KeyError{Err: s3.ErrInvalidAccessKeyID, Reason: "Off.", User: 2, Account: 1}
	}
	got, why := s.ask(ask{method: "GET", target: "/box/k"})
	if got.message() != s3.ErrInvalidAccessKeyID.Message || why.sender.AccessKey != alice ||
		why.reason != "Off." || why.sender.UserID != 2 {
		t.Errorf("a disabled key: got %s, explained as %+v", got.body, why)
	}
}

// TestLimitsAndChunksAreExplained checks the explanations of an exceeded quota, a rate limit and a
// wrongly signed chunk. The limits belong to another account, so their explanations are private.
func TestLimitsAndChunksAreExplained(t *testing.T) {
	t.Parallel()
	c := &call{r: httptest.NewRequest("PUT", "/box/k", nil), who: principal{user: 2}, bkt: &cluster.Bucket{Owner: 1}}
	// The key of each error is a text that the operator's explanation must have, and the client's
	// error must not.
	for want, err := range map[string]error{
		"may store 3 objects": c.quotaExceeded("bucket", limits.Quota{Objects: 3}, limits.Quota{}, limits.Quota{}),
		"limit of 5 bytes":    c.slowDown(throttle.Subject{Bucket: 1}, time.Second, "5 bytes a second"),
		"a signed chunk":      s3.ErrSignatureDoesNotMatch.With("The signature of a chunk does not match."),
	} {
		c.result.refused.err = err
		why := c.explanation()
		wantPrivate := want != "a signed chunk"
		clientLearnsIt := strings.Contains(err.Error(), want)
		if !strings.Contains(why.reason, want) || clientLearnsIt || why.private != wantPrivate {
			t.Errorf("%v is explained as %+v, want %q", err, why, want)
		}
	}
}
