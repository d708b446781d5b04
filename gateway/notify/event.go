package notify

import (
	"slices"
	"strings"

	"ostor/internal/cluster"
)

// The events that this package treats specially. Like all names of events here, they are spelled as
// in messages, without "s3:".
const (
	expired       = "LifecycleExpiration:Delete"
	expiredHidden = "LifecycleExpiration:DeleteMarkerCreated"
)

// events are the events for which rules can ask. Some of them never happen in ostor
// (docs/reference/s3.md). Those in the second group are not Amazon's, but come from other S3
// servers.
var events = []string{
	"ObjectCreated:*", "ObjectCreated:Put", "ObjectCreated:Post", "ObjectCreated:Copy",
	"ObjectCreated:CompleteMultipartUpload",
	"ObjectRemoved:*", "ObjectRemoved:Delete", "ObjectRemoved:DeleteMarkerCreated",
	"ObjectRestore:*", "ObjectRestore:Post", "ObjectRestore:Completed", "ObjectRestore:Delete",
	"ObjectTagging:*", "ObjectTagging:Put", "ObjectTagging:Delete", "ObjectAcl:Put",
	"LifecycleExpiration:*", expired, expiredHidden, "LifecycleTransition",
	"Replication:*", "Replication:OperationFailedReplication", "Replication:OperationMissedThreshold",
	"Replication:OperationReplicatedAfterThreshold", "Replication:OperationNotTracked",
	"IntelligentTiering", "ReducedRedundancyLostObject",

	"Replication:OperationCompletedReplication", expiration + "Current", expiration + "NonCurrent",
	expiration + "DeleteMarker", expiration + "AbortMultipartUpload",
}

const expiration = "ObjectLifecycle:Expiration:"

// IsEvent reports whether a rule may ask for an event, such as s3:ObjectCreated:*.
func IsEvent(text string) bool {
	name, ok := strings.CutPrefix(text, "s3:")
	return ok && slices.Contains(events, name)
}

// namesOf returns the names of the event of a change. An expiration has two: Amazon's name, and a
// name of other S3 servers that says what has expired.
func namesOf(b *cluster.Bucket, c *Change) []string {
	if c.Event != expired && c.Event != expiredHidden {
		return []string{c.Event}
	}
	var kind string
	switch {
	case c.Event == expiredHidden || b.Versioning == cluster.Unversioned:
		kind = "Current"
	case c.ETag == "": // only a delete marker has no ETag
		kind = "DeleteMarker"
	default:
		kind = "NonCurrent"
	}
	return []string{c.Event, expiration + kind}
}

// covers reports whether the parameter "asked", which is an event or a group of events such as
// s3:ObjectCreated:*, includes the named event.
func covers(asked, name string) bool {
	group, isGroup := strings.CutSuffix(asked, "*")
	return asked == name || (isGroup && strings.HasPrefix(name, group))
}
