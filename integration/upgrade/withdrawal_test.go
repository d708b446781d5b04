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
		h := &serve{}
		h.create(s)
		s.putSettings()
		h.start(s)
		c := s.client("sign-on") // the rules in signOnFile expect a feature with this name
		c = c.as(c.newUser("owner")).create()
		c.iam(200, "CreateGroup&GroupName=staff")
		carol := func(team string) claims { return claims{"sub": "1", "preferred_username": "carol", "team": team} }
		c.signOn(200, carol(c.name()))
		key := c.keyOf("carol")
		key.await(200, "GET ", "")
		h.stop(s, syscall.SIGTERM)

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

		s.useToday()
		h.start(s)
		wait.Until(s.T, "the end of the withdrawals", func() bool { return len(waiting()) == 0 })
		key.await(403, "GET ", "")
		if status := c.iam(200, "ListAccessKeys&UserName=carol").element("Status"); status != "Inactive" {
			s.Errorf("the key of the person is %q, want Inactive", status)
		}
		h.stop(s, syscall.SIGTERM)
	})
}
