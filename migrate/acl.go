package migrate

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"strings"

	"ostor/internal/s3client"
)

// accessControl is the reply to GetObjectAcl and GetBucketAcl.
type accessControl struct {
	Owner  string `xml:"Owner>ID"`
	Grants []struct {
		ID         string `xml:"Grantee>ID"`
		Group      string `xml:"Grantee>URI"`
		Permission string
	} `xml:"AccessControlList>Grant"`
}

// canned returns the name of the canned ACL with the same grants, or "" for a private ACL. The
// target has other users than the source, so only grants to groups mean the same there. The result
// "others" reports whether there are grants that the canned ACL lacks.
func (a *accessControl) canned() (name string, others bool) {
	for _, g := range a.Grants {
		// A group is a URI that ends with the group's name.
		group := g.Group[strings.LastIndexByte(g.Group, '/')+1:]
		switch {
		case g.Group == "" && g.ID == a.Owner: // the owner's own grant needs no copy
		// the owner's own grant at Garage, which names no owner
		case g.Group == "" && a.Owner == "" && len(a.Grants) == 1:
		case group == "AllUsers" && g.Permission == "READ":
			name = "public-read"
		case group == "AuthenticatedUsers" && g.Permission == "READ":
			name = cmp.Or(name, "authenticated-read")
		default:
			others = true
		}
	}
	return name, others
}

// aclOf returns the canned ACL of a version at the source, or of the bucket if o has no key. It
// calls note if the ACL cannot be read, or has grants that a canned ACL cannot express.
func aclOf(ctx context.Context, from *Store, o *object, note func(Finding)) (string, error) {
	q := url.Values{}
	if o.key != "" {
		q = o.query()
	}
	q.Set("acl", "")
	var doc accessControl
	_, _, err := from.send(ctx, request{method: http.MethodGet, bucket: o.bucket, key: o.key, query: q}, nil, &doc)
	switch {
	case s3client.HasStatus(err, http.StatusNotImplemented): // the store has no ACLs
		return "", nil
	case s3client.IsForbidden(err):
		note(Finding{Bucket: o.bucket, Key: o.key, Version: o.ID, What: "ACL",
			Reason: "the key of the source may not read it, so the copy is private"})
		return "", nil
	case err != nil:
		return "", err
	}
	name, others := doc.canned()
	if others {
		note(Finding{Bucket: o.bucket, Key: o.key, Version: o.ID, What: "ACL",
			Reason: "it has grants to users of the source, or to write: use a policy instead"})
	}
	return name, nil
}

// prepareACL copies the ownership controls and the ACL of a bucket, so that the target accepts ACLs
// for the bucket's objects if the source does.
func (m *Migration) prepareACL(ctx context.Context, bucket string) error {
	// Copy the public access block first. ACLs that the source ignores must not take effect at the
	// target while the objects are copied.
	block, err := m.From.get(ctx, bucket, blockName)
	if err == nil {
		// forExisting keeps only the flags that disable existing grants. The other flags would make
		// the target refuse the grants that are copied later.
		err = m.To.putIfAbsent(ctx, bucket, blockName, forExisting(block))
	}
	if err != nil && !s3client.IsForbidden(err) {
		return err
	}

	// Copy the ownership controls, which say whether the bucket can have ACLs.
	doc, err := m.From.get(ctx, bucket, "ownershipControls")
	if err != nil && !s3client.IsForbidden(err) {
		return err
	}
	// A bucket that is older than ownership controls has none, and behaves like ObjectWriter.
	if doc == nil {
		doc = []byte("<OwnershipControls><Rule><ObjectOwnership>ObjectWriter</ObjectOwnership></Rule>" +
			"</OwnershipControls>")
	}
	if err := m.To.put(ctx, bucket, "ownershipControls", doc); err != nil {
		return err
	}
	if strings.Contains(string(doc), "BucketOwnerEnforced") { // this setting disables ACLs
		return nil
	}

	// Copy the bucket's own ACL, as the name of a canned ACL. An object without a key stands for
	// the bucket. If the target refuses the ACL, that is a finding and no error.
	name, err := aclOf(ctx, m.From, &object{bucket: bucket}, m.find)
	if err != nil || name == "" {
		return err
	}
	_, _, err = m.To.send(ctx, request{method: http.MethodPut, bucket: bucket, query: url.Values{"acl": {""}},
		header: http.Header{"X-Amz-Acl": {name}}}, nil, nil)
	// codeOf is empty unless the error is a refusal by the target.
	if codeOf(err) != "" {
		m.find(Finding{Bucket: bucket, What: "ACL", Reason: "the target refuses " + name + ": " + err.Error()})
		return nil
	}
	return err
}
