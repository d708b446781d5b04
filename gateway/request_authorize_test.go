package gateway

import (
	"cmp"
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/gateway/access"
	"ostor/gateway/acl"
	"ostor/gateway/policy"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// TestEveryOperationIsGuarded checks that every implemented operation needs an action that policies
// can name, unless it belongs to STS or is open to all. Conversely, each action that policies can
// name must be needed by some operation.
func TestEveryOperationIsGuarded(t *testing.T) {
	t.Parallel()
	needed := map[string]bool{
		// No operation always needs these actions. Only requests with certain headers do.
		"s3:BypassGovernanceRetention": true,
		replicateObject.Name:           true,
		replicateDelete.Name:           true,
		overrideOwner.Name:             true,
		// Policies for replication at Amazon also name these actions. They have no effect in ostor.
		"s3:GetObjectVersionForReplication": true, "s3:InitiateReplication": true, "s3:ReplicateTags": true,
	}
	for i := range operations {
		op := &operations[i]
		needsAction := op.handle != nil && op.auth != signedSTS && op.auth != openToAll
		if needsAction && op.needs.Name == "" {
			t.Errorf("%s has no action: only the bucket's owner may do it, and no policy can allow it", op.name)
		}
		for _, n := range []string{op.needs.Name, op.needs.VersionName} {
			needed[n] = true
			isKnown := n == policy.ListBuckets || slices.Contains(policy.BucketActions, n) ||
				slices.Contains(policy.ObjectActions, n)
			if n != "" && !isKnown {
				t.Errorf("%s needs %s, which is no action of policies: add it to gateway/policy/action.go", op.name, n)
			}
		}
	}
	for _, n := range slices.Concat(policy.BucketActions, policy.ObjectActions) {
		if !needed[n] {
			t.Errorf("no operation needs %s", n)
		}
	}
}

// meetsCondition reports whether a request meets a policy's condition with this operator, key and
// value.
func meetsCondition(t *testing.T, c *call, operator, key, value string) bool {
	t.Helper()
	doc := `{"Statement":{"Effect":"Allow","Principal":"*","Action":"*","Resource":"*",` +
		`"Condition":{"` + operator + `":{"` + key + `":"` + value + `"}}}}`
	p, err := policy.Parse([]byte(doc), "box")
	if err != nil {
		t.Fatal(err)
	}
	target := c.target()
	conds := c.conditionsOf(&target, writeObject)

	// Not every action has every key. Pretend that the request has another action, until one has
	// this key.
	for i := 0; !policy.ActionHasKey(conds.action, strings.ToLower(key)); i++ {
		conds.action = cmp.Or(operations[i].needs.VersionName, operations[i].needs.Name)
		c.op = &operation{class: classList, needs: only(conds.action)}
	}

	// The policy allows every action, so only its condition decides.
	request := &policy.Request{Action: "s3:GetObject", Resource: "box/key", Condition: conds.values}
	return p.Decide(request) == policy.Allow
}

// TestConditionKeys tests each condition key with a value that matches, with one that does not, and
// without a value, except for keys that every request has.
func TestConditionKeys(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 5, 6, 7, 8, 9, 0, time.UTC)
	s := newSite(t, 1)
	s.gateway.clock = func() time.Time { return now }

	// A function of the type build changes an anonymous GET of box/key into the request of a test
	// case. The helper "query" makes it a request for the bucket, whereas versionQuery keeps the
	// object's key.
	type build func(c *call)
	header := func(name, value string) build { return func(c *call) { c.r.Header.Set(name, value) } }
	query := func(raw string) build {
		return func(c *call) {
			c.key = ""
			c.query, _ = parseQuery(raw)
		}
	}
	versionQuery := func(raw string) build { return func(c *call) { c.query, _ = parseQuery(raw) } }
	signed := func(sig s3.Signature) build {
		return func(c *call) {
			c.sig = &sig
			c.who = principal{user: 0xb0b, name: "bob@example.com"}
		}
	}
	secure := func(version uint16) build {
		return func(c *call) { c.r.TLS = &tls.ConnectionState{Version: version} }
	}
	from := func(addr string) build { return func(c *call) { c.r.RemoteAddr = addr } }
	nothing := func(*call) {}
	for _, tc := range []struct {
		key, operator, value string
		// The function "yes" makes a request meet the condition. The function "no", unless it is
		// nil, makes a request fail the condition.
		yes, no build
		always  bool // every request has this key
	}{
		{
			"s3:x-amz-storage-class", "StringEquals", "STANDARD", header("X-Amz-Storage-Class", "STANDARD"),
			header("X-Amz-Storage-Class", "GLACIER"), false,
		},
		{
			"s3:x-amz-acl", "StringEquals", "private", header("X-Amz-Acl", "private"),
			header("X-Amz-Acl", "public-read"), false,
		},
		{
			"s3:x-amz-grant-full-control", "StringEquals", "id=1", header("X-Amz-Grant-Full-Control", "id=1"),
			header("X-Amz-Grant-Full-Control", "id=2"), false,
		},
		{
			"s3:x-amz-grant-read", "StringEquals", "id=1", header("X-Amz-Grant-Read", "id=1"),
			header("X-Amz-Grant-Read", "id=2"), false,
		},
		{
			"s3:x-amz-grant-read-acp", "StringEquals", "id=1", header("X-Amz-Grant-Read-Acp", "id=1"),
			header("X-Amz-Grant-Read-Acp", "id=2"), false,
		},
		{
			"s3:x-amz-grant-write", "StringEquals", "id=1", header("X-Amz-Grant-Write", "id=1"),
			header("X-Amz-Grant-Write", "id=2"), false,
		},
		{
			"s3:x-amz-grant-write-acp", "StringEquals", "id=1", header("X-Amz-Grant-Write-Acp", "id=1"),
			header("X-Amz-Grant-Write-Acp", "id=2"), false,
		},
		{
			"s3:x-amz-copy-source", "StringLike", "box/a*", header("X-Amz-Copy-Source", "/box/%61b?versionId=null"),
			header("X-Amz-Copy-Source", "box/b"), false,
		},
		{
			"s3:x-amz-copy-source", "StringLike", "/box/a*", header("X-Amz-Copy-Source", "box%2Fab"),
			header("X-Amz-Copy-Source", "/box/%62"), false,
		},
		{"s3:TlsVersion", "NumericGreaterThanEquals", "1.2", secure(tls.VersionTLS13), secure(tls.VersionTLS11), false},
		{"s3:TlsVersion", "NumericEquals", "1.2", secure(tls.VersionTLS12), secure(tls.VersionTLS10), false},
		{
			"s3:x-amz-content-sha256", "StringEquals", "UNSIGNED-PAYLOAD",
			header("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD"), header("X-Amz-Content-Sha256", "00"), false,
		},
		{
			"s3:signatureversion", "StringEquals", "AWS4-HMAC-SHA256", signed(s3.Signature{Version: 4}),
			signed(s3.Signature{Version: 2}), false,
		},
		{
			"s3:signatureversion", "StringEquals", "AWS", signed(s3.Signature{Version: 2}),
			signed(s3.Signature{Version: 4}), false,
		},
		{
			"s3:signatureAge", "NumericLessThan", "60000",
			signed(s3.Signature{Version: 4, Time: now.Add(-59 * time.Second)}),
			signed(s3.Signature{Version: 4, Time: now.Add(-61 * time.Second)}), false,
		},
		{
			"s3:signatureAge", "NumericLessThan", "60000", signed(s3.Signature{Version: 4, Time: now.Add(time.Minute)}),
			signed(s3.Signature{Version: 2, Presigned: true, Time: now}), false,
		},
		{
			"s3:authType", "StringEquals", "REST-HEADER", signed(s3.Signature{Version: 4}),
			signed(s3.Signature{Version: 4, Presigned: true}), false,
		},
		{
			"s3:authType", "StringEquals", "REST-QUERY-STRING", signed(s3.Signature{Version: 2, Presigned: true}),
			signed(s3.Signature{Version: 2}), false,
		},
		{
			"s3:authType", "StringEquals", "POST",
			func(c *call) {
				signed(s3.Signature{Version: 4})(c)
				c.form = &postForm{}
			},
			signed(s3.Signature{Version: 4}), false,
		},
		{
			"s3:x-amz-website-redirect-location", "StringEquals", "/a", header("X-Amz-Website-Redirect-Location", "/a"),
			header("X-Amz-Website-Redirect-Location", "/b"), false,
		},
		{
			"s3:object-lock-mode", "StringEquals", "GOVERNANCE", header("X-Amz-Object-Lock-Mode", "GOVERNANCE"),
			header("X-Amz-Object-Lock-Mode", "COMPLIANCE"), false,
		},
		{
			"s3:object-lock-retain-until-date", "DateLessThan", "2027-01-01",
			header("X-Amz-Object-Lock-Retain-Until-Date", "2026-12-31T00:00:00Z"),
			header("X-Amz-Object-Lock-Retain-Until-Date", "2027-12-31T00:00:00Z"), false,
		},
		{
			"s3:object-lock-legal-hold", "StringEquals", "ON", header("X-Amz-Object-Lock-Legal-Hold", "ON"),
			header("X-Amz-Object-Lock-Legal-Hold", "OFF"), false,
		},
		{
			"s3:object-lock-remaining-retention-days", "NumericLessThanEquals", "10",
			header("X-Amz-Object-Lock-Retain-Until-Date", "2026-05-16T07:08:09Z"),
			header("X-Amz-Object-Lock-Retain-Until-Date", "2026-05-16T07:08:10Z"), false,
		},
		{"s3:prefix", "StringEquals", "a b", query("prefix=a+b"), query("prefix=c"), false},
		{"s3:prefix", "StringEquals", "", query("prefix="), query("prefix=c"), false},
		{"s3:delimiter", "StringEquals", "/", query("delimiter=%2F"), query("delimiter=-"), false},
		{"s3:max-keys", "NumericLessThan", "10", query("max-keys=9"), query("max-keys=10"), false},
		{"s3:versionid", "StringEquals", "null", versionQuery("versionId=null"), versionQuery("versionId=1"), false},
		{"s3:versionid", "StringEquals", "null", versionQuery("versionId=null"), query("versionId=null"), false},
		{
			"s3:locationconstraint", "StringEquals", "mars",
			func(c *call) { c.bkt = &cluster.Bucket{Location: "mars"} }, nothing, false,
		},
		{
			"s3:x-amz-metadata-directive", "StringEquals", "COPY", header("X-Amz-Metadata-Directive", "COPY"),
			header("X-Amz-Metadata-Directive", "REPLACE"), false,
		},
		{
			"s3:x-amz-object-ownership", "StringEquals", "ObjectWriter",
			header("X-Amz-Object-Ownership", "ObjectWriter"), header("X-Amz-Object-Ownership", "x"), false,
		},
		{"s3:if-match", "StringEquals", "a", header("If-Match", "a"), header("If-Match", "b"), false},
		{"s3:if-none-match", "StringEquals", "*", header("If-None-Match", "*"), header("If-None-Match", "b"), false},
		{
			"s3:RequestObjectTag/Team", "StringEquals", "red", header("X-Amz-Tagging", "team=red&a=b"),
			header("X-Amz-Tagging", "team=blue"), false,
		},
		{
			"s3:RequestObjectTagKeys", "StringEquals", "team", header("X-Amz-Tagging", "a=b&team=red"),
			header("X-Amz-Tagging", "a=team"), false,
		},
		{"aws:SourceIp", "IpAddress", "10.0.0.0/8", from("10.1.2.3:99"), from("192.0.2.1:99"), true},
		{"aws:SourceIp", "IpAddress", "10.0.0.0/8", from("[::ffff:10.1.2.3]:99"), func(c *call) {
			from("192.0.2.1:99")(c)
			for _, h := range []string{"X-Forwarded-For", "X-Real-Ip", "Forwarded", "Client-Ip", "True-Client-Ip"} {
				c.r.Header.Set(h, "10.1.2.3")
			}
		}, true},
		{"aws:SourceIp", "IpAddress", "fe80::/16", from("[fe80::1%eth0]:99"), from("[2001::1]:99"), true},
		{"aws:SecureTransport", "Bool", "true", secure(tls.VersionTLS13), nothing, true},
		{"aws:UserAgent", "StringLike", "curl*", header("User-Agent", "curl/8"), header("User-Agent", "wget"), false},
		{
			"aws:Referer", "StringLike", "https://a/*", header("Referer", "https://a/b"),
			header("Referer", "https://b/"), false,
		},
		{"aws:CurrentTime", "DateLessThan", "2027-01-01", nothing, nil, true},
		{"aws:EpochTime", "NumericEquals", "1778051289", nothing, nil, true},
		{
			"aws:userid", "StringEquals", "0000000000000b0b", signed(s3.Signature{Version: 4}),
			func(c *call) {
				signed(s3.Signature{})(c)
				c.who.user = 1
			}, false,
		},
		{
			"aws:username", "StringEquals", "bob@example.com", signed(s3.Signature{Version: 4}),
			func(c *call) {
				signed(s3.Signature{})(c)
				c.who.name = "eve"
			}, false,
		},
		{
			"aws:PrincipalArn", "ArnEquals", "arn:aws:iam::0000000000000b0b:root", signed(s3.Signature{Version: 4}),
			func(c *call) {
				signed(s3.Signature{})(c)
				c.who.user = 1
			}, false,
		},
		{
			"aws:PrincipalArn", "ArnEquals", "arn:aws:iam::0000000000000b0b:user/0000000000000007",
			func(c *call) {
				signed(s3.Signature{})(c)
				c.who.iamUser = 7
			}, signed(s3.Signature{}), false,
		},
		{"aws:PrincipalType", "StringEquals", "Account", signed(s3.Signature{Version: 4}), nothing, true},
	} {
		isMet := func(b build) bool {
			c := &call{
				g: s.gateway, bkt: &cluster.Bucket{Location: "venus"},
				r: httptest.NewRequest(http.MethodGet, "/box/key", nil), who: principal{anonymous: true},
			}
			c.bucket = "box"
			c.key = "key"
			b(c)
			return meetsCondition(t, c, tc.operator, tc.key, tc.value)
		}
		if !isMet(tc.yes) {
			t.Errorf("%s %s %q: not true", tc.key, tc.operator, tc.value)
		}
		if tc.no != nil && isMet(tc.no) {
			t.Errorf("%s %s %q: not false", tc.key, tc.operator, tc.value)
		}
		if !tc.always && isMet(nothing) {
			t.Errorf("%s %s %q: true of a request without it", tc.key, tc.operator, tc.value)
		}
	}
}

// TestConditionsOfCopySource checks that the headers which describe the new object of a copy do not
// count in the access decision about its source.
func TestConditionsOfCopySource(t *testing.T) {
	t.Parallel()
	c := &call{g: newSite(t, 1).gateway, r: httptest.NewRequest(http.MethodPut, "/box/key", nil)}
	c.r.Header.Set("X-Amz-Acl", "private")
	c.r.Header.Set("X-Amz-Tagging", "a=b")
	source := c.conditionsOf(&target{bucket: &cluster.Bucket{}, version: "7", versioned: true, key: "k"},
		readObject)
	for key, want := range map[string][]string{
		"s3:x-amz-acl": nil, "s3:requestobjecttag/a": nil, "s3:versionid": {"7"},
	} {
		if got := source.values(key); !slices.Equal(got, want) {
			t.Errorf("%s is %q, want %q", key, got, want)
		}
	}
}

// TestDamagedACL checks that a damaged ACL of an object gives nobody access, and that the owner can
// replace it.
func TestDamagedACL(t *testing.T) {
	t.Parallel()
	const owner, stranger = 7, 8
	damaged := &cluster.Entry{Owner: owner, Attrs: []cluster.Attribute{{ID: cluster.AttrACL, Value: []byte{0}}}}
	askObject := decision{Effect: access.AskObject} // leaves the decision to the object's ACL
	for _, tc := range []struct {
		user cluster.UserID
		p    acl.Permission
		want fault.Kind
	}{
		{stranger, acl.Read, fault.Corrupt},
		{owner, acl.Read, fault.Corrupt},
		{owner, acl.WriteACP, fault.KindOf(nil)}, // no error
	} {
		c := &call{who: principal{user: tc.user}}
		err := c.checkObject(&target{settings: &defaultSettings}, access.Action{ObjectACL: tc.p}, askObject, damaged)
		if fault.KindOf(err) != tc.want {
			t.Errorf("user %d, permission %s: %v", tc.user, tc.p, err)
		}
	}
}

// TestSettingsCache checks that the gateway decodes the settings of a bucket record once, and again
// only after the record has changed.
func TestSettingsCache(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	b := &cluster.Bucket{
		Name: "box", ID: 1, Owner: 2, Epoch: 1,
		Attrs: []cluster.Attribute{{ID: cluster.AttrOwnership, Value: access.BucketOwnerPreferred.Encode()}},
	}
	s.gateway.buckets.put(b, s.gateway.clock())
	first, err := s.gateway.settingsOf(b)
	if err != nil || first.Ownership != access.BucketOwnerPreferred {
		t.Fatalf("got %v, %v", first, err)
	}
	// The same pointer shows that the settings came from the cache.
	if again, err := s.gateway.settingsOf(b); err != nil || again != first {
		t.Errorf("decoded again: %v", err)
	}
	changed := *b
	changed.Epoch = 2
	changed.Attrs = []cluster.Attribute{
		{ID: cluster.AttrOwnership, Value: access.BucketOwnerEnforced.Encode()},
	}
	if r, err := s.gateway.settingsOf(&changed); err != nil || r.Ownership != access.BucketOwnerEnforced {
		t.Errorf("after a change: %v, %v", r, err)
	}

	// All buckets without attributes share the default settings.
	changed.Attrs = nil
	if r, err := s.gateway.settingsOf(&changed); err != nil || r != &defaultSettings {
		t.Errorf("without attributes: %v, %v", r, err)
	}
}

// TestAbsentOperations checks that an operation which ostor lacks is NotImplemented for callers who
// would be allowed to do it, and AccessDenied for all others.
func TestAbsentOperations(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.want(200, "", ask{method: "PUT", target: "/box"})
	for target, methods := range map[string]string{
		"/box?metadataTable": "GET POST DELETE", "/box/key?select": "POST",
	} {
		for _, m := range strings.Fields(methods) {
			s.want(501, "NotImplemented", ask{method: m, target: target})
			s.want(403, "AccessDenied", ask{method: m, target: target, key: bob})
			s.want(403, "AccessDenied", ask{method: m, target: target, key: nobody})
		}
	}
}
