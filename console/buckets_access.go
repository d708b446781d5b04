package console

import (
	"cmp"
	"context"
	"slices"
	"time"

	"ostor/gateway/acl"
	"ostor/internal/s3client"
)

// accessLabel says whether a bucket is public.
type accessLabel struct{ Text, Why string }

const (
	// labelsAtOnce is how many buckets of a list get their access label with the page. The browser
	// fetches each further label when its row comes into view.
	labelsAtOnce = 20
	// labelTime is how long a list of buckets waits for its first access labels.
	labelTime = time.Second
)

// accessOf returns the label that says whether a bucket is public. It asks the gateway, which
// considers the policy, the ACL and the public access blocks.
func (req *request) accessOf(ctx context.Context, bucket string) *accessLabel {
	public, err := req.s3().GetBucketPolicyStatus(ctx, bucket)
	switch {
	case s3client.HasCode(err, "AccessDenied"):
		return &accessLabel{"access unknown", "Your key lacks the permission s3:GetBucketPolicyStatus."}
	case err != nil:
		return &accessLabel{"access unknown", "The bucket's settings could not be read. Load the page again."}
	case public:
		return &accessLabel{"public", "The bucket's policy or ACL allows something to everybody."}
	}
	return &accessLabel{"private",
		"The bucket's policy and ACL give the public no access. The ACLs of single objects are not checked."}
}

// labelBuckets finds out for the first buckets of a list whether they are public. It stops after
// labelTime.
func (req *request) labelBuckets(buckets []ownBucket) {
	ctx, cancel := context.WithTimeout(req.r.Context(), labelTime)
	defer cancel()
	for i := range min(len(buckets), labelsAtOnce) {
		access := req.accessOf(ctx, buckets[i].Name)
		if ctx.Err() != nil {
			return
		}
		buckets[i].Access = access
	}
}

// showAccess sends the label "public" or "private" for one row of the list of buckets.
func (req *request) showAccess() error {
	return req.fragment("buckets", "access", req.accessOf(req.r.Context(), req.bucket()))
}

// publicGroups has the words for the two groups with which an ACL makes a bucket public.
var publicGroups = map[string]string{
	acl.AllUsers.URI(): "everybody", acl.AuthenticatedUsers.URI(): "every account",
}

// readWriters lists who, besides the owner, may write according to the bucket's ACL. The console
// cannot change that ACL.
func (req *request) readWriters(p *settingsPage) error {
	out, err := req.s3().GetBucketACL(req.r.Context(), p.Bucket)
	if err != nil {
		return err
	}
	for _, g := range out.Grants {
		// name stays empty for the owner, and for other groups than the public ones.
		name := publicGroups[g.Grantee.URI]
		id := g.Grantee.ID
		if id != "" && id != out.Owner.ID {
			name = "the account " + cmp.Or(g.Grantee.DisplayName, id)
		}
		writes := g.Permission == "WRITE" || g.Permission == "FULL_CONTROL"
		if writes && name != "" && !slices.Contains(p.Writers, name) {
			p.Writers = append(p.Writers, name)
		}
	}
	return nil
}
