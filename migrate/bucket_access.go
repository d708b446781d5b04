package migrate

import (
	"bytes"
	"context"
	"encoding/xml"
	"regexp"

	"ostor/gateway/policy"
	"ostor/internal/iam/miniopolicy"
	"ostor/internal/s3client"
)

// blockName is the subresource of a bucket's public access block.
const blockName = "publicAccessBlock"

// publicAccessBlock has the four flags of a bucket's public access block. The root element may have
// any name, because Ceph 16 uses its own.
type publicAccessBlock struct {
	BlockPublicAcls, BlockPublicPolicy      bool // these flags refuse new public grants
	IgnorePublicAcls, RestrictPublicBuckets bool // these flags disable existing public grants
}

// readBlock parses the document of a public access block.
func readBlock(doc []byte) (b publicAccessBlock) {
	// cannot fail, because callers pass only documents that the target has accepted
	_ = xml.Unmarshal(doc, &b)
	return b
}

// forExisting returns the public access block doc with only the flags that disable existing grants.
// These flags are set before the grants are copied. The other two flags are set afterwards, because
// they would make the target refuse the grants.
func forExisting(doc []byte) []byte {
	var root element
	doc = adapt(blockName, doc)
	if xml.Unmarshal(doc, &root) != nil {
		return doc
	}
	for _, name := range []string{"BlockPublicAcls", "BlockPublicPolicy"} {
		if e := root.child(name); e != nil {
			e.Text = "false"
		}
	}
	doc, _ = xml.Marshal(&root) // a tree of strings always marshals
	return doc
}

// configureAccess copies the policy and the public access block of a bucket. The copy is never open
// to more people than the source, also not for a moment.
func (m *Migration) configureAccess(ctx context.Context, bucket string) error {
	// Set the flags of the block that disable existing grants, before the policy can grant
	// anything.
	block, blockErr := m.From.get(ctx, bucket, blockName)
	// Migration.examine reports it if the public access block cannot be read.
	unknown := s3client.IsForbidden(blockErr)
	if blockErr == nil {
		blockErr = m.To.putIfAbsent(ctx, bucket, blockName, forExisting(block))
	}
	if !unknown {
		if err := m.leftOut(bucket, blockName, blockErr); err != nil {
			return err
		}
	}
	hasBlock := blockErr == nil
	if err := m.copyPolicy(ctx, bucket, hasBlock); err != nil {
		return err
	}

	// The flags that refuse new grants come last, because they would refuse a public policy.
	if !hasBlock || block == nil {
		return nil
	}
	return m.leftOut(bucket, blockName, m.To.completeBlock(ctx, bucket, block))
}

// copyPolicy copies the policy of a bucket. hasBlock is false if the bucket's public access block
// could not be read or copied. A public policy is then left out, because the block may restrict it.
func (m *Migration) copyPolicy(ctx context.Context, bucket string, hasBlock bool) error {
	doc, err := m.From.get(ctx, bucket, "policy")
	if s3client.IsForbidden(err) {
		return nil // Migration.examine reports that the policy is unreadable
	}
	if err != nil {
		return m.leftOut(bucket, "policy", err)
	}
	if doc != nil {
		doc, err = m.translatePolicy(ctx, bucket, doc)
		if err != nil {
			return err
		}
	}
	if p, err := policy.ParseWithRoles(doc, bucket); err == nil && p.Public() && !hasBlock {
		m.find(Finding{Bucket: bucket, What: "policy", Reason: "it is left out, because it lets everybody in, " +
			"and the public access block that may restrict it is not copied"})
		return nil
	}
	return m.leftOut(bucket, "policy", m.To.putIfAbsent(ctx, bucket, "policy", doc))
}

var denies = regexp.MustCompile(`"Effect"\s*:\s*"Deny"`)

// translatePolicy returns the bucket policy for the target. It changes the policy only if the
// source is a MinIO and the same text would allow more in ostor. It returns nil if no statement is
// left.
func (m *Migration) translatePolicy(ctx context.Context, bucket string, doc []byte) ([]byte, error) {
	translation, notes := miniopolicy.ConvertBucket(doc, bucket)
	hasDeny := denies.Match(doc)
	if !hasDeny && bytes.Equal(translation, doc) {
		return doc, nil
	}
	if isMinIO, err := m.From.isMinIO(ctx, bucket); !isMinIO {
		return doc, err
	}
	if hasDeny {
		m.find(Finding{Bucket: bucket, What: "policy", Reason: "MinIO applies its Deny only to anonymous requests. " +
			"Here it also stops the root user and all others: to spare them, add the condition " +
			`"StringEquals": {"aws:PrincipalType": "Anonymous"}`})
	}
	for _, text := range notes {
		m.find(Finding{Bucket: bucket, What: "policy", Reason: text})
	}
	return translation, nil
}

// isMinIO reports whether the store is a MinIO. The store's access key must have the right to read
// the bucket's policy. A proxy may replace the header Server, so isMinIO checks the bucket's ACL
// instead: MinIO's only grantee has neither an id nor a URI.
func (s *Store) isMinIO(ctx context.Context, bucket string) (bool, error) {
	if s.drive != nil {
		return true, nil
	}
	doc, err := s.get(ctx, bucket, "acl")
	// A MinIO would not refuse this request, because there the right to read the policy also covers
	// the ACL.
	if s3client.IsForbidden(err) {
		return false, nil
	}
	var list struct {
		Grantees []struct{ ID, URI, EmailAddress, Type string } `xml:"AccessControlList>Grant>Grantee"`
	}
	if err != nil || xml.Unmarshal(doc, &list) != nil || len(list.Grantees) != 1 {
		return false, err
	}
	g := list.Grantees[0]
	return g.Type == "CanonicalUser" && g.ID+g.URI+g.EmailAddress == "", nil
}

// completeBlock sets block, the source's whole public access block, on a bucket at the target. It
// does so only if the bucket has exactly the flags that the migration has set first (see
// forExisting). Any other block was chosen by the target's administrator, and stays.
func (s *Store) completeBlock(ctx context.Context, bucket string, block []byte) error {
	doc, err := s.get(ctx, bucket, blockName)
	if err != nil {
		return err
	}
	if present := readBlock(doc); present != readBlock(forExisting(block)) || present == readBlock(block) {
		return nil
	}
	return s.put(ctx, bucket, blockName, adapt(blockName, block))
}
