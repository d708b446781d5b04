package clustertest

import (
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// testReplaceLink replaces links in all places that can have one. Nothing else may change.
func testReplaceLink(s *suite) {
	// replace points a version or a part to a new object, and returns its link. It checks that the
	// old object is freed.
	replace := func(key string, v cluster.VersionID, old cluster.Link) cluster.Link {
		s.Helper()
		r := cluster.ReplaceLinkRequest{Bucket: s.bucket, Key: key, Version: v, Old: old, New: s.guarded(key)}
		s.no(s.ns.ReplaceLink(s.ctx, r))
		s.no(s.ns.ReplaceLink(s.ctx, r)) // a retry, as after a lost reply
		s.collect()
		if s.Collect == nil {
			return r.New
		}
		if s.Links.Has(old) || !s.Links.Has(r.New) {
			s.Errorf("%s: the old object exists: %t, the new one: %t", key, s.Links.Has(old), s.Links.Has(r.New))
		}
		return r.New
	}
	check := func(want cluster.Entry) {
		s.Helper()
		got, err := s.ns.Lookup(s.ctx, cluster.LookupRequest{Bucket: s.bucket, Key: want.Key, Version: want.Version})
		s.no(err)
		equal(s, got, want)
	}

	// 1. Replace the links of the current version and of noncurrent ones, including the null
	//    version.
	null := s.create("k", cluster.Unversioned)
	old := s.create("k", cluster.VersioningEnabled)
	cur := s.create("k", cluster.VersioningEnabled)
	null.Latest = false
	old.Latest = false
	for _, e := range []*cluster.Entry{&cur, &old, &null} {
		e.Content = replace("k", e.Version, e.Content)
	}
	for _, e := range []cluster.Entry{cur, old, null} {
		check(e)
	}

	// The time at which a long upload began decides who owns it. That time is in the id of the
	// content, and must survive when the content is replaced.
	long := s.entry("long")
	begun := long.Content.Object.Made()
	long.Modified = begun.Add(cluster.LongUpload).UTC()
	long, err := s.ns.CreateEntry(s.ctx, cluster.CreateEntryRequest{Bucket: s.bucket, Entry: long})
	s.no(err)
	for range 2 {
		time.Sleep(2 * time.Millisecond) // so that the next id has a later time
		long.MoveTo(replace("long", long.Version, long.Content))
		check(long)
		if shown := listed(long); !shown.Begun().Equal(begun) {
			s.Errorf("after a move the upload began at %v, want %v", shown.Begun(), begun)
		}
	}

	// 2. Replace the link of a part: while its upload runs, and after the upload is completed.
	id := cluster.NewUploadID()
	s.no(s.ns.CreateUpload(s.ctx, s.bucket, cluster.Upload{ID: id, Key: "mp", Initiated: day}))
	part := cluster.Part{Number: 7, Size: 5, Content: s.guarded("mp"), ETag: "e", Modified: day,
		Checksum: cluster.Checksum{Algorithm: cluster.ChecksumCRC32C, Value: []byte{1, 2, 3, 4}}}
	s.no(s.ns.PutPart(s.ctx, s.bucket, "mp", id, part))
	part.Content = replace("mp", cluster.VersionID{}, part.Content)
	parts, _, err := s.ns.ListParts(s.ctx, s.bucket, "mp", id, 0 /* after */, 0 /* limit */)
	s.no(err)
	equal(s, parts, []cluster.Part{part})
	mp, err := s.ns.CompleteUpload(s.ctx, cluster.CompleteUploadRequest{Bucket: s.bucket, Key: "mp", ID: id,
		Parts: []cluster.CompletePart{{Number: 7, ETag: "e"}}, Modified: day, ETag: "x-1"})
	s.no(err)
	// Replace the part's link twice: first while the records of the completed upload still contain
	// that link too, and then after the garbage collector has removed these records.
	r := cluster.ReplaceLinkRequest{Bucket: s.bucket, Key: "mp", Old: part.Content, New: s.guarded("mp")}
	s.no(s.ns.ReplaceLink(s.ctx, r))
	part.Content = r.New
	s.collect()
	part.Content = replace("mp", cluster.VersionID{}, part.Content)
	check(mp)
	parts, err = s.ns.Parts(s.ctx, s.bucket, "mp", mp.Table, 0 /* offset */, 0 /* limit */)
	s.no(err)
	equal(s, parts, []cluster.Part{part})

	// 3. ReplaceLink fails if the guard is missing, or if the object was replaced or deleted
	//    meanwhile.
	r = cluster.ReplaceLinkRequest{
		Bucket:  s.bucket,
		Key:     "k",
		Version: cur.Version,
		Old:     cur.Content,
		New:     s.Links.Make(1),
	}
	s.want(s.ns.ReplaceLink(s.ctx, r), fault.GuardGone)
	check(cur)
	// The new object has a guard, but for the wrong key.
	r.New = s.guarded("another key")
	s.want(s.ns.ReplaceLink(s.ctx, r), fault.GuardGone)
	// Nothing has the old link: not the current version, not a version that does not exist, and no
	// part, which a zero version id stands for.
	r.Old = s.Links.Make(1)
	r.New = s.guarded("k")
	s.want(s.ns.ReplaceLink(s.ctx, r), fault.NotFound)
	r.Version = cluster.VersionID{Generation: 1, Sequence: 1 << 40}
	s.want(s.ns.ReplaceLink(s.ctx, r), fault.NotFound)
	r.Version = cluster.VersionID{}
	s.want(s.ns.ReplaceLink(s.ctx, r), fault.NotFound)
	s.no(s.ns.DropGuard(s.ctx, []cluster.Link{r.New}))

	// The new link must be another one, and must name an object server. The bucket must be open.
	r.New = r.Old
	s.want(s.ns.ReplaceLink(s.ctx, r), fault.Invalid)
	r.New = cluster.Link{Object: cluster.NewObjectID()} // a link without a server means an embedded object
	s.want(s.ns.ReplaceLink(s.ctx, r), fault.Invalid)
	s.no(s.ns.SealBucket(s.ctx, s.bucket, 1 /* epoch */, true /* force */))
	r = cluster.ReplaceLinkRequest{Bucket: s.bucket, Key: "k", Version: cur.Version, Old: cur.Content, New: r.Old}
	s.want(s.ns.ReplaceLink(s.ctx, r), fault.NoBucket)
}

// collect lets the name server delete all garbage, if it can.
func (s *suite) collect() {
	s.Helper()
	if s.Collect != nil {
		s.no(s.Collect(s.ctx))
	}
}

// testRefuseGuards goes through the removal of an object server. Once RefuseGuards has returned
// Unused, nothing can refer to that server.
func testRefuseGuards(s *suite) {
	os1 := cluster.NewServiceID(cluster.TypeObject, 1)
	os2 := cluster.NewServiceID(cluster.TypeObject, 2)
	// order calls RefuseGuards with an epoch of the volume's descriptor, and checks what still uses
	// the server.
	order := func(server cluster.ServiceID, epoch cluster.Epoch, o cluster.GuardOrder, want cluster.ServerUse) {
		s.Helper()
		use, err := s.ns.RefuseGuards(s.ctx, server, epoch, o)
		s.no(err)
		equal(s, use, want)
	}
	// guard asks for a guard for a new object on the object server with this number.
	guard := func(server uint64) error {
		return s.ns.Guard(s.ctx, cluster.Guard{Bucket: s.bucket, Key: "k", Content: s.Links.Make(server),
			Timeout: time.Hour})
	}

	// A refusal concerns one object server only. A call with an older epoch cannot undo a newer
	// one.
	order(os2, 5, cluster.GuardsRefused, cluster.Unused)
	s.want(guard(2), fault.GuardGone)
	s.no(guard(1))
	order(os1, 5, cluster.GuardsRefused, cluster.UsedByGuards)
	order(os1, 6, cluster.GuardsAllowed, cluster.UsedByGuards)
	_, err := s.ns.RefuseGuards(s.ctx, os1, 5, cluster.GuardsRefused)
	s.want(err, fault.Stale)
	e := s.entry("k")
	order(os1, 7, cluster.GuardsRefused, cluster.UsedByGuards)
	s.want(guard(1), fault.GuardGone)

	// A running write may finish, unless the order is GuardsEnded.
	cur, err := s.ns.CreateEntry(s.ctx, cluster.CreateEntryRequest{Bucket: s.bucket, Entry: e})
	s.no(err)
	order(os1, 7, cluster.GuardsEnded, cluster.UsedByLinks)
	order(os2, 8, cluster.GuardsAllowed, cluster.Unused)
	if s.Collect == nil {
		return
	}

	// The first server stays in use until its last object has moved, and the old copy is freed.
	s.collect()
	order(os1, 7, cluster.GuardsEnded, cluster.UsedByLinks)
	moved := s.Links.Make(2)
	s.no(s.ns.Guard(s.ctx, cluster.Guard{Bucket: s.bucket, Key: "k", Content: moved, Timeout: time.Hour}))
	s.Links.Fail(1, true) // otherwise the name server may delete the garbage before the next call
	s.no(s.ns.ReplaceLink(s.ctx, cluster.ReplaceLinkRequest{Bucket: s.bucket, Key: "k", Version: cur.Version,
		Old: cur.Content, New: moved}))
	order(os1, 7, cluster.GuardsRefused, cluster.UsedByLinks) // the garbage queue still has the old link
	s.Links.Fail(1, false)
	s.collect()
	order(os1, 7, cluster.GuardsRefused, cluster.Unused)

	// The id of a name server, and an unknown order, are invalid.
	_, err = s.ns.RefuseGuards(s.ctx, cluster.NewServiceID(cluster.TypeName, 1), 9, cluster.GuardsRefused)
	s.want(err, fault.Invalid)
	_, err = s.ns.RefuseGuards(s.ctx, os1, 9, cluster.GuardsEnded+1)
	s.want(err, fault.Invalid)
}
