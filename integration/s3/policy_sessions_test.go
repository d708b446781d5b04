package s3

import (
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"ostor/internal/testkit/must"
)

// TestPoliciesAboutTemporaryKeys checks condition keys that describe a session, such as
// aws:TokenIssueTime. They apply to temporary keys, and have no value for a permanent key.
func TestPoliciesAboutTemporaryKeys(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.bucket("box")
	out, err := s.stsOf(&s.alice).GetSessionToken(t.Context(), &sts.GetSessionTokenInput{})
	must.Succeed(t, err)
	temporary := s.s3With(out.Credentials.AccessKeyId, out.Credentials.SecretAccessKey, out.Credentials.SessionToken)
	// issuedBefore returns the condition that a temporary key was issued before the time now+d.
	issuedBefore := func(d time.Duration) string {
		return `"DateLessThan":{"aws:TokenIssueTime":"` + time.Now().Add(d).UTC().Format(time.RFC3339) + `"}`
	}
	// Each key of the map is the condition of a Deny statement, and its value is the error that the
	// temporary key must get. Alice's permanent key must never be denied.
	for condition, code := range map[string]string{
		issuedBefore(time.Hour):                       "AccessDenied",
		issuedBefore(-time.Hour):                      "",
		`"Bool":{"aws:MultiFactorAuthPresent":false}`: "AccessDenied",
	} {
		s.want(204, "", ask{method: "PUT", target: "/box?policy", body: `{"Statement":{"Effect":"Deny","Principal":"*",
			"Action":"s3:GetBucketAcl","Resource":"*","Condition":{` + condition + `}}}`})
		s.want(200, "", ask{method: "GET", target: "/box?acl"})
		_, err := temporary.GetBucketAcl(t.Context(), &s3.GetBucketAclInput{Bucket: aws.String("box")})
		wantCode(t, condition, err, code)
	}
}

// TestCreateBucketAlone checks that s3:CreateBucket is enough for a request whose headers only
// repeat the defaults of a new bucket, as tools send them.
func TestCreateBucketAlone(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	m := s.newUser("member@example.com", `,"owner":"`+s.alice.ID.String()+`"`)
	s.allow("/users/"+m.ID.String(), `"s3:CreateBucket"`, "*")
	for header, code := range map[string]string{
		"X-Amz-Acl: private": "", "X-Amz-Acl: authenticated-read": "AccessDenied",
		"X-Amz-Bucket-Object-Lock-Enabled: false": "", "X-Amz-Bucket-Object-Lock-Enabled: True": "AccessDenied",
	} {
		// The header's value serves as a distinct name for the bucket.
		_, value, _ := strings.Cut(strings.ToLower(header), " ")
		status := map[string]int{"": 200, "AccessDenied": 403}[code]
		s.want(status, code, ask{method: "PUT", target: "/" + value, header: []string{header}, who: m})
	}
}

// TestCreateLockedBucket checks that creating a bucket with object lock needs the rights to set
// both object lock and versioning, because object lock turns versioning on for ever.
func TestCreateLockedBucket(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	const lock, versioning = `,"s3:PutBucketObjectLockConfiguration"`, `,"s3:PutBucketVersioning"`
	for name, c := range map[string]struct {
		actions, code string
		status        int
	}{
		"lock": {lock, "AccessDenied", 403}, "versioning": {versioning, "AccessDenied", 403},
		"both": {lock + versioning, "", 200},
	} {
		m := s.newUser(name+"@example.com", `,"owner":"`+s.alice.ID.String()+`"`)
		s.allow("/users/"+m.ID.String(), `["s3:CreateBucket"`+c.actions+`]`, "*")
		s.want(c.status, c.code, ask{method: "PUT", target: "/" + name, who: m,
			header: []string{"X-Amz-Bucket-Object-Lock-Enabled: true"}})
	}
}
