package s3

import "testing"

// TestPolicyWithMark stores a policy that an editor has saved with a byte order mark.
func TestPolicyWithMark(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.bucket("box")
	const doc = `{"Statement":{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"*"}}`
	s.want(204, "", ask{method: "PUT", target: "/box?policy", body: "\ufeff" + doc})
	if got := s.want(200, "", ask{method: "GET", target: "/box?policy"}); got.body != doc {
		t.Errorf("the policy is %q", got.body)
	}
}
