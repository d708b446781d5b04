package gateway

import (
	"errors"
	"log/slog"
	"strings"

	"ostor/gateway/access"
	"ostor/gateway/policy"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/observe/logkey"
)

// A refusal tells the client why, in Amazon's words (S3 User Guide, "Troubleshoot access denied
// (403 Forbidden) errors in Amazon S3"). Programs match these messages, so their form must stay.
// Three rules keep a message from revealing too much:
//
//  1. Only a caller whose account owns all buckets of the request gets more than "Access Denied."
//
//     Why: even the name of the refused action reveals another account's rules. For example, a copy
//     that fails at its source has passed the policy of its destination.
//
//  2. If the decision depended on the object, a caller who may not list its key gets the same
//     message as for a missing key.
//
//     Why: otherwise the message would show that the key exists.
//
//  3. Whoever holds a presigned URL or a signed form counts as a stranger.
//
//     Why: these are made to be passed on, and the message has the names of the signer.

// isInsider reports whether the caller's account owns all buckets of the request, including the
// source of a copy. If b is not nil, the account must own that bucket too.
func (c *call) isInsider(b *cluster.Bucket) bool {
	owns := func(b *cluster.Bucket) bool {
		if b == nil {
			return true
		}
		return c.who.user != 0 && b.Owner == c.who.user
	}
	if c.record.copied != nil && !owns(c.record.copied.target.bucket) {
		return false
	}
	return owns(b) && owns(c.bkt)
}

// mayLearnWhy reports whether the reply may say why the request was refused. The caller's account
// must own the buckets of the request. If b is not nil, it must own that bucket too. The caller
// must not use a presigned URL or a form.
func (c *call) mayLearnWhy(b *cluster.Bucket) bool {
	presigned := c.sig != nil && c.sig.Presigned
	return c.isInsider(b) && c.form == nil && !presigned
}

// refuse returns AccessDenied for an action that d has not allowed.
func (c *call) refuse(t *target, a access.Action, d decision) error {
	if d.Rule == access.NeedsSignature {
		return c.refuseAs(errAnonymous, t, a, d)
	}
	r := c.refuseAs(s3.ErrAccessDenied, t, a, d)
	// The decision has depended on the stored object, so the refusal could reveal that the object
	// exists.
	if d.onObject {
		return c.hideExistence(t, r)
	}
	return r
}

// refuseAs returns the refusal of an action. The client gets an AccessDenied that names the reason
// if the caller may learn it, and otherwise the error toStrangers. refuseAs logs at level Debug
// which rule has decided.
func (c *call) refuseAs(toStrangers error, t *target, a access.Action, d decision) *refusal {
	c.g.log.LogAttrs(c.r.Context(), slog.LevelDebug, "access denied", slog.String(logkey.RequestID, c.id),
		slog.String(logkey.Operation, c.op.String()), slog.String("rule", string(d.Rule)))
	r := &refusal{error: toStrangers, bucket: t.bucket, key: t.key, settings: t.settings,
		action: a.NameFor(t.versioned), decision: d}
	if r.action != "" && c.mayLearnWhy(t.bucket) {
		r.error = s3.ErrAccessDenied.With(c.mayNot(r.action, t.bucket.Name, t.key) + d.policyClause(r.action))
	}
	return r
}

// refuseAccount returns AccessDenied for an action on the caller's account, which the caller's own
// policies have not allowed.
func (c *call) refuseAccount(a access.Action, why policy.Reason) error {
	t := target{bucket: &cluster.Bucket{Name: c.bucket, Owner: c.who.user}}
	return c.refuseAs(s3.ErrAccessDenied, &t, a, refusedByIdentity(why))
}

// refusedByIdentity returns the decision for a request that the caller's own policies have refused.
func refusedByIdentity(why policy.Reason) decision {
	return decision{Decision: access.Decision{Effect: access.Denied, Rule: access.IdentityDenies},
		why: access.Why{Identity: why}}
}

// refuseMissing returns AccessDenied in place of the error for a missing key. The parameter
// "listing" is the decision that has not allowed the caller to list that key.
func (c *call) refuseMissing(t *target, listing decision) error {
	// Describe the refusal as one of listing the bucket, so the target has no key.
	r := c.refuseAs(errHidden, &target{bucket: t.bucket, settings: t.settings}, listKeys, listing)
	r.reason = "The key or version does not exist, which the caller may only learn with s3:ListBucket."
	r.hidden = true
	if c.mayLearnWhy(t.bucket) {
		r.error = c.mayNotList(t, &listing)
	}
	return r
}

// hideExistence makes the refusal r look like the refusal for a missing key, unless the caller may
// list the key of t. So the reply does not reveal that the object exists.
func (c *call) hideExistence(t *target, r *refusal) error {
	if !c.isInsider(t.bucket) {
		return r // other accounts get the same plain reply for a missing key anyway
	}
	// A caller who may not list the key gets the error of a refused listing, and must not see the
	// real explanation. If the right to list cannot be decided, the caller gets a plain
	// AccessDenied.
	switch listing, err := c.decideListing(t); {
	case err != nil:
		r.error = s3.ErrAccessDenied
		r.hidden = true
	case listing.Effect != access.Allowed:
		r.hidden = true
		if c.mayLearnWhy(t.bucket) {
			r.error = c.mayNotList(t, &listing)
		}
	}
	return r
}

// mayNotList returns the AccessDenied for a caller of the bucket's own account who lacks
// s3:ListBucket. They get it both for a missing key and for an object that they may not use.
func (c *call) mayNotList(t *target, listing *decision) error {
	const noKey = "" // a listing is an action on the bucket
	return s3.ErrAccessDenied.With(c.mayNot(listKeys.Name, t.bucket.Name, noKey) + listing.policyClause(listKeys.Name) +
		". Without that permission, a missing key gets the same answer as an object that the user may not use.")
}

// refusePublic returns AccessDenied for a public ACL or policy that Block Public Access forbids.
func (c *call) refusePublic(setting access.PublicAccessBlock) error {
	because := "public ACLs are prevented by the BlockPublicAcls setting in S3 Block Public Access."
	if setting == access.BlockPublicPolicy {
		because = "public policies are prevented by the BlockPublicPolicy setting in S3 Block Public Access."
	}
	capitalised := "P" + because[1:] // both texts begin with "public"
	r := &refusal{error: s3.ErrAccessDenied, reason: capitalised}
	if c.g.settings.blockPublic() {
		r.reason += " The operator has turned it on for all buckets."
	}
	if c.mayLearnWhy(nil) {
		t := c.target()
		r.error = s3.ErrAccessDenied.With(c.mayNot(c.op.needs.NameFor(t.versioned), c.bucket, c.key) + " because " +
			because)
	}
	return r
}

// explainBypass explains a refusal by object lock further, if the caller has asked to bypass a
// governance retention but lacks that right. It returns other errors as they are.
func (c *call) explainBypass(err error, key, version string) error {
	lock, ok := errors.AsType[*refusal](err)
	if !ok || !lock.byLock || !c.asksBypass() {
		return err
	}
	t := c.targetKey(key, version)
	d, decideErr := c.decide(&t, bypassGovernance)
	if decideErr != nil || d.Effect == access.Allowed {
		return err
	}
	// Build a refusal that names the missing right to bypass, and keeps the reason of the lock. A
	// caller who may learn why gets both messages.
	r := c.refuseAs(s3.ErrLocked, &t, bypassGovernance, d)
	r.reason = lock.reason
	r.byLock = true
	if c.mayLearnWhy(nil) {
		r.error = s3.ErrLocked.With(s3.ErrLocked.Message + " " + errorFor(r.error).Message)
	}
	return r
}

// mayNot returns the beginning of the message of an AccessDenied: who may not do what.
func (c *call) mayNot(action, bucket, key string) string {
	text := "User: " + c.who.arn() + " is not authorized to perform: " + action
	if bucket == "" {
		return text
	}
	return text + ` on resource: "` + resourceARN(bucket, key) + `"`
}

// policyClause returns the end of the message of an AccessDenied: which kind of policy has refused
// an action.
func (d *decision) policyClause(action string) string {
	// The field own.Denier is the statement of the caller's own policies that denies the action,
	// and d.why.Denier is that of the bucket's policy. If neither is set, no policy has allowed the
	// action.
	own := d.why.Identity
	kind := "resource-based policy"
	if d.Rule == access.IdentityDenies && d.why.Denier.IsZero() {
		kind = own.Layer.Kind.String()
	}
	switch {
	case own.Denier.IsZero() && d.why.Denier.IsZero():
		return " because no " + kind + " allows the " + action + " action"
	case strings.HasPrefix(kind, "i"): // "identity-based policy" needs the article "an"
		return " with an explicit deny in an " + kind
	}
	return " with an explicit deny in a " + kind
}
