package gateway

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"time"
	"unicode/utf8"

	"ostor/gateway/internal/conn"
	"ostor/gateway/internal/controlplane"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/text/escape"
)

// errorOfKind maps fault kinds to S3 errors. When a kind has another meaning for an operation, its
// handler returns an *s3.Error, which is sent as it is.
var errorOfKind = map[fault.Kind]*s3.Error{
	fault.NotFound:     s3.ErrNoSuchKey,
	fault.Exists:       s3.ErrOperationAborted,
	fault.Stale:        s3.ErrServiceUnavailable, // the service moves to another owner
	fault.Denied:       s3.ErrAccessDenied,
	fault.Invalid:      s3.ErrInvalidArgument,
	fault.NoSpace:      s3.ErrInsufficientStorage, // 507, so that a full disk looks different from a broken one
	fault.Corrupt:      s3.ErrInternalError,
	fault.Unavailable:  s3.ErrServiceUnavailable,
	fault.Internal:     s3.ErrInternalError,
	fault.Precondition: s3.ErrPreconditionFailed,
	fault.NotEmpty:     s3.ErrBucketNotEmpty,
	fault.NoBucket:     s3.ErrNoSuchBucket,
	fault.NoUpload:     s3.ErrNoSuchUpload,
	fault.InvalidPart:  s3.ErrInvalidPart,
	fault.PartOrder:    s3.ErrInvalidPartOrder,
	fault.PartTooSmall: s3.ErrEntityTooSmall,
	fault.TooLarge:     s3.ErrEntityTooLarge,
	// GuardGone means that a name server has restarted during the write. A retry will succeed.
	fault.GuardGone:        s3.ErrServiceUnavailable,
	fault.Truncated:        s3.ErrIncompleteBody,
	fault.NotSupported:     s3.ErrNotImplemented,
	fault.MethodNotAllowed: s3.ErrMethodNotAllowed,
	fault.Busy:             s3.ErrSlowDown.With("The server is busy. Try again later."),
	fault.Elsewhere:        s3.ErrServiceUnavailable, // the key is moving to another name server
	fault.Repairing:        s3.ErrServiceUnavailable,
}

// errorFor returns the S3 error for err. An *s3.Error anywhere in the chain of err takes
// precedence, because an error in reading a request's body comes back wrapped by the call to an
// object server.
func errorFor(err error) *s3.Error {
	if e, ok := errors.AsType[*s3.Error](err); ok {
		return e
	}
	if fault.IsNewer(err) { // a retry may reach a host that has the newer release
		return s3.ErrServiceUnavailable.With("A newer ostor wrote this data. The administrator must update ostor on " +
			"this host.")
	}
	var tooBig *http.MaxBytesError
	if errors.As(err, &tooBig) {
		return s3.ErrMaxMessageLengthExceeded
	}
	if e, ok := errorOfKind[fault.KindOf(err)]; ok {
		return e
	}
	return s3.ErrInternalError
}

// missingContent returns the error for a version whose bytes were not found. If the version still
// exists, its content is lost (docs/reference/repair.md). The error for lost content has no 5xx
// status, because clients would retry in vain.
func (g *Gateway) missingContent(ctx context.Context, bucket cluster.BucketID, e *cluster.Entry, cause error) error {
	_, err := g.content.LookupAgain(ctx, bucket, e)
	switch {
	case err == nil:
		return fault.Wrap(fault.Corrupt, errors.Join(s3.ErrContentLost, cause), "an object has lost its content")
	case fault.KindOf(err) == fault.NotFound:
		return fault.New(fault.Unavailable, "the object was replaced or deleted, and freed while it was read")
	}
	return err
}

func invalidArgument(message string) *s3.Error { return s3.ErrInvalidArgument.With(message) }

// badArgument is invalidArgument with the name and the value of the parameter, header or field.
func badArgument(name, value, message string) error { return s3.BadArgument(name, value, message) }

func invalidRequest(message string) *s3.Error { return s3.ErrInvalidRequest.With(message) }

func notImplemented(what string) *s3.Error {
	return s3.ErrNotImplemented.With(what + " is not implemented.")
}

// resultState says how a request has failed. It is zero after a success.
type resultState struct {
	code    string  // the code of the error with which the request has ended; "" for none
	status  int     // the status for logs and metrics if it differs from the one that was sent; otherwise 0
	refused refused // the causes of the failure, for call.explanation
}

// succeeded reports whether the request has ended without an error.
func (s *resultState) succeeded() bool { return s.code == "" && s.status == 0 }

// replyEnd says how the reply to a request ends.
type replyEnd uint8

const (
	replyComplete replyEnd = iota // the client gets a whole reply, which may be an error
	replyBroken                   // the reply cannot be finished, so the connection must be cut
)

// fail ends a request with err, and sends the error document. It returns replyBroken if that is no
// longer possible, because the client has already got more than white space.
func (c *call) fail(err error) replyEnd {
	e := errorFor(err)
	c.result.code = e.Code
	c.result.refused.err = err

	// Choose the status for logs and metrics. If the client has left, a broken reply or a 5xx
	// counts as the client's doing.
	brokenOrOurs := c.w.begun() || e.Status >= http.StatusInternalServerError
	switch {
	case brokenOrOurs && c.clientLeft():
		c.result.code = ""
		c.result.status = statusClientGone
	case c.w.begun():
		c.result.status = e.Status
	}
	c.logServerError(e, err)

	// The audit log gets the refused requests of the management API.
	if e.Status == http.StatusForbidden && c.op != nil && c.op.manages() {
		var legacy controlplane.Query
		if c.op == legacyManagement {
			legacy = c.query
		}
		c.g.plane.AuditRefused(c.planeRequest(), legacy, c.tracedSender())
	}

	// Send the error, as far as the state of the reply allows. With awaitsDocument, the client has
	// got the status and white space, but no result yet.
	if c.w.awaitsDocument {
		return c.failEarlyReply(c.errorDocument(e, err))
	}
	if c.w.begun() {
		return replyBroken
	}
	c.replyError(e, err)
	return replyComplete
}

// replyError sends the error e, whose cause is err, in the format of the request's API.
func (c *call) replyError(e *s3.Error, err error) {
	// Prepare the CORS headers that let a web page read the error, and drop the headers that the
	// handler has set for a successful reply.
	c.crossOriginOfRefusal(e)
	c.clearHeaders()
	// Set a default for Retry-After. The headers in c.headers.onError, which are set below, may
	// replace it with a more exact time.
	if e.Status == http.StatusServiceUnavailable {
		c.set("Retry-After", "1")
	}
	if e.Status == http.StatusMethodNotAllowed {
		c.set("Allow", allowedMethods(c.address))
	}
	if c.op == legacyManagement {
		c.set(errorMessageHeader, escape.ASCII(e.Message))
	}
	for i := range c.headers.onError {
		c.set(c.headers.onError[i].name, c.headers.onError[i].value)
	}
	if c.refusalShowsRegion(e) {
		c.showRegion()
	}

	// Each API has its own format for the body. Errors in sending the reply are ignored, because
	// the request has failed already.
	if e.Status == http.StatusNotModified {
		_ = c.replyEmpty(e.Status)
		return
	}
	if c.op == management {
		c.planeRequest().FailManagement(e)
		return
	}
	if c.sts != nil {
		c.sts.Fail(c.planeRequest(), e)
		return
	}
	// If a large body is still arriving, tell the client with "Connection: close" that it may stop
	// sending. Package conn deals with clients that read the reply only after they have sent
	// everything.
	largeForm := c.form != nil && c.form.large != nil
	large := largeForm || c.r.ContentLength > conn.ProgressBytes
	if large && c.body.End.IsZero() {
		c.set("Connection", "close")
	}
	if c.op.isWebsite() {
		_ = c.replyErrorPage(e, err)
		return
	}
	if c.op == minioAdmin {
		c.planeRequest().FailMinIO(e)
		return
	}
	if c.control != nil {
		c.failControl(e, err)
		return
	}
	_ = c.replyXMLStatus(e.Status, c.errorDocument(e, err).Write)
}

// errorDocument describes the error e, whose cause is err.
func (c *call) errorDocument(e *s3.Error, err error) *s3.ErrorReply {
	doc := &s3.ErrorReply{
		Code: e.Code, Message: c.hintAtHost(e), Resource: resourceOf(c.r.URL), RequestID: c.id, HostID: c.g.ids.host,
	}
	if isScopeError(e) {
		doc.Region = c.g.region // s3cmd, boto and minio-go sign again with this region
	}
	doc.Details = c.detailsOf(e, err)
	return doc
}

// logServerError logs an error if the server has caused it, and not the client or a limit.
func (c *call) logServerError(e *s3.Error, err error) {
	ours := e.Status >= http.StatusInternalServerError && !errors.Is(e, s3.ErrNotImplemented) && !c.limits.wereReached()
	if ours || errors.Is(e, s3.ErrContentLost) {
		c.g.logFailure(c, e, err)
	}
}

// detailsOf returns the extra elements for an error document: those that err carries, or else the
// usual ones for the code of e.
func (c *call) detailsOf(e *s3.Error, err error) []s3.Detail {
	if details := s3.DetailsOf(err); details != nil {
		return details
	}
	return c.details(e)
}

// resourceOf returns the path of u for an error document. If the path has characters that XML
// cannot have, it returns the escaped path. Otherwise a parser would refuse the document, and the
// client would not see the error code.
func resourceOf(u *url.URL) string {
	notInXML := func(r rune) bool { return r < ' ' || r == utf8.RuneError || r == 0xfffe || r == 0xffff }
	if strings.ContainsFunc(u.Path, notInXML) {
		return u.EscapedPath()
	}
	return u.Path
}

// details returns the elements that S3 adds to an error document with the code of e. For a copy it
// returns none, because the error may be about the source.
func (c *call) details(e *s3.Error) []s3.Detail {
	if c.r.Header["X-Amz-Copy-Source"] != nil {
		return nil
	}
	bucket := s3.Detail{Name: "BucketName", Value: c.address.bucket}
	key := s3.Detail{Name: "Key", Value: c.address.key}
	upload := s3.Detail{Name: "UploadId", Value: c.query.get("uploadId")}
	switch e.Code {
	case s3.ErrNoSuchBucket.Code, s3.ErrBucketNotEmpty.Code, s3.ErrInvalidBucketName.Code,
		s3.ErrBucketAlreadyExists.Code, s3.ErrBucketAlreadyOwnedByYou.Code,
		s3.ErrNoSuchBucketPolicy.Code, s3.ErrNoSuchConfiguration.Code, s3.ErrNoSuchCORSConfiguration.Code,
		s3.ErrNoSuchLifecycleConfiguration.Code, s3.ErrNoSuchPublicAccessBlock.Code, s3.ErrNoSuchTagSet.Code,
		s3.ErrNoSuchWebsiteConfiguration.Code,
		s3.ErrObjectLockConfigurationNotFound.Code, s3.ErrOwnershipControlsNotFound.Code,
		s3.ErrReplicationConfigurationNotFound.Code, s3.ErrServerSideEncryptionConfigNotFound.Code:
		return []s3.Detail{bucket}
	case s3.ErrNoSuchKey.Code:
		return []s3.Detail{key}
	case s3.ErrNoSuchVersion.Code:
		return []s3.Detail{key, {Name: "VersionId", Value: c.query.get("versionId")}}
	case s3.ErrNoSuchUpload.Code, s3.ErrInvalidPart.Code:
		return []s3.Detail{upload}
	case s3.ErrMethodNotAllowed.Code:
		return []s3.Detail{
			{Name: "Method", Value: c.r.Method}, {Name: "ResourceType", Value: resourceType(c.address)},
		}
	case s3.ErrPreconditionFailed.Code:
		return []s3.Detail{{Name: "Condition", Value: failedCondition(c.r)}}
	}
	return nil
}

// resourceType returns the ResourceType for the error document of MethodNotAllowed.
func resourceType(a address) string {
	switch {
	case a.bucket == "":
		return "SERVICE"
	case a.key == "":
		return "BUCKET"
	}
	return "OBJECT"
}

// failedCondition returns the name of the header that has caused a 412. That is If-Match if the
// request has it. Otherwise it is If-None-Match in a write, and If-Unmodified-Since in a read,
// where If-None-Match causes 304 instead.
func failedCondition(r *http.Request) string {
	other := "If-None-Match"
	if r.Method == http.MethodGet || r.Method == http.MethodHead {
		other = "If-Unmodified-Since"
	}
	for _, name := range [...]string{"If-Match", other} {
		if r.Header[name] != nil {
			return name
		}
	}
	return ""
}

// logFailure logs a request that failed because of the server. Damaged data and bugs are errors,
// because somebody must act on them. Everything else is a warning.
func (g *Gateway) logFailure(c *call, e *s3.Error, err error) {
	level := slog.LevelWarn
	switch kind := fault.KindOf(err); {
	case kind == fault.NoSpace, kind == fault.Busy, errors.Is(e, s3.ErrSlowDown):
		// When storage is full or a server is busy, many requests fail at once, so warn only now
		// and then.
		if !g.mayWarnFull() {
			level = slog.LevelDebug
		}
	case kind == fault.Corrupt, kind == fault.Internal, kind == fault.Other:
		level = slog.LevelError
	}
	if c.clientLeft() {
		level = slog.LevelDebug
	}
	c.withTrace(g.log).Log(context.WithoutCancel(c.r.Context()), level, "request failed",
		slog.String(logkey.RequestID, c.id), slog.String(logkey.Operation, c.op.String()),
		slog.String(logkey.Bucket, c.address.bucket), slog.String(logkey.Key, c.address.key),
		slog.Int(logkey.Status, e.Status), slog.Any(logkey.Error, err))
}

// fullWarningEvery is the least time between two warnings that the storage is full, or that a
// server is too busy. Without it the log would flood, because many requests fail then, and clients
// retry them.
const fullWarningEvery = 10 * time.Second

// mayWarnFull returns true at most once in fullWarningEvery.
func (g *Gateway) mayWarnFull() bool {
	now := g.clock().UnixNano()
	last := g.recorder.warnedFull.Load()
	return time.Duration(now-last) >= fullWarningEvery && g.recorder.warnedFull.CompareAndSwap(last, now)
}

// allowedMethods returns the Allow header for a resource without a sub-resource.
func allowedMethods(a address) string {
	if a.bucket == "" {
		return "GET"
	}
	return "GET, HEAD, PUT, POST, DELETE"
}

// errorMessageHeader has the message of an error of the legacy management API.
const errorMessageHeader = "X-Amz-Err-Message"
