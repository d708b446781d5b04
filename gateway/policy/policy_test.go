package policy

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/internal/testkit/testseed"
)

const (
	alice = "00000000000a11ce"
	bob   = "0000000000000b0b"
)

// facts maps the condition keys of a request to their values. "|" separates several values of a
// key.
type facts map[string]string

// values returns the values of a condition key, which f separates by "|".
func (f facts) values(key string) []string {
	if v, ok := f[key]; ok {
		return strings.Split(v, "|")
	}
	return nil
}

// mustParse parses doc as the policy of the bucket "box".
func mustParse(t *testing.T, doc string) *Policy {
	t.Helper()
	p, err := Parse([]byte(doc), "box")
	if err != nil {
		t.Fatalf("%v\n%s", err, doc)
	}
	return p
}

// decide returns the decision of a policy. It also checks that the result of [Policy.Narrow]
// decides the same.
func decide(t *testing.T, p *Policy, r *Request) Decision {
	t.Helper()
	got := p.Decide(r)
	if narrow := p.Narrow(r).Decide(r); narrow != got {
		t.Errorf("%+v: the policy says %s, and %s when it is narrowed first", *r, got, narrow)
	}
	return got
}

// TestDecide checks how principals, actions, resources, wildcards and variables match requests. An
// empty user is an anonymous caller.
func TestDecide(t *testing.T) {
	t.Parallel()
	type question struct {
		user, action, resource string
		want                   Decision
	}
	for _, tc := range []struct {
		name, doc string
		ask       []question
	}{
		{"everybody reads", `{"Statement":
			{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::box/*"}}`, []question{
			{"", "s3:GetObject", "box/a/b", Allow}, {alice, "S3:GETOBJECT", "box/a", Allow},
			{"", "s3:PutObject", "box/a", None}, {"", "s3:GetObject", "other/a", None},
			{"", "s3:GetObjectVersion", "box/a", None},
			{"", "s3:GetObject", "box", None},
		}},
		{"deny beats allow", `{"Version":"2012-10-17","Id":"x","Statement":[
			{"Sid":"1","Effect":"Allow","Principal":{"AWS":"*"},"Action":["s3:*"],"Resource":["arn:aws:s3:::box","arn:aws:s3:::box/*"]},
			{"Sid":"2","Effect":"Deny","Principal":{"AWS":["arn:aws:iam::` + bob + `:root"]},"Action":"s3:Delete*","Resource":"arn:aws:s3:::box/keep/*"}]}`, []question{
			{alice, "s3:DeleteObject", "box/keep/a", Allow}, {bob, "s3:DeleteObject", "box/keep/a", Deny},
			{bob, "s3:DeleteObject", "box/a", Allow}, {bob, "s3:GetObject", "box/keep/a", Allow},
			{"", "s3:DeleteObjectVersion", "box/keep/", Allow},
		}},
		{"deny first", `{"Statement":[
			{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"*"},
			{"Effect":"Allow","Principal":"*","Action":"*","Resource":"*"}]}`, []question{
			{alice, "s3:GetObject", "box/a", Deny}, {alice, "s3:PutObject", "box/a", Allow},
		}},
		{"forms of principals", `{"Statement":[{
			"Effect":"Allow","Action":"s3:GetObject","Resource":"arn:aws:s3:::box/*","Principal":{
				"CanonicalUser":"` + strings.ToUpper(alice) + `",
				"AWS":["` + bob + `","arn:aws:iam:::user/0000000000000001","arn:aws:iam::0000000000000002:user/x"]
			}}]}`, []question{
			{alice, "s3:GetObject", "box/a", Allow}, {bob, "s3:GetObject", "box/a", Allow},
			{"0000000000000001", "s3:GetObject", "box/a", Allow}, {"0000000000000002", "s3:GetObject", "box/a", Allow},
			{"", "s3:GetObject", "box/a", None}, {"0000000000000003", "s3:GetObject", "box/a", None},
		}},
		{"not principal", `{"Statement":[{"Effect":"Deny","NotPrincipal":{"AWS":"` + alice + `"},
			"Action":"s3:GetObject","Resource":"arn:aws:s3:::box/*"}]}`, []question{
			{alice, "s3:GetObject", "box/a", None}, {bob, "s3:GetObject", "box/a", Deny},
			{"", "s3:GetObject", "box/a", Deny},
		}},
		{"not action", `{"Statement":[
			{"Effect":"Allow","Principal":"*","NotAction":["s3:Delete*","s3:PutObject"],"Resource":"arn:aws:s3:::box/*"}]}`, []question{
			{bob, "s3:GetObject", "box/a", Allow}, {bob, "s3:DeleteObject", "box/a", None},
			{bob, "s3:PutObject", "box/a", None}, {bob, "s3:PutObjectAcl", "box/a", Allow},
		}},
		{"not resource", `{"Statement":[
			{"Effect":"Deny","Principal":"*","Action":"s3:*","NotResource":["arn:aws:s3:::box/public/*"]}]}`, []question{
			{bob, "s3:GetObject", "box/public/a", None}, {bob, "s3:GetObject", "box/secret", Deny},
			{bob, "s3:ListBucket", "box", Deny},
		}},
		{"wildcards", `{"Statement":[
			{"Effect":"Allow","Principal":"*","Action":"s3:?etObject","Resource":["arn:aws:s3:::b*x/?/*.jp*g","arn:aws:s3:::box/**"]},
			{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::box/no*"}]}`, []question{
			{bob, "s3:GetObject", "box/ä/x.jpeg", Allow}, {bob, "s3:PetObject", "box/a", Allow},
			{bob, "s3:GetObject", "box/no", Deny}, {bob, "s3:GetObject", "box/n", Allow},
		}},
		{"a wildcard of the request is text", `{"Version":"2012-10-17","Statement":[
			{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::box/${aws:userid}/*"}]}`, []question{
			{alice, "s3:GetObject", "box/" + alice + "/a", Allow}, {alice, "s3:GetObject", "box/" + bob + "/a", None},
			{"*", "s3:GetObject", "box/" + bob + "/a", None}, {"", "s3:GetObject", "box//a", None},
		}},
		{"variables of the old language are text", `{"Version":"2008-10-17","Statement":[
			{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::box/${aws:userid}/*"}]}`, []question{
			{alice, "s3:GetObject", "box/" + alice + "/a", None}, {alice, "s3:GetObject", "box/${aws:userid}/a", Allow},
		}},
		{"fallbacks and escapes", `{"Version":"2012-10-17","Statement":[
			{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":["arn:aws:s3:::box/${aws:userid, 'guest'}/a","arn:aws:s3:::box/${*}${?}${$}"]}]}`, []question{
			{"", "s3:GetObject", "box/guest/a", Allow}, {alice, "s3:GetObject", "box/guest/a", None},
			{"", "s3:GetObject", "box/*?$", Allow}, {"", "s3:GetObject", "box/ab$", None},
		}},
	} {
		p := mustParse(t, tc.doc)
		for _, q := range tc.ask {
			f := facts{}
			if q.user != "" {
				f["aws:userid"] = q.user
			}
			got := decide(t, p, &Request{User: q.user, Action: q.action, Resource: q.resource, Condition: f.values})
			if got != q.want {
				t.Errorf("%s: %q %s %s: got %s, want %s", tc.name, q.user, q.action, q.resource, got, q.want)
			}
		}
	}
	if got := decide(t, nil, &Request{}); got != None {
		t.Errorf("no policy: %s", got)
	}
}

// TestOperators checks each operator with values that make it true, with values that make it false,
// and with a missing key.
func TestOperators(t *testing.T) {
	t.Parallel()
	seen := map[string]bool{}
	for _, tc := range []struct {
		op, key string
		values  string   // the values in the policy, as JSON
		yes, no []string // values of the request for which the condition holds, and does not hold
		missing bool     // the result if the request does not have the key
	}{
		{"StringEquals", "s3:prefix", `["a","b"]`, []string{"a", "b"}, []string{"A", "", "ab", "*"}, false},
		{"StringNotEquals", "s3:prefix", `["a","b"]`, []string{"A", "c", ""}, []string{"a", "b"}, true},
		{"StringEqualsIgnoreCase", "s3:prefix", `"aÄ"`, []string{"Aä", "aÄ"}, []string{"a", "b"}, false},
		{"StringNotEqualsIgnoreCase", "s3:prefix", `"a"`, []string{"b"}, []string{"A", "a"}, true},
		{"StringLike", "s3:prefix", `["a*","?x"]`, []string{"a", "abc", "yx"}, []string{"ba", "x", ""}, false},
		{"StringNotLike", "s3:prefix", `["a*"]`, []string{"b"}, []string{"a", "abc"}, true},
		{"StringEquals", "s3:prefix", `["a*","b?","${*}"]`, []string{"a*", "b?", "*"}, []string{"ab", "bc", "x"},
			false},
		{"StringEquals", "s3:prefix", `["a$b}c","${aws:userid"]`, []string{"a$b}c", "${aws:userid"}, []string{"a"},
			false},
		{"StringEquals", "s3:prefix", `""`, []string{""}, []string{"a"}, false},
		{"StringEquals", "s3:prefix", `"${aws:username, ''}"`, []string{""}, []string{"a"}, false},
		// A fallback without its opening quote does not count.
		{"StringEquals", "s3:prefix", `"${aws:username, a'}"`, nil, []string{"", "a"}, false},
		{"StringLike", "s3:prefix", `"${aws:username}"`, nil, []string{"", "a"}, false},
		// A variable that expands to nothing must not let the question marks match single bytes of
		// a multi-byte character.
		{"StringLike", "s3:prefix", `"*${aws:username, ''}??b*"`, []string{"€€b"}, []string{"€b"}, false},
		{"NumericEquals", "s3:max-keys", `[10,"2.50"]`, []string{"10", "10.0", "2.5"},
			[]string{"11", "", "ten", "1e1"}, false},
		{"NumericNotEquals", "s3:max-keys", `10`, []string{"11"}, []string{"10", "010"}, true},
		{"NumericLessThan", "s3:max-keys", `10`, []string{"9", "-1"}, []string{"10", "11", "x"}, false},
		{"NumericLessThanEquals", "s3:max-keys", `"10"`, []string{"10"}, []string{"11", "10.1"}, false},
		{"NumericGreaterThan", "s3:max-keys", `10`, []string{"11", "99999999999999999999"}, []string{"10", "x"}, false},
		{"NumericGreaterThanEquals", "s3:max-keys", `10`, []string{"10"}, []string{"9"}, false},
		{"DateEquals", "aws:CurrentTime", `"2026-01-02T03:04:05Z"`,
			[]string{"2026-01-02T04:04:05+01:00", "1767323045"}, []string{"2026-01-02T03:04:06Z", "x"}, false},
		{"DateNotEquals", "aws:CurrentTime", `"2026-01-02"`, []string{"2026-01-03"}, []string{"2026-01-02T00:00:00Z"},
			true},
		{"DateLessThan", "aws:CurrentTime", `"2026-01-02"`, []string{"2026-01-01"}, []string{"2026-01-02", "2027", "x"},
			false},
		{"DateLessThanEquals", "aws:CurrentTime", `"2026-01-02"`, []string{"2026-01-02"}, []string{"2026-01-03"},
			false},
		{"DateGreaterThan", "aws:CurrentTime", `1767323045`, []string{"2026-01-03"}, []string{"2026-01-02T03:04:05Z"},
			false},
		{"DateGreaterThanEquals", "aws:EpochTime", `"2026-01-02T03:04:05Z"`, []string{"1767323045"},
			[]string{"1767323044"}, false},
		{"Bool", "aws:SecureTransport", `"true"`, []string{"true", "TRUE"}, []string{"false", "1"}, false},
		{"Bool", "aws:SecureTransport", `[true,false]`, []string{"true", "false"}, []string{""}, false},
		{"BinaryEquals", "s3:prefix", `"YWI="`, []string{"ab"}, []string{"YWI=", "a"}, false},
		{"IpAddress", "aws:SourceIp", `["10.0.0.0/8","192.0.2.7","2001:db8::/32"]`,
			[]string{"10.1.2.3", "192.0.2.7", "::ffff:10.1.1.1", "2001:db8::1"},
			[]string{"11.0.0.1", "192.0.2.8", "2001:db9::1", "x", "10.1"}, false},
		{"IpAddress", "aws:SourceIp", `"::ffff:10.0.0.1"`, []string{"10.0.0.1"}, []string{"10.0.0.2"}, false},
		// These requests have no aws:username, so the variable has no value.
		{"StringEquals", "s3:prefix", `"${aws:username}"`, nil, []string{"", "a"}, false},
		{"StringEqualsIgnoreCase", "s3:prefix", `"${aws:username}"`, nil, []string{"", "a"}, false},
		{"StringEqualsIgnoreCase", "s3:prefix", `"${aws:username, 'ſs'}"`, []string{"SS", "ſS"}, []string{"s"}, false},
		{"NotIpAddress", "aws:SourceIp", `"10.0.0.0/8"`, []string{"11.0.0.1"}, []string{"10.0.0.1"}, true},
		{"IpAddress", "aws:SourceIp", `"::ffff:10.0.0.0/104"`, []string{"10.9.9.9"}, []string{"11.0.0.1"}, false},
		{"ArnLike", "aws:PrincipalArn", `"*"`, []string{"arn:aws:iam::1:root", "root"}, nil, false},
		{"ArnLike", "aws:PrincipalArn", `"arn:aws:iam::1:user/a:b"`, []string{"arn:aws:iam::1:user/a:b"}, nil, false},
		{"ArnLike", "aws:PrincipalArn", `"arn:aws:iam::${aws:userid, ':'}"`, nil, []string{"arn:aws:iam::1:root"},
			false},
		{"ArnLike", "aws:PrincipalArn", `"arn:aws:iam::${aws:userid, '1'}"`, nil, []string{"arn:aws:iam::1:root"},
			false},
		{"ArnEquals", "aws:PrincipalArn", `"arn:aws:iam::*:root"`, []string{"arn:aws:iam::1:root"},
			[]string{"arn:aws:iam::1:user/a", "arn:aws", "arn:aws:iam::1:2:root", "root"}, false},
		{"ArnLike", "aws:PrincipalArn", `["arn:aws:iam::?:user/*"]`, []string{"arn:aws:iam::1:user/a:b"},
			[]string{"arn:aws:iam::12:user/a"}, false},
		{"ArnNotEquals", "aws:PrincipalArn", `"arn:aws:iam::1:root"`, []string{"arn:aws:iam::2:root"},
			[]string{"arn:aws:iam::1:root"}, true},
		{"ArnNotLike", "aws:PrincipalArn", `"arn:aws:iam::1*:root"`, []string{"arn:aws:iam::2:root"},
			[]string{"arn:aws:iam::12:root"}, true},
		{"Null", "s3:prefix", `true`, nil, []string{"a", ""}, true},
		{"Null", "s3:prefix", `"false"`, []string{"a", ""}, nil, false},

		{"StringEqualsIfExists", "s3:prefix", `"a"`, []string{"a"}, []string{"b"}, true},
		{"NumericLessThanIfExists", "s3:max-keys", `5`, []string{"4"}, []string{"5"}, true},
		// A "|" separates several values that a request has for one key.
		{"ForAnyValue:StringEquals", "s3:RequestObjectTagKeys", `["a","b"]`, []string{"a", "x|b"},
			[]string{"x", "x|y"}, false},
		{"ForAnyValue:StringNotEquals", "s3:RequestObjectTagKeys", `["a","b"]`, []string{"x", "a|x"},
			[]string{"a", "a|b"}, false},
		{"ForAllValues:StringEquals", "s3:RequestObjectTagKeys", `["a","b"]`, []string{"a", "a|b"},
			[]string{"x", "a|x"}, true},
		{"ForAllValues:StringNotLike", "s3:RequestObjectTagKeys", `["a*"]`, []string{"x", "x|y"}, []string{"x|ab"},
			true},
		{"StringEquals", "s3:RequestObjectTagKeys", `["a","b"]`, []string{"x|b"}, []string{"x|y"}, false},
		{"StringNotEquals", "s3:RequestObjectTagKeys", `["a","b"]`, []string{"x|y"}, []string{"x|b"}, true},
	} {
		seen[tc.op] = true
		p := mustParse(t, fmt.Sprintf(`{"Version":"2012-10-17","Statement":
			{"Effect":"Allow","Principal":"*","Action":"s3:*","Resource":"*","Condition":{%q:{%q:%s}}}}`, tc.op, tc.key, tc.values))
		holds := func(f facts) bool {
			return decide(t, p, &Request{Action: "s3:ListBucket", Resource: "box", Condition: f.values}) == Allow
		}
		for _, v := range tc.yes {
			if !holds(facts{strings.ToLower(tc.key): v}) {
				t.Errorf("%s %s: %q does not hold", tc.op, tc.values, v)
			}
		}
		for _, v := range tc.no {
			if holds(facts{strings.ToLower(tc.key): v}) {
				t.Errorf("%s %s: %q holds", tc.op, tc.values, v)
			}
		}
		if got := holds(nil); got != tc.missing {
			t.Errorf("%s %s: a missing key gives %v", tc.op, tc.values, got)
		}
	}

	// The table must cover every operator.
	for name := range operators {
		if !seen[name] {
			t.Errorf("%s is not tested", name)
		}
	}
}

// TestConditionsTogether checks that all conditions of a statement must hold, also conditions with
// variables. It then tries a condition on each known key.
func TestConditionsTogether(t *testing.T) {
	t.Parallel()
	p := mustParse(t, `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":"*","Action":"s3:ListBucket","Resource":"arn:aws:s3:::box","Condition":{
		"StringLike":{"s3:prefix":"${aws:username}/*","s3:delimiter":"/"},"NumericLessThanEquals":{"s3:max-keys":100}}}}`)
	// The star in the user's name must count as plain text, so the prefix "even/x" below must not
	// match.
	good := facts{"s3:prefix": "eve*/x", "s3:delimiter": "/", "s3:max-keys": "100", "aws:username": "eve*"}
	ask := func(f facts) Decision {
		return decide(t, p, &Request{User: alice, Action: "s3:ListBucket", Resource: "box", Condition: f.values})
	}
	if got := ask(good); got != Allow {
		t.Errorf("all hold: %s", got)
	}

	// A wrong value for any one key, or its absence, must make the statement fail.
	for key, bad := range map[string]string{"s3:prefix": "even/x", "s3:delimiter": "-", "s3:max-keys": "101",
		"aws:username": "eve"} {
		f := maps.Clone(good)
		f[key] = bad
		if got := ask(f); got != None {
			t.Errorf("%s %q: %s", key, bad, got)
		}
		delete(f, key)
		if got := ask(f); got != None {
			t.Errorf("without %s: %s", key, got)
		}
	}

	// Each known key must work in a condition. A key that ends with a slash gets the name of a tag.
	for _, k := range keyNames {
		k = strings.Replace(k, "/", "/team", 1)
		p := mustParse(t, fmt.Sprintf(`{"Statement":
			{"Effect":"Deny","Principal":"*","Action":"*","Resource":"*","Condition":{"StringEquals":{%q:"v"}}}}`, k))
		for v, want := range map[string]Decision{"v": Deny, "w": None} {
			r := &Request{Action: "s3:GetObject", Resource: "box/a", Condition: facts{strings.ToLower(k): v}.values}
			if got := decide(t, p, r); got != want {
				t.Errorf("%s is %q: %s", k, v, got)
			}
		}
	}
}

// TestNeedsTags checks that a policy asks for the tags of the object, or of the request, only if a
// decision can depend on them.
func TestNeedsTags(t *testing.T) {
	t.Parallel()
	const old, new = `"2008-10-17"`, `"2012-10-17"` // only the new version has variables
	for _, tc := range []struct {
		version, resource, condition string
		object, request              bool // the expected results of NeedsObjectTags and NeedsRequestTags
	}{
		{old, "*", `"StringEquals":{"s3:ExistingObjectTag/a":"v"}`, true, false},
		{old, "*", `"StringEquals":{"s3:RequestObjectTagKeys":"v"}`, false, true},
		{old, "*", `"Bool":{"aws:SecureTransport":true}`, false, false},
		{new, "arn:aws:s3:::box/${s3:RequestObjectTag/a}", ``, false, true},
		{old, "arn:aws:s3:::box/${s3:RequestObjectTag/a}", ``, false, false},
		{new, "*", `"StringEquals":{"s3:prefix":"s3:existingobjecttag/a"}`, false, false},
		{new, "*", `"ArnLike":{"aws:PrincipalArn":"arn:aws:iam::1:user/${s3:ExistingObjectTag/a}"}`, true, false},
		{old, "*", `"ArnLike":{"aws:PrincipalArn":"arn:aws:iam::1:user/${s3:ExistingObjectTag/a}"}`, false, false},
	} {
		p := mustParse(t, fmt.Sprintf(`{"Version":%s,"Statement":{"Effect":"Allow","Principal":"*",
			"Action":"s3:GetObject","Resource":%q,"Condition":{%s}}}`, tc.version, tc.resource, tc.condition))
		object := p.NeedsObjectTags()
		request := p.NeedsRequestTags()
		if object != tc.object || request != tc.request {
			t.Errorf("%+v: got %v, %v", tc, object, request)
		}
	}
}

// TestActions checks that ObjectActions and BucketActions have the common actions, and are sorted.
func TestActions(t *testing.T) {
	t.Parallel()
	for _, a := range strings.Fields(`
		s3:AbortMultipartUpload s3:DeleteObject s3:DeleteObjectTagging s3:DeleteObjectVersion
		s3:DeleteObjectVersionTagging s3:GetObject s3:GetObjectAcl s3:GetObjectTagging s3:GetObjectTorrent
		s3:GetObjectVersion s3:GetObjectVersionAcl s3:GetObjectVersionTagging s3:ListMultipartUploadParts
		s3:PutObject s3:PutObjectAcl s3:PutObjectTagging s3:PutObjectVersionAcl s3:PutObjectVersionTagging
		s3:RestoreObject`) {
		if !slices.Contains(ObjectActions, a) {
			t.Errorf("%s is missing in ObjectActions", a)
		}
	}
	for _, a := range strings.Fields(`
		s3:CreateBucket s3:DeleteBucket s3:ListBucket s3:ListBucketMultipartUploads s3:ListBucketVersions
		s3:DeleteBucketPolicy s3:DeleteBucketWebsite s3:GetBucketAcl s3:GetBucketCORS s3:GetBucketLocation
		s3:GetBucketLogging s3:GetBucketNotification s3:GetBucketPolicy s3:GetBucketRequestPayment
		s3:GetBucketTagging s3:GetBucketVersioning s3:GetBucketWebsite s3:GetLifecycleConfiguration
		s3:GetReplicationConfiguration s3:PutBucketAcl s3:PutBucketCORS s3:PutBucketLogging
		s3:PutBucketNotification s3:PutBucketPolicy s3:PutBucketRequestPayment s3:PutBucketTagging
		s3:PutBucketVersioning s3:PutBucketWebsite s3:PutLifecycleConfiguration
		s3:PutReplicationConfiguration`) {
		if !slices.Contains(BucketActions, a) {
			t.Errorf("%s is missing in BucketActions", a)
		}
	}
	if !slices.IsSorted(ObjectActions) || !slices.IsSorted(BucketActions) {
		t.Error("the actions are not sorted")
	}
}

// TestParseErrors checks that each invalid bucket policy gives an *Error that says what is wrong.
func TestParseErrors(t *testing.T) {
	t.Parallel()
	// statement returns a policy whose only statement has the given members, and stands in line 2.
	statement := func(members string) string {
		return "{\"Statement\":[\n {" + members + "}]}"
	}
	const (
		readObjects = `"Action":"s3:GetObject","Resource":"arn:aws:s3:::box/*"`
		rest        = `"Principal":"*",` + readObjects
	)
	// These helpers return an Allow with the given principal, action and resource, or condition.
	readBy := func(principal string) string { return statement(`"Effect":"Allow",` + principal + "," + readObjects) }
	everybody := func(members string) string { return statement(`"Effect":"Allow","Principal":"*",` + members) }
	when := func(condition string) string {
		return statement(`"Effect":"Allow","Condition":` + condition + "," + rest)
	}
	for _, tc := range []struct{ name, doc, want string }{
		{"nothing", ``, "not valid JSON, at line 1, column 1"},
		{"no JSON", `{"Statement":`, "not valid JSON"},
		{"member without a name", `{1:2}`, "not valid JSON, at line 1"},
		{"no object", `[]`, "a policy must be a JSON object"},
		{"junk behind", `{"Statement":[]} x`, "more text after the policy"},
		{"two policies", `{"Statement":[]}{}`, "more text after the policy"},
		{"no statement", `{"Version":"2012-10-17"}`, "no Statement"},
		{"empty list", `{"Statement":[]}`, "at least one"},
		{"unknown member", `{"Statement":[],"Statements":1}`, `unknown element "Statements"`},
		{"bad version", `{"Version":"2012","Statement":[]}`, "the version must be"},
		{"bad id", `{"Id":1,"Statement":[]}`, "Id must be a string"},
		{"twice", statement(`"Effect":"Allow","Effect":"Deny",` + rest),
			`"Effect" is given twice, at line 2, column 20`},
		{"no effect", statement(rest), "Effect must be Allow or Deny"},
		{"lower-case effect", statement(`"Effect":"allow",` + rest), "Statement[0].Effect (line 2, column 12)"},
		{"effect is a list", statement(`"Effect":["Allow"],` + rest), "Effect must be"},
		{"no principal", statement(`"Effect":"Allow","Action":"s3:GetObject","Resource":"arn:aws:s3:::box/*"`),
			"no Principal"},
		{"both principals", statement(`"Effect":"Allow","NotPrincipal":{"AWS":"` + bob + `"},` + rest), "not both"},
		{"everybody but one", readBy(`"NotPrincipal":{"AWS":"` + bob + `"}`),
			"NotPrincipal is only allowed with Deny, at Statement[0].NotPrincipal"},
		{"a foreign account without a name", readBy(`"Principal":{"AWS":"arn:aws:iam::other:"}`), "is not a user"},
		{"all of a foreign account", readBy(`"Principal":{"AWS":"arn:aws:iam::other:user/*"}`), "is not a user"},
		{"a foreign canonical user", readBy(`"Principal":{"CanonicalUser":"arn:aws:iam::other:root"}`),
			"is not a user"},
		{"principal by name", readBy(`"Principal":"bob"`), "a principal must be"},
		{"bad user", readBy(`"Principal":{"AWS":"bob"}`), `"bob" is not a user`},
		{"no service", readBy(`"Principal":{"Service":"x"}`), `"x" is not a service`},
		{"all services", readBy(`"Principal":{"Service":"*.amazonaws.com"}`), "is not a service"},
		{"a service as a user", readBy(`"Principal":{"AWS":"logging.s3.amazonaws.com"}`), "is not a user"},
		{"nobody", readBy(`"Principal":{"AWS":[]}`), "at least one"},
		{"all canonical", readBy(`"Principal":{"CanonicalUser":"*"}`), "not a user"},
		{"not everybody", statement(`"Effect":"Deny","NotPrincipal":"*",` + readObjects), "a principal must be"},
		{"not everybody in a list", statement(`"Effect":"Deny","NotPrincipal":{"AWS":["*"]},` + readObjects),
			"NotPrincipal cannot be everybody, at Statement[0].NotPrincipal"},
		{"no action", everybody(`"Resource":"arn:aws:s3:::box/*"`), "no Action"},
		{"unknown action", everybody(`"Action":["s3:GetObject","s3:Fly"],"Resource":"arn:aws:s3:::box/*"`),
			`"s3:Fly" is not an action`},
		{"action of any service", everybody(`"Action":"*:GetObject","Resource":"arn:aws:s3:::box/*"`), "not an action"},
		{"action of another service", everybody(`"Action":"iam:*","Resource":"arn:aws:s3:::box/*"`), "not an action"},
		{"action is a number", everybody(`"Action":[1],"Resource":"arn:aws:s3:::box/*"`), "must be a string"},
		{"wrong resource", everybody(`"Action":"s3:GetObject","Resource":"arn:aws:s3:::other/*"`),
			"Statement[0].Resource"},
		{"prefix of the bucket", everybody(`"Action":"s3:GetObject","Resource":"arn:aws:s3:::bo/*"`),
			"neither the bucket"},
		{"wildcard of others", everybody(`"Action":"s3:GetObject","Resource":"arn:aws:s3:::a*/x"`),
			"neither the bucket"},
		{"no arn", everybody(`"Action":"s3:GetObject","Resource":"box/*"`), "neither the bucket"},
		{"arn without bucket", everybody(`"Action":"s3:GetObject","Resource":"arn:aws:s3:::"`), "neither the bucket"},
		{"bucket action on objects",
			statement(`"Effect":"Deny","Principal":"*","Action":"s3:ListBucket","Resource":"arn:aws:s3:::box/*"`),
			"does not apply"},
		{"object action on the bucket",
			statement(`"Effect":"Deny","Principal":"*","Resource":"arn:aws:s3:::box",` +
				`"Action":["s3:ListBucket","s3:Get*Acl","s3:PutObject"]`),
			`"s3:PutObject" does not apply`},
		{"object action on buckets",
			statement(`"Effect":"Deny","Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::b?x"`),
			"does not apply"},
		{"same Sid",
			`{"Statement":[{"Sid":"a","Effect":"Allow",` + rest + `},{"Sid":"a","Effect":"Allow",` + rest + `}]}`,
			`the Sid "a"`},
		{"condition is a list", when(`[]`), "Condition must be an object"},
		{"unknown operator", when(`{"StringIs":{"s3:prefix":"a"}}`), `"StringIs" is not a condition operator`},
		{"NullIfExists", when(`{"NullIfExists":{"s3:prefix":true}}`), "not a condition operator"},
		{"unknown key", when(`{"StringEquals":{"s3:colour":"a"}}`),
			`"s3:colour" is not a condition key, at Statement[0].Condition.StringEquals`},
		{"tag without name", when(`{"StringEquals":{"s3:ExistingObjectTag/":"a"}}`), "not a condition key"},
		{"no values", when(`{"StringEquals":{"s3:prefix":[]}}`), "at least one value"},
		{"no keys", when(`{"StringEquals":{}}`), "needs an object"},
		{"null value", when(`{"StringEquals":{"s3:prefix":null}}`), "is not a valid value"},
		{"bad number", when(`{"NumericEquals":{"s3:max-keys":"1e999999999"}}`),
			"is not a valid value for NumericEquals"},
		{"bad date", when(`{"DateLessThan":{"aws:CurrentTime":"tomorrow"}}`), "is not a valid value"},
		{"bad address", when(`{"IpAddress":{"aws:SourceIp":"10.0.0.0/33"}}`), "is not a valid value"},
		{"bad bool", when(`{"Bool":{"aws:SecureTransport":"yes"}}`), "is not a valid value"},
		{"bad binary", when(`{"BinaryEquals":{"s3:prefix":"?"}}`), "is not a valid value"},
		{"bad ARN", when(`{"ArnLike":{"aws:PrincipalArn":"root"}}`), "is not a valid value"},
		{"unknown variable", `{"Version":"2012-10-17","Statement":
			{"Effect":"Allow","Condition":{"StringEquals":{"s3:prefix":"${aws:nobody}"}},` + rest + `}}`, "is not a valid value"},
		{"unknown variable in a resource", `{"Version":"2012-10-17","Statement":
			{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::box/${aws:nobody}"}}`, "neither the bucket"},
		{"Sid is a number", statement(`"Sid":1,"Effect":"Allow",` + rest), "Sid must be a string"},
		{"statement is a number", `{"Statement":[1]}`, "a statement must be an object"},
		{"unknown element of a statement", statement(`"Effekt":"Allow",` + rest), `unknown element "Effekt"`},
		{"no resource", everybody(`"Action":"s3:GetObject"`), "no Resource"},
		{"both resources", everybody(`"NotResource":"*",` + readObjects), "not both"},
		{"empty resources", everybody(`"Action":"s3:GetObject","Resource":[]`), "an array of at least one"},
		{"action is an object", everybody(`"Action":{"a":"s3:GetObject"},"Resource":"*"`), "must be a string"},
		{"principals in a list", readBy(`"Principal":["*"]`), "a principal must be"},
		{"empty principal", readBy(`"Principal":{}`), "a principal must be"},
		{"federated principal", readBy(`"Principal":{"Federated":"x"}`), `unknown element "Federated"`},
		{"service without a name", readBy(`"Principal":{"Service":".amazonaws.com"}`), "is not a service"},
		{"group of an account", readBy(`"Principal":{"AWS":"arn:aws:iam::` + bob + `:group/` + alice + `"}`),
			"is not a user"},
		{"user by name", readBy(`"Principal":{"AWS":"arn:aws:iam:::group/` + bob + `"}`), "is not a user"},
		{"id with a letter", readBy(`"Principal":{"AWS":"000000000000000g"}`), "is not a user"},
		{"long account", readBy(`"Principal":{"AWS":"arn:aws:iam::` + strings.Repeat("a", 65) + `:root"}`),
			"is not a user"},
		{"account with a star", readBy(`"Principal":{"AWS":"arn:aws:iam::*:root"}`), "is not a user"},
		{"arn with a region", everybody(`"Action":"s3:GetObject","Resource":"arn:aws:s3:eu::box/*"`),
			"neither the bucket"},
		{"arn with an account", everybody(`"Action":"s3:GetObject","Resource":"arn:aws:s3::1:box/*"`),
			"neither the bucket"},
		{"short arn", everybody(`"Action":"s3:GetObject","Resource":"arn:aws:s3::box"`), "neither the bucket"},
		{"Null of a set", when(`{"ForAnyValue:Null":{"s3:prefix":true}}`), "not a condition operator"},
		{"version is a number", `{"Version":2012,"Statement":[]}`, "the version must be"},
		{"statement is a text", `{"Statement":"x"}`, "Statement must be an object"},
		{"keys in a list", when(`{"StringEquals":["a"]}`), "needs an object"},
		{"no ARN, but colons", when(`{"ArnLike":{"aws:PrincipalArn":"x:aws:iam::1:root"}}`), "is not a valid value"},
		{"short ARN in a condition", when(`{"ArnLike":{"aws:PrincipalArn":"arn:aws:iam::1"}}`), "is not a valid value"},
		{"account without arn", readBy(`"Principal":{"AWS":"other:root"}`), "is not a user"},
		{"arn without an account", readBy(`"Principal":{"AWS":"arn:aws:iam:::root"}`), "is not a user"},
		{"arn without user/", readBy(`"Principal":{"AWS":"arn:aws:iam:::` + bob + `"}`), "is not a user"},
		{"role without an account", readBy(`"Principal":{"AWS":"arn:aws:iam:::role/` + bob + `"}`), "is not a user"},
		{"role of a user", readBy(`"Principal":{"AWS":"arn:aws:iam::` + bob + `:role/x"}`), "is not a user"},
		{"foreign group", readBy(`"Principal":{"AWS":"arn:aws:iam::other:group/x"}`), "is not a user"},
		{"foreign user without a name", readBy(`"Principal":{"AWS":"arn:aws:iam::other:user/"}`), "is not a user"},
		{"resource without arn", everybody(`"Action":"s3:GetObject","Resource":"::box/*"`), "neither the bucket"},
		{"resource of two fields", everybody(`"Action":"s3:GetObject","Resource":"arn:aws:s3::"`),
			"neither the bucket"},
		{"longer bucket", everybody(`"Action":"s3:GetObject","Resource":"arn:aws:s3:::box?/a"`), "neither the bucket"},
		{"operator without keys", when(`{"StringEquals":"a"}`), "needs an object"},
		{"bad single address", when(`{"IpAddress":{"aws:SourceIp":"10.0.0"}}`), "is not a valid value"},
		{"address with a zone", when(`{"IpAddress":{"aws:SourceIp":"fe80::1%eth0"}}`), "is not a valid value"},
		{"more than all of IPv4", when(`{"IpAddress":{"aws:SourceIp":"::ffff:0.0.0.0/95"}}`), "is not a valid value"},
		{"long number", when(`{"NumericEquals":{"s3:max-keys":"` + strings.Repeat("1", maxNumber+1) + `"}}`),
			"is not a valid value"},
		{"time is a fraction", when(`{"DateEquals":{"aws:CurrentTime":"12345.5"}}`), "is not a valid value"},
		{"time of 20 digits", when(`{"DateEquals":{"aws:CurrentTime":"99999999999999999999"}}`),
			"is not a valid value"},
		{"deep", strings.Repeat("[", 5000) + strings.Repeat("]", 5000), "nested deeper than 8, at line 1, column 10"},
		{"deep objects", strings.Repeat(`{"a":`, 20) + "1" + strings.Repeat("}", 20), "nested deeper"},
		{"no UTF-8", "{\"\xff\":1}", "not UTF-8"},
		{"too long", `{"Id":"` + strings.Repeat("a", MaxBytes) + `","Statement":[]}`, "more than 20480 bytes"},
	} {
		_, err := Parse([]byte(tc.doc), "box")
		if err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s: got %v, want %q", tc.name, err, tc.want)
		}
		if _, ok := errors.AsType[*Error](err); !ok {
			t.Errorf("%s: %T", tc.name, err)
		}
	}

	// A policy of exactly MaxBytes is still accepted.
	const begin, end = `{"Id":"`, `","Statement":{"Effect":"Allow",` + rest + `}}`
	longest := begin + strings.Repeat("a", MaxBytes-len(begin+end)) + end
	if _, err := Parse([]byte(longest), "box"); err != nil || len(longest) != MaxBytes {
		t.Errorf("%d bytes: %v", len(longest), err)
	}
}

// TestParse checks that unusual but valid policies are accepted.
func TestParse(t *testing.T) {
	t.Parallel()
	const rest = `"Action":"s3:GetObject","Resource":"arn:aws:s3:::box/*"}`
	// by returns an Allow for the principal with the given ARN.
	by := func(arn string) string { return `{"Effect":"Allow","Principal":{"AWS":"` + arn + `"},` + rest }
	const allow = `"Effect":"Allow","Principal":"*",`
	const both = `"Action":["s3:ListBucket","s3:GetObject"],"Resource":`
	deny := func(what string) string { return `{"Effect":"Deny","Principal":"*",` + what + `}` }
	for name, statement := range map[string]string{
		"actions on both": deny(both + `["arn:aws:s3:::box","arn:aws:s3:::box/*"]`),
		"on both, turned": deny(both + `["arn:aws:s3:::box/*","arn:aws:s3:::box"]`),
		"not the action":  deny(`"NotAction":"s3:GetObject","Resource":"arn:aws:s3:::box"`),
		"not there":       deny(`"Action":"s3:ListBucket","NotResource":"arn:aws:s3:::box/*"`),
		// In a policy without "Version":"2012-10-17", ${...} is plain text and not a variable.
		"a text like a variable": `{` + allow + `"Condition":{"StringEquals":{"s3:prefix":"${aws:nobody}"}},
			"Action":"s3:GetObject","Resource":"arn:aws:s3:::box/${aws:nobody}"}`,
		"a question mark":         `{` + allow + `"Action":"s3:GetObject","Resource":"arn:aws:s3:::b?x/a"}`,
		"a star for a slash":      `{` + allow + `"Action":"s3:GetObject","Resource":"arn:aws:s3:::box*a"}`,
		"a star for the end only": `{` + allow + `"Action":"s3:GetObject","Resource":"arn:aws:s3:::b*/a"}`,
		"two without a Sid":       `{"Sid":"",` + allow + rest + `,{"Sid":"",` + allow + rest,
		"a foreign account":       by("arn:aws:iam::" + strings.Repeat("a", 64) + ":root"),
		"a member":                by("arn:aws:iam::" + bob + ":user/" + alice),
		"a role of a member":      by("arn:aws:iam::" + bob + ":role/" + alice),
		"region and account":      `{` + allow + `"Action":"s3:GetObject","Resource":"arn:aws:s3:*:*:box/*"}`,
		"a number of 32 digits": `{` + allow + `"Condition":{"NumericEquals":{"s3:max-keys":"` +
			strings.Repeat("1", 32) + `"}},` + rest,
	} {
		if _, err := Parse([]byte(`{"Statement":[`+statement+`]}`), "box"); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	for _, version := range []string{"2008-10-17", "2012-10-17"} {
		mustParse(t, `{"Version":"`+version+`","Statement":`+by(bob)+`}`)
	}
	// The value of a variable is not known at parse time, so any action may apply to this resource.
	mustParse(t, `{"Version":"2012-10-17","Statement":`+deny(both+`"arn:aws:s3:::box${aws:userid}*"`)+`}`)
	// An ARN with the id of an IAM user or role means that user or role, and not the account.
	for _, kind := range []string{"user", "role"} {
		p := mustParse(t, `{"Statement":`+by("arn:aws:iam::"+bob+":"+kind+"/"+alice)+`}`)
		if got := p.Principals(); !slices.Equal(got, []string{alice}) {
			t.Errorf("%s: %v", kind, got)
		}
	}

	// Principals lists each user once.
	p := mustParse(t, `{"Statement":[`+by(bob)+`,`+by(bob)+`,`+by(alice)+`]}`)
	if got := p.Principals(); !slices.Equal(got, []string{bob, alice}) {
		t.Errorf("with duplicates: %v", got)
	}
}

// TestPublic checks which statements make a policy public: an Allow for everybody does, unless a
// condition limits it to fixed callers.
func TestPublic(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		effect, principal, condition string
		want                         bool
	}{
		{"Allow", `"*"`, ``, true},
		{"Allow", `{"AWS":["` + bob + `","*"]}`, ``, true},
		{"Allow", `{"AWS":"` + bob + `"}`, ``, false},
		// A network counts as fixed callers only if its prefix has at least 8 bits in IPv4, or 32
		// bits in IPv6.
		{"Deny", `"*"`, ``, false},
		{"Allow", `"*"`, `"IpAddress":{"aws:SourceIp":"10.0.0.0/32"}`, false},
		{"Allow", `"*"`, `"IpAddress":{"aws:SourceIp":["10.0.0.0/32","0.0.0.0/0"]}`, true},
		{"Allow", `"*"`, `"IpAddress":{"aws:SourceIp":"2001::/16"}`, true},
		{"Allow", `"*"`, `"IpAddress":{"aws:SourceIp":"10.0.0.0/8"}`, false},
		{"Allow", `"*"`, `"IpAddress":{"aws:SourceIp":"10.0.0.0/7"}`, true},
		{"Allow", `"*"`, `"IpAddress":{"aws:SourceIp":"2001:db8::/32"}`, false},
		{"Allow", `"*"`, `"IpAddress":{"aws:SourceIp":"2001:db8::/31"}`, true},
		{"Allow", `"*"`, `"NotIpAddress":{"aws:SourceIp":"10.0.0.0/32"}`, true},
		{"Allow", `"*"`, `"IpAddressIfExists":{"aws:SourceIp":"10.0.0.0/32"}`, true},
		{"Allow", `"*"`, `"StringEquals":{"aws:userid":"` + bob + `"}`, false},
		{"Allow", `"*"`, `"StringLike":{"aws:userid":"*"}`, true},
		{"Allow", `"*"`, `"StringEquals":{"aws:userid":""}`, true},
		{"Allow", `"*"`, `"ForAllValues:StringEquals":{"aws:userid":"` + bob + `"}`, true},
		{"Allow", `"*"`, `"StringLike":{"aws:SourceIp":"10.0.0.1"}`, true},
		{"Allow", `"*"`, `"ArnEquals":{"aws:PrincipalArn":"arn:aws:iam::` + bob + `:root"}`, false},
		{"Allow", `"*"`, `"ArnLike":{"aws:PrincipalArn":"arn:aws:iam::*:root"}`, true},
		{"Allow", `{"Service":"logging.s3.amazonaws.com"}`, ``, false},
		{"Allow", `"*"`, `"StringEquals":{"aws:SourceAccount":"` + bob + `"}`, false},
		{"Allow", `"*"`, `"ArnLike":{"aws:SourceArn":"arn:aws:s3:::box"}`, false},
		{"Allow", `"*"`, `"ArnLike":{"aws:SourceArn":"arn:aws:s3:::*"}`, true},
		{"Allow", `"*"`, `"StringEquals":{"s3:prefix":"a"}`, true},
		{"Allow", `"*"`, `"Null":{"aws:userid":false}`, true},
		{"Allow", `"*"`, `"Null":{"aws:SourceIp":false}`, true},
		{"Allow", `"*"`, `"Null":{"aws:PrincipalArn":false}`, true},
		{"Allow", `"*"`, `"StringEquals":{"aws:PrincipalArn":"arn:aws:iam::` + bob + `:root"}`, false},
		{"Allow", `"*"`, `"StringEquals":{"aws:userid":"anonymous"}`, true},
		{"Allow", `"*"`, `"StringEqualsIgnoreCase":{"aws:PrincipalAccount":["` + bob + `","Anonymous"]}`, true},
		{"Allow", `"*"`, `"StringEquals":{"aws:PrincipalAccount":"` + bob + `"}`, false},
		{"Allow", `"*"`, `"StringEquals":{"aws:PrincipalOrgID":"o-abc"}`, false},
		{"Allow", `"*"`, `"StringNotEquals":{"aws:PrincipalOrgID":"o-abc"}`, true},
		{"Allow", `"*"`, `"StringEqualsIfExists":{"aws:SourceVpce":"vpce-1"}`, true},
		{"Allow", `"*"`, `"StringEquals":{"aws:SourceVpce":"vpce-1"}`, false},
		{"Allow", `"*"`, `"StringLike":{"aws:SourceVpc":"vpc-*"}`, true},
		{"Allow", `"*"`, `"ForAnyValue:StringLike":{"aws:PrincipalOrgPaths":"o-abc/r-1/*"}`, false},
		{"Allow", `"*"`, `"ForAnyValue:StringLike":{"aws:PrincipalOrgPaths":"o-*/r-1/"}`, true},
		{"Allow", `"*"`, `"ForAllValues:StringLike":{"aws:PrincipalOrgPaths":"o-abc/r-1/*"}`, true},
		{"Allow", `"*"`, `"ArnLike":{"s3:DataAccessPointArn":"arn:aws:s3:eu:1:accesspoint/*"}`, false},
		{"Allow", `"*"`, `"StringLike":{"s3:DataAccessPointArn":"arn:aws:s3:eu:*:accesspoint/a"}`, true},
		{"Allow", `"*"`, `"Null":{"aws:MultiFactorAuthAge":false}`, true},
	} {
		p := mustParse(t, fmt.Sprintf(`{"Statement":
			{"Effect":%q,"Principal":%s,"Action":"*","Resource":"*","Condition":{%s}}}`, tc.effect, tc.principal, tc.condition))
		if got := p.Public(); got != tc.want {
			t.Errorf("%s %s %s: got %v", tc.effect, tc.principal, tc.condition, got)
		}
	}

	// A Deny for everybody but bob is not public, and bob counts as one of its principals.
	p := mustParse(t, `{"Statement":{"Effect":"Deny","NotPrincipal":{"AWS":"`+bob+`"},"Action":"*","Resource":"*"}}`)
	if p.Public() || !slices.Equal(p.Principals(), []string{bob}) {
		t.Errorf("all but bob: %v, %v", p.Public(), p.Principals())
	}
}

// TestForeignPrincipals checks that principals of another system, such as Amazon, match no user. So
// a Deny with such a NotPrincipal applies to everybody.
func TestForeignPrincipals(t *testing.T) {
	t.Parallel()
	for _, who := range []string{"arn:aws:iam::123456789012:root", "arn:aws:iam::s3tenant1:root",
		"arn:aws:iam::123456789012:user/" + bob, "arn:aws:iam::123456789012:user/eve",
		"arn:aws:iam::123456789012:role/x/y"} {
		const end = `"},"Action":"*","Resource":"*"}}`
		allow := mustParse(t, `{"Statement":{"Effect":"Allow","Principal":{"AWS":"`+who+end)
		deny := mustParse(t, `{"Statement":{"Effect":"Deny","NotPrincipal":{"AWS":"`+who+end)
		for _, user := range []string{"", alice, bob} {
			r := &Request{User: user, Action: "s3:GetObject", Resource: "box/a"}
			if got := allow.Decide(r); got != None {
				t.Errorf("%s is allowed, %q gets %s", who, user, got)
			}
			if got := deny.Decide(r); got != Deny {
				t.Errorf("all but %s are denied, %q gets %s", who, user, got)
			}
		}
		if allow.Public() || len(allow.Principals()) > 0 {
			t.Errorf("%s: public %v, principals %v", who, allow.Public(), allow.Principals())
		}
	}
}

// TestServices checks that a Service principal matches only the requests of that service, and that
// the principal "*" includes services.
func TestServices(t *testing.T) {
	t.Parallel()
	const logs, trail = "logging.s3.amazonaws.com", "cloudtrail.amazonaws.com"
	const rest = `,"Action":"s3:PutObject","Resource":"arn:aws:s3:::box/logs/*"`
	allow := mustParse(t, `{"Statement":{"Effect":"Allow","Principal":{"Service":"`+logs+`","AWS":"`+bob+`"}`+rest+
		`,"Condition":{"ArnLike":{"aws:SourceArn":"arn:aws:s3:::source"}}}}`)
	deny := mustParse(t, `{"Statement":{"Effect":"Deny","NotPrincipal":{"Service":["`+logs+`"]}`+rest+`}}`)
	everybody := mustParse(t, `{"Statement":{"Effect":"Allow","Principal":"*"`+rest+`}}`)
	if got := allow.Principals(); !slices.Equal(got, []string{bob}) {
		t.Errorf("users: %v", got)
	}
	for _, tc := range []struct {
		who, source               string
		allow, deny, forEverybody Decision // the expected decisions of the three policies
	}{
		{logs, "arn:aws:s3:::source", Allow, None, Allow}, {logs, "arn:aws:s3:::other", None, None, Allow},
		{trail, "arn:aws:s3:::source", None, Deny, Allow}, {"", "arn:aws:s3:::source", None, Deny, Allow},
		{alice, "arn:aws:s3:::source", None, Deny, Allow},
	} {
		r := &Request{User: tc.who, Action: "s3:PutObject", Resource: "box/logs/a",
			Condition: facts{"aws:sourcearn": tc.source}.values}
		got := [...]Decision{decide(t, allow, r), decide(t, deny, r), decide(t, everybody, r)}
		if got != [...]Decision{tc.allow, tc.deny, tc.forEverybody} {
			t.Errorf("%q from %s: %v", tc.who, tc.source, got)
		}
	}
}

// TestAllowOfNothing checks that an Allow whose action applies to none of its resources is
// accepted, and allows nothing.
func TestAllowOfNothing(t *testing.T) {
	t.Parallel()
	p := mustParse(t, `{"Statement":
		{"Effect":"Allow","Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::box"}}`)
	if got := decide(t, p, &Request{User: bob, Action: "s3:PutObject", Resource: "box/a"}); got != None {
		t.Errorf("got %s", got)
	}
}

// TestWildcardsAreBounded matches patterns that would make a naive matcher backtrack a lot, and
// checks the limit maxQuestionMarks. Without that limit, a policy with 9,900 question marks would
// cost seconds of CPU for each request with a long User-Agent.
func TestWildcardsAreBounded(t *testing.T) {
	t.Parallel()
	const withVariables, noVariables = true, false

	// None of these patterns matches, because each ends with "b". The test only has to finish.
	long := strings.Repeat("a", 30_000)
	for _, pattern := range []string{strings.Repeat("*a", 5000) + "b", "*" + strings.Repeat("a", 10_000) + "b",
		"*" + strings.Repeat("?a", 32) + "b", strings.Repeat("*?", 64) + "b"} {
		p := compile(pattern, noVariables)
		if p.match(long, nil) {
			t.Errorf("%.20q matches", pattern)
		}
	}
	p := compile("*"+strings.Repeat("${aws:useragent}", 1000)+"b", withVariables)
	for _, agent := range []string{"a", long} {
		if p.match(long, &Request{Condition: func(string) []string { return []string{agent} }}) {
			t.Error("a pattern of many variables matches")
		}
	}

	// A policy may have maxQuestionMarks, but not one more, even if they are escaped in JSON.
	doc := func(marks string) string {
		return `{"Statement":[
			{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::box/*",
				"Condition":{"StringLike":{"aws:UserAgent":"*` + marks + `b"}}}]}`
	}
	if _, err := Parse([]byte(doc(strings.Repeat("?", maxQuestionMarks))), "box"); err != nil {
		t.Error(err)
	}
	for _, mark := range []string{"?", `\u003f`} {
		marks := strings.Repeat(mark, maxQuestionMarks+1)
		if _, err := Parse([]byte(doc(marks)), "box"); err == nil || !strings.Contains(err.Error(), "question marks") {
			t.Errorf("%d question marks: %v", maxQuestionMarks+1, err)
		}
	}
}

// TestLongTextIsReadOnce matches 32 MiB of text with patterns half as long. A matcher that tries
// the pattern at each position needs an hour. A matcher that reads the text once stays far below
// the timeout, even on a busy machine.
func TestLongTextIsReadOnce(t *testing.T) {
	t.Parallel()
	const variables = false
	half := strings.Repeat("a", 16<<20)
	for _, pattern := range []string{"*" + half, "*" + half + "b", "*b" + half + "*"} {
		done := make(chan bool, 1)
		go func() { done <- compile(pattern, variables).match(half+half+"c", nil) }()
		select {
		case matched := <-done:
			if matched {
				t.Errorf("%.10q... matches", pattern)
			}
		case <-time.After(time.Minute):
			t.Fatalf("%.10q... is still being tried after a minute", pattern)
		}
	}
}

// TestVariablesAreBounded checks that the memory for a pattern grows linearly with the number of
// its variables, not quadratically. The test does not run in parallel, because it reads the
// allocations of the whole process.
func TestVariablesAreBounded(t *testing.T) {
	const withVariables = true
	r := &Request{Condition: func(string) []string { return []string{"0123456789ab"} }}
	// allocated returns the bytes that ten matches allocate for a pattern with that many variables.
	allocated := func(variables int) uint64 {
		p := compile("*"+strings.Repeat("${aws:useragent}", variables), withVariables)
		value := strings.Repeat("0123456789ab", variables+1)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for range 10 {
			if !p.match(value, r) {
				t.Fatalf("%d variables do not match", variables)
			}
		}
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	few := allocated(300)
	many := allocated(1200)
	// Four times the variables take 4 times the memory if it grows linearly, and 16 times if it
	// grows quadratically.
	if many > 8*few {
		t.Errorf("300 variables take %d bytes, and four times as many take %d", few, many)
	}

	// The expansion stops as soon as the pattern is longer than the value.
	p := compile(strings.Repeat("${aws:useragent}", 1200), withVariables)
	asked := 0
	r.Condition = func(string) []string {
		asked++
		return []string{strings.Repeat("a", 30_000)}
	}
	if p.match("a", r) || asked != 1 {
		t.Errorf("%d variables were looked up to compare with one letter", asked)
	}
}

// TestNarrow checks that a narrowed policy still decides by the keys of each object, but does not
// evaluate again the conditions that are the same for all objects of the request.
func TestNarrow(t *testing.T) {
	t.Parallel()
	p := mustParse(t, `{"Version":"2012-10-17","Statement":[
		{"Effect":"Allow","Principal":"*","Action":"s3:*","Resource":"*","Condition":{"StringLike":{"aws:UserAgent":"good*"}}},
		{"Effect":"Deny","Principal":"*","Action":"s3:*","Resource":"*","Condition":{"StringLike":{"aws:UserAgent":"bad*"}}},
		{"Effect":"Deny","Principal":"*","Action":"s3:*","Resource":"*","Condition":{"StringEquals":{"aws:Referer":"here","s3:versionid":"1"}}},
		{"Effect":"Deny","Principal":"*","Action":"s3:*","Resource":"*","Condition":{"StringEquals":{"aws:Referer":"${s3:ExistingObjectTag/from}"}}},
		{"Effect":"Deny","Principal":"*","Action":"s3:*","Resource":"*","Condition":{"ArnLike":{"aws:PrincipalArn":"arn:aws:iam::${s3:versionid}:*"}}},
		{"Effect":"Deny","Principal":{"AWS":"`+bob+`"},"Action":"s3:*","Resource":"*"}]}`)
	common := facts{"aws:useragent": "good one", "aws:referer": "here", "aws:principalarn": "arn:aws:iam::3:root"}
	narrow := p.Narrow(&Request{User: alice, Condition: common.values})
	for _, tc := range []struct {
		object facts
		want   Decision
	}{
		{facts{}, Allow},
		{facts{"s3:versionid": "1"}, Deny},
		{facts{"s3:versionid": "2"}, Allow},
		// The version 3 makes the ARN in the fifth statement match the caller's ARN.
		{facts{"s3:versionid": "3"}, Deny},
		{facts{"s3:existingobjecttag/from": "here"}, Deny},
		{facts{"s3:existingobjecttag/from": "there"}, Allow},
	} {
		r := &Request{User: alice, Action: "s3:DeleteObject", Resource: "box/a", Condition: func(key string) []string {
			if key == "aws:useragent" {
				t.Error("the agent is asked for again")
			}
			return append(tc.object.values(key), common.values(key)...)
		}}
		if got := narrow.Decide(r); got != tc.want {
			t.Errorf("%v: got %s, want %s", tc.object, got, tc.want)
		}
	}
}

// matchesNaively is a reference for Like on ASCII text. It tries all possibilities.
func matchesNaively(pattern, s string) bool {
	switch {
	case pattern == "":
		return s == ""
	case pattern[0] == '*':
		if matchesNaively(pattern[1:], s) {
			return true
		}
		return s != "" && matchesNaively(pattern, s[1:])
	case pattern[0] == '?':
		return s != "" && matchesNaively(pattern[1:], s[1:])
	}
	return s != "" && s[0] == pattern[0] && matchesNaively(pattern[1:], s[1:])
}

// TestWildcards compares the matcher with matchesNaively on random patterns and texts.
func TestWildcards(t *testing.T) {
	t.Parallel()
	seed := testseed.New(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	// word returns a random text of fewer than n of the given letters.
	word := func(letters string, n int) string {
		b := make([]byte, rng.IntN(n))
		for i := range b {
			b[i] = letters[rng.IntN(len(letters))]
		}
		return string(b)
	}
	matched := 0
	for range 20_000 {
		pattern := word("ab*?", 9)
		s := word("ab", 12)
		const variables = false
		p := compile(pattern, variables)
		want := matchesNaively(pattern, s)
		if got := Like(pattern, s); got != want {
			t.Fatalf("seed %d: %q matches %q: %v", seed, pattern, s, got)
		}
		if want {
			matched++
		}
		// If the pattern matches s with some text appended, matchPrefix must accept s.
		matchesLonger := false
		for _, more := range []string{"", "a", "b", "ab", "ba", "aab", "abb", "bba", "baa", "aaaaaaaa", "bbbbbbbb"} {
			matchesLonger = matchesLonger || matchesNaively(pattern, s+more)
		}
		if matchesLonger && !p.matchPrefix(s) {
			t.Fatalf("seed %d: %q cannot begin with %q", seed, pattern, s)
		}
	}
	// The comparison would prove little if almost no pair matched.
	if matched < 1000 {
		t.Errorf("only %d of the pairs match", matched)
	}
}

// FuzzParse checks that any document gives either an error with a position, or a policy whose
// decision is repeatable and does not depend on space around the document.
func FuzzParse(f *testing.F) {
	f.Add(`{"Version":"2012-10-17","Statement":[
		{"Sid":"1","Effect":"Allow","Principal":{"AWS":["*"]},"Action":["s3:*"],"Resource":["arn:aws:s3:::box/${aws:userid,'x'}/*"],
			"Condition":{"StringLike":{"s3:prefix":"${aws:username}*"},"Null":{"s3:prefix":true}}}]}`, "box/a")
	f.Add(`{"Statement":
		{"Effect":"Deny","NotPrincipal":{"CanonicalUser":"0000000000000b0b"},"NotAction":"s3:Get*","NotResource":"arn:aws:s3:::b*/?",
			"Condition":{"ForAnyValue:IpAddressIfExists":{"aws:SourceIp":["10.0.0.0/8"]}}}}`, "box")
	f.Add(`{"Statement":[
		{"Effect":"Allow","Principal":"*","Action":"*","Resource":"*",
			"Condition":{"ArnLike":{"aws:PrincipalArn":"arn:aws:iam::${aws:userid}:*"},"DateLessThan":{"aws:CurrentTime":"2026"},"NumericEquals":{"s3:max-keys":1.5}}}]}`, "*")
	f.Fuzz(func(t *testing.T, doc, value string) {
		p, err := Parse([]byte(doc), "box")
		if err != nil {
			e, ok := errors.AsType[*Error](err)
			if !ok || e.Line < 1 || e.Column < 1 {
				t.Fatalf("%T %v", err, err)
			}
			return
		}
		_ = p.Public() // must not panic
		r := &Request{User: alice, Action: "s3:GetObject", Resource: "box/" + value,
			Condition: func(string) []string { return []string{value} }}
		first := decide(t, p, r)
		if again := p.Decide(r); again != first {
			t.Fatalf("%s, then %s", first, again)
		}

		// Space around the document must change nothing, unless it makes the document too long.
		padded := " " + doc + "\n"
		again, err := Parse([]byte(padded), "box")
		if err != nil {
			if len(padded) <= MaxBytes {
				t.Fatalf("with space around it: %v", err)
			}
			return
		}
		if got := again.Decide(r); got != first {
			t.Fatalf("%s, but %s with space around it", first, got)
		}
	})
}
