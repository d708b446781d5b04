package console

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"ostor/internal/s3client"
	"ostor/internal/s3client/s3api"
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
// when the user chooses the file again the next day.
//
// Until the user agrees to replace an object, each write has If-None-Match. That needs no right
// to read or list, and leaves no time for another writer. Status 412 makes the script ask.

const (
	// singlePut is the size up to which a file is sent in one request.
	singlePut = 16 << 20
	minPart   = 16 << 20
	maxParts  = 10_000
	// checkFirstAbove is the file size above which the console first checks whether the object
	// exists. That check is cheaper than sending a file that is then refused.
	checkFirstAbove = 1 << 20
	// urlTime is how long a presigned URL for an upload is valid. A part may take long on a slow
	// line.
	urlTime = 6 * time.Hour
	// signedParts is the number of URLs that one request returns at most.
	signedParts = 100
	// maxUploadText bounds the id and the content type of an upload, which become parts of URLs.
	maxUploadText = 1024
)

type uploadRequest struct {
	Key      string       `json:"key"`
	Size     int64        `json:"size"`
	Type     string       `json:"type"`
	UploadID string       `json:"uploadId"` // the multipart upload to continue; "" = none
	Keep     bool         `json:"keep"`     // an existing object must not be replaced
	Parts    []s3api.Part `json:"parts"`    // the parts that complete the upload
	Numbers  []int32      `json:"numbers"`  // the numbers of the parts that need URLs
}

// condition returns the headers of the write: If-None-Match if it must not replace an object, and
// otherwise none.
func (u *uploadRequest) condition() http.Header {
	if u.Keep {
		return s3api.Headers("If-None-Match", "*")
	}
	return http.Header{}
}

type uploadReply struct {
	URL      string       `json:"url,omitempty"`
	UploadID string       `json:"uploadId,omitempty"`
	PartSize int64        `json:"partSize,omitempty"`
	Parts    []s3api.Part `json:"parts,omitempty"` // the parts that the server already has
	URLs     []string     `json:"urls,omitempty"`
}

// readUpload decodes and checks the JSON with which the console's script describes an upload.
func (req *request) readUpload(bounds inputBounds) (*uploadRequest, error) {
	u := &uploadRequest{}
	if err := req.readJSON(bounds, u); err != nil {
		return nil, err
	}
	if u.Key == "" || u.Size < 0 {
		return nil, invalid("The upload is not valid", "It needs the name and the size of a file.")
	}
	if len(u.Key) > maxPrefix {
		return nil, invalid("The name is not valid", string(errLongName))
	}
	if len(u.UploadID) > maxUploadText || len(u.Type) > maxUploadText || len(u.Parts) > maxParts {
		return nil, errTooMuch
	}
	return u, nil
}

// partSize returns the size of the parts of a large file. It is a multiple of 1 MiB, and large
// enough for the file to have at most maxParts parts.
func partSize(size int64) int64 {
	const mib = 1 << 20
	return max(minPart, (size/maxParts/mib+1)*mib)
}

// beginUpload answers a small file with a presigned URL. For a large file it resumes the earlier
// multipart upload, or creates a new one.
func (req *request) beginUpload() error {
	u, err := req.readUpload(usualInput)
	if err != nil {
		return err
	}
	const noVersion = ""
	object := req.object(u.Key, noVersion)
	// The headers of the write have If-None-Match if an existing object must be kept (u.Keep).
	h := u.condition()
	if u.Type != "" {
		h.Set("Content-Type", u.Type)
	}

	if u.Size <= singlePut {
		// The PUT would refuse to replace the object too, but only after the file was sent.
		if u.Keep && u.Size > checkFirstAbove {
			if _, err := req.s3().HeadObject(req.r.Context(), object); err == nil {
				return &problem{http.StatusPreconditionFailed, "This object exists", "Replace it, or skip the file."}
			}
		}
		signed, err := req.s3().PresignPutObject(req.r.Context(), object, h, urlTime)
		if err != nil {
			return err
		}
		return req.replyJSON(uploadReply{URL: uploadURL(signed)})
	}

	out := uploadReply{PartSize: partSize(u.Size)}
	// Resume the earlier upload if it still exists.
	if u.UploadID != "" {
		out.Parts, err = req.partsOf(u)
		switch {
		case err == nil:
			out.UploadID = u.UploadID
			return req.replyJSON(out)
		case s3client.HasCode(err, "AccessDenied"):
			// The user may not list parts, so begin again. If they may not abort the old upload
			// either, its parts stay until the bucket's owner removes them.
			_ = req.abort(u.Key, u.UploadID)
		case !s3client.HasCode(err, "NoSuchUpload"):
			return err
		}
	}
	// The gateway checks If-None-Match here too. So the user is asked about replacing the object
	// before any part is sent.
	created, err := req.s3().CreateMultipartUpload(req.r.Context(), object, h)
	if err != nil {
		return err
	}
	out.UploadID = created.ID
	return req.replyJSON(out)
}

// partsOf returns the parts that an earlier attempt has uploaded, except those whose size does not
// fit the file.
func (req *request) partsOf(u *uploadRequest) ([]s3api.Part, error) {
	fullSize := partSize(u.Size)
	parts, err := req.s3().ListParts(req.r.Context(), req.upload(u.Key, u.UploadID))
	hasWrongSize := func(p s3api.Part) bool {
		offset := int64(p.Number-1) * fullSize
		return p.Size != min(fullSize, u.Size-offset)
	}
	return slices.DeleteFunc(parts, hasWrongSize), err
}

// signParts answers with a presigned URL for each part number that the script asks for.
func (req *request) signParts() error {
	u, err := req.readUpload(usualInput)
	if err != nil {
		return err
	}
	if len(u.Numbers) > signedParts {
		return invalid("The upload is not valid", "It asks for too many parts at once.")
	}
	out := uploadReply{URLs: []string{}}
	for _, n := range u.Numbers {
		signed, err := req.s3().PresignUploadPart(req.r.Context(), req.upload(u.Key, u.UploadID), n, urlTime)
		if err != nil {
			return err
		}
		out.URLs = append(out.URLs, uploadURL(signed))
	}
	return req.replyJSON(out)
}

func (req *request) completeUpload() error {
	u, err := req.readUpload(partsInput)
	if err != nil {
		return err
	}
	slices.SortFunc(u.Parts, func(a, b s3api.Part) int { return int(a.Number - b.Number) })
	err = req.s3().CompleteMultipartUpload(req.r.Context(), req.upload(u.Key, u.UploadID), u.Parts, u.condition())
	if err != nil {
		return err
	}
	return req.replyJSON(struct{}{})
}

func (req *request) abortUpload() error {
	u, err := req.readUpload(usualInput)
	if err != nil {
		return err
	}
	if err := req.abort(u.Key, u.UploadID); err != nil {
		return err
	}
	req.w.WriteHeader(http.StatusNoContent)
	return nil
}

// pathParam is the first query parameter of an upload's URL. It carries the path that was signed.
// If that were the URL's own path, browsers and proxies would remove its segments "." and "..", and
// merge its slashes.
const pathParam = "path="

// uploadURL converts a presigned URL into the one to which the browser uploads, relative to the
// root of the console.
func uploadURL(signed string) string {
	path, query, _ := strings.Cut(pathOf(signed), "?")
	return "/upload?" + pathParam + url.QueryEscape(path) + "&" + query
}

// isUpload reports whether a request is a presigned PUT, which the console passes to the gateway.
func isUpload(r *http.Request) bool {
	return r.Method == http.MethodPut && strings.Contains(r.URL.RawQuery, "X-Amz-Signature=")
}

// serveUpload passes a presigned PUT request to the gateway.
func (c *Console) serveUpload(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Sec-Fetch-Site") == "cross-site" {
		http.Error(w, "uploads must come from the console", http.StatusForbidden)
		return
	}
	// Restore the URL that was signed, which uploadURL has converted.
	if rest, ok := strings.CutPrefix(r.URL.RawQuery, pathParam); ok {
		_, query, _ := strings.Cut(rest, "&")
		signed, err := url.ParseRequestURI(r.URL.Query().Get("path") + "?" + query)
		if err != nil {
			http.Error(w, "the path of the upload is not valid", http.StatusBadRequest)
			return
		}
		r.URL = signed
		r.RequestURI = signed.RequestURI()
	}

	// The URL was signed for the internal host. The reply must not run as a page of the console.
	r.Host = internalHost
	w.Header().Set("Content-Security-Policy", "default-src 'none'; sandbox")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	c.Gateway.ServeHTTP(w, r)
}

// pathOf returns the path and the query of a URL that is presigned for the internal host.
func pathOf(signed string) string {
	return signed[len("http://"+internalHost):]
}
