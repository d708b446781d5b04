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

// copy makes a change in the bucket of a rule. It returns the id of the version there, also with an
// error if only its tags or locks are missing.
func (d *delivery) copy(ctx context.Context, rule *Rule, c *change) (id string, err error) {
	to, err := d.r.target(ctx, d.bucket, d.conf, rule.To.BucketName())
	if err != nil {
		return "", err
	}
	known := c.Version.String()
	if c.Version.Generation == 0 { // requests do not find an imported version by its own id
		known = cmp.Or(c.entry.ClientID(), s3.NullVersion)
	}
	h := d.replicaHeaders(c, known)
	v := version{r: d.r, to: to, key: c.Key, query: "versionId=" + escape(known), replicaHeader: h,
		attrs: c.entry.Attrs,
		locks: cluster.GetAttribute(d.bucket.Attrs, cluster.AttrLock) != nil, keepsACL: d.conf.keepsACL(rule)}
	if err := v.checkKey(ctx); err != nil {
		return "", err
	}
	if c.entry.DeleteMarker {
		reply, err := to.send(ctx, http.MethodDelete, c.Key, "", h, nil, nil)
		c.arrival = arrivalOf(reply)
		return "", err
	}
	v.from, err = d.r.source(ctx, d.bucket, d.bucket.Name)
	if err != nil {
		return "", unreadable{err}
	}
	if rule.To.Translation != nil {
		v.grants = http.Header{s3.ReplicaOwnerHeader: {rule.To.Translation.Owner}}
	} else if v.keepsACL {
		v.grants, err = grantHeaders(cluster.GetAttribute(c.entry.Attrs, cluster.AttrACL))
		if err != nil {
			return "", unreadable{err}
		}
	}
	at := d.conf.destination(rule.To.BucketName())
	id = d.copyOf(c, rule)
	switch {
	case c.Update != "":
		err = v.update(ctx, c.Update, id)
	case c.Retry && id != "":
		err = v.refresh(ctx, c, id)
	case c.Made[at] != "":
		id, err = c.Made[at], v.finishUpload(ctx, rule, c.Made[at])
	default:
		id, err = v.create(ctx, rule, c)
		c.arrival = v.arrival
		if id != "" && err != nil {
			if c.Made == nil {
				c.Made = Copies{}
			}
			c.Made[at] = id
		}
	}
	if v.endsSoon && statusOf(err) == http.StatusBadRequest && !isUnreadable(err) {
		err = passing{err}
	}
	return id, err
}

// create makes a new copy.
func (v *version) create(ctx context.Context, rule *Rule, c *change) (id string, err error) {
	if strings.Contains(c.ETag, "-") || c.entry.PartCount > 0 {
		id, err = v.copyParts(ctx, rule, c.Size)
	} else {
		id, err = v.copyWhole(ctx, rule, c.knownMD5())
	}
	if v.to.isOutside() && v.to.client.Unsigned == nil && id == "" && s3client.HasCode(err, "SignatureDoesNotMatch") &&
		slices.ContainsFunc(c.entry.UserMeta, func(h cluster.Header) bool { return hasOddSpace(h.Value) }) {
		v.to.client.Unsigned = isOddMetadata
		return v.create(ctx, rule, c)
	}
	if err != nil {
		return id, err
	}
	if c.Retry && v.arrival != arrivedUnordered {
		if err := v.sendChanges(ctx, id); err != nil {
			return "", err // the next attempt begins anew, and the destination recognises its copy
		}
	}
	return id, v.checkContent(ctx, id, c.Size)
}

// knownMD5 returns the MD5 of a version without parts, or nil if it must be computed. The ETag of
// another store can be anything.
func (c *change) knownMD5() []byte {
	_, imported := cluster.ImportOf(c.entry.Attrs)
	sum, err := hex.DecodeString(c.ETag)
	if imported || !c.Doubted.IsZero() || err != nil || len(sum) != md5.Size {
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
	arrival       arrival     // of a new copy
	query         string      // of requests for this version
	replicaHeader http.Header // of requests that change its copy
	grants        http.Header // say who may access a new copy
	locks         bool        // its bucket has object lock
	keepsACL      bool        // its copy has the same ACL
	endsSoon      bool        // its retention was sent, but may have passed by the clock of the destination
}

// grantHeaders returns the headers that give a new object an ACL. value is the value of
// cluster.AttrACL. Other clusters have other users, so this is for buckets of the same one.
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

// copyWhole copies a version with one request. sum is its MD5, or nil.
func (v *version) copyWhole(ctx context.Context, rule *Rule, sum []byte) (id string, err error) {
	reply, body, err := v.open(ctx, "", sum)
	if err != nil {
		return "", err
	}
	defer reply.Body.Close()
	h, err := v.headers(ctx, rule, reply.Header)
	if err != nil {
		return "", err
	}
	for name, values := range reply.Header {
		name = http.CanonicalHeaderKey(name)
		if strings.HasPrefix(name, "X-Amz-Checksum-") &&
			name != "X-Amz-Checksum-Type" {
			h[name] = values
		}
	}
	h, err = v.to.send(ctx, http.MethodPut, v.key, "", h, body, nil)
	v.arrival = arrivalOf(h)
	return headerOf(h, "X-Amz-Version-Id"), err
}

// bufferBytes is the size up to which bytes are kept in memory to compute their MD5.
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

// headers returns the headers of the request that creates the copy. given are the version's
// headers. It returns errNoEncryption if the destination would ignore the headers about encryption.
func (v *version) headers(ctx context.Context, rule *Rule, given http.Header) (http.Header, error) {
	h := v.replicaHeader.Clone()
	maps.Copy(h, v.grants)
	for name, values := range given {
		name = http.CanonicalHeaderKey(name)
		switch { // the gateway spells them as S3 does
		case strings.HasPrefix(name, "X-Amz-Meta-"):
			h.Set(name, v.metadataValue(values[0]))
		case slices.Contains(copiedHeaders, name):
			h[name] = values
		}
	}
	if rule.To.StorageClass != "" {
		h.Set("X-Amz-Storage-Class", rule.To.StorageClass)
	}
	if mode, until := headerOf(given, modeHeader), headerOf(given, untilHeader); v.retains(h, mode, until) {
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

// metadataValue returns the value of an x-amz-meta- header as the destination needs it. Most
// servers store encoded words without decoding them, and these could exceed their limit for
// metadata.
func (v *version) metadataValue(given string) string {
	if text := encodedword.Decode(given); encodedword.IsLiteral(text) && !isAmazon(v.to.client.Endpoint.Hostname()) {
		return text
	}
	return given
}

// isAmazon reports whether a host belongs to Amazon S3. That reads other bytes than ASCII in
// metadata as Latin-1, but decodes the words of RFC 2047 (S3 User Guide, "Working with object
// metadata"). Other servers store the bytes that they get.
func isAmazon(host string) bool {
	host = strings.TrimSuffix(strings.ToLower(host), ".")
	return strings.HasSuffix(host, ".amazonaws.com") || strings.HasSuffix(host, ".amazonaws.com.cn")
}

// retains reports whether a retention is still in force. S3 refuses one that has passed. So retains
// puts that one in a header that only ostor reads.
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

// tags returns the tags of the version as x-amz-tagging has them. A space is %20, because Ceph does
// not read + as one.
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

// update copies the tags, the ACL or a lock of the version to a copy of it.
func (v *version) update(ctx context.Context, what, copied string) error {
	text, err := v.subresource(ctx, what)
	if err != nil {
		return unreadable{err}
	}
	h := v.updateHeaders(what)
	passed := false
	if what == "retention" {
		var doc struct{ Mode, RetainUntilDate string }
		if err := xml.Unmarshal(text, &doc); err != nil {
			return unreadable{err}
		}
		if !v.retains(h, doc.Mode, doc.RetainUntilDate) {
			text = []byte(noRetention)
			passed = doc.Mode != ""
		}
		h.Set("X-Amz-Bypass-Governance-Retention", "true")
	}
	query := what + "=&versionId=" + escape(copied)
	_, err = v.to.send(ctx, http.MethodPut, v.key, query, h.Clone(), payloadOf(text), nil)
	// Ceph and SeaweedFS can only shorten a retention.
	if code := s3client.Code(err); string(text) == noRetention && (code == "MalformedXML" || code == "InvalidRequest") {
		text = []byte("<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>" +
			v.r.o.Clock().Add(time.Minute).UTC().Format(time.RFC3339) + "</RetainUntilDate></Retention>")
		_, err = v.to.send(ctx, http.MethodPut, v.key, query, h, payloadOf(text), nil)
	}
	switch code := s3client.Code(err); {
	case code == "NoSuchVersion", code == "NoSuchKey": // the owner of the copy has deleted it
		return nil
	case code == "AccessControlListNotSupported": // new copies lose their ACL there, too
		return nil
	case passed && err != nil && retryPeriod(err) == final: // the copy keeps a retention of its own
		return nil
	}
	return err
}

// noRetention removes a retention.
const noRetention = "<Retention/>"

// subresource returns the document with the tags, the ACL or a lock of the version.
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

// copyParts copies an object of some size with the same parts, so that its ETag stays the same.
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
	if v.arrival != arrivedUnordered { // ostor ignores nothing, and its copy may have newer tags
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

// finishUpload repeats the last step of copyParts, for a copy that exists.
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
	for n, left := 1, size; left > 0 || len(doc.Parts) == 0; n++ { // numbers can have gaps
		p, size, err := v.copyPart(ctx, n, query)
		if isUnreadable(err) && s3client.Code(err) == s3.ErrInvalidPart.Code && n < cluster.MaxParts {
			continue
		}
		if err != nil {
			return "", err
		}
		doc.Parts = append(doc.Parts, p)
		left -= size
	}
	text, err := xml.Marshal(&doc)
	if err != nil {
		return "", err
	}
	var result struct{} // a reply that ends before its document says nothing
	h, err := v.to.send(ctx, http.MethodPost, v.key, query, v.replicaHeader.Clone(), payloadOf(text), &result)
	if err != nil {
		return "", err
	}
	v.arrival = arrivalOf(h)
	return headerOf(h, "X-Amz-Version-Id"), nil
}

// addIgnored sends the tags and locks that the headers of an upload have asked for, if the copy on
// another server does not show them. Ceph 16 loses the tags of an upload.
func (v *version) addIgnored(ctx context.Context, asked http.Header, copied string) error {
	type property struct{ subresource, asked, shown string }
	all := slices.DeleteFunc([]property{
		{"tagging", "X-Amz-Tagging", tagCountHeader}, {"retention", modeHeader, untilHeader},
		{"legal-hold", legalHoldHeader, legalHoldHeader},
	}, func(p property) bool { return asked.Get(p.asked) == "" })
	if len(all) == 0 || !v.to.isOutside() || copied == "" {
		return nil
	}
	// Without an answer, all of them are sent.
	shown, _ := v.to.send(ctx, http.MethodHead, v.key, "versionId="+escape(copied), nil, nil, nil)
	for _, p := range all {
		if hasProperty(shown, asked, p.shown) {
			continue
		}
		// A key that may only upload can neither see nor repeat what the upload has probably set.
		if err := v.update(ctx, p.subresource, copied); err != nil && statusOf(err) != http.StatusForbidden {
			return err
		}
	}
	return nil
}

// hasProperty reports whether a reply shows a header as it was asked for. A retention can also be
// the default of the destination.
func hasProperty(shown, asked http.Header, name string) bool {
	switch name {
	case tagCountHeader:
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
	query string      // names it
	key   string      // as the destination has repeated it
	reply http.Header // of CreateMultipartUpload
}

// beginUpload creates an upload at the destination.
func (v *version) beginUpload(ctx context.Context, h http.Header) (upload, error) {
	var doc struct {
		Key string
		ID  string `xml:"UploadId"`
	}
	reply, err := v.to.send(ctx, http.MethodPost, v.key, "uploads=", h, nil, &doc)
	if (err == nil || reply != nil && err == io.EOF) && doc.ID == "" { // EOF: the reply is empty
		err = errNoUpload
	}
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
