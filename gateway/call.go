package gateway

import (
	"net/http"
	"sync"
	"sync/atomic"

	"ostor/gateway/access"
	"ostor/gateway/account"
	"ostor/gateway/internal/bucketconf"
	"ostor/gateway/internal/conn"
	"ostor/gateway/internal/controlplane"
	"ostor/gateway/internal/held"
	"ostor/gateway/internal/throttle"
	"ostor/gateway/s3"
	"ostor/internal/base/fair"
	"ostor/internal/cluster"
	"ostor/internal/observe/trace"
)

// call is one S3 request on its way through the gateway. [Gateway.serve] fills it step by step. It
// belongs to the goroutine of the request.
type call struct {
	g  *Gateway
	w  *response
	r  *http.Request // &req
	id string        // request id

	address
	req   http.Request // the request with body as its Body; net/http keeps the original
	query query
	op    *operation // nil until findOperation found it

	span         *trace.Span // nil: the request is not traced
	who          principal
	keyWatch     keyWatch
	body         conn.Body              // the body as the client sends it
	sig          *s3.Signature          // set by authenticate; nil for an anonymous request
	bkt          *cluster.Bucket        // not modified; nil for operations on the account
	source       versionSource          // of the versions that the request writes
	permit       fair.Permit            // in the queue of the gateway: enter
	held         held.Request           // lets the calls of a client's request wait for a service
	counted      bool                   // in admission.inFlight
	endBulky     func()                 // ends the turn in admission.bulky; nil without one
	fresh        bool                   // bkt was read from the name server for this request
	form         *postForm              // of POST Object
	sts          *controlplane.Form     // of the Security Token Service
	assumed      map[string][]string    // condition keys of a request that watches, or is only explained
	settings     *access.Settings       // of bkt
	decision     decision               // of authorize
	refused      refused                // for explanation
	policyWork   atomic.Int64           // that decide has done
	kmsTime      atomic.Int64           // nanoseconds that the KMS has taken
	opened       *s3.Body               // of openBody
	document     []byte                 // the body, once keepDocument has read it
	addressed    []bucketconf.Addressee // the grantees that the request names by e-mail address
	small        []byte                 // a small body, verified and kept for a second attempt; a pooled buffer
	release      func()                 // gives small back at the end of the request
	reserved     []throttle.Reservation // by reserve
	tagging      *s3.Tagging
	cors         corsResult
	leaveSeat    func()
	limitRefusal error
	bucketLimit  struct {
		once sync.Once
		err  error
	}
	// userLimits are the limits of limitsUser, for limitsOf.
	limitsUser cluster.UserID
	userLimits account.Effective

	// For the access log of the bucket.
	size    int64              // of the object; -1 = unknown
	copied  *copySource        // of a copy
	deleted []s3.DeletedObject // of DeleteObjects

	always       []struct{ name, value string } // headers of every reply of this request, also of errors
	values       []string                       // storage for the values of reply headers
	errorHeaders []struct{ name, value string }
	failure      string // code of the error that the request ended with, "" for none
	outcome      int    // status for logs and metrics, if not the one that was sent; otherwise 0
}
