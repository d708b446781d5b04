package gateway

import (
	"cmp"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"ostor/gateway/access"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// A handler reads the headers that it knows. This file decides about all others. Most of them are
// harmless: clients repeat the headers of an upload in each of its requests, and S3 ignores that.
// But a request must fail if ignoring a header would make it do something other than its sender
// means.

// refusedHeaders ask for features that this server does not have, in any operation.
var refusedHeaders = []string{
	"X-Amz-Bucket-Namespace",
	"X-Amz-If-Match-Initiated-Time",
	"X-Amz-Mfa",
	"X-Amz-Object-If-Match",
	"X-Amz-Object-Lock-Event-Hold",
	"X-Amz-Object-Lock-Event-Hold-Duration-Days",
	"X-Amz-Object-Lock-Event-Hold-Duration-Years",
	"X-Amz-Rename-Source",
	"X-Amz-Write-Offset-Bytes",
	"X-Minio-Extract", // asks MinIO to read a file inside a ZIP archive
}

// defaultValues has some headers that ostor does not implement. With the value given here, each
// asks for what ostor does anyway, and so is accepted.
var defaultValues = map[string]string{
	"X-Amz-Bucket-Namespace":       "global",
	"X-Amz-Object-Lock-Event-Hold": "OFF",
	"X-Minio-Extract":              "false",
	"X-Minio-Source-Deletemarker":  "false",
	forceHeader:                    "false",
	snowballHeader:                 "false",
}

// snowballHeader makes MinIO unpack an uploaded tar archive, and store its files as objects.
const snowballHeader = "X-Amz-Meta-Snowball-Auto-Extract"

const annotationDirective = "X-Amz-Object-Annotation-Directive"

// forceHeader makes MinIO delete all versions of a key, and all keys in a folder.
const forceHeader = "X-Minio-Force-Delete"

// headerRule says in which writing operations a header may be sent, and with which values.
type headerRule struct {
	in operationSet // the operations that carry the header out, or in which it is harmless
	// The field "once" says that a repeated header must have the same value each time, because
	// handlers read only one.
	once   bool
	values []string // the valid values, ignoring case; nil = the handler checks the value
}

// operationSet reports whether an operation, given by its name, is in the set.
type operationSet func(name string) bool

func anywhere(string) bool { return true }
func nowhere(string) bool  { return false }

func onlyIn(names ...string) operationSet {
	return func(name string) bool { return slices.Contains(names, name) }
}

func notIn(names ...string) operationSet {
	return func(name string) bool { return !slices.Contains(names, name) }
}

var (
	repeatable = headerRule{in: anywhere}
	single     = headerRule{in: anywhere, once: true}
	copyRule   = headerRule{once: true, in: notIn("PutObject", "PostObject", "UploadPart")}
	rangeRule  = headerRule{in: notIn("PutObject", "PostObject", "CopyObject", "DeleteObject", "UploadPart",
		"UploadPartCopy")}

	// conditional has the operations that check conditional headers. It also has the steps of a
	// multipart upload that change no object, because clients repeat the headers there.
	conditional = onlyIn("PutObject", "PostObject", "CopyObject", "DeleteObject",
		"CreateMultipartUpload", "CompleteMultipartUpload", "UploadPart", "UploadPartCopy", "AbortMultipartUpload",
		"PutObjectAcl", "PutObjectTagging", "DeleteObjectTagging", "PutObjectRetention", "PutObjectLegalHold",
		"UpdateObjectEncryption", "RestoreObject")
)

// writeHeaders has the rules for the headers of PUT, POST and DELETE. TestHeadersOfTheSDK checks
// that it has all headers of the API. A header gives NotImplemented in an operation that its rule
// does not list, as in S3.
var writeHeaders = map[string]headerRule{
	// If these headers were ignored, a piece of an object would replace all of it.
	"Content-Range":  rangeRule,
	"Range":          rangeRule,
	"X-Update-Range": {in: nowhere},

	// If these headers were ignored, the change would be made although the condition does not hold.
	"If-Match":                          {in: conditional},
	"If-None-Match":                     {in: conditional}, // deleteObject itself refuses If-None-Match
	"If-Unmodified-Since":               {in: conditional, once: true},
	"X-Amz-If-Match-Last-Modified-Time": {in: onlyIn("DeleteObject"), once: true},
	"X-Amz-If-Match-Size":               {in: onlyIn("DeleteObject"), once: true},

	// If these headers were ignored, a copy would store an empty object.
	"X-Amz-Copy-Source":                     copyRule,
	"X-Amz-Copy-Source-If-Match":            {in: copyRule.in},
	"X-Amz-Copy-Source-If-None-Match":       {in: copyRule.in},
	"X-Amz-Copy-Source-If-Modified-Since":   copyRule,
	"X-Amz-Copy-Source-If-Unmodified-Since": copyRule,
	// MinIO's clients also send these three SSE-C headers with the parts of an upload.
	"X-Amz-Copy-Source-Server-Side-Encryption-Customer-Algorithm": single,
	"X-Amz-Copy-Source-Server-Side-Encryption-Customer-Key":       single,
	"X-Amz-Copy-Source-Server-Side-Encryption-Customer-Key-Md5":   single,
	"X-Amz-Copy-Source-Range":                                     copyRule, // admitCopy refuses a partial range

	// These headers are extensions of MinIO. DeleteBucket may ignore forceHeader: a bucket with
	// objects is then not deleted, and the reply says so.
	// With this header, MinIO stores a form's file under several keys.
	"X-Minio-Fanout-List": {in: nowhere},
	// With this header, MinIO creates the version as a delete marker.
	"X-Minio-Source-Deletemarker": {in: notIn("DeleteObject")},
	forceHeader:                   {in: notIn("DeleteObject")},
	snowballHeader:                {in: notIn("PutObject")},

	// Refuse other spellings of true, such as yes, because the bucket would silently get no lock.
	"X-Amz-Bucket-Object-Lock-Enabled": {in: anywhere, once: true, values: []string{"true", "false"}},

	// Any value is safe in these headers, because all values but true leave the protection on.
	"X-Amz-Bypass-Governance-Retention":       single,
	"X-Amz-Confirm-Remove-Self-Bucket-Access": repeatable,
	"X-Amz-Skip-Destination-Validation":       single,

	// No object has annotations, so COPY and EXCLUDE mean the same.
	annotationDirective: {in: anywhere, values: []string{"COPY", "EXCLUDE"}},

	"X-Amz-Acl":                                       single,
	"X-Amz-Bucket-Object-Lock-Token":                  single,
	"X-Amz-Checksum-Algorithm":                        single,
	"X-Amz-Checksum-Type":                             single,
	"X-Amz-Expected-Bucket-Owner":                     single,
	"X-Amz-Grant-Full-Control":                        repeatable,
	"X-Amz-Grant-Read":                                repeatable,
	"X-Amz-Grant-Read-Acp":                            repeatable,
	"X-Amz-Grant-Write":                               repeatable,
	"X-Amz-Grant-Write-Acp":                           repeatable,
	"X-Amz-Metadata-Directive":                        single,
	"X-Amz-Mp-Object-Size":                            single,
	"X-Amz-Object-Lock-Legal-Hold":                    single,
	"X-Amz-Object-Lock-Mode":                          single,
	"X-Amz-Object-Lock-Retain-Until-Date":             single,
	"X-Amz-Object-Ownership":                          single,
	"X-Amz-Request-Payer":                             single,
	"X-Amz-Sdk-Checksum-Algorithm":                    single,
	"X-Amz-Server-Side-Encryption":                    single,
	"X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id":     single,
	"X-Amz-Server-Side-Encryption-Bucket-Key-Enabled": single,
	"X-Amz-Server-Side-Encryption-Context":            single,
	"X-Amz-Server-Side-Encryption-Customer-Algorithm": single,
	"X-Amz-Server-Side-Encryption-Customer-Key":       single,
	"X-Amz-Server-Side-Encryption-Customer-Key-Md5":   single,
	"X-Amz-Source-Expected-Bucket-Owner":              single,
	"X-Amz-Storage-Class":                             single,
	// A second X-Amz-Tagging passes this check, because headerTags refuses it.
	"X-Amz-Tagging":                                repeatable,
	"X-Amz-Tagging-Directive":                      single,
	"X-Amz-Transition-Default-Minimum-Object-Size": single,
	"X-Amz-Website-Redirect-Location":              single,
}

// protectingHeaders are the prefixes of headers that protect data or say where it comes from. A
// write is refused if it has such a header that writeHeaders does not list, because the header is
// misspelt or newer than this server.
var protectingHeaders = []string{"X-Amz-Bucket-Object-Lock", "X-Amz-Copy-Source", "X-Amz-Grant-", "X-Amz-If-",
	"X-Amz-Object-Lock", "X-Amz-Rename-", "X-Amz-Server-Side-Encryption"}

// checkRequest refuses a request whose headers, parameters or body ask for something that its
// operation does not do. Websites ignore all of them.
func (c *call) checkRequest() error {
	writes := c.writes()
	for name, values := range c.r.Header {
		// In a read, check only the X-* headers. Ignoring a standard header of HTTP does no harm
		// there.
		matters := writes || strings.HasPrefix(name, "X-")
		if !matters || c.op.isWebsite() {
			continue
		}
		if err := c.checkHeader(name, values, writes); err != nil {
			return err
		}
	}
	if !writes {
		return nil
	}
	for _, p := range c.query {
		if err := c.checkParameter(p); err != nil {
			return err
		}
	}
	return c.checkBody()
}

// header returns the first value of a request header; name is in canonical form.
func (c *call) header(name string) string {
	if v := c.r.Header[name]; len(v) > 0 {
		return v[0]
	}
	return ""
}

// writes reports whether the request is an S3 request that may change something.
func (c *call) writes() bool {
	return c.r.Method != http.MethodGet && c.r.Method != http.MethodHead && c.bucket != "" && !c.op.manages()
}

// checkHeader refuses a header that the operation would ignore, or whose values break its rule in
// writeHeaders. writes says whether the request may change something.
func (c *call) checkHeader(name string, values []string, writes bool) error {
	// Find out whether the header asks for something that the operation does not support.
	refused := slices.Contains(refusedHeaders, name)
	rule := headerRule{}
	if writes && !refused {
		var known bool
		rule, known = writeHeaders[name]
		if known {
			refused = !rule.in(c.op.name)
		} else {
			// An unlisted header is refused if its name begins like one of protectingHeaders. It is
			// then misspelt, or newer than this server.
			refused = slices.ContainsFunc(protectingHeaders, func(p string) bool { return strings.HasPrefix(name, p) })
		}
	}
	switch {
	case refused && c.isHarmless(name, values): // ignore the header
	case refused:
		return s3.Explain(notImplemented("The header "+strings.ToLower(name)+" in "+c.op.name),
			s3.Detail{Name: "Header", Value: name})
	case rule.once && slices.ContainsFunc(values, func(v string) bool { return v != values[0] }):
		// With rule.once, the handlers read only one value, so all values must be equal.
		return invalidArgument("The header " + strings.ToLower(name) + " is given more than once.")
	case name == "If-Unmodified-Since" && values[0] != "" && !c.hasDateCondition():
		return badArgument("If-Unmodified-Since", values[0], "Write a date such as Sat, 29 Oct 1994 19:43:31 GMT.")
	// If the rule lists the allowed values, refuse any other value, unless that value is empty or a
	// spelling of false.
	case rule.values != nil && values[0] != "" && !isOff(values[0]) &&
		!slices.ContainsFunc(rule.values, func(v string) bool { return strings.EqualFold(v, values[0]) }):
		return badArgument(strings.ToLower(name), values[0], "The value must be "+strings.Join(rule.values, " or ")+".")
	}
	return nil
}

// isHarmless reports whether a header that this server does not implement can be ignored, because
// it asks for nothing.
func (c *call) isHarmless(name string, values []string) bool {
	switch {
	case !strings.HasPrefix(name, "X-") && strings.Join(values, "") == "":
		return true // proxies and libraries send empty headers for ranges and conditions that nobody has set
	case name == "If-Match":
		// "*" asks only that the resource exists. All operations except CreateBucket and
		// DeleteObjects demand that anyway.
		return slices.Equal(values, []string{"*"}) && c.op.name != "CreateBucket" && c.op.name != "DeleteObjects"
	case name == "If-None-Match":
		return c.op.name == "CreateBucket" // CreateBucket never changes a bucket that exists
	case name == "Range", name == "Content-Range":
		return len(values) == 1 && c.coversBody(values[0])
	case name == snowballHeader && c.hasOriginal():
		return true // in a replica or an import, the header is only metadata of the original
	case name == forceHeader && c.op.name == "DeleteObject" && c.bkt.Versioning == cluster.Unversioned &&
		!strings.HasSuffix(c.key, "/"):
		// Applications also set this header when they delete a single object. The header then makes
		// no difference, unless the object's key is also a folder with other keys in it.
		return !c.mayBeFolder()
	}

	// Any other header is harmless only with the value that asks for what ostor does anyway.
	usual, ok := defaultValues[name]
	if !ok || len(values) != 1 {
		return false
	}
	if usual == "false" && isOff(values[0]) {
		return true
	}
	return strings.EqualFold(values[0], usual)
}

// mayBeFolder reports whether there may be keys below the key of the request, as in a folder. If
// the caller may not list these keys, it returns false, so that the caller does not learn of them.
func (c *call) mayBeFolder() bool {
	folder := target{bucket: c.bkt, settings: c.settings, listed: c.key + "/"}
	if d, err := c.decide(&folder, listKeys); err != nil || d.Effect != access.Allowed {
		return false
	}
	page, err := c.pageOfKeys(cluster.ListRequest{Bucket: c.bkt.ID, Prefix: folder.listed, Limit: 1})
	return err != nil || page.More || !page.Empty()
}

// isOff reports whether a value is a spelling of false.
func isOff(value string) bool {
	return slices.Contains([]string{"false", "0", "no", "off", "disabled"}, strings.ToLower(value))
}

// byteRange matches the values of Range and Content-Range: first byte, last byte and total.
var byteRange = regexp.MustCompile(`^bytes[ =](\d{1,18})-(\d{0,18})(?:/(\d{1,18}|\*))?$`)

// coversBody reports whether value, the Range or Content-Range of a write, can be ignored. That is
// so if the range covers the whole object or, in an UploadPart, is as long as the part. Uploaders
// for browsers send a range with every request.
func (c *call) coversBody(value string) bool {
	// The three groups of byteRange are the first byte, the last byte and the total size.
	m := byteRange.FindStringSubmatch(value)
	if m == nil {
		return false
	}
	total := m[3] // the size of the whole object, if the header gives it
	// byteRange allows at most 18 digits, so only an empty number can fail to parse.
	first, _ := strconv.ParseInt(m[1], 10, 64)
	last, err := strconv.ParseInt(m[2], 10, 64)
	if err != nil { // the range has no last byte, so it goes to the end
		return first == 0 && total == ""
	}
	length := strconv.FormatInt(last-first+1, 10)
	bodyLength := cmp.Or(c.header("X-Amz-Decoded-Content-Length"), strconv.FormatInt(c.r.ContentLength, 10))
	switch c.op.name {
	case "UploadPart":
		return length == bodyLength
	case "PutObject":
		return first == 0 && length == total && length == bodyLength
	case "PostObject": // the body is the whole form, so its length is not that of the object
		return first == 0 && length == total
	}
	return false
}

// checkBody refuses a body that the operation would ignore, or that would be stored together with
// its aws-chunked framing.
func (c *call) checkBody() error {
	switch {
	case c.r.ContentLength == 0, c.op.name == "DeleteBucket", c.op.name == "AbortMultipartUpload":
		return nil
	case c.op.name == "PutObject" || c.op.name == "UploadPart":
		return c.checkFraming()
	case c.r.Method != http.MethodDelete && c.op.name != "CopyObject" && c.op.name != "UploadPartCopy":
		return nil // the operation takes a document or a form
	}
	// A DELETE or a copy takes no body. Refuse one, because the sender may have meant it to
	// restrict the request to a part of the resource. But accept an empty JSON value, which some
	// HTTP libraries send.
	const maxBytes = 100
	body, err := c.wholeBody(maxBytes)
	text := strings.Join(strings.Fields(string(body)), "")
	if err == nil && slices.Contains([]string{"", "{}", "[]", `""`, "null", "undefined"}, text) {
		return nil
	}
	return s3.ErrUnexpectedContent.With(c.op.name + " takes no body.")
}

// checkFraming refuses a body in the encoding aws-chunked when x-amz-content-sha256 does not
// announce it. Content-Encoding is no reliable sign, because clients also send it with plain
// bodies.
func (c *call) checkFraming() error {
	decoded := c.header("X-Amz-Decoded-Content-Length")
	chunked := strings.HasPrefix(c.header("X-Amz-Content-Sha256"), "STREAMING-")
	if c.sig != nil { // in a signed request, only the signature says how the body is encoded
		chunked = c.sig.Payload.Chunked()
	}
	if decoded == "" || chunked {
		return nil
	}

	// The body has a decoded length, but is not announced as chunked. It is plain only if that
	// length is its real one.
	if err := c.gatherUnsized(); err != nil {
		return err
	}
	if decoded != strconv.FormatInt(c.r.ContentLength, 10) {
		return invalidRequest("The body does not have the length in x-amz-decoded-content-length. A body in the " +
			"encoding aws-chunked needs an x-amz-content-sha256 that begins with STREAMING-.")
	}
	return nil
}
