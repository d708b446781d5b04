package clustertest

import (
	"slices"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// imported returns an entry that had the given id in another store. It was written there the given
// number of seconds after the time day.
func (s *suite) imported(key, id string, seconds int) cluster.Entry {
	e := s.entry(key)
	e.Modified = day.Add(time.Duration(seconds) * time.Second)
	e.Attrs = append(e.Attrs, cluster.Imported{ID: id, Order: e.Modified}.Attribute())
	return e
}

// importEntry creates the version e in a bucket with versioning.
func (s *suite) importEntry(e cluster.Entry) (cluster.Entry, error) {
	return s.ns.CreateEntry(s.ctx, cluster.CreateEntryRequest{
		Bucket: s.bucket, Versioning: cluster.VersioningEnabled, Entry: e})
}

// versions returns the ids that clients see for the versions of a key, from new to old. "null"
// stands for the null version, and "here" for any other version that was not imported. It checks
// that each version can be found by its id.
func (s *suite) versions(key string) (ids []string) {
	s.Helper()
	page, err := s.ns.ListVersions(s.ctx, cluster.ListVersionsRequest{Bucket: s.bucket, Prefix: key})
	s.no(err)
	for i := range page.Entries {
		listed := &page.Entries[i]
		r := cluster.LookupRequest{Bucket: s.bucket, Key: key, Version: listed.Version}
		from, isImported := cluster.ImportOf(listed.Attrs)
		id := from.ID
		switch {
		case listed.Null:
			r.Version = cluster.VersionID{}
			r.Null = true
			id = "null"
		case isImported:
			r.Version = cluster.NoVersion
			r.Imported = id
			// An id in ostor's own format is looked up like the id of a version that was written
			// here.
			if v, err := cluster.ParseVersionID(id); err == nil {
				r.Version = v
				r.Imported = ""
			}
		default:
			id = "here"
		}
		e, err := s.ns.Lookup(s.ctx, r)
		s.no(err)
		if e.Version != listed.Version || e.Latest != (i == 0) {
			s.Errorf("version %q is %s and latest %t, listed as %s", id, e.Version, e.Latest, listed.Version)
		}
		ids = append(ids, id)
	}
	return ids
}

// testImported imports the versions of a key out of order, and some of them twice.
func testImported(s *suite) {
	const ostor = "0000000000000fff0000000000000001" // a version id of another ostor cluster
	marker := cluster.Entry{Key: "k", DeleteMarker: true, Owner: 7, Modified: day,
		Attrs: []cluster.Attribute{cluster.Imported{ID: "marker", Order: day.Add(3 * time.Second)}.Attribute()}}

	// 1. Imported versions are sorted by their times. Versions with equal times keep the order of
	// their arrival. The last argument of s.imported is the version's time in seconds. In the lists
	// of ids, "here" stands for a version that was not imported.
	s.create("k", cluster.VersioningEnabled)
	var links []cluster.Link
	for _, e := range []cluster.Entry{
		s.imported("k", "four", 4), s.imported("k", "one", 1), marker, s.imported("k", "one-b", 1),
		s.imported("k", ostor, 5), s.imported("k", "one-c", 1), s.imported("k", "two", 2),
	} {
		made, err := s.importEntry(e)
		s.no(err)
		if made.Latest || made.Null || !made.Modified.Equal(e.Modified) {
			s.Fatalf("imported %+v", made)
		}
		links = append(links, made.Content)
	}
	order := []string{"here", ostor, "four", "marker", "two", "one-c", "one-b", "one"}
	equal(s, s.versions("k"), order)

	// 2. A second import of a version changes nothing, and does not end the guard of its content.
	again := s.imported("k", "one", 9)
	s.want(errorOf(s.importEntry(again)), fault.Exists)
	s.want(errorOf(s.importEntry(marker)), fault.Exists)
	s.want(errorOf(s.importEntry(s.imported("k", ostor, 9))), fault.Exists)
	equal(s, s.versions("k"), order)
	// The guard is still good for an ordinary write, which adds a version that is not imported.
	again.Key = "k"
	again.Attrs = nil
	s.no(errorOf(s.importEntry(again)))

	// 3. A version that is written later becomes the current one. Its id is above all imported ids.
	e := s.create("k", cluster.VersioningEnabled)
	if e.Version.Generation <= 0xfff { // 0xfff is the generation in the id from the other ostor cluster
		s.Errorf("%s could be the id of an imported version", e.Version)
	}
	order = slices.Insert(order, 0, "here", "here")
	equal(s, s.versions("k"), order)

	// 4. Versions are changed and deleted by their ids from the other store.
	at := cluster.LookupRequest{Bucket: s.bucket, Key: "k", Version: cluster.NoVersion, Imported: "two"}
	updated, err := s.ns.UpdateEntry(s.ctx, cluster.UpdateEntryRequest{LookupRequest: at,
		Set: []cluster.Attribute{{ID: cluster.AttrTags, Value: []byte("new")}}})
	s.no(err)
	if from, _ := cluster.ImportOf(updated.Attrs); from.ID != "two" || updated.Latest {
		s.Errorf("updated %+v", updated)
	}
	// The ids "none" and "tw", which is only a prefix of an id, must find nothing.
	for _, id := range []string{"one", "two", "none", "tw", "marker"} {
		at.Imported = id
		d, err := s.ns.DeleteEntry(s.ctx, cluster.DeleteEntryRequest{LookupRequest: at,
			Versioning: cluster.VersioningEnabled, Modified: day})
		s.no(err)
		if d.Found != slices.Contains(order, id) || d.DeleteMarker != (id == "marker") {
			s.Errorf("deleted %s: %+v", id, d)
		}
	}
	equal(s, s.versions("k"), []string{"here", "here", "here", ostor, "four", "one-c", "one-b"})
	at.Imported = "one"
	s.want(errorOf(s.ns.Lookup(s.ctx, at)), fault.NotFound)
	s.collected([]cluster.Link{links[1], links[6]}) // the objects of "one" and "two" are freed

	// 5. If no version of a key was written here, the newest imported version is the current one.
	// The versions "b", "a" and "c" have the times 2, 1 and 3.
	for i, id := range []string{"b", "a", "c"} {
		made, err := s.importEntry(s.imported("l", id, []int{2, 1, 3}[i]))
		s.no(err)
		if made.Latest != (id != "a") {
			s.Errorf("%s is the current version: %t", id, made.Latest)
		}
	}
	equal(s, s.versions("l"), []string{"c", "b", "a"})

	// 6. These are invalid: a lookup by two ids, the id NoVersion, and a time before 1970.
	at.Version = e.Version
	s.want(errorOf(s.ns.Lookup(s.ctx, at)), fault.Invalid)
	s.want(errorOf(s.importEntry(s.imported("k", cluster.NoVersion.String(), 1))), fault.Invalid)
	const sixtyYears = 60 * 60 * 24 * 365 * 60 // in seconds
	old := s.imported("k", "old", -sixtyYears)
	s.want(errorOf(s.importEntry(old)), fault.Invalid)
}

// testImportedNull imports several null versions of a key. The key must never have more than one.
func testImportedNull(s *suite) {
	const nullID = "" // the imported id of a null version

	// The last argument of s.imported is a time in seconds: 0 for "a", 2 for "c", and 1 for the
	// null version between them.
	for _, id := range []string{"a", "c"} {
		s.no(errorOf(s.importEntry(s.imported("k", id, int(id[0]-'a')))))
	}
	made, err := s.importEntry(s.imported("k", nullID, 1))
	s.no(err)
	if !made.Null || made.Latest {
		s.Fatalf("imported %+v", made)
	}
	equal(s, s.versions("k"), []string{"c", "null", "a"})

	// 1. Importing the same null version or an older one changes nothing. A newer one replaces it.
	s.want(errorOf(s.importEntry(s.imported("k", nullID, 1))), fault.Exists)
	s.want(errorOf(s.importEntry(s.imported("k", nullID, 0))), fault.Exists)
	equal(s, s.versions("k"), []string{"c", "null", "a"})
	// Some stores report only whole seconds. So a version with the same time but another ETag
	// counts as newer.
	other := s.imported("k", nullID, 1)
	other.ETag = "00000000000000000000000000000000"
	s.no(errorOf(s.importEntry(other)))
	equal(s, s.versions("k"), []string{"c", "null", "a"})
	s.no(errorOf(s.importEntry(s.imported("k", nullID, 3))))
	equal(s, s.versions("k"), []string{"null", "c", "a"})
	s.no(errorOf(s.importEntry(s.imported("k", nullID, 4))))
	equal(s, s.versions("k"), []string{"null", "c", "a"})
	s.no(errorOf(s.importEntry(s.imported("k", "e", 5))))
	s.no(errorOf(s.importEntry(s.imported("k", nullID, 6))))
	equal(s, s.versions("k"), []string{"null", "e", "c", "a"})
	s.collected([]cluster.Link{made.Content, other.Content}) // the replaced null versions are freed

	// 2. An import never replaces a null version that was written here.
	here := s.create("k", cluster.Unversioned)
	s.want(errorOf(s.importEntry(s.imported("k", nullID, 7))), fault.Exists)
	got, err := s.lookup("k")
	s.no(err)
	equal(s, got.Version, here.Version)
}

// testImportedUpload imports a multipart object twice. The second import must be refused.
func testImportedUpload(s *suite) {
	// The key has a newer imported version, so the upload must not become the current one.
	s.no(errorOf(s.importEntry(s.imported("k", "new", 9))))
	for try := range 2 {
		id := cluster.NewUploadID()
		s.no(s.ns.CreateUpload(s.ctx, s.bucket, cluster.Upload{ID: id, Key: "k", Initiated: day,
			Template: cluster.Entry{Attrs: []cluster.Attribute{cluster.Imported{ID: "old", Order: day}.Attribute()}}}))
		p := cluster.Part{Number: 1, Size: 5, Content: s.guarded("k"), ETag: "e", Modified: day}
		s.no(s.ns.PutPart(s.ctx, s.bucket, "k", id, p))
		r := s.complete("k", id, []cluster.Part{p})
		r.Modified = day
		r.Versioning = cluster.VersioningEnabled
		e, err := s.ns.CompleteUpload(s.ctx, r)
		if try == 1 {
			s.want(err, fault.Exists)
			s.no(s.ns.AbortUpload(s.ctx, s.bucket, "k", id))
			break
		}
		s.no(err)
		if e.Latest || !e.Modified.Equal(day) {
			s.Errorf("imported %+v", e)
		}
	}
	equal(s, s.versions("k"), []string{"new", "old"})
}
