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

// abortDownload ends the connection, so that the browser does not take a part for the whole file.
func (req *request) abortDownload(err error) {
	if req.r.Context().Err() == nil {
		req.Logger.Warn("the download of a folder ended early", "bucket", req.bucket(), "error", err)
	}
	panic(http.ErrAbortHandler)
}

// addToZip adds an object to the ZIP file. Every part is of the same version of it.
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

// zipNames are the names in a ZIP file.
type zipNames map[string]bool

// add returns a new name that stays in the folder where somebody unpacks it. Keys may have any
// segments, also "..", so several keys can ask for one name.
func (taken zipNames) add(key string, size int64) string {
	segments := strings.Split(key, "/")
	for i, s := range segments {
		if isFolder := s == "" && i == len(segments)-1 && size == 0; !isFolder {
			segments[i] = safeName(s)
		}
	}
	wanted := strings.Join(segments, "/")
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

// safeName returns a segment of a key as the name of a file.
func safeName(segment string) string {
	if segment == "" || segment == "/" || isDots(segment) {
		return "_"
	}
	return strings.ReplaceAll(segment, `\`, "_")
}

// steadyWriter gives the browser stallTime for each steadyBytes. The server's own deadline is for a
// whole reply.
type steadyWriter struct{ w http.ResponseWriter }

const (
	stallTime   = time.Minute
	steadyBytes = 64 << 10
)

func (s steadyWriter) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		// It fails only without a connection, and then there is no deadline.
		_ = http.NewResponseController(s.w).SetWriteDeadline(time.Now().Add(stallTime))
		var n int
		n, err = s.w.Write(p[written:min(len(p), written+steadyBytes)])
		written += n
	}
	return written, err
}
