package miniopolicy

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"ostor/gateway/policy"
	"ostor/internal/iam/entity"
)

func documentOf(statements string) []byte {
	return []byte(`{"Version":"2012-10-17","Statement":[` + statements + `]}`)
}

// translated translates a policy from MinIO, and parses the result.
func translated(t *testing.T, doc []byte) *policy.Policy {
	t.Helper()
	text, err := Translate(doc)
	if err != nil {
		t.Fatalf("%s: %v", doc, err)
	}
	p, err := policy.ParseCustomer(text)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return p
}

// manages returns what a policy decides when alice wants to change the user bob. For a call of
// MinIO's admin API, the parameter "call" has MinIO's actions for that call. If it is empty, the
// request is one of the IAM API.
func manages(p *policy.Policy, call ...string) policy.Decision {
	return p.Decide(&policy.Request{Action: "iam:UpdateUser",
		Entity: &policy.Entity{Accounts: []string{""}, Resources: []string{"user/bob"}},
		Condition: func(key string) []string {
			return map[string][]string{CallKey: call, "aws:username": {"alice"}}[key]
		}})
}

// TestAdministration checks what the translation of a statement decides about managing users.
func TestAdministration(t *testing.T) {
	t.Parallel()
	const (
		yes, no, silent = policy.Allow, policy.Deny, policy.None
		withTLS         = `"Condition":{"Bool":{"aws:SecureTransport":true}}`
		ofUser          = `"Action":"admin:EnableUser","Condition":{"StringEquals":{"aws:userid":`
	)
	// The three decisions are for a call with admin:EnableUser, a call with admin:GetUser, and a
	// request of the IAM API.
	for statement, want := range map[string][3]policy.Decision{
		`"Allow","Action":"admin:*"`:                             {yes, yes, yes},
		`"Allow","Action":"admin:EnableUser"`:                    {yes, silent, silent},
		`"Allow","Action":["admin:Heal","kms:*"]`:                {silent, silent, silent},
		`"Allow","Action":"*","Resource":"*"`:                    {silent, silent, silent},
		`"Allow","Action":"*","NotResource":"arn:aws:s3:::b*"`:   {silent, silent, silent},
		`"Allow","NotAction":"s3:GetObject","Resource":"*"`:      {silent, silent, silent},
		`"Allow","NotAction":"admin:GetUser","Resource":"*"`:     {silent, silent, silent},
		`"Allow",` + ofUser + `"alice"}}`:                        {yes, silent, silent},
		`"Allow",` + ofUser + `"bob"}}`:                          {silent, silent, silent},
		`"Allow","Action":"admin:GetUser",` + withTLS:            {silent, silent, silent},
		`"Deny","Action":"admin:EnableUser"`:                     {no, silent, no},
		`"Deny","Action":"admin:*"`:                              {no, no, no},
		`"Deny","Action":"admin:Heal"`:                           {silent, silent, silent},
		`"Deny","Action":"s3:*","NotResource":"arn:aws:s3:::b*"`: {silent, silent, silent},
		`"Deny","Action":"*","Resource":"arn:aws:s3:::b/*"`:      {no, no, no},
		`"Deny","NotAction":"admin:GetUser","Resource":"*"`:      {no, silent, no},
	} {
		p := translated(t, documentOf(`{"Sid":"a b","Effect":`+statement+`}`))
		got := [3]policy.Decision{manages(p, "admin:Other", "admin:EnableUser"), manages(p, "admin:GetUser"),
			manages(p)}
		if got != want {
			t.Errorf("%s: got %v, want %v", statement, got, want)
		}
	}
}

// TestTranslateActions checks which Action and NotAction elements allow a change of a bucket's CORS
// rules, an action that MinIO and ostor spell differently.
func TestTranslateActions(t *testing.T) {
	t.Parallel()
	for actions, want := range map[string]bool{
		`"Action":"*"`: true, `"Action":["s3:PutBucketCors","s3:HeadBucket"]`: true, `"NotAction":"admin:*"`: true,
		`"NotAction":"s3:GetObject"`: true, `"NotAction":"*"`: false, `"NotAction":"s3:PutBucketCors"`: false,
		`"Action":["s3:ForceDeleteBucket","sts:AssumeRole"]`: false, `"Action":"admin:*"`: false,
	} {
		p := translated(t, documentOf(`{"Effect":"Allow","Resource":"arn:aws:s3:::b/*",`+actions+`}`))
		got := p.Decide(&policy.Request{Action: "s3:PutBucketCORS", Resource: "b"})
		if allowed := got == policy.Allow; allowed != want {
			t.Errorf("%s: got %v", actions, got)
		}
	}
}

func TestTranslateRefuses(t *testing.T) {
	t.Parallel()
	for statement, want := range map[string]string{
		``:  "no Statement",
		`7`: "wrong type",
		`{"Effect":"deny","Action":"admin:Heal"}`:                                         "must be Allow or Deny",
		`{"Effect":"Allow","Resource":"*"}`:                                               "either Action",
		`{"Effect":"Allow","Action":"s3:*"}`:                                              "no Resource",
		`{"Effect":"Allow","NotAction":"s3:Put*"}`:                                        "no Resource",
		`{"Effect":"Allow","Action":"s3:*","Resource":"*","NotResource":"*"}`:             "has both",
		`{"Effect":"Allow","Action":"iam:*","Resource":"*"}`:                              "iam:*",
		`{"Effect":"Allow","Action":"**","Resource":"*"}`:                                 "**",
		`{"Effect":"Allow","Action":"admin:*","Condtion":{}}`:                             "Condtion",
		`{"Effect":"Allow","Action":"admin:*","Condition":{"Near":{"aws:username":"a"}}}`: "Near",
		full + `,{"Effect":"Deny","Action":"s3:DeleteObjects","Resource":"*"}`:            "statement 2",
		`{"Effect":"Deny","Action":"admin:DeleteUsers"}`:                                  "admin:DeleteUsers",
		`{"Effect":"Deny","Action":"sts:AssumeRole"}`:                                     "sts:AssumeRole",
		`{"Effect":"Deny","Action":"s3:*","Resource":"box/*"}`:                            "box/*",
		`{"Effect":"Deny","Action":"s3:*","Resource":"arn:aws:s3:::${jwt:sub}"}`:          "jwt:sub",
	} {
		if got, err := Translate(documentOf(statement)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %s, %v; want an error with %q", statement, got, err, want)
		}
	}
}

func TestJoin(t *testing.T) {
	t.Parallel()
	got, err := Join([]json.RawMessage{documentOf(full), []byte(`{"Statement":` + full + `}`)})
	if err != nil || !slices.Equal(got, documentOf(full+","+full)) {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestIsEmpty(t *testing.T) {
	t.Parallel()
	for doc, want := range map[string]bool{``: true, `null`: true, `{}`: true, `{"Statements":[` + full + `]}`: false,
		`{"Statement":[` + full + `]}`: false, `{"Version":"2012-10-17"}`: false} {
		if got := IsEmpty([]byte(doc)); got != want {
			t.Errorf("%s: got %v", doc, got)
		}
	}
}

// TestCannedAreBuiltIn checks that each of MinIO's ready-made policies, when translated, decides
// like ostor's built-in policy with the same name.
func TestCannedAreBuiltIn(t *testing.T) {
	t.Parallel()
	all := entity.BuiltIn()
	for name, doc := range Canned {
		e := all[slices.IndexFunc(all, func(e *entity.Entity) bool { return e.Name == name })]
		got, err := policy.ParseCustomer([]byte(e.Versions.Current().Text))
		if err != nil {
			t.Fatal(err)
		}
		want := translated(t, doc)
		for _, action := range allActions {
			if r := (policy.Request{Action: action, Resource: "b/k"}); got.Decide(&r) != want.Decide(&r) {
				t.Errorf("%s differs in %s", name, action)
			}
		}
		if manages(got) != manages(want) {
			t.Errorf("%s differs in the administration", name)
		}
	}
}
