package s3

import (
	"crypto/md5"
	"crypto/sha256"
	"hash"
	"hash/crc32"

	"github.com/minio/crc64nvme"
)

// NewHash returns a hash whose sum is the Value of a Checksum. It returns nil for ChecksumNone and
// for algorithms that it does not know.
func (a ChecksumAlgorithm) NewHash() hash.Hash {
	switch a {
	case ChecksumCRC32:
		return crc32.NewIEEE()
	case ChecksumCRC32C:
		return crc32.New(castagnoli)
	case ChecksumCRC64NVME:
		return crc64nvme.New()
	case ChecksumMD5:
		return md5.New()
	case ChecksumSHA256:
		return sha256.New()
	}
	return newHash(a)
}
