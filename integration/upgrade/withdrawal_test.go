//go:build linux

package upgrade

import (
	"path/filepath"
	"syscall"
	"testing"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
)

// TestWaitingWithdrawal lets a gateway of each release refuse a single sign-on while no name server
// runs. The gateway cannot withdraw the person's access then, and only notes the withdrawal in a
// file on its host. Today's gateway must carry out that withdrawal.
func TestWaitingWithdrawal(t *testing.T) {
	eachRelease(t, "0.4.0", func(s *store) {
		server := &serve{}
		server.create(s)
		s.putSettings()
		server.start(s)

		// Carol signs in as a member of the team, and gets an access key. The rules of single
		// sign-on expect a client with the name sign-on.
		c := s.client("sign-on")
		c = c.as(c.newUser("owner")).createBucket()
		c.iam(200, "CreateGroup&GroupName=staff")
		carol := func(team string) claims { return claims{"sub": "1", "preferred_username": "carol", "team": team} }
		c.signOn(200, carol(c.name()))
		key := c.keyOf("carol")
		key.await(200, "GET ", "")
		server.stop(s, syscall.SIGTERM)

		// Start a gateway without any servers. Carol has left the team, so it refuses her sign-in.
		console := harness.FreeAddress(s.T)
		gateway := s.rig.Start("ostor-s3gw", s.mount(), "--listen", "127.0.0.1:0", "--console", console,
			"--sign-on", s.path(signOnFile), "--hold-for", "0")
		s.console = "http://" + console
		c.signOn(403, carol("none"))
		s.end(gateway, syscall.SIGKILL)
		waiting := func() []string {
			files, err := filepath.Glob(s.path(s.folder, "local", "sign-on-*", "*.withdrawal"))
			must.Succeed(s.T, err)
			return files
		}
		if len(waiting()) == 0 {
			s.Fatalf("%s has noted no withdrawal", s.release.Version)
		}

		// Today's gateway finds the file, disables her key, and removes the file.
		s.useToday()
		server.start(s)
		wait.Until(s.T, "the end of the withdrawals", func() bool { return len(waiting()) == 0 })
		key.await(403, "GET ", "")
		if status := c.iam(200, "ListAccessKeys&UserName=carol").element("Status"); status != "Inactive" {
			s.Errorf("the key of the person is %q, want Inactive", status)
		}
		server.stop(s, syscall.SIGTERM)
	})
}
