package miniodrive

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"ostor/fsbackend"
)

const (
	metaFile     = "xl.meta"
	folderSuffix = "__XLDIR__" // replaces the final slash of a key in the name of its directory
)

// loadXL examines one name in a drive of the format XL. Keys and folders are both directories.
// MinIO ignores all other files, so they are strays.
func (w *walk) loadXL(f folder, name string) (n node, err error) {
	path := f.path + "/" + name
	// Skip a file that has a part of the nearest key above. It is neither a key nor a stray.
	if f.owned.has(f.path, name) {
		return n, nil
	}

	// Open the name as a directory. The first try refuses symbolic links, and so detects them.
	dir, err := openRaw(unix.AT_FDCWD, path, path, unix.O_DIRECTORY|unix.O_NOFOLLOW)
	// A plain file gives such an error too, but then the second try fails as well.
	isLink := errors.Is(err, unix.ENOTDIR) || errors.Is(err, unix.ELOOP)
	if isLink {
		dir, err = openRaw(unix.AT_FDCWD, path, path, unix.O_DIRECTORY)
	}
	if errors.Is(err, unix.ENOTDIR) {
		isMetaOfKey := name == metaFile && f.prefix != ""
		n.isStray = !isMetaOfKey && !fsbackend.IsClutter(name)
		return n, nil
	}
	if err != nil {
		return n, err
	}
	defer dir.close()

	// The directory is a key if it has an xl.meta.
	key := f.prefix + w.keyName(name)
	n.key, err = w.readKey(w.bucket, key, dir)
	if err != nil {
		n.key, err = unreadableKey(key, err)
		if err != nil {
			return n, err
		}
	}

	// The directory is also a folder, unless it is a key and has only that key's files. The
	// variable "owned" has the part files of the nearest key, which the walk skips in the folder.
	owned := f.owned
	if n.key != nil {
		n.key.Linked = f.linked || isLink
		owned = ownedBy(n.key)
		if hasMore, err := owned.hasOthers(n.key, dir); err != nil || !hasMore {
			return n, err
		}
	}
	n.inside, err = w.enter(f, name, isLink)
	if err == nil {
		n.inside.owned = owned
	}
	return n, err
}

// partFiles has the names of the parts of a key, by the paths of their directories.
type partFiles map[string]map[string]bool

// ownedBy returns the part files of all versions of a key.
func ownedBy(k *Key) (owned partFiles) {
	for _, file := range k.rest {
		dir := filepath.Dir(file)
		if owned == nil {
			owned = partFiles{}
		}
		if owned[dir] == nil {
			owned[dir] = map[string]bool{}
		}
		owned[dir][filepath.Base(file)] = true
	}
	return owned
}

// has reports whether a name in dir is a part, or a file that MinIO leaves beside the parts.
func (p partFiles) has(dir, name string) bool {
	isBackupOfMeta := p[dir] != nil && name == metaFile+".bkp"
	return p[dir][strings.TrimSuffix(name, ".meta")] || isBackupOfMeta
}

// hasOthers reports whether dir, the directory of the key k, has anything besides the key's own
// files. It sets k.Linked if a directory with parts is a symbolic link.
func (p partFiles) hasOthers(k *Key, dir rawFile) (bool, error) {
	return dir.hasOthers(func(name string) bool {
		path := dir.name + "/" + name
		if p[path] == nil {
			return name == metaFile
		}

		// A directory with parts belongs to the key only if it contains nothing else.
		parts, err := openRaw(dir.fd, name, path, unix.O_DIRECTORY|unix.O_NOFOLLOW)
		if err != nil { // count the name as unknown, so that the walk examines it
			k.Linked = k.Linked || errors.Is(err, unix.ENOTDIR) || errors.Is(err, unix.ELOOP)
			return false
		}
		defer parts.close()
		more, err := parts.hasOthers(func(name string) bool { return p.has(path, name) })
		return !more && err == nil
	})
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
	if errors.Is(err, unix.EISDIR) { // this is the directory of a key that is itself named xl.meta
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	seen := map[string]bool{}
	for i := range records {
		r := &records[i]
		if r.isHidden() {
			continue
		}
		v := d.versionOf(r, bucket, key, dir.name)
		if seen[v.ID] {
			v.Err = damaged("a newer version has the same id")
		}
		seen[v.ID] = true
		k.Versions = append(k.Versions, v)
		for _, p := range v.Parts {
			if p.file != k.entry { // inline data has no file of its own
				k.rest = append(k.rest, p.file)
			}
		}
	}
	if len(k.Versions) == 0 {
		return nil, nil
	}
	return k, nil
}

// versionOf converts a record of the xl.meta in the directory dir into a version. If the version
// cannot be read, its Err says why.
func (d *Drive) versionOf(r *record, bucket, key, dir string) *Version {
	v := &Version{ID: r.id, Marker: r.kind == deleteMarker, Modified: r.modified, meta: r.meta,
		blockBytes: r.blockBytes, lost: r.lost}
	if v.Marker {
		return v
	}
	v.Err = r.check()
	if v.Err != nil {
		return v
	}
	v.Parts = r.locate(dir)
	v.Err = r.checkTier(v.Parts)
	if v.Err == nil {
		v.Err = d.decode(v, bucket, key)
	}
	return v
}

// isHidden reports whether a version is deleted. Its record stays only until MinIO has passed the
// deletion on to a tier or a replica.
func (r *record) isHidden() bool {
	_, free := r.meta[internal+"free-version"]
	purge := r.meta[internal+"purgestatus"]
	return free || strings.Contains(purge, "PENDING") || strings.Contains(purge, "FAILED")
}

// check refuses a record that no known release of MinIO writes on a single drive.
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
	// The sizes of the parts must add up to the size of the object.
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

// locate returns the parts of a version, with the files that have their bytes. dir is the directory
// of the key. A small object has its bytes inline, in xl.meta itself.
func (r *record) locate(dir string) []Part {
	parts := make([]Part, len(r.partNumbers))
	for i, number := range r.partNumbers {
		parts[i] = Part{Number: int(number), stored: r.partSizes[i],
			file: dir + "/" + r.dataDir + "/part." + strconv.FormatInt(number, 10)}
		if i < len(r.plainSizes) {
			parts[i].Size = r.plainSizes[i]
		}
	}
	// Only an object with one part can be inline. inlineAt is the offset of the inline data in
	// xl.meta, or 0 if there is none.
	if len(parts) != 1 || r.inlineAt == 0 {
		return parts
	}
	// Unless the metadata says that the data is inline, use inline data only if the part has no
	// file.
	if _, marked := r.meta[internal+"inline-data"]; marked || !exists(parts[0].file) {
		parts[0].file = dir + "/" + metaFile
		parts[0].offset = r.inlineAt
		parts[0].inMemory = r.inline
	}
	return parts
}

// checkTier refuses a version whose bytes are in another store, unless it is restored.
func (r *record) checkTier(parts []Part) error {
	if r.meta[internal+"transition-status"] != "complete" || r.size == 0 {
		return nil
	}
	isRestored := strings.Contains(r.meta["x-amz-restore"], `ongoing-request="false"`)
	if isRestored && exists(parts[0].file) {
		return nil
	}
	return unsupported("its bytes are in the tier %.80q: start MinIO again, and restore it with mc ilm restore",
		r.meta[internal+"transition-tier"])
}

func exists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}
