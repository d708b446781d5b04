package console

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"ostor/internal/s3client"
)

// Uploads go from the browser straight to the gateway. The script of the console asks for presigned
// URLs:
//
//	POST upload           a small file gets one URL. A large one gets an upload id, the size of
//	                      its parts, and the parts that the server already has
//	POST upload/parts     URLs of the next parts
//	POST upload/complete  joins the parts
//	POST upload/abort     drops them
//
// The browser remembers the upload id of a large file. So the upload goes on after a reload, or
// when the visitor chooses the file again the next day.
//
// Until the visitor agrees to replace an object, each write has If-None-Match. That needs no right
// to read or list, and leaves no time for another writer. Status 412 makes the script ask.

const (
	// singlePut is the size up to which a file is sent in one request.
	singlePut = 16 << 20
	minPart   = 16 << 20
	maxParts  = 10_000
	// lookFirst is the size above which a look at the name is cheaper than sending a file in vain.
	lookFirst = 1 << 20
	// urlTime is how long a presigned URL for an upload is valid. A part may take long on a slow
	// line.
	urlTime = 6 * time.Hour
	// signedParts is the number of URLs that one request returns at most.
	signedParts = 100
)

type uploadRequest struct {
	Key      string  `json:"key"`
	Size     int64   `json:"size"`
	Type     string  `json:"type"`
	UploadID string  `json:"uploadId"` // of an earlier attempt; "" = none
	Keep     bool    `json:"keep"`     // an existing object must not be replaced
	Parts    []part  `json:"parts"`    // to complete
	Numbers  []int32 `json:"numbers"`  // to sign
}

// ifNoneMatch returns the header If-None-Match of the upload.
func (u *uploadRequest) ifNoneMatch() *string {
	if u.Keep {
		return aws.String("*")
	}
	return nil
}

type part struct {
	Number int32  `json:"number"`
	ETag   string `json:"etag"`
	Size   int64  `json:"size,omitempty"`
}

type uploadReply struct {
	URL      string   `json:"url,omitempty"`
	UploadID string   `json:"uploadId,omitempty"`
	PartSize int64    `json:"partSize,omitempty"`
	Parts    []part   `json:"parts,omitempty"` // that the server has
	URLs     []string `json:"urls,omitempty"`
}

func (v *visit) readUpload() (*uploadRequest, error) {
	u := &uploadRequest{}
	if err := v.readJSON(u); err != nil {
		return nil, err
	}
	if u.Key == "" || u.Size < 0 {
		return nil, invalid("The upload is not valid", "It needs the name and the size of a file.")
	}
	return u, nil
}

// partSize returns the size of the parts of a large file: a multiple of 1 MiB, so that there are at
// most maxParts.
func partSize(size int64) int64 {
	const mib = 1 << 20
	return max(minPart, (size/maxParts/mib+1)*mib)
}

func (v *visit) beginUpload() error {
	u, err := v.readUpload()
	if err != nil {
		return err
	}
	bucket := v.bucket()
	kind := aws.String(u.Type)
	if u.Type == "" {
		kind = nil
	}
	if u.Size <= singlePut {
		if u.Keep && u.Size > lookFirst {
			in := &awss3.HeadObjectInput{Bucket: &bucket, Key: &u.Key}
			if _, err := v.s3().HeadObject(v.r.Context(), in); err == nil {
				return &problem{http.StatusPreconditionFailed, "This object exists", "Replace it, or skip the file."}
			}
		}
		r, err := v.presigner().PresignPutObject(v.r.Context(), &awss3.PutObjectInput{Bucket: &bucket, Key: &u.Key,
			ContentType: kind, IfNoneMatch: u.ifNoneMatch()}, awss3.WithPresignExpires(urlTime))
		if err != nil {
			return err
		}
		return v.replyJSON(uploadReply{URL: uploadURL(r)})
	}
	out := uploadReply{PartSize: partSize(u.Size)}
	if u.UploadID != "" {
		out.Parts, err = v.partsOf(u)
		if err == nil {
			out.UploadID = u.UploadID
			return v.replyJSON(out)
		}
		if s3client.HasCode(err, "AccessDenied") { // the visitor may not list parts, and begins again
			_ = v.abort(u.Key, u.UploadID) // if they may not abort either, the parts stay for the owner
		} else if !s3client.HasCode(err, "NoSuchUpload") {
			return err
		}
	}
	created, err := v.s3().CreateMultipartUpload(v.r.Context(),
		&awss3.CreateMultipartUploadInput{Bucket: &bucket, Key: &u.Key, ContentType: kind},
		func(o *awss3.Options) {
			if u.Keep { // the gateway checks it here too, so the question comes before the parts
				o.APIOptions = append(o.APIOptions, smithyhttp.SetHeaderValue("If-None-Match", "*"))
			}
		})
	if err != nil {
		return err
	}
	out.UploadID = *created.UploadId
	return v.replyJSON(out)
}

// partsOf returns the complete parts of an earlier attempt.
func (v *visit) partsOf(u *uploadRequest) ([]part, error) {
	want := partSize(u.Size)
	parts, err := v.listParts(v.bucket(), u.Key, u.UploadID)
	otherSize := func(p part) bool { return p.Size != min(want, u.Size-int64(p.Number-1)*want) }
	return slices.DeleteFunc(parts, otherSize), err
}

func (v *visit) listParts(bucket, key, id string) (parts []part, err error) {
	pages := awss3.NewListPartsPaginator(v.s3(), &awss3.ListPartsInput{Bucket: &bucket, Key: &key, UploadId: &id})
	for pages.HasMorePages() {
		page, err := pages.NextPage(v.r.Context())
		if err != nil {
			return nil, err
		}
		for i := range page.Parts {
			o := &page.Parts[i]
			parts = append(parts, part{aws.ToInt32(o.PartNumber), aws.ToString(o.ETag), aws.ToInt64(o.Size)})
		}
	}
	return parts, nil
}

func (v *visit) signParts() error {
	u, err := v.readUpload()
	if err != nil {
		return err
	}
	if len(u.Numbers) > signedParts {
		return invalid("The upload is not valid", "It asks for too many parts at once.")
	}
	client := v.presigner()
	out := uploadReply{URLs: []string{}}
	for _, n := range u.Numbers {
		r, err := client.PresignUploadPart(v.r.Context(), &awss3.UploadPartInput{Bucket: aws.String(v.bucket()),
			Key: &u.Key, UploadId: &u.UploadID, PartNumber: &n}, awss3.WithPresignExpires(urlTime))
		if err != nil {
			return err
		}
		out.URLs = append(out.URLs, uploadURL(r))
	}
	return v.replyJSON(out)
}

func (v *visit) completeUpload() error {
	u, err := v.readUpload()
	if err != nil {
		return err
	}
	slices.SortFunc(u.Parts, func(a, b part) int { return int(a.Number - b.Number) })
	parts := make([]types.CompletedPart, len(u.Parts))
	for i := range u.Parts {
		parts[i] = types.CompletedPart{PartNumber: &u.Parts[i].Number, ETag: &u.Parts[i].ETag}
	}
	_, err = v.s3().CompleteMultipartUpload(v.r.Context(), &awss3.CompleteMultipartUploadInput{
		Bucket: aws.String(v.bucket()), Key: &u.Key, UploadId: &u.UploadID, IfNoneMatch: u.ifNoneMatch(),
		MultipartUpload: &types.CompletedMultipartUpload{Parts: parts}})
	if err != nil {
		return err
	}
	return v.replyJSON(struct{}{})
}

func (v *visit) abortUpload() error {
	u, err := v.readUpload()
	if err != nil {
		return err
	}
	if err := v.abort(u.Key, u.UploadID); err != nil {
		return err
	}
	v.w.WriteHeader(http.StatusNoContent)
	return nil
}

// pathParam begins the query of an upload, and has the path that was signed. As the path of the
// URL, browsers and proxies would remove its segments "." and "..", and merge its slashes.
const pathParam = "path="

// uploadURL returns where the browser sends a presigned request, from the root of the console.
func uploadURL(r *v4.PresignedHTTPRequest) string {
	path, query, _ := strings.Cut(pathOf(r), "?")
	return "/upload?" + pathParam + url.QueryEscape(path) + "&" + query
}

func isUpload(r *http.Request) bool {
	return r.Method == http.MethodPut && strings.Contains(r.URL.RawQuery, "X-Amz-Signature=")
}

// serveUpload passes a presigned PUT request to the gateway.
func (c *Console) serveUpload(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Sec-Fetch-Site") == "cross-site" {
		http.Error(w, "uploads must come from the console", http.StatusForbidden)
		return
	}
	if rest, ok := strings.CutPrefix(r.URL.RawQuery, pathParam); ok {
		_, query, _ := strings.Cut(rest, "&")
		signed, err := url.ParseRequestURI(r.URL.Query().Get("path") + "?" + query)
		if err != nil {
			http.Error(w, "the path of the upload is not valid", http.StatusBadRequest)
			return
		}
		r.URL, r.RequestURI = signed, signed.RequestURI()
	}
	r.Host = internalHost
	w.Header().Set("Content-Security-Policy", "default-src 'none'; sandbox")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	c.Gateway.ServeHTTP(w, r)
}

// pathOf returns the path and the query of a URL that is presigned for the internal host.
func pathOf(r *v4.PresignedHTTPRequest) string {
	return r.URL[len("http://"+internalHost):]
}
