package miniodrive

import (
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"ostor/gateway/s3"
	"ostor/internal/fault"
	"ostor/internal/text/mediatype"
)

// loadFile looks at a name in a drive of the format FS, or in a Folder. It follows links, as MinIO
// and the clients of S3 do.
func (w *walk) loadFile(f folder, name string) (n node, err error) {
	file := f.path + "/" + name
	st, err := os.Lstat(file)
	if err != nil {
		return n, err
	}
	isLink := st.Mode()&fs.ModeSymlink != 0
	if isLink {
		if st, err = os.Stat(file); err != nil {
			return n, err
		}
	}
	switch {
	case st.IsDir() && name == SystemDir:
		return n, fault.New(fault.Invalid, "%s is a drive of MinIO, and not a folder of plain files: name it alone",
			f.path)
	case st.IsDir():
		n.inside, err = w.enter(f, name, isLink)
		return n, err
	case !st.Mode().IsRegular():
		return n, unsupported("%s is not a regular file", file)
	case name == metaFile && w.Format == Folder && isXLMeta(file): // cp -r DRIVE/* leaves out SystemDir
		return n, fault.New(fault.Invalid, "%s is a file of MinIO, but %s has no %s: copy that from the drive too",
			file, w.Dir, SystemDir)
	}
	v := &Version{ID: s3.NullVersion, Modified: modified(st), Parts: []Part{{Number: 1, file: file, stored: st.Size()}},
		meta: metadata{}}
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
	v.wantMD5 = s3.IsMD5(v.ETag) && v.objectKey == nil && len(v.Parts) == 1 && !w.options.AnyETag
	return node{key: k}, nil
}

func isXLMeta(file string) bool {
	f, _, err := openFile(file)
	if err != nil {
		return false
	}
	defer f.Close()
	_, err = readMeta(f)
	return err == nil
}

// modified returns the time of a file. S3 has no times before 1970.
func modified(st fs.FileInfo) time.Time {
	if st.ModTime().Unix() < 0 {
		return time.Unix(0, 0)
	}
	return st.ModTime()
}

// emptyFolder yields an empty directory as a key that ends with a slash.
func (w *walk) emptyFolder(f folder) error {
	st, err := os.Stat(f.path)
	if err != nil {
		return w.failed(f, err)
	}
	const md5OfNothing = "d41d8cd98f00b204e9800998ecf8427e"
	v := &Version{ID: s3.NullVersion, Modified: modified(st), ETag: md5OfNothing,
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

// editedAfter is how much younger than its fs.json a file must be to count as replaced by hand.
// MinIO writes the file first, but a copy of the drive may not.
const editedAfter = 2 * time.Second

// readFSMeta adds what fs.json says about a file. Files that were put there by hand have none.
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
	if err != nil || len(b) == 0 { // MinIO makes it empty, as a lock, before an upload
		return err
	}
	v := k.Versions[0]
	return v.applyFSMeta(b, v.Modified.Sub(st.ModTime()) > editedAfter)
}

func (v *Version) applyFSMeta(b []byte, younger bool) error {
	var m fsMeta
	if err := json.Unmarshal(b, &m); err != nil {
		return damaged("its fs.json: %v", err)
	}
	if !strings.HasPrefix(m.Version, "1.0.") {
		return unsupported("its fs.json has version %.20q, which this ostor does not know", m.Version)
	}
	for name, value := range m.Meta {
		v.meta[strings.ToLower(name)] = value
	}
	whole, parts, at := v.Parts[0], []Part(nil), int64(0)
	for _, p := range m.Parts {
		if p.Size < 0 || p.Size > whole.stored-at {
			at = -1
			break
		}
		parts = append(parts, Part{Number: p.Number, Size: p.ActualSize, file: whole.file, offset: at, stored: p.Size})
		at += p.Size
	}
	encoded := v.meta[metaCompressed] != "" || v.isEncrypted()
	switch {
	case len(m.Parts) > 0 && at != whole.stored && (encoded || !younger):
		return damaged("its file does not have the size of its parts")
	case len(m.Parts) > 0 && at != whole.stored:
		delete(v.meta, "etag")
	case len(parts) > 0:
		v.Parts = parts
	case younger && !encoded && s3.IsMD5(v.meta["etag"]): // the copy gets the MD5 of the present bytes
		delete(v.meta, "etag")
	}
	return nil
}
