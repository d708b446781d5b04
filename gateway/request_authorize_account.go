package gateway

import (
	"ostor/gateway/access"
	"ostor/gateway/policy"
	"ostor/internal/cluster"
)

// This file authorises requests about an account instead of one bucket, and decides which buckets a
// caller sees in a list.

// authorizeAccount returns AccessDenied unless the caller's own policies allow an action on their
// account.
func (c *call) authorizeAccount(a access.Action) error {
	if c.who.identity == nil || a.Name == "" { // no policies restrict the caller, or no right is needed
		return nil
	}
	d, why, err := c.ownBucketConditions(c.bucket, a).askAccount(a)
	if err == nil && d != policy.Allow {
		err = c.refuseAccount(a, why)
	}
	return err
}

// ownBucketConditions returns the condition keys of an action on a bucket of the caller's account,
// which may not exist yet.
func (c *call) ownBucketConditions(name string, a access.Action) *conditions {
	return c.conditionsOf(&target{bucket: &cluster.Bucket{Name: name, Owner: c.who.user, Location: c.g.region}}, a)
}

// askAccount asks the caller's own policies about an action on a bucket of their account. f must
// come from ownBucketConditions.
func (f *conditions) askAccount(a access.Action) (policy.Decision, policy.Reason, error) {
	user, owner := f.c.who.caller().PolicyIDs()
	d, why := f.c.who.identity.Decide(&policy.Request{User: user, Owner: owner, Action: a.Name,
		Resource: f.bucket.Name, Condition: f.values, Work: &f.c.rights.policyWork})
	return d, why, f.err
}

// authorizeBucketList authorizes ListBuckets. It refuses the request only if a statement denies it.
// If it is neither denied nor allowed by a policy of the caller, the request goes on with the
// decision ImplicitDeny, and lists only the buckets that the caller may use: see bucketScope.
func (c *call) authorizeBucketList() error {
	if c.who.identity == nil {
		return nil
	}
	const wholeAccount = "" // in place of a bucket name
	d, why, err := c.ownBucketConditions(wholeAccount, c.op.needs).askAccount(c.op.needs)
	if err == nil && isExplicitDeny(d, why) {
		return c.refuseAccount(c.op.needs, why)
	}
	if d != policy.Allow {
		c.rights.decision.Decision = access.Decision{Effect: access.Denied, Rule: access.ImplicitDeny}
	}
	c.rights.decision.why.Identity = why
	return err
}

// bucketScope says which buckets of their account a caller may know of.
type bucketScope uint8

const (
	usableBuckets bucketScope = iota // only the buckets that the caller may use: see seesBucket
	allBuckets
)

// bucketScope returns which buckets ListBuckets may show after the decision of authorizeBucketList.
func (d *decision) bucketScope() bucketScope {
	if d.Rule == access.ImplicitDeny {
		return usableBuckets
	}
	return allBuckets
}

// seesBucket reports whether the caller's own policies let them list the top folder of a bucket, or
// ask for its location. Tools send one of these requests to each bucket that they show.
func (c *call) seesBucket(name string) (bool, error) {
	for _, a := range [...]access.Action{listKeys, only("s3:GetBucketLocation")} {
		top := c.ownBucketConditions(name, a)
		top.assumed = map[string][]string{"s3:prefix": {""}, "s3:delimiter": {"/"}}
		d, _, err := top.askAccount(a)
		if err != nil {
			return false, err
		}
		if d == policy.Allow {
			return true, nil
		}
		if c.rights.policyWork.Load() > maxPolicyWork {
			return false, errPolicyWork
		}
	}
	return false, nil
}

// listsBucket reports whether the caller's own policies let them list a whole bucket.
func (c *call) listsBucket(name string) (bool, error) {
	whole := c.ownBucketConditions(name, listKeys)
	whole.assumed = map[string][]string{"s3:prefix": {""}}
	d, _, err := whole.askAccount(listKeys)
	if err == nil && c.rights.policyWork.Load() > maxPolicyWork {
		err = errPolicyWork
	}
	return d == policy.Allow, err
}
