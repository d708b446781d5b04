package gateway

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"slices"
	"strconv"
	"strings"
	"time"

	"ostor/gateway/access"
	"ostor/gateway/internal/bucketconf"
	"ostor/gateway/internal/objectkey"
	"ostor/gateway/policy"
	"ostor/gateway/proxies"
	"ostor/gateway/s3"
	"ostor/gateway/sse"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// conditions supplies the values of condition keys for one decision of a policy. It finds each
// value only when the policy asks for it.
type conditions struct {
	target
	c       *call
	action  string              // decides which condition keys exist: see policy.ActionHasKey
	assumed map[string][]string // values of condition keys that replace those of the request

	entryLoaded bool          // the method lookup has filled the field "entry"
	entry       cluster.Entry // the object of the target; zero when there is none
	// If err is set, the value of a condition key could not be found out, so the decision is void.
	err error

	// tags caches the tags that were decoded last, and encoded has the bytes from which they came.
	encoded []byte
	tags    []s3.Tag

	// These fields have what the document or the headers of the request ask for. Each is nil until
	// a policy needs it.
	lock      *objectLock
	inventory *bucketconf.InventoryConfiguration
	creation  *s3.CreateBucketConfiguration

	usedFirstHeader bool // the policy asked for a header that only the first request of an upload has
	usedAddress     bool // the policy asked for the address of the client
	// If "stranger" is set, the policy sees 0.0.0.0 (strangersAddress) as the client's address.
	// This shows what the policy allows from any address.
	stranger bool
}

// conditionsOf returns the condition keys of an action on a target.
func (c *call) conditionsOf(t *target, a access.Action) *conditions {
	return &conditions{target: *t, c: c, action: a.NameFor(t.versioned), assumed: c.rights.assumed}
}

// strangersAddress stands for the IP address of an arbitrary stranger. A policy allows this address
// only if it allows a network that contains everybody.
const strangersAddress = "0.0.0.0"

// These are the condition keys about encryption. In a multipart upload, only the first request has
// the headers for keyEncryption and keyKMSKey.
const (
	keyEncryption = "s3:x-amz-server-side-encryption"
	keyKMSKey     = "s3:x-amz-server-side-encryption-aws-kms-key-id"
	keyCustomer   = "s3:x-amz-server-side-encryption-customer-algorithm"
)

// headerKeys are condition keys whose value is a header of the request.
var headerKeys = map[string]string{
	"s3:x-amz-storage-class":             "X-Amz-Storage-Class",
	"s3:x-amz-acl":                       "X-Amz-Acl",
	"s3:x-amz-grant-full-control":        "X-Amz-Grant-Full-Control",
	"s3:x-amz-grant-read":                "X-Amz-Grant-Read",
	"s3:x-amz-grant-read-acp":            "X-Amz-Grant-Read-Acp",
	"s3:x-amz-grant-write":               "X-Amz-Grant-Write",
	"s3:x-amz-grant-write-acp":           "X-Amz-Grant-Write-Acp",
	"s3:x-amz-website-redirect-location": "X-Amz-Website-Redirect-Location",
	"s3:x-amz-metadata-directive":        "X-Amz-Metadata-Directive",
	"s3:x-amz-object-ownership":          "X-Amz-Object-Ownership",
	keyEncryption:                        "X-Amz-Server-Side-Encryption",
	keyKMSKey:                            "X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id",
	keyCustomer:                          "X-Amz-Server-Side-Encryption-Customer-Algorithm",
	"s3:if-match":                        "If-Match",
	"s3:if-none-match":                   "If-None-Match",
}

// values returns the values of a condition key, nil when the request does not have it. It is the
// Condition of a policy.Request.
func (f *conditions) values(key string) []string {
	c := f.c

	// Each action has only certain condition keys. But policies from MinIO also see keys that the
	// action does not have, and ask for them with the prefix policy.Unlisted.
	key, unlisted := strings.CutPrefix(key, policy.Unlisted)
	if !unlisted && !policy.ActionHasKey(f.action, key) {
		return nil
	}
	if key == policy.UploadsPrefix { // this is the name of s3:prefix in a listing of uploads
		key = "s3:prefix"
	}

	// First look for an assumed value, which replaces that of the request. Then try the keys that
	// come from headers, tags or documents.
	if v, ok := f.assumed[key]; ok {
		return v
	}
	// In a DeleteObjects, each key of the document has its own ETag in place of the header
	// If-Match.
	if key == "s3:if-match" && c.op != nil && c.op.keysInBody {
		return nonEmpty(f.etag)
	}
	if name, ok := headerKeys[key]; ok {
		aboutEncryption := key == keyEncryption || key == keyKMSKey
		switch {
		case aboutEncryption && c.query.has("uploadId"):
			return f.uploadEncryption(key)
		case key == keyKMSKey:
			return c.g.kmsKeyValues(c.header(name))
		}
		return nonEmpty(f.writeHeader(name))
	}
	if name, ok := strings.CutPrefix(key, "s3:existingobjecttag/"); ok {
		if f.key == "" {
			return nil
		}
		return f.tag(f.lookup().Attrs, name)
	}
	if strings.HasPrefix(key, keysOfLocks) {
		return f.lockValue(key)
	}
	if key == keyTagKeys || strings.HasPrefix(key, keyRequestTag) {
		return f.resourceTag(key)
	}
	if strings.HasPrefix(key, "s3:requestobjecttag") {
		return f.requestTag(key)
	}
	// The tags of a bucket count only if it has enabled attribute-based access control (ABAC).
	for _, family := range [...]string{"aws:resourcetag/", "s3:buckettag/"} {
		if name, ok := strings.CutPrefix(key, family); ok && attr(f.bucket.Attrs, cluster.AttrABAC) != nil {
			return f.tag(f.bucket.Attrs, name)
		}
	}

	// Each of the remaining keys has its own source.
	switch key {
	case "s3:x-amz-copy-source":
		return c.copySourceNames()
	case "s3:x-amz-content-sha256":
		return c.payloadHash()
	case keyCreation:
		return f.objectCreation()
	case "s3:inventoryaccessibleoptionalfields":
		return f.inventoryFields()
	case "s3:prefix", "s3:delimiter", "s3:max-keys":
		return f.listingParameter(key[len("s3:"):])
	case "s3:versionid":
		return f.versionID()
	case "s3:locationconstraint", "aws:requestedregion":
		// Use the bucket's region and not that of the signature, which the client can choose
		// freely.
		return f.location()
	case "aws:viaawsservice", "aws:viaawsmcpservice":
		return nonEmpty("false")
	case "s3:resourceaccount", "aws:resourceaccount":
		return valueIf(f.bucket.Owner.String(), f.bucket.Owner != 0)
	case "s3:tlsversion":
		return c.tlsVersion()
	case "aws:securetransport":
		return []string{strconv.FormatBool(c.r.TLS != nil || c.who.service != nil)}
	case "aws:sourceip":
		// Record that the decision depends on the client's address. The caller may then decide
		// again with f.stranger set, to see what the policy allows to an arbitrary address.
		f.usedAddress = true
		if f.stranger {
			return []string{strangersAddress}
		}
		return c.sourceIP()
	case "aws:useragent":
		return nonEmpty(c.header("User-Agent"))
	case "aws:referer":
		return nonEmpty(c.header("Referer"))
	case "aws:currenttime":
		return []string{c.g.clock().UTC().Format(time.RFC3339)}
	case "aws:epochtime":
		return []string{strconv.FormatInt(c.g.clock().Unix(), 10)}
	}
	return c.signatureValues(key)
}

// nonEmpty returns v as the only value of a condition key, or nil if v is empty.
func nonEmpty(v string) []string { return valueIf(v, v != "") }

// valueIf returns v as the only value of a condition key if ok is true, and otherwise nil.
func valueIf(v string, ok bool) []string {
	if !ok {
		return nil
	}
	return []string{v}
}

// listingParameter returns a query parameter of a listing, such as prefix. It returns nil for other
// operations that need s3:ListBucket, such as HeadBucket, because their query has no effect on what
// they show.
func (f *conditions) listingParameter(name string) []string {
	// In a decision on whether a listing may show a certain key, that key is the value of the
	// prefix.
	if f.listed != "" && name == "prefix" {
		return []string{f.listed}
	}
	if op := f.c.op; op == nil || op.class != classList || op.needs.Name != f.action {
		return nil
	}
	return valueIf(f.c.query.Lookup(name))
}

// keyCreation is the condition key that says whether a request creates an object. It lets a policy
// that demands If-None-Match exempt the requests that cannot have this header, such as UploadPart.
const keyCreation = "s3:objectcreationoperation"

// objectCreation returns the value of keyCreation: "false" for the steps of an upload that only
// prepare an object, and otherwise "true".
func (f *conditions) objectCreation() []string {
	switch f.c.op.String() {
	case "CreateMultipartUpload", "UploadPart", "UploadPartCopy":
		return nonEmpty("false")
	}
	return nonEmpty("true")
}

// payloadHash returns the value of the condition key s3:x-amz-content-sha256. For a presigned URL
// without that header, it is UNSIGNED-PAYLOAD unless the URL signs the body.
func (c *call) payloadHash() []string {
	if v := c.header("X-Amz-Content-Sha256"); v != "" {
		return nonEmpty(v)
	}
	presignedV4 := c.sig != nil && c.sig.Version == 4 && c.sig.Presigned
	return valueIf("UNSIGNED-PAYLOAD", presignedV4 && c.sig.Payload != s3.PayloadHashed)
}

// sourceIP returns the address of the client. Headers such as X-Forwarded-For count only from
// trusted proxies (package proxies). If a proxy does not know its client, sourceIP returns nil, so
// that the request matches no network that a policy allows.
func (c *call) sourceIP() []string {
	if a := proxies.AddrOf(c.r.RemoteAddr); a.IsValid() {
		return []string{a.String()}
	}
	return nil
}

// tlsVersion returns the value of the condition key s3:TlsVersion, or nil without TLS.
func (c *call) tlsVersion() []string {
	if c.r.TLS == nil {
		return nil
	}
	switch c.r.TLS.Version {
	case tls.VersionTLS10:
		return []string{"1.0"}
	case tls.VersionTLS11:
		return []string{"1.1"}
	case tls.VersionTLS12:
		return []string{"1.2"}
	case tls.VersionTLS13:
		return []string{"1.3"}
	}
	return nil
}

// versionID returns the value of the condition key s3:VersionId. A request can name a null version
// by its internal id too. Policies see "null" in that case as well, so that the id does not get
// around them.
func (f *conditions) versionID() []string {
	if f.versioned && f.version != s3.NullVersion && f.lookup().Null {
		return []string{s3.NullVersion}
	}
	return valueIf(f.version, f.versioned)
}

// tag returns the value of the tag name, which is looked for in attrs, the attributes of an object
// or a bucket. It decodes the tags only if they differ from those of its last call.
func (f *conditions) tag(attrs []cluster.Attribute, name string) []string {
	if encoded := attr(attrs, cluster.AttrTags); !bytes.Equal(encoded, f.encoded) {
		var err error
		f.tags, err = bucketconf.DecodeTags(encoded)
		if err != nil {
			f.err = err
		}
		f.encoded = encoded
	}
	return tagValues(f.tags, name)
}

// tagValues returns the distinct values of the tags whose key is name, ignoring case. name must be
// in lower case. Several tags can match, because the keys of tags are case-sensitive, unlike the
// names of condition keys.
func tagValues(tags []s3.Tag, name string) (values []string) {
	for _, t := range tags {
		// EqualFold alone misses some letters, such as the Turkish İ.
		same := strings.EqualFold(t.Key, name) || strings.ToLower(t.Key) == name
		if same && !slices.Contains(values, t.Value) {
			values = append(values, t.Value)
		}
	}
	return values
}

// kmsKeyValues returns the id of a KMS key as the client sent it, and as an ARN, because policies
// have both forms.
func (g *Gateway) kmsKeyValues(given string) []string {
	name, err := objectkey.KMSName(given)
	if given == "" || err != nil {
		return nonEmpty(given)
	}
	return []string{given, g.keys.ARN(name)}
}

// uploadEncryption returns the value of a condition key about encryption for a later request of a
// multipart upload. It comes from the stored upload, because only the first request has the
// headers.
func (f *conditions) uploadEncryption(key string) []string {
	u, err := f.c.uploadOf(&f.target)
	// Decode the stored encryption settings. e stays nil if there is no upload, or it is not
	// encrypted.
	var e *sse.Envelope
	if u != nil && u.Template.Encrypted {
		e, err = sse.DecodeEnvelope(attr(u.Template.Attrs, cluster.AttrSSE))
	}
	switch {
	case err != nil:
		f.err = err
		return nil
	case e == nil:
		return nil
	case key == keyKMSKey:
		return f.c.g.kmsKeyValues(e.KMS.ID)
	}
	return nonEmpty(objectkey.MethodName(e.Method))
}

// lookup returns the entry of the target, or a zero entry if there is none. It asks the name server
// only once.
func (f *conditions) lookup() *cluster.Entry {
	if f.entryLoaded {
		return &f.entry
	}
	r := cluster.LookupRequest{Bucket: f.bucket.ID, Key: f.key}
	if f.versioned && parseVersion(f.version, &r) != nil { // the handler refuses a bad version id
		return &f.entry
	}
	f.entryLoaded = true
	ns, err := f.c.g.topology.KeysFor(f.bucket.ID, f.key)
	if err != nil {
		f.err = err
		return &f.entry
	}
	f.entry, err = ns.Lookup(f.c.r.Context(), r)
	if err != nil && fault.KindOf(err) != fault.NotFound {
		f.err = err
	}
	return &f.entry
}

// requestTag returns the values of a condition key about the tags that the request sets. They are
// in x-amz-tagging, in the document of PutObjectTagging, or on the source of a copy.
func (f *conditions) requestTag(key string) []string {
	var tags []s3.Tag
	var err error
	switch {
	case f.copied != nil:
		tags, err = bucketconf.DecodeTags(attr(f.copied.Attrs, cluster.AttrTags))
		f.err = cmp.Or(f.err, err)
	case !f.c.op.hasTagsInBody():
		tags, err = f.c.parseTagging(f.writeHeader("X-Amz-Tagging"))
	// The tags are in the body. readTagsFor has read them, unless the caller is refused anyway.
	case f.c.body.tagging != nil:
		tags = f.c.body.tagging.TagSet.Tags
	}
	if err != nil { // the handler refuses bad tags
		return nil
	}
	if name, ok := strings.CutPrefix(key, "s3:requestobjecttag/"); ok {
		return tagValues(tags, name)
	}
	return keysOf(tags) // the condition key is s3:RequestObjectTagKeys
}
