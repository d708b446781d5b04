package nameserver

import (
	"slices"
	"testing"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/testkit/must"
)

// TestLinksOfDeletedParts deletes the multipart versions of a key one by one. A cut must not list
// the links of a deleted version, even if the collector has not removed its part table yet.
func TestLinksOfDeletedParts(t *testing.T) {
	t.Parallel()
	const (
		bucket       = 1
		objectServer = 1
		cutID        = 1
		noCleanStop  = false
	)
	st := newSite(memfs.New())
	s := st.mustOpen(t, noCleanStop)
	defer func() { _ = s.Close(ctxb) }()
	var versions []cluster.VersionID
	var parts []cluster.ObjectID
	// Make four versions with one part each.
	for range 4 {
		up := cluster.Upload{ID: cluster.NewUploadID(), Key: "k", Initiated: st.clock.Now()}
		l := st.links.Make(objectServer)
		must.Succeed(t, s.CreateUpload(ctxb, bucket, up))
		must.Succeed(t, s.Guard(ctxb, cluster.Guard{Bucket: bucket, Key: "k", Content: l, Timeout: time.Hour}))
		must.Succeed(t, s.PutPart(ctxb, bucket, "k", up.ID,
			cluster.Part{Number: 1, Size: 1, Content: l, ETag: "x", Modified: up.Initiated}))
		e, err := s.CompleteUpload(ctxb, cluster.CompleteUploadRequest{Bucket: bucket, Key: "k", ID: up.ID, ETag: "x",
			Versioning: cluster.VersioningEnabled, Modified: up.Initiated,
			Parts: []cluster.CompletePart{{Number: 1, ETag: "x"}}})
		must.Succeed(t, err)
		versions = append(versions, e.Version)
		parts = append(parts, l.Object)
	}
	// Each index refers to the versions that are left, oldest first. So this deletes a middle one,
	// the current one, the oldest one, and the last one.
	for _, i := range []int{1, 2, 0, 0} {
		_, err := s.DeleteEntry(ctxb, cluster.DeleteEntryRequest{Versioning: cluster.VersioningEnabled,
			LookupRequest: cluster.LookupRequest{Bucket: bucket, Key: "k", Version: versions[i]}})
		must.Succeed(t, err)
		versions = slices.Delete(versions, i, i+1)
		parts = slices.Delete(parts, i, i+1)
		newCut(t, s, cutID, cluster.CutPosition{})
		// Take a cut, and read the links of all its slots.
		page, err := s.CutLinks(ctxb, cluster.ReadCutRequest{ID: cutID, Slots: allSlotsBut(&cluster.SlotSet{})})
		must.Succeed(t, err)
		cutSteps(t, s, cluster.CutRequest{ID: cutID}, cluster.CutClose)
		isDeleted := func(l cluster.NamedLink) bool { return !slices.Contains(parts, l.Object) }
		if len(page.Links) != len(parts) || slices.ContainsFunc(page.Links, isDeleted) {
			t.Errorf("%d versions have the links %v", len(versions), page.Links)
		}
	}
}
