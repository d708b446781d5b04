package miniopolicy

import (
	"strings"
	"testing"

	"ostor/gateway/policy"
)

// allows reports whether a policy allows a request. The request is written as "ACTION RESOURCE
// KEY=VALUE...", where ACTION lacks the prefix "s3:". As in the gateway, the policy sees only those
// condition keys that the action can have, unless the policy names the key with the prefix
// policy.Unlisted.
func allows(t *testing.T, doc []byte, request string) bool {
	t.Helper()
	p, err := policy.ParseCustomer(doc)
	if err != nil {
		t.Fatalf("%s: %v", doc, err)
	}
	words := strings.Fields(request)
	values := map[string][]string{"aws:username": {"alice"}}
	for _, pair := range words[2:] {
		key, value, _ := strings.Cut(pair, "=")
		values[key] = append(values[key], value)
	}
	r := policy.Request{Action: "s3:" + words[0], Resource: words[1]}
	r.Condition = func(key string) []string {
		if key, unlisted := strings.CutPrefix(key, policy.Unlisted); unlisted || policy.ActionHasKey(r.Action, key) {
			return values[key]
		}
		return nil
	}
	return p.Decide(&r) == policy.Allow
}

// checkRequests checks a policy against a list of requests, separated by commas. It must allow each
// request, except for those that begin with "!".
func checkRequests(t *testing.T, doc []byte, requests string) {
	t.Helper()
	for r := range strings.SplitSeq(requests, ", ") {
		if r, refused := strings.CutPrefix(r, "!"); allows(t, doc, r) == refused {
			t.Errorf("%s: allowed is %v in %s", r, refused, doc)
		}
	}
}

// when returns a statement about all buckets with one action and a condition.
func when(effect, action, condition string) string {
	return `{"Effect":"` + effect + `","Action":["` + action + `"],"Resource":["arn:aws:s3:::*"],"Condition":{` +
		condition + `}}`
}

// TestCorrect checks what the corrected policies allow, for originals that 0.3.0 has accepted. If a
// row's refusal is empty, Translate must give the same policy as Correct. Otherwise it must refuse
// the original with that text.
func TestCorrect(t *testing.T) {
	t.Parallel()
	const grants, sseC = " " + policy.GrantsKey + "=true", "s3:x-amz-server-side-encryption-customer-algorithm"
	denying := func(action, condition string) string { return full + "," + when(deny, action, condition) }
	for _, tc := range []struct{ statements, refusal, requests string }{
		// The statement "full" allows all of S3. A request that begins with "!" must be refused,
		// and any other must be allowed.
		{full, "", "PutBucketAcl b, GetObjectAcl b/k, !PutBucketAcl b" + grants + ", !PutObjectAcl b/k" + grants +
			", !PutBucketWebsite b, !PutReplicationConfiguration b, !TagResource b, PutBucketCORS b"},
		{denying("s3:PutBucketPolicy", ""), "", "!PutBucketAcl b, !PutObjectVersionAcl b/k, GetObjectAcl b/k"},
		{denying("s3:DeleteBucketCors", ""), "", "!PutBucketCORS b, GetBucketCORS b"},
		{when(allow, "s3:*Object*", ""), "", "PutObject b/k, !PutObjectAcl b/k, !GetObjectTorrent b/k"},
		{when(allow, "s3:PutObjectAcl", ""), "", "PutObjectAcl b/k" + grants},
		{when(allow, replicate, ""), "", "!PutReplicationConfiguration b"},
		{full + `,{"Effect":"Allow","Action":"admin:SetBucketTarget"}`, "", "PutReplicationConfiguration b"},

		{denying("s3:*", `"StringLike":{"s3:prefix":"x*"}`), "",
			"!ListBucketMultipartUploads b s3:prefix=x, ListBucketMultipartUploads b s3:prefix=y"},
		{denying("s3:*", `"Null":{"`+sseC+`":false}`), "", "GetObject b/k, !GetObject b/k " + sseC + "=AES256"},
		{denying("s3:BypassGovernanceRetention", `"StringEquals":{"s3:object-lock-mode":"GOVERNANCE"}`), "",
			"!BypassGovernanceRetention b/k s3:object-lock-mode=GOVERNANCE, BypassGovernanceRetention b/k"},
		{denying("s3:*", `"StringNotEquals":{"s3:versionid":""}`), "",
			"DeleteObject b/k, !DeleteObjectVersion b/k s3:versionid=1, !PutObjectRetention b/k s3:versionid=1"},
		{denying("s3:*", `"StringEquals":{"s3:ExistingObjectTag/a":"b"}`), "",
			"PutObject b/k, !PutObject b/k s3:requestobjecttag/a=b"},
		{denying("s3:*", `"StringEquals":{"aws:Referer":""}`), "", "!GetObject b/k, GetObject b/k aws:referer=x"},
		{denying("s3:PutObject", `"ForAnyValue:StringNotEquals":{"s3:RequestObjectTagKeys":"a"}`), "",
			"!PutObject b/k, PutObject b/k s3:requestobjecttagkeys=a"},
		{when(allow, "s3:ListBucket", `"NumericNotEquals":{"s3:max-keys":5}`), "",
			"!ListBucket b, ListBucket b s3:max-keys=6"},
		{when(allow, "s3:ListBucket", `"StringLike":{"s3:prefix":"${aws:userid}/*"}`), "",
			"ListBucket b s3:prefix=alice/"},

		// ostor cannot enforce the conditions and variables of the following rows.
		{denying("s3:DeleteObject", `"StringEquals":{"s3:ExistingObjectTag/a":"b"}`), "s3:ExistingObjectTag/a",
			"!DeleteObject b/k, GetObject b/k"},
		{when(allow, "s3:PutBucketPolicy", `"StringNotLike":{"s3:prefix":"a"}`), "s3:prefix", "!PutBucketPolicy b"},
		{denying("s3:PutObject", `"StringEquals":{"aws:principaltype":"AssumedRole"}`), "aws:principaltype",
			"!PutObject b/k, GetObject b/k"},
		{denying("s3:PutObject", `"Null":{"aws:Referer":false}`), "aws:Referer", "!PutObject b/k"},
		{when(allow, "s3:*", `"StringNotEquals":{"svc:Other":"a"}`), "svc:Other", "!GetObject b/k"},
		{denying("admin:CreateUser", `"NumericLessThan":{"sts:DurationSeconds":5}`), "sts:Duration", "GetObject b/k"},
		{denying("admin:*", `"StringEquals":{"s3:authType":"POST"}`), "s3:authType", "GetObject b/k"},
		{`{"Effect":"Allow","Action":"s3:*","Resource":"arn:aws:s3:::b/${aws:Referer}"}`, "${aws:Referer}",
			"!GetObject b/k aws:referer=k"},
		{full + `,{"Effect":"Deny","Action":"s3:*","Resource":"arn:aws:s3:::b/${aws:UserAgent}"}`, "${aws:UserAgent}",
			"!GetObject b/k, GetObject c/k"},
	} {
		source := documentOf(tc.statements)
		// The stored text stands for an outdated translation, which allows everything.
		corrected := Correct(documentOf(full), source)
		checkRequests(t, corrected, tc.requests)
		text, err := Translate(source)
		if tc.refusal == "" {
			if string(text) != string(corrected) {
				t.Errorf("%s: Translate gives %s, %v", source, text, err)
			}
		} else if err == nil || !strings.Contains(err.Error(), tc.refusal) {
			t.Errorf("%s: Translate gives %s, %v", source, text, err)
		}
	}
}

// TestCorrectFailsClosed checks that the corrected policy denies a request if its original is no
// JSON, or if the translation is too long.
func TestCorrectFailsClosed(t *testing.T) {
	t.Parallel()
	long := strings.Repeat(`{"Effect":"Allow","NotAction":"s3:GetObject","Resource":"*"},`, 50)
	for _, source := range []string{"[", string(documentOf(long + full))} {
		checkRequests(t, Correct(documentOf(full), []byte(source)), "!PutObject b/k")
	}
}

// TestCorrectImport checks that a policy from an import no longer lets its user make an object
// public, and that a policy which somebody has written by hand stays as it is.
func TestCorrectImport(t *testing.T) {
	t.Parallel()
	const public = "PutObjectAcl b/k " + policy.GrantsKey + "=true"
	allowing := func(actions string) string {
		return `{"Effect":"Allow","Action":["s3:` + strings.ReplaceAll(actions, " ", `","s3:`) +
			`"],"Resource":["arn:aws:s3:::*"]}`
	}
	for statements, requests := range map[string]string{
		full: "PutObject b/k, !" + public,
		allowing("PutObject PutObjectAcl PutObjectLegalHold PutObjectRetention PutObjectTagging PutObjectVersionAcl " +
			"PutObjectVersionTagging"): "PutObject b/k, !" + public,
		allowing("PutReplicationConfiguration"):                          "!PutReplicationConfiguration b",
		full + "," + when(deny, "s3:*", `"Null":{"svc:Other":["true"]}`): "!GetObject b/k",

		// No import writes the following forms, so they are not corrected.
		allowing("PutObject PutObjectAcl"):                      public,
		`{"Effect":"Allow","Action":"s3:*","Resource":"*"}`:     public,
		`{"Effect":"Allow","Action":["s3:*"],"Resource":["*"]}`: public,
	} {
		checkRequests(t, CorrectImport(documentOf(statements)), requests)
	}
}

// TestConvertBucket checks three bucket policies: a plain one stays as it is, an Allow for a user
// is dropped, and wildcards and a Deny mean for anonymous requests what they do at MinIO.
func TestConvertBucket(t *testing.T) {
	t.Parallel()
	of := func(principal, effect, action string) string {
		return `{"Effect":"` + effect + `","Principal":{"AWS":["` + principal + `"]},"Action":["` + action +
			`"],"Resource":["arn:aws:s3:::b/*"]}`
	}
	plain := documentOf(of("*", allow, getObject))
	if got, notes := ConvertBucket(plain, "b"); string(got) != string(plain) || notes != nil {
		t.Errorf("a plain policy becomes %s, %v", got, notes)
	}
	named := documentOf(of("arn:aws:iam:::user/a", allow, allS3))
	if got, notes := ConvertBucket(named, "b"); got != nil || notes == nil {
		t.Errorf("an Allow for a user becomes %s, %v", got, notes)
	}
	// Allow everything but GetObject. As at MinIO, the Deny must cover GetObjectVersion too, and
	// the wildcard must not allow PutObjectAcl.
	text, _ := ConvertBucket(documentOf(of("*", allow, allS3)+","+of("*", deny, getObject)), "b")
	p, err := policy.Parse(text, "b")
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	// The Deny of s3:GetObject also covers versions. s3:* does not allow s3:PutObjectAcl, an action
	// that MinIO lacks.
	for action, want := range map[string]bool{"s3:PutObject": true, getObjectVersion: false, "s3:PutObjectAcl": false} {
		d := p.Decide(&policy.Request{Action: action, Resource: "b/k", Condition: func(key string) []string {
			return map[string][]string{"aws:principaltype": {"Anonymous"}}[key]
		}})
		if allowed := d == policy.Allow; allowed != want {
			t.Errorf("%s is %v in %s", action, d, text)
		}
	}
}

// TestUnenforced checks that a condition on aws:principaltype is reported as not enforced, unless
// it compares with Anonymous.
func TestUnenforced(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]int{"User": 1, "Anonymous": 0} {
		notes := Unenforced([]byte(`{"Statement":[{"Effect":"Allow","Action":["s3:GetObject"],"Resource":["*"],` +
			`"Condition":{"StringNotEquals":{"aws:principaltype":["` + value + `"]}}}]}`))
		if len(notes) != want {
			t.Errorf("%s: got %q, want %d notes", value, notes, want)
		}
	}
}
