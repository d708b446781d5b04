package gateway

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"time"

	"ostor/gateway/admin"
	"ostor/gateway/internal/throttle"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/observe/requests"
	"ostor/internal/text/parse"
)

// traceRequest records a finished request for ostor trace, if it has failed, was slow, or somebody
// watches. For all others it costs one look at the clock.
func (g *Gateway) traceRequest(c *call, start, replied time.Time, status int) {
	took := time.Since(start)
	if c.watches && (status < http.StatusBadRequest || status == statusClientGone) {
		return
	}
	failed := status >= http.StatusBadRequest || c.failure != "" && status != http.StatusNotModified || c.wasRefused()
	if !failed && took < requests.Slow && !g.recorder.requests.IsWatched() {
		return
	}
	r := requests.Request{ID: c.id, Time: start, Duration: took, FirstByte: replied.Sub(start),
		Method: c.r.Method, Operation: c.op.String(), Bucket: c.bucket, Key: c.key, Status: status,
		Received: c.body.Bytes, Sent: c.w.bytes, Client: c.r.RemoteAddr, Agent: c.header("User-Agent"),
		Sender: c.tracedSender(), Spent: c.spent(took)}
	if c.op != nil && c.op.class == classList && c.key == "" {
		r.Key = c.query.get("prefix")
	}
	if failed {
		c.describeFailure(&r)
	}
	g.recorder.requests.Add(&r)
}

func (c *call) tracedSender() requests.Sender {
	switch {
	case c.who.service != nil:
		return requests.Sender{User: c.who.service.name}
	case c.sig != nil:
		return senderOf(&c.sig.Credential)
	}
	return requests.Sender{}
}

func senderOf(who *s3.Credential) requests.Sender {
	s := requests.Sender{Account: who.Email, AccountID: requests.ID(who.UserID), AccessKey: who.AccessKey,
		UserID: requests.ID(cmp.Or(who.Member, who.UserID))}
	if who.Profile != nil {
		s.User = who.Profile.Name
	} else if who.Member != 0 {
		s.User, _ = admin.UserName(who.MemberEmail, cluster.UserID(who.UserID).String())
	}
	return s
}

// describeFailure adds the error of a request, and what the gateway knows about its cause.
func (c *call) describeFailure(r *requests.Request) {
	switch {
	case c.failure == "" && r.Status == statusClientGone:
		r.Message = "The client closed the connection before the reply was complete."
		return
	case c.failure == "" && r.Status >= http.StatusBadRequest: // the management API has sent its own error
		return
	case c.failure == "":
		r.Code, r.Message = s3.ErrAccessDenied.Code, fmt.Sprintf("Refused keys: %d.", c.refused.keys)
	default:
		cause := c.refused.err
		e := errorFor(cause)
		r.Code, r.Message = e.Code, e.Message
		if e.Status == http.StatusNotFound { // frequent, and the error says it all
			return
		}
		if e.Status >= http.StatusInternalServerError && cause.Error() != e.Error() {
			r.Why = &requests.Why{Reason: cause.Error(), Private: true} // it names files and hosts
			return
		}
	}
	x := c.explanation()
	if x.keys > 1 {
		x.reason += fmt.Sprintf(" In all, %d keys were refused.", x.keys)
	}
	r.Why = &requests.Why{Action: x.action, Resource: x.resource, Reason: x.reason, Private: x.private}
	if r.Sender = x.sender; r.User != "" { // policies are named after the address that ostor made up
		r.Why.Reason = strings.ReplaceAll(x.reason, r.User+"@"+cluster.UserID(r.AccountID).String(), r.User)
	}
}

// spent returns where the time of a request went. The gateway measures the waits, and the rest is
// the work of the servers.
func (c *call) spent(took time.Duration) requests.Spent {
	s := requests.Spent{Queue: c.place.Waited(), Keys: time.Duration(c.kmsTime.Load())}
	var service uint64
	if s.Held, service = c.held.Total(); s.Held > 0 {
		s.HeldFor = serviceName(cluster.ServiceID(service))
	}
	out, limit := c.w.paces.Waited()
	in, limitIn := c.body.Paces.Waited()
	if in > out {
		limit = limitIn
	}
	if s.Limit = in + out; s.Limit > 0 {
		s.LimitOf = c.limitName(&limit)
	}
	s.Client = c.body.Waited + c.w.waited - out
	s.Storage = max(took-s.Limit-s.Queue-s.Held-s.Client-s.Keys, 0)
	return s
}

// limitName has the rate unless another account would learn it.
func (c *call) limitName(limit *throttle.Transfer) string {
	switch rate := parse.FormatSize(limit.Rate) + "/s"; {
	case limit.Of.User != 0:
		return "the account's limit of " + rate
	case c.who.anonymous || c.isInsider(nil): // only operators see anonymous requests
		return "the bucket's limit of " + rate
	}
	return "the bucket's limit"
}

func serviceName(id cluster.ServiceID) string {
	switch {
	case id == 0:
		return "the file system"
	case id.Type() == cluster.TypeName:
		return "name server " + id.String()
	}
	return "object server " + id.String()
}
