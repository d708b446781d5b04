package miniodrive

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"io/fs"
	"mime"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/minio/sio"
	"golang.org/x/net/http/httpguts"

	"ostor/fsbackend"
	"ostor/gateway/s3"
)

// Key is a key of a bucket.
type Key struct {
	Name     string
	Versions []*Version // from new to old; at least one
	Linked   bool       // a symbolic link leads to it, so another key may share its files

	entry    string   // the file or directory without which the key does not exist
	rest     []string // its other files and directories
	topLevel string   // the directory of its bucket
}

// Version is a version of a key, as MinIO would show it.
type Version struct {
	ID       string
	Marker   bool // it is a delete marker
	Modified time.Time
	ETag     string // without quotes; "" = the drive has none
	Size     int64
	Parts    []Part // an object that was written at once has one
	// Err says why the version cannot be read. If nothing is known of a key, it has one such
	// version.
	Err error

	meta       metadata
	blockBytes int64  // each block of this size follows its hash; 0 = there are no hashes
	compressed bool   // with S2 or Snappy
	objectKey  []byte // nil = not encrypted
	wantMD5    bool   // nothing but the ETag protects the bytes
}

// Part is a part of a version.
type Part struct {
	Number int
	Size   int64

	file           string
	offset, stored int64  // of its bytes in the file. stored does not count the hashes
	inMemory       []byte // the bytes with their hashes, if the walk has read them
}

// metadata has the user's and MinIO's own entries about a version, by their names in lower case.
type metadata map[string]string

const (
	internal       = "x-minio-internal-"
	metaCompressed = internal + "compression"
	metaSize       = internal + "actual-size"
	metaChecksum   = internal + "crc"
)

// unreadableKey returns a key of which only an error is known. It returns other errors as they are.
func unreadableKey(name string, err error) (*Key, error) {
	if err = classify(err); !IsUnreadable(err) {
		return nil, err
	}
	return &Key{Name: name, Versions: []*Version{{ID: s3.NullVersion, Modified: time.Unix(0, 0), Err: err}}}, nil
}

// decode finds what clients see of a version whose Parts say where its bytes are. The size of a
// part is what the drive has noted, or 0.
func (d *Drive) decode(v *Version, bucket, key string) error {
	v.ETag = s3.TrimETag(v.meta["etag"])
	if err := d.unlock(v, bucket, key); err != nil {
		return err
	}
	switch method := v.meta[metaCompressed]; method {
	case "":
	case "klauspost/compress/s2", "golang/snappy/LZ77":
		v.compressed = true
	default:
		return unsupported("it is compressed with %.40q, which this ostor does not know", method)
	}
	total, totalErr := strconv.ParseInt(v.meta[metaSize], 10, 64)
	for i := range v.Parts {
		switch p := &v.Parts[i]; {
		case v.compressed && len(v.Parts) == 1 && totalErr == nil:
			p.Size = total
		case v.compressed:
		case v.objectKey != nil:
			size, err := sio.DecryptedSize(uint64(p.stored))
			if err != nil {
				return damaged("part %d has no size of encrypted data", p.Number)
			}
			p.Size = int64(size)
		default:
			p.Size = p.stored
		}
		if size := v.Parts[i].Size; size < 0 || size > maxObjectBytes-v.Size {
			return damaged("a part has the size %d", size)
		}
		v.Size += v.Parts[i].Size
	}
	if v.compressed && (totalErr != nil || total != v.Size) {
		return damaged("its size is not the sum of its parts")
	}
	return nil
}

// StoredSize returns the size of the version after compression and encryption.
func (v *Version) StoredSize() (size int64) {
	for _, p := range v.Parts {
		size += p.stored
	}
	return size
}

// maxObjectBytes is far above all real sizes, and keeps their sums from overflowing.
const maxObjectBytes = 1 << 50

// Header returns the headers of the reply to a GET, with the tags in X-Amz-Tagging.
func (v *Version) Header() (http.Header, error) {
	h := http.Header{}
	for name, value := range v.meta {
		if value == "" && !strings.HasPrefix(name, "x-amz-meta-") || strings.HasPrefix(name, internal) ||
			strings.HasPrefix(name, "x-amz-meta-x-amz-unencrypted-content-") { // MinIO hides these too
			continue
		}
		if !httpguts.ValidHeaderFieldName(name) {
			return nil, unsupported("its metadata has the name %.80q, which no header can have", name)
		}
		if !httpguts.ValidHeaderFieldValue(value) { // a form can have line breaks
			value = mime.QEncoding.Encode("utf-8", value)
		}
		h.Set(name, value)
	}
	if tags := h.Get("X-Amz-Tagging"); tags != "" {
		parsed, err := url.ParseQuery(tags)
		if err != nil {
			return nil, damaged("its tags: %v", err)
		}
		h.Set("X-Amz-Tagging", strings.ReplaceAll(parsed.Encode(), "+", "%20"))
	}
	if h.Del("Etag"); v.ETag != "" {
		h.Set("Etag", s3.QuoteETag(v.ETag))
	}
	v.describeEncryption(h)
	v.describeChecksum(h)
	return h, nil
}

// The bits of the number that begins a checksum.
const (
	checksumOfParts = 1 << 6
	checksumOfWhole = 1 << 9
)

var checksumBits = map[uint64]s3.ChecksumAlgorithm{1 << 1: s3.ChecksumSHA256, 1 << 2: s3.ChecksumSHA1,
	1 << 3: s3.ChecksumCRC32, 1 << 4: s3.ChecksumCRC32C, 1 << 8: s3.ChecksumCRC64NVME}

// describeChecksum sets the checksum that a client has sent. It leaves out one that it does not
// understand: the copy gets its own.
func (v *Version) describeChecksum(h http.Header) {
	b := []byte(v.meta[metaChecksum])
	if v.objectKey != nil && len(b) > 0 {
		b, _ = unseal(mac(v.objectKey, []byte("object-checksum")), b) // nil after an error
	}
	bits, n := binary.Uvarint(b)
	for bit, a := range checksumBits {
		if bits&bit == 0 || len(b) < n+a.Size() {
			continue
		}
		text, kind := base64.StdEncoding.EncodeToString(b[n:n+a.Size()]), s3.ChecksumFullObject
		if bits&checksumOfParts != 0 && bits&checksumOfWhole == 0 && a != s3.ChecksumCRC64NVME {
			text, kind = text+"-"+strconv.Itoa(len(v.Parts)), s3.ChecksumComposite
		}
		h.Set(a.Header(), text)
		h.Set("X-Amz-Checksum-Type", kind)
		return
	}
}

// Remove deletes all versions of the key from the drive. After a crash the key is whole or gone,
// and at worst some of its files are left.
func (k *Key) Remove() error {
	if err := os.Remove(k.entry); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if len(k.rest) > 0 {
		err := fsbackend.SyncHostDir(filepath.Dir(k.entry))
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // it went with another key
			return err
		}
	}
	for _, name := range k.rest {
		if err := os.RemoveAll(name); err != nil {
			return err
		}
	}
	// Among plain files, an empty directory would be a new key.
	for dir := filepath.Dir(k.entry); len(dir) > len(k.topLevel) && os.Remove(dir) == nil; {
		dir = filepath.Dir(dir)
	}
	return nil
}
