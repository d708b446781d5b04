package console

import (
	"net/http"
	"slices"
	"strconv"

	"ostor/internal/s3client"
	"ostor/internal/s3client/s3api"
)

// emptying is the progress of deleting a bucket with everything in it. The page posts it back with
// each request, so the server keeps no state.
type emptying struct {
	Bucket  string
	Deleted int64
}

// deleteBucket deletes a bucket, and first its contents if the form says so. One request deletes up
// to 1,000 versions.
func (req *request) deleteBucket() error {
	if err := req.readForm(); err != nil {
		return err
	}
	e := &emptying{Bucket: req.bucket()}
	e.Deleted, _ = strconv.ParseInt(req.r.PostForm.Get("deleted"), 10, 64) // a missing number counts as 0
	if req.r.PostForm.Get("confirm") != e.Bucket {
		return invalid("The name does not match", "Type the name of the bucket to delete it.")
	}
	if req.r.PostForm.Get("all") != "" {
		n, err := req.deleteVersions()
		if err != nil {
			return err
		}
		e.Deleted += int64(n)
		// The page of progress posts the form again, until no version is left.
		if n > 0 {
			return req.showWork("emptying", "Deleting", e)
		}
		if err := req.abortUploads(); err != nil {
			return err
		}
	}
	err := req.s3().DeleteBucket(req.r.Context(), e.Bucket)
	if s3client.HasCode(err, "BucketNotEmpty") {
		return &problem{http.StatusConflict, "The bucket is not empty", "Choose to delete everything in it, too."}
	}
	if err != nil {
		return err
	}
	return req.done(bucketsURL, "Bucket "+e.Bucket+" deleted.")
}

// deleteVersions deletes one listing's worth of the bucket's versions and delete markers, and
// returns their number.
func (req *request) deleteVersions() (int, error) {
	const anyPrefix, defaultLimit = "", 0
	out, err := req.s3().ListObjectVersions(req.r.Context(), req.bucket(), anyPrefix, defaultLimit)
	if err != nil {
		return 0, err
	}
	var all []s3api.Object
	for _, o := range slices.Concat(out.Versions, out.DeleteMarkers) {
		all = append(all, req.object(string(o.Key), o.ID))
	}
	return len(all), req.deleteObjectIDs(all)
}
