package gateway

import (
	"bytes"
	"context"
	"maps"
	"strconv"
	"strings"

	"ostor/gateway/internal/content"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// completeChecksum computes the checksum and the size of a multipart object from what is stored
// with its parts. It compares them with the checksum, type and size that the client sent. The
// parameter "given" is the client's checksum. If a part does not exist, it returns no checksum and
// no error, and leaves the refusal to the name server.
func (c *call) completeChecksum(
	ctx context.Context, ns cluster.Keys, u *cluster.Upload, parts []cluster.CompletePart, given s3.Checksum,
) (_ cluster.Checksum, size int64, _ error) {
	algorithm := s3.ChecksumAlgorithm(u.Template.Checksum.Algorithm)
	composite := u.Template.Checksum.Composite
	kind := strings.ToUpper(c.header("X-Amz-Checksum-Type"))
	if kind != "" && kind != shownChecksum(u.Template.Checksum).Type() {
		return cluster.Checksum{}, 0, invalidRequest("The upload was created using the " +
			shownChecksum(u.Template.Checksum).Type() +
			" checksum mode. The complete request must use the same checksum mode.")
	}
	if given.Algorithm != s3.ChecksumNone && algorithm != s3.ChecksumNone && given.Algorithm != algorithm {
		return cluster.Checksum{}, 0, invalidRequest("The upload was created using a " + algorithm.String() +
			" checksum, and the complete request has a " + given.Algorithm.String() + " checksum.")
	}
	if algorithm == s3.ChecksumNone && given.Algorithm > s3.ChecksumSHA256 {
		// For an upload without an algorithm, Amazon accepts only the algorithms up to SHA-256,
		// which are the older ones.
		return cluster.Checksum{}, 0, invalidRequest("Checksum Type mismatch occurred, expected checksum Type: null, " +
			"actual checksum Type: " + strings.ToLower(given.Algorithm.String()))
	}
	// A request that completes the upload of a replica or an import need not repeat the checksums
	// of the parts. The command ostor migrate sends the checksum of the whole object instead.
	if composite && !c.hasOriginal() {
		if err := requirePartChecksums(algorithm, parts); err != nil {
			return cluster.Checksum{}, 0, err
		}
	}

	// Add up what the name server has stored about the parts.
	sums, partAlgorithm, err := c.recordedChecksums(ctx, ns, u, parts)
	if err != nil || len(sums) < len(parts) {
		return cluster.Checksum{}, 0, err
	}
	for i := range sums {
		size += sums[i].Size
	}
	if sizeWanted := c.header("X-Amz-Mp-Object-Size"); sizeWanted != "" {
		if want, err := strconv.ParseInt(sizeWanted, 10, 64); err != nil || want != size {
			return cluster.Checksum{}, 0, invalidRequest(
				"The provided x-amz-mp-object-size header value does not match what was computed.")
		}
	}

	if algorithm == s3.ChecksumNone {
		// The upload has no algorithm. Use the algorithm of the parts, which is CRC64NVME unless
		// the client sent other checksums with them. A checksum of another algorithm can't be
		// verified, and is ignored, as at Amazon.
		if given.Algorithm != partAlgorithm {
			given = s3.Checksum{}
		}
		// If the parts' checksums cannot be combined into one of the full object, the object gets a
		// composite checksum, but only if the client has sent one.
		if given.Algorithm == s3.ChecksumNone && !partAlgorithm.FullObject() {
			return cluster.Checksum{}, size, nil // the object gets no checksum
		}
		algorithm = partAlgorithm
		composite = given.Composite || !partAlgorithm.FullObject()
	}
	sum, err := s3.CombineChecksums(algorithm, composite, sums)
	if err != nil {
		return cluster.Checksum{}, 0, err
	}
	if given.Value != nil && !bytes.Equal(given.Value, sum.Value) {
		return cluster.Checksum{}, 0, s3.ErrBadDigest.With(
			"The " + algorithm.String() + " you specified did not match the calculated checksum.")
	}
	return content.ChecksumOf(sum), size, nil
}

// requirePartChecksums refuses a completion that does not repeat the checksum of each part. Amazon
// demands them for a composite checksum.
func requirePartChecksums(a s3.ChecksumAlgorithm, parts []cluster.CompletePart) error {
	for i := range parts {
		given := s3.ChecksumAlgorithm(parts[i].Checksum.Algorithm)
		if given == a {
			continue
		}
		number := strconv.Itoa(int(parts[i].Number))
		if given != s3.ChecksumNone {
			return s3.ErrBadDigest.With("The " + strings.ToLower(given.String()) + " you specified for part " + number +
				" did not match what we received.")
		}
		return invalidRequest("The upload was created using a " + strings.ToLower(a.String()) + " checksum. The " +
			"complete request must include the checksum for each part. It was missing for part " + number +
			" in the request.")
	}
	return nil
}

// takeChecksum removes the x-amz-checksum-* header from a CompleteMultipartUpload and returns its
// value. In that operation the header is about the whole object, but the code that reads the body
// would take it for the checksum of the body.
func (c *call) takeChecksum() (s3.Checksum, error) {
	var given s3.Checksum
	// Work on a copy of the headers, which are shared with the request that net/http keeps.
	h := maps.Clone(c.r.Header)
	c.r.Header = h
	for name, v := range h {
		if !strings.HasPrefix(name, "X-Amz-Checksum-") {
			continue
		}
		a, ok := s3.ChecksumOfHeader(strings.ToLower(name))
		if !ok { // a header such as x-amz-checksum-type has no checksum
			continue
		}
		if given.Algorithm != s3.ChecksumNone || len(v) != 1 {
			return given, invalidRequest("Expecting a single x-amz-checksum- header.")
		}
		var err error
		// The second result, the number of parts of a composite checksum, is not needed.
		given, _, err = s3.ParseChecksum(a, v[0])
		if err != nil {
			return given, err
		}
		delete(h, name)
	}
	return given, nil
}

// recordedChecksums reads the size and the checksum of the given parts from the name server, in
// their order. The result "same" is their algorithm if all have the same one. It returns fewer
// results if a part does not exist, and InvalidPart if the client has sent a checksum that differs
// from the stored one.
func (c *call) recordedChecksums(
	ctx context.Context, ns cluster.Keys, u *cluster.Upload, parts []cluster.CompletePart,
) (sums []s3.PartChecksum, same s3.ChecksumAlgorithm, err error) {
	sums = make([]s3.PartChecksum, 0, len(parts))

	// Walk through the stored parts and the given ones together. Both are sorted by number, and
	// parts[len(sums)] is the next one to find.
	const defaultLimit = 0 // the name server chooses the size of its pages
	after := parts[0].Number - 1
	for more := true; more && len(sums) < len(parts); {
		var page []cluster.Part
		page, more, err = ns.ListParts(ctx, c.bkt.ID, c.key, u.ID, after, defaultLimit)
		if err != nil {
			return nil, s3.ChecksumNone, err
		}
		for i := range page {
			p := &page[i]
			after = p.Number
			if len(sums) == len(parts) || p.Number < parts[len(sums)].Number {
				continue // the client has not listed this part in its request
			}
			want := &parts[len(sums)]
			if p.Number > want.Number { // the wanted part does not exist
				return nil, s3.ChecksumNone, nil
			}
			if !fitsChecksum(want.Checksum, p.Checksum) {
				return nil, s3.ChecksumNone, s3.ErrInvalidPart
			}
			switch a := s3.ChecksumAlgorithm(p.Checksum.Algorithm); {
			case len(sums) == 0:
				same = a
			case same != a:
				same = s3.ChecksumNone
			}
			sums = append(sums, s3.PartChecksum{Value: p.Checksum.Value, Size: p.Size})
		}
		if len(page) == 0 {
			break
		}
	}
	return sums, same, nil
}
