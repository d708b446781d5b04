package watch

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// Event is the name of an event, as MinIO spells it.
type Event string

// These events have constants because the code refers to them one by one. The others appear only in
// the table ofKind.
const (
	BucketCreated Event = "s3:BucketCreated:*"
	BucketRemoved Event = "s3:BucketRemoved:*"
	put           Event = "s3:ObjectCreated:Put"
	completed     Event = "s3:ObjectCreated:CompleteMultipartUpload"
)

var ofKind = map[cluster.FeedKind]Event{
	cluster.FeedCreated:   put,
	cluster.FeedRemoved:   "s3:ObjectRemoved:Delete",
	cluster.FeedHidden:    "s3:ObjectRemoved:DeleteMarkerCreated",
	cluster.FeedTagged:    "s3:ObjectCreated:PutTagging",
	cluster.FeedUntagged:  "s3:ObjectCreated:DeleteTagging",
	cluster.FeedRetention: "s3:ObjectCreated:PutRetention",
	cluster.FeedLegalHold: "s3:ObjectCreated:PutLegalHold",
}

// EventOf returns the event for a change. A copy or a POST form counts as a PUT, because name
// servers cannot tell them apart.
func EventOf(c *cluster.FeedChange) Event {
	// Only the ETag of a multipart object has a dash.
	if c.Kind == cluster.FeedCreated && strings.Contains(c.ETag, "-") {
		return completed
	}
	return ofKind[c.Kind]
}

// Filter is a set of events.
type Filter map[Event]bool

// ParseFilter parses a list of event names, separated by commas. It refuses events that ostor never
// sends, so that nobody waits for them. It tolerates the events for reads if the list has other
// events too, because "mc watch" asks for reads by default.
func ParseFilter(list string) (Filter, error) {
	if list == "" {
		return nil, s3.BadArgument("events", list, "Name an event, such as s3:ObjectCreated:*.")
	}
	f := Filter{}
	unknown := slices.DeleteFunc(strings.Split(list, ","), f.add) // adds the known names to f
	for _, name := range unknown {
		isRead := strings.HasPrefix(name, "s3:ObjectAccessed:")
		comesAsPut := name == "s3:ObjectCreated:Copy" || name == "s3:ObjectCreated:Post"
		switch {
		case isRead && len(f) > 0: // tolerated, although it is never sent
		case comesAsPut && f[put]: // the watcher gets this event as a PUT
		default:
			// Do not answer NotImplemented, because mc would then say that it cannot watch at all.
			return nil, s3.BadArgument("events", name, "The event "+strconv.Quote(name)+" is not supported by "+
				"ostor. Watch s3:ObjectCreated:* or s3:ObjectRemoved:*.")
		}
	}
	return f, nil
}

// add adds the events that a name stands for to the filter, and reports whether there are any. A
// name that ends with ":*" stands for a group of events.
func (f Filter) add(name string) (found bool) {
	all := []Event{BucketCreated, BucketRemoved, completed}
	for _, e := range ofKind {
		all = append(all, e)
	}
	group, isGroup := strings.CutSuffix(name, ":*")
	for _, e := range all {
		inGroup := isGroup && strings.HasPrefix(string(e), group+":")
		if string(e) == name || inGroup {
			f[e] = true
			found = true
		}
	}
	return found
}

// Line is one line of the reply. A line without records only keeps the connection alive.
type Line struct {
	Records []Record
	Error   string `json:",omitempty"` // set only in the last line, to say why the reply ends
}

// Record describes an event.
type Record struct {
	Version string `json:"eventVersion"`
	Source  string `json:"eventSource"`
	Region  string `json:"awsRegion"`
	Time    string `json:"eventTime"`
	Name    Event  `json:"eventName"`
	S3      struct {
		Version string `json:"s3SchemaVersion"`
		Bucket  struct {
			Name string `json:"name"`
			ARN  string `json:"arn"`
		} `json:"bucket"`
		Object Object `json:"object"`
	} `json:"s3"`
}

// Object is the object of an event. Its key is not URL-encoded, unlike the key in an event
// notification.
type Object struct {
	Key         string            `json:"key"`
	Size        int64             `json:"size,omitempty"`
	ETag        string            `json:"eTag,omitempty"`
	ContentType string            `json:"contentType,omitempty"`
	Metadata    map[string]string `json:"userMetadata,omitempty"`
	Version     string            `json:"versionId,omitempty"`
	Sequencer   string            `json:"sequencer,omitempty"`
}

// NewLine returns the line of one event.
func NewLine(e Event, at time.Time, region, bucket string, o *Object) Line {
	r := Record{Version: "2.0", Source: "minio:s3", Region: region, Time: s3.FormatTime(at), Name: e}
	r.S3.Version = "1.0"
	r.S3.Object = *o
	r.S3.Bucket.Name = bucket
	r.S3.Bucket.ARN = "arn:aws:s3:::" + bucket
	return Line{Records: []Record{r}}
}
