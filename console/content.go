package console

import (
	"encoding/xml"
	"mime"
	"net/http"
	"net/url"
	"path"
	"time"

	"ostor/internal/base/inprocess"
	"ostor/internal/s3client/s3api"
)

// Downloads and previews pass through the console, because its address is the only one that the
// browser is known to reach. These rules keep the content of customers from running as code on the
// console's origin:
//
//  1. The console chooses the Content-Type. It is an image, video, audio or PDF type, or
//     application/octet-stream. With nosniff, nothing is a page, a script or a style sheet.
//  2. Everything but a PDF is an attachment and has a sandbox. <img> and <video> ignore both, and
//     run no scripts. So an SVG is shown in a page, and saved when somebody opens its address.
//  3. A PDF goes to the viewer of the browser, which has an origin of its own.
//  4. Of the stored headers, only Content-Encoding reaches the browser.

// download sends an object as a file to save.
func (req *request) download() error {
	const preview = false
	return req.sendContent(preview)
}

// sendPreview sends an object for the element that shows it on its page, such as <img>.
func (req *request) sendPreview() error {
	const preview = true
	return req.sendContent(preview)
}

// sendContent lets the gateway write the object straight to the user's connection. So ranges,
// bandwidth limits and deadlines work as on the S3 endpoint.
func (req *request) sendContent(preview bool) error {
	q := req.r.URL.Query()
	key := q.Get("key")
	if key == "" {
		return errNoKey
	}
	signed, err := req.presignRead(key, q.Get("version"))
	if err != nil {
		return err
	}

	// Turn a copy of the user's request into the presigned request for the gateway. It keeps only
	// the headers that policies and ranges need.
	r := req.r.WithContext(req.r.Context())
	r.Host = internalHost
	r.RequestURI = pathOf(signed)
	r.Header = http.Header{}
	r.URL, err = url.ParseRequestURI(r.RequestURI)
	if err != nil {
		return err
	}
	copyHeaders(r.Header, req.r.Header, browserHeaders...)
	copyHeaders(r.Header, req.r.Header, "Range", "If-Range", "If-Match", "If-Unmodified-Since")
	w := &contentWriter{browser: req.w, name: path.Base(key), preview: preview}
	req.Gateway.ServeHTTP(w, r)
	namesVersion := q.Get("version") != ""
	return w.refusal(namesVersion)
}

// presignRead returns a presigned URL that reads an object. Its method, GET or HEAD, is that of the
// user's request.
func (req *request) presignRead(key, version string) (string, error) {
	if req.r.Method == http.MethodHead {
		return req.s3().PresignHeadObject(req.r.Context(), req.object(key, version), time.Minute)
	}
	const noDisposition = ""
	return req.s3().PresignGetObject(req.r.Context(), req.object(key, version), noDisposition, time.Minute)
}

// contentWriter passes an object from the gateway to the browser, with headers that keep the
// content from running as code. It holds back any other reply, such as an error.
type contentWriter struct {
	browser http.ResponseWriter
	name    string
	preview bool
	gateway inprocess.Reply // the gateway's status and headers, and the body of an error
}

func (w *contentWriter) Header() http.Header { return w.gateway.Header() }

// Unwrap lets the gateway extend the deadlines of the connection.
func (w *contentWriter) Unwrap() http.ResponseWriter { return w.browser }

// isObject reports whether the gateway's reply is the object or a range of it, and not an error.
func (w *contentWriter) isObject() bool {
	return w.gateway.Status == http.StatusOK || w.gateway.Status == http.StatusPartialContent
}

// WriteHeader records the gateway's status. If the reply is the object, it sends the browser the
// console's own headers for it. Only the first call has an effect.
func (w *contentWriter) WriteHeader(status int) {
	if w.gateway.Status != 0 {
		return
	}
	w.gateway.WriteHeader(status)
	if !w.isObject() {
		return
	}
	stored := w.gateway.Sent
	h := w.browser.Header()
	copyHeaders(h, stored, "Content-Length", "Content-Range", "Content-Encoding", "Accept-Ranges", "Etag",
		"Last-Modified")

	// By default the content is a file to save. A preview gets its real type only if that is an
	// image, a video, audio or a PDF.
	kind := "application/octet-stream"
	disposition := "attachment"
	policy := "default-src 'none'; sandbox"
	if w.preview {
		switch previewOf(stored.Get("Content-Type"), w.name) {
		case "image", "video", "audio":
			kind = mediaTypeOf(stored.Get("Content-Type"), w.name)
		case "pdf": // browsers start no PDF viewer in a sandbox
			kind = "application/pdf"
			disposition = "inline"
			policy = "script-src 'none'; frame-ancestors 'self'"
			h.Set("X-Frame-Options", "SAMEORIGIN")
		}
	}
	h.Set("Content-Type", kind)
	h.Set("Content-Disposition", dispositionOf(disposition, w.name))
	h.Set("Content-Security-Policy", policy)
	// Without this header, nginx would buffer the object on its disk.
	h.Set("X-Accel-Buffering", "no")
	w.browser.WriteHeader(status)
}

// Write passes the bytes of an object to the browser, and keeps those of any other reply.
func (w *contentWriter) Write(p []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	if w.isObject() {
		return w.browser.Write(p)
	}
	return w.gateway.Write(p)
}

// refusal returns the error that the gateway has answered, or nil if it has sent the object.
func (w *contentWriter) refusal(versioned bool) error {
	w.WriteHeader(http.StatusOK) // a gateway that has written nothing has answered 200
	if w.isObject() {
		return nil
	}
	doc := struct{ Code, Message string }{Code: http.StatusText(w.gateway.Status)}
	_ = xml.Unmarshal(w.gateway.Body.Bytes(), &doc) // a reply to HEAD has no document
	return problemOf(&s3api.Error{Operation: "GetObject", Versioned: versioned, Status: w.gateway.Status,
		Code: doc.Code, Message: doc.Message})
}

// dispositionOf returns a Content-Disposition with the name of a file.
func dispositionOf(disposition, name string) string {
	return mime.FormatMediaType(disposition, map[string]string{"filename": safeName(name)})
}
