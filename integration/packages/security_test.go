//go:build linux

package packages

import "testing"

// TestSecurityGuide follows docs/security.md as if somebody had broken into the third host of a
// cluster. Afterwards the certificate authority must be new, and the old access key must be
// refused.
func TestSecurityGuide(t *testing.T) {
	begin(t)
	s := newFleet(t, 3)
	first, second, third := s.hosts[0], s.hosts[1], s.hosts[2]
	old := parseKeys(t, first.Run("ostor cluster create /mnt/cluster/ostor"))
	second.Run("ostor cluster join /mnt/cluster/ostor")
	third.Run("ostor cluster join /mnt/cluster/ostor")
	r := s.reader()
	r.Follow("security.md", "Checklist")
	u := first.user(first.Link.Address+":9000", old)
	u.makeBucket("first")
	u.put("first", "one")

	const authority = "cat /var/lib/ostor/local/ca.crt"
	before := first.Run(authority)
	third.CutPower()
	r.Follow("security.md", "After a break-in")
	if first.Run(authority) == before {
		t.Error("the cluster has the same certificate authority")
	}
	fresh := parseKeys(t, r.Follow("security.md", "Replace the keys"))
	second.user(second.Link.Address+":9000", fresh).check("first", "one")
	await(t, "the old key to be refused", func() (string, bool) {
		reply, err := u.request("GET", "http://"+u.address+"/first/one", "").Send(t.Context(), u.network)
		return reply.Body, err == nil && reply.Status == 403
	})
}
