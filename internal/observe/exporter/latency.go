package exporter

import (
	"context"
	"io"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/internal/cluster"
	"ostor/internal/observe/trace"
	"ostor/nameserver"
	"ostor/objserver"
)

// timedBytes is the largest object or range for which the time of a write or read is measured. The
// time of a larger transfer depends on the client's speed.
const timedBytes = 128 << 10

// requestBuckets are the upper bounds of the latency histograms' buckets, in milliseconds.
var requestBuckets = []float64{0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10000}

// timed measures and traces one kind of request of a service.
type timed struct {
	took prometheus.Observer
	name string // the name of the request's span in traces
	id   cluster.ServiceID
}

// newLatencies returns a histogram of the request latencies of a service, and a function that makes
// a timer for one kind of request. That function takes the request's label in the histogram, and
// its name in package wire, which traces show.
func newLatencies(name, help string, s Server) (*prometheus.HistogramVec, func(request, op string) timed) {
	v := prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: name, Help: help, Buckets: requestBuckets,
		ConstLabels: s.Labels()}, []string{"request"})
	return v, func(request, op string) timed { return timed{v.WithLabelValues(request), op, s.ID} }
}

// running is a request that has begun.
type running struct {
	kind  *timed
	begin time.Time
	span  *trace.Span // nil if package rpc traces the request, or if it is not traced
}

// start begins to measure and trace a request. The caller must call end on the result.
func (t *timed) start(ctx context.Context) (context.Context, running) {
	ctx, span := trace.StartLocal(ctx, t.name)
	if span != nil {
		span.Text("ostor.service", t.id.String())
	}
	return ctx, running{t, time.Now(), span}
}

// end records the request's latency and ends its span with *err. size is the number of bytes
// transferred; above timedBytes, the latency is not recorded.
func (r running) end(size int64, err *error) {
	if size <= timedBytes {
		r.kind.took.Observe(float64(time.Since(r.begin)) / float64(time.Millisecond))
	}
	r.span.End(*err)
}

// timedNames measures and traces the calls of a name server that S3 requests wait for. It wraps the
// server's methods and not its RPC messages, because a gateway in the same process sends no
// messages.
type timedNames struct {
	*nameserver.Server
	bucket, lookup, read, list, guard, create, embed, remove, part, complete timed
}

// TimeNames returns a name server that measures its calls, and the collector of their times.
func (s Server) TimeNames(srv *nameserver.Server) (cluster.NameServer, prometheus.Collector) {
	// For each call, "of" takes its label in the histogram and its name in traces.
	times, of := newLatencies("ostor_ns_req_latency_ms", "Milliseconds that a name server needed for a request.", s)
	return &timedNames{
		Server:   srv,
		bucket:   of("GetBucket", "GET_BUCKET_SINCE"),
		lookup:   of("Lookup", "LOOKUP"),
		read:     of("ReadEntry", "READ_ENTRY"),
		list:     of("List", "LIST"),
		guard:    of("Guard", "GUARD"),
		create:   of("CreateEntry", "CREATE"),
		embed:    of("CreateEmbedded", "CREATE_EMBEDDED"),
		remove:   of("DeleteEntry", "DELETE"),
		part:     of("PutPart", "PUT_PART"),
		complete: of("CompleteUpload", "COMPLETE_UPLOAD"),
	}, times
}

func (t *timedNames) GetBucketSince(ctx context.Context, name string, id cluster.BucketID, epoch cluster.Epoch) (
	_ cluster.Bucket, _ bool, err error) {
	ctx, run := t.bucket.start(ctx)
	const size = 0 // no object's bytes are transferred
	defer run.end(size, &err)
	return t.Server.GetBucketSince(ctx, name, id, epoch)
}

func (t *timedNames) Lookup(ctx context.Context, r cluster.LookupRequest) (_ cluster.Entry, err error) {
	ctx, run := t.lookup.start(ctx)
	const size = 0 // no object's bytes are transferred
	defer run.end(size, &err)
	return t.Server.Lookup(ctx, r)
}

func (t *timedNames) ReadEntry(ctx context.Context, r cluster.LookupRequest) (_ cluster.Entry, _ []byte, err error) {
	ctx, run := t.read.start(ctx)
	const size = 0 // an embedded object is too small to count
	defer run.end(size, &err)
	return t.Server.ReadEntry(ctx, r)
}

func (t *timedNames) List(ctx context.Context, r cluster.ListRequest) (_ cluster.ListPage, err error) {
	ctx, run := t.list.start(ctx)
	const size = 0 // no object's bytes are transferred
	defer run.end(size, &err)
	return t.Server.List(ctx, r)
}

func (t *timedNames) Guard(ctx context.Context, g cluster.Guard) (err error) {
	ctx, run := t.guard.start(ctx)
	const size = 0 // no object's bytes are transferred
	defer run.end(size, &err)
	return t.Server.Guard(ctx, g)
}

func (t *timedNames) CreateEntry(ctx context.Context, r cluster.CreateEntryRequest) (_ cluster.Entry, err error) {
	ctx, run := t.create.start(ctx)
	const size = 0 // no object's bytes are transferred
	defer run.end(size, &err)
	return t.Server.CreateEntry(ctx, r)
}

func (t *timedNames) CreateEmbedded(ctx context.Context, r cluster.CreateEntryRequest, data []byte) (
	_ cluster.Entry, err error) {
	ctx, run := t.embed.start(ctx)
	const size = 0 // an embedded object is too small to count
	defer run.end(size, &err)
	return t.Server.CreateEmbedded(ctx, r, data)
}

func (t *timedNames) DeleteEntry(ctx context.Context, r cluster.DeleteEntryRequest) (_ cluster.Deleted, err error) {
	ctx, run := t.remove.start(ctx)
	const size = 0 // no object's bytes are transferred
	defer run.end(size, &err)
	return t.Server.DeleteEntry(ctx, r)
}

func (t *timedNames) PutPart(ctx context.Context, bucket cluster.BucketID, key string, id cluster.UploadID,
	p cluster.Part) (err error) {
	ctx, run := t.part.start(ctx)
	const size = 0 // no object's bytes are transferred
	defer run.end(size, &err)
	return t.Server.PutPart(ctx, bucket, key, id, p)
}

func (t *timedNames) CompleteUpload(ctx context.Context, r cluster.CompleteUploadRequest) (_ cluster.Entry, err error) {
	ctx, run := t.complete.start(ctx)
	const size = 0 // no object's bytes are transferred
	defer run.end(size, &err)
	return t.Server.CompleteUpload(ctx, r)
}

// timedObjects measures and traces the calls of an object server that S3 requests wait for.
type timedObjects struct {
	*objserver.Server
	create, clone, read, locate timed
}

// TimeObjects returns an object server that measures its calls, and the collector of their times.
func (s Server) TimeObjects(srv *objserver.Server) (cluster.ObjectServer, prometheus.Collector) {
	// For each call, "of" takes its label in the histogram and its name in traces.
	times, of := newLatencies("ostor_os_req_latency_ms",
		"Milliseconds that an object server needed for a request; only objects and ranges up to 128 KiB count.", s)
	return &timedObjects{
		Server: srv,
		create: of("CreateObject", "CREATE_OBJECT"),
		clone:  of("CloneObject", "CLONE_OBJECT"),
		read:   of("ReadObject", "READ"),
		locate: of("Locate", "LOCATE"),
	}, times
}

func (t *timedObjects) CreateObject(ctx context.Context, id cluster.ObjectID, size int64, body io.Reader) (
	_ cluster.ObjectInfo, err error) {
	ctx, run := t.create.start(ctx)
	defer run.end(size, &err)
	return t.Server.CreateObject(ctx, id, size, body)
}

func (t *timedObjects) CloneObject(ctx context.Context, id, from cluster.ObjectID, offset, length int64) (
	_ cluster.ObjectInfo, err error) {
	ctx, run := t.clone.start(ctx)
	const size = 0 // a clone shares its origin's bytes, so none are transferred
	defer run.end(size, &err)
	return t.Server.CloneObject(ctx, id, from, offset, length)
}

func (t *timedObjects) ReadObject(ctx context.Context, id cluster.ObjectID, offset, length int64, w io.Writer) (
	err error) {
	ctx, run := t.read.start(ctx)
	defer run.end(length, &err)
	return t.Server.ReadObject(ctx, id, offset, length, w)
}

func (t *timedObjects) Locate(ctx context.Context, id cluster.ObjectID, offset, length int64) (_ []byte, err error) {
	ctx, run := t.locate.start(ctx)
	const size = 0 // no object's bytes are transferred
	defer run.end(size, &err)
	return t.Server.Locate(ctx, id, offset, length)
}
