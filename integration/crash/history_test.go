package crash

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"slices"
	"sync"

	"ostor/gateway/account"
)

func queryEscape(s string) string { return url.QueryEscape(s) }

// value is the content of an object. A nil *value stands for an absent key.
type value struct{ data []byte }

func (v *value) String() string {
	if v == nil {
		return "absent"
	}
	return fmt.Sprintf("%d bytes %x", len(v.data), v.data[:min(len(v.data), 8)])
}

// is reports whether the reply to a GET shows this value.
func (v *value) is(a answer) bool {
	if v == nil {
		return a.status == 404
	}
	return a.status == 200 && bytes.Equal(a.body, v.data)
}

// state is the state of one key as clients know it. It is immutable.
type state struct {
	acked *value   // what the last acknowledged request has written
	maybe []*value // the values of later requests without a successful reply, which may have taken effect
}

// allows reports whether the reply to a GET shows a value that the key may have, and returns that
// value.
func (s state) allows(a answer) (*value, bool) {
	for _, v := range append([]*value{s.acked}, s.maybe...) {
		if v.is(a) {
			return v, true
		}
	}
	return nil, false
}

// part is an acknowledged part of an upload.
type part struct {
	etag string
	data []byte
}

// multipart is a multipart upload that has not been completed or aborted. It is immutable.
type multipart struct {
	id    string
	parts []part // the acknowledged parts; parts[0] has the number 1
	open  bool   // no part is in flight, and nobody has asked to complete or abort the upload
}

// name is a key in a bucket.
type name struct{ bucket, key string }

// target returns the escaped path of a request for the key.
func (n name) target() string {
	return "/" + n.bucket + "/" + (&url.URL{Path: n.key}).EscapedPath()
}

// history records what the clients have sent, and which requests were acknowledged. It is safe for
// concurrent use.
type history struct {
	mu       sync.Mutex
	user     account.User
	buckets  map[string]bool // true if the creation was acknowledged, false if it was only requested
	keys     map[name]state
	uploads  map[name]multipart
	inFlight map[string]int64 // for each worker, the bytes of its unanswered request
	acked    int              // the number of acknowledged operations
}

func newHistory() *history {
	return &history{buckets: map[string]bool{}, keys: map[name]state{}, uploads: map[name]multipart{},
		inFlight: map[string]int64{}}
}

// whileLocked calls fn with a copy of the history. No request can begin or end until fn returns.
func (h *history) whileLocked(fn func(*history)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	fn(h.copyLocked())
}

func (h *history) copy() (c *history) {
	h.whileLocked(func(now *history) { c = now })
	return c
}

func (h *history) copyLocked() *history {
	return &history{user: h.user, buckets: maps.Clone(h.buckets), keys: maps.Clone(h.keys),
		uploads: maps.Clone(h.uploads), inFlight: maps.Clone(h.inFlight), acked: h.acked}
}

func (h *history) setUser(u account.User) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.user = u
}

// setBucket records that the creation of a bucket was requested, or acknowledged. Once
// acknowledged, it stays so.
func (h *history) setBucket(b string, acked bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.buckets[b] = h.buckets[b] || acked
}

func (h *history) get(n name) state {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.keys[n]
}

// begin records that a request which sets the key n to v is about to be sent.
func (h *history) begin(n name, v *value) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := h.keys[n]
	h.keys[n] = state{s.acked, append(slices.Clone(s.maybe), v)}
}

// done records that the request which sets the key n to v was acknowledged.
func (h *history) done(n name, v *value) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.keys[n] = state{acked: v}
	h.acked++
}

// setUpload records the state of the upload to the key n. nil means that the upload has ended.
func (h *history) setUpload(n name, m *multipart) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if m == nil {
		delete(h.uploads, n)
	} else {
		h.uploads[n] = *m
	}
	h.acked++
}

// setInFlight records the size of the request that a worker is sending. 0 means that the request
// was answered.
func (h *history) setInFlight(worker string, bytes int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.inFlight[worker] = int64(bytes)
}

// names returns all known keys, sorted.
func (h *history) names() []name {
	h.mu.Lock()
	defer h.mu.Unlock()
	return sorted(h.keys)
}

// sorted returns the keys of m in the order of "bucket/key".
func sorted[V any](m map[name]V) []name {
	return slices.SortedFunc(maps.Keys(m), func(a, b name) int {
		return bytes.Compare([]byte(a.bucket+"/"+a.key), []byte(b.bucket+"/"+b.key))
	})
}

// content returns random bytes that depend only on the seed.
func content(seed uint64, size int) *value {
	b := make([]byte, size)
	var s [32]byte
	// Store the seed in the first eight bytes of the generator's key, in little-endian order.
	for i := range 8 {
		s[i] = byte(seed >> (8 * i))
	}
	_, _ = rand.NewChaCha8(s).Read(b) // never fails
	return &value{b}
}
