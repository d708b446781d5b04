package console

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"

	"ostor/gateway/s3"
	"ostor/internal/s3client"
	"ostor/internal/s3client/s3api"
)

// S3 has no rename, so a move copies each object and then deletes it. These rules keep a move from
// losing data:
//
//  1. The copy is written with If-None-Match, so it replaces no object.
//  2. The source is deleted only after the gateway has confirmed the copy.
//  3. The deletion is conditional on the ETag and the time that were copied. S3 has no condition on
//     metadata, tags and the ACL, so they are compared just before it.
//  4. A finished copy is never deleted. In doubt, both objects stay.

// staysError says why one object is not moved. The move continues with the others.
type staysError string

func (e staysError) Error() string { return string(e) }

const (
	errTaken       staysError = "The destination already has an object with this name."
	errGone        staysError = "It does not exist any more."
	errChanged     staysError = "It changed during the move."
	errChangedLate staysError = "It changed during the move. The destination has a copy of its earlier state."
	errLongName    staysError = "A name with its folders can have at most 1,024 bytes of UTF-8."
	errInSelection staysError = "Its destination is being moved too. Move it separately."
	errUnreadable  staysError = "Your key may not read it or its tags."
	errUnwritable  staysError = "Your key may not copy it to the destination."
	errCustomerKey staysError = "It is encrypted with a customer's key (SSE-C), which the console does not have."
)

// moveObject copies one object to its new key, and deletes the original. It returns a staysError if
// only this object cannot be moved.
func (m *mover) moveObject(ctx context.Context, key, to string) error {
	switch {
	case s3.CheckKey(to) != nil:
		return errLongName
	// The destination is itself among the selected keys, so the copy would be moved a second time.
	case m.ToBucket == m.Bucket && m.Keys.covers(to):
		return errInSelection
	}
	from, err := m.inspect(ctx, key)
	if err != nil {
		return err
	}
	// m.Large is the unfinished multipart copy of an earlier request, with the digest of its
	// original.
	if m.Large != nil && m.Large.Source != from.digest {
		// The parts copied so far are from another object, or from an earlier state of this one.
		m.dropParts(ctx)
	}

	// Copy the object, and put a refusal into words.
	copyTo := m.copyWhole
	if from.needsParts() {
		copyTo = m.copyParts
	}
	switch err := copyTo(ctx, from, to); {
	case s3client.HasCode(err, "PreconditionFailed"):
		// Either the source has changed, or the destination exists.
		if err := m.checkUnchanged(ctx, from); err != nil {
			return err
		}
		// An object that only stands for a folder may meet the same folder at the destination. The
		// two folders merge then.
		if !from.onlyKeepsFolder() {
			return errTaken
		}
	case s3client.HasCode(err, "NoSuchKey", "NotFound"):
		return errGone
	case from.grants != nil && s3client.HasCode(err, "AccessDenied", "InvalidArgument"):
		// InvalidArgument means that the ACL names a user who has been deleted.
		return errRefusedACL
	// The copy demands that the other bucket belongs to the user's account, and was refused.
	case m.needsOwnBucket() && s3client.HasCode(err, "AccessDenied"):
		return errOtherBucket
	case s3client.HasCode(err, "AccessDenied"):
		return errUnwritable
	case err != nil:
		return err
	}
	return m.deleteOriginal(ctx, from)
}

// original describes an object as it was before the move copied it.
type original struct {
	*s3api.Head
	source s3api.Object
	tags   string // in the format of the header x-amz-tagging
	grants grants
	digest string // a hash of the key, the version, the metadata, the tags and the grants
}

// onlyKeepsFolder reports whether the object is only the empty object that stands for a folder,
// without metadata or tags.
func (o *original) onlyKeepsFolder() bool {
	return isFolder(o.source.Key) && o.Size == 0 && len(o.Metadata) == 0 && o.tags == ""
}

// needsParts reports whether the object must be copied in parts. CopyObject takes at most 5 GiB. An
// encrypted object has a lower limit: its copy shares no blocks with it, and would take too long
// for one request.
func (o *original) needsParts() bool {
	if o.Encryption != "" {
		return o.Size > 1<<30
	}
	return o.Size > 5<<30
}

// inspect reads all that a move must keep of an object: its headers, its tags and its ACL.
func (m *mover) inspect(ctx context.Context, key string) (*original, error) {
	const currentVersion = ""
	source := m.object(key, currentVersion)
	head, err := m.s3().HeadObject(ctx, source)
	o := &original{Head: head, source: source}
	// HEAD does not reveal tags to a user who may not read them. CopyObject then fails, but a copy
	// in parts would silently drop the tags. So always ask for the tags before a copy in parts.
	if err == nil && (head.HasTags || o.needsParts()) {
		o.tags, err = m.tagsOf(ctx, key)
	}
	// With m.Reset, the copy need not keep the owner and the ACL.
	if err == nil && !m.Reset {
		o.grants, err = m.grantsOf(ctx, key)
	}
	// Translate the error of whichever call above has failed.
	switch {
	case s3client.HasCode(err, "NotFound", "NoSuchKey"):
		return nil, errGone
	case s3client.HasCode(err, "Forbidden", "AccessDenied"):
		return nil, errUnreadable
	case s3client.HasCode(err, "BadRequest"): // S3's answer to a HEAD without the customer's key
		return nil, errCustomerKey
	case err != nil:
		return nil, err
	}

	// The digest leaves out the replication status, which changes without a write.
	stable := *head
	stable.ReplicationStatus = ""
	state, err := json.Marshal([]any{key, &stable, o.tags, o.grants})
	o.digest = fmt.Sprintf("%x", sha256.Sum256(state))
	return o, err
}

// tagsOf returns the tags of an object in the format of the header x-amz-tagging.
func (m *mover) tagsOf(ctx context.Context, key string) (string, error) {
	const currentVersion = ""
	tags, err := m.s3().GetObjectTagging(ctx, m.object(key, currentVersion))
	if err != nil {
		return "", err
	}
	pairs := make([]string, len(tags))
	for i, t := range tags {
		pairs[i] = s3.URLEncode(t.Key) + "=" + s3.URLEncode(t.Value)
	}
	return strings.Join(pairs, "&"), nil
}

// checkUnchanged reads the object's description again, and returns errChanged if it differs from o.
func (m *mover) checkUnchanged(ctx context.Context, o *original) error {
	now, err := m.inspect(ctx, o.source.Key)
	if err == nil && now.digest != o.digest {
		return errChanged
	}
	return err
}

// deleteOriginal deletes an object that has been copied, unless it has changed meanwhile. If the
// deletion is refused, the whole move ends, because it would otherwise duplicate every object.
func (m *mover) deleteOriginal(ctx context.Context, o *original) error {
	err := m.checkUnchanged(ctx, o)
	if err == nil {
		unchanged := http.Header{"If-Match": {o.ETag},
			"X-Amz-If-Match-Last-Modified-Time": {o.Modified.Format(http.TimeFormat)}}
		err = m.s3().DeleteObject(ctx, m.Bucket, o.source.Key, unchanged)
	}
	// It is just as well if somebody else has deleted the original.
	if err == nil || errors.Is(err, errGone) || s3client.HasCode(err, "NoSuchKey") {
		return nil
	}
	// The original has changed since it was copied: either checkUnchanged or the conditional delete
	// has noticed that.
	if errors.As(err, new(staysError)) || s3client.HasCode(err, "PreconditionFailed") {
		return errChangedLate
	}
	p := problemOf(err)
	title := s3.Shown(o.source.Key) + " was copied, but could not be deleted"
	return errors.Join(&problem{p.Status, title, p.Detail}, err)
}

// copyWhole copies an object with one CopyObject, unless its ETag has changed.
func (m *mover) copyWhole(ctx context.Context, o *original, to string) error {
	h := m.headersOfCopy(o)
	h.Set("X-Amz-Copy-Source-If-Match", o.ETag)
	return m.s3().CopyObject(ctx, o.source, s3api.Object{Bucket: m.ToBucket, Key: to}, h)
}

// headersOfCopy returns the headers of the request that creates a copy. They forbid replacing an
// object, and set the properties that CopyObject does not take from the source.
func (m *mover) headersOfCopy(o *original) http.Header {
	h := o.Storage()
	h.Set("If-None-Match", "*")
	// The header for an S3 Bucket Key applies only to objects that are encrypted with a KMS key.
	if o.KMSKey == "" {
		h.Del(s3api.BucketKeyHeader)
	} else if o.BucketKey == "" {
		// The original has no S3 Bucket Key. Say so explicitly, or the default of the destination
		// bucket would apply.
		h.Set(s3api.BucketKeyHeader, "false")
	}
	if o.Redirect != "" {
		h.Set(s3api.RedirectHeader, o.Redirect)
	}
	m.addAccess(h, o)
	return h
}

// partCopy is the multipart upload that copies a large object, over several requests.
type partCopy struct {
	Key, UploadID string // the destination key, and the id of its multipart upload
	Source        string // a digest that shows whether the source object has changed
	Parts         int32  // how many parts have been copied
	Copied, Size  int64  // in bytes
	// Even is set once the original turns out to have a gap in its part numbers. The rest is then
	// cut into parts of equal size.
	Even bool
}

// copyParts copies a large object with a multipart upload. It returns errPaused if the copy is
// unfinished, and the browser's next request must continue it.
func (m *mover) copyParts(ctx context.Context, o *original, to string) error {
	if m.Large == nil {
		if err := m.beginParts(ctx, o, to); err != nil {
			return err
		}
	}
	for c := m.Large; c.Copied < o.Size; m.copies++ {
		if m.mustPause() {
			return errPaused
		}
		length, err := m.nextPartSize(ctx, o)
		if err != nil {
			return err
		}
		number := c.Parts + 1
		end := c.Copied + length
		h := http.Header{"X-Amz-Copy-Source-If-Match": {o.ETag},
			"X-Amz-Copy-Source-Range": {fmt.Sprintf("bytes=%d-%d", c.Copied, end-1)}}
		if err := m.s3().UploadPartCopy(ctx, o.source, m.uploadTo(to), number, h); err != nil {
			return err
		}
		c.Parts = number
		c.Copied = end
	}
	return m.completeParts(ctx, o, to)
}

// uploadTo identifies the multipart upload of the large object that is being copied to key.
func (m *move) uploadTo(key string) s3api.Upload {
	return s3api.Upload{Bucket: m.ToBucket, Key: key, ID: m.Large.UploadID}
}

// nextPartSize returns the size of the next part to copy. Where it can, it takes the size of the
// original's part with the same number. The copied part then has the same ETag, so the gateway need
// not read its bytes.
func (m *mover) nextPartSize(ctx context.Context, o *original) (int64, error) {
	c := m.Large
	if !c.Even {
		head, err := m.s3().HeadPart(ctx, o.source, c.Parts+1, http.Header{"If-Match": {o.ETag}})
		if err == nil {
			return head.Size, nil
		}
		// These codes mean that the original has no part with this number.
		c.Even = s3client.HasCode(err, "RequestedRangeNotSatisfiable", "BadRequest")
		if !c.Even {
			return 0, err
		}
	}

	// Spread the rest over the part numbers that are left.
	bytesLeft := o.Size - c.Copied
	partsLeft := max(1, maxParts-int64(c.Parts))
	evenSize := bytesLeft/partsLeft + 1
	return min(bytesLeft, max(minPart, evenSize)), nil
}

// beginParts creates the multipart upload for a large copy. Unlike CopyObject, it must send the
// content headers, the metadata and the tags itself.
func (m *mover) beginParts(ctx context.Context, o *original, to string) error {
	h := m.headersOfCopy(o)
	maps.Copy(h, o.Content)
	for name, value := range o.Metadata {
		h.Set(s3api.MetadataPrefix+name, value)
	}
	if o.tags != "" {
		h.Set("X-Amz-Tagging", o.tags)
	}
	upload, err := m.s3().CreateMultipartUpload(ctx, s3api.Object{Bucket: m.ToBucket, Key: to}, h)
	if err == nil {
		m.Large = &partCopy{Key: to, UploadID: upload.ID, Source: o.digest, Size: o.Size}
	}
	return err
}

// completeParts completes the multipart upload of a large copy, unless the destination exists by
// then. It first checks that the parts add up to the size of the original.
func (m *mover) completeParts(ctx context.Context, o *original, to string) error {
	parts, err := m.s3().ListParts(m.r.Context(), m.uploadTo(to))
	if err != nil {
		return err
	}
	var size int64
	for _, p := range parts {
		size += p.Size
	}
	if size != o.Size {
		title := "The copy of " + s3.Shown(o.source.Key) + " is not complete"
		return &problem{http.StatusConflict, title, "Move it again."}
	}
	err = m.s3().CompleteMultipartUpload(ctx, m.uploadTo(to), parts, s3api.Headers("If-None-Match", "*"))
	if err == nil {
		m.Large = nil
	}
	return err
}

// dropParts aborts an unfinished copy. If that fails, the bucket's page shows an unfinished upload.
func (m *mover) dropParts(ctx context.Context) {
	if m.Large != nil {
		_ = m.s3().AbortMultipartUpload(ctx, m.uploadTo(m.Large.Key))
		m.Large = nil
	}
}
