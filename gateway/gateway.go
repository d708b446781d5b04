package gateway

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/gorilla/mux"
	"github.com/prometheus/client_golang/prometheus"

	"ostor/gateway/account"
	"ostor/gateway/admin"
	"ostor/gateway/changes"
	"ostor/gateway/intent"
	"ostor/gateway/internal/content"
	"ostor/gateway/internal/objectkey"
	"ostor/gateway/internal/throttle"
	"ostor/gateway/kms"
	"ostor/gateway/proxies"
	"ostor/gateway/s3"
	"ostor/gateway/traffic"
	"ostor/gateway/webidentity"
	"ostor/internal/cluster"
	"ostor/internal/fair"
	"ostor/internal/fault"
	"ostor/internal/logkey"
	"ostor/internal/stall"
	"ostor/internal/trace"
)

// Accounts knows the users. Package account implements it.
type Accounts interface {
	// Lookup returns the user and the secret of an access key. It is an s3.Lookup.
	Lookup(ctx context.Context, accessKey string) (s3.Credential, error)
	// Email returns the address of a user, or fault.NotFound.
	Email(ctx context.Context, id cluster.UserID) (string, error)
	// Limits returns the limits of a user, and those of buckets without limits of their own.
	Limits(ctx context.Context, id cluster.UserID) (account.Effective, error)
	// Used notes that an access key was used.
	Used(accessKey string)
	// Session returns the credential of a temporary key, which comes with a token.
	Session(ctx context.Context, accessKey, token string) (s3.Credential, error)
	// Identity returns the credential of a user, without a secret.
	Identity(ctx context.Context, id cluster.UserID) (s3.Credential, error)
	// CreateSession makes a temporary key.
	CreateSession(ctx context.Context, n account.NewSession) (account.Temporary, error)
	// Describe returns a user, or fault.NotFound.
	Describe(ctx context.Context, id cluster.UserID) (account.User, error)
	// ObjectKey returns the newest key that encrypts the keys of objects.
	ObjectKey() (account.ObjectKeyID, []byte)
	// ObjectKeyOf returns the key with an id.
	ObjectKeyOf(ctx context.Context, id account.ObjectKeyID) ([]byte, error)
	// Targets returns all targets for events.
	Targets(ctx context.Context) ([]account.Target, error)
}

// Limits bound the work that clients can give a gateway at once.
type Limits struct {
	// Requests is the number of requests that the gateway works on at the same time. More wait, and
	// get 503 SlowDown when that takes too long: package fair. 0 means 1024. Forms have limits of
	// their own: forms.go.
	Requests int
	// Memory is what all requests together may need, in bytes. A user, or the anonymous readers of
	// his buckets, get at most half. More requests get 503 SlowDown. Half as much is for
	// connections without a request. 0 means 1 GiB.
	Memory int64
}

// Options configure a [Gateway].
type Options struct {
	Topology  cluster.Topology      // required
	Accounts  Accounts              // required
	Domains   []string              // names under which buckets are virtual hosts (bucket.domain)
	Websites  []string              // names under which buckets are websites
	Proxies   proxies.Trusted       // that may say who their client is
	Region    string                // the only one in signatures and of buckets; "" = all are accepted
	Clock     func() time.Time      // nil = time.Now
	Limits    Limits                // zero values mean the defaults
	Logger    *slog.Logger          // nil = none
	AccessLog *slog.Logger          // gets one record for each request, at level Info; nil = none
	Metrics   prometheus.Registerer // nil = not exported
	Tracer    *trace.Tracer         // traces requests; nil = none
	ServiceID cluster.ServiceID     // of this gateway: the first half of its request ids
	// EmbedBytes is the size up to which name servers keep the bytes of new objects. 0 =
	// cluster.MaxEmbeddedBytes, which is also the maximum; negative = none.
	EmbedBytes int64

	TLS *tls.Config // nil = HTTP without TLS. NextProtos must not have HTTP/2

	// Front returns the current domains and proxies. nil = always Domains, Websites and Proxies. It
	// is called for each request.
	Front func() *Front

	// MountLost reports that this host can't read the mount. The gateway then can't find services
	// that move, so it is not ready. nil = never
	MountLost func() bool

	// These are called when a request depends on the setting. nil = always true.
	DefaultCORS func() bool // buckets without a CORS configuration allow pages of all origins
	SigV2       func() bool // signature version 2 is accepted, in headers, queries and forms
	// BlockPublic switches on the public access block of all buckets. nil = never
	BlockPublic func() bool
	// AnyClass lets objects with a storage class that the volume does not have go to STANDARD. nil
	// = they are refused.
	AnyClass func() bool
	// LifecycleDay is how long a day of the lifecycle rules lasts. nil = always 24 hours
	LifecycleDay func() time.Duration

	// LogEvery is the time between two deliveries of the access logs of buckets. nil = five minutes
	LogEvery func() time.Duration
	// EncryptAll encrypts new objects with SSE-S3 when neither the request nor the bucket says
	// something else. nil = they are not encrypted.
	EncryptAll func() bool
	// LocalTargets allows replication to private addresses. nil = never
	LocalTargets func() bool
	KMS          kms.Service // has the keys of SSE-KMS; nil = there is no SSE-KMS
	// PrivateIssuer is an OpenID Connect provider that needs a token, a certificate authority or
	// another address. Zero = none
	PrivateIssuer webidentity.Private
	// Events reports changes of objects in buckets with AttrNotification. nil = package notify does
	// it.
	Events changes.Handler

	// Manage describes the management API. nil = there is none. New sets Topology, DeleteBucket,
	// Explain and TryTarget.
	Manage  *admin.Options
	Traffic *traffic.Log // counts the requests of users and buckets; nil = none
	// Unsigned allows signature version 2 for ?ostor-... over TLS and from this host. Its
	// parameters are not signed. nil = never
	Unsigned func() bool
}

// statusClientGone is the status in logs and metrics when the client left before the reply was
// complete.
const statusClientGone = 499

const (
	defaultRequests = 1024
	defaultMemory   = 1 << 30
)

// Gateway answers S3 requests. It is an http.Handler, safe for concurrent use, and has no state
// that another gateway would need.
//
// It extends the deadlines of its connections while data moves. The server must set them again for
// the next request, as [Serve] does.
type Gateway struct {
	regions
	topology  cluster.Topology
	accounts  Accounts
	lookup    s3.Lookup // of permanent keys
	front     func() *Front
	tls       *tls.Config
	readers   stall.Limits // zero = readerLimits
	clock     func() time.Time
	log       *slog.Logger
	accessLog *slog.Logger
	metrics   *metrics
	tracer    *trace.Tracer
	router    *mux.Router
	serviceID cluster.ServiceID
	buckets   bucketCache
	content   *content.Store
	keys      *objectkey.Keyring
	intents   *intent.Journal
	turns     bucketTurns
	readiness readiness
	mountLost func() bool

	webIdentity *webidentity.Verifier

	defaultCORS  func() bool
	sigV2        func() bool
	blockPublic  func() bool
	unsigned     func() bool
	anyClass     func() bool
	lifecycleDay func() time.Duration
	encryptAll   func() bool
	manager      *admin.Manager // nil = no management API
	traffic      *traffic.Log
	policyLog    policyLog
	throttle     *throttle.Throttle
	jobs         jobs

	hostID       string // x-amz-id-2: the process that answered
	hostIDHeader []string
	requestBase  uint64
	requests     atomic.Uint64
	queue        *fair.Queue
	memory       int64        // that requests may need
	inFlight     atomic.Int64 // requests that have had a turn in queue
	forms        formQueue
	warnedFull   atomic.Int64 // time of the last warning about a full storage, in ns since 1970
}

var _ http.Handler = (*Gateway)(nil)

// New returns a Gateway. It returns fault.Invalid when a required option is missing or a domain is
// not a host name. It returns the error of the registerer when the metrics are already registered.
func New(o Options) (*Gateway, error) {
	if o.Topology == nil || o.Accounts == nil {
		return nil, fault.New(fault.Invalid, "gateway: Topology and Accounts are required")
	}
	g := &Gateway{
		topology: o.Topology, accounts: o.Accounts, lookup: o.Accounts.Lookup, regions: newRegions(o.Region),
		clock: o.Clock, log: o.Logger, accessLog: o.AccessLog, serviceID: o.ServiceID, tracer: o.Tracer,
		defaultCORS: o.DefaultCORS, sigV2: o.SigV2, mountLost: o.MountLost, tls: o.TLS,
		traffic: o.Traffic, requestBase: rand.Uint64(), turns: newBucketTurns(),
		policyLog: newPolicyLog(),
	}
	yes := func() bool { return true }
	if g.defaultCORS == nil {
		g.defaultCORS = yes
	}
	if g.sigV2 == nil {
		g.sigV2 = yes
	}
	no := func() bool { return false }
	if g.unsigned = o.Unsigned; g.unsigned == nil {
		g.unsigned = no
	}
	if g.blockPublic = o.BlockPublic; g.blockPublic == nil {
		g.blockPublic = no
	}
	if g.anyClass = o.AnyClass; g.anyClass == nil {
		g.anyClass = no
	}
	if g.lifecycleDay = o.LifecycleDay; g.lifecycleDay == nil {
		g.lifecycleDay = func() time.Duration { return 24 * time.Hour }
	}
	if g.encryptAll = o.EncryptAll; g.encryptAll == nil {
		g.encryptAll = no
	}
	if g.clock == nil {
		g.clock = time.Now
	}
	if g.log == nil {
		g.log = slog.New(slog.DiscardHandler)
	}
	slots := cmp.Or(o.Limits.Requests, defaultRequests)
	g.throttle = throttle.New(g.topology, g.clock, slots)
	g.memory = cmp.Or(o.Limits.Memory, defaultMemory)
	g.content = content.New(content.Options{
		Topology: g.topology, Clock: g.clock, Logger: g.log, EmbedBytes: o.EmbedBytes})
	g.queue = fair.New(slots, g.memory)
	g.forms.limit = slots
	front, err := NewFront(o.Domains, o.Websites, o.Proxies)
	if err != nil {
		return nil, err
	}
	if g.front = o.Front; g.front == nil {
		g.front = func() *Front { return front }
	}
	g.keys = objectkey.NewKeyring(o.Accounts, o.KMS, g.region, g.log)
	g.intents = intent.New(g.topology, g.log)
	g.hostID = g.serviceID.String() + "-" + cluster.HostID(g.requestBase).String()
	g.hostIDHeader = []string{g.hostID}
	g.webIdentity = webidentity.NewWith(o.Clock, g.log, o.PrivateIssuer)
	if g.metrics, err = newMetrics(o.Metrics, g.queue); err != nil {
		return nil, err
	}
	g.buckets.counts = &g.metrics.buckets
	if err := g.jobs.init(g, &o); err != nil {
		return nil, err
	}
	if o.Manage != nil {
		manage := *o.Manage
		manage.Topology, manage.DeleteBucket = g.topology, g.intents.DeleteBucket
		manage.Explain, manage.TryTarget = g.explain, g.jobs.events.sender.Try
		manage.WithTarget, manage.ReplicateOld = g.withTarget, g.replicateOld
		manage.FailedCopies, manage.RetryCopies = g.failedCopies, g.retryCopies
		g.manager = admin.New(manage)
	}
	g.router = g.newRouter()
	return g, nil
}

// serveS3 answers one S3 request. hosted is the bucket in its Host header, "" in path style.
func (g *Gateway) serveS3(w http.ResponseWriter, r *http.Request, hosted string) {
	g.answer(w, r, hosted, (*Gateway).serve)
}

// answer lets serve answer a request. It always gives the request an id, counts it and logs it. It
// cuts the connection when the reply cannot be completed.
func (g *Gateway) answer(w http.ResponseWriter, r *http.Request, hosted string, serve handler) {
	start := time.Now()
	restoreExpectation(r.Header)
	number, id := g.newRequestID()
	ctx, span := g.tracer.Request(logkey.WithRequestID(r.Context(), number), r.Header)
	c := &call{g: g, req: *r.WithContext(ctx), id: id, size: -1, span: span}
	c.r = &c.req
	c.w = &response{ResponseWriter: w, now: time.Now, place: &c.place}
	c.body = bodyReader{ReadCloser: r.Body, now: time.Now, place: &c.place, chunked: len(r.TransferEncoding) > 0}
	c.req.Body = &c.body
	c.hosted = hosted
	if r.ContentLength == 0 && r.Header.Get("Expect") == "100-continue" {
		// net/http sends 100 Continue when the body is read, but here is no body to read. Without
		// it aws-cli (botocore) takes the final status for the 100 Continue of its next request on
		// the connection, and then waits for that reply until the connection closes. A sync with an
		// empty file hung for a minute.
		w.WriteHeader(http.StatusContinue)
	}
	if len(r.TransferEncoding) > 0 {
		// The request may have had a Content-Length too, which net/http removes. A proxy in front
		// that used it would see another end of this body than we do. RFC 9112, 6.1: "the server
		// MUST close the connection".
		c.always = append(c.always, struct{ name, value string }{"Connection", "close"})
	}
	c.standardHeaders()
	if r.ContentLength != 0 {
		// Also when no handler reads the body: net/http drains the rest before the next request.
		c.body.progress.begin(w)
	}

	defer func() {
		c.freeQuotas()
		c.endTransfers()
		if c.release != nil {
			c.release()
		}
		g.finish(c, start)
		c.leave() // the last step, because Shutdown waits for it
		if c.cut {
			panic(http.ErrAbortHandler) // net/http closes the connection and logs nothing
		}
	}()
	defer c.recoverPanic()
	if err := serve(g, c); err != nil {
		c.fail(err)
	}
}

// serve has the steps of a request in their order: find the operation, wait for a turn, find out
// who sent it, find the bucket and authorise, wait for the turn of this user, and handle it.
func (g *Gateway) serve(c *call) error {
	if err := c.findOperation(); err != nil {
		return err
	}
	var err error
	switch c.op.auth {
	case signedForm:
		err = c.readForm()
	case signedSTS:
		err = c.readSTS()
	}
	if err != nil {
		return err
	}
	return g.serveSigned(c)
}

// serveSigned has the steps after the operation is known.
func (g *Gateway) serveSigned(c *call) error {
	if err := c.enter(); err != nil {
		return err
	}
	if c.op.auth == openToAll {
		return c.op.handle(g, c)
	}
	if err := c.authenticate(); err != nil {
		return err
	}
	c.dropEmptyACL()
	ctx := c.r.Context()
	err := c.enterBucket(ctx)
	if cors := c.crossOrigin(); err == nil { // the page of a browser may read refusals too
		err = cors
	}
	if err != nil {
		return err
	}
	if err := c.enterAsUser(); err != nil {
		return err
	}
	if !c.op.manages() { // administrators must be able to change the limits
		if err := c.limitRates(); err != nil {
			return err
		}
	}
	if c.op.handle == nil {
		return s3.ErrNotImplemented
	}
	if err := c.checkRequest(); err != nil {
		return err
	}
	err = c.op.handle(g, c)
	if err == nil || c.w.begun() || c.bkt == nil || !errors.Is(err, fault.NoBucket) {
		return err
	}
	// The cached record may be that of a deleted bucket. Try again with the current one.
	if err := c.renewBucket(ctx); err != nil {
		return err
	}
	c.clearHeaders()
	return c.op.handle(g, c)
}

// findOperation reads the request line and the headers that select the operation.
func (c *call) findOperation() (err error) {
	if isControl(c.r) {
		return c.findControl()
	}
	if c.address, err = addressOf(c.r, c.hosted); err != nil {
		return err
	}
	if c.r.Method == http.MethodOptions {
		c.op = routes.options
		return nil
	}
	if c.query, err = queryOf(c.r); err != nil {
		return err
	}
	if c.op, err = findLegacy(c.address, c.query, c.r.URL.RawQuery); c.op == nil && err == nil {
		c.op, err = routes.find(c.r, c.address, c.query)
	}
	return err
}

// recoverPanic turns a panic of a handler, which is a bug, into an InternalError of one request.
func (c *call) recoverPanic() {
	p := recover()
	if p == nil {
		return
	}
	if p == http.ErrAbortHandler { //nolint:errorlint // the sentinel itself
		c.cut = true
		return
	}
	c.g.metrics.panics.Inc()
	c.g.log.Error("request panicked", slog.String(logkey.RequestID, c.id),
		slog.String(logkey.Operation, c.op.String()), slog.Any("panic", p), slog.String("stack", string(debug.Stack())))
	if !c.w.begun() {
		c.set("Connection", "close")
	}
	c.fail(fault.New(fault.Internal, "panic"))
}

// finish counts and logs a request.
func (g *Gateway) finish(c *call, start time.Time) {
	w := c.w
	replied := w.first
	if replied.IsZero() {
		replied = time.Now() // cut off before a reply
	}
	received := start
	if !c.body.end.IsZero() {
		received = c.body.end
	}
	status := cmp.Or(c.outcome, w.status)
	if status == 0 {
		status = http.StatusInternalServerError
	}
	if c.clientLeft() {
		g.metrics.cancelled.Inc()
		status = min(status, statusClientGone) // not counted as an error of the server
	}
	observed := status
	if c.limited {
		observed = http.StatusTooManyRequests // the server has no problem
	}
	turnAround := max(replied.Sub(received), 0)
	g.metrics.observe(c.op, observed, turnAround, c.body.n, w.bytes)
	g.metrics.usage.add(c, c.body.n, w.bytes)
	g.countTraffic(c, status)
	if c.sig != nil {
		key := c.sig.Credential.AccessKey
		if c.sig.Credential.Temporary {
			key = c.sig.Credential.Parent
		}
		if key != "" {
			g.accounts.Used(key)
		}
	}
	c.endSpan(status)
	g.logAccess(c, start, status)
	g.logRequest(c, start, status, turnAround)
}
