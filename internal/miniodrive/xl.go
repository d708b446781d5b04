package miniodrive

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	metaFile     = "xl.meta"
	folderSuffix = "__XLDIR__" // of the directory of a key that ends with a slash
)

// loadXL looks at a name in a drive of the format XL. Keys and folders are both directories, and
// MinIO ignores all other files.
func (w *walk) loadXL(f folder, name string) (n node, err error) {
	path := f.path + "/" + name
	dir, err := openRaw(unix.AT_FDCWD, path, path, unix.O_DIRECTORY|unix.O_NOFOLLOW)
	isLink := errors.Is(err, unix.ENOTDIR) || errors.Is(err, unix.ELOOP) // or a file, which fails again
	if isLink {
		dir, err = openRaw(unix.AT_FDCWD, path, path, unix.O_DIRECTORY)
	}
	if errors.Is(err, unix.ENOTDIR) {
		return n, nil
	}
	if err != nil {
		return n, err
	}
	defer dir.close()
	key := f.prefix + w.keyName(name)
	if n.key, err = w.readKey(w.bucket, key, dir); err != nil {
		if n.key, err = unreadableKey(key, err); err != nil {
			return n, err
		}
	}
	if n.key != nil {
		n.key.Linked = f.linked || isLink
		hasMore, err := dir.hasOthers(func(name string) bool {
			return name == metaFile || slices.Contains(n.key.rest, dir.name+"/"+name)
		})
		if err != nil || !hasMore {
			return n, err
		}
	}
	n.inside, err = w.enter(f, name, isLink)
	return n, err
}

// readKey reads the xl.meta in a directory. It returns nil if there is none, or if MinIO would show
// no version.
func (d *Drive) readKey(bucket, key string, dir rawFile) (*Key, error) {
	k := &Key{Name: key, entry: dir.name + "/" + metaFile, topLevel: d.Dir + "/" + bucket}
	f, err := openRaw(dir.fd, metaFile, k.entry, unix.O_NONBLOCK)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.close()
	records, err := readMeta(f)
	if errors.Is(err, unix.EISDIR) { // a key has this name
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	for i := range records {
		if r := &records[i]; !r.isHidden() {
			v := d.versionOf(r, bucket, key, dir.name)
			if k.Versions = append(k.Versions, v); len(v.Parts) > 0 && v.Parts[0].file != k.entry {
				k.rest = append(k.rest, dir.name+"/"+r.dataDir)
			}
		}
	}
	if len(k.Versions) == 0 {
		return nil, nil
	}
	return k, nil
}

func (d *Drive) versionOf(r *record, bucket, key, dir string) *Version {
	v := &Version{ID: r.id, Marker: r.kind == deleteMarker, Modified: r.modified, meta: r.meta,
		blockBytes: r.blockBytes}
	if v.Marker {
		return v
	}
	if v.Err = r.check(); v.Err != nil {
		return v
	}
	v.Parts = r.locate(dir)
	if v.Err = r.checkTier(v.Parts); v.Err == nil {
		v.Err = d.decode(v, bucket, key)
	}
	return v
}

// isHidden reports whether a version is deleted, and stays only until MinIO has told a tier or a
// replica.
func (r *record) isHidden() bool {
	_, free := r.meta[internal+"free-version"]
	purge := r.meta[internal+"purgestatus"]
	return free || strings.Contains(purge, "PENDING") || strings.Contains(purge, "FAILED")
}

// check refuses what a single drive of a known release does not have.
func (r *record) check() error {
	switch {
	case r.kind != objectRecord:
		return unsupported("its xl.meta has a version of type %d, which this ostor does not know", r.kind)
	case r.dataShards != 1:
		return unsupported("it is one of %d pieces: the other drives of its erasure set have the rest", r.dataShards)
	case r.hashKind != highwayHash:
		return unsupported("its blocks have hashes of type %d, which this ostor does not know", r.hashKind)
	case r.blockBytes <= 0, len(r.partSizes) != len(r.partNumbers), len(r.partNumbers) == 0 && r.size != 0:
		return damaged("its xl.meta contradicts itself")
	}
	left := r.size
	for _, size := range r.partSizes {
		if size < 0 || size > min(left, maxObjectBytes) {
			return damaged("its size is not the sum of its parts")
		}
		left -= size
	}
	if left != 0 {
		return damaged("its size is not the sum of its parts")
	}
	return nil
}

// locate returns where the parts of a version are.
func (r *record) locate(dir string) []Part {
	parts := make([]Part, len(r.partNumbers))
	for i, number := range r.partNumbers {
		parts[i] = Part{Number: int(number), stored: r.partSizes[i],
			file: dir + "/" + r.dataDir + "/part." + strconv.FormatInt(number, 10)}
		if i < len(r.plainSizes) {
			parts[i].Size = r.plainSizes[i]
		}
	}
	if len(parts) != 1 || r.inlineAt == 0 {
		return parts
	}
	// Without the mark, inline data counts only if there is no file.
	if _, marked := r.meta[internal+"inline-data"]; marked || !exists(parts[0].file) {
		parts[0].file, parts[0].offset, parts[0].inMemory = dir+"/"+metaFile, r.inlineAt, r.inline
	}
	return parts
}

// checkTier refuses a version whose bytes are in another store, unless it is restored.
func (r *record) checkTier(parts []Part) error {
	if r.meta[internal+"transition-status"] != "complete" || r.size == 0 ||
		strings.Contains(r.meta["x-amz-restore"], `ongoing-request="false"`) && exists(parts[0].file) {
		return nil
	}
	return unsupported("its bytes are in the tier %.80q: start MinIO again, and restore it with mc ilm restore",
		r.meta[internal+"transition-tier"])
}

func exists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}
