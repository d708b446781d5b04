package migrate

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"ostor/internal/fault"
)

// change names a key that has changed at the source, according to an event.
type change struct {
	bucket, key string

	// version is set if only the tags or locks of this version have changed.
	version string
}

// errNoEvents says that a store does not report its changes.
var errNoEvents = fault.New(fault.NotSupported, "it does not report its changes, as MinIO does")

const (
	pingSeconds = "1"              // a source without changes sends an empty event this often
	maxSilence  = 30 * time.Second // a connection that is silent for longer counts as broken
	maxEvent    = 1 << 20          // in bytes; large, because MinIO's events have the object's metadata

	// A MinIO built from sources after October 2025 never flushes its reply. It sends the events,
	// and even the header, only when its buffer of some KiB is full, which takes minutes with pings
	// alone. A header that takes longer than lateAnswer shows such a server, and its events can be
	// maxDelay late.
	lateAnswer = 10 * time.Second
	maxDelay   = 5 * time.Minute
)

// event is MinIO's report of one change. The field names follow S3's event notifications.
type event struct {
	EventName string
	S3        struct {
		Bucket struct{ Name string }
		Object struct {
			Key       string
			VersionID string `json:"versionId"`
		}
	}
}

// listen subscribes to the changes in a bucket, or in all buckets if bucket is "". It calls the
// function "each" for every change, until the connection ends. Before that it calls the function
// "begun", and the store reports all changes from then on. The argument of "begun" says that events
// can take up to maxDelay to arrive. MinIO sends the events as lines of JSON (ListenNotification).
// Other stores answer with a listing, and listen then returns errNoEvents.
//
// MinIO drops events that it cannot send at once, and events of its other servers while they cannot
// reach this one. Nothing in the stream shows that.
func (s *Store) listen(ctx context.Context, bucket string, begun func(late bool), each func(*event)) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	asked := time.Now()
	reply, err := s.do(ctx, request{method: http.MethodGet, bucket: bucket, query: url.Values{
		"events": {"s3:ObjectCreated:*", "s3:ObjectRemoved:*"}, "ping": {pingSeconds}}})
	if isFinal(err) {
		return fmt.Errorf("%w: %w", errNoEvents, err)
	}
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	// An ostor marks its stream as partial, because it does not report all changes of old versions.
	// Such a stream is not enough to follow the store.
	if !strings.HasPrefix(reply.Header.Get("Content-Type"), "text/event-stream") ||
		reply.Header.Get("X-Ostor-Events") == "partial" {
		return errNoEvents
	}

	// A server that buffers its reply (see lateAnswer) may be silent for much longer.
	timeout := maxSilence
	late := time.Since(asked) > lateAnswer
	if late {
		timeout = 2 * maxDelay
	}
	begun(late)
	silence := time.AfterFunc(timeout, func() {
		stop(fault.New(fault.Unavailable, "%s has sent nothing for %s", s, timeout))
	})
	defer silence.Stop()
	lines := bufio.NewScanner(reply.Body)
	lines.Buffer(nil, maxEvent)
	for lines.Scan() {
		silence.Reset(timeout)
		var doc struct{ Records []event }
		if err := json.Unmarshal(lines.Bytes(), &doc); err != nil {
			return fault.Wrap(fault.Corrupt, err, "read the events of %s", s)
		}
		for i := range doc.Records {
			each(&doc.Records[i])
		}
	}

	// The stream has no regular end, so even a clean close is an error.
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	if err := lines.Err(); err != nil {
		return err
	}
	return io.ErrUnexpectedEOF
}

// change returns the key or version that must be copied because of the event.
func (e *event) change() change {
	c := change{bucket: e.S3.Bucket.Name, key: e.S3.Object.Key}
	_, what, _ := strings.Cut(e.EventName, "ObjectCreated:")
	if slices.Contains([]string{"PutTagging", "DeleteTagging", "PutRetention", "PutLegalHold"}, what) {
		c.version = e.S3.Object.VersionID
		if c.version == "" {
			c.version = nullID
		}
	}
	return c
}
