package replication

import (
	"context"
	"encoding/json"
	"errors"
	"iter"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"ostor/gateway/changes"
	"ostor/gateway/s3"
	"ostor/internal/base/outbound"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/s3client"
)

// Options configure a [Replicator]. All fields are required, except Versions and Configuration.
type Options struct {
	// Local returns a transport that carries out requests in this cluster, on behalf of the account
	// with the id "owner".
	Local func(ctx context.Context, owner cluster.UserID) (http.RoundTripper, error)
	// Secret decrypts the secret of a target.
	Secret func(ctx context.Context, t *Target) (string, error)
	// Entry returns the version of a change, and SetReplica stores the attribute
	// cluster.AttrReplica of that version. Both return fault.NotFound when the version does not
	// exist any more.
	Entry      func(ctx context.Context, c *cluster.Change) (cluster.Entry, error)
	SetReplica func(ctx context.Context, c *cluster.Change, value []byte) error
	// Versions lists the versions of a key, the newest first. Changes with Note.Retry need it.
	Versions func(ctx context.Context, bucket cluster.BucketID, key string) iter.Seq2[*cluster.Entry, error]
	// Configuration returns the configuration of a bucket, or nil if it has none. The Replicator
	// does not modify the result. If this option is nil, the configuration must be in the bucket's
	// record.
	Configuration func(ctx context.Context, b *cluster.Bucket) (*Configuration, error)
	// Wants reports whether a bucket has a notification rule for an event. Tell publishes the
	// events of a change.
	Wants func(b *cluster.Bucket, event, key string) bool
	Tell  func(ctx context.Context, c *cluster.Change, events []changes.Note) error
	// LocalTargets returns whether targets can have private addresses.
	LocalTargets func() bool
	Clock        func() time.Time
	Logger       *slog.Logger
	// Copied is called for each change that a destination has got, with the size of the version and
	// the time since the change.
	Copied func(bytes int64, delay time.Duration)
	// Failed is called for each change that a destination will not get.
	Failed func()
}

// Replicator copies changes to their destinations.
type Replicator struct {
	o         Options
	transport http.RoundTripper

	pausedDestinations expiringSet // destinations that get no requests for a while after a failure
	pausedKeys         expiringSet // keys that are not sent to a destination for a while after a failure
	encrypting         expiringSet // destinations that are known to encrypt; see checkEncryption
	// keepingKeys has pairs of a destination and a kind of unusual key. A pair says that the
	// destination stores such keys unchanged: see checkKey.
	keepingKeys expiringSet

	// localFailure is the last failure of a copy to a bucket of this store. failure is the last
	// failure of any other kind. [Replicator.Trouble] reports them.
	failure, localFailure atomic.Pointer[failure]
}

const (
	dialTimeout = 10 * time.Second
	// idleTimeout is how long an idle connection is kept. It is shorter than the idle timeout of
	// servers, because a request fails if the server closes the connection just as the request
	// begins.
	idleTimeout = 4 * time.Second
)

// New returns a Replicator.
func New(o Options) *Replicator {
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.Proxy = nil // a proxy would bypass the check for private addresses below
	t.DialContext = (&net.Dialer{Timeout: dialTimeout, Control: func(_, address string, _ syscall.RawConn) error {
		if outbound.IsPrivate(address) && !o.LocalTargets() {
			return fault.New(fault.Denied, "replication to the private address %s is not allowed", address)
		}
		return nil
	}}).DialContext
	t.DisableCompression = true
	t.IdleConnTimeout = idleTimeout
	return &Replicator{o: o, transport: t}
}

// Note is the state of a change's replication. It is stored with the change while the change waits
// in its queue.
type Note struct {
	Tags   []s3.Tag       `json:"tags,omitempty"`   // the tags of the new version
	KMS    bool           `json:"kms,omitempty"`    // the version is encrypted with SSE-KMS
	Update string         `json:"update,omitempty"` // the subresource that was changed, such as "tagging"
	Old    bool           `json:"old,omitempty"`    // the version is older than the replication rule
	Done   Copies         `json:"done,omitempty"`   // the destinations that have the change, or cannot get it
	Failed bool           `json:"failed,omitempty"` // a destination has refused the change for good
	Late   []string       `json:"late,omitempty"`   // the ids of the rules whose ReplicationTime was missed
	Events []changes.Note `json:"events,omitempty"` // the events that are not published yet

	// Retry says that the version was FAILED, and is being copied again. Old is set too.
	Retry bool `json:"retry,omitempty"`
	// Hides has the destinations where this version's copy has arrived late, and so may hide a
	// newer version.
	Hides []string `json:"hides,omitempty"`
	// Made has the copies that exist, but may lack tags or locks because the destination has
	// ignored them in the upload.
	Made Copies `json:"made,omitempty"`
	// Doubted is when the attempts began to fail with errors that may be permanent. The retry
	// period counts from this time.
	Doubted time.Time `json:"doubted,omitzero"`
}

// Encode returns the note as it is stored.
func (n *Note) Encode() []byte {
	b, err := json.Marshal(n)
	if err != nil {
		panic(err) // a Note has nothing that cannot be marshalled
	}
	return b
}

// maxNotedTags is the total size of tag keys and values up to which a [Note] keeps all tags of its
// version.
const maxNotedTags = 256

// Shorten drops the tags that no rule of c filters by, if the tags in n are large. Otherwise ten
// tags could make n too large to be stored with its change (cluster.MaxNoteBytes). c is nil if the
// bucket has no rules.
func (n *Note) Shorten(c *Configuration) {
	size := 0
	for _, t := range n.Tags {
		size += len(t.Key) + len(t.Value)
	}
	if size <= maxNotedTags {
		return
	}
	n.Tags = slices.DeleteFunc(n.Tags, func(t s3.Tag) bool {
		return c == nil || !slices.ContainsFunc(c.Rules, func(r Rule) bool {
			_, asked := r.filter()
			return slices.Contains(asked, t)
		})
	})
}

// failure is a copy that has failed.
type failure struct {
	err error
	at  time.Time
}

// Trouble returns the error of the last failed copy. It returns nil if that failure is so old that
// a retry would have failed again by now. A failure of a copy within this store is returned only if
// there is no other.
func (r *Replicator) Trouble() error {
	// r.localFailure has the failures of copies within this store, so it comes second.
	for _, f := range []*failure{r.failure.Load(), r.localFailure.Load()} {
		// A failed change is delivered again after about cluster.TakenFor.
		if f != nil && r.o.Clock().Sub(f.at) < 3*cluster.TakenFor {
			return f.err
		}
	}
	return nil
}

// source returns a client for the named bucket of this cluster. The client acts as the owner of the
// source bucket b.
func (r *Replicator) source(ctx context.Context, b *cluster.Bucket, name string) (*bucket, error) {
	t, err := r.o.Local(ctx, b.Owner)
	if err != nil {
		return nil, err
	}
	return &bucket{&s3client.Client{Send: t.RoundTrip}, name}, nil
}

// target returns a client for the named destination bucket, in this cluster or on another server.
func (r *Replicator) target(ctx context.Context, b *cluster.Bucket, conf *Configuration, name string) (*bucket, error) {
	t, ok := conf.Targets[name]
	// A destination without a stored target is a bucket in this cluster.
	if !ok {
		return r.inside(ctx, b, name, conf.ownerOf(name))
	}
	secret, err := r.o.Secret(ctx, &t)
	if err != nil {
		return nil, err
	}
	return r.outside(&t, secret, name)
}

// inside returns a client for the named destination bucket in this cluster. owner is the id of the
// account that must own that bucket, or "" if it is not known. The requests fail for any other
// owner. Otherwise anybody could create a bucket with the name of a deleted destination, allow
// access to it, and get the objects.
func (r *Replicator) inside(ctx context.Context, b *cluster.Bucket, name, owner string) (*bucket, error) {
	if owner == "" {
		return r.source(ctx, b, name)
	}
	t, err := r.o.Local(ctx, b.Owner)
	if err != nil {
		return nil, err
	}
	send := func(request *http.Request) (*http.Response, error) {
		request.Header.Set("X-Amz-Expected-Bucket-Owner", owner)
		return t.RoundTrip(request)
	}
	return &bucket{&s3client.Client{Send: send}, name}, nil
}

// outside returns a client for a destination on another server.
func (r *Replicator) outside(t *Target, secret, name string) (*bucket, error) {
	u, err := url.Parse(t.Endpoint)
	if err != nil {
		return nil, err
	}
	client := &s3client.Client{
		Endpoint: url.URL{Scheme: u.Scheme, Host: u.Host},
		Send:     r.transport.RoundTrip,
		Keys:     s3client.Static(s3client.Keys{AccessKey: t.AccessKey, SecretKey: secret}),
		Region:   t.Region,
		Clock:    r.o.Clock,
	}
	return &bucket{client, name}, nil
}

// Probe reports whether a bucket on another server has versioning. If the server names another
// region than t.Region, Probe corrects t.Region and tries once more.
func (r *Replicator) Probe(ctx context.Context, t *Target, secret, name string) (versioned bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	var doc struct{ Status string }
	for firstTry := true; ; firstTry = false {
		b, err := r.outside(t, secret, name)
		if err != nil {
			return false, err
		}
		const noKey = ""
		_, err = b.send(ctx, http.MethodGet, noKey, "versioning=", nil, nil, &doc)
		e, refused := errors.AsType[refusal](err)
		wrongRegion := refused && e.Region != "" && e.Region != t.Region
		if !wrongRegion || !firstTry {
			return doc.Status == enabled, err
		}
		t.Region = e.Region
	}
}

// NoBucket reports whether an error of Probe means that there is no such bucket.
func NoBucket(err error) bool { return statusOf(err) == http.StatusNotFound }
