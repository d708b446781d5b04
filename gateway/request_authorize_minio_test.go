package gateway

import (
	"testing"

	"ostor/gateway/policy"
	"ostor/gateway/s3"
)

// TestUploadOfMinIOStaysPrivate gives a user a policy that was translated from MinIO. The user's
// uploads must stay private, however the client sends a public ACL.
func TestUploadOfMinIOStaysPrivate(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.want(200, "", ask{method: "PUT", target: "/box"})

	// The policy's Id marks it as translated from MinIO.
	p, err := policy.ParseIdentity([]byte(`{"Id":"` + policy.MinIOID + `",` +
		`"Statement":{"Effect":"Allow","Action":"s3:*","Resource":"*"}}`))
	if err != nil {
		t.Fatal(err)
	}
	accounts := s.gateway.accounts.(fakeAccounts)
	cred := accounts[alice]
	cred.Identity = cred.Identity.With(policy.Layer{Policies: []policy.Named{{Policy: p}}})
	accounts[alice] = cred

	// The upload succeeds, but the gateway drops its ACL.
	const public = "X-Amz-Acl: public-read"
	for _, target := range []string{"/box/key", "/box/key?x-amz-acl=public-read"} {
		s.want(200, "", ask{method: "PUT", target: target, header: []string{public}})
		s.want(403, "AccessDenied", ask{method: "GET", target: "/box/key", key: nobody})
	}

	// The upload fails if the client asks to keep the ACL. PutObjectAcl fails with 501, as at
	// MinIO.
	s.want(403, "AccessDenied",
		ask{method: "PUT", target: "/box/key", header: []string{public, s3.KeepACLHeader + ": true"}})
	s.want(501, "NotImplemented", ask{method: "PUT", target: "/box/key?acl", header: []string{public}})
}
