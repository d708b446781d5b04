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
	st := newSite(memfs.New())
	s := st.mustOpen(t, false)
	defer func() { _ = s.Close(ctxb) }()
	var versions []cluster.VersionID
	var parts []cluster.ObjectID
	for range 4 {
		up := cluster.Upload{ID: cluster.NewUploadID(), Key: "k", Initiated: st.clock.Now()}
		l := st.links.Make(1)
		must.Succeed(t, s.CreateUpload(ctxb, 1, up))
		must.Succeed(t, s.Guard(ctxb, cluster.Guard{Bucket: 1, Key: "k", Content: l, Timeout: time.Hour}))
		must.Succeed(t, s.PutPart(ctxb, 1, "k", up.ID,
			cluster.Part{Number: 1, Size: 1, Content: l, ETag: "x", Modified: up.Initiated}))
		e, err := s.CompleteUpload(ctxb, cluster.CompleteUploadRequest{Bucket: 1, Key: "k", ID: up.ID, ETag: "x",
			Versioning: cluster.VersioningEnabled, Modified: up.Initiated,
			Parts: []cluster.CompletePart{{Number: 1, ETag: "x"}}})
		must.Succeed(t, err)
		versions = append(versions, e.Version)
		parts = append(parts, l.Object)
	}
	for _, i := range []int{1, 2, 0, 0} {
		_, err := s.DeleteEntry(ctxb, cluster.DeleteEntryRequest{Versioning: cluster.VersioningEnabled,
			LookupRequest: cluster.LookupRequest{Bucket: 1, Key: "k", Version: versions[i]}})
		must.Succeed(t, err)
		versions = slices.Delete(versions, i, i+1)
		parts = slices.Delete(parts, i, i+1)
		newCut(t, s, 1, cluster.CutPosition{})
		page, err := s.CutLinks(ctxb, cluster.ReadCutRequest{ID: 1, Slots: allSlotsBut(&cluster.SlotSet{})})
		must.Succeed(t, err)
		cutSteps(t, s, cluster.CutRequest{ID: 1}, cluster.CutClose)
		isDeleted := func(l cluster.NamedLink) bool { return !slices.Contains(parts, l.Object) }
		if len(page.Links) != len(parts) || slices.ContainsFunc(page.Links, isDeleted) {
			t.Errorf("%d versions have the links %v", len(versions), page.Links)
		}
	}
}
