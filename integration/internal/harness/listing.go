package harness

import (
	"context"
	"maps"
	"slices"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"ostor/gateway/admin"
)

// Objects returns the objects on all pages of a listing.
func Objects(ctx context.Context, c *awss3.Client, in *awss3.ListObjectsV2Input, options ...func(*awss3.Options)) (
	all []types.Object, err error) {
	for pages := awss3.NewListObjectsV2Paginator(c, in); pages.HasMorePages(); {
		page, err := pages.NextPage(ctx, options...)
		if err != nil {
			return nil, err
		}
		all = append(all, page.Contents...)
	}
	return all, nil
}

// Listing has the versions, delete markers and uploads of a bucket, by key.
type Listing map[string]*Entry

// Entry has the versions, delete markers and uploads of one key. Versions and delete markers are in
// separate lists, as the SDK returns them.
type Entry struct {
	Versions []types.ObjectVersion
	Markers  []types.DeleteMarkerEntry
	Uploads  []Upload
}

// Upload is an unfinished multipart upload.
type Upload struct {
	ID    string
	Parts []types.Part
}

// ListAll lists the versions, delete markers, uploads and parts of a bucket.
func ListAll(ctx context.Context, c *awss3.Client, bucket string, pageSize int32) (Listing, error) {
	l := Listing{}

	// List the versions and the delete markers.
	versions := awss3.NewListObjectVersionsPaginator(c,
		&awss3.ListObjectVersionsInput{Bucket: &bucket, MaxKeys: &pageSize})
	for versions.HasMorePages() {
		page, err := versions.NextPage(ctx)
		if err != nil {
			return nil, err
		}
		for _, v := range page.Versions {
			l.Of(*v.Key).Versions = append(l.Of(*v.Key).Versions, v)
		}
		for _, m := range page.DeleteMarkers {
			l.Of(*m.Key).Markers = append(l.Of(*m.Key).Markers, m)
		}
	}

	// List the unfinished uploads, each with its parts.
	uploads := awss3.NewListMultipartUploadsPaginator(c,
		&awss3.ListMultipartUploadsInput{Bucket: &bucket, MaxUploads: &pageSize})
	for uploads.HasMorePages() {
		page, err := uploads.NextPage(ctx)
		if err != nil {
			return nil, err
		}
		for _, up := range page.Uploads {
			out, err := c.ListParts(ctx, &awss3.ListPartsInput{Bucket: &bucket, Key: up.Key, UploadId: up.UploadId})
			if err != nil {
				return nil, err
			}
			l.Of(*up.Key).Uploads = append(l.Of(*up.Key).Uploads, Upload{*up.UploadId, out.Parts})
		}
	}
	return l, nil
}

// Of returns the entry of a key. It adds an empty one for a key that is not listed.
func (l Listing) Of(key string) *Entry {
	if l[key] == nil {
		l[key] = &Entry{}
	}
	return l[key]
}

// Count returns the usage that the bucket's counters must show for this listing. It also returns
// the current version of each object, sorted by key.
func (l Listing) Count() (n admin.ClassUsage, current []types.ObjectVersion) {
	for _, key := range slices.Sorted(maps.Keys(l)) {
		e := l[key]
		n.DeleteMarkers += int64(len(e.Markers))
		for _, v := range e.Versions {
			if *v.IsLatest {
				n.Objects++
				n.Bytes += *v.Size
				current = append(current, v)
			} else {
				n.OldVersions++
				n.OldBytes += *v.Size
			}
		}
		for _, up := range e.Uploads {
			n.Uploads++
			for _, p := range up.Parts {
				n.UploadBytes += *p.Size
			}
		}
	}
	return n, current
}
