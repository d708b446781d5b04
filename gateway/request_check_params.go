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

// foreignReads select operations of MinIO on a bucket. Its clients would misread a listing.
var foreignReads = []string{"minio-inventory", "qos", "qos-metrics", "replication-check", "replication-metrics",
	"replication-reset-status"}

// idleParameters are headers with a value that changes nothing, so they may be in any query.
var idleParameters = map[string]string{
	"X-Amz-Acl": "private", "X-Amz-Request-Payer": "requester", "X-Amz-Storage-Class": "STANDARD",
	"X-Amz-Metadata-Directive": "COPY", "X-Amz-Tagging-Directive": "COPY",
	"X-Amz-Bypass-Governance-Retention": "false", "X-Amz-Bucket-Object-Lock-Enabled": "false",
}

// idleWords are added to URLs by applications and people, and select nothing in any store. Some of
// them begin like a sub-resource.
var idleWords = set("attachment", "cachebust", "cachebuster", "debug", "download", "inline", "nocache", "notify",
	"overwrite", "pretty", "replace", "requestid", "resize", "retry", "sessionid", "timestamp", "token", "trace",
	"verbose")

// checkParameter refuses a parameter that would make a write do something else than its sender
// means.
func (c *call) checkParameter(p param) error {
	_, subresource, _ := strings.Cut(c.op.request, "?")
	lower := strings.ToLower(p.name)
	switch {
	case p.name == subresource:
		return nil
	case p.name == "x-id":
		return c.checkNamedOperation(p.value)
	case strings.HasPrefix(lower, "x-amz-"):
		return c.checkHeaderInQuery(p)
	case strings.HasPrefix(lower, "x-"): // S3 leaves these to applications
		return nil
	case idleWords[bareName(p.name)], p.value == "" && isNear(p.name, "versionId") && c.key != "":
		return nil
	case p.name == "versionId" && c.key == "",
		(p.name == "partNumber" || p.name == "prefix") && c.r.Method == http.MethodDelete:
		return badArgument(p.name, p.value, c.op.name+" does not take the parameter "+p.name+".")
	}
	if meant := misspelt(p.name, "versionId", "uploadId", "partNumber"); meant != "" && c.couldMiss(meant) {
		return badArgument(p.name, p.value, "The parameter "+strconv.Quote(p.name)+" is unknown. Is it "+meant+"?")
	}
	if subresource != "" || p.name == "" || c.op.auth == signedForm {
		return nil
	}
	if slices.Contains(foreignParameters, lower) || c.seemsSubresource(p) {
		return notImplemented("The sub-resource " + strconv.Quote(p.name))
	}
	return nil
}

// couldMiss reports whether the request would do something else with a parameter that it lacks.
func (c *call) couldMiss(name string) bool {
	switch {
	case c.query.has(name), c.op.name == "DeleteObjects" && name != "versionId":
		return false
	case c.query.has("uploadId"): // an abort may be meant for one part
		return c.op.name == "AbortMultipartUpload" && name == "partNumber"
	}
	return !c.isPlainWrite()
}

// isPlainWrite reports whether the request stores a whole object, and was not meant as a part. Then
// names such as upload_id are the application's own.
func (c *call) isPlainWrite() bool {
	names := func(meant string) bool {
		return slices.ContainsFunc(c.query, func(p param) bool { return isNear(p.name, meant) })
	}
	return slices.Contains([]string{"PutObject", "PostObject", "CopyObject", "CreateMultipartUpload"}, c.op.name) &&
		!(names("uploadId") && names("partNumber"))
}

// seemsSubresource reports whether a parameter that selects no operation was meant to select one.
// Sub-resources are words without a value. But so is ?nocache, which applications add to the URLs
// of objects.
func (c *call) seemsSubresource(p param) bool {
	lower := strings.ToLower(p.name)
	switch {
	case strings.Contains(lower, ";"): // ?tagging;versionId=1 is one parameter
		return true
	case p.value != "", lower[0] < 'a' || lower[0] > 'z', strings.HasPrefix(lower, "response-"):
		return false
	case routes.resemblesSubresource(p.name):
		return true
	case strings.ContainsAny(lower, "0123456789_"):
		return false
	}
	// An SDK of Amazon that sends an unknown word is newer than this server.
	return c.key == "" || c.header("Amz-Sdk-Invocation-Id") != ""
}

// checkNamedOperation refuses a request that has become a PutObject or a DeleteObject, although the
// SDK that made it names another operation. An AbortMultipartUpload without an id of an upload
// would delete the object.
func (c *call) checkNamedOperation(name string) error {
	if name == c.op.name || c.op.name != "PutObject" && c.op.name != "DeleteObject" ||
		!slices.Contains([]string{"CopyObject", "UploadPart", "UploadPartCopy", "AbortMultipartUpload"}, name) {
		return nil
	}
	return invalidRequest("x-id says " + name + ", but the request is a " + c.op.name + ": its uploadId or its " +
		"x-amz-copy-source is missing.")
}

// checkHeaderInQuery refuses a header that is a parameter of a URL that is not presigned. It would
// have no effect there.
func (c *call) checkHeaderInQuery(p param) error {
	name := textproto.CanonicalMIMEHeaderKey(p.name)
	_, known := writeHeaders[name]
	switch {
	case !known && !slices.Contains(refusedHeaders, name), signatureParams[name]:
	case c.header(name) == strings.TrimSpace(p.value): // takeQueryHeaders has made it a header, or it is both
	case p.value != "" && p.value == idleParameters[name]:
	case name == "X-Amz-Sdk-Checksum-Algorithm": // it only announces a checksum
	case name == annotationDirective: // Amazon takes it in every URL
		return c.checkHeader(name, []string{p.value}, true)
	default:
		return badArgument(p.name, "", "Only a presigned URL can have "+p.name+" as a parameter. Send it as a header.")
	}
	return nil
}

// misspelt returns the one of names that name is a wrong spelling of, or "".
func misspelt(name string, names ...string) string {
	for _, meant := range names {
		if name != meant && isNear(name, meant) {
			return meant
		}
	}
	return ""
}

// isNear reports whether two names differ in at most one letter, or in the order of two, apart from
// case and separators.
func isNear(a, b string) bool {
	a, b = bareName(a), bareName(b)
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	return len(a) <= 1 && len(b) <= 1 || len(a) == 2 && len(b) == 2 && a[0] == b[1] && a[1] == b[0]
}

// bareName returns a name without what people get wrong in it. "amp;" is left of a URL that was
// escaped for HTML.
func bareName(name string) string { return separators.Replace(strings.ToLower(name)) }

var separators = strings.NewReplacer("-", "", "_", "", " ", "", "?", "", "amp;", "")

// resemblesSubresource reports whether a name is near the name of a sub-resource, or begins like
// it, as tags and tagging do.
func (t *routingTable) resemblesSubresource(name string) bool {
	const stem = 3
	name = bareName(name)
	for known := range t.bareNames {
		if isNear(name, known) || len(name) >= stem && strings.HasPrefix(known, name[:stem]) {
			return true
		}
	}
	return false
}
