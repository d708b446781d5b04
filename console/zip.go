package console

import (
	"archive/zip"
	"fmt"
	"net/http"
	"path"
	"strings"
	"time"
)

// zipPart is how much of an object is in memory at a time.
const zipPart = 4 << 20

// downloadFolder sends everything in a folder as a ZIP file, while it reads the objects.
func (req *request) downloadFolder() error {
	view, err := req.readView()
	if err != nil {
		return err
	}
	if view.At.IsSet() && !req.mayHaveVersions() {
		return errNoPast
	}

	// Read the first page before the reply begins, so that a refusal can still be shown.
	prefix := view.Prefix
	objects := listing{prefix: prefix, deep: true, at: view.At}
	page, err := objects.next(req, listPage)
	if err != nil {
		return err
	}
	folder := strings.TrimSuffix(prefix, "/")
	name := path.Base(folder)
	if folder == "" {
		name = req.bucket()
	}
	req.w.Header().Set("Content-Type", "application/zip")
	req.w.Header().Set("Content-Disposition", dispositionOf("attachment", safeName(name)+".zip"))

	// From here on the reply has begun, so an error can only break the connection.
	z := zip.NewWriter(steadyWriter{req.w})
	names := zipNames{}
	for {
		for i := range page {
			o := &page[i]
			inZip := names.add(name+"/"+strings.TrimPrefix(o.Key, prefix), o.Size)
			if err := req.addToZip(z, o, inZip); err != nil {
				req.abortDownload(err)
			}
		}
		if objects.done {
			break
		}
		page, err = objects.next(req, listPage)
		if err != nil {
			req.abortDownload(err)
		}
	}
	if err := z.Close(); err != nil {
		req.abortDownload(err)
	}
	return nil
}

// abortDownload breaks the connection, so that the browser does not take a truncated ZIP file for a
// complete one. It does not return.
func (req *request) abortDownload(err error) {
	if req.r.Context().Err() == nil {
		req.Logger.Warn("the download of a folder ended early", "bucket", req.bucket(), "error", err)
	}
	panic(http.ErrAbortHandler)
}

// addToZip adds an object to the ZIP file. It reads the object in parts, and If-Match ensures that
// all parts are from the same content.
func (req *request) addToZip(z *zip.Writer, o *entry, name string) error {
	key := o.Key
	w, err := z.CreateHeader(&zip.FileHeader{Name: name, Modified: o.Modified, Method: zip.Store})
	if err != nil {
		return err
	}
	for at, size := int64(0), o.Size; at < size; at += zipPart {
		h := http.Header{"If-Match": {o.ETag}, "Range": {fmt.Sprintf("bytes=%d-%d", at, at+zipPart-1)}}
		part, err := req.s3().GetObject(req.r.Context(), req.object(key, o.Version), h)
		if err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
		n, err := w.Write(part)
		if err != nil {
			return err
		}
		if int64(n) != min(zipPart, size-at) {
			return fmt.Errorf("%s: got %d bytes at %d", key, n, at)
		}
	}
	return nil
}

// zipNames is the set of names that a ZIP file already has.
type zipNames map[string]bool

// add returns the name for an object in the ZIP file, and marks it as taken. The name cannot lead
// out of the folder where somebody unpacks the file, because segments such as ".." are replaced.
// Several keys can therefore map to the same name. The later ones then get a number in their name.
func (taken zipNames) add(key string, size int64) string {
	segments := strings.Split(key, "/")
	for i, s := range segments {
		// The empty object of a folder keeps its final slash.
		endsFolder := s == "" && i == len(segments)-1 && size == 0
		if !endsFolder {
			segments[i] = safeName(s)
		}
	}
	wanted := strings.Join(segments, "/")

	// A number goes before the extension, or before a folder's final slash.
	stem := strings.TrimSuffix(wanted, path.Ext(wanted))
	end := path.Ext(wanted)
	if strings.HasSuffix(wanted, "/") {
		stem = strings.TrimSuffix(wanted, "/")
		end = "/"
	}
	name := wanted
	for n := 2; taken[name]; n++ {
		name = fmt.Sprintf("%s (%d)%s", stem, n, end)
	}
	taken[name] = true
	return name
}

// safeName turns one segment of a key into a name that is safe for a file.
func safeName(segment string) string {
	if segment == "" || segment == "/" || isDots(segment) {
		return "_"
	}
	return strings.ReplaceAll(segment, `\`, "_")
}

// steadyWriter writes a reply in pieces of steadyBytes, and gives each piece a new deadline of
// stallTime. The server's own deadline covers a whole reply, and would cut off a long download.
type steadyWriter struct{ w http.ResponseWriter }

const (
	stallTime   = time.Minute
	steadyBytes = 64 << 10
)

func (s steadyWriter) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		// Setting the deadline fails only without a connection, and then there is none to extend.
		_ = http.NewResponseController(s.w).SetWriteDeadline(time.Now().Add(stallTime))
		var n int
		n, err = s.w.Write(p[written:min(len(p), written+steadyBytes)])
		written += n
	}
	return written, err
}
