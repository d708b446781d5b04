package admin

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/gateway/account"
	"ostor/gateway/audit"
	"ostor/gateway/traffic"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/iam"
	"ostor/internal/observe/requests"
	"ostor/internal/settings/stored"
	"ostor/internal/version"
)

// Prefix begins the paths of the management API.
const Prefix = "/-/admin/v1"

// MaxBodyBytes bounds the body of a request. Most operations allow less (bounds.go).
const MaxBodyBytes = 1 << 20

// Settings are the settings of the cluster.
type Settings interface {
	LoadSettings() (discovery.Settings, error)
	PutSettings(changes ...discovery.Setting) (discovery.Settings, error)
}

// Options configure a [Manager]. All fields are required, unless their comment says what nil means.
type Options struct {
	Volume   cluster.ServiceID
	Topology cluster.Topology
	Accounts *account.Accounts
	Settings Settings
	Config   *stored.Store // all settings of the cluster, also those for its hosts; nil = not supported
	Traffic  traffic.Periods
	Mount    fsbackend.FS // the store, with the records of backups and maintenance; nil = not supported
	// Cluster describes the cluster. It may be slow, and hangs if the mount does. Package daemon
	// implements it. If it is nil, the operation is not supported.
	Cluster func(ctx context.Context) (Cluster, error)
	// Jobs lists the background jobs of the cluster. It hangs if the mount does. If it is nil, the
	// operation is not supported.
	Jobs func(ctx context.Context) (JobList, error)
	// Load measures the current load of the hosts. It hangs if the mount does. The Manager never
	// calls it concurrently. If it is nil, the operation is not supported.
	Load func(ctx context.Context) (ClusterLoad, error)
	// Requests asks all gateways for the requests that they have answered. It returns within some
	// seconds, even if the mount hangs. If it is nil, the operation is not supported.
	Requests func(ctx context.Context, q *requests.Question) (requests.Answer, error)
	// DeleteBucket deletes a bucket, with its content if force is set. Package intent implements
	// it.
	DeleteBucket func(ctx context.Context, b cluster.Bucket, force bool) error
	// Explain says whether somebody may do an action, and why. Package gateway implements it.
	Explain func(ctx context.Context, q *Question) (Explanation, error)
	// TryTarget sends a test event to a target. Package notify implements it.
	TryTarget func(ctx context.Context, t *account.Target) error
	// WithTarget returns a bucket's replication attribute with a destination on another server
	// added. It checks that server first. ReplicateOld starts the replication of a page of existing
	// objects. Package gateway implements both.
	WithTarget   func(ctx context.Context, b *cluster.Bucket, t *ReplicationTarget) ([]byte, error)
	ReplicateOld func(ctx context.Context, b *cluster.Bucket, after string) (ReplicationPage, error)
	// FailedCopies searches a page of versions for failed replications. RetryCopies then starts
	// their replication again. Package gateway implements both. If they are nil, the operations are
	// not supported.
	FailedCopies func(ctx context.Context, b *cluster.Bucket, q *CopyQuery) (FailedCopyPage, error)
	RetryCopies  func(ctx context.Context, b *cluster.Bucket, found []FailedCopy) (RetryPage, error)

	Tenants *iam.Service // manages the accounts of customers. Package gateway sets it

	Audit *audit.Log // records all changes; nil = no audit log
	// Secrets reports whether replies include the secrets of existing keys, not only of new ones.
	// If it is nil, they do not.
	Secrets func() bool
}

// Manager manages one volume. It is safe for concurrent use.
type Manager struct {
	Options
	handler    http.Handler
	cluster    latest[Cluster]
	load       latest[ClusterLoad]
	mountReads chan struct{} // a semaphore for the goroutines of readMount
	askers     chan struct{} // a semaphore for customers' calls of AskRequests

	largeAnswers answerLimiter // limits how many large answers are in memory
}

// New returns a Manager.
func New(o Options) *Manager {
	m := &Manager{Options: o, mountReads: make(chan struct{}, maxMountReads),
		askers: make(chan struct{}, maxAskers)}
	if m.Secrets == nil {
		m.Secrets = func() bool { return false }
	}
	mux := http.NewServeMux()
	m.register(mux)
	m.handler = bounded(respelled(mux))
	return m
}

// Handler serves the management API.
func (m *Manager) Handler() http.Handler { return m.handler }

// register adds all operations to mux.
func (m *Manager) register(mux *http.ServeMux) huma.API {
	c := huma.DefaultConfig("ostor management API", version.Number)
	c.Info.Description = "Manages users, buckets, limits and settings of a volume. Requests are signed like S3 " +
		"requests, with signature version 4 and the keys of an administrator. Limits, expires, from and to may " +
		"also be strings as for the commands, such as 10GB, 30d or 2026-12-31."
	c.Info.License = &huma.License{Name: "Apache 2.0", Identifier: "Apache-2.0"}
	// Turn off huma's page of documentation, its endpoint for schemas, and the links to that
	// endpoint in replies.
	c.DocsPath = ""
	c.SchemasPath = ""
	c.CreateHooks = nil
	c.Components.Schemas = huma.NewMapRegistry("#/components/schemas/", schemaName)
	c.RejectUnknownQueryParameters = true
	c.Transformers = append(c.Transformers, briefError)
	api := humago.NewWithPrefix(mux, Prefix, c)
	api.UseMiddleware(m.admit(api))
	api.OpenAPI().OnAddOperation = append(api.OpenAPI().OnAddOperation, describeActions)
	m.registerOwnRights(api)
	m.registerUsers(api)
	m.registerKeys(api)
	m.registerAccounts(api)
	m.registerNames(api)
	m.registerRights(api)
	m.registerPolicies(api)
	m.registerBuckets(api)
	m.registerUserAccess(api)
	m.registerBucketAccess(api)
	m.registerVersions(api)
	m.registerReplication(api)
	m.registerCluster(api)
	m.registerOverview(api)
	m.registerLoad(api)
	m.registerJobs(api)
	m.registerRequests(api)
	m.registerBackups(api)
	m.registerAudit(api)
	m.registerHistory(api)
	m.registerSummary(api)
	m.registerTraffic(api)
	m.registerTargets(api)
	m.registerApply(api)
	describe(api.OpenAPI())
	return api
}

// refuseVersion returns a middleware that refuses the header If-Match. It guards the operations
// that would otherwise ignore the header.
func refuseVersion(api huma.API) func(huma.Context, func(huma.Context)) {
	return func(ctx huma.Context, next func(huma.Context)) {
		if ctx.Header("If-Match") == "" {
			next(ctx)
			return
		}
		_ = huma.WriteErr(api, ctx, http.StatusBadRequest, "This request does not support the header If-Match.")
	}
}

// operation registers one operation of the API. Its id is also its name in the audit log, and must
// be listed in actionsOf. status is the HTTP status of a success. The functions in more can adjust
// the definition of the operation.
func operation[I, O any](api huma.API, id, method, path, summary string, status int,
	do func(ctx context.Context, in *I) (*O, error), more ...func(*huma.Operation)) {
	var middlewares huma.Middlewares
	// Only an input that embeds Version has the method epoch. All other operations refuse If-Match.
	if _, versioned := any(new(I)).(interface{ epoch() (cluster.Epoch, error) }); !versioned {
		middlewares = append(middlewares, refuseVersion(api))
	}
	o := huma.Operation{
		OperationID: id, Method: method, Path: path, Summary: summary, DefaultStatus: status, Middlewares: middlewares,
		MaxBodyBytes: MaxBodyBytes, Errors: []int{http.StatusBadRequest, http.StatusNotFound, http.StatusConflict,
			http.StatusPreconditionFailed, http.StatusServiceUnavailable},
	}
	for _, change := range more {
		change(&o)
	}
	huma.Register(api, o, func(ctx context.Context, in *I) (*O, error) {
		out, err := do(ctx, in)
		if err != nil {
			noteCause(ctx, err)
			return nil, problemFor(err)
		}
		return out, nil
	})
}

type causeKey struct{}

// WithCause returns a context for a caller that sends requests within the same process. If a
// request fails, the original Go error is stored in *cause.
func WithCause(ctx context.Context, cause *error) context.Context {
	return context.WithValue(ctx, causeKey{}, cause)
}

// noteCause hands the error of a request to a caller that has asked for it with WithCause.
func noteCause(ctx context.Context, err error) {
	if cause, ok := ctx.Value(causeKey{}).(*error); ok {
		*cause = err
	}
}

// action registers an operation whose reply is empty.
func action[I any](api huma.API, id, method, path, summary string, do func(ctx context.Context, in *I) error) {
	operation(api, id, method, path, summary, http.StatusNoContent, func(ctx context.Context, in *I) (*empty, error) {
		return &empty{}, do(ctx, in)
	})
}

// StatusOf returns the HTTP status for an error.
func StatusOf(err error) int {
	if errors.Is(err, requests.ErrTooManyWatchers) {
		return http.StatusTooManyRequests
	}
	// Status 403 is only for an administrator who is not allowed an action. Other errors of the
	// kind fault.Denied, such as that for a bucket with object lock, get status 409 below.
	if IsRefusal(err) {
		return http.StatusForbidden
	}
	switch fault.KindOf(err) {
	case fault.Invalid, fault.TooLarge:
		return http.StatusBadRequest
	case fault.NotFound, fault.NoBucket:
		return http.StatusNotFound
	case fault.Exists, fault.NotEmpty, fault.Denied:
		return http.StatusConflict
	case fault.Precondition:
		return http.StatusPreconditionFailed
	case fault.Unavailable, fault.Stale, fault.Busy, fault.Elsewhere:
		return http.StatusServiceUnavailable
	case fault.NoSpace:
		return http.StatusInsufficientStorage
	case fault.MethodNotAllowed:
		return http.StatusMethodNotAllowed
	case fault.NotSupported:
		return http.StatusNotImplemented
	}
	return http.StatusInternalServerError
}

// Text returns the text of an error without the names of packages at its beginning.
func Text(err error) string { return fault.ForUsers(err) }

// Version holds the header If-Match, by which a change names the ETag that it is based on.
type Version struct {
	IfMatch string `header:"If-Match" doc:"ETag of what you read. If it is outdated, nothing changes: status 412."`
}

// epoch returns the epoch in an ETag, or cluster.AnyEpoch when there is none.
func (v *Version) epoch() (cluster.Epoch, error) {
	if v.IfMatch == "" || v.IfMatch == "*" {
		return cluster.AnyEpoch, nil
	}
	n, err := strconv.ParseUint(strings.Trim(v.IfMatch, `"`), 10, 64)
	if err != nil {
		return 0, fault.New(fault.Precondition, "If-Match is %q, which is no ETag of this API", v.IfMatch)
	}
	return cluster.Epoch(n), nil
}

func etag(e cluster.Epoch) string { return `"` + strconv.FormatUint(uint64(e), 10) + `"` }

// empty is a request or a reply without content.
type empty struct{}

// userID parses the id of a user. Leading zeros may be missing.
func userID(text string) (cluster.UserID, error) {
	id, err := cluster.ParseID(text)
	if err != nil || id == 0 {
		return 0, fault.New(fault.Invalid, "%q is not a user id: want 16 hexadecimal digits", text)
	}
	return cluster.UserID(id), nil
}

// isMissing reports whether an error says that a user or bucket does not exist.
func isMissing(err error) bool {
	return errors.Is(err, fault.NotFound) || errors.Is(err, fault.NoBucket)
}
