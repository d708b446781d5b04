package gateway

import (
	"cmp"
	"errors"
	"strings"
	"sync"

	"ostor/gateway/access"
	"ostor/gateway/internal/objectkey"
	"ostor/gateway/policy"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/iam"
	"ostor/internal/observe/requests"
)

// explained is what the gateway can say about a failed request, beyond the error that the client
// gets. Of its fields, only reason may have facts that the caller's account must not learn.
type explained struct {
	action, resource string // such as s3:GetObject and arn:aws:s3:::photos/a.jpg; "" if none
	reason           string // one or two sentences for the operator; "" if the error says it all
	// private says that only operators may see reason, because it reveals the rules of another
	// account, or other facts that the caller must not learn.
	private bool
	// sender is the owner of the access key that the request has named, even with a wrong
	// signature. See unknownSender for a key that ostor does not know.
	sender requests.Sender
	keys   int // how many keys of a DeleteObjects were refused; the other fields describe the first
}

// refused keeps the errors of a request, so that call.explanation can describe them later.
type refused struct {
	err error // the error with which the request has ended

	// The keys of a DeleteObjects are deleted in parallel, so mu guards the fields below.
	mu     sync.Mutex
	keys   int   // how many keys were refused
	first  int   // the index of the first refused key
	keyErr error // the error of the first refused key
}

// addKey records that the key with index i of a DeleteObjects was refused. It keeps only the error
// of the key with the lowest index.
func (r *refused) addKey(i int, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.keys++
	if r.keyErr == nil || i < r.first {
		r.first = i
		r.keyErr = err
	}
}

// hasRefusedKeys reports whether a DeleteObjects has refused some of its keys.
func (c *call) hasRefusedKeys() bool { return c.result.refused.keys > 0 }

// explanation says why a request has failed. It calls no server and evaluates no policy.
func (c *call) explanation() (x explained) {
	err := c.result.refused.err
	t := c.target()
	if err == nil && c.hasRefusedKeys() { // explain the first refused key of a DeleteObjects
		first := &c.record.deleted[c.result.refused.first]
		err = c.result.refused.keyErr
		t = c.targetKey(first.Key, first.VersionID)
		x.keys = c.result.refused.keys
	}
	if c.op != nil && c.op.needs.Name != "" {
		x.action = c.op.needs.NameFor(t.versioned)
		x.resource = resourceARN(c.bucket, t.key)
	}
	x.sender = c.tracedSender()

	// Find the reason by the kind of the error. A reason that concerns the bucket's encryption is
	// private, unless the caller's account owns the bucket.
	if k, ok := errors.AsType[*keyRefusal](err); ok {
		x.reason = c.signatureReason(k)
		return x
	}
	r, ok := errors.AsType[*refusal](err)
	switch {
	case ok:
		c.explainRefusal(r, &x)
	case errors.Is(err, s3.ErrSignatureDoesNotMatch):
		x.reason = "The secret key is right, but a signed chunk of the body is not. The body was changed on its " +
			"way, or the client signs chunks wrongly."
	case errors.Is(err, objectkey.ErrKeyDenied):
		x.reason = reasonKeyDenied
		// isInsider(nil) reports whether the caller's account owns all buckets of the request.
		x.private = !c.isInsider(nil)
	case errors.Is(err, objectkey.ErrCustomerBlocked):
		x.reason = "The encryption settings of the bucket block SSE-C."
		x.private = !c.isInsider(nil)
	}
	return x
}

const reasonKeyDenied = "The key management service denies ostor the use of the key."

// refusal wraps the error that the client gets, and adds the facts that explain it to operators.
type refusal struct {
	error
	// The field "reason" consists of whole sentences. The explanation of the field "decision" is
	// appended to it.
	reason string
	bucket *cluster.Bucket // the bucket whose rules have refused; nil = the bucket of the request
	hidden bool            // the explanation shows whether an object exists, so the caller must not see it
	byLock bool            // object lock has refused the request: see isLocked

	// These fields describe the action that was refused. action is "" if there is none.
	action, key string
	decision    decision
	settings    *access.Settings // the access settings of bucket; nil if the bucket need not exist
}

func (r *refusal) Unwrap() error { return r.error }

// denied returns a plain AccessDenied, with a reason that the client does not see.
func denied(reason string) error { return deniedIn(nil, reason) }

// deniedIn is like denied, for a rule of the bucket b. That may be the source bucket of a copy.
func deniedIn(b *cluster.Bucket, reason string) error {
	return &refusal{error: s3.ErrAccessDenied, reason: reason, bucket: b}
}

// lockRefusal returns a refusal by object lock. reply is the error that the client gets. The reason
// for operators is the lock that a name server has named in err.
func lockRefusal(reply *s3.Error, err error) error {
	lock, ok := errors.AsType[fault.Lock](err)
	if !ok {
		lock = lockOfOldServer(err)
	}
	return &refusal{error: reply, reason: iam.Sentence(lock), byLock: reply == s3.ErrLocked}
}

// lockOfOldServer returns the description of the lock in the error of a name server of a release up
// to 0.5.0, which sends only a text.
func lockOfOldServer(err error) fault.Lock {
	const start = "the version is "
	_, lock, _ := strings.Cut(err.Error(), start) //nolint:gocritic // the texts of a release never change
	return fault.Lock(start + cmp.Or(lock, "protected by object lock"))
}

// isLocked reports whether an error is s3.ErrLocked, with or without further explanations.
func isLocked(err error) bool {
	r, ok := errors.AsType[*refusal](err)
	return ok && r.byLock
}

// explainRefusal fills x with the facts of a refusal, and decides whether only operators may see
// them.
func (c *call) explainRefusal(r *refusal, x *explained) {
	x.reason = r.reason
	// The reason is only for operators if the refusal is marked as hidden, or if the request
	// touches a bucket of another account.
	x.private = r.hidden || !c.isInsider(r.bucket)
	if r.action == "" {
		return
	}

	// Name the refused action, and the rule that has refused it.
	resource := resourceARN(r.bucket.Name, r.key)
	// If only operators may see the explanation, even the name of the action would reveal too much.
	if !x.private {
		x.action = r.action
		x.resource = resource
	}
	what := r.action
	if resource != resourceARN(c.bucket, c.key) { // the source of a copy, or one key of a DeleteObjects
		what += " on " + resource
	}
	d := &r.decision
	x.reason = strings.TrimSpace(r.reason+" "+what) + " is refused, because " + d.refusalReason() + "." + r.aclNote()
	// If a policy of the operator has denied the action, hide the reason. Customers must not see
	// the names of the operator's groups and statements. own.Denier is the statement in the
	// caller's own policies that has denied it, if any.
	if own := d.why.Identity; !own.Denier.IsZero() && own.Layer.Kind == policy.IdentityBased {
		x.private = x.private || !own.Policy.Policy.OfCustomer()
	}
}

// refusalReason returns the part of a sentence that says which policy or rule has refused a
// request. It evaluates no policy.
func (d *decision) refusalReason() string {
	switch own := d.why.Identity; {
	case !own.Denier.IsZero():
		return own.Denier.String() + " in the policy of " + own.Policy.Name + " denies it"
	case !d.why.Denier.IsZero():
		return d.why.Denier.String() + " in the policy of the bucket denies it"
	case d.Rule == access.IdentityDenies:
		return "no policy of " + own.Layer.Of + " allows it"
	case d.why.Restricted:
		return "the policy of the bucket is public, and RestrictPublicBuckets of Block Public Access is on"
	}
	return reasons[d.Rule]
}

// aclNote returns a sentence that says why no ACL has allowed the request, or "" if there is
// nothing to say. The sentence begins with a space.
func (r *refusal) aclNote() string {
	d := &r.decision
	if d.Rule != access.ImplicitDeny {
		return ""
	}
	publicACL := d.publicACL
	// d.owner is the owner of the object whose ACL has refused the request. If it is 0, no ACL of
	// an object has refused, so the bucket's ACL counts.
	if d.owner == 0 {
		publicACL = publicACL || r.settings.ACL.Public()
	}
	switch {
	case r.settings.Ownership == access.BucketOwnerEnforced:
		return " ACLs do not count in this bucket (BucketOwnerEnforced)."
	case publicACL && r.settings.Block.Has(access.IgnorePublicACLs):
		return " The ACL is public, but IgnorePublicAcls of Block Public Access is on."
	case d.owner != 0 && d.owner != r.bucket.Owner:
		return " The object belongs to the account " + d.owner.String() + "."
	}
	return ""
}

// resourceARN names a bucket or an object as policies do. It returns "" without a bucket.
func resourceARN(bucket, key string) string {
	switch {
	case bucket == "":
		return ""
	case key == "":
		return "arn:aws:s3:::" + bucket
	}
	return "arn:aws:s3:::" + bucket + "/" + key
}
