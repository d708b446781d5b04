package crash

import (
	"crypto/md5"
	"encoding/base64"
	"encoding/xml"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

var buckets = []string{"first", "second"}

// sizes has the usual sizes of the workers' bodies. They cover the ways to store a body: not at
// all, in a name server, through an object server's redo log, and directly in its blocks.
var sizes = []int{0, 1, 2048, 4096, 60 << 10, 200 << 10}

const (
	hugeBytes = 9 << 20
	partBytes = 5 << 20 // the smallest size of a part that is not the last
)

// worker sends random requests for its own keys, and records them in the history. Only one
// goroutine may use it.
type worker struct {
	client  *client
	h       *history
	rng     *rand.Rand
	prefix  string // begins each of its keys
	keys    int    // how many different keys it uses in each bucket
	huge    int    // how many bodies above 1 MiB it may still send
	faulty  bool   // requests may fail with 5xx
	failed  int    // how many requests have failed with 5xx
	counter uint64 // counts the request bodies that the worker has made
	tag     uint64 // the base of the seeds of its bodies, which differs from worker to worker
}

// newWorker returns a worker that uses ten keys in each bucket. Workers with different ids use
// different keys.
func newWorker(c *client, h *history, seed uint64, id int) *worker {
	return &worker{client: c, h: h, rng: rand.New(rand.NewPCG(seed, uint64(id))), prefix: fmt.Sprintf("c%d/", id),
		keys: 10, tag: seed ^ uint64(id)<<56}
}

// fresh returns a random body from a seed that the worker has not used before.
func (w *worker) fresh(size int) *value {
	w.counter++
	return content(w.tag+w.counter, size)
}

// pick returns one of the worker's keys at random. The keys have characters that need care in a
// URL.
func (w *worker) pick() name {
	return name{buckets[w.rng.IntN(len(buckets))], fmt.Sprintf("%skey //%d ä", w.prefix, w.rng.IntN(w.keys))}
}

// body returns a new body of a random size. One in 40 is huge, as long as w.huge allows.
func (w *worker) body() *value {
	if w.huge > 0 && w.rng.IntN(40) == 0 {
		w.huge--
		return w.fresh(hugeBytes)
	}
	return w.fresh(sizes[w.rng.IntN(len(sizes))])
}

// failure returns an error for an unexpected reply. If the worker expects faults, it only counts a
// 5xx, and returns nil.
func (w *worker) failure(what string, a answer) error {
	if w.faulty && a.status/100 == 5 {
		w.failed++
		return nil
	}
	return fmt.Errorf("%s: %v", what, a)
}

// setUp creates the buckets.
func (w *worker) setUp() error {
	for _, b := range buckets {
		// Record the creation as requested, but not yet as acknowledged.
		w.h.setBucket(b, false)
		a := w.client.do("PUT", "/"+b, nil)

		// After a 5xx, retry up to three times. A 409 means that the bucket exists already.
		for i := 0; i < 3 && w.faulty && a.status/100 == 5; i++ {
			a = w.client.do("PUT", "/"+b, nil)
		}
		if !a.ok() && a.status != 409 {
			if err := w.failure("make bucket "+b, a); err != nil {
				return err
			}
			continue
		}
		w.h.setBucket(b, true)
	}
	return nil
}

// step does one random operation.
func (w *worker) step() error {
	switch percent := w.rng.IntN(100); {
	case percent < 48:
		return w.put(w.pick(), w.body())
	case percent < 64:
		return w.remove(w.pick())
	case percent < 72:
		return w.copy(w.pick(), w.pick())
	case percent < 78:
		return w.removeSome([]name{w.pick(), w.pick(), w.pick()})
	case percent < 88:
		return w.multipart(w.pick())
	default:
		return w.read(w.pick())
	}
}

// put writes v to the key n, and records the request in the history. At random, the request has a
// Content-MD5, asks for a checksum, or does neither.
func (w *worker) put(n name, v *value) error {
	var headers []string
	switch w.rng.IntN(3) {
	case 0:
		sum := md5.Sum(v.data)
		headers = []string{"Content-MD5", base64.StdEncoding.EncodeToString(sum[:])}
	case 1:
		headers = []string{"X-Amz-Checksum-Algorithm", "CRC64NVME"}
	}
	w.h.begin(n, v)
	w.h.setInFlight(w.prefix, len(v.data))
	a := w.client.do("PUT", n.target(), v.data, headers...)
	w.h.setInFlight(w.prefix, 0)
	if !a.ok() {
		return w.failure(fmt.Sprintf("put %d bytes to %v", len(v.data), n), a)
	}
	w.h.done(n, v)
	return nil
}

// remove deletes the key n. In the history, that sets the key to nil.
func (w *worker) remove(n name) error {
	w.h.begin(n, nil)
	a := w.client.do("DELETE", n.target(), nil)
	if !a.ok() {
		return w.failure(fmt.Sprintf("delete %v", n), a)
	}
	w.h.done(n, nil)
	return nil
}

// removeSome deletes several keys with one DeleteObjects. It leaves out the keys that are in
// another bucket than the first.
func (w *worker) removeSome(names []name) error {
	b := names[0].bucket
	names = slices.DeleteFunc(names, func(n name) bool { return n.bucket != b })
	slices.SortFunc(names, func(x, y name) int { return strings.Compare(x.key, y.key) })
	names = slices.Compact(names)
	var doc strings.Builder
	doc.WriteString("<Delete><Quiet>true</Quiet>")
	for _, n := range names {
		w.h.begin(n, nil)
		doc.WriteString("<Object><Key>" + n.key + "</Key></Object>")
	}
	doc.WriteString("</Delete>")
	sum := md5.Sum([]byte(doc.String()))
	a := w.client.do("POST", "/"+b+"?delete=", []byte(doc.String()), "Content-MD5",
		base64.StdEncoding.EncodeToString(sum[:]))
	if !a.ok() {
		return w.failure("delete objects", a)
	}

	// A successful reply still lists each key that could not be deleted.
	for _, n := range names {
		if strings.Contains(string(a.body), "<Error><Key>"+n.key) {
			if !w.faulty {
				return fmt.Errorf("delete objects: %v", a)
			}
			w.failed++
			continue
		}
		w.h.done(n, nil)
	}
	return nil
}

// copy copies one key to another. It does nothing if the source is absent, if its value is
// uncertain, or if both keys are the same.
func (w *worker) copy(from, to name) error {
	s := w.h.get(from)
	if s.acked == nil || len(s.maybe) > 0 || from == to {
		return nil
	}
	w.h.begin(to, s.acked)
	w.h.setInFlight(w.prefix, len(s.acked.data))
	defer w.h.setInFlight(w.prefix, 0)
	a := w.client.do("PUT", to.target(), nil, "X-Amz-Copy-Source", from.target())
	if !a.ok() || strings.Contains(string(a.body), "<Error>") {
		if a.ok() {
			a.status = 500 // S3 reports a late error in the body of a 200.
		}
		return w.failure(fmt.Sprintf("copy %v to %v", from, to), a)
	}
	w.h.done(to, s.acked)
	return nil
}

// multipart creates an upload and sends its parts. At random, it then completes the upload, aborts
// it, or leaves it open.
func (w *worker) multipart(n name) error {
	// w.h is the history, which records what the store may contain after a crash. Do nothing if the
	// key has an upload already.
	if _, busy := w.h.copy().uploads[n]; busy {
		return nil
	}
	w.h.setUpload(n, &multipart{}) // Until the reply comes, the upload may exist with an unknown id.
	a := w.client.do("POST", n.target()+"?uploads=", nil)
	var made struct{ UploadId string }
	if !a.ok() || xml.Unmarshal(a.body, &made) != nil {
		return w.failure("create upload", a)
	}
	m := multipart{id: made.UploadId, open: true}
	w.h.setUpload(n, &m)

	// The upload has one small part that is not empty, sometimes with a large part before it.
	bodies := []*value{w.fresh(sizes[1+w.rng.IntN(len(sizes)-1)])}
	// w.huge is the number of bodies above 1 MiB that the worker may still send.
	if w.huge > 0 && w.rng.IntN(4) == 0 {
		w.huge--
		bodies = append([]*value{w.fresh(partBytes)}, bodies...)
	}
	for i, v := range bodies {
		// While a part is unanswered, the history must not say that the upload can be completed.
		sending := m
		sending.open = false
		w.h.setUpload(n, &sending)
		w.h.setInFlight(w.prefix, len(v.data))
		a := w.client.do("PUT", fmt.Sprintf("%s?partNumber=%d&uploadId=%s", n.target(), i+1, m.id), v.data)
		w.h.setInFlight(w.prefix, 0)
		if !a.ok() {
			return w.failure("upload part", a)
		}
		m.parts = append(slices.Clone(m.parts), part{a.header.Get("ETag"), v.data})
		w.h.setUpload(n, &m)
	}
	// One upload in five stays open, one is aborted, and three are completed.
	switch w.rng.IntN(5) {
	case 0: // Leave the upload open.
		return nil
	case 1: // Abort the upload.
		m.open = false
		w.h.setUpload(n, &m)
		if a := w.client.do("DELETE", n.target()+"?uploadId="+m.id, nil); !a.ok() {
			return w.failure("abort upload", a)
		}
		w.h.setUpload(n, nil)
		return nil
	}
	return w.complete(n, m)
}

// document returns the body of the request that completes the upload.
func (m *multipart) document() []byte {
	var doc strings.Builder
	doc.WriteString("<CompleteMultipartUpload>")
	for i, p := range m.parts {
		fmt.Fprintf(&doc, "<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", i+1, p.etag)
	}
	doc.WriteString("</CompleteMultipartUpload>")
	return []byte(doc.String())
}

// value returns the content that the object has once the upload is completed.
func (m *multipart) value() *value {
	v := &value{}
	for _, p := range m.parts {
		v.data = append(v.data, p.data...)
	}
	return v
}

// complete completes the upload m to the key n, and records that in the history.
func (w *worker) complete(n name, m multipart) error {
	v := m.value()
	m.open = false
	w.h.setUpload(n, &m)
	w.h.begin(n, v)
	a := w.client.do("POST", n.target()+"?uploadId="+m.id, m.document())
	if a.ok() && strings.Contains(string(a.body), "<Error>") {
		a.status = 500 // S3 reports a late error in the body of a 200.
	}
	if !a.ok() {
		return w.failure("complete upload", a)
	}
	w.h.done(n, v)
	w.h.setUpload(n, nil)
	return nil
}

// read checks that a GET of the key shows a value that the history allows. No other request may
// change the key meanwhile.
func (w *worker) read(n name) error {
	s := w.h.get(n)
	a := w.client.do("GET", n.target(), nil)
	if a.status/100 == 5 {
		return w.failure(fmt.Sprintf("get %v", n), a)
	}
	if _, ok := s.allows(a); !ok {
		return fmt.Errorf("get %v: got %v, want %v or one of %v", n, a.status, s.acked, s.maybe)
	}
	return nil
}
