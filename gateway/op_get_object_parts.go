package gateway

import (
	"context"

	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// partRange returns the bytes of part n of an object.
func (g *Gateway) partRange(ctx context.Context, c *call, e *cluster.Entry, n int32) (wantedRange, error) {
	ns, err := c.nameServer()
	if err != nil {
		return wantedRange{}, err
	}
	p, err := findPart(e.Size, n, func(offset int64, limit int) ([]cluster.Part, error) {
		return ns.Parts(ctx, c.bkt.ID, e.Key, e.Table, offset, limit)
	})
	if err != nil {
		return wantedRange{}, err
	}
	// An empty part is not sent as a partial reply, because Content-Range cannot describe an empty
	// range.
	return wantedRange{Offset: p.Offset, Length: p.Size, partial: p.Size > 0, part: &p}, nil
}

// partOfRange returns the part that has exactly the bytes of a range, or nil. Some clients download
// an object in ranges that match its parts, and verify each range with the checksum of its part.
func (c *call) partOfRange(ctx context.Context, e *cluster.Entry, r s3.Range) (*cluster.Part, error) {
	// Only the last part can be smaller than MinPartBytes. So a small range elsewhere matches no
	// part, and the name server need not be asked.
	tooSmall := r.Length < cluster.MinPartBytes && r.Offset+r.Length < e.Size
	if e.PartCount == 0 || tooSmall {
		return nil, nil
	}
	ns, err := c.nameServer()
	if err != nil {
		return nil, err
	}
	const limit = 1 // only the part that contains the offset
	parts, err := ns.Parts(ctx, c.bkt.ID, e.Key, e.Table, r.Offset, limit)
	if err != nil || len(parts) == 0 || parts[0].Offset != r.Offset || parts[0].Size != r.Length {
		return nil, err
	}
	return &parts[0], nil
}

// findPart finds the part with the number n in an object of size bytes. It returns errNoSuchPart
// when the part does not exist. get returns up to limit parts, beginning with the one that contains
// offset, as [cluster.NameServer.Parts] does.
//
// Numbers grow with offsets, and most parts have consecutive numbers and the same size. So findPart
// alternates between a guess from the last part that it saw and a step of a binary search.
func findPart(size int64, n int32, get func(offset int64, limit int) ([]cluster.Part, error)) (cluster.Part, error) {
	at := int64(0)           // the offset to try next
	lo, hi := int64(0), size // the part begins in [lo, hi)
	for guess := true; lo < hi; guess = !guess {
		parts, err := get(at, 1)
		if err != nil {
			return cluster.Part{}, err
		}
		if len(parts) == 0 {
			break
		}
		p := parts[0]
		switch {
		case p.Number == n:
			return p, nil
		case p.Number < n:
			// Narrow the range. The terms lo+1 and hi-1 make sure that it shrinks in every step.
			lo = max(lo+1, p.Offset+p.Size)
		default:
			hi = min(hi-1, p.Offset)
		}
		at = lo + (hi-lo)/2
		if guess { // assume that all parts between p and part n are as large as p
			at = min(max(p.Offset+int64(n-p.Number)*p.Size, lo), hi-1)
		}
	}
	// The search misses an empty last part, because no offset lies inside that part. So read the
	// part with the last byte, and the one after it.
	parts, err := get(max(size-1, 0), 2)
	if err != nil {
		return cluster.Part{}, err
	}
	for _, p := range parts {
		if p.Number == n {
			return p, nil
		}
	}
	return cluster.Part{}, errNoSuchPart
}
