package clustertest

import (
	"bytes"
	"errors"
	"slices"
	"sync"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// sortedIDs returns the object ids of the links in ascending order.
func sortedIDs(links ...cluster.Link) (ids []cluster.ObjectID) {
	for _, l := range links {
		ids = append(ids, l.Object)
	}
	slices.SortFunc(ids, func(a, b cluster.ObjectID) int { return bytes.Compare(a[:], b[:]) })
	return ids
}

// testLinks refers to objects in all possible ways. UnknownLinks must return only the objects
// without a reference.
func testLinks(s *suite) {
	os1 := cluster.NewServiceID(cluster.TypeObject, 1)
	var known []cluster.Link
	old := s.create("k", cluster.VersioningEnabled) // the next write makes this version noncurrent
	cur := s.create("k", cluster.VersioningEnabled)
	hidden := s.create("hidden", cluster.VersioningEnabled) // the next line adds a delete marker above this version
	s.delete("hidden", cluster.VersioningEnabled)
	known = append(known, old.Content, cur.Content, hidden.Content, s.guarded("guarded"))
	// upload starts an upload with one part, whose number is 7.
	upload := func(key string) (cluster.UploadID, cluster.Link) {
		id := cluster.NewUploadID()
		s.no(s.ns.CreateUpload(s.ctx, s.bucket, cluster.Upload{ID: id, Key: key, Initiated: day}))
		l := s.guarded(key)
		s.no(s.ns.PutPart(s.ctx, s.bucket, key, id,
			cluster.Part{Number: 7, Size: 5, Content: l, ETag: "e", Modified: day}))
		return id, l
	}
	_, part := upload("running")
	id, done := upload("done")
	_, err := s.ns.CompleteUpload(
		s.ctx,
		cluster.CompleteUploadRequest{
			Bucket:   s.bucket,
			Key:      "done",
			ID:       id,
			Parts:    []cluster.CompletePart{{Number: 7, ETag: "e"}},
			Modified: day,
			ETag:     "x-1",
		},
	)
	s.no(err)
	known = append(known, part, done)

	// Ask about the known objects, and about two objects that nothing refers to. Give the ids out
	// of order and with a duplicate.
	strays := []cluster.Link{s.Links.Make(1), s.Links.Make(1)}
	elsewhere := cluster.Link{Server: cluster.NewServiceID(cluster.TypeObject, 2), Object: cur.Content.Object}
	ask := sortedIDs(append(slices.Clone(known), strays...)...)
	slices.Reverse(ask)
	unknown, err := s.ns.UnknownLinks(s.ctx, os1, append(ask, ask[0]))
	s.no(err)
	equal(s, unknown, sortedIDs(strays...))

	// Guards for the unknown objects are refused from now on. Guards for other objects are
	// accepted.
	s.want(s.ns.Guard(s.ctx, cluster.Guard{Bucket: s.bucket, Key: "k", Content: strays[0], Timeout: time.Hour}),
		fault.GuardGone)
	onOtherServer := cluster.Link{Server: elsewhere.Server, Object: strays[0].Object}
	s.no(s.ns.Guard(s.ctx, cluster.Guard{Bucket: s.bucket, Key: "k", Content: onOtherServer, Timeout: time.Hour}))
	s.guarded("another")

	// The next call of UnknownLinks ends that refusal.
	unknown, err = s.ns.UnknownLinks(s.ctx, os1, sortedIDs(known...))
	s.no(err)
	equal(s, len(unknown), 0)
	s.no(s.ns.Guard(s.ctx, cluster.Guard{Bucket: s.bucket, Key: "k", Content: strays[0], Timeout: time.Hour}))
	unknown, err = s.ns.UnknownLinks(s.ctx, os1, sortedIDs(strays...))
	s.no(err)
	equal(s, unknown, sortedIDs(strays[1]))

	// An object with the same id on another server is another object.
	unknown, err = s.ns.UnknownLinks(s.ctx, elsewhere.Server, sortedIDs(elsewhere))
	s.no(err)
	equal(s, unknown, sortedIDs(elsewhere))

	// ListLinks returns all objects but the guarded ones, in order, and keeps to the requested
	// range.
	used := sortedIDs(old.Content, cur.Content, hidden.Content, part, done)
	list, err := s.ns.ListLinks(s.ctx, os1, cluster.ObjectID{}, used[4])
	s.no(err)
	equal(s, list.Objects, used)
	// Index identifies the state of the server's link index, and must stay the same during the
	// listings.
	index := list.Index
	// A range excludes its first id and includes its last one.
	list, err = s.ns.ListLinks(s.ctx, os1, used[1], used[3])
	s.no(err)
	equal(s, list.Objects, used[2:4])
	// The list is empty for another object server, and for a range whose ends are swapped.
	list, err = s.ns.ListLinks(s.ctx, elsewhere.Server, cluster.ObjectID{}, used[4])
	s.no(err)
	equal(s, len(list.Objects), 0)
	list, err = s.ns.ListLinks(s.ctx, os1, used[3], used[1])
	s.no(err)
	equal(s, len(list.Objects), 0)
	equal(s, list.Index, index)
	equal(s, index != 0, true)

	// FindLinks returns the names of the objects.
	found, err := s.ns.FindLinks(s.ctx, os1, sortedIDs(old.Content, cur.Content, done, part, strays[1]))
	s.no(err)
	slices.SortFunc(found, func(a, b cluster.Referrer) int { return bytes.Compare(a.Object[:], b.Object[:]) })
	want := []cluster.Referrer{
		{Object: old.Content.Object, Bucket: s.bucket, Key: "k", Version: old.Version},
		{Object: cur.Content.Object, Bucket: s.bucket, Key: "k", Version: cur.Version},
		{Object: part.Object, Bucket: s.bucket, Key: "running", Part: 7},
	}
	// The part of the completed upload may also be reported as a part of the upload.
	found = slices.DeleteFunc(found,
		func(h cluster.Referrer) bool { return h.Object == done.Object && h.Key == "done" && h.Part == 7 })
	slices.SortFunc(want, func(a, b cluster.Referrer) int { return bytes.Compare(a.Object[:], b.Object[:]) })
	equal(s, found, want)

	// The id of a name server, and too many objects, are invalid.
	_, err = s.ns.UnknownLinks(s.ctx, cluster.NewServiceID(cluster.TypeName, 1), ask)
	s.want(err, fault.Invalid)
	_, err = s.ns.ListLinks(s.ctx, cluster.NewServiceID(cluster.TypeName, 1), cluster.ObjectID{}, used[0])
	s.want(err, fault.Invalid)
	_, err = s.ns.FindLinks(s.ctx, os1, make([]cluster.ObjectID, cluster.MaxFindLinks+1))
	s.want(err, fault.Invalid)
}

// testLinksRace creates objects while other goroutines call UnknownLinks. No object may be reported
// as unknown and then get a name.
func testLinksRace(s *suite) {
	const writers, each = 4, 40
	os1 := cluster.NewServiceID(cluster.TypeObject, 1)
	links := make(chan cluster.Link, writers)
	var (
		wg    sync.WaitGroup
		mu    sync.Mutex
		named = map[cluster.ObjectID]bool{}
	)
	for range writers {
		wg.Go(func() {
			for range each {
				l := s.Links.Make(1)
				links <- l // from now on UnknownLinks may be called for this object
				err := s.ns.Guard(s.ctx, cluster.Guard{Bucket: s.bucket, Key: "k", Content: l, Timeout: time.Hour})
				if err == nil {
					_, err = s.ns.CreateEntry(
						s.ctx,
						cluster.CreateEntryRequest{Bucket: s.bucket, Versioning: cluster.VersioningEnabled,
							Entry: cluster.Entry{Key: "k", Modified: day, Size: 1, ETag: "x", Content: l}},
					)
				}
				switch {
				case err == nil:
					mu.Lock()
					named[l.Object] = true
					mu.Unlock()
				case !errors.Is(err, fault.GuardGone):
					s.Errorf("unexpected error: %v", err)
				}
			}
		})
	}
	go func() {
		wg.Wait()
		close(links)
	}()

	// Meanwhile, ask again and again about all objects so far.
	gone := map[cluster.ObjectID]bool{}
	var asked []cluster.ObjectID
	for l := range links {
		asked = append(asked, l.Object)
		unknown, err := s.ns.UnknownLinks(s.ctx, os1, asked)
		if err != nil {
			s.Errorf("unexpected error: %v", err)
		}
		for _, id := range unknown {
			gone[id] = true
		}
	}
	mu.Lock()
	defer mu.Unlock()
	for id := range gone {
		if named[id] {
			s.Errorf("object %s was called unknown, and has a name", id)
		}
	}
	if len(named) == 0 {
		s.Error("no write came through")
	}
}
