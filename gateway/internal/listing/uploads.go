package listing

import (
	"context"

	"ostor/internal/cluster"
)

// UploadPage is a page of multipart uploads, in order.
type UploadPage struct {
	Uploads        []*cluster.Upload
	Prefixes       []string
	More           bool
	Last           string // the last returned key or prefix
	EndsWithUpload bool   // Last is the key of the last upload, and not a prefix
}

// Uploads returns the first r.Limit uploads and prefixes of a bucket. r.Limit must be at least
// 1.
func Uploads(ctx context.Context, t cluster.Topology, r cluster.ListUploadsRequest) (UploadPage, error) {
	return eachShares(ctx, t, r.Bucket, func(shares []cluster.Share) (UploadPage, error) {
		streams := make([]rowStream[cluster.Upload], len(shares))
		for i, share := range shares {
			streams[i] = rowStream[cluster.Upload]{
				read: uploadPages(share, r),
				key:  func(u *cluster.Upload) string { return u.Key },
				size: func(u *cluster.Upload) int { return len(u.Key) + u.Template.ListedBytes() },
			}
		}
		m, err := mergeRows(ctx, streams, r.Limit)
		return UploadPage{
			Uploads:  m.rows,
			Prefixes: m.prefixes,
			More:     m.more,
			Last:     m.last,
			// m.passed is the last common prefix. If it equals m.last, the page ends with that
			// prefix.
			EndsWithUpload: len(m.rows) > 0 && m.last != m.passed,
		}, err
	})
}

// uploadPages returns a function that reads the next page of a name server's uploads with each
// call. See rowStream.read.
func uploadPages(share cluster.Share, r cluster.ListUploadsRequest) func(context.Context, string, int) (
	rowPage[cluster.Upload], error) {
	return func(ctx context.Context, passed string, limit int) (rowPage[cluster.Upload], error) {
		// Skip ahead to the last common prefix that is on the merged page already.
		if passed > r.KeyMarker {
			r.KeyMarker = passed
			r.UploadMarker = cluster.UploadID{}
		}
		r.Limit = limit
		r.Slots = share.Slots
		page, err := share.ListUploads(ctx, r)
		if err == nil && page.More && len(page.Uploads)+len(page.Prefixes) == 0 {
			err = errNoProgress(r.KeyMarker)
		}

		// Remember the markers for the next call.
		r.KeyMarker = page.NextKey
		r.UploadMarker = page.NextUpload
		return rowPage[cluster.Upload]{page.Uploads, page.Prefixes, page.More}, err
	}
}
