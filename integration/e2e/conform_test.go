//go:build linux

package e2e

import (
	"testing"

	"ostor/integration/conform"
	"ostor/integration/internal/harness"
)

// TestConformance runs the tables of package conform on real processes. The packages s3 and nginx
// run them on gateway and servers in one process, as in ostor serve.
func TestConformance(t *testing.T) {
	t.Parallel()
	s := fuseSite(t)
	flags, _ := encryptionFlags(t)
	(&conform.Site{Endpoint: s.endpoint, Secure: s.gateway(flags...), Main: s.newUser(t, "main@example.com"),
		Alt: s.newUser(t, "alt@example.com"), Other: s.newUser(t, "other@example.com")}).Run(t)
}

// newUser makes a user of the site's only volume.
func (s *site) newUser(t *testing.T, email string) conform.User {
	t.Helper()
	u := harness.UserIn(t, s.procs.run("ostor-s3-admin", "create-user", "-e", email, "--mount", s.dir, "--json"))
	return conform.User{ID: u.ID, Email: email, AccessKey: u.AccessKey, SecretKey: u.SecretKey}
}
