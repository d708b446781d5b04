package controlplane

import (
	"net/http"

	"ostor/gateway/admin"
	"ostor/gateway/policy"
	"ostor/gateway/s3"
	"ostor/internal/iam/adminpolicy"
	"ostor/internal/iam/miniopolicy"
	"ostor/internal/observe/requests"
)

// AsksForRequests reports whether a request of the management API is one of ostor trace.
func AsksForRequests(r *http.Request) bool {
	return r.Method == http.MethodPost && r.URL.EscapedPath() == admin.Prefix+admin.RequestsPath
}

// Scope returns whose requests the signer may see. Requests show the keys of objects, so nobody
// sees those of a caller with more rights unless a policy allows it.
func (r *Request) Scope() (requests.Scope, error) {
	if r.Sig == nil || r.Sig.Presigned {
		return requests.Scope{}, s3.ErrAccessDenied
	}
	if err := RequireFresh(r.Sig); err != nil {
		return requests.Scope{}, err
	}
	who := &r.Sig.Credential
	account := requests.ID(who.UserID)
	if r.caller().May(adminpolicy.ServerTrace, adminpolicy.Target{}) {
		return requests.Scope{Operator: true, Account: account}, nil
	}
	allowed := who.Member == 0
	if who.Identity != nil {
		d, why := who.Identity.Decide(&policy.Request{Action: miniopolicy.ServerTrace, Condition: r.Condition})
		if d == policy.Deny && why.Policy != nil {
			return requests.Scope{}, s3.ErrAccessDenied.With("A policy denies " + miniopolicy.ServerTrace + ".")
		}
		allowed = d == policy.Allow && why.Policy != nil
	}
	switch {
	case allowed:
		return requests.Scope{Account: account}, nil
	case who.Member == 0, who.Restricted, who.Temporary && (!who.SignedIn || isRole(who)):
		return requests.Scope{Account: account, AccessKey: who.AccessKey}, nil // other keys may be other people
	}
	return requests.Scope{Account: account, User: requests.ID(who.Member)}, nil
}

func isRole(c *s3.Credential) bool { return c.Profile != nil && c.Profile.Role }
