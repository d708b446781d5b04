package keepalive

import (
	"net/http"
	"strings"
	"time"
)

// agentOf returns the client's user agent. It includes X-Amz-User-Agent, because an SDK in a
// browser cannot set User-Agent.
func agentOf(request http.Header) string {
	return request.Get("User-Agent") + request.Get("X-Amz-User-Agent")
}

// pace says when a client gets the first keep-alive bytes, and how often it gets more. The first
// ones should come late: a request that ends before them is answered with its true status, and some
// programs check nothing but the status.
type pace struct{ first, between time.Duration }

// paceFor returns when and how often a client with this user agent gets keep-alive bytes.
func paceFor(agent string) pace {
	// By default, the SDK for C++, which pyarrow uses, gives up after 3 s of silence.
	if strings.Contains(agent, "aws-sdk-cpp/") {
		return pace{first: 2 * time.Second, between: time.Second}
	}
	return pace{first: 10 * time.Second, between: 5 * time.Second}
}

// carelessClients lists the clients that mistake some errors in a reply with the status 200 for a
// success. A program that moves an object with such a client would delete its only copy after a
// failed copy.
var carelessClients = []struct {
	agent string                 // a part of the user agent
	sees  func(e lateError) bool // reports whether the client notices the error e
}{
	// minio-js and many releases of minio-go do not notice that the root element is an Error.
	{"MinIO (", never},
	// Many releases of OpenDAL look only at the status of a copy.
	{"opendal", never},
	// Rust's object_store, which Delta Lake and Lance use, notices only these two error codes.
	{"object_store/", func(e lateError) bool { return e.code == "InternalError" || e.code == "SlowDown" }},
	// The SDK for PHP looks for the start of the error in the first 64 bytes.
	{"aws-sdk-php/", func(e lateError) bool { return e.start+int64(len("<Error>")) <= 64 }},
	// The SDK for JavaScript looks for the end of the error in the first 3,000 bytes.
	{"aws-sdk-js/", func(e lateError) bool { return e.end <= 3000 }},
}

// lateError is an error document that is sent after the reply has begun with the status 200.
type lateError struct {
	code       string
	start, end int64 // the offsets of the document in the reply's body
}

// never stands for a client that notices no error at all in a reply with the status 200.
func never(lateError) bool { return false }

// SeesError reports whether the client will notice an error document with this code and size as the
// rest of the reply. If not, the caller must cut the connection instead, which every client
// notices.
func (r *Reply) SeesError(code string, size int) bool {
	start := r.Sent().Bytes
	e := lateError{code: code, start: start, end: start + int64(size)}
	for _, client := range carelessClients {
		if strings.Contains(r.agent, client.agent) {
			return client.sees(e)
		}
	}
	return true
}
