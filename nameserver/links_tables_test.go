package nameserver

import (
	"slices"
	"testing"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
)

// TestLinksOfDeletedParts deletes the versions of a key one by one, and collects no garbage.
func TestLinksOfDeletedParts(t *testing.T) {
	t.Parallel()
	st := newSite(memfs.New())
	s := st.mustOpen(t, false)
	defer func() { _ = s.Close(ctxb) }()
	no := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var versions []cluster.VersionID
	var parts []cluster.ObjectID
	for range 4 {
		up, l := cluster.Upload{ID: cluster.NewUploadID(), Key: "k", Initiated: st.clock.Now()}, st.links.Make(1)
		no(s.CreateUpload(ctxb, 1, up))
		no(s.Guard(ctxb, cluster.Guard{Bucket: 1, Key: "k", Content: l, Timeout: time.Hour}))
		no(s.PutPart(ctxb, 1, "k", up.ID,
			cluster.Part{Number: 1, Size: 1, Content: l, ETag: "x", Modified: up.Initiated}))
		e, err := s.CompleteUpload(ctxb, cluster.CompleteUploadRequest{Bucket: 1, Key: "k", ID: up.ID, ETag: "x",
			Versioning: cluster.VersioningEnabled, Modified: up.Initiated,
			Parts: []cluster.CompletePart{{Number: 1, ETag: "x"}}})
		no(err)
		versions, parts = append(versions, e.Version), append(parts, l.Object)
	}
	for _, i := range []int{1, 2, 0, 0} {
		_, err := s.DeleteEntry(ctxb, cluster.DeleteEntryRequest{Versioning: cluster.VersioningEnabled,
			LookupRequest: cluster.LookupRequest{Bucket: 1, Key: "k", Version: versions[i]}})
		no(err)
		versions, parts = slices.Delete(versions, i, i+1), slices.Delete(parts, i, i+1)
		newCut(t, s, 1, cluster.CutMark{})
		page, err := s.CutLinks(ctxb, cluster.ReadCutRequest{ID: 1, Slots: allSlotsBut(&cluster.SlotSet{})})
		no(err)
		cutSteps(t, s, cluster.CutRequest{ID: 1}, cluster.CutClose)
		isDeleted := func(l cluster.NamedLink) bool { return !slices.Contains(parts, l.Object) }
		if len(page.Links) != len(parts) || slices.ContainsFunc(page.Links, isDeleted) {
			t.Errorf("%d versions have the links %v", len(versions), page.Links)
		}
	}
}
