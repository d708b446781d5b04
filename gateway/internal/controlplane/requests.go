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

// AsksForRequests reports whether r asks the management API for recent requests, as "ostor trace"
// does.
func AsksForRequests(r *http.Request) bool {
	return r.Method == http.MethodPost && r.URL.EscapedPath() == admin.Prefix+admin.RequestsPath
}

// Scope returns whose requests the signer may see in a trace. A traced request reveals the keys of
// objects. So the signer sees no requests of callers with more rights, unless a policy allows it.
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

	// The root user sees the whole account. An identity with policies needs an explicit Allow for
	// that.
	isRoot := who.Member == 0
	seesAccount := isRoot
	if who.Identity != nil {
		decision, why := who.Identity.Decide(&policy.Request{Action: miniopolicy.ServerTrace, Condition: r.Condition})
		explicit := why.Policy != nil // a policy has decided, and not a default
		if decision == policy.Deny && explicit {
			return requests.Scope{}, s3.ErrAccessDenied.With("A policy denies " + miniopolicy.ServerTrace + ".")
		}
		seesAccount = decision == policy.Allow && explicit
	}
	if seesAccount {
		return requests.Scope{Account: account}, nil
	}

	// A root user who may not see the whole account, a restricted key and a delegated key see only
	// the requests of their own access key. Other keys of the same user or role may belong to other
	// people.
	if isRoot || who.Restricted || isDelegated(who) {
		return requests.Scope{Account: account, AccessKey: who.AccessKey}, nil
	}
	return requests.Scope{Account: account, User: requests.ID(who.Member)}, nil
}

// isDelegated reports whether c is a temporary key that may have been given to somebody else. That
// is true of every temporary key except an IAM user's console session from single sign-on.
func isDelegated(c *s3.Credential) bool {
	return c.Temporary && (!c.SignedIn || isRole(c))
}

func isRole(c *s3.Credential) bool { return c.Profile != nil && c.Profile.Role }
