package s3admin

import (
	"encoding/json"

	"ostor/gateway/admin"
)

// manyMarkers is the number of delete markers at which a bucket's listings count as slow. With this
// many, a listing can need a second call to a name server, and skipping the markers takes longer
// than listing a full page of objects.
const manyMarkers = 50_000

// markerRule is the lifecycle rule that removes delete markers, in the form that the AWS CLI takes.
// A delete marker can only expire when its key has no other version, so the rule expires old
// versions too.
const markerRule = `{"ID":"remove-delete-markers","Status":"Enabled","Filter":{},` +
	`"NoncurrentVersionExpiration":{"NoncurrentDays":30},"Expiration":{"ExpiredObjectDeleteMarker":true}}`

// slowListings reports that delete markers slow the listings of a bucket, with the lifecycle rule
// that removes them.
type slowListings struct {
	DeleteMarkers int64           `json:"deleteMarkers"`
	LifecycleRule json.RawMessage `json:"lifecycleRule"`
}

// slowListingsOf returns the report about slow listings for a bucket with this usage. It returns
// nil if the bucket has few delete markers, or if its usage is unknown.
func slowListingsOf(u *admin.Usage) *slowListings {
	if u == nil || u.DeleteMarkers < manyMarkers {
		return nil
	}
	return &slowListings{DeleteMarkers: u.DeleteMarkers, LifecycleRule: json.RawMessage(markerRule)}
}

// addSlowListings adds the lines that say that delete markers slow a bucket's listings, and how to
// remove them. It adds nothing for a bucket with few delete markers.
func (t *table) addSlowListings(b *ownedBucket) {
	if b.SlowListings == nil {
		return
	}
	t.add() // a blank line
	t.add(numberText(b.SlowListings.DeleteMarkers) + " delete markers slow the listings of " + b.Name + ".")
	t.add("A lifecycle rule removes them. It also deletes old versions for good, 30 days after they became old.")
	if b.Access == nil || len(b.Access.Lifecycle) > 0 {
		// The bucket may have lifecycle rules. Print only the new rule, and no aws command, because
		// that command would replace the existing rules.
		t.add("Add this rule, unless the bucket has one that does the same:")
		t.add("  " + markerRule)
		return
	}
	t.add("  aws s3api put-bucket-lifecycle-configuration --bucket " + b.Name +
		` --lifecycle-configuration '{"Rules":[` + markerRule + `]}'`)
}
