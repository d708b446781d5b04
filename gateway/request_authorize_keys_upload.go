package gateway

import (
	"bytes"
	"net/http"
	"net/url"
	"strings"

	"ostor/gateway/access"
	"ostor/gateway/acl"
	"ostor/gateway/internal/bucketconf"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Only the first request of a multipart upload has headers for the ACL, the tags and the storage
// class. A policy that demands one of these headers must not refuse the parts and the completion.
// But the upload stores what the headers mean, not their text. So a later request is allowed if it
// would be allowed with any headers that give the object the same ACL, tags and class.

// writeHeader returns the value of a header of a write, as a condition key sees it. While
// decideWithFirstHeaders runs, the headers for the ACL, the tags and the storage class come from
// the stored upload, and not from the request.
func (f *conditions) writeHeader(name string) string {
	onlyInFirst := name == "X-Amz-Acl" || name == "X-Amz-Tagging" || name == "X-Amz-Storage-Class" ||
		strings.HasPrefix(name, "X-Amz-Grant-")
	if !onlyInFirst {
		return f.c.header(name)
	}
	if f.firstHeaders != nil {
		return f.firstHeaders.Get(name)
	}
	f.usedFirstHeader = true
	return f.c.header(name)
}

// decideWithFirstHeaders decides again about a write that was refused. It returns refusal, unless
// the write is a later request of a multipart upload and is allowed with the headers of the
// upload's first request.
func (c *call) decideWithFirstHeaders(t target, refusal decision) (decision, error) {
	if name := c.op.String(); name != "UploadPart" && name != "UploadPartCopy" && name != "CompleteMultipartUpload" {
		return refusal, nil
	}
	u, err := c.uploadOf(&t)
	if u == nil {
		return refusal, err
	}

	// The upload does not store the text of its headers, so try each spelling with the same
	// meaning.
	spellings, err := firstHeaders(&u.Template, t.bucket.Owner)
	if err != nil {
		return refusal, err
	}
	for _, headers := range spellings {
		t.firstHeaders = headers
		if d, err := c.decide(&t, writeObject); d.Effect == access.Allowed || err != nil {
			return d, err
		}
	}
	return refusal, nil
}

// uploadOf returns the upload that the request names. If that does not exist, it returns nil
// without an error, and leaves the refusal to the handler.
func (c *call) uploadOf(t *target) (*cluster.Upload, error) {
	id, invalid := cluster.ParseUploadID(c.query.get("uploadId"))
	if invalid != nil {
		return nil, nil //nolint:nilerr // such an upload does not exist
	}
	ns, err := c.g.topology.KeysFor(t.bucket.ID, t.key)
	if err != nil {
		return nil, err
	}
	u, err := ns.GetUpload(c.r.Context(), t.bucket.ID, t.key, id)
	switch {
	case fault.KindOf(err) == fault.NoUpload:
		return nil, nil
	case err != nil:
		return nil, err
	}
	return &u, nil
}

// firstHeaders returns the sets of headers with which an upload may have begun. Each set gives an
// object the ACL, the tags and the storage class of e.
func firstHeaders(e *cluster.Entry, bucketOwner cluster.UserID) (all []http.Header, err error) {
	tags, err := bucketconf.DecodeTags(attr(e.Attrs, cluster.AttrTags))
	if err != nil {
		return nil, err
	}
	tagging := url.Values{}
	for _, tag := range tags {
		tagging.Set(tag.Key, tag.Value)
	}
	// add begins another set of headers, which has the tags and the class but no ACL yet.
	add := func() http.Header {
		h := http.Header{"X-Amz-Tagging": {tagging.Encode()}, "X-Amz-Storage-Class": {storageClass(e.StorageClass)}}
		all = append(all, h)
		return h
	}

	// The ACL may have come from no header, from a canned ACL, or from grant headers with or
	// without quotes.
	grants, err := objectACL(e)
	if err != nil {
		return nil, err
	}
	// An object without a stored ACL is private. Its upload may have had no ACL header at all.
	if grants == nil {
		grants = acl.Private(uint64(e.Owner))
		add()
	}
	for _, name := range [...]string{"bucket-owner-full-control", "private", "bucket-owner-read", "public-read",
		"public-read-write", "authenticated-read"} {
		canned, err := acl.CannedObject(name, uint64(e.Owner), uint64(bucketOwner))
		if err == nil && bytes.Equal(canned.Encode(), grants.Encode()) {
			add().Set("X-Amz-Acl", name)
		}
	}
	for _, quote := range [...]string{"", `"`} {
		h := add()
		for _, header := range grantHeaders {
			h.Set(header.name, granteesOf(grants, header.p, quote))
		}
	}
	return all, nil
}

// granteesOf returns the value of the x-amz-grant-* header for the permission p. quote is put
// around each id and URI.
func granteesOf(grants acl.ACL, p acl.Permission, quote string) string {
	var names []string
	for _, g := range grants {
		switch {
		case g.Permission != p:
		case g.Grantee.Kind == acl.User:
			names = append(names, "id="+quote+cluster.UserID(g.Grantee.User).String()+quote)
		default:
			names = append(names, "uri="+quote+g.Grantee.Kind.URI()+quote)
		}
	}
	return strings.Join(names, ", ")
}
