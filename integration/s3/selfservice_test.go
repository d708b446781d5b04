package s3

import (
	"strings"
	"testing"
)

// MinIO's admin API and the IAM API have their own error formats, so TestAttacks leaves them out.
// The tests in this file attack their signatures.

// TestMinIOAdminSignature checks that MinIO's admin API refuses a request whose query was changed
// after it was signed.
func TestMinIOAdminSignature(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	r := s.signed(ask{method: "DELETE", target: "/minio/admin/v3/remove-user?accessKey=one",
		header: []string{"User-Agent: MinIO madmin-go/3"}})
	r.URL.RawQuery = "accessKey=two"
	if got := s.send(r); got.status != 403 || !strings.Contains(got.body, "SignatureDoesNotMatch") {
		t.Errorf("a changed query: %+v", got)
	}
}

// TestIAMSignature checks that IAM refuses a request whose body or query was changed after it was
// signed. A request for IAM must not work through STS either.
func TestIAMSignature(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	const form = "Action=CreateUser&Version=2010-05-08&UserName=one"
	changedBody := s.signedFor("iam", form)
	changedBody.body = strings.Replace(form, "one", "two", 1)
	changedQuery := s.signedFor("iam", form)
	changedQuery.target = "/?Path=%2Fx%2F"
	for _, c := range []struct {
		ask
		want string
	}{
		{changedBody, "SignatureDoesNotMatch"},
		{changedQuery, "SignatureDoesNotMatch"},
		// A signature for STS does not open the actions of IAM.
		{s.signedSTS(form), "InvalidAction"},
		{ask{method: "GET", target: "/?Action=AssumeRoleWithWebIdentity&Version=2010-05-08", anonymous: true},
			"ValidationError"},
		// The unchanged request succeeds.
		{s.signedFor("iam", form), ""},
	} {
		if got := s.do(c.ask); got.between("Code") != c.want {
			t.Errorf("%+v: %s", c, got.body)
		}
	}
}
