package miniodrive

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/minio/sio"

	"ostor/fsbackend"
	"ostor/gateway/s3"
)

// Key is a key of a bucket.
type Key struct {
	Name     string
	Versions []*Version // from new to old; at least one
	Linked   bool       // a symbolic link leads to the key, so another key may share its files

	entry    string   // the file or directory whose removal deletes the key
	rest     []string // the files of the key's parts
	topLevel string   // the directory of the key's bucket
}

// Version is a version of a key, as MinIO would show it.
type Version struct {
	ID       string
	Marker   bool // the version is a delete marker
	Modified time.Time
	ETag     string // without quotes; "" = the drive has none
	// OldETag is the ETag in the metadata, if it is not trusted because the object's file is newer
	// than the metadata and may have been changed.
	OldETag string
	Size    int64
	Parts   []Part // an object that is not from a multipart upload has one part
	// Err says why the version cannot be read. A key whose metadata is unreadable has a single
	// version with this error.
	Err error

	meta metadata
	// blockBytes is the size of the blocks that bitrot hashes protect, or 0 without such hashes.
	blockBytes int64
	compressed bool     // the stored bytes are compressed with S2 or Snappy
	objectKey  []byte   // the key that decrypts the object; nil if it is not encrypted
	wantMD5    bool     // the bytes must be checked against the ETag, their only checksum
	inFolder   bool     // the version is a file of a Folder
	lockable   bool     // the version's bucket has object lock
	lost       []string // what was found on the drive, but cannot be copied
}

// Part is a part of a version.
type Part struct {
	Number int
	Size   int64

	file string
	// The part begins at "offset" in its file. "stored" is its size in the file, without the
	// hashes.
	offset, stored int64
	inMemory       []byte // the bytes with their hashes, if the walk has read them
}

// unreadableKey returns a key whose only version has err, if err concerns only this key. It returns
// any other error as it is.
func unreadableKey(name string, err error) (*Key, error) {
	err = classify(err)
	if !IsUnreadable(err) {
		return nil, err
	}
	return &Key{Name: name, Versions: []*Version{{ID: s3.NullVersion, Modified: time.Unix(0, 0), Err: err}}}, nil
}

// decode works out the ETag, the encryption key and the sizes that clients see. v.Parts must
// already say where the bytes are. The Size of each part must be the uncompressed size that the
// drive has recorded, or 0.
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

	// Find the size of each part as clients see it, and add them up. The variable "total" is the
	// object's size according to its metadata, which only a compressed object needs.
	total, totalErr := strconv.ParseInt(v.meta[metaSize], 10, 64)
	for i := range v.Parts {
		// The size of a compressed part is known only from the metadata. For an object with one
		// part, that is the size of the whole object.
		switch p := &v.Parts[i]; {
		case v.compressed && len(v.Parts) == 1 && totalErr == nil:
			p.Size = total
		case v.compressed: // the part keeps its recorded size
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
	hasRightTotal := totalErr == nil && total == v.Size
	if v.compressed && !hasRightTotal {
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

// A stored checksum begins with a varint, which has these flags.
const (
	checksumInvalid = 1 << 5 // an encrypted checksum has this bit set in its first byte too
	checksumOfParts = 1 << 6
	checksumOfWhole = 1 << 9
)

var checksumBits = map[uint64]s3.ChecksumAlgorithm{1 << 1: s3.ChecksumSHA256, 1 << 2: s3.ChecksumSHA1,
	1 << 3: s3.ChecksumCRC32, 1 << 4: s3.ChecksumCRC32C, 1 << 8: s3.ChecksumCRC64NVME}

// describeChecksum sets the headers for the checksum that the client sent with the object. It
// returns false if the stored checksum is of an unknown kind.
func (v *Version) describeChecksum(h http.Header) bool {
	b := []byte(v.meta[metaChecksum])
	if v.objectKey != nil && len(b) > 0 {
		// b is nil if the decryption fails
		b, _ = unseal(mac(v.objectKey, []byte("object-checksum")), b)
	}

	// The stored value begins with flags, as a varint of n bytes. One of its bits names the
	// algorithm. The checksum follows the flags.
	bits, n := binary.Uvarint(b)
	for bit, a := range checksumBits {
		if bits&bit == 0 || len(b) < n+a.Size() {
			continue
		}
		text := base64.StdEncoding.EncodeToString(b[n : n+a.Size()])
		kind := s3.ChecksumFullObject
		// The checksum of a multipart object is made of those of its parts, unless it is marked as
		// one of the whole object. A CRC64NVME always covers the whole object.
		if bits&checksumOfParts != 0 && bits&checksumOfWhole == 0 && a != s3.ChecksumCRC64NVME {
			text += "-" + strconv.Itoa(len(v.Parts))
			kind = s3.ChecksumComposite
		}
		h.Set(a.Header(), text)
		h.Set("X-Amz-Checksum-Type", kind)
		return true
	}
	// An object that MinIO has copied can inherit an encrypted checksum without its key. The first
	// byte of such a checksum has the bit checksumInvalid. MinIO shows no checksum then, so nothing
	// is lost.
	return len(b) == 0 || bits&checksumInvalid != 0
}

// Remove deletes all versions of the key from the drive, and no other file. After a crash the key
// is whole or gone, and at worst some of its files are left.
func (k *Key) Remove() error {
	// k.entry is the file or directory that makes the key exist, and k.rest has the files of its
	// parts. Make the key disappear durably before its parts go, so that no crash leaves it half
	// deleted.
	if err := os.Remove(k.entry); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if len(k.rest) > 0 {
		err := fsbackend.SyncHostDir(filepath.Dir(k.entry))
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // removing another key may have removed the directory
			return err
		}
	}
	for _, name := range k.rest {
		if err := os.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		_ = os.Remove(filepath.Dir(name)) // fails while the directory has other files
	}
	// Remove the parent directories that have become empty. Among plain files, an empty directory
	// would count as a new key.
	for dir := filepath.Dir(k.entry); len(dir) > len(k.topLevel) && os.Remove(dir) == nil; {
		dir = filepath.Dir(dir)
	}
	return nil
}
