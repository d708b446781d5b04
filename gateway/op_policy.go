package gateway

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strconv"

	"ostor/gateway/access"
	"ostor/gateway/policy"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/iam"
	"ostor/internal/text/parse"
)

// getBucketPolicy answers GetBucketPolicy with the document as it was stored. Only the principals
// that name IAM users who were renamed or deleted since are spelt differently.
func (g *Gateway) getBucketPolicy(c *call) (err error) {
	doc := attr(c.bkt.Attrs, cluster.AttrPolicy)
	if doc == nil {
		return s3.ErrNoSuchBucketPolicy
	}
	if g.plane.IAM() != nil {
		doc, err = g.plane.IAM().Shown(c.r.Context(), c.settings.Policy, doc)
		if err != nil {
			return err
		}
	}
	c.set("Content-Type", "application/json")
	c.set("Content-Length", strconv.Itoa(len(doc)))
	c.w.WriteHeader(http.StatusOK)
	_, err = c.w.Write(doc)
	return err
}

// maxPolicyText bounds the bytes of a bucket policy as it is sent, including its white space.
const maxPolicyText = 128 << 10

// fitPolicy removes the white space between the tokens of a policy that would otherwise be too
// long. Amazon does not count that space either. It returns any other policy as it was sent.
func fitPolicy(doc []byte) []byte {
	var compact bytes.Buffer
	if len(doc) <= policy.MaxBytes || json.Compact(&compact, doc) != nil {
		return doc
	}
	return compact.Bytes()
}

// putBucketPolicy answers PutBucketPolicy. It refuses a document that it does not understand
// completely, and says where the problem is. It ignores x-amz-confirm-remove-self-bucket-access,
// because an owner can always replace the policy.
func (g *Gateway) putBucketPolicy(c *call) error {
	doc, err := c.wholeBody(maxPolicyText)
	if err != nil {
		return err
	}
	if len(doc) == 0 {
		return s3.ErrMalformedPolicy.With("Policies must be valid JSON and the first byte must be '{'")
	}

	// Parse the policy. For a client of MinIO, first limit its resources to this bucket.
	doc = fitPolicy(c.dialect().policy(parse.Text(doc), c.bucket))
	p, err := policy.ParseWithRoles(doc, c.bucket)
	if err != nil {
		e, ok := errors.AsType[*policy.Error](err)
		if !ok {
			return err
		}
		if !json.Valid(doc) {
			return s3.ErrMalformedPolicy.With("Policies must be valid JSON: " + e.Error() + ".")
		}
		return s3.ErrMalformedPolicy.With(e.Error() + ".")
	}

	// The users that the policy names must exist. Skip those that the old policy names too, so that
	// a deleted user may stay in the policy.
	for _, id := range slices.DeleteFunc(p.Principals(), c.settings.Policy.Names) {
		_, known, err := g.knownUser(c.r.Context(), id)
		if err != nil {
			return err
		}
		if !known {
			return s3.ErrMalformedPolicy.With("Invalid principal in policy: there is no user " + id + ".")
		}
	}
	// Resolve the IAM users and roles that the policy refers to by name. Their ids are stored with
	// it.
	principals, err := g.namedPrincipals(c, p, doc)
	if err != nil {
		return err
	}

	// Store the policy, unless it is public and the newest record of the bucket blocks that.
	public := p.Public()
	err = g.updateBucket(c, func(b *cluster.Bucket) error {
		s, err := g.settingsOf(b)
		if err != nil {
			return err
		}
		if public && s.Block.Has(access.BlockPublicPolicy) {
			return c.refusePublic(access.BlockPublicPolicy)
		}
		b.Attrs = cluster.SetAttribute(b.Attrs, cluster.AttrPolicy, doc)
		b.Attrs = cluster.SetAttribute(b.Attrs, cluster.AttrPrincipals, principals)
		return nil
	})
	if err != nil {
		return err
	}
	return c.replyEmpty(http.StatusNoContent)
}

// namedPrincipals returns the value of cluster.AttrPrincipals for a policy: the ids of the IAM
// users and roles that the policy refers to by name. doc is the text of the policy.
func (g *Gateway) namedPrincipals(c *call, p *policy.Policy, doc []byte) ([]byte, error) {
	if g.plane.IAM() == nil {
		return nil, nil
	}
	ids, err := g.plane.IAM().Principals(c.r.Context(), p, c.settings.Policy)
	if err == nil {
		// Refuse a policy that names the account by its 12-digit number in a principal, because
		// that number would match nobody there.
		err = iam.CheckNumber(c.bkt.Owner, string(doc))
	}
	if errors.Is(err, iam.ErrPrincipal) {
		return nil, s3.ErrMalformedPolicy.With(iam.Sentence(err))
	}
	return access.EncodePrincipals(ids), err
}

// deleteBucketPolicy answers DeleteBucketPolicy.
func (g *Gateway) deleteBucketPolicy(c *call) error {
	err := g.updateBucket(c, func(b *cluster.Bucket) error {
		b.Attrs = cluster.SetAttribute(b.Attrs, cluster.AttrPolicy, nil)
		b.Attrs = cluster.SetAttribute(b.Attrs, cluster.AttrPrincipals, nil)
		return nil
	})
	if err != nil {
		return err
	}
	return c.replyEmpty(http.StatusNoContent)
}

// getBucketPolicyStatus answers GetBucketPolicyStatus.
func (g *Gateway) getBucketPolicyStatus(c *call) error {
	return c.replyXML(func(x *s3.XML) {
		x.Begin("PolicyStatus")
		x.Bool("IsPublic", c.settings.Public())
		x.Close("PolicyStatus")
	})
}
