package console

import (
	"time"

	"ostor/internal/s3client"
	"ostor/internal/s3client/s3api"
)

// unfinishedPage lists the multipart uploads of a bucket that are neither completed nor aborted.
// Their parts count for quotas.
type unfinishedPage struct {
	Bucket  string
	Crumbs  []crumb
	Uploads []unfinished
	Next    string // the URL that loads the next rows of the list
}

type unfinished struct {
	Key, ID string
	Begun   time.Time
	Bytes   *int64 // the size of the uploaded parts; nil if they cannot be listed
}

// unfinishedRows is small, because each row takes a request for its parts.
const unfinishedRows = 50

// listUnfinished shows the unfinished multipart uploads of a bucket, with their sizes. If the
// browser already shows the page and asks for more rows, it sends only these rows.
func (req *request) listUnfinished() error {
	q := req.r.URL.Query()
	out, err := req.listUploads(q.Get("after"), q.Get("after-id"), unfinishedRows)
	if err != nil {
		return err
	}
	p := &unfinishedPage{Bucket: req.bucket(), Crumbs: crumbs(req.bucket(), "")}
	for i := range out.Uploads {
		o := &out.Uploads[i]
		u := unfinished{Key: string(o.Key), ID: o.ID, Begun: o.Initiated}
		parts, err := req.s3().ListParts(req.r.Context(), req.upload(u.Key, u.ID))
		if s3client.HasCode(err, "NoSuchUpload") { // the upload has ended since it was listed
			continue
		}
		// An upload whose parts cannot be listed gets no size. The user can still abort it.
		if err == nil {
			u.Bytes = new(int64)
			for _, part := range parts {
				*u.Bytes += part.Size
			}
		}
		p.Uploads = append(p.Uploads, u)
	}
	if out.IsTruncated {
		p.Next = bucketURL(p.Bucket, "uploads", "after", string(out.NextKey), "after-id", out.NextID)
	}
	if req.isPart() {
		return req.fragment("unfinished", "rows", p)
	}
	return req.show("unfinished", "buckets", "Unfinished uploads", p)
}

// listUploads returns the bucket's unfinished uploads that follow the one with this key and id.
// With both empty, it begins at the first.
func (req *request) listUploads(afterKey, afterID string, limit int) (s3api.UploadPage, error) {
	return req.s3().ListMultipartUploads(req.r.Context(), req.upload(afterKey, afterID), limit)
}

// hasUnfinished reports whether the user can see an unfinished upload in the bucket.
func (req *request) hasUnfinished() bool {
	const noKey, noID, limit = "", "", 1
	out, err := req.listUploads(noKey, noID, limit)
	return err == nil && len(out.Uploads) > 0
}

// abortUnfinished aborts the upload that a form names, or all of the bucket.
func (req *request) abortUnfinished() error {
	if err := req.readForm(); err != nil {
		return err
	}
	var text string
	var err error
	switch form := req.r.PostForm; {
	case form.Get("all") != "":
		text = "All uploads aborted."
		err = req.abortUploads()
	case form.Get("key") != "" && form.Get("id") != "":
		text = "Upload aborted."
		err = req.abort(form.Get("key"), form.Get("id"))
	default:
		err = errOldPage
	}
	if err != nil {
		return err
	}
	return req.done(bucketURL(req.bucket(), "uploads"), text)
}

// abortUploads ends the unfinished uploads of the bucket.
func (req *request) abortUploads() error {
	// Each round lists from the start, because the earlier uploads are gone by then.
	for {
		const noKey, noID, limit = "", "", 1000
		out, err := req.listUploads(noKey, noID, limit)
		if err != nil || len(out.Uploads) == 0 {
			return err
		}
		for i := range out.Uploads {
			if err := req.abort(string(out.Uploads[i].Key), out.Uploads[i].ID); err != nil {
				return err
			}
		}
	}
}

// abort ends an upload and drops its parts, unless it has ended already.
func (req *request) abort(key, id string) error {
	err := req.s3().AbortMultipartUpload(req.r.Context(), req.upload(key, id))
	if s3client.HasCode(err, "NoSuchUpload") {
		return nil
	}
	return err
}
