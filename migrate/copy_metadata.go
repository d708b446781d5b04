package migrate

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"ostor/gateway/s3"
	"ostor/internal/s3client"
)

// metadata returns the request headers that create the copy of a version, with its metadata,
// encryption, ACL and tags. h has the headers of the source's reply to a GET.
func (c *copier) metadata(ctx context.Context, o *object, h http.Header) (http.Header, error) {
	// Begin with the headers that give the copy the id, time and ETag of the original.
	out := o.identity()
	if n := h.Get("X-Amz-Missing-Meta"); n != "" && n != "0" {
		c.note(o.finding("metadata", "the source cannot send "+n+" of its entries as headers, so the copy lacks them"))
	}

	// Copy the headers that are stored with an object. Only user metadata may be empty or repeated.
	for name, v := range h {
		switch {
		case !s3.IsImported(name):
		case strings.HasPrefix(name, "X-Amz-Meta-"):
			out[name] = v
		case h.Get(name) != "":
			out[name] = v[:1]
		}
	}
	// o.standard says that an earlier try has found that the target lacks the storage class.
	if class := h.Get("X-Amz-Storage-Class"); class != "" && !o.standard {
		out.Set("X-Amz-Storage-Class", class)
		o.Class = class
	}
	o.kmsKey = c.encryption(out, h)
	if c.acls {
		name, err := aclOf(ctx, c.from, o, c.note)
		// A source without ACLs answers with one of these statuses.
		if err != nil && !s3client.HasStatus(err, http.StatusNotImplemented, http.StatusMethodNotAllowed) {
			return nil, err
		}
		if name != "" {
			out.Set("X-Amz-Acl", name)
		}
	}

	// A drive (o.stored is set) supplies the tags as a header. A server only counts them, so they
	// need another request.
	if tags := h.Get("X-Amz-Tagging"); tags != "" && o.stored != nil {
		out.Set("X-Amz-Tagging", tags)
	}
	if n := h.Get("X-Amz-Tagging-Count"); n == "" || n == "0" {
		return out, nil
	}
	var doc struct {
		Tags []struct{ Key, Value string } `xml:"TagSet>Tag"`
	}
	_, _, err := c.from.send(ctx, request{method: http.MethodGet, bucket: o.bucket, key: o.key,
		query: o.query("tagging", "")}, nil, &doc)
	switch {
	case s3client.HasStatus(err, http.StatusNotImplemented, http.StatusMethodNotAllowed):
		c.note(o.finding("tags", "the copy has none, because the source does not send them: "+err.Error()))
		return out, nil
	case s3client.IsForbidden(err):
		// Fail instead of copying without the tags. No later run would add them, and policies may
		// depend on them.
		return nil, fmt.Errorf("it has tags, so the key of the source needs s3:GetObjectTagging and "+
			"s3:GetObjectVersionTagging: %w", err)
	case err != nil:
		return nil, err
	}
	tags := make([]string, len(doc.Tags))
	for i, t := range doc.Tags {
		tags[i] = s3.URLEncode(s3client.Undisguised(t.Key)) + "=" + s3.URLEncode(s3client.Undisguised(t.Value))
	}
	out.Set("X-Amz-Tagging", strings.Join(tags, "&"))
	return out, nil
}

// encryption sets the request headers that keep an object encrypted, if the source's reply says
// that the object is encrypted. "from" has the headers of that reply, and "to" gets the request
// headers. If these ask for SSE-KMS, encryption returns the name of the KMS key. If the target is
// known to lack that key, it asks for SSE-S3 instead and returns "".
func (c *copier) encryption(to, from http.Header) (kmsKey string) {
	const method, keyID = "X-Amz-Server-Side-Encryption", "X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id"
	if from.Get(method) == "" {
		return ""
	}
	// MinIO writes arn:aws:kms:NAME, and Amazon writes arn:aws:kms:REGION:ACCOUNT:key/NAME.
	id := from.Get(keyID)
	name := strings.TrimPrefix(id[strings.LastIndex(id, ":")+1:], "key/")
	if _, missing := c.missingKeys.Load(name); missing || name == "" {
		to.Set(method, "AES256")
		return ""
	}
	to.Set(method, "aws:kms")
	to.Set(keyID, name)
	return name
}

// checksum is the checksum that the source shows for an object.
type checksum struct {
	algorithm s3.ChecksumAlgorithm
	text      string // "" if the object has no checksum
	kind      string // s3.ChecksumComposite or s3.ChecksumFullObject; "" = the source does not say
}

// checksumOf returns the checksum in the headers of a reply, or the zero value if there is none.
func checksumOf(h http.Header) checksum {
	for name := range h {
		a, ok := s3.ChecksumOfHeader(strings.ToLower(name))
		if !ok || h.Get(name) == "" {
			continue
		}
		sum := checksum{a, h.Get(name), h.Get("X-Amz-Checksum-Type")}
		// Not all stores name the type. Only a composite checksum ends with a number of parts, and
		// a CRC64NVME always covers the full object.
		switch {
		case strings.Contains(sum.text, "-"):
			sum.kind = s3.ChecksumComposite
		case a == s3.ChecksumCRC64NVME:
			sum.kind = s3.ChecksumFullObject
		}
		return sum
	}
	return checksum{}
}

// isOfOnePut reports whether only a single PUT is sure to give the copy the same checksum as the
// source. That is so if the checksum's type is unknown, or if a multipart upload cannot compute a
// checksum of the full object with this algorithm.
func (s checksum) isOfOnePut() bool {
	if s.text == "" {
		return false
	}
	if s.kind == "" {
		return true
	}
	return s.kind == s3.ChecksumFullObject && !s.algorithm.FullObject()
}

// forUpload adds checksum headers to the requests that begin and complete a multipart upload. They
// make the target compute the same checksum as the source, and verify it if it can. parts is the
// number of parts in the source's ETag. forUpload returns whether the target verifies all bytes,
// and whether the copy keeps the checksum.
func (s checksum) forUpload(begin, complete http.Header, plan layout, parts int) (verified, kept bool) {
	// The object has no checksum, so there is none to verify or to lose.
	if s.text == "" {
		return false, true
	}
	kind := s.kind
	switch {
	case kind == "" && parts == 0:
		kind = s3.ChecksumFullObject
	case kind == "":
		// The source does not say the checksum's type. Use the target's default for uploads, and do
		// not verify the checksum, because the source's type may differ. The checksum counts as
		// kept if the copy gets the same parts as the source (isOriginal).
		begin.Set("X-Amz-Checksum-Algorithm", s.algorithm.String())
		return false, plan.isOriginal()
	}
	// With some algorithms, a multipart upload cannot compute a checksum of the full object.
	if kind == s3.ChecksumFullObject && !s.algorithm.FullObject() {
		return false, false
	}
	begin.Set("X-Amz-Checksum-Algorithm", s.algorithm.String())
	begin.Set("X-Amz-Checksum-Type", kind)
	// A composite checksum depends on where the parts end.
	if kind == s3.ChecksumComposite && !plan.isOriginal() {
		return false, false
	}
	complete.Set(s.algorithm.Header(), s.text)
	return true, true
}
