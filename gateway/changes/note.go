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

	// Events of replication. The first one is used by other S3 servers.
	Replicated        = "Replication:OperationCompletedReplication"
	ReplicationFailed = "Replication:OperationFailedReplication"
	ReplicationLate   = "Replication:OperationMissedThreshold"
	ReplicatedLate    = "Replication:OperationReplicatedAfterThreshold"
)

// Copy is what events of replication say.
type Copy struct {
	Rule   string `json:"rule"`
	Bucket string `json:"bucket"`           // ARN of the destination
	Reason string `json:"reason,omitempty"` // why it has refused the copy
}

// Note is what a gateway stores with a change: the request that made it, and who has heard of it.
type Note struct {
	Event     string   `json:"event,omitempty"`
	RequestID string   `json:"request,omitempty"`   // this and the fields below are empty for lifecycle rules
	HostID    string   `json:"host,omitempty"`      // x-amz-id-2
	SourceIP  string   `json:"ip,omitempty"`        // of the client
	Principal string   `json:"principal,omitempty"` // id of the user; "" = anonymous
	Done      []string `json:"done,omitempty"`      // who has heard of the change already
	Imported  string   `json:"imported,omitempty"`  // version that the request names by its id in another store
	Copy      *Copy    `json:"copy,omitempty"`      // of an event of replication
}

// Encode returns the note as it is stored. It has at most cluster.MaxNoteBytes, also when a hundred
// targets have heard of the change.
func (n *Note) Encode() []byte {
	b, err := json.Marshal(n)
	if err != nil {
		panic(err) // it has only strings
	}
	return b
}

// NoteOf returns the note of a change, with the event that has really happened. The gateway could
// not know whether a deletion would add a delete marker.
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
