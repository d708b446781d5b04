package clustertest

import (
	"fmt"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// testChanges changes a key in every way, and reads the server's list of changes as the gateways
// do. Each request carries a cluster.Note, which asks the server to list its change.
func testChanges(s *suite) {
	const queue = cluster.QueueEvents
	notes := func(text string) []cluster.Note {
		return []cluster.Note{{Queue: queue, Bucket: "photos", Text: []byte(text)}}
	}
	take := func(key string) []cluster.Change {
		s.Helper()
		all, err := s.ns.TakeChanges(s.ctx, cluster.TakeChangesRequest{Queue: queue, Bucket: s.bucket, Key: key})
		s.no(err)
		return all
	}
	finish := func(key string, done ...cluster.FinishedChange) (more bool) {
		s.Helper()
		more, err := s.ns.FinishChanges(s.ctx,
			cluster.FinishChangesRequest{Queue: queue, Bucket: s.bucket, Key: key, Changes: done})
		s.no(err)
		return more
	}

	// 1. The list has every change whose request had a Note, and no other change.
	const key = "dir/\x00k"
	s.create(key, cluster.Unversioned)
	made, err := s.ns.CreateEntry(s.ctx, cluster.CreateEntryRequest{
		Bucket: s.bucket, Versioning: cluster.VersioningEnabled, Entry: s.entry(key), Notes: notes("put")})
	s.no(err)
	version := cluster.LookupRequest{Bucket: s.bucket, Key: key, Version: made.Version}
	_, err = s.ns.UpdateEntry(s.ctx, cluster.UpdateEntryRequest{
		LookupRequest: version, Set: []cluster.Attribute{{ID: cluster.AttrTags}}, Notes: notes("tags")})
	s.no(err)
	hidden, err := s.ns.DeleteEntry(s.ctx, cluster.DeleteEntryRequest{
		LookupRequest: cluster.LookupRequest{Bucket: s.bucket, Key: key}, Versioning: cluster.VersioningEnabled,
		Modified: day, Notes: notes("delete")})
	s.no(err)
	for range 2 { // the second time there is nothing to delete
		_, err = s.ns.DeleteEntry(s.ctx, cluster.DeleteEntryRequest{
			LookupRequest: version, Versioning: cluster.VersioningEnabled, Modified: day, Notes: notes("remove")})
		s.no(err)
	}
	upload := cluster.Upload{ID: cluster.NewUploadID(), Key: key, Initiated: day, Template: s.entry(key)}
	s.no(s.ns.DropGuard(s.ctx, []cluster.Link{upload.Template.Content}))
	s.no(s.ns.CreateUpload(s.ctx, s.bucket, upload))
	s.no(s.ns.PutPart(s.ctx, s.bucket, key, upload.ID,
		cluster.Part{Number: 1, Size: 3, Content: s.guarded(key), ETag: "p", Modified: day}))
	var completed cluster.Entry
	for range 2 { // the second call only repeats the first, and adds no change
		completed, err = s.ns.CompleteUpload(s.ctx, cluster.CompleteUploadRequest{
			Bucket: s.bucket, Versioning: cluster.VersioningSuspended, Key: key, ID: upload.ID, Modified: day,
			ETag: "parts-1", Parts: []cluster.CompletePart{{Number: 1, ETag: "p"}}, Notes: notes("complete")})
		s.no(err)
	}
	// The server chooses the ids and times of the changes. Check them, and clear them for the
	// comparison.
	all := take(key)
	var got []cluster.Change
	for i, c := range all {
		inOrder := i == 0 || c.ID.Compare(all[i-1].ID) > 0
		if c.Time.IsZero() || !inOrder {
			s.Errorf("change %d has id %s and time %s", i, c.ID, c.Time)
		}
		c.ID = cluster.VersionID{}
		c.Time = cluster.Change{}.Time
		got = append(got, c)
	}
	// "of" builds the expected change of the entry e, with the given text as its note.
	of := func(kind cluster.ChangeKind, e cluster.Entry, text string) cluster.Change {
		return cluster.Change{Kind: kind, Bucket: s.bucket, BucketName: "photos", Key: key, Note: []byte(text),
			Version: e.Version, Null: e.Null, Size: e.Size, ETag: e.ETag, StorageClass: e.StorageClass}
	}
	equal(s, got, []cluster.Change{
		of(cluster.ChangeCreated, made, "put"), of(cluster.ChangeUpdated, made, "tags"),
		of(cluster.ChangeHidden, cluster.Entry{Version: hidden.Version}, "delete"),
		of(cluster.ChangeRemoved, made, "remove"), of(cluster.ChangeCreated, completed, "complete"),
	})

	// 2. No other reader gets the changes until they are finished. A change that is finished with a
	//    new Note stays in the list.
	if again := take(key); len(again) > 0 {
		s.Errorf("two readers have taken the same %d changes", len(again))
	}
	// A reader that needs more time keeps the key by calling FinishChanges with no changes.
	if s.Advance != nil {
		for range 3 {
			s.Advance(cluster.TakenFor * 2 / 3)
			finish(key)
		}
		equal(s, len(take(key)), 0)
	}
	done := []cluster.FinishedChange{{ID: all[0].ID}, {ID: all[1].ID, Note: []byte("later")}, {ID: all[2].ID}}
	// The result "more" must be true, because the calls of take above have asked for the key
	// meanwhile.
	if !finish(key, done...) {
		s.Error("a reader does not learn that somebody else has asked for the key")
	}
	left := take(key)
	if len(left) != 3 || left[0].ID != all[1].ID || string(left[0].Note) != "later" || left[1].ID != all[3].ID {
		s.Fatalf("after three were finished, one of them with a note, there are %+v", left)
	}
	// Finish all that is left. The new note for all[0] comes too late, and must not bring that
	// finished change back.
	if finish(key, cluster.FinishedChange{ID: all[0].ID, Note: []byte("late")}, cluster.FinishedChange{ID: left[0].ID},
		cluster.FinishedChange{ID: left[1].ID}, cluster.FinishedChange{ID: left[2].ID}) {
		s.Error("nobody has asked for the key, but there are more changes")
	}
	equal(s, len(take(key)), 0)

	// 3. A reader that names no key gets each key once.
	const anyKey = ""
	if s.Advance != nil {
		// want says for each key whether the current reader has yet to get that key.
		want := map[string]bool{}
		for i := range 5 {
			name := fmt.Sprintf("d%d/k", i)
			want[name] = true
			_, err := s.ns.CreateEntry(s.ctx,
				cluster.CreateEntryRequest{Bucket: s.bucket, Entry: s.entry(name), Notes: notes("swept")})
			s.no(err)
		}
		for range 2 { // the first reader finishes nothing, so the second gets the same keys
			s.Advance(cluster.TakenFor)
			for range want {
				found := take(anyKey)
				if len(found) != 1 || !want[found[0].Key] {
					s.Fatalf("got %+v", found)
				}
				want[found[0].Key] = false
			}
			equal(s, len(take(anyKey)), 0)
			for name := range want {
				want[name] = true
			}
		}
	}

	// 4. The changes of a deleted bucket are gone.
	s.no(s.ns.SealBucket(s.ctx, s.bucket, 5 /* epoch */, true /* force */))
	_, err = s.ns.TakeChanges(s.ctx, cluster.TakeChangesRequest{Queue: queue, Bucket: s.bucket, Key: key})
	s.want(err, fault.NoBucket)
	if s.Advance != nil {
		s.Advance(cluster.TakenFor)
		equal(s, len(take(anyKey)), 0)
	}

	// 5. Incomplete requests are invalid.
	_, err = s.ns.TakeChanges(s.ctx, cluster.TakeChangesRequest{})
	s.want(err, fault.Invalid)
	_, err = s.ns.FinishChanges(s.ctx, cluster.FinishChangesRequest{Queue: queue})
	s.want(err, fault.Invalid)
}
