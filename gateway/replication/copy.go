package replication

import (
	"cmp"
	"context"
	"crypto/md5"
	"encoding/hex"
	"encoding/xml"
	"errors"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"ostor/gateway/acl"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/cluster/replicaorder"
	"ostor/internal/s3client"
	"ostor/internal/text/encodedword"
)

// copy applies a change to the destination bucket of a rule. It returns the version id of the copy.
// If the copy exists and only its tags or locks are missing, it returns that id together with the
// error.
func (d *delivery) copy(ctx context.Context, rule *Rule, c *change) (id string, err error) {
	to, err := d.r.target(ctx, d.bucket, d.conf, rule.To.BucketName())
	if err != nil {
		return "", err
	}

	// known is the id by which clients know the version. Requests cannot find an imported version
	// by its internal id.
	known := c.Version.String()
	// Only an imported version has an id of generation 0.
	if c.Version.Generation == 0 {
		known = cmp.Or(c.entry.ClientID(), s3.NullVersion)
	}
	h := d.replicaHeaders(c, known)
	v := version{
		r:             d.r,
		to:            to,
		key:           c.Key,
		query:         "versionId=" + escape(known),
		replicaHeader: h,
		attrs:         c.entry.Attrs,
		locks:         cluster.GetAttribute(d.bucket.Attrs, cluster.AttrLock) != nil,
		keepsACL:      d.conf.keepsACL(rule),
	}
	// Make sure that a destination on another server would not store the copy under a different
	// key.
	if err := v.checkKey(ctx); err != nil {
		return "", err
	}

	// A delete marker is replicated by deleting the key at the destination.
	if c.entry.DeleteMarker {
		const noQuery = ""
		reply, err := to.send(ctx, http.MethodDelete, c.Key, noQuery, h, nil, nil)
		// Record whether the delete marker has become the current version at the destination.
		c.arrival = arrivalOf(reply)
		return "", err
	}

	// Prepare to read the original, and decide who may access a new copy.
	v.from, err = d.r.source(ctx, d.bucket, d.bucket.Name)
	if err != nil {
		return "", unreadable{err}
	}
	// A rule with an AccessControlTranslation names the copy's owner. Otherwise the copy gets the
	// original's ACL, if that is replicated.
	if rule.To.Translation != nil {
		v.grants = http.Header{s3.ReplicaOwnerHeader: {rule.To.Translation.Owner}}
	} else if v.keepsACL {
		v.grants, err = grantHeaders(cluster.GetAttribute(c.entry.Attrs, cluster.AttrACL))
		if err != nil {
			return "", unreadable{err}
		}
	}

	destination := d.conf.destination(rule.To.BucketName())
	id = d.copyOf(c, rule)
	switch {
	case c.Update != "":
		// The version's tags, ACL or lock have changed.
		err = v.update(ctx, c.Update, id)
	case c.Retry && id != "":
		// The version is FAILED, but this destination has a copy of it.
		err = v.refresh(ctx, c, id)
	case c.Made[destination] != "":
		// An earlier attempt has made the copy, but its tags or locks may be missing.
		id = c.Made[destination]
		err = v.finishUpload(ctx, rule, id)
	default:
		id, err = v.create(ctx, rule, c)
		c.arrival = v.arrival
		if id != "" && err != nil {
			// Remember the copy, so that the next attempt does not make a second one.
			if c.Made == nil {
				c.Made = Copies{}
			}
			c.Made[destination] = id
		}
	}

	// The destination may have refused a retention that has just expired by its clock. A later
	// attempt does not send that retention, so this error is transient.
	if v.endsSoon && statusOf(err) == http.StatusBadRequest && !isUnreadable(err) {
		err = transient{err}
	}
	return id, err
}

// create makes a new copy of the version at the destination, and returns the copy's version id.
func (v *version) create(ctx context.Context, rule *Rule, c *change) (id string, err error) {
	// A version with parts, or with the ETag of a multipart object, is copied part by part.
	if strings.Contains(c.ETag, "-") || c.entry.PartCount > 0 {
		id, err = v.copyParts(ctx, rule, c.Size)
	} else {
		id, err = v.copyWhole(ctx, rule, c.knownMD5())
	}

	// If another server refuses the signature of metadata with unusual white space, try once more
	// with that metadata unsigned.
	badSignature := id == "" && s3client.HasCode(err, "SignatureDoesNotMatch")
	signedAll := v.to.client.Unsigned == nil
	if badSignature && signedAll && v.to.isOutside() && c.hasOddMetadata() {
		v.to.client.Unsigned = isOddMetadata
		return v.create(ctx, rule, c)
	}
	if err != nil {
		return id, err
	}

	// On a retry, a destination that runs ostor may have kept the copy from an earlier attempt,
	// whose tags and locks are stale. Only such a destination reports whether the copy has become
	// its current version. With any other, v.arrival is arrivedUnordered.
	if c.Retry && v.arrival != arrivedUnordered {
		if err := v.sendChanges(ctx, id); err != nil {
			// Return no id, so that the next attempt starts over. That makes no second copy,
			// because the destination recognises the copy that it already has.
			return "", err
		}
	}
	return id, v.checkContent(ctx, id, c.Size)
}

// hasOddMetadata reports whether the version has user metadata with unusual white space.
func (c *change) hasOddMetadata() bool {
	return slices.ContainsFunc(c.entry.UserMeta, func(h cluster.Header) bool { return hasOddSpace(h.Value) })
}

// knownMD5 returns the MD5 of a version without parts from its ETag, or nil if the MD5 must be
// computed. It does not trust the ETag of an imported version, because the ETags of other stores
// can be anything. Nor does it trust the ETag after an attempt has failed with an error such as
// BadDigest, which sets c.Doubted.
func (c *change) knownMD5() []byte {
	if _, imported := cluster.ImportOf(c.entry.Attrs); imported || !c.Doubted.IsZero() {
		return nil
	}
	sum, err := hex.DecodeString(c.ETag)
	if err != nil || len(sum) != md5.Size {
		return nil
	}
	return sum
}

// version is a version that is being copied.
type version struct {
	r             *Replicator
	from, to      *bucket
	key           string
	attrs         []cluster.Attribute
	arrival       arrival     // whether the destination has made a new copy its current version
	query         string      // the URL query that selects this version in its own bucket
	replicaHeader http.Header // the headers for all requests that make or change the copy
	grants        http.Header // the headers that say who may access a new copy
	locks         bool        // the source bucket has object lock
	keepsACL      bool        // the copy gets the same ACL as the version
	endsSoon      bool        // a retention was sent that may have expired by the destination's clock
}

// grantHeaders returns the headers that give a new object an ACL. value is the value of
// cluster.AttrACL. Use it only for destinations in this cluster, because other clusters have other
// users.
func grantHeaders(value []byte) (http.Header, error) {
	if value == nil {
		return nil, nil
	}
	grants, err := acl.Decode(value)
	if err != nil {
		return nil, err
	}
	h := http.Header{}
	for _, g := range grants {
		// A grantee is an account or a predefined group. Each permission has one header, which
		// lists all of its grantees.
		grantee := "id=" + cluster.UserID(g.Grantee.User).String()
		if uri := g.Grantee.Kind.URI(); uri != "" {
			grantee = "uri=" + uri
		}
		name := http.CanonicalHeaderKey("x-amz-grant-" + strings.ReplaceAll(g.Permission.String(), "_", "-"))
		if others := h.Get(name); others != "" {
			grantee = others + ", " + grantee
		}
		h.Set(name, grantee)
	}
	return h, nil
}

// copyWhole copies a version with one PUT request, and returns the copy's version id. sum is the
// MD5 of the content, or nil if it must be computed.
func (v *version) copyWhole(ctx context.Context, rule *Rule, sum []byte) (id string, err error) {
	const noQuery = ""
	reply, body, err := v.open(ctx, noQuery, sum)
	if err != nil {
		return "", err
	}
	defer reply.Body.Close()
	h, err := v.headers(ctx, rule, reply.Header)
	if err != nil {
		return "", err
	}

	// Pass on the version's checksum.
	for name, values := range reply.Header {
		name = http.CanonicalHeaderKey(name)
		if strings.HasPrefix(name, "X-Amz-Checksum-") && name != "X-Amz-Checksum-Type" {
			h[name] = values
		}
	}
	h, err = v.to.send(ctx, http.MethodPut, v.key, noQuery, h, body, nil)
	v.arrival = arrivalOf(h)
	return headerOf(h, "X-Amz-Version-Id"), err
}

// bufferBytes is the size up to which content is buffered in memory to compute its MD5. Larger
// content is read twice.
const bufferBytes = 1 << 20

// open begins to read the version, or the part that query names. The caller must close the body of
// the reply. If sum is nil, open computes the MD5. For that it reads large content twice, because
// the MD5 is sent before the content.
func (v *version) open(ctx context.Context, query string, sum []byte) (*http.Response, *payload, error) {
	h := http.Header{"X-Amz-Checksum-Mode": {"ENABLED"}}
	reply, err := v.from.do(ctx, http.MethodGet, v.key, v.query+query, h, nil)
	if err != nil {
		return nil, nil, unreadable{err}
	}
	if sum != nil {
		return reply, &payload{reply.Body, reply.ContentLength, sum}, nil
	}

	// Compute the MD5. Small content stays in memory, and large content is opened again.
	defer reply.Body.Close()
	if reply.ContentLength <= bufferBytes {
		b, err := io.ReadAll(reply.Body)
		if err != nil {
			return nil, nil, unreadable{err}
		}
		return reply, payloadOf(b), nil
	}
	hash := md5.New()
	if _, err := io.Copy(hash, reply.Body); err != nil {
		return nil, nil, unreadable{err}
	}
	return v.open(ctx, query, hash.Sum(nil))
}

// copiedHeaders are the headers of an object that its copy gets, besides x-amz-meta-*.
var copiedHeaders = []string{"Cache-Control", "Content-Disposition", "Content-Encoding", "Content-Language",
	"Content-Type", "Expires", "X-Amz-Website-Redirect-Location", "X-Amz-Storage-Class", legalHoldHeader}

const (
	tagCountHeader  = "X-Amz-Tagging-Count"
	legalHoldHeader = "X-Amz-Object-Lock-Legal-Hold"
	modeHeader      = "X-Amz-Object-Lock-Mode"
	untilHeader     = "X-Amz-Object-Lock-Retain-Until-Date"
)

// headers returns the headers of the request that creates the copy. The parameter "given" has the
// headers of the original version. It returns errNoEncryption if the destination would ignore the
// headers about encryption.
func (v *version) headers(ctx context.Context, rule *Rule, given http.Header) (http.Header, error) {
	// Copy the user metadata and the standard headers.
	h := v.replicaHeader.Clone()
	maps.Copy(h, v.grants)
	for name, values := range given {
		name = http.CanonicalHeaderKey(name) // the gateway spells names as S3 does
		switch {
		case strings.HasPrefix(name, "X-Amz-Meta-"):
			h.Set(name, v.metadataValue(values[0]))
		case slices.Contains(copiedHeaders, name):
			h[name] = values
		}
	}
	if rule.To.StorageClass != "" {
		h.Set("X-Amz-Storage-Class", rule.To.StorageClass)
	}

	// Add the retention, the tags and the encryption.
	mode := headerOf(given, modeHeader)
	until := headerOf(given, untilHeader)
	if v.retains(h, mode, until) {
		h.Set(modeHeader, mode)
		h.Set(untilHeader, until)
	}
	if headerOf(given, tagCountHeader) != "" {
		tags, err := v.tags(ctx)
		if err != nil {
			return nil, err
		}
		h.Set("X-Amz-Tagging", tags)
	}
	encrypt(h, headerOf(given, sseHeader), rule)
	return h, v.checkEncryption(ctx, h)
}

// metadataValue returns the value of an x-amz-meta- header in the form that the destination needs.
// It decodes the encoded words of RFC 2047, unless the destination is Amazon S3. Most other servers
// would store these words as they are, which could exceed their limit for metadata.
func (v *version) metadataValue(given string) string {
	// A decoded text that would not arrive unchanged in a header stays encoded.
	if text := encodedword.Decode(given); encodedword.IsLiteral(text) && !isAmazon(v.to.client.Endpoint.Hostname()) {
		return text
	}
	return given
}

// isAmazon reports whether a host belongs to Amazon S3. Amazon reads non-ASCII bytes in metadata as
// Latin-1, but decodes the words of RFC 2047 (S3 User Guide, "Working with object metadata"). Other
// servers store the bytes that they get.
func isAmazon(host string) bool {
	host = strings.TrimSuffix(strings.ToLower(host), ".")
	return strings.HasSuffix(host, ".amazonaws.com") || strings.HasSuffix(host, ".amazonaws.com.cn")
}

// retains reports whether a retention is still in force. If so, the caller must send it. S3 refuses
// a retention that has expired, so retains puts an expired one into a header of h that only ostor
// reads. It sets v.endsSoon if the retention may be over by the destination's clock.
func (v *version) retains(h http.Header, mode, until string) bool {
	if mode == "" {
		return false
	}
	end, err := time.Parse(time.RFC3339, until)
	left := end.Sub(v.r.o.Clock())
	if err == nil && left <= 0 {
		h.Set(s3.ReplicaRetainedHeader, mode+" "+until)
		return false
	}
	v.endsSoon = err == nil && left < replicaorder.MaxClockSkew
	return true
}

// tags returns the tags of the version in the format of the header x-amz-tagging. A space is
// encoded as %20, because Ceph does not read + as a space.
func (v *version) tags(ctx context.Context) (string, error) {
	var doc struct {
		Tags []s3.Tag `xml:"TagSet>Tag"`
	}
	if _, err := v.from.send(ctx, http.MethodGet, v.key, v.query+"&tagging=", nil, nil, &doc); err != nil {
		return "", unreadable{err}
	}
	pairs := make([]string, len(doc.Tags))
	for i, t := range doc.Tags {
		pairs[i] = escape(t.Key) + "=" + escape(t.Value)
	}
	return strings.Join(pairs, "&"), nil
}

// escape encodes a name or a value of a query.
func escape(s string) string { return strings.ReplaceAll(s3.URLEncode(s), "/", "%2F") }

// update copies the version's tags, ACL, retention or legal hold to an existing copy. what names
// that subresource, and copied is the version id of the copy.
func (v *version) update(ctx context.Context, what, copied string) error {
	text, err := v.subresource(ctx, what)
	if err != nil {
		return unreadable{err}
	}
	h := v.updateHeaders(what)

	// A retention that has expired is sent as the removal of the retention.
	expired := false
	if what == "retention" {
		var doc struct{ Mode, RetainUntilDate string }
		if err := xml.Unmarshal(text, &doc); err != nil {
			return unreadable{err}
		}
		if !v.retains(h, doc.Mode, doc.RetainUntilDate) {
			text = []byte(noRetention)
			expired = doc.Mode != ""
		}
		h.Set("X-Amz-Bypass-Governance-Retention", "true")
	}

	query := what + "=&versionId=" + escape(copied)
	_, err = v.to.send(ctx, http.MethodPut, v.key, query, h.Clone(), payloadOf(text), nil)

	// Ceph and SeaweedFS cannot remove a retention, but only shorten it. If the removal is refused,
	// set a retention that ends in a minute.
	refusedAsInvalid := s3client.Code(err) == "MalformedXML" || s3client.Code(err) == "InvalidRequest"
	if string(text) == noRetention && refusedAsInvalid {
		text = []byte("<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>" +
			v.r.o.Clock().Add(time.Minute).UTC().Format(time.RFC3339) + "</RetainUntilDate></Retention>")
		_, err = v.to.send(ctx, http.MethodPut, v.key, query, h, payloadOf(text), nil)
	}

	// Some refusals do not make the replication fail.
	switch code := s3client.Code(err); {
	case code == "NoSuchVersion", code == "NoSuchKey":
		// The owner of the copy has deleted it.
		return nil
	case code == "AccessControlListNotSupported":
		// The destination has ACLs disabled. Ignore that, because a new copy would arrive there
		// without its ACL too.
		return nil
	case expired && err != nil && retryPeriod(err) == final: // final: no retry would help
		// The destination refuses to remove the retention. That is acceptable: the original's
		// retention has expired anyway, and the copy keeps a retention of its own.
		return nil
	}
	return err
}

// noRetention is the document that removes a retention.
const noRetention = "<Retention/>"

// subresource reads the document with the tags, the ACL or a lock of the original version. what
// names the subresource, such as "tagging". A missing lock yields the document noRetention.
func (v *version) subresource(ctx context.Context, what string) ([]byte, error) {
	reply, err := v.from.do(ctx, http.MethodGet, v.key, what+"=&"+v.query, nil, nil)
	if s3client.Code(err) == s3.ErrNoSuchObjectLockConfiguration.Code {
		return []byte(noRetention), nil
	}
	if err != nil {
		return nil, err
	}
	defer reply.Body.Close()
	return io.ReadAll(reply.Body)
}

// copyParts copies a multipart object of size bytes. The copy gets the same parts, so that its ETag
// stays the same.
func (v *version) copyParts(ctx context.Context, rule *Rule, size int64) (id string, err error) {
	h, err := v.uploadHeaders(ctx, rule)
	if err != nil {
		return "", err
	}
	u, err := v.beginUpload(ctx, h)
	if err != nil {
		return "", err
	}
	id, err = v.fillUpload(ctx, u.query, size)
	if err != nil {
		v.abortUpload(ctx, u.query)
		return "", err
	}
	// Only a destination that runs ostor reports whether the copy has become its current version.
	// Such a destination has applied all headers of the upload, and sending them again could
	// overwrite newer tags of its copy.
	if v.arrival != arrivedUnordered {
		return id, nil
	}
	return id, v.addIgnored(ctx, h, id)
}

// uploadHeaders returns the headers of the request that begins the upload of a copy.
func (v *version) uploadHeaders(ctx context.Context, rule *Rule) (http.Header, error) {
	described, err := v.from.send(ctx, http.MethodHead, v.key, v.query, nil, nil, nil)
	if err != nil {
		return nil, unreadable{err}
	}
	return v.headers(ctx, rule, described)
}

// finishUpload repeats the last step of copyParts for a copy that exists: it adds the tags and
// locks that the destination has ignored.
func (v *version) finishUpload(ctx context.Context, rule *Rule, copied string) error {
	h, err := v.uploadHeaders(ctx, rule)
	if err != nil {
		return err
	}
	return v.addIgnored(ctx, h, copied)
}

// fillUpload copies all parts into the upload that query names, and completes it.
func (v *version) fillUpload(ctx context.Context, query string, size int64) (id string, err error) {
	var doc completeUpload
	left := size
	// Copy parts until all bytes are copied. Even an empty object has one part.
	for n := 1; left > 0 || len(doc.Parts) == 0; n++ {
		p, partSize, err := v.copyPart(ctx, n, query)
		noSuchPart := isUnreadable(err) && s3client.Code(err) == s3.ErrInvalidPart.Code
		if noSuchPart && n < cluster.MaxParts {
			continue // part numbers can have gaps
		}
		if err != nil {
			return "", err
		}
		doc.Parts = append(doc.Parts, p)
		left -= partSize
	}

	// Complete the upload.
	text, err := xml.Marshal(&doc)
	if err != nil {
		return "", err
	}
	// Insist on a document in the reply. A reply that ends before its document does not show that
	// the upload was completed.
	var result struct{}
	h, err := v.to.send(ctx, http.MethodPost, v.key, query, v.replicaHeader.Clone(), payloadOf(text), &result)
	if err != nil {
		return "", err
	}
	v.arrival = arrivalOf(h)
	return headerOf(h, "X-Amz-Version-Id"), nil
}

// addIgnored sends the tags and locks of a multipart copy again if another server has ignored them.
// asked has the headers with which the upload began. Ceph 16, for example, loses the tags of an
// upload.
func (v *version) addIgnored(ctx context.Context, asked http.Header, copied string) error {
	type property struct {
		subresource string
		asked       string // the header that sets the property in a request
		shown       string // the header that shows the property in a reply
	}
	// Keep only the properties that the upload has asked for.
	all := slices.DeleteFunc([]property{
		{"tagging", "X-Amz-Tagging", tagCountHeader},
		{"retention", modeHeader, untilHeader},
		{"legal-hold", legalHoldHeader, legalHoldHeader},
	}, func(p property) bool { return asked.Get(p.asked) == "" })
	if len(all) == 0 || !v.to.isOutside() || copied == "" {
		return nil
	}

	// Ask what the copy has. If this request fails, all properties are sent again.
	shown, _ := v.to.send(ctx, http.MethodHead, v.key, "versionId="+escape(copied), nil, nil, nil)
	for _, p := range all {
		if hasProperty(shown, asked, p.shown) {
			continue
		}
		// Ignore a 403. An access key that may only upload can neither read nor set these
		// properties, but the upload has probably set them.
		if err := v.update(ctx, p.subresource, copied); err != nil && statusOf(err) != http.StatusForbidden {
			return err
		}
	}
	return nil
}

// hasProperty reports whether a copy has the tags, retention or legal hold that its upload has
// asked for. The parameter "shown" has the headers from a HEAD of the copy, and "asked" has the
// headers with which the upload began. name is the header to compare. A longer retention is
// accepted too, because it can be the destination's default.
func hasProperty(shown, asked http.Header, name string) bool {
	switch name {
	case tagCountHeader:
		// The reply shows only the number of tags. Each tag in the request has one "=".
		return shown.Get(name) == strconv.Itoa(strings.Count(asked.Get("X-Amz-Tagging"), "="))
	case untilHeader:
		got, _ := time.Parse(time.RFC3339, shown.Get(name)) // zero without a retention
		want, _ := time.Parse(time.RFC3339, asked.Get(name))
		return !got.Before(want.Truncate(time.Second))
	}
	return shown.Get(name) == asked.Get(name)
}

var errNoUpload = errors.New("the reply to CreateMultipartUpload has no upload id")

// upload is an upload at the destination.
type upload struct {
	query string      // the URL query that selects the upload
	key   string      // the object's key as the destination has echoed it
	reply http.Header // the headers of the reply to CreateMultipartUpload
}

// beginUpload creates an upload at the destination.
func (v *version) beginUpload(ctx context.Context, h http.Header) (upload, error) {
	var doc struct {
		Key string
		ID  string `xml:"UploadId"`
	}
	reply, err := v.to.send(ctx, http.MethodPost, v.key, "uploads=", h, nil, &doc)
	if err == nil && doc.ID == "" {
		err = errNoUpload
	}
	// The upload consists of the query that selects it, the key as the destination has sent it, and
	// the headers of the reply.
	return upload{"uploadId=" + escape(doc.ID), s3client.Undisguised(doc.Key), reply}, err
}

// abortUpload removes an upload. If that fails, the lifecycle rules of the destination remove it.
func (v *version) abortUpload(ctx context.Context, query string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), dialTimeout)
	defer cancel()
	_, _ = v.to.send(ctx, http.MethodDelete, v.key, query, nil, nil, nil)
}

type completeUpload struct {
	XMLName xml.Name        `xml:"CompleteMultipartUpload"`
	Parts   []completedPart `xml:"Part"`
}

type completedPart struct {
	PartNumber int
	ETag       string
}

// copyPart copies part n into an upload. query names the upload.
func (v *version) copyPart(ctx context.Context, n int, query string) (p completedPart, size int64, err error) {
	number := "&partNumber=" + strconv.Itoa(n)
	reply, body, err := v.open(ctx, number, nil)
	if err != nil {
		return p, 0, err
	}
	defer reply.Body.Close()
	h, err := v.to.send(ctx, http.MethodPut, v.key, query+number, nil, body, nil)
	return completedPart{n, headerOf(h, "Etag")}, body.size, err
}
