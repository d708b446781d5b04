package gateway

import (
	"context"
	"errors"
	"io"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/gateway/access"
	"ostor/gateway/acl"
	"ostor/gateway/internal/content"
	"ostor/gateway/internal/controlplane"
	"ostor/gateway/policy"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// callFor returns a request for an operation on box/key, in the state that it has just before
// call.authorize. User 1 owns the bucket, which has the attributes attrs. The headers have the form
// "name: value; name: value".
func callFor(t *testing.T, g *Gateway, operation string, who principal, headers string,
	attrs ...cluster.Attribute) *call {
	t.Helper()
	op := websiteRequest
	if operation != op.name {
		op = operationNamed(t, operation)
	}
	method, _, _ := strings.Cut(op.request, " ")
	c := &call{
		g: g, w: &response{ResponseWriter: httptest.NewRecorder()}, r: httptest.NewRequest(method, "/box/key", nil),
		op: op, who: who, bkt: &cluster.Bucket{Name: "box", ID: 7, Owner: 1, Epoch: 1, Attrs: attrs},
	}
	if !who.anonymous {
		c.sig = &s3.Signature{Version: 4}
	}
	c.bucket = "box"
	if !op.keysInBody {
		c.key = "key"
	}
	for header := range strings.SplitSeq(headers, "; ") {
		if name, value, ok := strings.Cut(header, ": "); ok {
			c.r.Header.Set(name, value)
		}
	}
	return c
}

// policyOf returns the bucket attribute that stores a policy with the given statements.
func policyOf(statements string) cluster.Attribute {
	return cluster.Attribute{ID: cluster.AttrPolicy, Value: []byte(`{"Statement":[` + statements + `]}`)}
}

// identityOf returns the policies of an IAM user who has these statements.
func identityOf(t *testing.T, statements string) *policy.Identity {
	t.Helper()
	p, err := policy.ParseIdentity([]byte(`{"Statement":[` + statements + `]}`))
	if err != nil {
		t.Fatal(err)
	}
	return (*policy.Identity)(nil).With(policy.Layer{Policies: []policy.Named{{Policy: p}}})
}

// TestAuthorize has a case for each rule that call.authorize adds to the decision of package
// access, such as the expected owner and "requester pays".
func TestAuthorize(t *testing.T) {
	t.Parallel()
	const owner, friend = 1, 2
	s := newSite(t, 1)
	// Make the fake cluster treat the bucket as deleted, so that each lookup of an object for a
	// condition fails with NoBucket.
	const bucketID = 7 // the id that callFor gives to the bucket
	s.cluster.sealed[bucketID] = true
	g := s.gateway

	// statement returns a statement that allows the actions to everybody. Its parameter "condition"
	// is "" or the JSON of a condition, with a leading comma. The helper "allow" makes a bucket
	// policy from such a statement, and "identity" makes a user's policy.
	const everybody = `"Principal":"*",`
	statement := func(action, condition string) string {
		return `{"Effect":"Allow",` + everybody + `"Action":[` + action +
			`],"Resource":["arn:aws:s3:::box","arn:aws:s3:::box/*"]` + condition + `}`
	}
	allow := func(action, condition string) cluster.Attribute { return policyOf(statement(action, condition)) }
	identity := func(action, condition string) *policy.Identity {
		return identityOf(t, strings.Replace(statement(action, condition), everybody, "", 1))
	}
	all := allow(`"s3:*"`, "")
	// "Home" is the network from which the requests of httptest come, so they meet this condition.
	const home = `,"Condition":{"IpAddress":{"aws:SourceIp":"192.0.2.0/24"}}`
	fromHome := allow(`"s3:*"`, home)
	denied := func(condition string) string {
		return strings.Replace(statement(`"s3:*"`, condition), "Allow", "Deny", 1)
	}
	pays := cluster.Attribute{ID: cluster.AttrPayer, Value: access.EncodeRequesterPays()}
	cors := cluster.Attribute{ID: cluster.AttrCORS, Value: []byte{1}}
	noACLs := cluster.Attribute{ID: cluster.AttrOwnership, Value: access.BucketOwnerEnforced.Encode()}
	publicACL := cluster.Attribute{ID: cluster.AttrACL,
		Value: acl.ACL{{Grantee: acl.Grantee{Kind: acl.AllUsers}, Permission: acl.Write}}.Encode()}
	const replica = s3.ReplicaHeader + ": 2026-01-02T03:04:05Z"
	anonymous := principal{anonymous: true}
	for _, tc := range []struct {
		name, operation string
		who             principal
		attrs           []cluster.Attribute
		headers         string // in the form "name: value; ..."
		work            int64  // what the request has already spent on evaluating policies
		noCORS          bool   // turns off the default CORS rule of buckets
		charged         bool   // the reply says that the requester pays
		asks            bool   // the decision must be left open until the object has been read
		want            error
	}{
		{name: "owner", operation: "GetObject", who: principal{user: owner}, asks: true},
		{name: "expected owner", operation: "GetObject", who: principal{user: owner},
			headers: "X-Amz-Expected-Bucket-Owner: 0000000000000001", asks: true},
		{name: "another owner than expected", operation: "GetObject", who: principal{user: owner},
			headers: "X-Amz-Expected-Bucket-Owner: 0000000000000002", want: s3.ErrAccessDenied},
		{name: "damaged settings", operation: "GetObject", who: principal{user: owner},
			attrs: []cluster.Attribute{{ID: cluster.AttrACL, Value: []byte{0}}}, want: fault.Corrupt},

		{name: "requester does not confirm", operation: "GetObject", who: principal{user: friend},
			attrs: []cluster.Attribute{all, pays}, want: s3.ErrAccessDenied},
		{name: "requester confirms", operation: "GetObject", who: principal{user: friend},
			attrs: []cluster.Attribute{all, pays}, headers: "X-Amz-Request-Payer: requester", charged: true},
		{name: "nobody can pay", operation: "GetObject", who: anonymous,
			attrs: []cluster.Attribute{all, pays}, headers: "X-Amz-Request-Payer: requester", want: s3.ErrAccessDenied},
		{name: "owner need not confirm", operation: "GetObject", who: principal{user: owner},
			attrs: []cluster.Attribute{pays}, asks: true},

		{name: "only the owner manages the policy", operation: "PutBucketPolicy", who: principal{user: friend},
			attrs: []cluster.Attribute{all}, want: s3.ErrMethodNotAllowed},

		{name: "a website decides later", operation: "Website", who: anonymous, attrs: []cluster.Attribute{noACLs}},
		{name: "condition on an object that cannot be read", operation: "GetObject", who: principal{user: friend},
			attrs: []cluster.Attribute{allow(`"s3:*"`, `,"Condition":{"StringEquals":{"s3:ExistingObjectTag/a":"b"}}`)},
			want:  fault.NoBucket},
		{name: "condition in the policy of a user", operation: "GetObject", headers: "User-Agent: good", asks: true,
			who: principal{user: owner, identity: identity(`"s3:*"`,
				`,"Condition":{"StringEquals":{"aws:UserAgent":"good"}}`)}},

		{name: "a replica needs a permission", operation: "PutObject", who: principal{user: friend}, headers: replica,
			attrs: []cluster.Attribute{allow(`"s3:PutObject"`, "")}, want: s3.ErrAccessDenied},
		{name: "a replica with tags needs another one", operation: "PutObject", who: principal{user: friend},
			headers: replica + "; X-Amz-Tagging: a=b", want: s3.ErrAccessDenied,
			attrs: []cluster.Attribute{allow(`"s3:PutObject","s3:ReplicateObject"`, "")}},
		{name: "reading is no replication", operation: "GetObject", who: principal{user: friend}, headers: replica,
			attrs: []cluster.Attribute{allow(`"s3:GetObject"`, "")}},
		{name: "reading adds no tags", operation: "GetObject", who: principal{user: friend},
			headers: "X-Amz-Tagging: a=b", attrs: []cluster.Attribute{allow(`"s3:GetObject"`, "")}},
		{name: "tags and an ACL need two permissions", operation: "PutObject", who: principal{user: friend},
			headers: "X-Amz-Tagging: a=b; X-Amz-Acl: public-read", want: s3.ErrAccessDenied,
			attrs: []cluster.Attribute{allow(`"s3:PutObject","s3:PutObjectTagging"`, "")}},
		{name: "an ACL and a mode need two permissions", operation: "PutObject", who: principal{user: friend},
			headers: "X-Amz-Acl: public-read; X-Amz-Object-Lock-Mode: GOVERNANCE", want: s3.ErrAccessDenied,
			attrs: []cluster.Attribute{allow(`"s3:PutObject","s3:PutObjectAcl"`, "")}},
		{name: "a mode and a legal hold need two permissions", operation: "PutObject", who: principal{user: friend},
			headers: "X-Amz-Object-Lock-Mode: GOVERNANCE; X-Amz-Object-Lock-Legal-Hold: ON", want: s3.ErrAccessDenied,
			attrs: []cluster.Attribute{allow(`"s3:PutObject","s3:PutObjectRetention"`, "")}},
		{name: "a service sets ACLs", operation: "PutObject", headers: "X-Amz-Acl: public-read",
			who:   principal{service: &service{name: access.LogDelivery, source: &cluster.Bucket{}}},
			attrs: []cluster.Attribute{allow(`"s3:PutObject"`, "")}},

		{name: "write", operation: "PutObject", who: principal{user: friend},
			attrs: []cluster.Attribute{allow(`"s3:PutObject"`, "")}},
		{name: "tags need a permission", operation: "PutObject", who: principal{user: friend},
			headers: "X-Amz-Tagging: a=b",
			attrs:   []cluster.Attribute{allow(`"s3:PutObject"`, "")}, want: s3.ErrAccessDenied},
		{name: "write with tags", operation: "PutObject", who: principal{user: friend}, headers: "X-Amz-Tagging: a=b",
			attrs: []cluster.Attribute{allow(`"s3:PutObject","s3:PutObjectTagging"`, "")}},
		{name: "an ACL needs a permission", operation: "PutObject", who: principal{user: friend},
			headers: "X-Amz-Acl: public-read", attrs: []cluster.Attribute{allow(`"s3:PutObject"`, "")},
			want: s3.ErrAccessDenied},
		{name: "write with an ACL", operation: "PutObject", who: principal{user: friend},
			headers: "X-Amz-Acl: public-read",
			attrs:   []cluster.Attribute{allow(`"s3:PutObject","s3:PutObjectAcl"`, "")}},
		{name: "a mode needs a permission", operation: "PutObject", who: principal{user: friend},
			headers: "X-Amz-Object-Lock-Mode: GOVERNANCE", attrs: []cluster.Attribute{allow(`"s3:PutObject"`, "")},
			want: s3.ErrAccessDenied},
		{name: "a date needs a permission", operation: "PutObject", who: principal{user: friend},
			headers: "X-Amz-Object-Lock-Retain-Until-Date: 2030-01-01T00:00:00Z",
			attrs:   []cluster.Attribute{allow(`"s3:PutObject"`, "")}, want: s3.ErrAccessDenied},
		{name: "write with retention", operation: "PutObject", who: principal{user: friend},
			headers: "X-Amz-Object-Lock-Mode: GOVERNANCE",
			attrs:   []cluster.Attribute{allow(`"s3:PutObject","s3:PutObjectRetention"`, "")}},
		{name: "a legal hold needs a permission", operation: "PutObject", who: principal{user: friend},
			headers: "X-Amz-Object-Lock-Legal-Hold: ON", attrs: []cluster.Attribute{allow(`"s3:PutObject"`, "")},
			want: s3.ErrAccessDenied},

		{name: "most work", operation: "GetObject", who: principal{user: friend}, attrs: []cluster.Attribute{all},
			work: maxPolicyWork},
		{name: "too much work", operation: "GetObject", who: principal{user: friend}, attrs: []cluster.Attribute{all},
			work: maxPolicyWork + 1, want: s3.ErrSlowDown},

		// A policy that opens a bucket to some addresses must not open it to every web page that a
		// browser at such an address has loaded.
		{name: "anonymous from home", operation: "GetObject", who: anonymous, attrs: []cluster.Attribute{fromHome}},
		{name: "sent by a page", operation: "GetObject", who: anonymous,
			attrs: []cluster.Attribute{fromHome, noACLs}, headers: "Origin: http://evil.example",
			want: s3.ErrAccessDenied},
		{name: "page of a public bucket", operation: "GetObject", who: anonymous, attrs: []cluster.Attribute{all},
			headers: "Origin: http://evil.example"},
		{name: "page that CORS decides about", operation: "GetObject", who: anonymous,
			attrs: []cluster.Attribute{fromHome, noACLs, cors}, headers: "Origin: http://good.example"},
		{name: "page of a bucket with ACLs", operation: "GetObject", who: anonymous, asks: true,
			attrs: []cluster.Attribute{fromHome}, headers: "Origin: http://evil.example"},
		{name: "no page can read without CORS", operation: "GetObject", who: anonymous, noCORS: true,
			attrs: []cluster.Attribute{fromHome, noACLs}, headers: "Origin: http://evil.example"},
		{name: "page at a denied address", operation: "GetObject", who: anonymous,
			headers: "Origin: http://good.example",
			attrs:   []cluster.Attribute{policyOf(statement(`"s3:*"`, "") + "," + denied(home))},
			want:    s3.ErrAccessDenied},
		{name: "page denied to strangers", operation: "GetObject", who: anonymous,
			headers: "Origin: http://evil.example",
			attrs:   []cluster.Attribute{policyOf(denied(strings.Replace(home, "Ip", "NotIp", 1)))},
			want:    s3.ErrAccessDenied},
		{name: "a page deletes in a public bucket", operation: "DeleteObjects", who: anonymous,
			attrs: []cluster.Attribute{all, noACLs}, headers: "Origin: http://good.example"},
		{name: "everybody deletes what the policy does not deny", operation: "DeleteObjects", who: anonymous,
			attrs: []cluster.Attribute{publicACL, policyOf(`{"Effect":"Deny","Principal":"*","Action":"s3:*",` +
				`"NotResource":"arn:aws:s3:::box/open/*"}`)}},
		{name: "the policy of a user decides about each key", operation: "DeleteObjects",
			who: principal{user: owner, identity: identityOf(t,
				`{"Effect":"Allow","Action":"s3:DeleteObject","Resource":"arn:aws:s3:::box/open/*"}`)}},
		{name: "anonymous deletes from home", operation: "DeleteObjects", who: anonymous,
			attrs: []cluster.Attribute{fromHome, noACLs}},
		{name: "a page deletes", operation: "DeleteObjects", who: anonymous,
			attrs:   []cluster.Attribute{fromHome, noACLs},
			headers: "Origin: http://evil.example", want: s3.ErrAccessDenied},
		{name: "no policy lets anybody delete", operation: "DeleteObjects", who: anonymous, want: s3.ErrAccessDenied},
		{name: "page with a signature", operation: "GetObject", who: principal{user: friend},
			attrs: []cluster.Attribute{fromHome, noACLs}, headers: "Origin: http://evil.example"},
	} {
		c := callFor(t, g, tc.operation, tc.who, tc.headers, tc.attrs...)
		c.rights.policyWork.Store(tc.work)
		g.settings.defaultCORS = func() bool { return !tc.noCORS }
		if err := c.authorize(); !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", tc.name, err, tc.want)
		}
		if asks := c.rights.decision.Effect == access.AskObject; asks != tc.asks {
			t.Errorf("%s: the object must decide: %v", tc.name, asks)
		}
		// A charged request gets the header x-amz-request-charged with the value "requester".
		if charged := slices.Contains(c.headers.values, "requester"); charged != tc.charged {
			t.Errorf("%s: the requester pays: %v", tc.name, charged)
		}
	}
}

// TestAuthorizeKey checks the access decision about each object of a DeleteObjects. Conditions on
// headers must be evaluated once for the request, and not again for each of up to a thousand
// objects.
func TestAuthorizeKey(t *testing.T) {
	t.Parallel()
	g := newSite(t, 1).gateway
	allow := func(action, condition string) string {
		return `{"Effect":"Allow","Action":"` + action + `","Resource":"*","Condition":{` + condition + `}}`
	}
	// toAll makes a bucket policy that applies a statement to everybody.
	toAll := func(statement string) cluster.Attribute {
		return policyOf(strings.Replace(statement, "{", `{"Principal":"*",`, 1))
	}
	good := allow("s3:*", `"StringEquals":{"aws:UserAgent":"good"}`)
	friend := principal{user: 2, name: "friend@example.com"}
	// with gives a caller a policy of their own.
	with := func(who principal, statement string) principal {
		who.identity = identityOf(t, statement)
		return who
	}
	for _, tc := range []struct {
		name, agent, version string
		who                  principal
		policy               cluster.Attribute
		work                 int64 // what the request has already spent on evaluating policies
		want                 error
	}{
		{name: "good agent", agent: "good", who: friend, policy: toAll(good)},
		{name: "bad agent", agent: "bad", who: friend, policy: toAll(good), want: s3.ErrAccessDenied},
		{name: "good agent of an IAM user", agent: "good", who: with(principal{user: 1}, good)},
		{name: "bad agent of an IAM user", agent: "bad", who: with(principal{user: 1}, good), want: s3.ErrAccessDenied},
		{name: "a key", who: friend, policy: toAll(allow("s3:DeleteObject", ""))},
		{name: "not its versions", version: "1", who: friend, policy: toAll(allow("s3:DeleteObject", "")),
			want: s3.ErrAccessDenied},
		{name: "only versions", version: "1", who: friend, policy: toAll(allow("s3:DeleteObjectVersion", ""))},
		{name: "too much work", who: friend, policy: toAll(allow("s3:*", "")), work: maxPolicyWork + 1,
			want: s3.ErrSlowDown},
		{name: "own name in the bucket of another user", policy: toAll(allow("s3:*", "")),
			who: with(friend, allow("s3:*", `"StringEquals":{"aws:username":"friend@example.com"}`))},
	} {
		c := callFor(t, g, "DeleteObjects", tc.who, "User-Agent: "+tc.agent, tc.policy)
		if err := c.authorize(); err != nil {
			t.Fatalf("%s: %v", tc.name, err)
		}
		// This change must have no effect, because authorize has already evaluated the header.
		c.r.Header.Set("User-Agent", "looked at again")
		c.rights.policyWork.Store(tc.work)
		if err := c.authorizeKey(&s3.DeleteObject{Key: "key", VersionID: tc.version}); !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", tc.name, err, tc.want)
		}
	}
}

// TestAuthorizeSource checks the decision about the source of a copy. The source bucket's policy,
// its expected owner and its setting "requester pays" must all apply.
func TestAuthorizeSource(t *testing.T) {
	t.Parallel()
	g := newSite(t, 1).gateway
	public := policyOf(`{"Effect":"Allow","Principal":"*","Action":"s3:GetObject",` +
		`"Resource":"arn:aws:s3:::box/public/*"}`)
	// The requests of httptest come from this network.
	fromHome := policyOf(`{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"*",` +
		`"Condition":{"IpAddress":{"aws:SourceIp":"192.0.2.0/24"}}}`)
	noACLs := cluster.Attribute{ID: cluster.AttrOwnership, Value: access.BucketOwnerEnforced.Encode()}
	pays := cluster.Attribute{ID: cluster.AttrPayer, Value: access.EncodeRequesterPays()}
	cors := cluster.Attribute{ID: cluster.AttrCORS, Value: []byte{1}}
	const noVersion, noHeaders = "", ""
	friend := principal{user: 2}
	for _, tc := range []struct {
		name, key, headers string
		who                principal
		attrs              []cluster.Attribute
		work               int64 // what the request has already spent on evaluating policies
		want               error
	}{
		{name: "allowed", key: "public/a", who: friend},
		{name: "not allowed", key: "secret", who: friend, want: s3.ErrAccessDenied},
		{name: "expected owner", key: "public/a", who: friend,
			headers: "X-Amz-Source-Expected-Bucket-Owner: 0000000000000001"},
		{name: "another owner", key: "public/a", who: friend,
			headers: "X-Amz-Source-Expected-Bucket-Owner: 0000000000000002", want: s3.ErrAccessDenied},
		{name: "does not pay", key: "public/a", who: friend, attrs: []cluster.Attribute{pays},
			want: s3.ErrAccessDenied},
		{name: "pays", key: "public/a", who: friend, attrs: []cluster.Attribute{pays},
			headers: "X-Amz-Request-Payer: requester"},
		{name: "damaged settings", key: "public/a", who: friend, want: fault.Corrupt,
			attrs: []cluster.Attribute{{ID: cluster.AttrACL, Value: []byte{0}}}},
		{name: "too much work", key: "public/a", who: friend, work: maxPolicyWork + 1, want: s3.ErrSlowDown},
		{name: "from home", key: "a", who: principal{anonymous: true}, attrs: []cluster.Attribute{fromHome}},
		// CORS rules say which web pages may read the bucket. They do not let a page copy from it.
		{name: "copied by a page", key: "a", who: principal{anonymous: true}, headers: "Origin: http://good.example",
			attrs: []cluster.Attribute{fromHome, cors}, want: s3.ErrAccessDenied},
	} {
		attrs := append([]cluster.Attribute{public, noACLs}, tc.attrs...)
		c := callFor(t, g, "CopyObject", tc.who, tc.headers, attrs...)
		c.rights.policyWork.Store(tc.work)
		if err := c.authorizeSource(&copySource{bucket: "box", key: tc.key}, noVersion); !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", tc.name, err, tc.want)
		}
	}

	c := callFor(t, g, "CopyObject", friend, noHeaders)
	inMissingBucket := &copySource{bucket: "nowhere", key: "a"}
	if err := c.authorizeSource(inMissingBucket, noVersion); !errors.Is(err, s3.ErrNoSuchBucket) {
		t.Errorf("a bucket that does not exist: %v", err)
	}
}

// TestAuthorizeTagCopy checks that a copy may take the tags of its source only if the caller may
// read tags, write objects and write tags.
func TestAuthorizeTagCopy(t *testing.T) {
	t.Parallel()
	g := newSite(t, 1).gateway
	for actions, want := range map[string]error{
		`"s3:PutObject","s3:GetObjectTagging","s3:PutObjectTagging"`: nil,
		`"s3:GetObjectTagging","s3:PutObjectTagging"`:                s3.ErrAccessDenied,
		`"s3:PutObject","s3:GetObjectTagging"`:                       s3.ErrAccessDenied,
		`"s3:PutObject","s3:PutObjectTagging"`:                       s3.ErrAccessDenied,
	} {
		policy := policyOf(`{"Effect":"Allow","Principal":"*","Resource":"*","Action":[` + actions + `]}`)
		const noHeaders = ""
		c := callFor(t, g, "CopyObject", principal{user: 2}, noHeaders, policy)
		mayWrite := strings.Contains(actions, `"s3:PutObject"`)
		if err := c.authorize(); (err == nil) != mayWrite {
			t.Errorf("%s: the copy itself: %v", actions, err)
		}
		// The source's entry is nil, because these policies have no condition on its tags.
		if err := c.authorizeTagCopy(&copySource{target: c.target()}, nil); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", actions, err, want)
		}
		mayReadTags := strings.Contains(actions, "Get")
		if ok, err := c.allows(readTags); err != nil || ok != mayReadTags {
			t.Errorf("%s: the caller may read tags: %v, %v", actions, ok, err)
		}
	}
}

// TestTagsInBody checks that a policy's conditions on the tags of a request also apply to the tags
// in the body of PutObjectTagging.
func TestTagsInBody(t *testing.T) {
	t.Parallel()
	g := newSite(t, 1).gateway
	// onlyRed is a statement without its opening brace, so that a Principal can be put in front.
	const onlyRed = `"Effect":"Allow","Action":"s3:*","Resource":"*",` +
		`"Condition":{"StringEquals":{"s3:RequestObjectTag/team":"red"}}}`
	allowRed := policyOf(`{"Principal":"*",` + onlyRed)
	denyRed := policyOf(`{"Principal":"*",` + strings.Replace(onlyRed, "Allow", "Deny", 1))
	owner := principal{user: 1}
	friend := principal{user: 2}
	anonymous := principal{anonymous: true}
	iamUser := principal{user: 1, iamUser: 3, identity: identityOf(t, "{"+onlyRed)}
	tag := func(team string) string {
		return "<Tagging><TagSet><Tag><Key>team</Key><Value>" + team + "</Value></Tag></TagSet></Tagging>"
	}
	for _, tc := range []struct {
		name, operation, body string
		who                   principal
		attrs                 []cluster.Attribute
		want                  error
	}{
		{"red", "PutObjectTagging", tag("red"), friend, []cluster.Attribute{allowRed}, nil},
		{"blue", "PutObjectTagging", tag("blue"), friend, []cluster.Attribute{allowRed}, s3.ErrAccessDenied},
		{"malformed", "PutObjectTagging", "<Tagging>", friend, []cluster.Attribute{allowRed}, s3.ErrMalformedXML},
		{"anonymous red", "PutObjectTagging", tag("red"), anonymous, []cluster.Attribute{allowRed}, nil},
		// No statement can allow this caller anything, so the malformed body is never read.
		{"anonymous, allowed nothing", "PutObjectTagging", "<Tagging>", anonymous, []cluster.Attribute{denyRed},
			s3.ErrAccessDenied},
		{"owner, allowed nothing", "PutObjectTagging", tag("red"), owner, []cluster.Attribute{denyRed},
			s3.ErrAccessDenied},
		{"IAM user red", "PutObjectTagging", tag("red"), iamUser, nil, nil},
		{"IAM user blue", "PutObjectTagging", tag("blue"), iamUser, nil, s3.ErrAccessDenied},
		{"operation without tags", "GetBucketTagging", "", owner, []cluster.Attribute{allowRed}, nil},
	} {
		const noHeaders = ""
		c := callFor(t, g, tc.operation, tc.who, noHeaders, tc.attrs...)
		c.r.Body = io.NopCloser(strings.NewReader(tc.body))
		c.r.ContentLength = int64(len(tc.body))
		if err := c.authorize(); !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", tc.name, err, tc.want)
		}
	}
}

// TestEnterBucket checks which requests use the cached record of their bucket. All do, except for
// operations that need a fresh record, and requests with a long body, which the gateway could not
// repeat if the cached record turned out to be stale.
func TestEnterBucket(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.cluster.buckets["box"] = cluster.Bucket{Name: "box", ID: 7, Owner: 1, Epoch: 2}
	for _, tc := range []struct {
		operation string
		length    int64 // the Content-Length; -1 if it is unknown
		cached    bool
	}{
		{"GetObject", 0, true}, {"PutBucketAcl", 0, false}, {"PutObject", 0, true},
		{"PutObject", content.SmallBytes, true},
		{"PutObject", content.SmallBytes + 1, false}, {"PutObject", -1, false},
	} {
		const noHeaders = ""
		c := callFor(t, s.gateway, tc.operation, principal{user: 1}, noHeaders)
		c.r.ContentLength = tc.length

		// Cache the record from callFor, which has epoch 1. The name server's record has epoch 2.
		s.gateway.buckets.forget("box")
		s.gateway.buckets.put(c.bkt, s.gateway.clock())
		err := c.enterBucket(t.Context())
		usedCache := c.bkt.Epoch == 1
		// c.fresh must be set exactly if the cached record was not used.
		if err != nil || usedCache != tc.cached || c.fresh == tc.cached {
			t.Errorf("%s of %d bytes: fresh %v, epoch %d, %v", tc.operation, tc.length, c.fresh, c.bkt.Epoch, err)
		}
	}
}

// TestEnterAccount checks the access to operations that need no bucket record. The request must be
// signed, unless it is a form for STS, and the user's policies must allow the operation.
func TestEnterAccount(t *testing.T) {
	t.Parallel()
	g := newSite(t, 1).gateway
	mayOnlyList := principal{user: 1, identity: identityOf(t,
		`{"Effect":"Allow","Action":"s3:ListAllMyBuckets","Resource":"*"}`)}
	for _, tc := range []struct {
		operation string
		who       principal
		want      error
	}{
		{"ListBuckets", principal{user: 1}, nil}, {"ListBuckets", mayOnlyList, nil},
		{"CreateBucket", mayOnlyList, s3.ErrAccessDenied},
		{"ListBuckets", principal{anonymous: true}, s3.ErrAccessDenied},
		{"SecurityToken", principal{anonymous: true}, nil}, {"SecurityToken", mayOnlyList, nil},
	} {
		const noHeaders = ""
		c := callFor(t, g, tc.operation, tc.who, noHeaders)
		if c.op.auth == signedSTS {
			c.sts = &controlplane.Form{}
		}
		// enterBucket also authorises the operations that have no bucket.
		if err := c.enterBucket(t.Context()); !errors.Is(err, tc.want) {
			t.Errorf("%s by %+v: got %v, want %v", tc.operation, tc.who, err, tc.want)
		}
	}
}

// uploadOf is a name server that answers GetUpload with an upload of a user, or with an error.
type uploadOf struct {
	cluster.Keys
	user cluster.UserID
	err  error
}

func (u uploadOf) GetUpload(context.Context, cluster.BucketID, string, cluster.UploadID) (cluster.Upload, error) {
	return cluster.Upload{Owner: u.user}, u.err
}

// TestLateDecisions tests the access decisions that must wait until the object or the upload has
// been read. The bucket's rate limit is used up, so an allowed request gets SlowDown. A denied
// request must not count against that limit.
func TestLateDecisions(t *testing.T) {
	t.Parallel()
	g := newSite(t, 1).gateway
	const owner, friend = 1, 2
	unavailable := fault.New(fault.Unavailable, "away")

	// These functions finish a decision: for an object of the owner, for an upload that the name
	// server u returns, and for an object whose lookup has failed with err.
	object := func(c *call) error { return c.checkEntry(&cluster.Entry{Owner: owner}) }
	upload := func(u uploadOf) func(c *call) error {
		return func(c *call) error { return c.checkUpload(t.Context(), u, cluster.UploadID{}) }
	}
	missing := func(err error) func(c *call) error {
		return func(c *call) error { return c.hideOwnMissing(err) }
	}
	for _, tc := range []struct {
		name   string
		user   cluster.UserID
		effect access.Effect // the decision before the object or upload was read
		check  func(c *call) error
		want   error
	}{
		{"own object", owner, access.AskObject, object, s3.ErrSlowDown},
		{"object of another user", friend, access.AskObject, object, s3.ErrAccessDenied},
		{"own upload", friend, access.AskUpload, upload(uploadOf{user: friend}), s3.ErrSlowDown},
		{"upload of another user", friend, access.AskUpload, upload(uploadOf{user: owner}), s3.ErrAccessDenied},
		{"no upload", friend, access.AskUpload, upload(uploadOf{err: fault.NoUpload}), s3.ErrAccessDenied},
		{"unknown upload", friend, access.AskUpload, upload(uploadOf{err: unavailable}), unavailable},
		{"upload in one's own bucket", owner, access.Allowed, upload(uploadOf{err: unavailable}), nil},
		{"missing object", owner, access.Allowed, missing(s3.ErrNoSuchKey), s3.ErrSlowDown},
		{"hidden object", friend, access.Allowed, missing(s3.ErrNoSuchKey), errHidden},
	} {
		const noHeaders = ""
		c := callFor(t, g, "GetObject", principal{user: tc.user}, noHeaders)
		c.settings = &defaultSettings
		c.rights.decision.Effect = tc.effect
		// A request asks the bucket's rate limit only once. Preset the answer.
		c.limits.bucketOnce.Do(func() { c.limits.bucketErr = s3.ErrSlowDown })
		if err := tc.check(c); !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", tc.name, err, tc.want)
		}
	}
}

// TestHideMissing checks that only users who may list a bucket can learn whether a key, a version
// or a delete marker exists.
func TestHideMissing(t *testing.T) {
	t.Parallel()
	g := newSite(t, 1).gateway
	const owner, stranger = 1, 2
	const noHeaders = ""
	for _, missing := range []error{s3.ErrNoSuchKey, s3.ErrNoSuchVersion, s3.ErrMethodNotAllowed, s3.ErrInternalError} {
		for user, want := range map[cluster.UserID]error{owner: missing, stranger: errHidden} {
			// InternalError says nothing about the object, so everybody gets it unchanged.
			if errors.Is(missing, s3.ErrInternalError) {
				want = missing
			}
			c := callFor(t, g, "GetObject", principal{user: user}, noHeaders)
			c.settings = &defaultSettings
			// This header would reveal a delete marker, so it must be hidden along with the error.
			c.errorHeader("x-amz-delete-marker", "true")
			target := c.target()
			err := c.hideMissing(&target, missing)
			wantHidden := errors.Is(want, errHidden)
			headersRemoved := c.headers.onError == nil
			if !errors.Is(err, want) || headersRemoved != wantHidden {
				t.Errorf("user %d: %v becomes %v with the headers %v", user, missing, err, c.headers.onError)
			}
		}
	}

	// Use up the work that policies may cost, so that the gateway cannot decide whether the user
	// may list. It must not reveal NoSuchKey then either.
	c := callFor(t, g, "GetObject", principal{user: owner, identity: identityOf(t,
		`{"Effect":"Allow","Action":"*","Resource":"*"}`)}, noHeaders)
	c.settings = &defaultSettings
	c.rights.policyWork.Store(maxPolicyWork + 1)
	if err := c.hideOwnMissing(s3.ErrNoSuchKey); !errors.Is(err, s3.ErrSlowDown) {
		t.Errorf("without a decision: %v", err)
	}
}

// TestBegunAt checks when the upload of a version counts as begun: when the id of its content or
// part table was made, but never later than the version's own time.
func TestBegunAt(t *testing.T) {
	t.Parallel()
	// An object id begins with its time of creation, in six bytes of milliseconds since 1970.
	made := func(ms byte) cluster.ObjectID { return cluster.ObjectID{5: ms} }
	stored := func(ms byte) cluster.Link { return cluster.Link{Server: 1, Object: made(ms)} }
	for _, tc := range []struct {
		name  string
		entry cluster.Entry
		want  int64 // in milliseconds since 1970
	}{
		{"no content", cluster.Entry{}, 20},
		{"content", cluster.Entry{Content: stored(10)}, 10},
		{"content of a gateway whose clock is fast", cluster.Entry{Content: stored(30)}, 20},
		{"embedded content", cluster.Entry{Content: cluster.Link{Object: made(10)}}, 20},
		{"parts", cluster.Entry{Table: made(10), Content: stored(15)}, 10},
	} {
		tc.entry.Modified = time.UnixMilli(20)
		if got := tc.entry.Begun().UnixMilli(); got != tc.want {
			t.Errorf("%s: got %d, want %d", tc.name, got, tc.want)
		}
	}
}
