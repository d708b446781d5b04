package changes

import (
	"encoding/json"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Names of events, as S3 has them in notifications.
const (
	ObjectPut       = "ObjectCreated:Put"
	ObjectPost      = "ObjectCreated:Post"
	ObjectCopy      = "ObjectCreated:Copy"
	ObjectCompleted = "ObjectCreated:CompleteMultipartUpload"
	ObjectDeleted   = "ObjectRemoved:Delete"
	ObjectHidden    = "ObjectRemoved:DeleteMarkerCreated"
	TagsPut         = "ObjectTagging:Put"
	TagsDeleted     = "ObjectTagging:Delete"
	ACLPut          = "ObjectAcl:Put"

	// Events of lifecycle rules.
	Expired       = "LifecycleExpiration:Delete"
	ExpiredHidden = "LifecycleExpiration:DeleteMarkerCreated"
	Transitioned  = "LifecycleTransition"
	// UploadExpired is an event of other S3 servers. Amazon has none for aborted uploads.
	UploadExpired = "ObjectLifecycle:Expiration:AbortMultipartUpload"

	// Events of replication. The name in Replicated comes from other S3 servers.
	Replicated        = "Replication:OperationCompletedReplication"
	ReplicationFailed = "Replication:OperationFailedReplication"
	ReplicationLate   = "Replication:OperationMissedThreshold"
	ReplicatedLate    = "Replication:OperationReplicatedAfterThreshold"
)

// Copy has the details of a replication event.
type Copy struct {
	Rule   string `json:"rule"`
	Bucket string `json:"bucket"`           // ARN of the destination
	Reason string `json:"reason,omitempty"` // why the destination has refused the copy
}

// Note is what a gateway stores at the name server with the change of an object: the request that
// made the change, and the targets that have got it already.
type Note struct {
	Event string `json:"event,omitempty"`
	// RequestID and the other fields about the request are empty if a lifecycle rule made the
	// change.
	RequestID string   `json:"request,omitempty"`
	HostID    string   `json:"host,omitempty"`      // the reply's header x-amz-id-2
	SourceIP  string   `json:"ip,omitempty"`        // the address of the client
	Principal string   `json:"principal,omitempty"` // id of the user; "" = anonymous
	Done      []string `json:"done,omitempty"`      // the targets that have got the change already
	// Imported is the id that an imported version has in the other store.
	Imported string `json:"imported,omitempty"`
	Copy     *Copy  `json:"copy,omitempty"` // only in an event of replication
}

// Encode returns the note as it is stored. It has at most cluster.MaxNoteBytes, even if Done lists
// a hundred targets.
func (n *Note) Encode() []byte {
	b, err := json.Marshal(n)
	if err != nil {
		panic(err) // strings always marshal
	}
	return b
}

// NoteOf returns the note of a change, with the event that has really happened. It corrects the
// stored event, because the gateway could not know in advance whether a deletion would add a delete
// marker.
func NoteOf(c *cluster.Change) (n Note, err error) {
	if len(c.Note) > 0 {
		if err := json.Unmarshal(c.Note, &n); err != nil {
			return n, fault.Wrap(fault.Corrupt, err, "the note of a change of %q", c.Key)
		}
	}
	switch c.Kind {
	case cluster.ChangeRemoved:
		n.Event = ObjectDeleted
	case cluster.ChangeHidden:
		n.Event = ObjectHidden
	case cluster.ChangeExpired:
		n.Event = Expired
	case cluster.ChangeExpiredHidden:
		n.Event = ExpiredHidden
	case cluster.ChangeMoved:
		n.Event = Transitioned
	case cluster.ChangeAborted:
		n.Event = UploadExpired
	}
	return n, nil
}
