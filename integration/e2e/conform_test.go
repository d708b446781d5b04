//go:build linux

package e2e

import (
	"testing"

	"ostor/integration/conform"
)

// TestConformance runs the S3 conformance tests of package conform against gateways and servers
// that are separate processes. The test packages s3 and nginx run the same tests with the gateway
// and the servers in one process, as in ostor serve.
func TestConformance(t *testing.T) {
	t.Parallel()
	s := onFUSE(t)
	flags, _ := encryptionFlags(t)
	user := func(email string) conform.User {
		u := s.store.CreateUser(email)
		return conform.User{ID: u.ID, Email: email, AccessKey: u.AccessKey, SecretKey: u.SecretKey}
	}
	// Some tests need HTTPS or SSE-KMS. A second gateway offers these.
	(&conform.Site{Endpoint: s.endpoint, Secure: startGateway(t, s.store, flags...).Endpoint,
		Main: user("main@example.com"), Alt: user("alt@example.com"), Other: user("other@example.com")}).Run(t)
}
