package content

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"ostor/gateway/internal/downloads"
	"ostor/gateway/internal/md5lanes"
	"ostor/gateway/internal/spool"
	"ostor/gateway/s3"
	"ostor/gateway/sse"
	"ostor/internal/base/hold"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Time limits for the steps of a write.
const (
	// GuardTimeout is how long a guard protects new bytes. It is enough for 5 GiB at 60 KiB a
	// second. A slower client must start over.
	GuardTimeout = 24 * time.Hour

	// CommitTimeout is the time for committing durable bytes to a name server. The commit gets this
	// time even if the client has left.
	CommitTimeout = 60 * time.Second
)

// Options configure a [Store].
type Options struct {
	Topology cluster.Topology // required
	Clock    func() time.Time // required
	Logger   *slog.Logger     // required

	// EmbedBytes is the size up to which name servers keep the bytes of new objects. 0 stands for
	// cluster.MaxEmbeddedBytes, which is also the maximum. If it is negative, no object is
	// embedded.
	EmbedBytes int64

	// HashBytes bounds the buffered bytes of large bodies that wait to be hashed with MD5. If it is
	// 0, no bytes are buffered.
	HashBytes int64

	// Spool keeps copies of streamed bodies, so that they can be sent again. It is required if
	// requests can be held.
	Spool *spool.Spool

	// Downloads protects the bytes that are being read from garbage collection. If it is nil, only
	// the garbage delay protects them.
	Downloads *downloads.Table
}

// Store stores and reads the content of one cluster. It is safe for concurrent use.
type Store struct {
	topology   cluster.Topology
	clock      func() time.Time
	log        *slog.Logger
	embedBytes int64
	placer     *placer
	earlyReads atomic.Int32 // the number of reads of parts that were started ahead of time
	md5        *md5lanes.Group
	spool      *spool.Spool
	downloads  *downloads.Table
	cleanup    cleanup

	// guardResults holds free channels of type chan error. Stores do not share them, because
	// they may live in different bubbles of testing/synctest.
	guardResults sync.Pool
}

// New returns a Store.
func New(o Options) *Store {
	embed := min(cmp.Or(o.EmbedBytes, cluster.MaxEmbeddedBytes), cluster.MaxEmbeddedBytes)
	return &Store{
		topology:   o.Topology,
		clock:      o.Clock,
		log:        o.Logger,
		embedBytes: embed,
		placer:     newPlacer(o.Topology, o.Clock),
		md5:        md5lanes.NewGroup(o.HashBytes),
		spool:      o.Spool,
		downloads:  o.Downloads,
	}
}

// Target says which object or part some bytes are for, and how they are stored.
type Target struct {
	Names  cluster.Keys // the name server that has the object's key
	Bucket cluster.BucketID
	Key    string
	Part   int32 // the part number, or 0 for a whole object
	Joined bool  // the bytes of a part must be in one object, not in pieces
	Class  uint8 // storage class
	ETag   ETagRule
	Cipher *sse.Key // the encryption key, or nil if the bytes are not encrypted
}

// storedSize returns how many bytes are stored for content of the given size. Encryption adds some.
func (to Target) storedSize(size int64) int64 {
	if to.Cipher == nil {
		return size
	}
	return cluster.StoredBytes(size)
}

// format returns the parameters for encrypting content of the given size.
func (to Target) format(size int64) sse.Content {
	return sse.Content{Key: *to.Cipher, Part: to.Part, Size: size}
}

// encrypt returns a reader of the stored form of body, which has size bytes.
func (to Target) encrypt(size int64, body io.Reader) io.Reader {
	if to.Cipher == nil {
		return body
	}
	return to.format(size).Encrypt(body)
}

// ETagRule says how new content gets its ETag.
type ETagRule uint8

// The rules for ETags.
const (
	ETagMD5    ETagRule = iota // the MD5 of the content
	ETagCheap                  // random, unless the MD5 must be computed anyway
	ETagSecret                 // always random, because the MD5 would reveal something about the content
)

// Prepare tells body not to compute an MD5, if the rule allows a random ETag. Call it before the
// first read.
func (r ETagRule) Prepare(body *s3.Body) {
	if r != ETagMD5 {
		body.RandomETag()
	}
}

// Of returns the ETag of a body that was prepared and read.
func (r ETagRule) Of(body *s3.Body) string {
	if r == ETagSecret {
		return s3.RandomETag() // also when the client sent a Content-MD5
	}
	return body.ETag()
}

// hashApartBytes is the smallest body that package md5lanes hashes. For smaller bodies, copying the
// bytes to it costs more than it saves.
const hashApartBytes = 256 << 10

// HashApart lets other goroutines compute the MD5 of a body of about size bytes, if that is faster.
// Call HashApart before the first read of the body, and call end after the last read.
func (s *Store) HashApart(body *s3.Body, size int64) (end func()) {
	if size < hashApartBytes {
		return func() {}
	}
	h := s.md5.New()
	body.UseMD5(h)
	return h.Close
}

// DefaultChecksum is stored with objects and parts when the client names no algorithm, as in S3.
const DefaultChecksum = s3.ChecksumCRC64NVME

// ChecksumOf returns a checksum as it is stored with an entry or part.
func ChecksumOf(c s3.Checksum) cluster.Checksum {
	if c.Value == nil {
		return cluster.Checksum{}
	}
	return cluster.Checksum{Algorithm: cluster.ChecksumAlgorithm(c.Algorithm), Composite: c.Composite, Value: c.Value}
}

// Stored is content that no name refers to yet. It has one of three forms: a durable object under a
// guard, several durable pieces or parts with a guard each, or bytes in memory that the name server
// will keep beside the name. The zero value is empty content.
type Stored struct {
	link   cluster.Link
	pieces []cluster.Piece // set for a part that consists of several objects
	parts  []cluster.Part  // set for a multipart object
	embed  []byte          // set for an embedded object; not encrypted yet
}

// Scattered reports whether the content consists of several objects on object servers: the pieces
// of one part, or the parts of a multipart object. A name server may refuse too many pieces with
// fault.NotSupported.
func (k *Stored) Scattered() bool { return k.pieces != nil || k.parts != nil }

// Put stores b durably, unless it is so small that the name server keeps it. b must not change
// until Create or PutPart has returned. Put tries another object server when one is unavailable.
func (s *Store) Put(ctx context.Context, to Target, b []byte) (Stored, error) {
	switch size := int64(len(b)); {
	case size == 0:
		return Stored{}, nil
	case s.embeds(to, size):
		return Stored{embed: b}, nil
	}
	canResend := func() bool { return true }
	link, err := s.retryOnOtherServer(ctx, canResend, func() (cluster.Link, error) {
		return s.storeStream(ctx, to, int64(len(b)), bytes.NewReader(b))
	})
	return Stored{link: link}, err
}

// Stream stores size bytes of body durably. size must be at least 1. The object server creates no
// object unless body ends with io.EOF, so body can refuse its own content at the end. Stream tries
// another object server if it has a copy of body, or as long as unread reports that nothing of body
// was read.
func (s *Store) Stream(ctx context.Context, to Target, size int64, body io.Reader, unread func() bool) (Stored, error) {
	link, err := s.storeOnce(ctx, to, size, body, unread)
	return Stored{link: link}, err
}

// Create commits the stored content in kept as the object that r.Entry describes. When it fails, it
// drops the guards of the content.
func (s *Store) Create(
	ctx context.Context, to Target, r cluster.CreateEntryRequest, kept Stored,
) (e cluster.Entry, err error) {
	if kept.embed != nil && to.Cipher != nil {
		kept.embed = to.format(r.Entry.Size).Seal(kept.embed)
	}
	r.Entry.Content = kept.link
	err = s.commitGuarded(ctx, to, kept, func(ctx context.Context, kept Stored) (err error) {
		switch {
		case kept.embed != nil:
			e, err = to.Names.CreateEmbedded(ctx, r, kept.embed)
		case kept.parts != nil:
			e, err = to.Names.CreateFromParts(ctx, r, kept.parts)
		default:
			// r has an outdated link if the content was stored again after its guard was lost.
			if r.Entry.Content != kept.link {
				r.Entry.MoveTo(kept.link)
			}
			e, err = to.Names.CreateEntry(ctx, r)
		}
		return err
	})
	if err != nil {
		return cluster.Entry{}, err
	}
	return e, nil
}

// Discard frees stored content that will not be committed.
func (s *Store) Discard(ctx context.Context, to Target, kept Stored) {
	s.dropGuard(ctx, to, kept.links()...)
}

// PutPart commits the stored content in kept as the part p of a multipart upload. When it fails, it
// drops the guards of the content.
func (s *Store) PutPart(ctx context.Context, to Target, id cluster.UploadID, p cluster.Part, kept Stored) error {
	return s.commitGuarded(ctx, to, kept, func(ctx context.Context, kept Stored) error {
		p.Content = kept.link
		p.Pieces = kept.pieces
		return to.Names.PutPart(ctx, to.Bucket, to.Key, id, p)
	})
}

// Committing returns the context for the point of no return of a change. It lasts for
// [CommitTimeout] even if the client leaves, so that the outcome does not stay open. If the request
// can be held, it also lasts as long as the client waits.
func Committing(ctx context.Context) (context.Context, context.CancelFunc) {
	request := hold.Of(ctx)
	if request == nil {
		// HoldOnlyCommits stores the request under a context key of its own. Such a request can be
		// held from here on.
		request, _ = ctx.Value(commitsKey{}).(hold.Request)
		if request == nil {
			return context.WithTimeout(context.WithoutCancel(ctx), CommitTimeout)
		}
		ctx = hold.With(ctx, request)
	}

	// After CommitTimeout, cancel the commit as soon as the client is gone.
	commit, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	timer := time.AfterFunc(CommitTimeout, func() {
		select {
		case <-request.Gone():
		// Also wait for ctx, because request.Gone does not notice that the client has left while
		// the request waits for a server in this process.
		case <-ctx.Done():
		case <-commit.Done():
		}
		cancel(context.DeadlineExceeded)
	})
	return commit, func() {
		timer.Stop()
		cancel(nil)
	}
}

// commitsKey is the context key of the request that HoldOnlyCommits stores.
type commitsKey struct{}

// HoldOnlyCommits returns a context in which the request r can be held only during its commit (see
// [Committing]). Such a request never sends its body again, so it needs no copy of it.
func HoldOnlyCommits(ctx context.Context, r hold.Request) context.Context {
	return context.WithValue(hold.Without(ctx), commitsKey{}, r)
}

// embeds reports whether the name server keeps content of this size. It never keeps parts, or
// objects of a storage class that has object servers of its own.
func (s *Store) embeds(to Target, size int64) bool {
	if to.Part != 0 || to.Class != cluster.StandardClass {
		return false
	}
	return size > 0 && to.storedSize(size) <= s.embedBytes
}

// storeStream stores size bytes of body under a guard, and returns their link when they are
// durable. size must be at least 1. It sends the guard and the bytes at the same time.
//
// After an error the guard is dropped, and garbage collection frees the stored bytes. body is not
// read after the return.
func (s *Store) storeStream(ctx context.Context, to Target, size int64, body io.Reader) (cluster.Link, error) {
	body = to.encrypt(size, body)
	size = to.storedSize(size)
	return s.place(ctx, to, size, func(ctx context.Context, os cluster.ObjectServer, id cluster.ObjectID) error {
		_, err := os.CreateObject(ctx, id, size, body)
		return err
	})
}

// createFunc creates the object with the given id on an object server.
type createFunc func(ctx context.Context, os cluster.ObjectServer, id cluster.ObjectID) error

// place chooses an object server for an object of size stored bytes, and calls storeOn with that
// server.
func (s *Store) place(ctx context.Context, to Target, size int64, store createFunc) (cluster.Link, error) {
	server, err := s.placer.begin(to.Class, size)
	defer s.placer.end(size)
	if err != nil {
		return cluster.Link{}, fmt.Errorf("gateway: place object: %w", err)
	}
	return s.storeOn(ctx, to, server, store)
}

// storeOn chooses a new object id, and calls store to create that object on the server. At the same
// time it asks the name server for the object's guard. After an error it drops the guard, so that
// garbage collection frees the bytes.
func (s *Store) storeOn(ctx context.Context, to Target, server cluster.ServiceID,
	store createFunc) (cluster.Link, error) {
	os, err := s.topology.ObjectServer(server)
	if err != nil {
		return cluster.Link{}, fmt.Errorf("gateway: object server %s: %w", server, err)
	}
	link := cluster.Link{Server: server, Object: cluster.NewObjectID()}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	guarded := s.guardResult()
	go func() {
		err := to.Names.Guard(ctx, cluster.Guard{Bucket: to.Bucket, Key: to.Key, Content: link, Timeout: GuardTimeout})
		if err == nil && time.Since(link.Object.Made()) > GuardTimeout {
			// The guard arrived so late that the object may already have been deleted as an orphan.
			err = fault.New(fault.GuardGone, "the guard of object %s came too late", link.Object)
		}
		if err != nil {
			cancel() // without a guard the bytes cannot be committed, so stop sending them
		}
		guarded <- err
	}()
	err = store(ctx, os, link.Object)

	// Wait for the guard. If the object server has failed first, the guard has nothing to protect.
	// In that case, cancel the Guard call after a short time, because it might otherwise be held
	// for long.
	failedFirst := err != nil && ctx.Err() == nil
	if failedFirst && canHold(ctx) {
		timer := time.AfterFunc(cleanupWait, cancel)
		defer timer.Stop()
	}
	guardErr := <-guarded
	s.guardResults.Put(guarded)
	switch {
	case guardErr != nil:
		s.discard(ctx, to, link)
		// Report the guard's error, unless it may only be the result of the cancellation above.
		if !failedFirst || !canHold(ctx) {
			return cluster.Link{}, guardError{guardErr}
		}
	case err != nil:
		s.dropGuard(ctx, to, link)
	default:
		return link, nil
	}
	return cluster.Link{}, fmt.Errorf("gateway: store object %s on %s: %w", link.Object, server, err)
}

// guardResult returns an empty channel with a buffer of one, for the result of a Guard call. It
// reuses a channel from the pool if there is one.
func (s *Store) guardResult() chan error {
	if c, ok := s.guardResults.Get().(chan error); ok {
		return c
	}
	return make(chan error, 1)
}

// Buffers for small bodies. They are read and verified as a whole before they are stored.
const (
	SmallBytes = 128 << 10 // bodies larger than SmallBytes are streamed
	tinyBytes  = 16 << 10

	// pageBytes is the smallest buffer. Its size matters because thousands of held requests may
	// each keep one.
	pageBytes = 4 << 10
)

var (
	pageBodies  = sync.Pool{New: func() any { return new([pageBytes]byte) }}
	tinyBodies  = sync.Pool{New: func() any { return new([tinyBytes]byte) }}
	smallBodies = sync.Pool{New: func() any { return new([SmallBytes]byte) }}
)

// BufferBytes returns how much memory the [Buffer] for a body of this size occupies.
func BufferBytes(size int64) int64 {
	switch {
	case size <= pageBytes:
		return pageBytes
	case size <= tinyBytes:
		return tinyBytes
	}
	return SmallBytes
}

// Buffer returns a pooled buffer with length size, at most SmallBytes, and the function
// that returns it to the pool.
func Buffer(size int64) (b []byte, release func()) {
	if size <= pageBytes {
		t := pageBodies.Get().(*[pageBytes]byte)
		return t[:size], func() { pageBodies.Put(t) }
	}
	if size <= tinyBytes {
		t := tinyBodies.Get().(*[tinyBytes]byte)
		return t[:size], func() { tinyBodies.Put(t) }
	}
	t := smallBodies.Get().(*[SmallBytes]byte)
	return t[:size], func() { smallBodies.Put(t) }
}
