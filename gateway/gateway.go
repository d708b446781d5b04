package gateway

import (
	"cmp"
	"errors"
	"log/slog"
	"net/http"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/gorilla/mux"

	"ostor/gateway/admin"
	"ostor/gateway/intent"
	"ostor/gateway/internal/conn"
	"ostor/gateway/internal/content"
	"ostor/gateway/internal/controlplane"
	"ostor/gateway/internal/deferred"
	"ostor/gateway/internal/downloads"
	"ostor/gateway/internal/held"
	"ostor/gateway/internal/objectkey"
	"ostor/gateway/internal/readiness"
	"ostor/gateway/internal/spool"
	"ostor/gateway/internal/throttle"
	"ostor/gateway/internal/watch"
	"ostor/gateway/s3"
	"ostor/gateway/webidentity"
	"ostor/internal/base/fair"
	"ostor/internal/base/hold"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/iam"
	"ostor/internal/iam/minioapi"
	"ostor/internal/iam/sts"
	"ostor/internal/observe/logkey"
	"ostor/internal/observe/redact"
)

// Gateway answers S3 requests. It is an http.Handler, safe for concurrent use, and has no state
// that another gateway would need.
//
// It extends the deadlines of its connections while data moves. The HTTP server must set the
// deadlines again for the next request, as [Serve] does.
type Gateway struct {
	// These fields come from the Options.
	topology cluster.Topology
	accounts Accounts
	settings settings
	clock    func() time.Time
	log      *slog.Logger
	conns    conn.Options // how Serve treats connections

	minioNames bool // buckets may have the names that Amazon reserves (Options.MinIONames)

	// These fields belong to the steps of a request, in the order of the steps.
	router    *mux.Router
	ids       requestIDs
	admission admission
	regions
	lookup   s3.Lookup // finds the credential of a permanent access key
	buckets  bucketCache
	deferred *deferred.Cache
	throttle *throttle.Throttle
	metrics  *metrics
	recorder recorder

	// The handlers of the operations work with these fields.
	content     *content.Store
	downloads   *downloads.Table
	keys        *objectkey.Keyring
	intents     *intent.Journal
	bucketLocks bucketLocks
	policyLog   policyLog
	settingLog  policyLog
	readiness   *readiness.Checker
	draining    atomic.Bool // Server.Drain was called, so clients should go to other gateways
	plane       controlplane.APIs
	watchers    watch.Seats

	jobs jobs // the background jobs, such as replication
}

var _ http.Handler = (*Gateway)(nil)

// New returns a Gateway. It returns fault.Invalid when a required option is missing, a domain is
// not a host name, or HoldFor is out of range. It returns the error of the registerer when the
// metrics are already registered.
func New(o Options) (*Gateway, error) {
	if o.Topology == nil || o.Accounts == nil {
		return nil, fault.New(fault.Invalid, "gateway: Topology and Accounts are required")
	}
	if o.HoldFor < 0 || o.HoldFor > hold.MaxLimit {
		return nil, fault.New(fault.Invalid, "gateway: HoldFor is %s: want 0 to %s", o.HoldFor, hold.MaxLimit)
	}
	live, err := newSettings(&o)
	if err != nil {
		return nil, err
	}

	// Set up the steps of a request, and the parts that handlers work with.
	maxRequests := cmp.Or(o.Limits.Requests, defaultRequests)
	memory := cmp.Or(o.Limits.Memory, defaultMemory)
	// A change of a policy uses up one unit of the user's allowance for changes.
	const policyCost = 1
	g := &Gateway{
		topology: o.Topology, accounts: o.Accounts, settings: live, clock: o.Clock,
		log: slog.New(redact.Handler(cmp.Or(o.Logger, slog.New(slog.DiscardHandler)).Handler())),
		ids: newRequestIDs(o.ServiceID), regions: newRegions(o.Region), lookup: o.Accounts.Lookup,
		minioNames: o.MinIONames,
		admission:  admission{queue: fair.New(maxRequests, memory), forms: conn.Forms{Limit: maxRequests}},
		recorder: recorder{accessLog: o.AccessLog, accessLines: o.AccessLines, tracer: o.Tracer, traffic: o.Traffic,
			requests: o.Requests},
		bucketLocks: newBucketLocks(), policyLog: newPolicyLog(policyCost, policyWait),
		settingLog: newPolicyLog(settingCost, settingWait),
		readiness: readiness.New(readiness.Options{Topology: o.Topology, MountLost: o.MountLost, HoldFor: o.HoldFor,
			Connectivity: connectivityOf(o.Topology)}),
	}
	// If the name servers run in other processes, reads mostly wait, so more of them may run at
	// once.
	if t, ok := o.Topology.(interface{ HasLocalNames() bool }); ok && !t.HasLocalNames() {
		g.admission.queue.WaitsForServers()
	}
	if g.clock == nil {
		g.clock = time.Now
	}
	g.admission.held = held.NewRoom(held.Options{Limit: o.HoldFor, Queue: g.admission.queue, Memory: memory,
		Most: conn.MostHeld(memory), HungUp: conn.HungUp, Connectivity: connectivityOf(o.Topology)})
	g.conns = conn.Options{Memory: memory, TLS: o.TLS, Logger: g.log, Held: g.admission.held.Len}
	g.deferred = deferred.New(g.topology, maxDeferredCache)
	g.throttle = throttle.New(g.topology, g.clock, maxRequests)
	g.keys = objectkey.NewKeyring(o.Accounts, o.KMS, g.region, g.log)
	g.intents = intent.New(g.topology, g.log)
	g.plane = controlplane.APIs{Region: g.region, STS: sts.Service{Accounts: o.Accounts, Log: g.log,
		Verifier:        webidentity.NewWith(o.Clock, g.log, o.PrivateIssuer),
		GuardedVerifier: webidentity.NewGuarded(o.Clock, g.log, o.PrivateIssuer, orAlways(o.LocalIssuers, false))}}
	g.metrics, err = newMetrics(o.Metrics, g.admission.queue, g.admission.held)
	if err != nil {
		return nil, err
	}
	g.downloads = downloads.New(g.topology, o.HoldFor)
	// Of the gateway's memory, a 32nd may wait for MD5 hashing, and by default a quarter may keep
	// copies of uploads.
	g.content = content.New(content.Options{
		Topology: g.topology, Clock: g.clock, Logger: g.log, EmbedBytes: o.EmbedBytes, HashBytes: memory / 32,
		Downloads: g.downloads,
		Spool: spool.New(spool.Options{Memory: cmp.Or(o.SpoolMemory, memory/4), Dir: o.SpoolDir,
			Logger: g.log, Lost: g.metrics.unspooled.Inc, Uses: o.SpoolUses})})
	g.buckets.counts = &g.metrics.buckets

	// Set up the background jobs, which use the parts above, and then the management API, which
	// uses the jobs.
	if err := g.jobs.init(g, &o); err != nil {
		return nil, err
	}
	if o.Manage != nil {
		manage := *o.Manage
		manage.Topology = g.topology
		manage.DeleteBucket = g.intents.DeleteBucket
		manage.Explain = g.explain
		manage.TryTarget = g.jobs.events.sender.Try
		manage.WithTarget = g.withTarget
		manage.ReplicateOld = g.replicateOld
		manage.FailedCopies = g.failedCopies
		manage.RetryCopies = g.retryCopies
		if manage.Requests != nil {
			manage.Requests = withKnownOperation(manage.Requests)
		}
		manage.Tenants = &iam.Service{Accounts: manage.Accounts, Audit: manage.Audit, Clock: g.clock,
			Settings: orAlways(o.SelfService, iam.Defaults)}
		g.plane.Manager = admin.New(manage)
		g.plane.STS.IAM = manage.Tenants
		g.plane.MinIO = minioapi.New(g.plane.Manager, g.clock)
	}

	g.router = g.newRouter()
	return g, nil
}

// Held returns how many requests wait for each service that moves or pauses. The requests that wait
// for the mount are counted under the service id 0.
func (g *Gateway) Held() map[cluster.ServiceID]int { return g.admission.held.Waiting() }

// serveS3 answers one S3 request. hosted is the bucket in its Host header, or "" in path style.
func (g *Gateway) serveS3(w http.ResponseWriter, r *http.Request, hosted string) {
	g.answer(w, r, hosted, (*Gateway).serve)
}

// answer sets up the call for a request, and runs serve with it. It always gives the request an id,
// counts it and logs it. It cuts the connection when the reply cannot be completed.
func (g *Gateway) answer(w http.ResponseWriter, r *http.Request, hosted string, serve handler) {
	// Give the request its id, its trace and its call. Admit returns the context with which the
	// request can be held while a service moves.
	start := time.Now()
	number, id := g.ids.next()
	ctx, span := g.recorder.tracer.Request(logkey.WithRequestID(r.Context(), number), r.Header)
	const unknownSize = -1
	c := &call{g: g, id: id, write: writeState{source: fromClient{}},
		record: recordState{span: span, size: unknownSize}}
	c.req = *r.WithContext(g.admission.held.Admit(ctx, &c.admission.held, &c.admission.permit, r.TLS != nil))
	c.r = &c.req
	c.w = &response{ResponseWriter: w, now: time.Now, permit: &c.admission.permit, held: &c.admission.held}
	c.body.Body = conn.NewBody(r, &c.admission.permit, &c.admission.held)
	c.req.Body = &c.body.Body
	// "hosted" is the bucket in the Host header, or "" for a request in path style.
	c.hosted = hosted

	// Prepare the connection and the headers that every reply has.
	if r.ContentLength == 0 && r.Header.Get("Expect") == "100-continue" {
		// Send 100 Continue here, because net/http sends it only when a body is read. Without it,
		// aws-cli (botocore) takes the final status for the 100 Continue of its next request on the
		// connection, and then waits for that reply until the connection closes. The sync of an
		// empty file would hang for a minute.
		w.WriteHeader(http.StatusContinue)
	}
	if len(r.TransferEncoding) > 0 || g.draining.Load() {
		// Close the connection while the server drains, and after a chunked request. A chunked
		// request may also have had a Content-Length, which net/http removes. A proxy in front that
		// went by that header would see the body end elsewhere. RFC 9112, 6.1: "the server MUST
		// close the connection".
		c.headers.always = append(c.headers.always, replyHeader{"Connection", "close"})
	}
	c.standardHeaders()
	if r.ContentLength != 0 {
		// Set a deadline even if no handler reads the body, because net/http drains the rest before
		// the next request.
		c.body.Progress.Begin(w)
	}

	// Run the steps. The deferred functions end the request, even after a panic.
	end := replyComplete
	defer func() {
		c.freeQuotas(end)
		c.endTransfers()
		c.body.freeBuffer()
		g.finish(c, start)
		c.leave() // this comes last, because Shutdown waits until every request has left
		if end == replyBroken {
			panic(http.ErrAbortHandler) // net/http closes the connection and logs nothing
		}
	}()
	defer func() {
		if p := recover(); p != nil {
			end = c.failAfterPanic(p)
		}
	}()
	err := serve(g, c)
	if c.admission.held.KeptWaiting() {
		// The request was held, which is not the client's fault, so restart the deadline for its
		// body. net/http still reads the rest of a small body before it replies.
		c.body.Excuse()
	}
	if err != nil {
		end = c.fail(err)
	}
}

// serve runs the steps of an S3 request. It finds the operation, reads the form if the request is
// one, and leaves all further steps to serveSigned.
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

// serveSigned runs the steps of a request whose operation is known: wait in the fair queue,
// authenticate, find the bucket and authorise, wait in the queue as the user, and call the handler.
func (g *Gateway) serveSigned(c *call) error {
	if err := c.enter(); err != nil {
		return err
	}
	if c.op.auth == openToAll {
		return c.op.handle(g, c)
	}

	// Decide whether the request waits for a service that is unreachable. Then authenticate.
	c.chooseWaits()
	if err := c.authenticate(); err != nil {
		return err
	}
	c.admission.held.For(uint64(c.who.user)) // if the request is held, it counts for this account
	// End an upload or a download if the operator disables its access key meanwhile.
	c.watchKey()
	// Refuse a request that has its bucket in a host name that the gateway does not know.
	if err := c.checkHost(); err != nil {
		return err
	}

	// Find the bucket and authorise the request. Policies must see ACL headers without a value as
	// absent.
	c.dropEmptyACL()
	ctx := c.r.Context()
	err := c.enterBucket(ctx)
	corsErr := c.crossOrigin() // runs after a refusal too, so that a web page can read the refusal
	if err == nil {
		err = corsErr
	}
	if err != nil {
		return err
	}

	// Wait for the user's turn, apply the limits, and refuse what the operation cannot do.
	if err := c.enterAsUser(); err != nil {
		return err
	}
	if !c.op.manages() { // the management API has no rate limit, so that operators can change limits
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
	// The handler runs again only if the request's bucket (c.bkt) is gone, and no reply has begun.
	bucketGone := errors.Is(err, fault.NoBucket) && c.bkt != nil
	if !bucketGone || c.w.begun() {
		return err
	}
	// The cached record may belong to a deleted bucket. Try again with the current one.
	if err := c.renewBucket(ctx); err != nil {
		return err
	}
	c.clearHeaders()
	return c.op.handle(g, c)
}

// failAfterPanic turns a panic of a handler, which is a bug, into an InternalError of one request.
func (c *call) failAfterPanic(p any) replyEnd {
	if p == http.ErrAbortHandler { //nolint:errorlint // the sentinel itself
		return replyBroken
	}
	c.g.metrics.panics.Inc()
	c.g.log.Error("request panicked", slog.String(logkey.RequestID, c.id),
		slog.String(logkey.Operation, c.op.String()), slog.Any("panic", p), slog.String("stack", string(debug.Stack())))
	if !c.w.begun() {
		c.set("Connection", "close")
	}
	return c.fail(fault.New(fault.Internal, "panic"))
}

// settings are the [Options] that may change while the gateway runs. Each function returns the
// current value, and is never nil.
type settings struct {
	front        func() *Front
	defaultCORS  func() bool
	sigV2        func() bool
	blockPublic  func() bool
	unsigned     func() bool
	anyClass     func() bool
	encryptAll   func() bool
	lifecycleDay func() time.Duration
}

// newSettings takes the settings from o, and fills in the default for each one that o leaves nil.
func newSettings(o *Options) (settings, error) {
	front, err := NewFront(o.Domains, o.Websites, o.Proxies)
	return settings{
		front:        orAlways(o.Front, front),
		defaultCORS:  orAlways(o.DefaultCORS, true),
		sigV2:        orAlways(o.SigV2, true),
		blockPublic:  orAlways(o.BlockPublic, false),
		unsigned:     orAlways(o.Unsigned, false),
		anyClass:     orAlways(o.AnyClass, false),
		encryptAll:   orAlways(o.EncryptAll, false),
		lifecycleDay: orAlways(o.LifecycleDay, 24*time.Hour),
	}, err
}

// orAlways returns current. If current is nil, it returns a function that always returns v.
func orAlways[T any](current func() T, v T) func() T {
	if current != nil {
		return current
	}
	return func() T { return v }
}
