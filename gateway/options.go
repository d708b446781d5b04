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
	// SpoolDir is a directory on a local disk for the copies of large uploads, which are sent again
	// when an object server fails. "" = only uploads that fit into SpoolMemory are.
	SpoolDir string
	// SpoolMemory bounds the copies in memory, in bytes. 0 = a quarter of Limits.Memory.
	SpoolMemory int64
	// SpoolUses is told each change of the memory that these copies use, in bytes. So a cache can
	// make room for them. nil = nobody is told.
	SpoolUses func(change int64)

	// HoldFor is how long the request of a client waits for a service that moves or pauses, before
	// it gets 503. It is at most ten minutes. 0 = no request is held.
	HoldFor time.Duration

	TLS *tls.Config // nil = HTTP without TLS. NextProtos must not have HTTP/2

	// Front returns the current domains and proxies. nil = always Domains, Websites and Proxies. It
	// is called for each request.
	Front func() *Front

	// MountLost reports that this host can't read the mount. The gateway then can't find services
	// that move, so it is not ready. nil = never
	MountLost func() bool

	// MinIONames lets clients create buckets with the prefixes and suffixes that Amazon reserves.
	MinIONames bool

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
	// PrivateIssuer is an identity provider that needs a token, a certificate authority or
	// another address. Zero = none
	PrivateIssuer webidentity.Private
	// Events reports changes of objects in buckets with AttrNotification. nil = package notify does
	// it.
	Events changes.Handler

	// Manage describes the management API. nil = there is none. New sets Topology, DeleteBucket,
	// Explain and TryTarget.
	Manage  *admin.Options
	Traffic *traffic.Log // counts the requests of users and buckets; nil = none
	// Requests gets the failed, slow and watched requests. Manage.Requests reads them. nil = none
	Requests *requests.Log
	// AccessLines gets the same records as AccessLog, at a fraction of the cost. nil = none
	AccessLines *accesslog.Writer
	// Unsigned allows signature version 2 for ?ostor-... over TLS and from this host. Its
	// parameters are not signed. nil = never
	Unsigned func() bool
	// SelfService returns what customers may manage themselves. It needs Manage. nil = the defaults
	SelfService func() iam.Settings
	// LocalIssuers allows private addresses for the identity providers of customers. nil = never
	LocalIssuers func() bool
}

// Limits bound the work that clients can give a gateway at once.
type Limits struct {
	// Requests is the number of requests that the gateway works on at the same time. More wait, and
	// get 503 SlowDown when that takes too long: package fair. 0 means 1024. Forms have limits of
	// their own: request_admit_forms.go.
	Requests int
	// Memory is what all requests together may need, in bytes. A user, or the anonymous readers of
	// their buckets, get at most half. More requests get 503 SlowDown. Half as much is for
	// connections without a request. Held requests (Options.HoldFor) may need as much again, and
	// both kinds together one and a half times as much. 0 means 1 GiB.
	Memory int64
}

const (
	defaultRequests = 1024
	defaultMemory   = 1 << 30
)

// Accounts knows the users. Package account implements it.
type Accounts interface {
	// Lookup returns the user and the secret of an access key. It is an s3.Lookup.
	Lookup(ctx context.Context, accessKey string) (s3.Credential, error)
	// Email returns the address of a user, or fault.NotFound.
	Email(ctx context.Context, id cluster.UserID) (string, error)
	// Limits returns the limits of a user, and the default limits of their buckets.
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
