package gateway

import (
	"context"

	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// partRange returns the bytes of part n of an object.
func (g *Gateway) partRange(ctx context.Context, c *call, e *cluster.Entry, n int32) (asked, error) {
	ns, err := c.names()
	if err != nil {
		return asked{}, err
	}
	p, err := findPart(e.Size, n, func(offset int64, limit int) ([]cluster.Part, error) {
		return ns.Parts(ctx, c.bkt.ID, e.Key, e.Table, offset, limit)
	})
	if err != nil {
		return asked{}, err
	}
	return asked{Offset: p.Offset, Length: p.Size, partial: p.Size > 0, part: &p}, nil
}

// partOfRange returns the part that has exactly the bytes of a range, or nil. Clients that download
// in the sizes of the upload verify each range with the checksum of its part.
func (c *call) partOfRange(ctx context.Context, e *cluster.Entry, r s3.Range) (*cluster.Part, error) {
	if e.PartCount == 0 || r.Length < cluster.MinPartBytes && r.Offset+r.Length < e.Size {
		return nil, nil // only the last part is so small, so small reads cost no second call
	}
	ns, err := c.names()
	if err != nil {
		return nil, err
	}
	parts, err := ns.Parts(ctx, c.bkt.ID, e.Key, e.Table, r.Offset, 1)
	if err != nil || len(parts) == 0 || parts[0].Offset != r.Offset || parts[0].Size != r.Length {
		return nil, err
	}
	return &parts[0], nil
}

// findPart finds a part by its number. get returns the parts from an offset on, as
// [cluster.NameServer.Parts] does. It returns errNoSuchPart when the part does not exist.
//
// Numbers grow with offsets, and most parts have consecutive numbers and the same size. So findPart
// alternates between a guess from the last part that it saw and a step of a binary search.
func findPart(size int64, n int32, get func(offset int64, limit int) ([]cluster.Part, error)) (cluster.Part, error) {
	at := int64(0)
	for lo, hi, guess := int64(0), size, true; lo < hi; guess = !guess { // the part begins in [lo, hi)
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
			lo = max(lo+1, p.Offset+p.Size)
		default:
			hi = min(hi-1, p.Offset)
		}
		at = lo + (hi-lo)/2
		if guess {
			at = min(max(p.Offset+int64(n-p.Number)*p.Size, lo), hi-1)
		}
	}
	// The last part may be empty. Then no offset is in it.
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
