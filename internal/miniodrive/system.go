package miniodrive

import (
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// maxSystemBytes bounds a file with settings, a policy or the metadata of an object.
const maxSystemBytes = 16 << 20

// readSystem returns the content of a file below SystemDir, or nil if there is none. In the format
// XL, such a file is stored as an object.
func (d *Drive) readSystem(name string) (b []byte, err error) {
	file := filepath.Join(d.Dir, SystemDir, name)
	var r io.ReadCloser
	if d.Format == XL {
		r, err = d.openObject(name, file)
	} else {
		r, _, err = openFile(file)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil {
		defer r.Close()
		b, err = io.ReadAll(io.LimitReader(r, maxSystemBytes))
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, classify(err))
	}
	return b, nil
}

// openObject opens the current version of one of MinIO's own files in the format XL. name is
// relative to SystemDir, and path is the object's directory.
func (d *Drive) openObject(name, path string) (io.ReadCloser, error) {
	dir, err := openRaw(unix.AT_FDCWD, path, path, unix.O_DIRECTORY)
	if err != nil {
		return nil, err
	}
	defer dir.close()
	k, err := d.readKey(SystemDir, name, dir)
	if err != nil {
		return nil, err
	}
	if k == nil {
		return nil, fs.ErrNotExist
	}
	r, _, err := k.Versions[0].Open(0)
	return r, err
}

// Bucket has the settings of a bucket.
type Bucket struct {
	Created time.Time
	// Documents are its configurations, by the names of their query parameters, such as "policy".
	Documents map[string][]byte
	Quota     int64    // in bytes; 0 = none
	Losses    []string // the settings of the bucket that are not imported
}

// document is a configuration of a bucket: its subresource in S3, its field in .metadata.bin, and
// the file that older releases use for it, if any.
type document struct{ name, field, file string }

// documents are the fields of .metadata.bin, and the files that older releases have instead.
var documents = []document{
	{"policy", "PolicyConfigJSON", "policy.json"},
	{"notification", "NotificationConfigXML", "notification.xml"},
	{"lifecycle", "LifecycleConfigXML", "lifecycle.xml"},
	{"object-lock", "ObjectLockConfigXML", "object-lock.xml"},
	{"versioning", "VersioningConfigXML", ""},
	{"encryption", "EncryptionConfigXML", "bucket-encryption.xml"},
	{"tagging", "TaggingConfigXML", "tagging.xml"},
	{"replication", "ReplicationConfigXML", ""},
	{"quota", "QuotaConfigJSON", "quota.json"},
}

// Bucket returns the settings of a bucket. They are cached, up to maxSettingsBytes for all buckets.
// The caller must not change the documents.
func (d *Drive) Bucket(name string) (Bucket, error) {
	c := d.settings
	c.mu.Lock()
	defer c.mu.Unlock()
	if known, ok := c.buckets[name]; ok {
		return known.bucket, known.err
	}
	b, err := d.readBucket(name)
	if err == nil || IsUnreadable(err) { // other errors may be temporary, so they are not cached
		c.add(name, bucketSettings{b, err})
	}
	return b, err
}

const (
	maxSettingsBytes = 16 << 20
	entryBytes       = 1 << 10 // what a bucket takes in the cache besides its documents
)

// settingsCache caches the settings of buckets, because a migration asks for each configuration of
// a bucket separately.
type settingsCache struct {
	mu      sync.Mutex
	buckets map[string]bucketSettings
	bytes   int
}

type bucketSettings struct {
	bucket Bucket
	err    error
}

// add caches the settings of a bucket. If the cache is full, add empties it first. That is good
// enough, because each step of a migration finishes one bucket before it begins the next.
func (c *settingsCache) add(name string, s bucketSettings) {
	size := entryBytes
	for _, doc := range s.bucket.Documents {
		size += cap(doc)
	}
	if c.buckets == nil || c.bytes+size > maxSettingsBytes {
		c.buckets = map[string]bucketSettings{}
		c.bytes = 0
	}
	c.buckets[name] = s
	c.bytes += size
}

// readBucket reads the settings of a bucket from the drive, bypassing the cache.
func (d *Drive) readBucket(name string) (b Bucket, err error) {
	st, err := os.Stat(d.bucketDir(name))
	if err != nil {
		return b, err
	}
	b = Bucket{Created: st.ModTime(), Documents: map[string][]byte{}}
	if d.Format == Folder {
		return b, nil
	}
	dir := "buckets/" + name + "/"
	content, err := d.readSystem(dir + ".metadata.bin")
	if err != nil {
		return b, err
	}
	if content != nil {
		if err := b.decode(content); err != nil {
			return b, fmt.Errorf("%s: %w", filepath.Join(d.Dir, SystemDir, dir, ".metadata.bin"), err)
		}
	}
	for _, doc := range documents {
		// Only a drive of the format FS without a .metadata.bin has a file for each document.
		if content != nil || d.Format == XL || doc.file == "" {
			continue
		}
		// If the document's name is a directory, it has the metadata of an object or folder with
		// that name, and is not the document.
		if exists(filepath.Join(d.Dir, SystemDir, dir, doc.file) + "/") {
			continue
		}
		b.Documents[doc.name], err = d.readSystem(dir + doc.file)
		if err != nil {
			return b, err
		}
	}
	if doc := b.Documents["versioning"]; len(doc) > 0 && xml.Unmarshal(doc, &struct{}{}) != nil {
		return b, damaged("its versioning is not XML")
	}
	b.readQuota()
	return b, nil
}

// readQuota sets b.Quota from the quota document. It records a loss if the document asks for more
// than a hard limit of the size.
func (b *Bucket) readQuota() {
	var quota struct {
		Quota, Size, Rate, Requests int64
		Type                        string `json:"quotatype"`
	}
	doc := b.Documents["quota"]
	err := json.Unmarshal(doc, &quota)
	// MinIO's releases have the limit in one of two fields.
	size := cmp.Or(quota.Size, quota.Quota)
	// The other type of quota, "fifo", never refused a write: it deleted old objects.
	if err == nil && quota.Type == "hard" {
		b.Quota = size
	}
	isImported := err == nil && b.Quota == size && quota.Rate == 0 && quota.Requests == 0
	if len(doc) > 0 && !isImported {
		b.Losses = append(b.Losses, fmt.Sprintf("all but a hard limit of the size in its quota %.200q", doc))
	}
}

// decode fills b from the content of MinIO's .metadata.bin.
func (b *Bucket) decode(content []byte) error {
	// The file begins with its format and version, both 1 in 16 bits. A MessagePack map follows.
	fields, ok := bytes.CutPrefix(content, []byte{1, 0, 1, 0})
	if !ok {
		return unsupported("it has a version that this ostor does not know")
	}
	d := &decoder{rest: fields}
	locked := false
	d.fields(func(name []byte) {
		for _, doc := range documents {
			if string(name) == doc.field {
				b.Documents[doc.name] = bytes.Clone(d.bytes()) // the cache must not hold the whole file
				return
			}
		}
		switch string(name) {
		case "LockEnabled":
			locked = d.bool()
		case "Created":
			if t := d.time(); t.Unix() > 0 {
				b.Created = t
			}
		case "BucketTargetsConfigJSON":
			// A document without targets ends with null or an empty list.
			if doc := d.bytes(); len(doc) > 0 && !bytes.HasSuffix(doc, []byte(":null}")) &&
				!bytes.HasSuffix(doc, []byte(":[]}")) {
				b.Losses = append(b.Losses, "its remote targets")
			}
		default:
			// Skip the value. Report it as lost, unless it is empty, or is one of the known fields
			// that an import does not need.
			known := isOneOf(string(name), []string{"Name", "BucketTargetsConfigMeta*"}) ||
				bytes.HasSuffix(name, []byte("UpdatedAt"))
			if !d.skipEmpty() && !known {
				b.Losses = append(b.Losses, fmt.Sprintf("its setting %.80q, which this ostor does not know", name))
			}
		}
	})
	if d.err != nil {
		return damaged("%v", d.err)
	}

	// A bucket may have the flag for object lock without a document, so make one up.
	if locked && len(b.Documents["object-lock"]) == 0 {
		b.Documents["object-lock"] = []byte("<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>" +
			"</ObjectLockConfiguration>")
	}
	return nil
}
