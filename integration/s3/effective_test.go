package s3

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ostor/gateway"
	"ostor/gateway/account"
	"ostor/internal/cluster"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testgateway"
)

// another returns a copy of the site with a second gateway, as if on another host. That gateway has
// its own caches, and takes its time from clock.
func (s *site) another(clock *fake.Clock) *site {
	s.t.Helper()
	accounts, err := testgateway.Accounts(s.topology, clock.Now)
	must.Succeed(s.t, err)
	other := *s
	other.accounts = accounts
	return other.with(gateway.Options{Clock: clock.Now, ServiceID: cluster.NewServiceID(cluster.TypeGateway, 2)})
}

// TestChangesAreEffective changes permissions at one gateway. That gateway must apply them
// immediately. Every other gateway may use its caches for at most five seconds.
func TestChangesAreEffective(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2, 1)
	ctx := t.Context()
	// These functions return templates of requests, in which {b} stands for the bucket's name.
	policy := func(effect, principal string) func(b, _ string) ask {
		return request("PUT", "/{b}?policy", fmt.Sprintf(`{"Version":"2012-10-17","Statement":[
			{"Effect":%q,"Principal":%s,"Action":"s3:GetObject","Resource":"arn:aws:s3:::{b}/*"}]}`, effect, principal))
	}
	acl := func(canned string) func(b, _ string) ask {
		return request("PUT", "/{b}/key?acl", "", "X-Amz-Acl: "+canned)
	}
	block := func(setting string) func(b, _ string) ask {
		return request("PUT", "/{b}?publicAccessBlock",
			"<PublicAccessBlockConfiguration><"+setting+">true</"+setting+"></PublicAccessBlockConfiguration>")
	}
	// dave creates a new user, for a case that revokes the user's key or disables the user.
	dave := func() *account.User {
		email := fmt.Sprintf("dave-%d@example.com", time.Now().UnixNano())
		u, err := s.accounts.Create(ctx, account.CreateOptions{Email: email})
		must.Succeed(t, err)
		return &u
	}
	for i, tc := range []struct {
		name   string
		before func(b, _ string) ask // returns the request that grants the access
		who    *account.User         // nil means anonymous
		change func(b, _ string) ask // returns the request that takes the access away
		// account, if set, is called instead of the field change. It takes the access away by
		// changing the user.
		account func(u *account.User) error
	}{
		{"a policy is deleted", policy("Allow", fmt.Sprintf(`{"AWS":"arn:aws:iam::%s:root"}`, s.bob.ID)), &s.bob,
			request("DELETE", "/{b}?policy", ""), nil},
		{"a policy denies", policy("Allow", `"*"`), nil, policy("Deny", `"*"`), nil},
		{"the ACL of an object becomes private", acl("public-read"), nil, acl("private"), nil},
		{"public ACLs are ignored", acl("public-read"), nil, block("IgnorePublicAcls"), nil},
		{"public buckets are restricted", policy("Allow", `"*"`), nil, block("RestrictPublicBuckets"), nil},
		{"ACLs are disabled", acl("public-read"), nil, request("PUT", "/{b}?ownershipControls",
			strings.Replace(ownershipXML, "Preferred", "Enforced", 1)), nil},
		{"a key is revoked", policy("Allow", `"*"`), dave(), nil,
			func(u *account.User) error { return s.accounts.RevokeKey(ctx, u.ID, u.Keys[0].AccessKey) }},
		{"a user is disabled", policy("Allow", `"*"`), dave(), nil,
			func(u *account.User) error { return s.accounts.SetDisabled(ctx, u.ID, true) }},
	} {
		bucket := fmt.Sprintf("effect-%d", i)
		s.bucket(bucket)
		s.want(200, "", ask{method: "PUT", target: "/" + bucket + "/key", body: "body"})
		change := func(a ask) {
			t.Helper()
			if got := s.do(a); got.status/100 != 2 {
				t.Errorf("%s: %s %s: got %d %s", tc.name, a.method, a.target, got.status, got.body)
			}
		}
		change(tc.before(bucket, ""))

		// The first GET fills the caches of a second gateway, whose clock stands still.
		clock := fake.ClockAt(time.Now())
		other := s.another(clock)
		get := ask{method: "GET", target: "/" + bucket + "/key", who: tc.who, anonymous: tc.who == nil}
		if got := other.do(get); got.status != 200 {
			t.Errorf("%s: before the change: got %d %s, want 200", tc.name, got.status, got.body)
		}
		if tc.account != nil {
			must.Succeed(t, tc.account(tc.who))
		} else {
			change(tc.change(bucket, ""))
		}
		if got := s.do(get); got.status != 403 {
			t.Errorf("%s: at the gateway that made the change: got %d, want 403", tc.name, got.status)
		}
		other.do(get) // this request may still succeed because of the caches
		clock.Advance(account.MaxTTL)
		if got := other.do(get); got.status != 403 {
			t.Errorf("%s: at another gateway %v later: got %d, want 403", tc.name, account.MaxTTL, got.status)
		}
	}
}
