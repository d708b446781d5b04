package gateway

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"ostor/gateway/internal/footprint"
	"ostor/internal/cluster"
	"ostor/internal/cluster/clustertest"
)

// TestEveryAttributeHasAnExample checks that TestGoldenAttributes covers each attribute. Without a
// golden file, nothing would notice a change of the attribute's stored bytes.
func TestEveryAttributeHasAnExample(t *testing.T) {
	t.Parallel()
	examples := slices.Collect(maps.Values(storedAttributes(t)))
	const repositoryRoot = ".."
	for name, id := range clustertest.Attributes(t, repositoryRoot) {
		if !slices.ContainsFunc(examples, func(a storedAttribute) bool { return a.id == id }) {
			t.Errorf("cluster.%s has no golden file: add an example to storedAttributes in gateway/golden_test.go",
				name)
		}
	}
}

// TestEveryBucketAttributeHasAName checks that the audit log has a name for each setting of a
// bucket. For a setting without a name, the log stores the attribute's number. A name cannot be
// added after a release, because the log compares later changes with the entries that it has
// stored.
func TestEveryBucketAttributeHasAName(t *testing.T) {
	t.Parallel()
	// These attributes need no name, because only objects have them. The exception is
	// AttrAddressees: buckets have it, but existing audit logs already know it by its number.
	unnamed := []uint16{cluster.AttrRetention, cluster.AttrLegalHold, cluster.AttrSSE, cluster.AttrReplica,
		cluster.AttrImported, cluster.AttrBegun, cluster.AttrAddressees, cluster.AttrOrder, cluster.AttrACLStamp,
		cluster.AttrTagsStamp, cluster.AttrRetentionStamp, cluster.AttrLegalHoldStamp}
	const repositoryRoot = ".."
	for name, id := range clustertest.Attributes(t, repositoryRoot) {
		if slices.Contains(unnamed, id) {
			continue
		}
		// Describe a bucket with only this attribute, as the audit log would. An attribute without
		// a name appears as "attribute-" and its number.
		bucket := cluster.Bucket{Attrs: []cluster.Attribute{{ID: id, Value: []byte{1}}}}
		for spot := range footprint.OfBucket(&bucket) {
			if strings.HasPrefix(spot.Part, "attribute-") {
				t.Errorf("the audit log calls cluster.%s %q: add it to bucketParts in "+
					"gateway/internal/footprint/bucket.go, or to this test if no bucket has it", name, spot.Part)
			}
		}
	}
}
