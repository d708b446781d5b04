package gateway

import (
	"cmp"
	"context"
	"crypto/tls"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"ostor/gateway/access"
	"ostor/gateway/bucketlog"
	"ostor/gateway/changes"
	"ostor/gateway/internal/bucketconf"
	"ostor/internal/cluster"
)

// This file makes the lines of the access logs of buckets, and stores them as objects. Package
// bucketlog buffers the lines until they are stored.

// logJob delivers the access logs of buckets.
type logJob struct {
	*bucketlog.Log
	// expiry says that this gateway has seen a bucket with both an access log and lifecycle rules.
	// Then the changes by lifecycle rules must be read, to log them.
	expiry atomic.Bool
}

const defaultLogEvery = 5 * time.Minute

// init creates the access log. The function "every" returns the interval between deliveries; nil
// means defaultLogEvery.
func (j *logJob) init(g *Gateway, every func() time.Duration) {
	if every == nil {
		every = func() time.Duration { return defaultLogEvery }
	}
	j.Log = bucketlog.New(bucketlog.Options{
		Deliver: g.deliverLog, Every: every, Dropped: g.metrics.logDropped, Logger: g.log})
}

// logCopySource adds a finished copy to the access log of the bucket that it reads.
func (g *Gateway) logCopySource(c *call, src *copySource, start time.Time, status int) {
	r := c.logRecord(src.target.bucket, start, status)
	r.Operation = c.logOperation() + "_GET"
	r.Key = src.key
	r.Version = src.target.version
	// Reading the source counts as a success once it is found, even if the copy has failed later.
	if src.found {
		r.Status = http.StatusOK
		r.Error = ""
		r.Size = src.size
	}
	g.jobs.logs.Add(src.target.bucket, start, r.Append(nil))
}

// logRequest adds a finished request to the access log of its bucket b. A DeleteObjects also gets a
// line for each key. turnAround is the time from the end of the request to the start of the reply.
func (g *Gateway) logRequest(c *call, b *cluster.Bucket, start time.Time, status int, turnAround time.Duration) {
	// If the bucket has lifecycle rules, make the event job read their changes, which are logged
	// too.
	if attr(b.Attrs, cluster.AttrLifecycle) != nil && !g.jobs.logs.expiry.Load() {
		g.jobs.logs.expiry.Store(true)
	}
	r := c.logRecord(b, start, status)

	// Write a line for each key of a DeleteObjects.
	for i := range c.record.deleted {
		d := &c.record.deleted[i]
		one := r
		one.Operation = "BATCH.DELETE.OBJECT"
		one.Key = d.Key
		one.Version = d.VersionID
		one.Status = http.StatusNoContent
		if d.Err != nil {
			one.Status = d.Err.Status
			one.Error = d.Err.Code
		}
		g.jobs.logs.Add(b, start, one.Append(nil))
	}

	// Write the line for the request itself.
	r.Operation = c.logOperation()
	r.Key = c.key
	r.Version = c.query.get("versionId")
	r.Size = c.record.size
	// The log says whether a request of another account has succeeded only because of an ACL.
	askedACL := c.rights.decision.Rule == access.BucketACL || c.rights.decision.Effect == access.AskObject
	r.ByACL = askedACL && status < http.StatusBadRequest && c.who.user != b.Owner
	r.Exchange = &bucketlog.Exchange{
		RequestURI: c.r.Method + " " + c.r.RequestURI + " " + c.r.Proto, Sent: c.w.bytes, Total: time.Since(start),
		TurnAround: turnAround, Referer: c.header("Referer"), UserAgent: c.header("User-Agent"),
	}
	g.jobs.logs.Add(b, start, r.Append(nil))
}

// logRecord returns the fields that all lines of one request in a bucket's access log share.
func (c *call) logRecord(b *cluster.Bucket, start time.Time, status int) bucketlog.Record {
	const unknownSize = -1
	r := bucketlog.Record{
		Owner: b.Owner.String(), Bucket: b.Name, Time: start, RequestID: c.id, HostID: c.g.ids.host, Host: c.r.Host,
		Status: status, Size: unknownSize,
	}
	// The gateway handles a 304 like an error, but the log must show no error code for it.
	if status != http.StatusNotModified {
		r.Error = c.result.code
	}
	if ip := c.sourceIP(); ip != nil {
		r.RemoteIP = ip[0]
	}
	switch {
	case c.who.service != nil:
		r.Requester = "svc:" + c.who.service.name
	case c.who.iamUser != 0:
		r.Requester = c.who.arn()
	case c.sig != nil:
		r.Requester = c.who.user.String()
	}
	if c.sig != nil {
		r.Signature = "SigV4"
		r.AuthType = "AuthHeader"
		if c.sig.Version == 2 {
			r.Signature = "SigV2"
		}
		if c.sig.Presigned {
			r.AuthType = "QueryString"
		} else if c.form != nil { // the log's format has no AuthType for a signed form
			r.AuthType = ""
		}
	}
	if version := c.tlsVersion(); version != nil {
		r.TLS = "TLSv" + version[0]
	}
	if c.r.TLS != nil && c.r.TLS.CipherSuite != 0 {
		r.Cipher = cipherName(c.r.TLS.CipherSuite)
	}
	return r
}

// cipherName returns the name of a TLS cipher suite as OpenSSL and Amazon write it, such as
// ECDHE-RSA-AES128-GCM-SHA256.
func cipherName(id uint16) string {
	name := tls.CipherSuiteName(id)
	if !strings.Contains(name, "_WITH_") { // the suites of TLS 1.3 have the same names in Go and OpenSSL
		return name
	}
	return openSSLNames.Replace(name)
}

var openSSLNames = strings.NewReplacer("TLS_RSA_WITH_", "", "TLS_", "", "_WITH_", "-", "AES_", "AES", "_CBC_", "-",
	"POLY1305_SHA256", "POLY1305", "_", "-")

// logResources has the names of resources in Amazon's access logs, by the form of the URL. Any
// other resource has the name of its query parameter.
var logResources = map[string]string{
	"/bucket":                   "BUCKET",
	"/bucket?delete":            "MULTI_OBJECT_DELETE",
	"/bucket?logging":           "LOGGING_STATUS",
	"/bucket?object-lock":       "OBJECT_LOCK_CONFIGURATION",
	"/bucket?ownershipControls": "OWNERSHIP_CONTROLS",
	"/bucket?policy":            "BUCKETPOLICY",
	"/bucket?policyStatus":      "POLICY_STATUS",
	"/bucket?publicAccessBlock": "PUBLIC_ACCESS_BLOCK",
	"/bucket?requestPayment":    "REQUEST_PAYMENT",
	"/bucket?versions":          "BUCKETVERSIONS",
	controlTags + "arn":         "RESOURCE_TAGS",
	"/bucket/key":               "OBJECT",
	"/bucket/key?attributes":    "OBJECT_ATTRIBUTES",
	"/bucket/key?legal-hold":    "LEGALHOLD",
	"/bucket/key?retention":     "OBJECT_LOCK_RETENTION",
	"/bucket/key?tagging":       "OBJECT_TAGGING",
	"/bucket/key?uploadId":      "UPLOAD",
}

// logOperation returns the operation of a request as Amazon's logs name it.
func (c *call) logOperation() string {
	switch {
	case c.op.isWebsite():
		return "WEBSITE." + c.r.Method + ".OBJECT"
	case c.op != nil:
		return c.op.logName()
	case c.key != "":
		return "REST." + c.r.Method + ".OBJECT"
	}
	return "REST." + c.r.Method + ".BUCKET"
}

// logName returns the name of an operation in Amazon's logs, such as REST.GET.OBJECT.
func (o *operation) logName() string {
	switch o.name {
	case "OptionsObject":
		return "REST.OPTIONS.PREFLIGHT"
	case "PostObject":
		return "REST.POST.OBJECT"
	case "CopyObject":
		return "REST.COPY.OBJECT"
	case "UploadPart":
		return "REST.PUT.PART"
	case "UploadPartCopy":
		return "REST.COPY.PART"
	}
	// o.request has the form "GET /bucket?acl". Unless logResources has a name for the part after
	// the method, the log uses the name of the subresource, here "acl".
	method, target, _ := strings.Cut(o.request, " ")
	resource, ok := logResources[target]
	if !ok {
		_, resource, _ = strings.Cut(target, "?")
	}
	return "REST." + method + "." + strings.ToUpper(strings.ReplaceAll(resource, "-", "_"))
}

// expiryOperations has the names that access logs use for the changes by lifecycle rules (S3 User
// Guide, "Lifecycle and logging").
var expiryOperations = map[cluster.ChangeKind]string{
	cluster.ChangeExpired:       "S3.EXPIRE.OBJECT",
	cluster.ChangeExpiredHidden: "S3.CREATE.DELETEMARKER",
	cluster.ChangeMoved:         "S3.TRANSITION.OBJECT",
	cluster.ChangeAborted:       "S3.DELETE.UPLOAD",
}

// transitions has the names that access logs use for a move to another storage class, by the new
// class.
var transitions = map[string]string{
	"STANDARD_IA": "S3.TRANSITION_SIA.OBJECT", "ONEZONE_IA": "S3.TRANSITION_ZIA.OBJECT",
}

// loggedExpiry is added to changes.Note.Done, the list of targets that have got a change, once the
// change is in the access log. No event target can have this name.
const loggedExpiry = "/log"

// logExpiry adds a change by a lifecycle rule to the access log of its bucket. It records that in
// the note n, so that a retry of the change does not log it again.
func (g *Gateway) logExpiry(b *cluster.Bucket, c *cluster.Change, n *changes.Note) {
	operation := expiryOperations[c.Kind]
	if operation == "" || !isLogged(b) || slices.Contains(n.Done, loggedExpiry) {
		return
	}
	const noStatus = -1 // the change has no HTTP request
	r := bucketlog.Record{Owner: b.Owner.String(), Bucket: b.Name, Time: c.Time, Requester: "AmazonS3",
		RequestID: c.ID.String(), Operation: operation, Key: c.Key, Status: noStatus, Size: c.Size, HostID: g.ids.host}
	if c.Kind == cluster.ChangeMoved {
		// The object has moved to another storage class. Some classes have their own name for that
		// operation.
		r.Operation = cmp.Or(transitions[storageClass(c.StorageClass)], operation)
	}
	if b.Versioning != cluster.Unversioned && !c.Version.IsZero() {
		r.Version = versionID(&cluster.Entry{Version: c.Version, Null: c.Null})
	}
	g.jobs.logs.Add(b, c.Time, r.Append(nil))
	n.Done = append(n.Done, loggedExpiry)
}

// logDeliveryUser is the special user who owns log objects, as at Amazon. The id has the first
// digits of Amazon's id for that user.
const logDeliveryUser cluster.UserID = 0x3272ee65a908a767

// deliverLog stores a batch of access log lines as an object in the target bucket.
func (g *Gateway) deliverLog(ctx context.Context, b bucketlog.Batch) error {
	t, err := bucketconf.DecodeLogTarget(attr(b.Source.Attrs, cluster.AttrLogging))
	if err != nil {
		return err
	}
	to, err := g.logBucket(ctx, b.Source, &t, b.Day)
	if err != nil {
		return err
	}
	sender := &service{name: access.LogDelivery, source: b.Source, grants: t.Grants}
	return g.putAs(ctx, sender, t.Bucket, to.key, http.Header{"Content-Type": {"text/plain"}}, b.Lines)
}
