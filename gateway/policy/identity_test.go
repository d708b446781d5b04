package policy

import (
	"strings"
	"sync/atomic"
	"testing"
)

// parseIdentity parses a user's policy with one statement, which is given without its braces.
func parseIdentity(t *testing.T, statement string) *Policy {
	t.Helper()
	p, err := ParseIdentity([]byte(`{"Version":"2012-10-17","Statement":{` + statement + `}}`))
	if err != nil {
		t.Fatalf("%s: %v", statement, err)
	}
	return p
}

// TestIdentity checks that every layer must allow a request, and that no policy may deny it. The
// result is None if only the layer of an IAM user does not allow the request.
func TestIdentity(t *testing.T) {
	t.Parallel()
	policies := map[string]*Policy{
		"all":       parseIdentity(t, `"Effect":"Allow","Action":"s3:*","Resource":"*"`),
		"read":      parseIdentity(t, `"Effect":"Allow","Action":"s3:GetObject","Resource":"*"`),
		"no-delete": parseIdentity(t, `"Effect":"Deny","Action":"s3:DeleteObject","Resource":"*"`),
	}
	const get, put, del = "s3:GetObject", "s3:PutObject", "s3:DeleteObject"
	for _, tc := range []struct {
		// layers has the layers, separated by commas. Each layer lists the names of its policies.
		// The layer of an IAM user begins with the word "member".
		layers string
		action string
		want   Decision
		why    string // the layer and policy that decide, as layer/policy
	}{
		{"all", put, Allow, "all/all"},
		{"read", get, Allow, "read/read"},
		{"read", put, Deny, "read/"},
		{"", get, Deny, "/"},
		{"all no-delete", put, Allow, "all no-delete/all"},
		{"all no-delete", del, Deny, "all no-delete/no-delete"},
		{"no-delete all", del, Deny, "no-delete all/no-delete"},

		{"read, all", get, Allow, "all/all"},
		{"read, all", put, Deny, "read/"},
		{"all, read", put, Deny, "read/"},
		{"no-delete all, all", del, Deny, "no-delete all/no-delete"},

		{"member read", get, Allow, "member read/read"},
		{"member read", put, None, "member read/"},
		{"member no-delete", del, Deny, "member no-delete/no-delete"},
		{"member read, all", put, None, "member read/"},
		{"all, member read", put, None, "member read/"},
		{"member read, read", put, Deny, "read/"},
		{"read, member read", put, Deny, "read/"},
	} {
		// Build the identity that tc.layers describes. Each layer is named after its description.
		var id *Identity
		for names := range strings.SplitSeq(tc.layers, ", ") {
			l := Layer{Of: names}
			for name := range strings.FieldsSeq(names) {
				if name == "member" {
					l.Member = true
					continue
				}
				l.Policies = append(l.Policies, Named{name, policies[name]})
			}
			id = id.With(l)
		}
		r := &Request{User: alice, Action: tc.action, Resource: "box/a"}
		got, reason := id.Decide(r)
		why := ""
		if reason.Layer != nil {
			why = reason.Layer.Of + "/"
		}
		if reason.Policy != nil {
			why += reason.Policy.Name
		}
		if got != tc.want || why != tc.why {
			t.Errorf("%q %s: got %s because of %q, want %s because of %q", tc.layers, tc.action, got, why, tc.want,
				tc.why)
		}
		// Narrow evaluates a part of the policies in advance, which must not change the decision.
		if narrow, _ := id.Narrow(r).Decide(r); narrow != got {
			t.Errorf("%q %s: %s when it is narrowed first", tc.layers, tc.action, narrow)
		}
	}
}

// TestIdentityIsNotChanged checks that With and Narrow return a copy. Requests share an Identity,
// so it must not be modified.
func TestIdentityIsNotChanged(t *testing.T) {
	t.Parallel()
	tags := parseIdentity(t, `"Effect":"Allow","Action":"s3:*","Resource":"*",
		"Condition":{"StringEquals":{"s3:RequestObjectTag/a":"b","aws:Referer":"c"}}`)
	plain := parseIdentity(t, `"Effect":"Allow","Action":"s3:*","Resource":"*"`)
	var nobody *Identity
	if nobody.Narrow(&Request{}) != nil || nobody.NeedsRequestTags() {
		t.Error("a caller without policies gets some")
	}

	// Adding a layer must leave the first identity with one layer, which needs no tags.
	id := nobody.With(Layer{Policies: []Named{{"plain", plain}}})
	more := id.With(Layer{Policies: []Named{{"plain", plain}, {"tags", tags}}})
	if len(id.Layers) != 1 || len(more.Layers) != 2 {
		t.Errorf("%d and %d layers", len(id.Layers), len(more.Layers))
	}
	if id.NeedsRequestTags() || !more.NeedsRequestTags() {
		t.Error("the need of tags is not seen")
	}
	// An empty request fails the condition on aws:Referer, so Narrow drops the statement that needs
	// tags. The original identity must keep that statement.
	if more.Narrow(&Request{}).NeedsRequestTags() || !more.NeedsRequestTags() {
		t.Error("Narrow changes the identity itself, or nothing")
	}
}

// TestParseIdentity checks which statements a user's policy may have, and what the errors say.
func TestParseIdentity(t *testing.T) {
	t.Parallel()
	// want is a part of the error's text, or empty for a valid statement.
	for _, tc := range []struct{ statement, want string }{
		{`"Effect":"Allow","Action":"s3:*","Resource":"*","Principal":"*"`, "remove this field"},
		{`"Effect":"Allow","Action":"s3:*","Resource":"*","NotPrincipal":"*"`, "remove this field"},
		{`"Effect":"Allow","Action":"s3:GetObject","Resource":"box/*"`, "neither * nor the ARN"},
		{`"Effect":"Allow","Action":"s3:GetObject","Resource":"arn:aws:s3:::"`, "neither * nor the ARN"},

		// Actions of other services have no effect here, and are accepted. The exception is a Deny
		// of an action that ostor performs without consulting a policy.
		{`"Effect":"Allow","Action":["iam:*","ec2:RunInstances"],"Resource":"*"`, ""},
		{`"Effect":"Deny","Action":"iam:*","Resource":"*"`, ""},
		{`"Effect":"Deny","Action":"sts:*","Resource":"*"`, "cannot deny it"},
		{`"Effect":"Deny","Action":"kms:Decrypt","Resource":"*"`, "cannot deny it"},
		{`"Effect":"Deny","Action":"s4:GetObject","Resource":"*"`, "did you mean s3:GetObject?"},
		{`"Effect":"Deny","Action":"s3:GetObject","Resource":"arn:aws:S3:::box/*"`, "neither * nor the ARN"},
		{`"Effect":"Allow","Action":"s3:*","NotResource":"arn:aws:s4:::box/*"`, "neither * nor the ARN"},
		{`"Effect":"Deny","Action":"s3:GetObject","Resource":"arn:aws:s3:eu:1:box/*"`, "neither * nor the ARN"},
		{`"Effect":"Deny","Action":"s3:*","Resource":"*","Condition":{"Null":{"asw:SourceIp":true}}`, "aws:SourceIp?"},
		{`"Effect":"Deny","Action":"s3:*","Resource":"*","Condition":{"Null":{"3s:prefix":true}}`, "s3:prefix?"},
		{`"Effect":"Deny","Action":"s3:*","Resource":"*","Condition":{"Null":{"jwt:sub":true}}`, "not a condition key"},
		{`"Effect":"Allow","Action":"iam:","Resource":"*"`, "not an action"},
		{`"Effect":"Allow","Action":"iam","Resource":"*"`, "not an action"},
		{`"Effect":"Allow","Action":"s3:Fly","Resource":"*"`, "not an action"},
		{`"Effect":"Allow","Action":"s3:ListAllMyBuckets","Resource":"*"`, ""},

		// An unknown action in an Allow grants nothing, and is accepted. In a Deny or a NotAction
		// it is refused, because its author relies on a protection that it does not give.
		{`"Effect":"Allow","Action":["s3:Fly","s3:GetObject"],"Resource":"*"`, ""},
		{`"Effect":"Allow","Action":"s3:HeadBucket","Resource":"*"`, ""},
		{`"Effect":"Allow","NotAction":["s3:HeadObject","s3:PutObject"],"Resource":"*"`, "not an action"},
		{`"Effect":"Deny","Action":["s3:HeadObject","s3:PutObject"],"Resource":"*"`, "not an action"},

		{`"Effect":"Deny","Action":"s3:ListAllMyBuckets","Resource":"arn:aws:s3:::box"`, ""},
		{`"Effect":"Deny","Action":"s3:PutObject","Resource":"arn:aws:s3:::box"`, "does not apply"},
		{`"Effect":"Deny","Action":"s3:PutObject","Resource":"arn:aws:s3:*:*:box"`, "does not apply"},
		{`"Effect":"Deny","Action":"s3:PutObject","Resource":"arn:aws:s3:::box/a:::b"`, ""},
		{`"Effect":"Deny","Action":"s3:PutObject","Resource":["arn:aws:s3:::box","arn:aws:s3:::box/*"]`, ""},
		{`"Effect":"Deny","Action":"s3:PutObject","Resource":"arn:aws:s3:::box*"`, ""},
		{`"Effect":"Deny","Action":"s3:ListBucket","Resource":"arn:aws:s3:::box/*"`, "does not apply"},
		{`"Effect":"Deny","Action":"s3:ListBucket","Resource":"arn:aws:s3:::box"`, ""},
		{`"Effect":"Deny","Action":"s3:ListBucket","Resource":"*"`, ""},
	} {
		_, err := ParseIdentity([]byte(`{"Statement":{` + tc.statement + `}}`))
		if tc.want == "" {
			if err != nil {
				t.Errorf("%s: %v", tc.statement, err)
			}
			continue
		}
		if err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s: got %v, want %q", tc.statement, err, tc.want)
		}
	}
}

// TestGrantsAndWhich checks that Grants ignores resources and conditions, and that Which names the
// statement that decides.
func TestGrantsAndWhich(t *testing.T) {
	t.Parallel()
	p := mustParse(t, `{"Statement":[
		{"Effect":"Allow","Principal":{"AWS":"`+alice+`"},"Action":"s3:Get*","Resource":"arn:aws:s3:::box/a"},
		{"Sid":"NoDeletes","Effect":"Deny","Principal":"*","Action":"s3:DeleteObject","Resource":"arn:aws:s3:::box/*"}]}`)
	for _, tc := range []struct {
		user, owner, action string
		grants              bool
		which               string // the result of Which for the object box/a
	}{
		{alice, "", "s3:GetObject", true, "statement 1"},
		{bob, alice, "s3:GetObject", true, "statement 1"}, // bob is an IAM user in alice's account
		{bob, "", "s3:GetObject", false, ""},
		{alice, "", "s3:PutObject", false, ""},
		{alice, "", "s3:DeleteObject", false, "statement 2 (NoDeletes)"},
	} {
		if got := p.Grants(tc.user, tc.owner, tc.action); got != tc.grants {
			t.Errorf("%+v: Grants returns %v", tc, got)
		}
		r := &Request{User: tc.user, Owner: tc.owner, Action: tc.action, Resource: "box/a"}
		if got := p.Which(r, p.Decide(r)); got != tc.which {
			t.Errorf("%+v: got %q", tc, got)
		}
	}

	// Which must pass over a matching Allow, and over a Deny that does not match.
	both := mustParse(t, `{"Statement":[
		{"Effect":"Allow","Principal":"*","Action":"s3:*","Resource":"*"},
		{"Effect":"Deny","Principal":"*","Action":"s3:PutObject","Resource":"*"},
		{"Effect":"Deny","Principal":"*","Action":"s3:DeleteObject","Resource":"*"}]}`)
	if got := both.Which(&Request{Action: "s3:DeleteObject", Resource: "box/a"}, Deny); got != "statement 3" {
		t.Errorf("the Deny is in %q", got)
	}

	// The methods must work on a nil policy.
	var none *Policy
	if got := none.Which(&Request{}, None); got != "" || none.Public() || none.NeedsObjectTags() {
		t.Errorf("no policy: %q, public %v", got, none.Public())
	}
}

// TestWork checks that a request counts the cost of its decisions. The count matters because
// somebody can write a policy that takes long to evaluate.
func TestWork(t *testing.T) {
	t.Parallel()
	// document returns a policy with one condition, and many returns a JSON array of 100 equal
	// values.
	document := func(condition string) *Policy {
		return mustParse(t, `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":"*","Action":"s3:GetObject",
			"Resource":"arn:aws:s3:::box/*","Condition":{`+condition+`}}}`)
	}
	many := func(value string) string { return `[` + strings.Repeat(value+",", 99) + value + `]` }
	long := strings.Repeat("a", 10_000)
	for _, tc := range []struct {
		name, condition, agent string
		least, most            int64 // the bounds for the work of one decision
	}{
		{"one key", `"StringEquals":{"aws:UserAgent":"b"}`, "a", 160, 400},
		{"100 texts", `"StringEquals":{"aws:UserAgent":` + many(`"b"`) + `}`, "a", 900, 1500},
		{"100 patterns", `"StringLike":{"aws:UserAgent":` + many(`"b"`) + `}`, "a", 1700, 2500},
		{"100 patterns with a wildcard", `"StringLike":{"aws:UserAgent":` + many(`"b*"`) + `}`, "a", 3300, 5000},
		{"100 patterns and a long text", `"StringLike":{"aws:UserAgent":` + many(`"*b"`) + `}`, long, 1_000_000,
			1_010_000},
		{"question marks", `"StringLike":{"aws:UserAgent":"*?????????b"}`, long, 100_000, 101_000},
		{"100 variables", `"StringLike":{"aws:UserAgent":` + many(`"${aws:UserAgent}b"`) + `}`, "a", 19_000, 23_000},
	} {
		p := document(tc.condition)
		var work atomic.Int64
		r := &Request{Action: "s3:GetObject", Resource: "box/a", Work: &work,
			Condition: facts{"aws:useragent": tc.agent}.values}
		for i := int64(1); i < 3; i++ { // decide twice: the second decision must add the same work
			if got := p.Decide(r); got != None {
				t.Errorf("%s: got %s", tc.name, got)
			}
			if n := work.Load(); n < i*tc.least || n > i*tc.most {
				t.Errorf("%s: %d decisions count as %d", tc.name, i, n)
			}
		}
	}
}

// TestVariableOfTwoTags checks that a Deny matches, and an Allow does not, if a variable stands for
// two tags whose names differ only in case.
func TestVariableOfTwoTags(t *testing.T) {
	t.Parallel()
	// The request has the referer "red". Every other key, including the tag, has two values.
	r := Request{Action: "s3:GetObject", Resource: "box/red", Condition: func(key string) []string {
		if key == "aws:referer" {
			return []string{"red"}
		}
		return []string{"blue", "red"}
	}}
	for statement, want := range map[string]Decision{
		`"Effect":"Deny","Resource":"arn:aws:s3:::box/${s3:ExistingObjectTag/team}"`:     Deny,
		`"Effect":"Allow","NotResource":"arn:aws:s3:::box/${s3:ExistingObjectTag/team}"`: None,
		`"Effect":"Deny","Resource":"*",
			"Condition":{"StringEquals":{"aws:Referer":"${s3:ExistingObjectTag/team}"}}`: Deny,
		`"Effect":"Allow","Resource":"*",
			"Condition":{"StringNotEquals":{"aws:Referer":"${s3:ExistingObjectTag/team}"}}`: None,
	} {
		if got := parseIdentity(t, `"Action":"s3:GetObject",`+statement).Decide(&r); got != want {
			t.Errorf("%s: %s, want %s", statement, got, want)
		}
	}
}

// TestMissingKeys checks the warnings about condition keys that some actions of a statement do not
// have. An empty text means no warning.
func TestMissingKeys(t *testing.T) {
	t.Parallel()
	for statement, want := range map[string]string{
		`"Action":"s3:ListBucket*","Resource":"*","Condition":{"Null":{"s3:prefix":false}}`: "statement 1: " +
			"s3:prefix does not exist for s3:ListBucketMultipartUploads",
		`"Action":"s3:*Object","Resource":"arn:aws:s3:::box/${s3:ExistingObjectTag/a}"`: "statement 1: " +
			"s3:ExistingObjectTag does not exist for s3:DeleteObject, s3:PutObject, 2 other actions",
		`"Action":"s3:GetObject","Resource":"*","Condition":{"Null":{"s3:x-amz-grant-read-acp":true}}`: "statement " +
			"1: s3:x-amz-grant-read-acp does not exist for s3:GetObject",
		`"Action":"s3:*","Resource":"*","Condition":{"Null":{"aws:Referer":true,"s3:authType":true}}`:      "",
		`"Action":"s3:ListBucketMultipartUploads","Resource":"*","Condition":{"Null":{"s3:prefix":false}}`: "",
	} {
		if got := strings.Join(parseIdentity(t, `"Effect":"Allow",`+statement).MissingKeys(), "; "); got != want {
			t.Errorf("%s: %q, want %q", statement, got, want)
		}
	}
}

// BenchmarkUnknownActions parses an Allow with 200 invented actions, followed by one real action.
func BenchmarkUnknownActions(b *testing.B) {
	doc := []byte(`{"Statement":{"Effect":"Allow","Resource":"*","Action":[` + strings.Repeat(`"s3:Fly",`, 200) +
		`"s3:GetObject"]}}`)
	for b.Loop() {
		if _, err := ParseIdentity(doc); err != nil {
			b.Fatal(err)
		}
	}
}
