package notify

import (
	"slices"
	"strings"

	"ostor/internal/cluster"
)

// Events of which this package must know more than the name. All events are named as in messages.
const (
	expired       = "LifecycleExpiration:Delete"
	expiredHidden = "LifecycleExpiration:DeleteMarkerCreated"
)

// events are the events for which rules can ask. Some of them never happen here
// (docs/reference/s3.md). The last ones come from other S3 servers.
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

// namesOf returns the names of the event of a change. Expirations have a second one.
func namesOf(b *cluster.Bucket, c *Change) []string {
	var kind string
	switch {
	case c.Event == expiredHidden || c.Event == expired && b.Versioning == cluster.Unversioned:
		kind = "Current"
	case c.Event != expired:
		return []string{c.Event}
	case c.ETag == "":
		kind = "DeleteMarker"
	default:
		kind = "NonCurrent"
	}
	return []string{c.Event, expiration + kind}
}

// covers reports whether the event that a rule asks for includes another one.
func covers(asked, name string) bool {
	group, isGroup := strings.CutSuffix(asked, "*")
	return asked == name || isGroup && strings.HasPrefix(name, group)
}
