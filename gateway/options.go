package gateway

import (
	"context"
	"crypto/tls"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/gateway/account"
	"ostor/gateway/admin"
	"ostor/gateway/changes"
	"ostor/gateway/kms"
	"ostor/gateway/proxies"
	"ostor/gateway/s3"
	"ostor/gateway/traffic"
	"ostor/gateway/webidentity"
	"ostor/internal/cluster"
	"ostor/internal/iam"
	"ostor/internal/observe/accesslog"
	"ostor/internal/observe/requests"
	"ostor/internal/observe/trace"
)

// Options configure a [Gateway].
type Options struct {
	Topology  cluster.Topology      // required
	Accounts  Accounts              // required
	Domains   []string              // names under which buckets are virtual hosts (bucket.domain)
	Websites  []string              // domains under which buckets are served as websites
	Proxies   proxies.Trusted       // proxies that are trusted to report the client's address
	Region    string                // the region of all signatures and buckets; "" = any is accepted
	Clock     func() time.Time      // nil = time.Now
	Limits    Limits                // zero values mean the defaults
	Logger    *slog.Logger          // nil = none
	AccessLog *slog.Logger          // gets one record for each request, at level Info; nil = none
	Metrics   prometheus.Registerer // nil = not exported
	Tracer    *trace.Tracer         // traces requests; nil = none
	ServiceID cluster.ServiceID     // the id of this gateway, and the first half of its request ids
	// EmbedBytes is the size up to which name servers store the bytes of a new object with its
	// name. 0 means cluster.MaxEmbeddedBytes, which is also the maximum. With a negative value, no
	// object is embedded.
	EmbedBytes int64
	// SpoolDir is a directory on a local disk for copies of large uploads. The gateway sends such a
	// copy again when an object server fails. If SpoolDir is "", only uploads that fit into
	// SpoolMemory have a copy.
	SpoolDir string
	// SpoolMemory bounds the memory for spooled copies of uploads (see SpoolDir), in bytes. 0 means
	// a quarter of Limits.Memory.
	SpoolMemory int64
	// SpoolUses is called whenever the memory for spooled uploads grows or shrinks, with the
	// difference in bytes, so that a cache can make room for them. It may be nil.
	SpoolUses func(change int64)

	// HoldFor is how long the request of a client waits for a service that moves or pauses, before
	// it gets 503. It is at most ten minutes. With 0, no request waits.
	HoldFor time.Duration

	TLS *tls.Config // nil means HTTP without TLS; NextProtos must not offer HTTP/2

	// Front returns the current domains and proxies. It is called for each request. If it is nil,
	// Domains, Websites and Proxies always apply.
	Front func() *Front

	// MountLost reports that this host can't read the mount. The gateway then can't find services
	// that move, so it is not ready. If MountLost is nil, the mount never counts as lost.
	MountLost func() bool

	// MinIONames lets clients create buckets whose names have the prefixes and suffixes that Amazon
	// reserves, as MinIO does.
	MinIONames bool

	// DefaultCORS and SigV2 are called whenever a request depends on them. nil means always true.
	DefaultCORS func() bool // buckets without a CORS configuration allow web pages of all origins
	SigV2       func() bool // signature version 2 is accepted, in headers, queries and forms
	// BlockPublic switches on the public access block of all buckets. nil means false.
	BlockPublic func() bool
	// AnyClass stores an object as STANDARD if it asks for a storage class that the volume does not
	// have. nil means false: such objects are refused.
	AnyClass func() bool
	// LifecycleDay is how long a day of the lifecycle rules lasts. nil means 24 hours.
	LifecycleDay func() time.Duration

	// LogEvery is the time between two deliveries of the access logs of buckets. nil means five
	// minutes.
	LogEvery func() time.Duration
	// EncryptAll encrypts new objects with SSE-S3 when neither the request nor the bucket says
	// something else. nil means false.
	EncryptAll func() bool
	// LocalTargets allows replication to private addresses. nil means false.
	LocalTargets func() bool
	KMS          kms.Service // has the keys of SSE-KMS; nil = there is no SSE-KMS
	// PrivateIssuer describes an identity provider that the gateway can reach only with a token,
	// with its own certificate authority, or at an address other than its public one. The zero
	// value means that there is none.
	PrivateIssuer webidentity.Private
	// Events gets the changes of objects in buckets that have a notification configuration. If it
	// is nil, package notify sends them to their targets.
	Events changes.Handler

	// Manage configures the management API. If it is nil, there is no such API. New sets the fields
	// that need the gateway, such as Topology, DeleteBucket, Explain and TryTarget.
	Manage  *admin.Options
	Traffic *traffic.Log // counts the requests of users and buckets; nil = none
	// Requests records the failed, slow and watched requests for ostor trace. Manage.Requests reads
	// them. It may be nil.
	Requests *requests.Log
	// AccessLines gets the same records as AccessLog, at a fraction of the cost. It may be nil.
	AccessLines *accesslog.Writer
	// Unsigned allows signature version 2 for the older management API (?ostor-...), over TLS or
	// from this host. Signature version 2 does not cover the parameters of that API. nil means
	// false.
	Unsigned func() bool
	// SelfService returns what customers may manage themselves. It needs Manage. nil means the
	// defaults.
	SelfService func() iam.Settings
	// LocalIssuers allows private addresses for the identity providers of customers. nil means
	// false.
	LocalIssuers func() bool
}

// Limits bound the work that clients can give a gateway at once.
type Limits struct {
	// Requests is the number of requests that the gateway works on at the same time. Further
	// requests wait, and get 503 SlowDown when that takes too long (see package fair). 0
	// means 1024. Forms have limits of their own: see request_admit_forms.go.
	Requests int
	// Memory is what all running requests together may use, in bytes. 0 means 1 GiB. One user gets
	// at most half of it, and so do the anonymous readers of one user's buckets. Further requests
	// get 503 SlowDown.
	//
	// Connections without a request may use half of Memory in addition. Held requests
	// (Options.HoldFor) may use as much as Memory again, but running and held requests together
	// only one and a half times Memory.
	Memory int64
}

const (
	defaultRequests = 1024
	defaultMemory   = 1 << 30
)

// Accounts gives the gateway access to users and their keys. Package account implements it.
type Accounts interface {
	// Lookup returns the user and the secret of an access key. It is an s3.Lookup.
	Lookup(ctx context.Context, accessKey string) (s3.Credential, error)
	// Email returns the e-mail address of a user, or fault.NotFound.
	Email(ctx context.Context, id cluster.UserID) (string, error)
	// Limits returns the limits of a user, and the default limits of their buckets.
	Limits(ctx context.Context, id cluster.UserID) (account.Effective, error)
	// Used records that an access key was used.
	Used(accessKey string)
	// Session returns the credential of a temporary key, which comes with a token.
	Session(ctx context.Context, accessKey, token string) (s3.Credential, error)
	// Identity returns the credential of a user, without a secret.
	Identity(ctx context.Context, id cluster.UserID) (s3.Credential, error)
	// CreateSession makes a temporary key.
	CreateSession(ctx context.Context, n account.NewSession) (account.Temporary, error)
	// Describe returns a user, or fault.NotFound.
	Describe(ctx context.Context, id cluster.UserID) (account.User, error)
	// ObjectKey returns the newest key for encrypting the encryption keys of objects, and its id.
	ObjectKey() (account.ObjectKeyID, []byte)
	// ObjectKeyOf returns the key that has the given id, which ObjectKey has returned earlier.
	ObjectKeyOf(ctx context.Context, id account.ObjectKeyID) ([]byte, error)
	// Targets returns all targets for events.
	Targets(ctx context.Context) ([]account.Target, error)
}
