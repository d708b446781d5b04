package miniodrive

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"sync"
	"time"

	"github.com/secure-io/sio-go"
	"golang.org/x/sys/unix"

	"ostor/internal/iam/minioapi/envelope"
)

// maxSystemBytes bounds a file with settings, a policy or the metadata of an object.
const maxSystemBytes = 16 << 20

// readSystem returns a file below SystemDir, or nil if there is none. In the format XL it is an
// object.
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
	Quota     int64 // in bytes; 0 = none
}

// documents are the fields of .metadata.bin, and the files that older releases have instead.
var documents = []struct{ name, field, file string }{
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

// Bucket returns the settings of a bucket. It reads them once, and again only after more than
// maxSettingsBytes of other buckets. The caller must not change the documents.
func (d *Drive) Bucket(name string) (Bucket, error) {
	c := d.settings
	c.mu.Lock()
	defer c.mu.Unlock()
	if known, ok := c.buckets[name]; ok {
		return known.bucket, known.err
	}
	b, err := d.readBucket(name)
	if err == nil || IsUnreadable(err) { // other errors may pass
		c.add(name, bucketSettings{b, err})
	}
	return b, err
}

const (
	maxSettingsBytes = 16 << 20
	entryBytes       = 1 << 10 // what a bucket takes in the cache besides its documents
)

// settingsCache has the settings of buckets. A copy asks for one configuration at a time.
type settingsCache struct {
	mu      sync.Mutex
	buckets map[string]bucketSettings
	bytes   int
}

type bucketSettings struct {
	bucket Bucket
	err    error
}

// add empties a cache that is full. Each step of a copy takes the buckets in turn, so it then reads
// the settings of a bucket once.
func (c *settingsCache) add(name string, s bucketSettings) {
	size := entryBytes
	for _, doc := range s.bucket.Documents {
		size += cap(doc)
	}
	if c.buckets == nil || c.bytes+size > maxSettingsBytes {
		c.buckets, c.bytes = map[string]bucketSettings{}, 0
	}
	c.buckets[name] = s
	c.bytes += size
}

func (d *Drive) readBucket(name string) (b Bucket, err error) {
	st, err := os.Stat(d.bucketDir(name))
	if err != nil {
		return b, err
	}
	b = Bucket{Created: modified(st), Documents: map[string][]byte{}}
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
		// In the format FS, an object of the same name has a directory here.
		if content != nil || d.Format == XL || doc.file == "" || exists(filepath.Join(d.Dir, SystemDir, dir, doc.file,
			"fs.json")) {
			continue
		}
		if b.Documents[doc.name], err = d.readSystem(dir + doc.file); err != nil {
			return b, err
		}
	}
	var quota struct {
		Quota, Size int64
		Type        string `json:"quotatype"`
	}
	if json.Unmarshal(b.Documents["quota"], &quota) == nil && quota.Type == "hard" { // "fifo" never refused a write
		b.Quota = cmp.Or(quota.Size, quota.Quota)
	}
	return b, nil
}

func (b *Bucket) decode(content []byte) error {
	fields, ok := bytes.CutPrefix(content, []byte{1, 0, 1, 0})
	if !ok {
		return unsupported("it has a version that this ostor does not know")
	}
	d, locked := &decoder{rest: fields}, false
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
		default:
			d.skip()
		}
	})
	if d.err != nil {
		return damaged("%v", d.err)
	}
	if locked && len(b.Documents["object-lock"]) == 0 {
		b.Documents["object-lock"] = []byte("<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>" +
			"</ObjectLockConfiguration>")
	}
	return nil
}

// readConfig returns a JSON file below SystemDir, which may be encrypted, or nil.
func (d *Drive) readConfig(name string) ([]byte, error) {
	b, err := d.readSystem(name)
	if err != nil || len(b) == 0 || json.Valid(b) {
		return b, err
	}
	if b, err = d.decryptConfig(name, b); err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(d.Dir, SystemDir, name), err)
	}
	return b, nil
}

// decryptConfig opens a file that is encrypted with a key of the KMS, or else with the root keys.
func (d *Drive) decryptConfig(name string, b []byte) ([]byte, error) {
	const headBytes = 5
	var head struct {
		KeyID, Algorithm string
		KMSKey, Nonce    []byte
	}
	end := 0
	if len(b) > headBytes && b[0] == 1 {
		end = headBytes + int(min(binary.LittleEndian.Uint32(b[1:]), uint32(len(b)-headBytes)))
	}
	if end == 0 || json.Unmarshal(b[headBytes:end], &head) != nil {
		plain, err := envelope.Open(d.options.AccessKey+":"+d.options.SecretKey, b)
		if err != nil {
			return nil, unsupported("it is damaged, or encrypted with other root keys: set MINIO_ROOT_USER and " +
				"MINIO_ROOT_PASSWORD to those of MinIO")
		}
		return plain, nil
	}
	key, err := d.kms.open(head.KeyID, head.KMSKey, map[string]string{SystemDir: path.Join(SystemDir, name)})
	if err != nil {
		return nil, err
	}
	stream, err := sio.Algorithm(head.Algorithm).Stream(key)
	if err != nil || len(head.Nonce) != stream.NonceSize() {
		return nil, unsupported("it is encrypted with %.40q, which this ostor does not know", head.Algorithm)
	}
	plain, err := io.ReadAll(stream.DecryptReader(bytes.NewReader(b[end:]), head.Nonce, nil))
	if err != nil {
		return nil, damaged("%v", err)
	}
	return plain, nil
}

// RootKeys returns the keys in the configuration of an old release, or nothing. MinIO uses them
// unless its environment has others.
func (d *Drive) RootKeys() (accessKey, secretKey string, err error) {
	if d.Format != FS {
		return "", "", nil
	}
	b, err := d.readConfig("config/config.json")
	var config struct {
		Credential  struct{ AccessKey, SecretKey string }    // until 2019
		Credentials map[string][]struct{ Key, Value string } // after it
	}
	if err != nil || json.Unmarshal(b, &config) != nil {
		return "", "", err
	}
	settings := map[string]string{}
	for _, s := range config.Credentials["_"] {
		settings[s.Key] = s.Value
	}
	return cmp.Or(settings["access_key"], config.Credential.AccessKey),
		cmp.Or(settings["secret_key"], config.Credential.SecretKey), nil
}
