package footprint

import (
	"strconv"

	"ostor/internal/cluster"
	"ostor/internal/cluster/overflow"
)

// bucketParts names the attributes of a bucket.
var bucketParts = map[uint16]string{
	cluster.AttrABAC:         "abac",
	cluster.AttrAccelerate:   "accelerate",
	cluster.AttrACL:          "acl",
	cluster.AttrAnalytics:    "analytics",
	cluster.AttrCORS:         "cors",
	cluster.AttrEncryption:   "encryption",
	cluster.AttrInventory:    "inventory",
	cluster.AttrLifecycle:    "lifecycle",
	cluster.AttrLimits:       "limits",
	cluster.AttrLock:         "object-lock",
	cluster.AttrLogging:      "logging",
	cluster.AttrMetrics:      "metrics",
	cluster.AttrNotification: "events",
	cluster.AttrOwnership:    "ownership",
	cluster.AttrPayer:        "requester-pays",
	cluster.AttrPolicy:       "policy",
	cluster.AttrPublic:       "public-access-block",
	cluster.AttrReplication:  "replication",
	cluster.AttrTags:         "tags",
	cluster.AttrTiering:      "intelligent-tiering",
	cluster.AttrWebsite:      "website",
}

// OfBucket returns the [Print] of a bucket. An attribute that bucketParts does not list is named by
// its number, so that no setting is ever missed.
func OfBucket(b *cluster.Bucket) Print {
	t := Thing{Kind: Bucket, ID: b.ID.String(), Name: b.Name}
	const exists = true
	p := Of(t, exists)
	p.Add(Spot{Thing: t, Part: "owner"}, b.Owner.String())
	p.Add(Spot{Thing: t, Part: "versioning"}, int(b.Versioning))
	for _, a := range b.Attrs {
		part, named := bucketParts[a.ID]
		// Shown gives the same result for a large value before and after it is moved out of the
		// bucket's record.
		var value any = overflow.Shown(a)
		switch {
		case a.ID == cluster.AttrOwners, a.ID == cluster.AttrPrincipals:
			// Skip these attributes, because they change only when the owner or the policy does.
			continue
		case !named:
			part = "attribute-" + strconv.Itoa(int(a.ID))
		case len(a.Value) == 0:
			// Add would ignore an empty value, but the mere presence of the attribute is a setting.
			value = true
		}
		p.Add(Spot{Thing: t, Part: part}, value)
	}
	return p
}
