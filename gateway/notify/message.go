package notify

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"time"

	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// Change is a change of an object for which a bucket may have rules.
type Change struct {
	Event     string // the event's name as in messages, such as ObjectCreated:Put
	Key       string
	Version   string // the version id as S3 shows it; "" in a bucket without versions
	Size      int64
	ETag      string // "" for a delete marker
	Time      time.Time
	Sequencer string // a hexadecimal number of fixed length that grows with each change of a key
	Class     string // the new storage class, for a LifecycleTransition

	// These fields describe the request that made the change. All are empty if a lifecycle rule
	// made it.
	RequestID string
	HostID    string
	Principal string // who sent the request; "" if it was anonymous
	Address   string // the client's address

	Replication *Replication // set only for replication events
	Done        []string     // the targets that have the event, each as its [DoneID]
}

// Replication has the details of an event about a copy in another bucket. Its JSON is the same as
// at Amazon S3.
type Replication struct {
	Rule      string `json:"replicationRuleId"`
	Bucket    string `json:"destinationBucket"` // ARN
	Operation string `json:"s3Operation"`       // such as OBJECT_PUT
	// Requested is the time at which the object was written, in the format of eventTime.
	Requested string `json:"requestTime"`
	Reason    string `json:"failureReason,omitempty"`
}

// The message of an event (S3 User Guide, "Event message structure").
type (
	document struct {
		Records []record
	}
	record struct {
		EventVersion string    `json:"eventVersion"`
		EventSource  string    `json:"eventSource"`
		Region       string    `json:"awsRegion"`
		Time         string    `json:"eventTime"`
		Name         string    `json:"eventName"`
		User         principal `json:"userIdentity"`
		Parameters   struct {
			Address string `json:"sourceIPAddress"`
		} `json:"requestParameters"`
		Response struct {
			RequestID string `json:"x-amz-request-id"`
			HostID    string `json:"x-amz-id-2"`
		} `json:"responseElements"`
		S3 struct {
			SchemaVersion string `json:"s3SchemaVersion"`
			Rule          string `json:"configurationId"`
			Bucket        struct {
				Name  string    `json:"name"`
				Owner principal `json:"ownerIdentity"`
				ARN   string    `json:"arn"`
			} `json:"bucket"`
			Object struct {
				Key       string `json:"key"`
				Size      *int64 `json:"size,omitempty"`
				ETag      string `json:"eTag,omitempty"`
				Version   string `json:"versionId,omitempty"`
				Sequencer string `json:"sequencer"`
			} `json:"object"`
		} `json:"s3"`
		Lifecycle   *lifecycle   `json:"lifecycleEventData,omitempty"`
		Replication *Replication `json:"replicationEventData,omitempty"`
	}
	principal struct {
		ID string `json:"principalId"`
	}
	lifecycle struct {
		Transition struct {
			Class string `json:"destinationStorageClass"`
		} `json:"transitionEventData"`
	}
)

// byService is the principal and the address in events that no client's request has caused.
const byService = "s3.amazonaws.com"

// messageOf returns the JSON message that the rule r sends about a change. name is the event's
// name.
func messageOf(b *cluster.Bucket, region string, r *Rule, name string, c *Change) []byte {
	event := record{EventVersion: "2.1", EventSource: "aws:s3", Region: region, Name: name,
		Time: s3.FormatTime(c.Time), Replication: c.Replication}

	// The kind of event decides the version of the message, and whether the object still exists.
	exists := true
	switch group, _, _ := strings.Cut(name, ":"); group {
	case "Replication":
		event.EventVersion = "2.2"
	case "ObjectRemoved":
		exists = false
	case "LifecycleExpiration", "ObjectLifecycle":
		event.EventVersion = "2.3"
		exists = false
	case "LifecycleTransition", "ObjectAcl", "ObjectTagging":
		event.EventVersion = "2.3"
	}

	// Describe the request. A change without a request was made by the service itself.
	event.User.ID = c.Principal
	event.Parameters.Address = c.Address
	if c.RequestID == "" {
		event.User.ID = byService
		event.Parameters.Address = byService
	}
	event.Response.RequestID = c.RequestID
	event.Response.HostID = c.HostID

	// Describe the bucket and the object. As at Amazon, the key is URL-encoded, except for slashes.
	event.S3.SchemaVersion = "1.0"
	event.S3.Rule = r.ID
	event.S3.Bucket.Name = b.Name
	event.S3.Bucket.Owner.ID = b.Owner.String()
	event.S3.Bucket.ARN = "arn:aws:s3:::" + b.Name
	object := &event.S3.Object
	object.Key = strings.ReplaceAll(url.QueryEscape(c.Key), "%2F", "/")
	object.Version = c.Version
	object.Sequencer = c.Sequencer
	if exists {
		object.Size = &c.Size
		object.ETag = c.ETag
	}
	if c.Class != "" {
		event.Lifecycle = &lifecycle{}
		event.Lifecycle.Transition.Class = c.Class
	}

	if r.IsOfMinIO() {
		return encode(inMinIOForm(event, c.Key))
	}
	return encode(document{[]record{event}})
}

// idOf returns the id of the message that a rule sends about a change. Every gateway computes the
// same id. The id differs between targets, because two targets can lead to one stream that drops
// repeated ids.
func idOf(b *cluster.Bucket, r *Rule, name string, c *Change) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %d", []string{r.Target(), r.ID, name, b.Name, c.Key, c.Version,
		c.Sequencer}, c.Time.UnixMilli()))
	return hex.EncodeToString(sum[:16])
}

// testMessage returns the message that a target gets when a bucket begins to use it.
func testMessage(bucket, requestID, hostID string, now time.Time) []byte {
	return encode(struct {
		Service, Event, Time, Bucket string
		RequestID                    string `json:"RequestId"`
		HostID                       string `json:"HostId"`
	}{"Amazon S3", "s3:TestEvent", s3.FormatTime(now), bucket, requestID, hostID})
}

func encode(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err) // messages have only strings and numbers, which always marshal
	}
	return b
}
