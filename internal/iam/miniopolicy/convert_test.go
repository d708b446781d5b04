package miniopolicy

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"ostor/gateway/policy"
)

// TestConvert checks that converted policies decide about requests as MinIO does, and that the
// notes say what was left out.
func TestConvert(t *testing.T) {
	t.Parallel()
	const user = "alice"
	for _, tc := range []struct {
		name, doc    string
		allowed, not string // requests as "ACTION RESOURCE", separated by commas
		notes        string
	}{
		{name: "readwrite",
			doc:     `{"Effect":"Allow","Action":["s3:*"],"Resource":["arn:aws:s3:::*"]}`,
			allowed: "s3:GetObject b/k, s3:CreateBucket b, s3:ListAllMyBuckets "},
		{name: "readonly",
			doc: `{"Effect":"Allow","Action":["s3:GetBucketLocation","s3:GetObject"],` +
				`"Resource":["arn:aws:s3:::*"]},{"Effect":"Deny","Action":["admin:CreateUser"]}`,
			allowed: "s3:GetObject b/k, s3:GetObjectVersion b/k, s3:GetBucketLocation b",
			not:     "s3:ListBucket b, s3:PutObject b/k, s3:ListAllMyBuckets "},
		{name: "writeonly",
			doc:     `{"Effect":"Allow","Action":["s3:PutObject"],"Resource":["arn:aws:s3:::*"]}`,
			allowed: "s3:PutObject b/k", not: "s3:GetObject b/k, s3:PutObjectTagging b/k"},
		{name: "consoleAdmin",
			doc: `{"Effect":"Allow","Action":["admin:*"]},{"Effect":"Allow","Action":["kms:*"]},` +
				`{"Effect":"Allow","Action":["s3:*"],"Resource":["arn:aws:s3:::*"]}`,
			allowed: "s3:GetObject b/k", notes: "administration"},
		{name: "diagnostics",
			doc: `{"Effect":"Allow","Action":["admin:ServerTrace","admin:Profiling"],` +
				`"Resource":["arn:aws:s3:::*"]}`, not: "s3:GetObject b/k", notes: "administration"},
		{name: "bucket/* includes the bucket",
			doc:     `{"Effect":"Allow","Action":["s3:*"],"Resource":["arn:aws:s3:::box/*"]}`,
			allowed: "s3:ListBucket box, s3:GetObject box/k, s3:CreateBucket box",
			not:     "s3:ListBucket box2, s3:GetObject box2/k, s3:ListAllMyBuckets "},
		{name: "a wildcard in the middle",
			doc:     `{"Effect":"Allow","Action":["s3:*"],"Resource":["arn:aws:s3:::*-x/*"]}`,
			allowed: "s3:ListBucket a-x, s3:GetObject a-x/k", not: "s3:GetObject other/k-x, s3:ListBucket other"},
		{name: "a bucket with a wildcard",
			doc:     `{"Effect":"Allow","Action":["s3:*"],"Resource":["arn:aws:s3:::*-x"]}`,
			allowed: "s3:GetObject a/k-x", not: "s3:ListBucket a-x"}, // MinIO matches the bucket as "a-x/"
		{name: "a prefix",
			doc:     `{"Effect":"Allow","Action":["s3:*"],"Resource":["arn:aws:s3:::box/home/*"]}`,
			allowed: "s3:GetObject box/home/k", not: "s3:ListBucket box, s3:GetObject box/k"},
		{name: "a home",
			doc: `{"Effect":"Allow","Action":["s3:*"],"Resource":["arn:aws:s3:::box/${aws:userid}/*"]},` +
				`{"Effect":"Allow","Action":"s3:ListBucket","Resource":"arn:aws:s3:::box",` +
				`"Condition":{"StringLike":{"s3:prefix":["${aws:username}/*"]}}}`,
			allowed: "s3:GetObject box/alice/k", not: "s3:GetObject box/bob/k, s3:ListBucket box"},
		{name: "a bucket for each user",
			doc:     `{"Effect":"Allow","Action":["s3:*"],"Resource":["arn:aws:s3:::${aws:username}/*"]}`,
			allowed: "s3:GetObject alice/k, s3:ListBucket alice", not: "s3:GetObject bob/alice"},
		{name: "versions",
			doc: `{"Effect":"Allow","Action":["s3:DeleteObject","s3:GetObjectTagging","s3:ListBucket"],` +
				`"Resource":["arn:aws:s3:::*"]}`,
			allowed: "s3:DeleteObjectVersion b/k, s3:GetObjectVersionTagging b/k, s3:ListBucketVersions b",
			not:     "s3:GetObject b/k"},
		{name: "only versions",
			doc: `{"Effect":"Allow","Action":["s3:DeleteObjectVersion"],"Resource":["arn:aws:s3:::*"]}`,
			not: "s3:DeleteObjectVersion b/k, s3:DeleteObject b/k"},
		{name: "reading versions",
			doc:     `{"Effect":"Allow","Action":["s3:GetObjectVersion"],"Resource":["arn:aws:s3:::*"]}`,
			allowed: "s3:GetObject b/k, s3:GetObjectVersion b/k"},
		{name: "Deny for versions",
			doc:     full + `,{"Effect":"Deny","Action":["s3:GetObjectVersion"],"Resource":["arn:aws:s3:::*"]}`,
			allowed: "s3:PutObject b/k", not: "s3:GetObject b/k, s3:GetObjectVersion b/k"},
		{name: "Deny",
			doc: full + `,{"Effect":"Deny","Action":["s3:GetObject","s3:DeleteBucket"],` +
				`"Resource":["arn:aws:s3:::box/*"]}`,
			allowed: "s3:PutObject box/k, s3:GetObject b/k", not: "s3:GetObjectVersion box/k, s3:DeleteBucket box"},
		{name: "NotAction",
			doc:     `{"Effect":"Allow","NotAction":["s3:DeleteObject","admin:*"],"Resource":["arn:aws:s3:::*"]}`,
			allowed: "s3:PutObject b/k, s3:ListBucket b", not: "s3:DeleteObject b/k, s3:DeleteObjectVersion b/k"},
		{name: "NotResource",
			doc:     `{"Effect":"Allow","Action":["s3:*"],"NotResource":["arn:aws:s3:::box/*"]}`,
			allowed: "s3:PutObject b/k, s3:ListBucket b", not: "s3:GetObject box/k, s3:ListBucket box"},
		{name: "MinIO's own actions",
			doc: `{"Effect":"Allow","Action":["s3:ForceDeleteBucket","s3:PutObject"],` +
				`"Resource":["arn:aws:s3:::*"]}`, allowed: "s3:PutObject b/k", not: "s3:DeleteBucket b",
			notes: "s3:ForceDeleteBucket"},
		{name: "claims",
			doc: `{"Effect":"Allow","Action":["s3:*"],"Resource":["arn:aws:s3:::b/${ldap:username}/*",` +
				`"arn:aws:s3:::c/*"]},` +
				`{"Effect":"Allow","Action":["s3:*"],"Condition":{"StringEquals":{"jwt:sub":"x"}}}`,
			allowed: "s3:GetObject c/k", not: "s3:GetObject b/k, s3:GetObject b/${ldap:username}/k",
			notes: "ldap:username"},
		{name: "Deny without a claim",
			doc: full + `,{"Effect":"Deny","Action":["s3:PutObject"],"Resource":["arn:aws:s3:::*"],` +
				`"Condition":{"StringNotEquals":{"jwt:sub":"x"}}}`,
			allowed: "s3:GetObject b/k", not: "s3:PutObject b/k"},
		{name: "Allow for groups",
			doc: `{"Effect":"Allow","Action":["s3:*"],"Condition":{"ForAnyValue:StringEquals":` +
				`{"aws:groups":["a"]}}}`, not: "s3:GetObject b/k", notes: "aws:groups"},
		{name: "Deny for groups",
			doc: full + `,{"Effect":"Deny","Action":["s3:PutObject"],"Condition":{"StringEquals":` +
				`{"aws:groups":["a"]}}}`, allowed: "s3:GetObject b/k", not: "s3:PutObject b/k", notes: "aws:groups"},
		{name: "Deny with an unknown condition",
			doc: full + `,{"Effect":"Deny","Action":["s3:PutObject"],"Condition":` +
				`{"StringEquals":{"aws:new":"a"}}}`, allowed: "s3:GetObject b/k", not: "s3:PutObject b/k",
			notes: "always denies"},
		{name: "Allow with an unknown condition",
			doc: `{"Effect":"Allow","Action":["s3:*"],"Condition":` +
				`{"StringEquals":{"aws:new":"a"}}}`, not: "s3:GetObject b/k", notes: "allows nothing"},
		{name: "two names",
			doc: `{"Effect":"Allow","Action":["s3:*"],"Condition":{"StringEquals":` +
				`{"aws:userid":["bob","alice"],"aws:username":["bob"]}}}`, not: "s3:GetObject b/k",
			notes: "aws:username"},
		{name: "misspelt Condition",
			doc: `{"Effect":"Allow","Action":["s3:*"],"Condtion":{}}`, not: "s3:GetObject b/k", notes: "Condtion"},
		{name: "no policy",
			doc: `{"Effect":"Allow","Action":{"a":"b"}}`, not: "s3:GetObject b/k", notes: "no policy"},
	} {
		statements, notes := Convert(json.RawMessage(`{"Version":"2012-10-17","Statement":[` + tc.doc + `]}`))
		got := strings.Join(notes, "; ")
		unwantedNotes := tc.notes == "" && got != ""
		if !strings.Contains(got, tc.notes) || unwantedNotes {
			t.Errorf("%s: the notes are %q, want %q", tc.name, got, tc.notes)
		}
		var p *policy.Policy
		if len(statements) > 0 {
			var err error
			p, err = policy.ParseIdentity(Encode(statements))
			if err != nil {
				t.Errorf("%s: %v", tc.name, err)
				continue
			}
		}
		// Ask about each listed request. For those in "not", both Deny and no decision are right.
		for want, list := range map[policy.Decision]string{policy.Allow: tc.allowed, policy.None: tc.not} {
			for item := range strings.SplitSeq(list, ", ") {
				action, resource, ok := strings.Cut(item, " ")
				if !ok {
					continue
				}
				d := p.Decide(&policy.Request{User: "0000000000000001", Action: action, Resource: resource,
					Condition: func(key string) []string { return map[string][]string{"aws:username": {user}}[key] }})
				// A nil policy, for a document of which no statement is left, allows nothing.
				if (d == policy.Allow) != (want == policy.Allow) {
					t.Errorf("%s: %s is %v in %s", tc.name, item, d, Encode(statements))
				}
			}
		}
	}
}

const full = `{"Effect":"Allow","Action":["s3:*"],"Resource":["arn:aws:s3:::*"]}`

// TestConvertIsStable checks that the order in an export, which is random, does not matter.
func TestConvertIsStable(t *testing.T) {
	t.Parallel()
	doc := `{"Statement":[{"Effect":"Allow","Action":[%s],"Resource":["arn:aws:s3:::%s","arn:aws:s3:::%s"]}]}`
	a, _ := Convert(json.RawMessage(fmt.Sprintf(doc, `"s3:GetObject","s3:PutObject"`, "a/*", "b/*")))
	b, _ := Convert(json.RawMessage(fmt.Sprintf(doc, `"s3:PutObject","s3:GetObject"`, "b/*", "a/*")))
	if string(Encode(a)) != string(Encode(b)) {
		t.Errorf("%s\n%s", Encode(a), Encode(b))
	}
}

// FuzzConvert checks that ostor accepts every statement that Convert returns.
func FuzzConvert(f *testing.F) {
	for _, doc := range []string{`{"Statement":[` + full + `]}`, `{"Statement":{"Effect":"Deny","Action":"s3:*"}}`,
		`{"Statement":[{"Effect":"Deny","NotAction":"s3:Get*","NotResource":"arn:aws:s3:::a*b/*","Condition":{"Bool":` +
			`{"aws:SecureTransport":false}}}]}`, `[]`, `{"Statement":null}`} {
		f.Add([]byte(doc))
	}
	f.Fuzz(func(t *testing.T, doc []byte) {
		statements, _ := Convert(doc)
		for i := range statements {
			if err := check(&statements[i]); err != nil {
				t.Fatalf("%s: %v", Encode(statements), err)
			}
		}
	})
}
