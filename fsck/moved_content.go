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

// A copy that was made by 0.2.0 has a random id, which means that it has no lineage. Only its bytes
// say which name it belongs to. They are accepted if they have the name's size, its MD5, and its
// additional checksum if it has one. An object that is encrypted with the cluster key must also
// open with the name's own key. Other names have nothing to compare with: their ETags are random.

// Limits of the search by content, which must try objects one by one.
const (
	maxCombinations = 256     // of candidates, for one part with several pieces
	maxDecryptions  = 1 << 21 // of a first chunk with a key, for all names together: some minutes
)

// contentSearch has the objects without a name that have the size of a lost one. Each is read at
// most once for its MD5, and only if a name of its size has found no object by its lineage.
type contentSearch struct {
	mu          sync.Mutex // held while a name is searched
	bySize      map[int64][]cluster.Link
	byMD5       map[int64]map[string][]cluster.Link // by size and ETag
	decryptions int
}

// fill adds the objects without a name, except those whose lineage says whose they are.
func (x *contentSearch) fill(unnamed []candidate, lineages map[relocate.Lineage][]candidate) {
	x.bySize = map[int64][]cluster.Link{}
	x.byMD5 = map[int64]map[string][]cluster.Link{}
	for _, c := range unnamed {
		if len(lineages[relocate.LineageOf(c.link.Object)]) != 1 {
			x.bySize[c.size] = append(x.bySize[c.size], c.link)
		}
	}
}

// byContent returns objects that have the bytes of a content, one for each of c.Objects. It returns
// nil if none of these is lost, or if it finds none.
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

// plain finds the object of a content that is one object and not encrypted.
func (s *search) plain(ctx context.Context, c *relocate.Content) []cluster.Link {
	x := &s.contents
	if len(x.bySize[c.Size]) == 0 {
		return nil
	}
	if x.byMD5[c.Size] == nil {
		x.byMD5[c.Size] = map[string][]cluster.Link{}
		for _, l := range x.bySize[c.Size] {
			if h := md5.New(); s.read(ctx, l, c.Size, h) {
				sum := hex.EncodeToString(h.Sum(nil))
				x.byMD5[c.Size][sum] = append(x.byMD5[c.Size][sum], l)
			}
		}
	}
	same := x.byMD5[c.Size][c.ETag]
	for i, l := range same {
		if c.Checksum.Algorithm == cluster.ChecksumNone || s.matches(ctx, c, []cluster.Link{l}, nil) {
			if len(same) > 1 { // the last one stays, so that more names can get clones
				x.byMD5[c.Size][c.ETag] = without(same, i)
			}
			return []cluster.Link{l}
		}
	}
	return nil
}

// without removes element i, and keeps the order. It is cheap near the beginning.
func without(list []cluster.Link, i int) []cluster.Link {
	copy(list[1:], list[:i])
	return list[1:]
}

// encrypted finds the object of a content that is encrypted with the cluster key.
func (s *search) encrypted(ctx context.Context, k keyOf, c *relocate.Content) []cluster.Link {
	envelope, err := sse.DecodeEnvelope(c.Envelope)
	if err != nil || envelope.Method != sse.Managed || s.o.ObjectKey == nil {
		return nil
	}
	if c.Part > 0 && !hasMD5(c) { // a part that was uploaded again has the same key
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
	x := &s.contents
	size := c.Objects[0].Size
	sealed := sse.Content{Key: key, Part: c.Part, Size: c.Size}
	_, firstChunk := sealed.Stored(0, 1)
	for i, l := range x.bySize[size] {
		x.decryptions++
		if x.decryptions > maxDecryptions {
			break
		}
		opens := s.read(ctx, l, firstChunk, sealed.Decrypt(io.Discard, 0, 1))
		if opens && s.matches(ctx, c, []cluster.Link{l}, &sealed) {
			x.bySize[size] = without(x.bySize[size], i)
			return []cluster.Link{l}
		}
	}
	return nil
}

// pieces finds the objects of a part with several pieces. Only the whole part has an MD5, so it
// tries the combinations that begin with chosen, at most *left of them.
func (s *search) pieces(ctx context.Context, c *relocate.Content, chosen []cluster.Link, left *int) []cluster.Link {
	if len(chosen) == len(c.Objects) {
		*left--
		if s.matches(ctx, c, chosen, nil) {
			return chosen
		}
		return nil
	}
	next := c.Objects[len(chosen)]
	candidates := []cluster.Link{next.Content}
	if s.lost[next.Content] {
		candidates = s.contents.bySize[next.Size]
	}
	if len(candidates) == 0 {
		*left = 0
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

// matches reads objects in the place of c.Objects, and compares their bytes with all that the name
// knows about them. sealed is nil unless they are encrypted.
func (s *search) matches(ctx context.Context, c *relocate.Content, links []cluster.Link, sealed *sse.Content) bool {
	var sum hash.Hash
	etag := md5.New()
	w := io.Writer(etag)
	if !c.Checksum.Composite {
		sum = s3.ChecksumAlgorithm(c.Checksum.Algorithm).NewHash()
	}
	if sum != nil {
		w = io.MultiWriter(etag, sum)
	}
	if sealed != nil {
		w = sealed.Decrypt(w, 0, c.Size)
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

// read writes the first bytes of an object to w, and reports whether that has worked.
func (s *search) read(ctx context.Context, l cluster.Link, length int64, w io.Writer) bool {
	server := s.objects[l.Server]
	return server != nil && server.ReadObject(ctx, l.Object, 0, length, w) == nil
}
