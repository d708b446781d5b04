package s3admin

import (
	"encoding/json"

	"ostor/gateway/admin"
)

// manyMarkers is the number of delete markers from which on a listing can need a second call to a
// name server. They then take longer than a full page of objects.
const manyMarkers = 50_000

// markerRule is a lifecycle rule as the AWS CLI takes it. A delete marker can only expire when its
// key has no other version, so the rule must expire old versions too.
const markerRule = `{"ID":"remove-delete-markers","Status":"Enabled","Filter":{},` +
	`"NoncurrentVersionExpiration":{"NoncurrentDays":30},"Expiration":{"ExpiredObjectDeleteMarker":true}}`

// slowListings says that delete markers slow the listings of a bucket, and what cures that.
type slowListings struct {
	DeleteMarkers int64           `json:"deleteMarkers"`
	LifecycleRule json.RawMessage `json:"lifecycleRule"`
}

// slowListingsOf returns nil for a bucket with few delete markers, or whose usage is unknown.
func slowListingsOf(u *admin.Usage) *slowListings {
	if u == nil || u.DeleteMarkers < manyMarkers {
		return nil
	}
	return &slowListings{DeleteMarkers: u.DeleteMarkers, LifecycleRule: json.RawMessage(markerRule)}
}

func (t *table) addSlowListings(b *ownedBucket) {
	if b.SlowListings == nil {
		return
	}
	t.add()
	t.add(numberText(b.SlowListings.DeleteMarkers) + " delete markers slow the listings of " + b.Name + ".")
	t.add("A lifecycle rule removes them. It also deletes old versions for good, 30 days after they became old.")
	if b.Access == nil || len(b.Access.Lifecycle) > 0 { // the command would replace the bucket's rules
		t.add("Add this rule, unless the bucket has one that does the same:")
		t.add("  " + markerRule)
		return
	}
	t.add("  aws s3api put-bucket-lifecycle-configuration --bucket " + b.Name +
		` --lifecycle-configuration '{"Rules":[` + markerRule + `]}'`)
}
