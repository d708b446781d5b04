package gateway

import (
	"github.com/prometheus/client_golang/prometheus"

	"ostor/internal/base/fair"
	"ostor/internal/cluster"
)

// metrics are the counters of a gateway, besides the counters by bucket and user
// (request_record.go) and those of package held. Labels are bounded: operation is a name of the S3
// API, class is the first digit of the status ("2xx").
//
//	ostor_s3gw_req_total{operation,class}    requests answered
//	ostor_s3gw_req_cancelled_total           requests whose client left before the reply ended
//	ostor_req_server_err_total{operation}    replies of class 5xx
//	ostor_s3gw_req_latency_ms{operation}     last byte of the request to first of the reply
//	ostor_s3gw_get_req_latency_ms            the same of GetObject alone
//	ostor_s3gw_in_bytes_total, _out_         bytes of bodies as received and sent
//	ostor_s3gw_in_flight                     requests being answered
//	ostor_s3gw_panics_total                  handlers that panicked: each is a bug
//	ostor_s3gw_shed_total                    requests refused because too many were in flight
//	ostor_s3gw_bucket_cache_total{event}     bucket records: hit, same, read, evicted
//	ostor_s3gw_bucket_log_dropped_total      lines of buckets' access logs that were not delivered
//	ostor_s3gw_unprotected_uploads_total     uploads of which no copy could be kept
type metrics struct {
	operations []operationMetrics // by operation.number
	cancelled  prometheus.Counter
	in, out    prometheus.Counter
	inFlight   prometheus.Gauge
	panics     prometheus.Counter
	shed       prometheus.Counter
	logDropped prometheus.Counter
	unspooled  prometheus.Counter // uploads of which the gateway could keep no copy to send again
	replicated prometheus.Counter // changes of objects that were replicated
	copied     prometheus.Counter // bytes that were replicated
	refused    prometheus.Counter // changes of objects whose replication has failed
	delay      prometheus.Histogram
	usage      usage
	buckets    cacheCounts
}

// operationMetrics are the metrics of one operation. They are looked up once, because finding a
// metric by its labels takes longer than counting.
type operationMetrics struct {
	requests [6]prometheus.Counter // indexed by the first digit of the status, 2 to 5
	errors   prometheus.Counter
	latency  prometheus.Observer
	get      prometheus.Observer // the latency of GetObject alone; nil for other operations
}

var statusClasses = [6]string{2: "2xx", 3: "3xx", 4: "4xx", 5: "5xx"}

// latencyBuckets are upper bounds in milliseconds.
var latencyBuckets = []float64{
	0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10000, 60000,
}

// newMetrics creates the metrics of a gateway. Unless reg is nil, it registers them and the
// collectors in more.
func newMetrics(reg prometheus.Registerer, queue *fair.Queue, more ...prometheus.Collector) (*metrics, error) {
	requests := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "ostor_s3gw_req_total",
		Help: "S3 requests answered, by operation and class of status."}, []string{"operation", "class"})
	failures := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "ostor_req_server_err_total",
		Help: "S3 requests answered with a 5xx status."}, []string{"operation"})
	latency := prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name: "ostor_s3gw_req_latency_ms", Buckets: latencyBuckets,
		Help: "Milliseconds from the last byte of a request to the first byte of its reply."}, []string{"operation"})
	get := prometheus.NewHistogram(prometheus.HistogramOpts{
		Name: "ostor_s3gw_get_req_latency_ms", Buckets: latencyBuckets,
		Help: "Milliseconds from the last byte of a GetObject request to the first byte of its reply."})
	cache := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "ostor_s3gw_bucket_cache_total",
		Help: "Lookups in the cache of bucket records, by event: hit, same (the name server confirmed the cached " +
			"record), read (it sent a new record), or evicted."},
		[]string{"event"})
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	m := &metrics{
		cancelled: counter("ostor_s3gw_req_cancelled_total",
			"Requests whose client left before the reply was complete."),
		in:  counter("ostor_s3gw_in_bytes_total", "Bytes of request bodies as received."),
		out: counter("ostor_s3gw_out_bytes_total", "Bytes of reply bodies."),
		inFlight: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "ostor_s3gw_in_flight", Help: "Requests being answered now."}),
		panics: counter("ostor_s3gw_panics_total", "Requests that ended in a panic of the gateway."),
		shed:   counter("ostor_s3gw_shed_total", "Requests refused with SlowDown, because too many waited."),
		logDropped: counter("ostor_s3gw_bucket_log_dropped_total",
			"Lines of the access logs of buckets that could not be delivered."),
		unspooled: counter("ostor_s3gw_unprotected_uploads_total",
			"Uploads that fail if their object server fails, because the gateway could not keep a copy to send again."),
		replicated: counter("ostor_s3gw_replicated_total", "Changes of objects that were replicated."),
		copied:     counter("ostor_s3gw_replicated_bytes_total", "Bytes of replicated objects."),
		refused: counter("ostor_s3gw_replication_failed_total",
			"Changes of objects that the destination of a replication refused."),
		delay: prometheus.NewHistogram(prometheus.HistogramOpts{Name: "ostor_s3gw_replication_delay_seconds",
			Help:    "Time from a change of an object until it is replicated.",
			Buckets: prometheus.ExponentialBucketsRange(0.1, 86400, 12)}),
		buckets: cacheCounts{
			hits: cache.WithLabelValues("hit"), same: cache.WithLabelValues("same"),
			reads: cache.WithLabelValues("read"), evicted: cache.WithLabelValues("evicted"),
		},
	}

	if reg != nil {
		waiting := prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "ostor_s3gw_waiting",
			Help: "Requests that wait until a processor is free."}, func() float64 { return float64(queue.Waiting()) })
		for _, c := range append(more,
			cache, waiting, requests, failures, latency, get, m.cancelled, m.in, m.out, m.inFlight, m.panics, m.shed,
			m.logDropped, m.unspooled, m.replicated, m.copied, m.refused, m.delay, &m.usage,
		) {
			if err := reg.Register(c); err != nil {
				return nil, err
			}
		}
	}

	// Look up the metrics of each operation, by its number.
	forName := func(name string) operationMetrics {
		o := operationMetrics{errors: failures.WithLabelValues(name), latency: latency.WithLabelValues(name)}
		// The index of a class is the first digit of the status. The classes begin with 2xx.
		for class := 2; class < len(statusClasses); class++ {
			o.requests[class] = requests.WithLabelValues(name, statusClasses[class])
		}
		if name == "GetObject" {
			o.get = get
		}
		return o
	}
	m.operations = make([]operationMetrics, routes.numbers)
	m.operations[numberNone] = forName((*operation)(nil).String()) // a nil operation is named "None"
	m.operations[management.number] = forName(management.String())
	m.operations[iamRequest.number] = forName(iamRequest.String())
	m.operations[minioAdmin.number] = forName(minioAdmin.String())
	m.operations[websiteRequest.number] = forName(websiteRequest.String())
	for i := range operations {
		m.operations[operations[i].number] = forName(operations[i].String())
	}
	return m, nil
}

var (
	bucketRequests = prometheus.NewDesc("ostor_s3gw_bucket_req_total",
		"S3 requests by bucket and kind; _other stands for buckets that do not exist, or are not among the thousand "+
			"most recently used.",
		[]string{"bucket", "kind"}, nil)
	bucketBytes = prometheus.NewDesc("ostor_s3gw_bucket_bytes_total",
		"Bytes of request (in) and reply (out) bodies by bucket.", []string{"bucket", "direction"}, nil)
	userRequests = prometheus.NewDesc("ostor_s3gw_user_req_total",
		"S3 requests by user and kind; _other stands for wrong signatures, and for users who are not among the "+
			"thousand most recently seen.",
		[]string{"user", "kind"}, nil)
	userBytes = prometheus.NewDesc("ostor_s3gw_user_bytes_total",
		"Bytes of request (in) and reply (out) bodies by user.", []string{"user", "direction"}, nil)
	senderRequests = prometheus.NewDesc("ostor_s3gw_sender_req_total",
		"S3 requests by kind and by the id of the user, role or root user that sent them.",
		[]string{"sender", "kind"}, nil)
	senderBytes = prometheus.NewDesc("ostor_s3gw_sender_bytes_total",
		"Bytes of request (in) and reply (out) bodies by sender.", []string{"sender", "direction"}, nil)
)

// Describe implements prometheus.Collector.
func (u *usage) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		bucketRequests, bucketBytes, userRequests, userBytes, senderRequests, senderBytes,
	} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (u *usage) Collect(ch chan<- prometheus.Metric) {
	u.buckets.collect(ch, bucketRequests, bucketBytes, func(name string) string { return name })
	label := func(id cluster.UserID) string {
		if id == 0 { // anonymous requests have no user
			return usageAnonymous
		}
		return id.String()
	}
	u.users.collect(ch, userRequests, userBytes, label)
	u.senders.collect(ch, senderRequests, senderBytes, label)
}

// collect sends the counters of the table to ch, as the metrics requests and bytes. label returns
// the value of the label for a bucket or a user.
func (t *usageTable[K]) collect(ch chan<- prometheus.Metric, requests, bytes *prometheus.Desc, label func(K) string) {
	// Gather the metrics first and send them without the lock, because the receiver may be slow.
	var out []prometheus.Metric
	t.mu.RLock()
	for k, c := range t.m {
		out = c.metrics(out, requests, bytes, label(k))
	}
	out = t.other.metrics(out, requests, bytes, usageOther)
	t.mu.RUnlock()
	for _, m := range out {
		ch <- m
	}
}

// metrics appends a metric to out for each counter that is not zero.
func (c *counters) metrics(
	out []prometheus.Metric, requests, bytes *prometheus.Desc, label string,
) []prometheus.Metric {
	for i := range c.requests {
		if n := c.requests[i].Load(); n > 0 {
			m := prometheus.MustNewConstMetric(requests, prometheus.CounterValue, float64(n), label, classNames[i])
			out = append(out, m)
		}
	}
	for i, direction := range [...]string{"in", "out"} {
		if n := c.bytes[i].Load(); n > 0 {
			out = append(
				out, prometheus.MustNewConstMetric(bytes, prometheus.CounterValue, float64(n), label, direction))
		}
	}
	return out
}
