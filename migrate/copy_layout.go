package migrate

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"math/bits"
	"net/http"
	"regexp"
	"slices"
	"strconv"

	"ostor/internal/cluster"
	"ostor/internal/s3client"
)

// layout says how the bytes of an object become the parts of its copy.
type layout struct {
	pieces  []piece
	guessed bool // the source has not said where its parts end, or it has none
}

// piece is a range of an object that becomes one part.
type piece struct {
	number       int
	offset, size int64

	// inner has the sizes of the source's parts that this piece covers. There are several if they
	// are too small to be parts in ostor.
	inner []int64
}

// isOriginal reports whether the copy surely gets the parts of the source.
func (l layout) isOriginal() bool { return !l.guessed && len(l.sizes()) == len(l.pieces) }

// sizes returns the sizes of the source's parts.
func (l layout) sizes() (all []int64) {
	for _, p := range l.pieces {
		all = append(all, p.inner...)
	}
	return all
}

// These part sizes are for objects that cannot keep their original parts.
const (
	usualPartBytes = 64 << 20
	smallPartBytes = cluster.MinPartBytes // used once the target has refused a request as too large
)

// layoutOf plans the copy of a version. It keeps the parts if it can, so that checksums and reads
// of single parts stay the same.
func (s *Store) layoutOf(ctx context.Context, o *object) (layout, error) {
	n := partsOf(o.keptETag())

	// Some objects are cut up without asking the source for their parts: those that the target has
	// refused as too large, and those with at most one part, or with too many.
	switch {
	case o.tooLarge:
		return evenLayout(o.Size, smallPartBytes), nil
	case n <= 1 && o.Size <= cluster.MaxPutBytes, o.Size == 0:
		l := evenLayout(o.Size, cluster.MaxPutBytes)
		// A single piece has the original's layout, unless the object is empty and has several
		// parts.
		l.guessed = n > 1
		return l, nil
	case n <= 1 || n > cluster.MaxParts:
		return evenLayout(o.Size, usualPartBytes), nil
	}
	parts, err := s.askParts(ctx, o, n, http.MethodHead)
	if parts == nil && err == nil { // SeaweedFS knows partNumber only for GET
		parts, err = s.askParts(ctx, o, n, http.MethodGet)
	}
	if err != nil {
		return layout{}, err
	}

	// Join the parts that are too small for ostor. If the parts are unknown or too large for ostor,
	// guess a usual part size.
	l := layout{pieces: joinSmall(parts)}
	if parts == nil || slices.ContainsFunc(l.pieces, func(p piece) bool { return p.size > cluster.MaxPutBytes }) {
		l = evenLayout(o.Size, likelyPartBytes(o.Size, int64(n)))
	}
	return l, nil
}

// Part numbers can have gaps. askParts gives up after this many numbers in a row without a part.
const (
	// maxFirstGap applies before the first part. It is small, because a store that refuses the
	// parameter partNumber looks like a gap.
	maxFirstGap = 20
	maxGap      = 1000 // applies between two parts
)

// askParts finds the n parts of a version by requesting each part number with the given HTTP
// method. It returns nil unless the answers cover the version exactly: some stores ignore
// partNumber, refuse it, or answer with another part.
func (s *Store) askParts(ctx context.Context, o *object, n int, method string) ([]piece, error) {
	if s.drive != nil {
		return storedParts(o.stored, n), nil
	}
	var parts []piece
	offset := int64(0)
	last := 0 // the number of the last part that was found
	// gap is how far beyond the last part the search goes before it gives up.
	gap := maxFirstGap
	heeded := false // the store has shown that it does not ignore partNumber
	for number := 1; offset < o.Size; number++ {
		if len(parts) == n || number > cluster.MaxParts || number-last > gap {
			return nil, nil
		}
		var h http.Header
		err := retry(ctx, func() error {
			reply, err := s.do(ctx, request{method: method, bucket: o.bucket, key: o.key,
				query: o.query("partNumber", strconv.Itoa(number)), header: o.accept()})
			if s3client.HasStatus(err, http.StatusInternalServerError) {
				return triedError{err} // do not retry: the object can be copied by ranges instead
			}
			if err != nil {
				return err
			}
			h = reply.Header
			return reply.Body.Close()
		})
		switch {
		case s3client.HasStatus(err, http.StatusBadRequest, http.StatusNotFound,
			http.StatusRequestedRangeNotSatisfiable):
			continue // no part has this number
		// Any other refusal means that the store does not serve parts.
		case codeOf(err) != "":
			return nil, nil
		case err != nil:
			return nil, err
		}

		// The part must fit into the rest of the object, and begin where the previous one ends.
		size, _ := strconv.ParseInt(h.Get("Content-Length"), 10, 64) // 0 if it is missing
		from, _, ranged := contentRange(h)
		if size <= 0 || size > o.Size-offset {
			return nil, nil
		}
		if ranged && from != offset {
			return nil, nil
		}
		parts = append(parts, piece{number, offset, size, []int64{size}})
		offset += size
		last = number
		gap = maxGap
		heeded = ranged || size < o.Size
	}
	// If one part is missing although the bytes are complete, the last part is empty. That can be
	// concluded only if the store has heeded partNumber.
	if len(parts) == n-1 && heeded && last < cluster.MaxParts {
		parts = append(parts, piece{last + 1, offset, 0, []int64{0}})
	}
	if len(parts) != n {
		return nil, nil
	}
	return parts, nil
}

// joinSmall merges each part that is too small for ostor with the parts that follow it. Garage
// allows such small parts.
func joinSmall(parts []piece) (joined []piece) {
	for _, p := range parts {
		if n := len(joined); n > 0 && joined[n-1].size < cluster.MinPartBytes {
			joined[n-1].size += p.size
			joined[n-1].inner = append(joined[n-1].inner, p.size)
		} else {
			joined = append(joined, p)
		}
	}
	return joined
}

// likelyPartBytes guesses the size of the n parts of an object. Most clients use a power of two,
// 5 MiB or 15 MiB, and the others whole MiB.
func likelyPartBytes(size, n int64) int64 {
	const mib = 1 << 20
	// least is the smallest size in whole MiB with which n parts hold the object.
	least := divideUp(divideUp(size, n), mib) * mib
	if least*n == size {
		return least
	}
	// Try the next power of two, and then other popular sizes.
	for _, p := range []int64{1 << bits.Len64(uint64(least-1)), 5 * mib, 15 * mib, 10 * mib, 100 * mib} {
		if p >= cluster.MinPartBytes && divideUp(size, p) == n {
			return p
		}
	}
	return least
}

// evenLayout cuts an object into pieces of one size, which is as near to partBytes as ostor allows.
func evenLayout(size, partBytes int64) layout {
	partBytes = min(max(partBytes, cluster.MinPartBytes, divideUp(size, cluster.MaxParts)), cluster.MaxPutBytes)
	l := layout{guessed: true}
	for at := int64(0); at < size || at == 0; at += partBytes { // an empty object gets one piece
		n := min(partBytes, size-at)
		l.pieces = append(l.pieces, piece{len(l.pieces) + 1, at, n, []int64{n}})
	}
	return l
}

func divideUp(a, b int64) int64 { return (a + b - 1) / b }

var multipartETag = regexp.MustCompile(`^[0-9a-fA-F]{32}-([0-9]{1,9})$`)

// partsOf returns the number of parts in a multipart ETag, or 0 for any other ETag.
func partsOf(etag string) int {
	m := multipartETag.FindStringSubmatch(etag)
	if m == nil {
		return 0
	}
	n, _ := strconv.Atoi(m[1]) // the expression allows only digits
	return n
}

// etagOfParts returns the ETag of a multipart object. sums has the MD5s of its parts, one after the
// other.
func etagOfParts(sums []byte) string {
	sum := md5.Sum(sums)
	return hex.EncodeToString(sum[:]) + "-" + strconv.Itoa(len(sums)/md5.Size)
}
