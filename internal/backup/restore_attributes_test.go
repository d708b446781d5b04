package backup

import (
	"slices"
	"testing"

	"ostor/internal/cluster"
	"ostor/internal/cluster/clustertest"
)

// TestRestoreDecidesOnEveryAttribute makes the author of a new attribute decide whether a bucket
// that is restored under another name gets it. A restore copies every attribute that notCopied does
// not list, even one that would send the restored data elsewhere or delete it.
func TestRestoreDecidesOnEveryAttribute(t *testing.T) {
	t.Parallel()
	copied := []uint16{cluster.AttrACL, cluster.AttrAddressees, cluster.AttrTags, cluster.AttrCORS,
		cluster.AttrOwnership, cluster.AttrPublic, cluster.AttrLock, cluster.AttrPayer, cluster.AttrLimits,
		cluster.AttrOwners, cluster.AttrEncryption, cluster.AttrAccelerate, cluster.AttrMetrics, cluster.AttrTiering,
		cluster.AttrABAC}
	onlyOfObjects := []uint16{cluster.AttrRetention, cluster.AttrLegalHold, cluster.AttrSSE, cluster.AttrReplica,
		cluster.AttrImported, cluster.AttrBegun, cluster.AttrOrder, cluster.AttrACLStamp, cluster.AttrTagsStamp,
		cluster.AttrRetentionStamp, cluster.AttrLegalHoldStamp}
	decided := slices.Concat(notCopied, copied, onlyOfObjects)
	for name, id := range clustertest.Attributes(t, "../..") {
		if !slices.Contains(decided, id) {
			t.Errorf("may a bucket that is restored under another name get cluster.%s? If not, add it to notCopied "+
				"in internal/backup/restore_bucket.go. Otherwise add it to this test", name)
		}
	}
}
