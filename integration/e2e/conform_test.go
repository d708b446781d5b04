//go:build linux

package e2e

import (
	"testing"

	"ostor/integration/conform"
)

// TestConformance runs the tables of package conform against separate processes. The test packages
// s3 and nginx run the same tables with the gateway and the servers in one process, as in ostor
// serve.
func TestConformance(t *testing.T) {
	t.Parallel()
	s := onFUSE(t)
	flags, _ := encryptionFlags(t)
	user := func(email string) conform.User {
		u := s.store.CreateUser(email)
		return conform.User{ID: u.ID, Email: email, AccessKey: u.AccessKey, SecretKey: u.SecretKey}
	}
	(&conform.Site{Endpoint: s.endpoint, Secure: startGateway(t, s.store, flags...).Endpoint,
		Main: user("main@example.com"), Alt: user("alt@example.com"), Other: user("other@example.com")}).Run(t)
}
