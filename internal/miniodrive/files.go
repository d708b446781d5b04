package miniodrive

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"ostor/gateway/s3"
	"ostor/internal/fault"
	"ostor/internal/text/mediatype"
)

// loadFile examines one name in a drive of the format FS, or in a Folder. It follows symbolic
// links, as MinIO and the clients of S3 do.
func (w *walk) loadFile(f folder, name string) (n node, err error) {
	file := f.path + "/" + name
	st, err := os.Lstat(file)
	if err != nil {
		return n, err
	}
	isLink := st.Mode()&fs.ModeSymlink != 0
	if isLink {
		st, err = os.Stat(file)
		if err != nil {
			return n, err
		}
	}
	switch {
	case st.IsDir() && name == SystemDir && w.Format == Folder:
		return n, fault.New(fault.Invalid, "%s is a drive of MinIO, and not a folder of plain files: name it alone",
			f.path)
	case st.IsDir():
		n.inside, err = w.enter(f, name, isLink)
		return n, err
	case !st.Mode().IsRegular():
		return n, unsupported("%s is not a regular file", file)
	// A copy of a drive that was made with cp -r DRIVE/* lacks SystemDir, and looks like a Folder.
	case name == metaFile && w.Format == Folder && isXLMeta(file):
		return n, fault.New(fault.Invalid, "%s is a file of MinIO, but %s has no %s: copy that from the drive too",
			file, w.Dir, SystemDir)
	}

	// The file is an object with a single version.
	v := &Version{ID: s3.NullVersion, Modified: st.ModTime(), Parts: []Part{{Number: 1, file: file, stored: st.Size()}},
		meta: metadata{}, inFolder: w.Format == Folder}
	k := &Key{Name: f.prefix + name, Versions: []*Version{v}, Linked: f.linked || isLink, entry: file,
		topLevel: w.bucketDir(w.bucket)}
	if w.Format == FS {
		if err := w.readFSMeta(k); err != nil {
			return n, err
		}
	}
	if v.meta["content-type"] == "" {
		v.meta["content-type"] = mediatype.ByName(name)
	}
	v.Err = w.decode(v, w.bucket, k.Name)
	// Check the bytes against the ETag only for a plain object with one part. The ETag of a
	// compressed object can be the MD5 of the compressed file, and its stream has checksums anyway.
	isPlain := v.objectKey == nil && !v.compressed && len(v.Parts) == 1
	v.wantMD5 = isPlain && s3.IsMD5(v.ETag) && !w.options.AnyETag
	return node{key: k}, nil
}

// isXLMeta reports whether a file really is an xl.meta of MinIO, and does not just have that name.
func isXLMeta(file string) bool {
	f, _, err := openFile(file)
	if err != nil {
		return false
	}
	defer f.Close()
	_, err = readMeta(f)
	return err == nil
}

// emptyFolder yields an empty directory as a key that ends with a slash.
func (w *walk) emptyFolder(f folder) error {
	st, err := os.Stat(f.path)
	if err != nil {
		return w.failed(f, err)
	}
	// Skip a directory that an interrupted Key.Remove has emptied.
	since := w.options.MovedSince
	if !since.IsZero() && !st.ModTime().Before(since) && st.ModTime().Before(time.Now()) {
		return nil
	}
	const md5OfNothing = "d41d8cd98f00b204e9800998ecf8427e"
	v := &Version{ID: s3.NullVersion, Modified: st.ModTime(), ETag: md5OfNothing,
		meta: metadata{"content-type": "application/octet-stream"}}
	return w.emit(&Key{Name: f.prefix, Versions: []*Version{v}, Linked: f.linked, entry: f.path,
		topLevel: w.bucketDir(w.bucket)})
}

// fsMeta is the content of fs.json.
type fsMeta struct {
	Version string
	Meta    map[string]string
	Parts   []struct {
		Number           int
		Size, ActualSize int64
	}
}

// fsFields lists the known fields of fs.json: the fields of fsMeta, and some that say nothing about
// the object.
var fsFields = []string{"version", "meta", "parts", "checksum", "format", "minio"}

// editedAfter is how much newer than its fs.json a file must be to count as replaced by hand. MinIO
// writes the file before its fs.json, but a copy of the drive may have written them in the other
// order.
const editedAfter = 2 * time.Second

// readFSMeta adds the metadata in a key's fs.json to its only version. Files that were put on the
// drive by hand have no fs.json.
func (w *walk) readFSMeta(k *Key) error {
	f, st, err := openFile(filepath.Join(w.Dir, SystemDir, "buckets", w.bucket, k.Name, "fs.json"))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, maxSystemBytes))
	if err != nil || len(b) == 0 { // before an upload, MinIO creates an empty fs.json as a lock
		return err
	}
	v := k.Versions[0]
	younger := v.Modified.Sub(st.ModTime()) > editedAfter
	return v.applyFSMeta(b, younger)
}

// applyFSMeta takes the metadata and the parts of a version from the content of its fs.json.
// younger says that the object's file was written after fs.json.
func (v *Version) applyFSMeta(b []byte, younger bool) error {
	var m fsMeta
	switch err := json.Unmarshal(b, &m); {
	case err != nil && bytes.Contains(bytes.ToLower(b), []byte(internal)):
		// The damaged fs.json has internal entries of MinIO. They show that the object's file is
		// compressed or encrypted, so the file is useless without its metadata.
		return damaged("its fs.json: %v", err)
	case err != nil: // MinIO then serves the file without metadata
		v.lost = append(v.lost, "its fs.json, which is damaged")
		return nil //nolint:nilerr // v.lost reports the damage
	}
	if !strings.HasPrefix(m.Version, "1.0.") {
		return unsupported("its fs.json has version %.20q, which this ostor does not know", m.Version)
	}

	// Take over the metadata, and record unknown fields as lost.
	for _, name := range slices.Sorted(maps.Keys(m.Meta)) {
		v.lost = append(v.lost, v.meta.add(name, m.Meta[name])...)
	}
	v.meta["etag"] = cmp.Or(v.meta["etag"], v.meta["md5sum"]) // until 2017 the ETag was stored as md5sum
	var fields map[string]json.RawMessage
	_ = json.Unmarshal(b, &fields) // cannot fail: b was decoded above
	for name := range fields {
		if !slices.Contains(fsFields, name) {
			v.lost = append(v.lost, fmt.Sprintf("the field %.80q of its fs.json", name))
		}
	}

	// The parts lie one after the other in the file. So far, v has a single part for the whole
	// file. After the loop, "at" is the sum of the sizes in fs.json, or -1.
	whole := v.Parts[0]
	parts := []Part(nil)
	at := int64(0)
	for _, p := range m.Parts {
		if p.Size < 0 || p.Size > whole.stored-at {
			at = -1 // the parts do not fit into the file
			break
		}
		parts = append(parts, Part{Number: p.Number, Size: p.ActualSize, file: whole.file, offset: at, stored: p.Size})
		at += p.Size
	}

	// A file that does not fit its fs.json was either replaced by hand, or is damaged.
	encoded := v.meta[metaCompressed] != "" || v.isEncrypted()
	sizeDiffers := len(m.Parts) > 0 && at != whole.stored
	mayBeEdited := younger && !encoded
	switch {
	case sizeDiffers && !mayBeEdited:
		return damaged("its file does not have the size of its parts")
	// The file may have been replaced by hand, so its stored ETag cannot be trusted.
	case sizeDiffers, mayBeEdited && s3.IsMD5(v.meta["etag"]):
		// The file may have been edited, so drop its recorded ETag. The imported object gets the
		// MD5 of the present bytes.
		v.OldETag = v.meta["etag"]
		delete(v.meta, "etag")
	case len(parts) > 0:
		v.Parts = parts
	}
	return nil
}
