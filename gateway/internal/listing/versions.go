package listing

import (
	"context"

	"ostor/internal/cluster"
)

// Versions returns the first r.Limit versions and prefixes of a bucket. r.Limit must be at
// least 1.
func Versions(ctx context.Context, t cluster.Topology, r cluster.ListVersionsRequest) (Page, error) {
	return eachShares(ctx, t, r.Bucket, func(shares []cluster.Share) (Page, error) {
		streams := make([]rowStream[cluster.Entry], len(shares))
		for i, share := range shares {
			streams[i] = rowStream[cluster.Entry]{
				read: versionPages(share, r),
				key:  func(e *cluster.Entry) string { return e.Key },
				size: (*cluster.Entry).ListedBytes,
			}
		}
		m, err := mergeRows(ctx, streams, r.Limit)
		out := Page{Entries: m.rows, Prefixes: m.prefixes, More: m.more, Last: m.last}
		// The page ends with a version unless its last item is its last common prefix, m.passed.
		if n := len(m.rows); n > 0 && m.last != m.passed {
			out.LastVersion = m.rows[n-1].Version
		}
		return out, err
	})
}

// versionPages returns a function that reads the next page of a name server's versions with each
// call. See rowStream.read.
func versionPages(share cluster.Share, r cluster.ListVersionsRequest) func(context.Context, string, int) (
	rowPage[cluster.Entry], error) {
	return func(ctx context.Context, passed string, limit int) (rowPage[cluster.Entry], error) {
		// Skip ahead to the last common prefix that is on the merged page already.
		if passed > r.KeyMarker {
			r.KeyMarker = passed
			r.VersionMarker = cluster.VersionID{}
		}
		r.Limit = limit
		r.Slots = share.Slots
		page, err := share.ListVersions(ctx, r)
		empty := len(page.Entries)+len(page.Prefixes) == 0
		if err == nil && page.More && empty && page.Next <= r.KeyMarker {
			err = errNoProgress(r.KeyMarker)
		}

		// Remember the markers for the next call.
		r.KeyMarker = page.Next
		r.VersionMarker = page.NextVersion
		return rowPage[cluster.Entry]{page.Entries, page.Prefixes, page.More}, err
	}
}
