package policy

import (
	"strings"
	"testing"
)

// TestAbsentKeys checks that keys about things that ostor does not have, such as VPCs, are
// accepted, and count as missing in every request.
func TestAbsentKeys(t *testing.T) {
	t.Parallel()
	for condition, holds := range map[string]bool{
		`"StringEquals":{"aws:PrincipalOrgID":"o-abc"}`:                        false,
		`"StringNotEquals":{"aws:SourceVpce":"vpce-1"}`:                        true,
		`"StringNotEqualsIfExists":{"aws:SourceVpc":"vpc-1"}`:                  true,
		`"NotIpAddress":{"aws:VpcSourceIp":"10.0.0.0/8"}`:                      true,
		`"Bool":{"aws:MultiFactorAuthPresent":false}`:                          false,
		`"BoolIfExists":{"aws:MultiFactorAuthPresent":false}`:                  true,
		`"Null":{"aws:MultiFactorAuthAge":true}`:                               true,
		`"NumericGreaterThan":{"aws:MultiFactorAuthAge":3600}`:                 false,
		`"ForAnyValue:StringEquals":{"aws:CalledVia":"athena.amazonaws.com"}`:  false,
		`"ForAllValues:StringLike":{"aws:PrincipalOrgPaths":"o-abc/*"}`:        true,
		`"StringEquals":{"aws:PrincipalTag/team":"a"}`:                         false,
		`"StringEquals":{"s3:prefix":"${aws:PrincipalTag/team}"}`:              false,
		`"StringNotEquals":{"s3:prefix":"${aws:PrincipalTag/team}"}`:           true,
		`"StringEquals":{"s3:prefix":"${aws:PrincipalTag/team, 'all'}"}`:       true,
		`"StringLike":{"s3:prefix":"${cognito-identity.amazonaws.com:sub}*"}`:  false,
		`"StringEquals":{"s3:DataAccessPointAccount":"111122223333"}`:          false,
		`"ArnNotLike":{"lambda:SourceFunctionArn":"arn:aws:lambda:*:*:f:one"}`: true,
	} {
		p := mustParse(t, `{"Version":"2012-10-17","Statement":{"Effect":"Deny","Principal":"*","Action":"s3:*",
			"Resource":"*","Condition":{`+condition+`}}}`)
		r := &Request{User: alice, Action: "s3:ListBucket", Resource: "box",
			Condition: facts{"s3:prefix": "all"}.values}
		if got := decide(t, p, r); (got == Deny) != holds {
			t.Errorf("%s: %s", condition, got)
		}
	}
}

// TestStatementsForAmazon checks statements about other services, and about accounts at Amazon.
// They must be accepted, and such names must never match a request to read an object.
func TestStatementsForAmazon(t *testing.T) {
	t.Parallel()
	const read = `"Action":"s3:GetObject","Resource":"arn:aws:s3:::box/*"`
	// A canonical id at Amazon has 64 hex digits.
	canonical := strings.Repeat("7a", 32)
	for statement, want := range map[string]Decision{
		`"Effect":"Allow","Principal":{"AWS":"111122223333"},` + read:                                  None,
		`"Effect":"Allow","Principal":{"AWS":["111122223333","` + alice + `"]},` + read:                Allow,
		`"Effect":"Allow","Principal":{"CanonicalUser":"` + canonical + `"},` + read:                   None,
		`"Effect":"Allow","Principal":{"AWS":"arn:aws:iam::cloudfront:user/An Identity E1"},` + read:   None,
		`"Effect":"Deny","NotPrincipal":{"AWS":"arn:aws:sts::111122223333:assumed-role/r/s"},` + read:  Deny,
		`"Effect":"Deny","Principal":"*","Action":"s3:GetObjectVersionTorrent","Resource":"*"`:         None,
		`"Effect":"Deny","Principal":"*","Action":"s3:PauseReplication","Resource":"arn:aws:s3:::box"`: None,

		`"Effect":"Allow","Action":["s3:GetAccountPublicAccessBlock","s3:ListAccessPoints"],"Resource":"*"`:  None,
		`"Effect":"Deny","Action":"s3:PutAccountPublicAccessBlock","Resource":"*"`:                           None,
		`"Effect":"Deny","Action":"s3:GetObject","Resource":"arn:aws:s3:eu:1:accesspoint/a/object/*"`:        None,
		`"Effect":"Allow","Action":"s3:*","Resource":["arn:aws:s3:eu:1:job/*","arn:aws:s3:::box/*"]`:         Allow,
		`"Effect":"Allow","Action":"*","Resource":"arn:aws:kms:eu:1:box/a"`:                                  None,
		`"Effect":"Deny","Action":"*","NotResource":"arn:aws:iam::*:user/${aws:username}"`:                   Deny,
		`"Effect":"Deny","NotAction":["iam:ListUsers","sts:GetSessionToken"],"Resource":"*"`:                 Deny,
		`"Effect":"Allow","Action":"*","Resource":"*","Condition":{"StringLike":{"kms:ViaService":"s3.*"}}`:  None,
		`"Effect":"Allow","Action":"*","Resource":"*","Condition":{"Null":{"ec2:ResourceTag/Owner":"true"}}`: Allow,
	} {
		doc := []byte(`{"Version":"2012-10-17","Statement":{` + statement + `}}`)
		// A statement with a principal belongs to a bucket policy, and any other to a user's
		// policy.
		p, err := ParseIdentity(doc)
		if strings.Contains(statement, "Principal") {
			p, err = Parse(doc, "box")
		}
		if err != nil {
			t.Errorf("%s: %v", statement, err)
			continue
		}
		if got := decide(t, p, &Request{User: alice, Action: "s3:GetObject", Resource: "box/a"}); got != want {
			t.Errorf("%s: got %s, want %s", statement, got, want)
		}
	}
}

// TestHints checks that the error for a typing mistake says what to write instead.
func TestHints(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ action, operator, key, want string }{
		{"s3:GetObjekt", "Null", "s3:prefix", "did you mean s3:GetObject?"},
		{"GetObject", "Null", "s3:prefix", "did you mean s3:GetObject?"},
		{"s3:ListObjects", "Null", "s3:prefix", "did you mean s3:ListBucket?"},
		{"s3:ListAllMyBuckets", "Null", "s3:prefix", "the policy of a user"},
		{"s3:CreateJob", "Null", "s3:prefix", "does not apply"},
		{"s3:*", "StringEqual", "s3:prefix", "did you mean StringEquals?"},
		{"s3:*", "Null", "aws:SourceVcpe", "did you mean aws:SourceVpce?"},
		{"s3:*", "Null", "s3:SourceIp", "did you mean aws:SourceIp?"},
		{"s3:*", "Null", "aws:PrincipalTags/team", "did you mean aws:PrincipalTag/?"},
		{"s3:*", "Null", "aws:PrincipalTag/", "add the name of a tag"},
		{"s3:*", "Null", "kms:ViaService", "not a condition key"},
		{"s3:*", "Null", "id.example.com:sbu", "not a condition key"},
		{"s3:*", "Null", "aws:PrincipalTags/a:sub", "not a condition key"},
	} {
		_, err := Parse([]byte(`{"Statement":{"Effect":"Deny","Principal":"*","Action":"`+tc.action+
			`","Resource":"*","Condition":{"`+tc.operator+`":{"`+tc.key+`":true}}}}`), "box")
		if err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%+v: %v", tc, err)
		}
	}
}
