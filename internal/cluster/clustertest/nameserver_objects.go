package clustertest

import (
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// testGuards checks that CreateEntry needs a guard for the same key and content, and that a guard
// can be used only once.
func testGuards(s *suite) {
	e := s.entry("k")
	unguarded := e
	unguarded.Content = s.Links.Make(1)
	_, err := s.ns.CreateEntry(s.ctx, cluster.CreateEntryRequest{Bucket: s.bucket, Entry: unguarded})
	s.want(err, fault.GuardGone)
	elsewhere := e
	elsewhere.Key = "other" // a guard is valid for one key only
	_, err = s.ns.CreateEntry(s.ctx, cluster.CreateEntryRequest{Bucket: s.bucket, Entry: elsewhere})
	s.want(err, fault.GuardGone)
	_, err = s.ns.CreateEntry(s.ctx, cluster.CreateEntryRequest{Bucket: s.bucket, Entry: e})
	s.no(err)
	_, err = s.ns.CreateEntry(s.ctx, cluster.CreateEntryRequest{Bucket: s.bucket, Entry: e})
	s.want(err, fault.GuardGone)

	// An empty object has no bytes, and so needs no guard.
	empty := cluster.Entry{Key: "empty", Modified: day, ETag: "d41d8cd98f00b204e9800998ecf8427e"}
	_, err = s.ns.CreateEntry(s.ctx, cluster.CreateEntryRequest{Bucket: s.bucket, Entry: empty})
	s.no(err)

	// DropGuard turns a guarded object into garbage. It ignores an unknown link, and an object that
	// has a name.
	dropped := s.entry("dropped")
	s.no(s.ns.DropGuard(s.ctx, []cluster.Link{dropped.Content, {Server: 1, Object: cluster.NewObjectID()}, e.Content}))
	_, err = s.ns.CreateEntry(s.ctx, cluster.CreateEntryRequest{Bucket: s.bucket, Entry: dropped})
	s.want(err, fault.GuardGone)
	s.collected([]cluster.Link{dropped.Content, e.Content}, e.Content)

	// A guard that arrives a second time, after CreateEntry, must not make the object garbage.
	s.no(s.ns.Guard(s.ctx, cluster.Guard{Bucket: s.bucket, Key: "k", Content: e.Content, Timeout: time.Hour}))
	s.no(s.ns.DropGuard(s.ctx, []cluster.Link{e.Content}))
	s.collected([]cluster.Link{e.Content}, e.Content)
}

// testGuardExpiry checks that the object of an expired guard becomes garbage, and that a second
// Guard can extend the timeout.
func testGuardExpiry(s *suite) {
	if s.Advance == nil {
		s.Skip("the clock cannot be moved")
	}
	// Both objects have a guard for an hour. Extend one of them, and let two hours pass.
	short := s.entry("short")
	long := s.entry("long")
	s.no(s.ns.Guard(s.ctx, cluster.Guard{Bucket: s.bucket, Key: "long", Content: long.Content, Timeout: 3 * time.Hour}))
	s.Advance(2 * time.Hour)
	// Only the object with the long guard remains after a garbage collection.
	s.collected([]cluster.Link{short.Content, long.Content}, long.Content)
	_, err := s.ns.CreateEntry(s.ctx, cluster.CreateEntryRequest{Bucket: s.bucket, Entry: short})
	s.want(err, fault.GuardGone)
	_, err = s.ns.CreateEntry(s.ctx, cluster.CreateEntryRequest{Bucket: s.bucket, Entry: long})
	s.no(err)

	// An object with a name outlives its guard.
	s.Advance(24 * time.Hour)
	s.collected([]cluster.Link{long.Content}, long.Content)
}

// testEntry checks that entries with unusual keys and ETags are returned as they were stored.
func testEntry(s *suite) {
	_, err := s.lookup("k")
	s.want(err, fault.NotFound)
	for _, key := range []string{"k", "a//b", "../x", "\x00", "\x00\x01", "\xff\xfe", "a\x00b", " ",
		string(make([]byte, cluster.MaxKeyBytes))} {
		want := s.entry(key)
		got, err := s.ns.CreateEntry(s.ctx, cluster.CreateEntryRequest{Bucket: s.bucket, Entry: want})
		s.no(err)
		if got.Version.IsZero() {
			s.Fatal("the entry got no version")
		}
		want.Version = got.Version
		want.Null = true
		want.Latest = true
		equal(s, got, want)
		got, err = s.lookup(key)
		s.no(err)
		equal(s, got, want)
		got, err = s.ns.Lookup(s.ctx, cluster.LookupRequest{Bucket: s.bucket, Key: key, Version: want.Version})
		s.no(err)
		equal(s, got, want)
		_, err = s.ns.Lookup(s.ctx, cluster.LookupRequest{Bucket: s.bucket + 1, Key: key})
		s.want(err, fault.NotFound)
	}

	// The ETags look more or less like those of S3. None may be normalised.
	for _, etag := range []string{
		"", "x", "5d41402abc4b2a76b9719d911017c592-2", "5d41402abc4b2a76b9719d911017c592-02",
		"5D41402ABC4B2A76B9719D911017C592", "5d41402abc4b2a76b9719d911017c592-",
		"5d41402abc4b2a76b9719d911017c592-99999", "5d41402abc4b2a76b9719d911017c592-0",
	} {
		_, err := s.ns.CreateEntry(s.ctx,
			cluster.CreateEntryRequest{Bucket: s.bucket, Entry: cluster.Entry{Key: "etag", Modified: day, ETag: etag}})
		s.no(err)
		got, err := s.lookup("etag")
		s.no(err)
		equal(s, got.ETag, etag)
	}

	// Only the first deletion finds something.
	equal(s, s.delete("k", cluster.Unversioned).Found, true)
	_, err = s.lookup("k")
	s.want(err, fault.NotFound)
	equal(s, s.delete("k", cluster.Unversioned), cluster.Deleted{})
}

// testOverwrite checks that, without versioning, a write frees the object that it replaces, and a
// deletion frees the last one.
func testOverwrite(s *suite) {
	first := s.create("k", cluster.Unversioned)
	second := s.create("k", cluster.Unversioned)
	if second.Version.Compare(first.Version) <= 0 {
		s.Fatalf("version %s is not after %s", second.Version, first.Version)
	}
	// Of the two objects, only the second remains after a garbage collection.
	s.collected([]cluster.Link{first.Content, second.Content}, second.Content)
	_, err := s.ns.Lookup(s.ctx, cluster.LookupRequest{Bucket: s.bucket, Key: "k", Version: first.Version})
	s.want(err, fault.NotFound)
	equal(s, s.delete("k", cluster.Unversioned), cluster.Deleted{Found: true, Version: second.Version, Null: true})
	s.collected([]cluster.Link{second.Content}) // nothing remains
}

// testVersions creates versions and delete markers of a key, and then removes them one by one.
func testVersions(s *suite) {
	null := s.create("k", cluster.Unversioned)
	v1 := s.create("k", cluster.VersioningEnabled)
	v2 := s.create("k", cluster.VersioningEnabled)
	all := []cluster.Link{null.Content, v1.Content, v2.Content}
	equal(s, []bool{null.Null, v1.Null, v2.Null}, []bool{true, false, false})
	got, err := s.ns.Lookup(s.ctx, cluster.LookupRequest{Bucket: s.bucket, Key: "k", Null: true})
	s.no(err)
	null.Latest = false
	equal(s, got, null)
	got, err = s.lookup("k")
	s.no(err)
	equal(s, got, v2)

	// Each deletion adds a delete marker, and frees nothing. Only the first finds an object.
	d := s.delete("k", cluster.VersioningEnabled)
	equal(s, d, cluster.Deleted{Found: true, DeleteMarker: true, Version: d.Version})
	marker, err := s.lookup("k")
	s.no(err)
	equal(s, marker,
		cluster.Entry{Key: "k", Version: d.Version, Latest: true, DeleteMarker: true, Modified: day, Owner: 9})
	again := s.delete("k", cluster.VersioningEnabled)
	equal(s, again, cluster.Deleted{DeleteMarker: true, Version: again.Version})
	s.collected(all, all...)

	// byVersion removes one version or delete marker. When the current one is removed, the next
	// older one becomes current.
	byVersion := func(v cluster.VersionID) cluster.Deleted {
		d, err := s.ns.DeleteEntry(
			s.ctx,
			cluster.DeleteEntryRequest{
				LookupRequest: cluster.LookupRequest{Bucket: s.bucket, Key: "k", Version: v},
				Versioning:    cluster.VersioningEnabled,
			},
		)
		s.no(err)
		return d
	}
	equal(s, byVersion(again.Version), cluster.Deleted{Found: true, DeleteMarker: true, Version: again.Version})
	equal(s, byVersion(v1.Version), cluster.Deleted{Found: true, Version: v1.Version})
	equal(s, byVersion(v1.Version), cluster.Deleted{})
	equal(s, byVersion(d.Version), cluster.Deleted{Found: true, DeleteMarker: true, Version: d.Version})
	got, err = s.lookup("k")
	s.no(err)
	equal(s, got, v2)
	equal(s, byVersion(v2.Version), cluster.Deleted{Found: true, Version: v2.Version})
	got, err = s.lookup("k")
	s.no(err)
	null.Latest = true
	equal(s, got, null)
	s.collected(all, null.Content) // only the object of the null version remains
	equal(s, byVersion(null.Version), cluster.Deleted{Found: true, Version: null.Version, Null: true})
	_, err = s.lookup("k")
	s.want(err, fault.NotFound)
	s.collected(all)

	// Deleting a key without versions still adds a delete marker.
	d, err = s.ns.DeleteEntry(
		s.ctx,
		cluster.DeleteEntryRequest{
			LookupRequest: cluster.LookupRequest{Bucket: s.bucket, Key: "none"},
			Versioning:    cluster.VersioningEnabled,
			Modified:      day,
		},
	)
	s.no(err)
	equal(s, d, cluster.Deleted{DeleteMarker: true, Version: d.Version})
}

// testSuspended checks that, while versioning is suspended, each write or delete replaces the null
// version and keeps all other versions.
func testSuspended(s *suite) {
	null := s.create("k", cluster.Unversioned)
	v1 := s.create("k", cluster.VersioningEnabled)
	// replaces the older null version, and keeps v1
	null2 := s.create("k", cluster.VersioningSuspended)
	// collected checks that, of the objects in the slice, only the further arguments remain.
	s.collected([]cluster.Link{null.Content, v1.Content, null2.Content}, v1.Content, null2.Content)
	null3 := s.create("k", cluster.VersioningSuspended)
	s.collected([]cluster.Link{v1.Content, null2.Content, null3.Content}, v1.Content, null3.Content)
	v2 := s.create("k", cluster.VersioningEnabled)
	d := s.delete("k", cluster.VersioningSuspended) // a null delete marker replaces null3
	equal(s, d, cluster.Deleted{Found: true, DeleteMarker: true, Null: true, Version: d.Version})
	s.collected([]cluster.Link{v1.Content, v2.Content, null3.Content}, v1.Content, v2.Content)
	p, err := s.ns.ListVersions(s.ctx, cluster.ListVersionsRequest{Bucket: s.bucket})
	s.no(err)
	var got []cluster.VersionID
	for _, e := range p.Entries {
		got = append(got, e.Version)
	}
	equal(s, got, []cluster.VersionID{d.Version, v2.Version, v1.Version})

	// Removing the null delete marker makes v2 the current version.
	d2, err := s.ns.DeleteEntry(
		s.ctx,
		cluster.DeleteEntryRequest{
			LookupRequest: cluster.LookupRequest{Bucket: s.bucket, Key: "k", Null: true},
			Versioning:    cluster.VersioningSuspended,
		},
	)
	s.no(err)
	equal(s, d2, cluster.Deleted{Found: true, DeleteMarker: true, Null: true, Version: d.Version})
	e, err := s.lookup("k")
	s.no(err)
	equal(s, e, v2)
}

// testConditions tries each condition on a key with an object, on a missing key, and on a key that
// ends in a delete marker.
func testConditions(s *suite) {
	e := s.create("there", cluster.VersioningEnabled)
	s.create("hidden", cluster.VersioningEnabled)
	s.delete("hidden", cluster.VersioningEnabled)
	size := e.Size
	wrong := e.Size + 1
	same := e.Modified.Truncate(time.Second)
	later := e.Modified.Add(time.Second)
	for _, tc := range []struct {
		name string
		c    cluster.Condition

		// The expected errors for the key with an object, and for the two keys without one.
		// fault.Other stands for no error.
		there, elsewhere fault.Kind
	}{
		{"none", cluster.Condition{}, fault.Other, fault.Other},
		{"match", cluster.Condition{IfMatch: e.ETag}, fault.Other, fault.NotFound},
		{"match any", cluster.Condition{IfMatch: "*"}, fault.Other, fault.NotFound},
		{"match other", cluster.Condition{IfMatch: "x"}, fault.Precondition, fault.NotFound},
		{"none match any", cluster.Condition{IfNoneMatch: "*"}, fault.Precondition, fault.Other},
		{"none match same", cluster.Condition{IfNoneMatch: e.ETag}, fault.Precondition, fault.Other},
		{"none match other", cluster.Condition{IfNoneMatch: "x"}, fault.Other, fault.Other},
		{"size", cluster.Condition{IfSize: &size}, fault.Other, fault.NotFound},
		{"other size", cluster.Condition{IfSize: &wrong}, fault.Precondition, fault.NotFound},
		{"modified", cluster.Condition{IfModified: &same}, fault.Other, fault.NotFound},
		{"modified later", cluster.Condition{IfModified: &later}, fault.Precondition, fault.NotFound},
	} {
		for key, kind := range map[string]fault.Kind{"there": tc.there, "missing": tc.elsewhere,
			"hidden": tc.elsewhere} {
			// The lookup fails for a missing key, and then gives the zero entry, which can be
			// compared too.
			before, _ := s.lookup(key)
			r := cluster.CreateEntryRequest{
				Bucket:     s.bucket,
				Versioning: cluster.VersioningEnabled,
				Entry:      s.entry(key),
				Condition:  tc.c,
			}
			del := cluster.DeleteEntryRequest{
				LookupRequest: cluster.LookupRequest{Bucket: s.bucket, Key: key},
				Versioning:    cluster.VersioningEnabled,
				Modified:      day,
				Condition:     tc.c,
			}
			// If the condition fails, neither a write nor a deletion may change the key.
			if kind != fault.Other {
				_, err := s.ns.CreateEntry(s.ctx, r)
				s.want(err, kind)
				_, err = s.ns.DeleteEntry(s.ctx, del)
				s.want(err, kind)
				after, _ := s.lookup(key)
				equal(s, after, before)
				continue
			}

			// The condition holds. Remove the new version afterwards, so that the next case starts
			// from the same state.
			made, err := s.ns.CreateEntry(s.ctx, r)
			s.no(err)
			del.LookupRequest.Version = made.Version
			if tc.c.IfNoneMatch == "*" || tc.c.IfNoneMatch == e.ETag {
				del.Condition = cluster.Condition{} // the new version would fail this condition
			}
			_, err = s.ns.DeleteEntry(s.ctx, del)
			s.no(err)
		}
	}
	// The guard is still there after a CreateEntry whose condition did not hold.
	last := s.entry("there")
	_, err := s.ns.CreateEntry(s.ctx,
		cluster.CreateEntryRequest{Bucket: s.bucket, Entry: last, Condition: cluster.Condition{IfNoneMatch: "*"}})
	s.want(err, fault.Precondition)
	_, err = s.ns.CreateEntry(s.ctx, cluster.CreateEntryRequest{Bucket: s.bucket, Entry: last})
	s.no(err)
}

// testUpdateEntry changes the attributes of a noncurrent and of the current version.
func testUpdateEntry(s *suite) {
	old := s.create("k", cluster.VersioningEnabled)
	cur := s.create("k", cluster.VersioningEnabled)
	// An empty value is stored, but a nil value removes the attribute.
	set := []cluster.Attribute{
		{ID: cluster.AttrPolicy, Value: []byte{}},
		{ID: cluster.AttrTags, Value: nil},
		{ID: cluster.AttrLegalHold, Value: cluster.EncodeLegalHold(false)},
	}
	for _, want := range []cluster.Entry{old, cur} {
		r := cluster.UpdateEntryRequest{
			LookupRequest: cluster.LookupRequest{Bucket: s.bucket, Key: "k", Version: want.Version},
			Set:           set,
		}
		want.Latest = want.Version == cur.Version
		if want.Latest {
			r.Version = cluster.VersionID{} // the zero id selects the current version
		}
		got, err := s.ns.UpdateEntry(s.ctx, r)
		s.no(err)
		want.Attrs = []cluster.Attribute{
			want.Attrs[0], // the ACL, which was not changed
			{ID: cluster.AttrLegalHold, Value: cluster.EncodeLegalHold(false)},
			{ID: cluster.AttrPolicy, Value: []byte{}},
		}
		equal(s, got, want)
		got, err = s.ns.Lookup(s.ctx, r.LookupRequest)
		s.no(err)
		equal(s, got, want)
	}
	s.collected([]cluster.Link{old.Content, cur.Content}, old.Content, cur.Content) // both objects remain

	// The update fails for a missing key, for a key that ends in a delete marker, and for the
	// marker itself.
	_, err := s.ns.UpdateEntry(s.ctx,
		cluster.UpdateEntryRequest{Bucket: s.bucket, Key: "none", Set: set})
	s.want(err, fault.NotFound)
	d := s.delete("k", cluster.VersioningEnabled)
	_, err = s.ns.UpdateEntry(s.ctx,
		cluster.UpdateEntryRequest{Bucket: s.bucket, Key: "k", Set: set})
	s.want(err, fault.NotFound)
	_, err = s.ns.UpdateEntry(
		s.ctx,
		cluster.UpdateEntryRequest{
			LookupRequest: cluster.LookupRequest{Bucket: s.bucket, Key: "k", Version: d.Version},
			Set:           set,
		},
	)
	s.want(err, fault.MethodNotAllowed)
}
