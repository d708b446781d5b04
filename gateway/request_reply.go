package gateway

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"math/rand/v2"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"ostor/gateway/internal/conn"
	"ostor/gateway/internal/held"
	"ostor/gateway/internal/keepalive"
	"ostor/gateway/internal/throttle"
	"ostor/gateway/s3"
	"ostor/internal/base/fair"
	"ostor/internal/cluster"
)

// response is the reply to a request. It records status, bytes and the time of the first byte.
type response struct {
	http.ResponseWriter
	now         func() time.Time
	long        bool // the reply is so long that writes may wait for the client
	writeFailed bool // a write to the client has failed
	status      int  // 0 before the reply began
	bytes       int64
	first       time.Time      // when the reply began
	paces       throttle.Paces // the bandwidth limits that slow down the reply
	waited      time.Duration  // how long writes have waited for the client and for bandwidth limits
	permit      *fair.Permit
	held        *held.Request
	guard       conn.Guard // ends a long reply if its access key is disabled; nil = none

	early          *keepalive.Reply // can begin the reply before its result is known; nil until needed
	awaitsDocument bool             // the client has got the status and white space, but no result yet
}

// WriteHeader begins the reply. Only the first call counts.
func (w *response) WriteHeader(status int) {
	if w.status != 0 {
		return
	}
	w.status = status
	w.first = w.now()
	w.ResponseWriter.WriteHeader(status)
}

// Write sends a part of the body, and counts its bytes.
func (w *response) Write(p []byte) (int, error) {
	if w.status == 0 {
		w.WriteHeader(http.StatusOK)
	}
	// Let other requests run while this write may wait. A short reply fits into the buffer of the
	// connection, and does not wait.
	if w.long || len(w.paces) > 0 {
		w.permit.Pause()
		defer w.permit.Resume()
		// Record the progress, so that the time of this write does not count as a wait for a
		// service.
		defer w.held.Moved()
	}
	// End a long reply if the operator has disabled its access key.
	if w.long && w.guard != nil {
		if err := w.guard.Check(); err != nil {
			return 0, err
		}
	}
	n, err := w.send(p)
	w.bytes += int64(n)
	// ErrContentLength and ErrBodyNotAllowed are mistakes of the handler. Any other error means
	// that the client is gone.
	if err != nil && !errors.Is(err, http.ErrContentLength) && !errors.Is(err, http.ErrBodyNotAllowed) {
		w.writeFailed = true
	}
	return n, err
}

// bufferedBytes is how much of a reply fits into the buffers of net/http. Writing that much does
// not wait for the client.
const bufferedBytes = 4 << 10

// send writes p within the bandwidth limits, and adds the time that this takes to w.waited.
func (w *response) send(p []byte) (n int, err error) {
	// A short reply never waits, so it need not read the clock.
	if len(w.paces) == 0 && w.bytes+int64(len(p)) <= bufferedBytes {
		return w.ResponseWriter.Write(p)
	}
	begin := conn.Elapsed()
	if len(w.paces) == 0 {
		n, err = w.ResponseWriter.Write(p)
	} else {
		n, err = w.paces.Send(w.ResponseWriter, p)
	}
	w.waited += conn.Elapsed() - begin
	return n, err
}

// Unwrap lets http.ResponseController find the connection.
func (w *response) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// begun reports whether the client may have seen a status.
func (w *response) begun() bool { return w.status != 0 }

// headerState has the reply headers of one request that are set again after clearHeaders.
type headerState struct {
	always  []replyHeader // headers for every reply, including errors
	onError []replyHeader // headers that only an error gets
	values  []string      // the backing array for the values of all reply headers
}

type replyHeader struct{ name, value string }

// store returns a slice with one header value. The slices share an array, so that most replies need
// only one allocation for all their values.
func (s *headerState) store(value string) []string {
	if len(s.values) == cap(s.values) {
		const valuesPerArray = 16
		s.values = make([]string, 0, valuesPerArray)
	}
	n := len(s.values)
	s.values = append(s.values, value)
	return s.values[n : n+1 : n+1] // cap it, so that an append cannot overwrite the next value
}

// set sets a header of the reply to one value. The name is sent as given, in the spelling of S3
// ("ETag", "x-amz-request-id").
func (c *call) set(name, value string) { c.w.Header()[name] = c.headers.store(value) }

// clearHeaders removes the headers of a failed attempt, except the standard headers.
func (c *call) clearHeaders() {
	h := c.w.Header()
	clear(h)
	c.standardHeaders()
}

// noSniff stops browsers from guessing the type of stored bytes. They could otherwise take an
// object for a web page, and run its scripts.
var noSniff = []string{"nosniff"}

// standardHeaders sets the headers of every reply.
func (c *call) standardHeaders() {
	h := c.w.Header()
	c.set("x-amz-request-id", c.id)
	h["x-amz-id-2"] = c.g.ids.hostHeader
	h["X-Content-Type-Options"] = noSniff
	c.cors.addVary(h)
	for i := range c.headers.always {
		c.set(c.headers.always[i].name, c.headers.always[i].value)
	}
}

// errorHeader records a header that the reply gets only if it becomes an error.
func (c *call) errorHeader(name, value string) {
	c.headers.onError = append(c.headers.onError, replyHeader{name, value})
}

// clientLeft reports whether the client has closed its connection, or was dropped.
func (c *call) clientLeft() bool {
	return c.w.writeFailed || c.r.Context().Err() != nil || c.admission.held.Left()
}

// requestIDs makes the request ids that replies, logs and events show.
type requestIDs struct {
	service    cluster.ServiceID
	base       uint64 // random, so that ids differ after a restart
	count      atomic.Uint64
	host       string   // identifies this process; replies have it as x-amz-id-2
	hostHeader []string // the field "host" as a header value, which all replies share
}

func newRequestIDs(service cluster.ServiceID) requestIDs {
	base := rand.Uint64()
	host := service.String() + "-" + cluster.HostID(base).String()
	return requestIDs{service: service, base: base, host: host, hostHeader: []string{host}}
}

// next returns the id for a new request. text has 16 hex digits of the gateway's service id, and 16
// hex digits of number. number is different for each request, even after a restart. It is passed on
// in the calls to the servers.
func (ids *requestIDs) next() (number uint64, text string) {
	// An odd multiplier permutes the values of the counter. So numbers stay unique, but successive
	// ones do not look alike.
	number = (ids.count.Add(1) + ids.base) * 0x9e3779b97f4a7c15
	var b [16]byte
	binary.BigEndian.PutUint64(b[:8], uint64(ids.service))
	binary.BigEndian.PutUint64(b[8:], number)
	var digits [32]byte
	hex.Encode(digits[:], b[:])
	return number, string(digits[:])
}

var xmlBuffers = sync.Pool{New: func() any { return new(s3.XML) }}

// replyXML sends the document that write produces, with status 200.
func (c *call) replyXML(write func(x *s3.XML)) error {
	if c.w.awaitsDocument {
		return c.finishEarlyReply(write)
	}
	return c.replyXMLStatus(http.StatusOK, write)
}

// replyXMLStatus sends the document that write produces, with a status. A long document is sent in
// pieces, without a Content-Length.
func (c *call) replyXMLStatus(status int, write func(x *s3.XML)) error {
	x := xmlBuffers.Get().(*s3.XML)
	defer xmlBuffers.Put(x)
	c.set("Content-Type", "application/xml")
	var err error
	send := func(b []byte) {
		if err == nil && c.r.Method != http.MethodHead {
			_, err = c.w.Write(b)
		}
	}

	// Whenever the buffer is full, begin the reply if necessary, and send the piece.
	x.Reset(func(b []byte) {
		c.w.WriteHeader(status)
		send(b)
	})
	write(x)

	// If the whole document fits into the buffer, its length is known.
	if !c.w.begun() {
		c.set("Content-Length", strconv.Itoa(len(x.Bytes())))
		c.w.WriteHeader(status)
	}
	send(x.Bytes())
	// Drop the function that sends to this request, before the buffer goes back to the pool.
	x.Reset(nil)
	return err
}

// replyEmpty sends a reply without a body.
func (c *call) replyEmpty(status int) error {
	if status != http.StatusNoContent && status != http.StatusNotModified {
		c.set("Content-Length", "0")
	}
	c.w.WriteHeader(status)
	return nil
}
