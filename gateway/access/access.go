package access

import (
	"strings"
	"sync/atomic"
	"time"

	"ostor/gateway/acl"
	"ostor/gateway/policy"
	"ostor/internal/cluster"
)

// Action names an action as policies do, with the ACL permission that allows the same.
type Action struct {
	Name        string         // as policies name it, such as s3:GetObject; "" = no policy can allow it
	VersionName string         // name for a request with a versionId; "" = Name
	BucketACL   acl.Permission // permission of the bucket's ACL that allows the action; 0 = none
	ObjectACL   acl.Permission // permission of the object's ACL that allows the action; 0 = none
	Initiator   bool           // whoever started the multipart upload may do the action too
	OwnerAlways bool           // the bucket's owner may do the action, even if the policy denies it
	SignedOnly  bool           // no policy and no ACL allows the action to anonymous callers
}

// NameFor returns the name of the action for a request with or without a versionId.
func (a *Action) NameFor(versioned bool) string {
	if versioned && a.VersionName != "" {
		return a.VersionName
	}
	return a.Name
}

// LogDelivery is the service that writes the access logs of buckets. Policies name it as a
// principal. In ACLs it is the group acl.LogDelivery.
const LogDelivery = "logging.s3.amazonaws.com"

// Inventories is the service that writes the inventories of buckets.
const Inventories = "s3.amazonaws.com"

// Caller is the user or service that sends a request.
type Caller struct {
	User      cluster.UserID // the account; for an IAM user, the account that they belong to
	Anonymous bool           // if set, User is 0
	Service   string         // set if a service such as LogDelivery calls; User is then 0

	Member   cluster.UserID   // the IAM user or role that sends the request; 0 for the root user
	Identity *policy.Identity // the caller's policies; nil = none, so only the bucket decides
}

// is reports whether the caller is the given user.
func (c Caller) is(user cluster.UserID) bool {
	return !c.Anonymous && c.Service == "" && c.User == user
}

// PolicyIDs returns how policies identify the caller. user is the caller's id, the name of a
// service, or "" for an anonymous caller. owner is the id of the account for an IAM user, and ""
// for others.
func (c Caller) PolicyIDs() (user, owner string) {
	switch {
	case c.Anonymous:
		return "", ""
	case c.Service != "":
		return c.Service, ""
	case c.Member != 0:
		return c.Member.String(), c.User.String()
	}
	return c.User.String(), ""
}

// Request has the facts of one decision.
type Request struct {
	Caller    Caller
	Action    Action
	Versioned bool // the request names a version by its id

	Bucket   string
	Owner    cluster.UserID // the owner of the bucket
	Settings *Settings      // the access settings of the bucket
	Key      string         // the key of the object; "" when the action is about the bucket

	// Condition returns the values of a condition key (see policy.Request). It is only called when
	// the bucket or the caller has a policy.
	Condition func(key string) []string
	Work      *atomic.Int64 // if not nil, counts the cost of decisions: see policy.Request

	Why Why // set by Decide
}

// Why has the details of a refusal. They are recorded while the policies decide, so that explaining
// a refusal does not evaluate a policy again.
type Why struct {
	Identity   policy.Reason    // what the caller's policies said
	Denier     policy.Statement // the statement of the bucket policy that denies the request
	Restricted bool             // RestrictPublicBuckets has overruled an Allow of the bucket policy
}

// Effect is the result of a decision.
type Effect uint8

// The effects.
const (
	Denied    Effect = iota // the request is refused with AccessDenied
	Allowed                 // the caller may do it
	AskObject               // the object decides: call DecideObject
	AskUpload               // the multipart upload decides: call DecideUpload
)

// Rule names the rule that made a decision. The package comment lists the rules in their order.
type Rule string

// The rules.
const (
	NeedsSignature     Rule = "NeedsSignature"
	IdentityDenies     Rule = "IdentityDenies"
	OwnerManagesPolicy Rule = "OwnerManagesPolicy"
	PolicyDenies       Rule = "PolicyDenies"
	PolicyAllows       Rule = "PolicyAllows"
	EmptyACL           Rule = "EmptyACL"
	BucketOwner        Rule = "BucketOwner"
	BucketACL          Rule = "BucketACL"
	ObjectOwner        Rule = "ObjectOwner"
	ObjectACL          Rule = "ObjectACL"
	UploadInitiator    Rule = "UploadInitiator"
	ImplicitDeny       Rule = "ImplicitDeny"
)

// Decision is the answer to a Request.
type Decision struct {
	Effect Effect
	Rule   Rule
}

// Decide applies the rules in the order that the package comment lists. The first that applies
// decides.
func Decide(r *Request) Decision {
	r.Why = Why{}
	if r.Caller.Anonymous && r.Action.SignedOnly {
		return Decision{Denied, NeedsSignature}
	}

	// Ask the caller's own policies. A caller without any is not restricted by them.
	identity := policy.Allow
	if r.Caller.Identity != nil {
		identity, r.Why.Identity = r.AskIdentity()
	}
	if identity == policy.Deny {
		return Decision{Denied, IdentityDenies}
	}
	isOwner := r.Caller.is(r.Owner) // also true for the IAM users of the bucket's account
	if isOwner && r.Action.OwnerAlways && r.Caller.Member == 0 {
		return Decision{Allowed, OwnerManagesPolicy}
	}

	// Ask the bucket policy.
	user, ownerOfUser := r.Caller.PolicyIDs()
	if identity == policy.None {
		// The caller's policies are silent. In a bucket of their own account, the bucket policy can
		// allow the request instead. It must allow it to this user, not merely to the account.
		const noAccount = ""
		bucketAllowsUser := isOwner && r.askPolicy(user, noAccount) == policy.Allow
		if !bucketAllowsUser {
			return Decision{Denied, IdentityDenies}
		}
	}
	switch r.askPolicy(user, ownerOfUser) {
	case policy.Deny:
		return Decision{Denied, PolicyDenies}
	case policy.Allow:
		return Decision{Allowed, PolicyAllows}
	}

	// The bucket policy is silent, so ACLs and ownership decide.
	if r.Settings.Ownership != BucketOwnerEnforced {
		return decideByACL(r, isOwner)
	}
	if isOwner {
		return Decision{Allowed, BucketOwner}
	}
	return decideByInitiator(r)
}

// PolicyRequest returns the request as policies see it.
func (r *Request) PolicyRequest() policy.Request {
	resource := r.Bucket
	if r.Key != "" {
		resource += "/" + r.Key
	}
	user, owner := r.Caller.PolicyIDs()
	return policy.Request{User: user, Owner: owner, Action: r.Action.NameFor(r.Versioned), Resource: resource,
		Condition: r.Condition, Work: r.Work}
}

// AskIdentity returns the decision of the caller's policies (policy.Identity.Decide).
func (r *Request) AskIdentity() (policy.Decision, policy.Reason) {
	q := r.PolicyRequest()
	return r.Caller.Identity.Decide(&q)
}

// ConditionFor returns the condition values that the bucket policy p may see. owner is the bucket's
// owner. Usually the result is that of [Caller.BucketCondition], which hides the caller's e-mail
// address from other accounts. If p contains the caller's whole address, its author knows the
// address already, and nothing is hidden. This exception is not made for IAM users, because their
// account can give them any free address.
func (c Caller) ConditionFor(p *policy.Policy, owner cluster.UserID, values func(string) []string,
) func(string) []string {
	isOtherRootUser := c.User != 0 && c.User != owner && c.Member == 0
	if isOtherRootUser && values != nil {
		if name := values("aws:username"); len(name) == 1 && p.NamesUser(name[0]) {
			return values
		}
	}
	return c.BucketCondition(owner, values)
}

// BucketCondition returns the condition values that any bucket policy may see. owner is the
// bucket's owner. If that is not the caller's account, three kinds of values are hidden.
//
// The first is aws:username, which is an e-mail address. The bucket's owner could guess it letter
// by letter, because a matching condition changes the reply and the access log. The subject of a
// web identity is hidden for the same reason. The caller's tags are hidden because they prove
// nothing to another account: any customer can set them.
func (c Caller) BucketCondition(owner cluster.UserID, values func(string) []string) func(string) []string {
	if c.User == owner || values == nil {
		return values
	}
	return func(key string) []string {
		if key == "aws:username" || strings.HasSuffix(key, ":sub") || strings.HasPrefix(key, policy.PrincipalTag) {
			return nil
		}
		return values(key)
	}
}

// askPolicy returns the decision of the bucket policy about user. owner is the account of an IAM
// user, or "". If the policy is public and RestrictPublicBuckets is on, an Allow counts only for
// the bucket's owner and for services.
func (r *Request) askPolicy(user, owner string) policy.Decision {
	if r.Settings.Policy == nil || r.Action.NameFor(r.Versioned) == "" {
		return policy.None
	}
	q := r.PolicyRequest()
	q.User = user
	q.Owner = owner
	q.Condition = r.Caller.ConditionFor(r.Settings.Policy, r.Owner, r.Condition)
	d := r.Settings.Policy.Decide(&q)
	// Record the denying statement, if any, for the explanation of a refusal.
	r.Why.Denier = q.Denier()
	restricted := r.Settings.PublicPolicy && r.Settings.Block.Has(RestrictPublicBuckets)
	if d == policy.Allow && restricted && !r.Caller.is(r.Owner) && r.Caller.Service == "" {
		r.Why.Restricted = true
		return policy.None
	}
	return d
}

// decideByACL decides in a bucket where ACLs count, when the policy says nothing. isOwner says
// whether the caller belongs to the account that owns the bucket.
func decideByACL(r *Request, isOwner bool) Decision {
	// a.BucketACL and a.ObjectACL are the permissions that allow the action in the ACL of the
	// bucket and of the object, or 0 if none does. A bucket ACL without any grant keeps even the
	// owner from listing and writing.
	a := &r.Action
	listsOrWrites := a.BucketACL == acl.Read || a.BucketACL == acl.Write
	if isOwner && r.Settings.emptyACL() && listsOrWrites {
		return Decision{Denied, EmptyACL}
	}
	// The bucket's owner may do every action for which the ACL of an object does not matter.
	if isOwner && a.ObjectACL == 0 {
		return Decision{Allowed, BucketOwner}
	}
	if r.bucketACLAllows() {
		return Decision{Allowed, BucketACL}
	}
	if a.ObjectACL != 0 {
		return Decision{AskObject, ObjectACL}
	}
	return decideByInitiator(r)
}

// bucketACLAllows reports whether the bucket's ACL allows the action. WRITE lets a caller hide an
// object behind a delete marker, but never delete a version. The delivery of logs also needs
// READ_ACP, as in S3.
func (r *Request) bucketACLAllows() bool {
	if r.Action.BucketACL == 0 {
		return false
	}
	if r.Versioned && r.Action.VersionName != "" {
		return false
	}
	grants := r.Settings.ACL
	caller := r.Settings.aclCaller(r.Caller)
	if caller.LogDelivery && !grants.Allows(caller, acl.ReadACP) {
		return false
	}
	return grants.Allows(caller, r.Action.BucketACL)
}

// decideByInitiator is the last rule. An action on a multipart upload may still be allowed to
// whoever has started the upload. Everything else is denied.
func decideByInitiator(r *Request) Decision {
	if r.Action.Initiator && !r.Caller.Anonymous {
		return Decision{AskUpload, UploadInitiator}
	}
	return Decision{Denied, ImplicitDeny}
}

// Object has the facts that DecideObject needs besides the request.
type Object struct {
	Owner   cluster.UserID
	ACL     acl.ACL // nil stands for the private ACL, which grants everything to the owner
	Written time.Time
}

// DecideObject finishes a decision with the effect AskObject. p is the permission that the action
// needs. The owner of an object can always read and write its ACL, so that they cannot lock
// themselves out.
func DecideObject(caller Caller, s *Settings, p acl.Permission, o *Object) Decision {
	isOwner := caller.is(s.ObjectOwner(o.Owner, o.Written))
	isPrivate := o.ACL == nil
	isAboutACL := p == acl.ReadACP || p == acl.WriteACP
	if isOwner && (isPrivate || isAboutACL) {
		return Decision{Allowed, ObjectOwner}
	}
	if s.ObjectGrants(o.ACL, o.Written).Allows(s.aclCaller(caller), p) {
		return Decision{Allowed, ObjectACL}
	}
	return Decision{Denied, ImplicitDeny}
}

// DecideUpload finishes a decision with the effect AskUpload.
func DecideUpload(caller Caller, initiator cluster.UserID) Decision {
	if caller.is(initiator) {
		return Decision{Allowed, UploadInitiator}
	}
	return Decision{Denied, ImplicitDeny}
}
