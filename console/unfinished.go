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
	Next    string // URL of the next rows
}

type unfinished struct {
	Key, ID string
	Begun   time.Time
	Bytes   *int64 // nil when its parts cannot be listed
}

// unfinishedRows is small, because each row takes a request for its parts.
const unfinishedRows = 50

func (v *visit) listUnfinished() error {
	q := v.r.URL.Query()
	out, err := v.listUploads(q.Get("after"), q.Get("after-id"), unfinishedRows)
	if err != nil {
		return err
	}
	p := &unfinishedPage{Bucket: v.bucket(), Crumbs: crumbs(v.bucket(), "")}
	for i := range out.Uploads {
		o := &out.Uploads[i]
		u := unfinished{Key: string(o.Key), ID: o.ID, Begun: o.Initiated}
		parts, err := v.s3().ListParts(v.r.Context(), v.upload(u.Key, u.ID))
		if s3client.HasCode(err, "NoSuchUpload") { // it has just ended
			continue
		}
		if err == nil { // otherwise the visitor can still abort it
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
	if v.isPart() {
		return v.fragment("unfinished", "rows", p)
	}
	return v.show("unfinished", "buckets", "Unfinished uploads", p)
}

func (v *visit) listUploads(afterKey, afterID string, limit int) (s3api.UploadPage, error) {
	return v.s3().ListMultipartUploads(v.r.Context(), v.upload(afterKey, afterID), limit)
}

// hasUnfinished reports whether the visitor can see an unfinished upload in the bucket.
func (v *visit) hasUnfinished() bool {
	out, err := v.listUploads("", "", 1)
	return err == nil && len(out.Uploads) > 0
}

// abortUnfinished aborts the upload that a form names, or all of the bucket.
func (v *visit) abortUnfinished() error {
	if err := v.readForm(); err != nil {
		return err
	}
	var text string
	var err error
	switch form := v.r.PostForm; {
	case form.Get("all") != "":
		text = "All uploads aborted."
		err = v.abortUploads()
	case form.Get("key") != "" && form.Get("id") != "":
		text = "Upload aborted."
		err = v.abort(form.Get("key"), form.Get("id"))
	default:
		err = errOldPage
	}
	if err != nil {
		return err
	}
	return v.done(bucketURL(v.bucket(), "uploads"), text)
}

// abortUploads ends the unfinished uploads of the bucket.
func (v *visit) abortUploads() error {
	for {
		out, err := v.listUploads("", "", 1000)
		if err != nil || len(out.Uploads) == 0 {
			return err
		}
		for i := range out.Uploads {
			if err := v.abort(string(out.Uploads[i].Key), out.Uploads[i].ID); err != nil {
				return err
			}
		}
	}
}

// abort ends an upload and drops its parts, unless it has ended already.
func (v *visit) abort(key, id string) error {
	err := v.s3().AbortMultipartUpload(v.r.Context(), v.upload(key, id))
	if s3client.HasCode(err, "NoSuchUpload") {
		return nil
	}
	return err
}
