package gateway

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"strings"

	"ostor/gateway/access"
	"ostor/gateway/admin"
	"ostor/gateway/policy"
	"ostor/gateway/s3"
	"ostor/internal/fault"
)

// explain says whether the request that q describes would be allowed, and which rule decides. It
// makes up a call, and decides in the same way as for a real request.
func (g *Gateway) explain(ctx context.Context, q *admin.Question) (admin.Explanation, error) {
	action, versioned, err := actionNamed(q.Action)
	if err != nil {
		return admin.Explanation{}, err
	}
	// "assumed" has the values of condition keys that the question supplies.
	bucket, key, assumed := askedAbout(q, action)
	c := &call{g: g, bucket: bucket, key: key, rights: rightsState{assumed: assumed}}
	c.r = (&http.Request{Method: http.MethodGet, URL: &url.URL{}, Header: http.Header{}}).WithContext(ctx)

	// Set the sender, as authentication would.
	if q.User == 0 { // the question names no user
		c.who.anonymous = true
	} else {
		cred, err := g.accounts.Identity(ctx, q.User)
		if errors.Is(err, s3.ErrInvalidAccessKeyID) {
			return admin.Explanation{Rule: "UserDisabled",
				Reason: "the user does not exist, or the user or their account is disabled"}, nil
		}
		if err != nil {
			return admin.Explanation{}, err
		}
		if q.Key != "" {
			cred, err = g.accounts.Lookup(ctx, q.Key)
			if errors.Is(err, s3.ErrInvalidAccessKeyID) {
				return admin.Explanation{Rule: "KeyDisabled", Reason: "the access key is switched off or expired"}, nil
			}
			if err != nil {
				return admin.Explanation{}, err
			}
		}
		c.sig = &s3.Signature{Version: 4, Credential: cred, Time: g.clock()}
		c.who = principalOf(&cred)
	}
	// These three actions concern the account, and no existing bucket.
	if action.Name == policy.ListBuckets || action.Name == newBucket.Name || action.Name == listenToAccount.Name {
		return c.explainAccount(action)
	}

	// Find the bucket and decide, as authorisation would.
	c.bkt, err = g.freshBucket(ctx, bucket)
	if err != nil {
		if fault.KindOf(err) == fault.NoBucket {
			err = fault.New(fault.NotFound, "there is no bucket %q", bucket)
		}
		return admin.Explanation{}, err
	}
	c.settings, err = g.settingsOf(c.bkt)
	if err != nil {
		return admin.Explanation{}, err
	}
	t := c.target()
	t.versioned = versioned
	d, err := c.decide(&t, action)
	if err != nil {
		return admin.Explanation{}, err
	}
	if action.OwnerAlways && d.Effect == access.Allowed && c.who.user != c.bkt.Owner {
		return admin.Explanation{Rule: string(access.OwnerManagesPolicy),
			Reason: "only the owner of a bucket can manage its policy"}, nil
	}

	// Finish a decision that depends on the upload or the object, as the handler would.
	r := c.accessRequest(&t, action)
	cond := c.conditionsOf(&t, action)
	r.Condition = cond.values
	switch d.Effect {
	case access.AskUpload:
		return admin.Explanation{Rule: string(d.Rule), Reason: "only the user that started the upload may do it"}, nil
	case access.AskObject:
		if key == "" {
			return admin.Explanation{}, fault.New(fault.Invalid, "%s is done to an object: name one, as in %s/KEY",
				action.Name, bucket)
		}
		e := cond.lookup()
		if cond.err != nil {
			return admin.Explanation{}, cond.err
		}
		if e.Key == "" { // the entry is zero if the object does not exist
			return admin.Explanation{}, fault.New(fault.NotFound, "there is no object %q in bucket %s", key, bucket)
		}
		list, err := objectACL(e)
		if err != nil {
			return admin.Explanation{}, err
		}
		d.Decision = access.DecideObject(r.Caller, c.settings, action.ObjectACL,
			&access.Object{Owner: e.Owner, ACL: list, Written: e.Begun()})
	}
	return admin.Explanation{Allowed: d.Effect == access.Allowed, Rule: string(d.Rule), Reason: reasonFor(&r, d)}, nil
}

// explainAccount explains the decision about an action on the account, which needs no existing
// bucket, such as ListAllMyBuckets or CreateBucket.
func (c *call) explainAccount(a access.Action) (admin.Explanation, error) {
	switch err := c.authorizeAccount(a); {
	case c.who.anonymous:
		return admin.Explanation{Rule: string(access.ImplicitDeny), Reason: "anonymous requests have no buckets"}, nil
	case err == nil:
		return admin.Explanation{Allowed: true, Rule: string(access.BucketOwner),
			Reason: "every user may list and create their own buckets"}, nil
	case errors.Is(err, s3.ErrAccessDenied):
		return admin.Explanation{Rule: string(access.IdentityDenies),
			Reason: "the policies of the user do not allow it"}, nil
	default:
		return admin.Explanation{}, err
	}
}

// reasons explains each rule of package access that needs no details, as a part of a sentence.
var reasons = map[access.Rule]string{
	access.NeedsSignature:     "anonymous requests can never do it",
	access.OwnerManagesPolicy: "an owner can always manage the policy of their bucket",
	access.EmptyACL:           "the ACL of the bucket is empty",
	access.BucketOwner:        "the bucket belongs to the user or to their account",
	access.BucketACL:          "the ACL of the bucket allows it",
	access.ObjectOwner:        "the object belongs to the user or to their account",
	access.ObjectACL:          "the ACL of the object allows it",
	access.ImplicitDeny:       "neither the policy of the bucket nor an ACL allows it",
}

// reasonFor returns a sentence that says why a request is allowed or refused.
func reasonFor(r *access.Request, d decision) string {
	if d.Effect == access.Denied {
		return d.refusalReason()
	}
	q := r.PolicyRequest()
	text := reasons[d.Rule]
	if d.Rule == access.PolicyAllows {
		text = r.Settings.Policy.Which(&q, policy.Allow) + " in the policy of the bucket allows it"
	}

	// Add what the caller's own policies say, if they were asked.
	switch own := d.why.Identity; {
	case own.Policy != nil:
		text += ", and " + own.Policy.Policy.Which(&q, policy.Allow) + " in the policy of " + own.Policy.Name +
			" allows it"
	case own.Layer != nil:
		text += ", and no policy of " + own.Layer.Of + " allows it"
	}
	return text
}

// askedAbout returns the bucket, the key and the condition values of a question about access. For a
// listing of s3://BUCKET/PATH, the path is the prefix and not a key, as it is for the AWS tools.
func askedAbout(q *admin.Question, a access.Action) (bucket, key string, conditions map[string][]string) {
	name, isAddress := strings.CutPrefix(strings.TrimPrefix(q.Resource, "arn:aws:s3:::"), "s3://")
	bucket, key, _ = strings.Cut(name, "/")
	// The prefix s3:ListBucket matches the actions for listing keys, versions and uploads.
	if !isAddress || !strings.HasPrefix(a.Name, listKeys.Name) {
		return bucket, key, q.Conditions
	}
	conditions = map[string][]string{"s3:prefix": {key}}
	maps.Copy(conditions, q.Conditions)
	return bucket, "", conditions
}

// actionNamed finds an action by its name in policies, with or without "s3:", or else by the name
// of an operation that needs it. The result "versioned" says that text names the variant of the
// action for a specific version, such as s3:GetObjectVersion.
func actionNamed(text string) (a access.Action, versioned bool, err error) {
	plain := strings.TrimPrefix(strings.ToLower(text), "s3:")
	name := "s3:" + plain
	for i := range operations {
		needs := operations[i].needs
		if needs.Name != "" && strings.EqualFold(needs.Name, name) {
			return needs, false, nil
		}
		if needs.VersionName != "" && strings.EqualFold(needs.VersionName, name) {
			return needs, true, nil
		}
	}
	if strings.EqualFold(name, bypassGovernance.Name) { // no operation needs this action by itself
		return bypassGovernance, false, nil
	}
	for i := range operations {
		if op := &operations[i]; op.needs.Name != "" && strings.EqualFold(op.name, plain) {
			return op.needs, false, nil
		}
	}
	return a, false, fault.New(fault.Invalid, "%q is no action or operation of S3, such as s3:GetObject or "+
		"ListObjectsV2", text)
}
