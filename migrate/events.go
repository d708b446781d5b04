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

// change is a key that the source has reported.
type change struct {
	bucket, key string
	version     string // only the tags or locks of this version have changed; "" otherwise
}

// errNoEvents says that a store does not report its changes.
var errNoEvents = fault.New(fault.NotSupported, "it does not report its changes, as MinIO does")

const (
	pingSeconds = "1"              // a source without changes sends an empty report this often
	maxSilence  = 30 * time.Second // then the connection is broken
	maxEvent    = 1 << 20          // MinIO puts the metadata of the object into its events

	// MinIO built from sources after October 2025 never flushes its reply. So it sends the reports,
	// and even the header, only when some KiB have come together. With the empty ones this takes
	// minutes.
	lateAnswer = 10 * time.Second
	maxDelay   = 5 * time.Minute
)

// event is what MinIO says of a change. The field names follow S3's event notifications.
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

// listen calls each for the changes in a bucket, or in all with "", until the connection ends. It
// calls begun first: the store reports all changes after that. late says that the reports take up
// to maxDelay. MinIO sends them as lines of JSON (ListenNotification). Other stores answer with a
// listing, and listen returns errNoEvents.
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
	// An ostor does not report all changes of old versions.
	if !strings.HasPrefix(reply.Header.Get("Content-Type"), "text/event-stream") ||
		reply.Header.Get("X-Ostor-Events") == "partial" {
		return errNoEvents
	}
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
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	if err := lines.Err(); err != nil {
		return err
	}
	return io.ErrUnexpectedEOF
}

// change returns what there is to copy.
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
