package fsck

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/hex"
	"hash"
	"io"
	"slices"
	"sync"

	"ostor/gateway/s3"
	"ostor/gateway/sse"
	"ostor/internal/cluster"
	"ostor/internal/ops/relocate"
)

// When release 0.2.0 moved an object, it gave the copy a random id, which has nothing in common
// with the old id. So only the bytes of such a copy show which name it belongs to. A candidate is
// accepted if its bytes have the size and the MD5 in the name's entry, and the additional checksum
// if the entry has one. An object that is encrypted with the cluster key must also decrypt with the
// object key in that entry. An unencrypted name whose ETag is no MD5 has nothing to compare with,
// and is not searched for.

// Limits of the search by content, which must try objects one by one.
const (
	// maxCombinations is how many combinations of candidates are tried for a part that is stored in
	// several objects.
	maxCombinations = 256
	// maxDecryptions is how often a search tries to decrypt the first chunk of a candidate, for all
	// names together. That takes some minutes.
	maxDecryptions = 1 << 21
)

// contentSearch has the candidates for the search by content: the objects that have no name, and
// whose size is that of a lost object. A candidate is read for its MD5 at most once, and only if
// the search by id has failed for a name of its size.
type contentSearch struct {
	mu     sync.Mutex // held while a name is searched
	bySize map[int64][]cluster.Link
	// byMD5 has the candidates that have been read, by their size and then by their MD5 as an ETag.
	byMD5       map[int64]map[string][]cluster.Link
	decryptions int
}

// fill adds the objects in the list "unnamed" as candidates. It leaves out an object whose id marks
// it as the only copy of a lost object, because byLineage links the lost object's name to that
// copy.
func (x *contentSearch) fill(unnamed []candidate, lineages map[relocate.Lineage][]candidate) {
	x.bySize = map[int64][]cluster.Link{}
	x.byMD5 = map[int64]map[string][]cluster.Link{}
	for _, c := range unnamed {
		if len(lineages[relocate.LineageOf(c.link.Object)]) != 1 {
			x.bySize[c.size] = append(x.bySize[c.size], c.link)
		}
	}
}

// byContent returns objects that have the bytes of a version or part, one for each of c.Objects. It
// returns nil if none of c.Objects is lost, or if it finds no match.
func (s *search) byContent(ctx context.Context, k keyOf, c *relocate.Content) []cluster.Link {
	if !slices.ContainsFunc(c.Objects, func(o cluster.Piece) bool { return s.lost[o.Content] }) {
		return nil
	}
	s.contents.mu.Lock()
	defer s.contents.mu.Unlock()
	switch {
	case c.Envelope != nil:
		return s.encrypted(ctx, k, c)
	case !hasMD5(c):
		return nil
	case len(c.Objects) == 1:
		return s.plain(ctx, c)
	}
	left := maxCombinations
	return s.pieces(ctx, c, nil, &left)
}

func hasMD5(c *relocate.Content) bool {
	return s3.IsMD5(c.ETag)
}

// plain finds the moved object of an unencrypted version or part that consists of one object.
func (s *search) plain(ctx context.Context, c *relocate.Content) []cluster.Link {
	// x has the candidates: the objects that have no name, and the size of a lost object.
	x := &s.contents
	if len(x.bySize[c.Size]) == 0 {
		return nil
	}
	// The first search for a size computes the MD5 of all candidates of that size.
	if x.byMD5[c.Size] == nil {
		x.byMD5[c.Size] = map[string][]cluster.Link{}
		for _, l := range x.bySize[c.Size] {
			if h := md5.New(); s.read(ctx, l, c.Size, h) {
				sum := hex.EncodeToString(h.Sum(nil))
				x.byMD5[c.Size][sum] = append(x.byMD5[c.Size][sum], l)
			}
		}
	}
	// The ETag of such a version or part is the MD5 of its bytes. Take the first candidate with
	// that MD5 that also has the right checksum, if c has a checksum.
	same := x.byMD5[c.Size][c.ETag]
	for i, l := range same {
		if c.Checksum.Algorithm == cluster.ChecksumNone || s.matches(ctx, c, []cluster.Link{l}, nil) {
			// Remove the object from the candidates, so that the next name with these bytes gets
			// another object. But keep the last candidate, so that further names can get clones of
			// it.
			if len(same) > 1 {
				x.byMD5[c.Size][c.ETag] = without(same, i)
			}
			return []cluster.Link{l}
		}
	}
	return nil
}

// without removes element i from list in place, and keeps the order of the others. It copies only
// the elements before i.
func without(list []cluster.Link, i int) []cluster.Link {
	copy(list[1:], list[:i])
	return list[1:]
}

// encrypted finds the moved object of a version or part that is encrypted with the cluster key.
func (s *search) encrypted(ctx context.Context, k keyOf, c *relocate.Content) []cluster.Link {
	// The method Managed is SSE-S3.
	envelope, err := sse.DecodeEnvelope(c.Envelope)
	if err != nil || envelope.Method != sse.Managed || s.o.ObjectKey == nil {
		return nil
	}
	// If a client has uploaded a part twice, both objects decrypt with the same key. Only an MD5
	// can tell them apart.
	if c.Part > 0 && !hasMD5(c) {
		return nil
	}
	outer, err := s.o.ObjectKey(ctx, envelope.Outer)
	if err != nil {
		return nil
	}
	key, ok := envelope.Open(outer, sse.ObjectRef{Bucket: k.bucket, Key: k.key})
	if !ok {
		return nil
	}

	// Decrypting the first byte needs only the first chunk, and rules out most candidates cheaply.
	x := &s.contents
	size := c.Objects[0].Size
	content := sse.Content{Key: key, Part: c.Part, Size: c.Size}
	const offset, length = 0, 1
	_, firstChunk := content.Stored(offset, length)
	// The candidates are the objects without a name that have the right size. x.decryptions counts
	// the tries for all names together.
	for i, l := range x.bySize[size] {
		x.decryptions++
		if x.decryptions > maxDecryptions {
			break
		}
		opens := s.read(ctx, l, firstChunk, content.Decrypt(io.Discard, offset, length))
		if opens && s.matches(ctx, c, []cluster.Link{l}, &content) {
			x.bySize[size] = without(x.bySize[size], i)
			return []cluster.Link{l}
		}
	}
	return nil
}

// pieces finds the moved objects of a part that is stored in several objects, its pieces. Only the
// whole part has an MD5, so it tries combinations of candidates recursively. chosen has the
// candidates for the first pieces. *left is the number of combinations that may still be tried.
func (s *search) pieces(ctx context.Context, c *relocate.Content, chosen []cluster.Link, left *int) []cluster.Link {
	// When every piece has a candidate, try that combination.
	if len(chosen) == len(c.Objects) {
		*left--
		if s.matches(ctx, c, chosen, nil) {
			return chosen
		}
		return nil
	}

	// If a piece is not lost, the only candidate for it is its present object.
	next := c.Objects[len(chosen)]
	candidates := []cluster.Link{next.Content}
	if s.lost[next.Content] {
		candidates = s.contents.bySize[next.Size]
	}
	if len(candidates) == 0 {
		*left = 0 // without a candidate for this piece, no combination can match
	}
	for _, l := range candidates {
		if *left <= 0 {
			break
		}
		if found := s.pieces(ctx, c, append(chosen, l), left); found != nil {
			return found
		}
	}
	return nil
}

// matches reads the objects in the argument "links", which are candidates to replace c.Objects. It
// reports whether their bytes have the MD5 and the checksum of c, as far as c has these. The
// argument "encrypted" says how to decrypt the objects, and is nil if they are not encrypted.
func (s *search) matches(ctx context.Context, c *relocate.Content, links []cluster.Link, encrypted *sse.Content) bool {
	var sum hash.Hash
	etag := md5.New()
	w := io.Writer(etag)
	// A composite checksum is computed from the checksums of parts, so it is not checked here.
	// "sum" is nil for such a checksum, and if c has none.
	if !c.Checksum.Composite {
		sum = s3.ChecksumAlgorithm(c.Checksum.Algorithm).NewHash()
	}
	if sum != nil {
		w = io.MultiWriter(etag, sum)
	}
	if encrypted != nil {
		w = encrypted.Decrypt(w, 0, c.Size)
	}
	for i, l := range links {
		if !s.read(ctx, l, c.Objects[i].Size, w) {
			return false
		}
	}
	if sum != nil && !bytes.Equal(sum.Sum(nil), c.Checksum.Value) {
		return false
	}
	return !hasMD5(c) || hex.EncodeToString(etag.Sum(nil)) == c.ETag
}

// read writes the first length bytes of an object to w, and reports whether that has succeeded.
func (s *search) read(ctx context.Context, l cluster.Link, length int64, w io.Writer) bool {
	server := s.objects[l.Server]
	return server != nil && server.ReadObject(ctx, l.Object, 0, length, w) == nil
}
