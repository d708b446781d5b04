package gateway

import (
	"net/http"
	"net/textproto"
	"slices"
	"strconv"
	"strings"
)

// S3 ignores query parameters that it does not know, and applications add their own. But the query
// also selects the operation. If a sub-resource is misspelt or unknown, what is left of the request
// is a PutObject or DeleteObject, and it destroys the object. So writes refuse the parameters that
// seem to select something.

// foreignParameters select operations of other stores: appends of Ceph and OSS, and large objects
// of Swift.
var foreignParameters = []string{"append", "multipart-manifest"}

// foreignReads are the parameters that select sub-resources of a bucket which only MinIO has. They
// are refused, because the request would otherwise get a listing, which MinIO's clients would
// misread.
var foreignReads = []string{"minio-inventory", "qos", "qos-metrics", "replication-check", "replication-metrics",
	"replication-reset-status"}

// harmlessParameters has x-amz-* headers, each with the value that changes nothing. With that
// value, the header is accepted as a parameter even in a URL that is not presigned.
var harmlessParameters = map[string]string{
	"X-Amz-Acl": "private", "X-Amz-Request-Payer": "requester", "X-Amz-Storage-Class": "STANDARD",
	"X-Amz-Metadata-Directive": "COPY", "X-Amz-Tagging-Directive": "COPY",
	"X-Amz-Bypass-Governance-Retention": "false", "X-Amz-Bucket-Object-Lock-Enabled": "false",
}

// harmlessWords are parameters that applications and people add to URLs, and that select nothing in
// any store. Without this list, those that resemble a sub-resource would be refused.
var harmlessWords = set("attachment", "cachebust", "cachebuster", "debug", "download", "inline", "nocache", "notify",
	"overwrite", "pretty", "replace", "requestid", "resize", "retry", "sessionid", "timestamp", "token", "trace",
	"verbose")

// checkParameter refuses a query parameter of a write if ignoring it would do something other than
// the sender means.
func (c *call) checkParameter(p param) error {
	_, subresource, _ := strings.Cut(c.op.request, "?")
	lower := strings.ToLower(p.name)

	// Deal with the parameters that are known, or known to be harmless.
	switch {
	case p.name == subresource:
		return nil
	case p.name == "x-id":
		return c.checkNamedOperation(p.value)
	case strings.HasPrefix(lower, "x-amz-"):
		return c.checkHeaderInQuery(p)
	case strings.HasPrefix(lower, "x-"): // S3 leaves other x-* parameters to applications
		return nil
	case harmlessWords[bareName(p.name)]:
		return nil
	case p.value == "" && isNear(p.name, "versionId") && c.key != "": // an empty version id names nothing
		return nil
	}

	// Refuse a parameter that seems meant to narrow the request to one version, upload, part or
	// prefix.
	versionOfBucket := p.name == "versionId" && c.key == ""
	narrowsDelete := c.r.Method == http.MethodDelete && (p.name == "partNumber" || p.name == "prefix")
	if versionOfBucket || narrowsDelete {
		return badArgument(p.name, p.value, c.op.name+" does not take the parameter "+p.name+".")
	}
	if meant := misspelt(p.name, "versionId", "uploadId", "partNumber"); meant != "" && c.mayHaveMeant(meant) {
		return badArgument(p.name, p.value, "The parameter "+strconv.Quote(p.name)+" is unknown. Is it "+meant+"?")
	}

	// If no sub-resource has selected the operation, refuse a parameter that was meant as one.
	if subresource != "" || p.name == "" || c.op.auth == signedForm {
		return nil
	}
	if slices.Contains(foreignParameters, lower) || c.seemsSubresource(p) {
		return notImplemented("The sub-resource " + strconv.Quote(p.name))
	}
	return nil
}

// mayHaveMeant reports whether the request lacks the parameter with this name, and would do
// something else if it had that parameter. Then a similar name is probably a misspelling.
func (c *call) mayHaveMeant(name string) bool {
	switch {
	case c.query.has(name):
		return false
	case c.op.name == "DeleteObjects" && name != "versionId":
		// Uploads and parts have no meaning for DeleteObjects.
		return false
	case c.query.has("uploadId"):
		// The request already names its upload. The only parameter that it may lack is partNumber,
		// in an abort that was meant for just one part.
		return c.op.name == "AbortMultipartUpload" && name == "partNumber"
	}
	// In a write of a whole object, a parameter with a similar name may belong to the application.
	return !c.isPlainWrite()
}

// isPlainWrite reports whether the request stores a whole object, and was not meant as a part of an
// upload. Then a parameter such as upload_id belongs to the application, and is no misspelling.
func (c *call) isPlainWrite() bool {
	has := func(meant string) bool {
		return slices.ContainsFunc(c.query, func(p param) bool { return isNear(p.name, meant) })
	}
	if !slices.Contains([]string{"PutObject", "PostObject", "CopyObject", "CreateMultipartUpload"}, c.op.name) {
		return false
	}
	meantAsPart := has("uploadId") && has("partNumber")
	return !meantAsPart
}

// seemsSubresource reports whether a parameter that selects no operation was meant to select one.
// Sub-resources are words without a value. But applications add such words to the URLs of objects
// too, such as ?nocache, so this is a guess.
func (c *call) seemsSubresource(p param) bool {
	lower := strings.ToLower(p.name)
	switch {
	// A name with ";" is a query with the wrong separator, such as ?tagging;versionId=1.
	case strings.Contains(lower, ";"):
		return true
	case p.value != "", lower[0] < 'a' || lower[0] > 'z', strings.HasPrefix(lower, "response-"):
		// The parameter has a value, does not begin with a letter, or overrides a header of the
		// reply.
		return false
	case routes.resemblesSubresource(p.name):
		return true
	case strings.ContainsAny(lower, "0123456789_"):
		return false // no sub-resource has these characters
	}
	// An unknown word counts as a sub-resource in a request for a bucket, and when an SDK of Amazon
	// sends it. In the second case, the SDK is probably newer than this server.
	return c.key == "" || c.header("Amz-Sdk-Invocation-Id") != ""
}

// checkNamedOperation refuses a request that was routed as a PutObject or a DeleteObject, although
// its parameter x-id names another operation. For example, an AbortMultipartUpload that has lost
// its uploadId would delete the object.
func (c *call) checkNamedOperation(name string) error {
	if c.op.name != "PutObject" && c.op.name != "DeleteObject" {
		return nil
	}
	if !slices.Contains([]string{"CopyObject", "UploadPart", "UploadPartCopy", "AbortMultipartUpload"}, name) {
		return nil
	}
	return invalidRequest("x-id says " + name + ", but the request is a " + c.op.name + ": its uploadId or its " +
		"x-amz-copy-source is missing.")
}

// checkHeaderInQuery refuses an x-amz-* header that is sent as a query parameter, unless the URL is
// presigned. In the query of any other URL, the header would have no effect.
func (c *call) checkHeaderInQuery(p param) error {
	name := textproto.CanonicalMIMEHeaderKey(p.name)
	_, known := writeHeaders[name]
	switch {
	// A case with an empty body accepts the parameter.
	case !known && !slices.Contains(refusedHeaders, name), signatureParams[name]:
		// The parameter is no header that matters, or belongs to a signature.
	case c.header(name) == strings.TrimSpace(p.value):
		// The request has the same header, from the client or from takeQueryHeaders.
	case p.value != "" && p.value == harmlessParameters[name]:
	case name == "X-Amz-Sdk-Checksum-Algorithm": // it only announces a checksum
	case name == annotationDirective: // Amazon accepts this one in every URL
		const writes = true
		return c.checkHeader(name, []string{p.value}, writes)
	default:
		return badArgument(p.name, "", "Only a presigned URL can have "+p.name+" as a parameter. Send it as a header.")
	}
	return nil
}

// misspelt returns the first of the correct names that name is a misspelling of, or "" if there is
// none.
func misspelt(name string, names ...string) string {
	for _, meant := range names {
		if name != meant && isNear(name, meant) {
			return meant
		}
	}
	return ""
}

// isNear reports whether two names differ by at most one typo: a letter that is added, missing or
// wrong, or two neighbours that are swapped. It ignores case and separators.
func isNear(a, b string) bool {
	a = bareName(a)
	b = bareName(b)

	// Cut off the common prefix and the common suffix.
	for a != "" && b != "" && a[0] == b[0] {
		a = a[1:]
		b = b[1:]
	}
	for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
		a = a[:len(a)-1]
		b = b[:len(b)-1]
	}

	oneLetter := len(a) <= 1 && len(b) <= 1
	swapped := len(a) == 2 && len(b) == 2 && a[0] == b[1] && a[1] == b[0]
	return oneLetter || swapped
}

// bareName returns a name in lower case and without separators, both of which people often get
// wrong. It also removes "amp;", which is left over in a URL that was escaped for HTML.
func bareName(name string) string { return separators.Replace(strings.ToLower(name)) }

var separators = strings.NewReplacer("-", "", "_", "", " ", "", "?", "", "amp;", "")

// resemblesSubresource reports whether a name differs from the name of a sub-resource by one typo,
// or begins with the same three letters, as "tags" and "tagging" do.
func (t *routingTable) resemblesSubresource(name string) bool {
	const stem = 3 // how many letters at the beginning are compared
	name = bareName(name)
	for known := range t.bareNames {
		sameStem := len(name) >= stem && strings.HasPrefix(known, name[:stem])
		if sameStem || isNear(name, known) {
			return true
		}
	}
	return false
}
