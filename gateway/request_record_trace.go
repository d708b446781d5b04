package gateway

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"ostor/gateway/admin"
	"ostor/gateway/internal/controlplane"
	"ostor/gateway/internal/throttle"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/iam/minioapi"
	"ostor/internal/observe/accesslog"
	"ostor/internal/observe/requests"
	"ostor/internal/text/parse"
)

// recordRequest records a finished request in the access log of this process, if there is one. It
// also keeps the request for ostor trace if the request has failed or was slow, or if somebody is
// tracing. replied is when the reply began.
func (g *Gateway) recordRequest(c *call, start, replied time.Time, status int) {
	// Decide where the request is recorded. If nowhere, return before anything is allocated.
	took := time.Since(start)
	hasError := c.result.code != "" && status != http.StatusNotModified
	failed := status >= http.StatusBadRequest || hasError || c.hasRefusedKeys()
	// A request that streams events runs for long by design, so ostor trace leaves it out unless it
	// has failed.
	endedWell := status < http.StatusBadRequest || status == statusClientGone
	streamed := endedWell && c.isWatcher()
	mayTrace := g.recorder.requests != nil && !streamed
	notable := failed || took >= requests.Slow
	traced := mayTrace && (notable || g.recorder.requests.IsWatched())
	logged := g.recorder.accessLog != nil || g.recorder.accessLines != nil
	if !traced && !logged {
		return
	}

	// Describe the request. For a listing, the prefix takes the place of the key.
	e := accesslog.Entry{Watches: streamed, Request: requests.Request{ID: c.id, Time: start, Duration: took,
		FirstByte: replied.Sub(start), Method: c.r.Method, Operation: c.op.String(), Call: c.apiCallName(),
		Bucket: c.bucket, Key: c.key, Status: status, Received: c.body.Bytes, Sent: c.w.bytes,
		Client: c.r.RemoteAddr, Agent: c.header("User-Agent"), Sender: c.tracedSender()}}
	if c.op != nil && c.op.class == classList && c.key == "" {
		e.Key = c.query.get("prefix")
		e.Lists = true
	}
	e.Lasting = !failed && c.outlastsKey()
	if c.record.copied != nil {
		e.Source = c.record.copied.bucket + "/" + c.record.copied.key
	}
	if traced {
		r := e.Request
		r.Spent = c.timeSpent(took)
		if failed {
			c.describeFailure(&r)
		}
		g.recorder.requests.Add(&r)
	}
	if logged {
		g.logAccess(c, &e)
	}
}

// outlastsKey reports whether the effect of a request lasts after its access key is revoked: it
// creates a bucket, or gives an object an ACL or a lock. The command ostor key leftovers looks for
// these requests in the access log, because the audit log lacks them.
func (c *call) outlastsKey() bool {
	if c.op == nil || c.op.class == classGet {
		return false
	}
	switch c.op.name {
	case "CreateBucket", "PutObjectAcl", "PutObjectRetention", "PutObjectLegalHold":
		return true
	case "PutObject", "PostObject", "CopyObject", "CreateMultipartUpload":
		h := c.r.Header
		hasACL := c.sharesBucket() // sharesBucket checks the ACL headers, which objects have too
		return hasACL || len(h["X-Amz-Object-Lock-Mode"]) > 0 || len(h["X-Amz-Object-Lock-Legal-Hold"]) > 0
	}
	return false
}

// apiCallName returns the name of the specific call, such as the Action of an IAM request, for the
// APIs whose requests all count as one operation. For other requests it returns "". From the path
// of the management API it takes only the first element, because people put access keys into the
// rest, and by mistake secret keys.
func (c *call) apiCallName() string {
	switch {
	case c.sts != nil:
		return c.sts.Get("Action")
	case c.op == management:
		resource, _, _ := strings.Cut(strings.TrimPrefix(c.r.URL.Path, admin.Prefix+"/"), "/")
		return resource
	case c.op == legacyManagement:
		return controlplane.LegacyResource(c.query)
	case c.op == minioAdmin:
		if _, err := minioapi.Find(c.r); err == nil || minioapi.IsTrace(c.r) {
			// Cut off the version of the API, as in /minio/admin/v3/info.
			_, name, _ := strings.Cut(strings.TrimPrefix(c.r.URL.Path, "/minio/admin/"), "/")
			return name
		}
	}
	return ""
}

// tracedSender returns the owner of the access key that a request has named, as the trace and the
// logs may show it. That also works if the signature was wrong.
func (c *call) tracedSender() requests.Sender {
	switch {
	case c.who.service != nil:
		return requests.Sender{User: c.who.service.name}
	case c.sig != nil:
		return senderOf(&c.sig.Credential)
	case c.who.anonymous:
		return requests.Sender{}
	}
	if k, ok := errors.AsType[*keyRefusal](c.result.refused.err); ok {
		return k.sender
	}
	if key := c.namedKey(); key != "" { // the request ended before its access key was looked up
		return c.g.unknownSender(key)
	}
	return requests.Sender{}
}

// senderOf describes the owner of a credential for the trace and the logs.
func senderOf(who *s3.Credential) requests.Sender {
	s := requests.Sender{Account: who.Email, AccountID: requests.ID(who.UserID), AccessKey: who.AccessKey,
		UserID: requests.ID(cmp.Or(who.Member, who.UserID)), ParentKey: who.Parent}
	if who.Profile != nil {
		s.User = who.Profile.Name
	} else if who.Member != 0 { // an IAM user without a profile
		s.User, _ = admin.UserName(who.MemberEmail, cluster.UserID(who.UserID).String())
	}
	return s
}

// describeFailure adds to r the error of the request, and what the gateway knows about its cause.
func (c *call) describeFailure(r *requests.Request) {
	switch {
	case c.result.code == "" && r.Status == statusClientGone:
		r.Message = "The client closed the connection before the reply was complete."
		return
	case c.result.code == "" && r.Status >= http.StatusBadRequest: // the management API has sent its own error
		return
	case c.result.code == "": // a DeleteObjects has succeeded, but refused some keys
		r.SetRefusedKeys(c.result.refused.keys)
	default:
		cause := c.result.refused.err
		e := errorFor(cause)
		r.Code = e.Code
		r.Message = e.Message
		if e.Status == http.StatusNotFound { // a 404 is frequent, and needs no explanation
			return
		}
		if e.Status >= http.StatusInternalServerError && cause.Error() != e.Error() {
			// Show the cause only to operators, because it names files and hosts.
			r.Why = &requests.Why{Reason: cause.Error(), Private: true}
			return
		}
	}

	// Add which action was refused, and why.
	x := c.explanation()
	if x.keys > 1 {
		x.reason += fmt.Sprintf(" In all, %d keys were refused.", x.keys)
	}
	r.Why = &requests.Why{Action: x.action, Resource: x.resource, Reason: x.reason, Private: x.private}
	// The policies of an IAM user are named after an e-mail address that ostor has made up,
	// USER@ACCOUNT. Show only the user's name.
	if r.User != "" {
		r.Why.Reason = strings.ReplaceAll(x.reason, r.User+"@"+cluster.UserID(r.AccountID).String(), r.User)
	}
}

// timeSpent returns where the time of a request went. took is its whole duration. The gateway
// measures the waits, and counts the rest as the work of the servers.
func (c *call) timeSpent(took time.Duration) requests.Spent {
	// These are the waits for the fair queue, for the KMS (Keys), and for a service that moves.
	s := requests.Spent{Queue: c.admission.permit.Waited(), Keys: time.Duration(c.record.kmsTime.Load())}
	var service uint64
	s.Held, service = c.admission.held.Total()
	if s.Held > 0 {
		s.HeldFor = serviceName(cluster.ServiceID(service))
	}

	// These are the waits for the bandwidth limits of the reply and of the body.
	limitedOut, limit := c.w.paces.Waited()
	limitedIn, limitIn := c.body.Paces.Waited()
	if limitedIn > limitedOut { // name the limit that has cost more time
		limit = limitIn
	}
	s.Limit = limitedIn + limitedOut
	if s.Limit > 0 {
		s.LimitOf = c.limitName(&limit)
	}
	// c.w.waited includes limitedOut, the wait for the limit on the reply's bandwidth.
	s.Client = c.body.Waited + c.w.waited - limitedOut
	s.Storage = max(took-s.Limit-s.Queue-s.Held-s.Client-s.Keys, 0)
	return s
}

// limitName describes a bandwidth limit for ostor trace. It leaves out the rate of a bucket's limit
// if the request comes from another account, which could read the trace.
func (c *call) limitName(limit *throttle.Transfer) string {
	switch rate := parse.FormatSize(limit.Rate) + "/s"; {
	case limit.Of.User != 0:
		return "the account's limit of " + rate
	case c.who.anonymous || c.isInsider(nil): // only operators can trace anonymous requests
		return "the bucket's limit of " + rate
	}
	return "the bucket's limit"
}

// serviceName names the service that a held request has waited for. The id 0 stands for the mount.
func serviceName(id cluster.ServiceID) string {
	switch {
	case id == 0:
		return "the file system"
	case id.Type() == cluster.TypeName:
		return "name server " + id.String()
	}
	return "object server " + id.String()
}
