package clustertest

import (
	"slices"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// testFromParts creates objects whose bytes are in parts, without an upload. A request must end the
// guards of all its parts, or of none.
func testFromParts(s *suite) {
	newParts := func() []cluster.Part {
		return []cluster.Part{
			{Number: 1, Size: 7, Content: s.guarded("k"), ETag: "a", Modified: day},
			{Number: 4, Size: 5, Content: s.guarded("k"), ETag: "b", Modified: day},
			{Number: 9, ETag: "c", Modified: day},
		}
	}
	r := cluster.CreateEntryRequest{Bucket: s.bucket, Entry: s.entry("k")}
	before := r.Entry.Content
	// An entry that has both a Content and parts is refused.
	s.want(errorOf(s.ns.CreateFromParts(s.ctx, r, newParts())), fault.Invalid)
	s.no(s.ns.DropGuard(s.ctx, []cluster.Link{before}))
	r.Entry.Content = cluster.Link{}
	r.Entry.Size = 12
	r.Entry.ETag = "whole-3"

	// 1. The parts get their offsets, and the object is found and read like any other.
	parts := newParts()
	e, err := s.ns.CreateFromParts(s.ctx, r, parts)
	s.no(err)
	found, err := s.lookup("k")
	s.no(err)
	equal(s, found, e)
	if e.PartCount != 3 || e.Table.IsZero() {
		s.Fatalf("the object has %d parts in table %s", e.PartCount, e.Table)
	}
	got, err := s.ns.Parts(s.ctx, s.bucket, "k", e.Table, 0 /* offset */, 0 /* limit */)
	s.no(err)
	want := slices.Clone(parts)
	want[1].Offset = 7
	want[2].Offset = 12
	equal(s, got, want)
	s.collected([]cluster.Link{parts[0].Content, parts[1].Content}, parts[0].Content, parts[1].Content) // both remain

	// 2. A wrong request changes nothing.
	refused := newParts()
	refused[1].Content = parts[1].Content // an object whose guard has ended
	s.want(errorOf(s.ns.CreateFromParts(s.ctx, r, refused)), fault.GuardGone)
	refused = newParts()
	refused[1].Number = 1
	s.want(errorOf(s.ns.CreateFromParts(s.ctx, r, refused)), fault.PartOrder)
	refused = newParts()
	s.want(errorOf(s.ns.CreateFromParts(s.ctx, r, nil)), fault.Invalid)
	s.want(errorOf(s.ns.CreateFromParts(s.ctx, r, refused[:1])), fault.Invalid) // the part has only 7 of the 12 bytes
	r.Condition = cluster.Condition{IfNoneMatch: "*"}
	s.want(errorOf(s.ns.CreateFromParts(s.ctx, r, refused)), fault.Precondition)
	found, err = s.lookup("k")
	s.no(err)
	equal(s, found, e)

	// 3. The refused request can be sent again, because its guards have not ended. The parts of the
	// replaced object are freed.
	r.Condition = cluster.Condition{}
	_, err = s.ns.CreateFromParts(s.ctx, r, refused)
	s.no(err)
	s.collected([]cluster.Link{parts[0].Content, parts[1].Content, refused[0].Content, refused[1].Content},
		refused[0].Content, refused[1].Content)
}

// errorOf drops the entry from the results of a call.
func errorOf(_ cluster.Entry, err error) error { return err }

// testPieces uploads parts whose bytes are in several objects.
func testPieces(s *suite) {
	// newPart returns a part with this many pieces, each of which is a guarded object.
	newPart := func(number int32, pieces int) cluster.Part {
		p := cluster.Part{Number: number, ETag: "e", Modified: day}
		for range pieces {
			p.Pieces = append(p.Pieces, cluster.Piece{Size: cluster.MinPartBytes, Content: s.guarded("k")})
			p.Size += cluster.MinPartBytes
		}
		return p
	}
	links := func(parts ...cluster.Part) (all []cluster.Link) {
		for i := range parts {
			for l := range parts[i].Objects {
				all = append(all, l)
			}
		}
		return all
	}

	// 1. A part with pieces can be replaced, and a wrong part is refused.
	id, _ := s.upload("k", 0 /* parts */)
	replaced := newPart(1, 3)
	one := newPart(1, 70)
	two := newPart(2, 2)
	for _, p := range []cluster.Part{replaced, one, two} {
		s.no(s.ns.PutPart(s.ctx, s.bucket, "k", id, p))
	}
	bad := newPart(3, 2)
	bad.Size++
	s.want(s.ns.PutPart(s.ctx, s.bucket, "k", id, bad), fault.Invalid)
	bad = newPart(3, 2)
	bad.Pieces[1].Content = two.Pieces[0].Content // PutPart has used up this object's guard
	s.want(s.ns.PutPart(s.ctx, s.bucket, "k", id, bad), fault.GuardGone)
	got, _, err := s.ns.ListParts(s.ctx, s.bucket, "k", id, 0 /* after */, 0 /* limit */)
	s.no(err)
	equal(s, got, []cluster.Part{one, two})
	s.collected(links(replaced, one, two), links(one, two)...) // the pieces of the replaced part are freed

	// 2. The completed object has all pieces, and ReplaceLink can replace a single piece.
	e, err := s.ns.CompleteUpload(s.ctx, s.complete("k", id, []cluster.Part{one, two}))
	s.no(err)
	two.Offset = one.Size
	old := one.Pieces[5].Content
	moved := s.guarded("k")
	s.no(s.ns.ReplaceLink(s.ctx, cluster.ReplaceLinkRequest{Bucket: s.bucket, Key: "k", Old: old, New: moved}))
	one.Pieces[5].Content = moved
	got, err = s.ns.Parts(s.ctx, s.bucket, "k", e.Table, 0 /* offset */, 0 /* limit */)
	s.no(err)
	equal(s, got, []cluster.Part{one, two})
	got, err = s.ns.Parts(s.ctx, s.bucket, "k", e.Table, one.Size, 0 /* limit */)
	s.no(err)
	equal(s, got, []cluster.Part{two})
	s.collected(append(links(one, two), old), links(one, two)...) // only the old piece is freed

	// 3. Pieces are freed when their object is replaced, and when their upload is aborted.
	id, _ = s.upload("k", 0 /* parts */)
	three := newPart(1, 600)
	s.no(s.ns.PutPart(s.ctx, s.bucket, "k", id, three))
	s.no(s.ns.AbortUpload(s.ctx, s.bucket, "k", id))
	s.create("k", cluster.Unversioned)
	s.collected(links(one, two, three))
}
