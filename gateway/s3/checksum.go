package s3

import (
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/binary"
	"hash"
	"hash/crc32"
	"strconv"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/minio/crc64nvme"
	"github.com/zeebo/xxh3"
)

// ChecksumAlgorithm is the algorithm of a checksum that S3 keeps in addition to the ETag. The
// numbers are the same as in cluster.ChecksumAlgorithm.
type ChecksumAlgorithm uint8

// The algorithms (S3 User Guide, "Checking object integrity").
const (
	ChecksumNone ChecksumAlgorithm = iota
	ChecksumCRC32
	ChecksumCRC32C
	ChecksumCRC64NVME
	ChecksumSHA1
	ChecksumSHA256
	ChecksumMD5 // from x-amz-checksum-md5, not from Content-MD5, which is not stored
	ChecksumSHA512
	ChecksumXXHASH3 // XXH3 with 64 bits
	ChecksumXXHASH64
	ChecksumXXHASH128 // XXH3 with 128 bits
)

// Values of x-amz-checksum-type.
const (
	ChecksumFullObject = "FULL_OBJECT"
	ChecksumComposite  = "COMPOSITE"
)

var checksums = [...]struct {
	name    string // as in x-amz-checksum-algorithm
	header  string // name of the header or trailer, in lower case
	element string // name of the XML element
	size    int    // length of a checksum in bytes
}{
	ChecksumNone:      {},
	ChecksumCRC32:     {"CRC32", "x-amz-checksum-crc32", "ChecksumCRC32", 4},
	ChecksumCRC32C:    {"CRC32C", "x-amz-checksum-crc32c", "ChecksumCRC32C", 4},
	ChecksumCRC64NVME: {"CRC64NVME", "x-amz-checksum-crc64nvme", "ChecksumCRC64NVME", 8},
	ChecksumSHA1:      {"SHA1", "x-amz-checksum-sha1", "ChecksumSHA1", sha1.Size},
	ChecksumSHA256:    {"SHA256", "x-amz-checksum-sha256", "ChecksumSHA256", sha256.Size},
	ChecksumMD5:       {"MD5", "x-amz-checksum-md5", "ChecksumMD5", md5.Size},
	ChecksumSHA512:    {"SHA512", "x-amz-checksum-sha512", "ChecksumSHA512", sha512.Size},
	ChecksumXXHASH3:   {"XXHASH3", "x-amz-checksum-xxhash3", "ChecksumXXHASH3", 8},
	ChecksumXXHASH64:  {"XXHASH64", "x-amz-checksum-xxhash64", "ChecksumXXHASH64", 8},
	ChecksumXXHASH128: {"XXHASH128", "x-amz-checksum-xxhash128", "ChecksumXXHASH128", 16},
}

// String returns the name of the algorithm as x-amz-checksum-algorithm has it, such as "CRC32". It
// is "" for ChecksumNone.
func (a ChecksumAlgorithm) String() string { return checksums[a].name }

// Header returns the name of the header or trailer in lower case, such as "x-amz-checksum-crc32".
func (a ChecksumAlgorithm) Header() string { return checksums[a].header }

// Element returns the name of the XML element, such as "ChecksumCRC32".
func (a ChecksumAlgorithm) Element() string { return checksums[a].element }

// Size returns the length of a checksum of this algorithm in bytes.
func (a ChecksumAlgorithm) Size() int { return checksums[a].size }

// FullObject reports whether the checksum of an object can be computed from the checksums of its
// parts.
func (a ChecksumAlgorithm) FullObject() bool {
	return a == ChecksumCRC32 || a == ChecksumCRC32C || a == ChecksumCRC64NVME
}

// ParseChecksumAlgorithm reads the value of x-amz-checksum-algorithm or
// x-amz-sdk-checksum-algorithm. It ignores case, and returns ChecksumNone for "". It returns
// ErrInvalidRequest for an unknown name.
func ParseChecksumAlgorithm(s string) (ChecksumAlgorithm, error) {
	if s == "" {
		return ChecksumNone, nil
	}
	for a := ChecksumCRC32; int(a) < len(checksums); a++ {
		if strings.EqualFold(s, checksums[a].name) {
			return a, nil
		}
	}
	return ChecksumNone, ErrInvalidRequest.With("Checksum algorithm provided is unsupported. Please try again with " +
		"any of the valid types: [CRC32, CRC32C, CRC64NVME, MD5, SHA1, SHA256, SHA512, XXHASH128, XXHASH3, XXHASH64]")
}

// ChecksumOfHeader returns the algorithm of a header or trailer with the given name in lower case.
// ok is false when the name does not belong to a checksum.
func ChecksumOfHeader(name string) (a ChecksumAlgorithm, ok bool) {
	for a := ChecksumCRC32; int(a) < len(checksums); a++ {
		if name == checksums[a].header {
			return a, true
		}
	}
	return ChecksumNone, false
}

// checksumOfElement returns the algorithm that belongs to an XML element such as ChecksumCRC32. ok
// is false for any other name.
func checksumOfElement(name string) (a ChecksumAlgorithm, ok bool) {
	for a := ChecksumCRC32; int(a) < len(checksums); a++ {
		if name == checksums[a].element {
			return a, true
		}
	}
	return ChecksumNone, false
}

// Checksum is the checksum of an object or a part.
type Checksum struct {
	Algorithm ChecksumAlgorithm
	Composite bool   // computed from the checksums of the parts
	Value     []byte // raw bytes, big endian for numbers; nil when there is none
}

// Text returns the checksum as it is written in headers and XML: in base64, followed by "-N" if it
// is a composite checksum of N parts.
func (c Checksum) Text(parts int) string {
	s := base64.StdEncoding.EncodeToString(c.Value)
	if c.Composite {
		s += "-" + strconv.Itoa(parts)
	}
	return s
}

// Type returns the value of x-amz-checksum-type: FULL_OBJECT or COMPOSITE.
func (c Checksum) Type() string {
	if c.Composite {
		return ChecksumComposite
	}
	return ChecksumFullObject
}

// ParseChecksum reads a checksum in base64. A composite checksum ends with "-N", and N is returned
// as parts. For other checksums, parts is 0. ParseChecksum returns ErrBadDigest if the text is not
// a checksum of the algorithm a.
func ParseChecksum(a ChecksumAlgorithm, text string) (c Checksum, parts int, err error) {
	b64, digits, composite := strings.Cut(text, "-")
	if composite {
		const maxParts = 10000
		parts, err = strconv.Atoi(digits)
		if err != nil || parts < 1 || parts > maxParts || hasSign(digits) || digits[0] == '0' {
			return Checksum{}, 0, invalidChecksum(a)
		}
	}
	// Even the strict decoder skips line breaks, so they are refused separately.
	v, err := base64.StdEncoding.Strict().DecodeString(b64)
	if err != nil || a == ChecksumNone || len(v) != a.Size() || strings.ContainsAny(b64, "\r\n") {
		return Checksum{}, 0, invalidChecksum(a)
	}
	return Checksum{Algorithm: a, Composite: composite, Value: v}, parts, nil
}

func invalidChecksum(a ChecksumAlgorithm) error {
	return ErrBadDigest.With("Value for " + a.Header() + " header is invalid.")
}

// SumChecksum returns the checksum of b. For ChecksumNone it returns the zero Checksum.
func SumChecksum(a ChecksumAlgorithm, b []byte) Checksum {
	c := Checksum{Algorithm: a}
	switch a {
	case ChecksumCRC32:
		c.Value = binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE(b))
	case ChecksumCRC32C:
		c.Value = binary.BigEndian.AppendUint32(nil, crc32.Checksum(b, castagnoli))
	case ChecksumCRC64NVME:
		c.Value = binary.BigEndian.AppendUint64(nil, crc64nvme.Checksum(b))
	case ChecksumMD5:
		s := md5.Sum(b)
		c.Value = s[:]
	case ChecksumSHA256:
		s := sha256.Sum256(b)
		c.Value = s[:]
	default:
		if h := newHash(a); h != nil {
			h.Write(b)
			c.Value = h.Sum(nil)
		}
	}
	return c
}

// newHash returns a hash for the algorithms that need no special handling. It returns nil for the
// CRCs, which are computed without a hash.Hash. It also returns nil for MD5 and SHA-256, for which
// a [Body] has separate hashes, because the ETag and the signature need them too.
func newHash(a ChecksumAlgorithm) hash.Hash {
	switch a {
	case ChecksumSHA1:
		return sha1.New()
	case ChecksumSHA512:
		return sha512.New()
	case ChecksumXXHASH3:
		return xxh3.New()
	case ChecksumXXHASH64:
		return xxhash.New()
	case ChecksumXXHASH128:
		return xxh3.New128()
	}
	return nil
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// PartChecksum is the checksum of one part, as [CombineChecksums] needs it.
type PartChecksum struct {
	Value []byte // the checksum as raw bytes, not in base64
	Size  int64  // the length of the part in bytes
}

// CombineChecksums returns the checksum of an object from the checksums of its parts, which must be
// in order. A composite checksum is the checksum of the parts' concatenated checksums. Otherwise
// the result is the checksum of the whole content, which is possible only for CRCs.
// CombineChecksums returns ErrInvalidRequest when the algorithm does not support the type, or when
// a part has no checksum.
func CombineChecksums(a ChecksumAlgorithm, composite bool, parts []PartChecksum) (Checksum, error) {
	for i := range parts {
		if a == ChecksumNone || len(parts[i].Value) != a.Size() {
			return Checksum{}, ErrInvalidRequest.With("The upload was created using a " + a.String() +
				" checksum. The complete request must include the checksum for each part. It was missing for part " +
				strconv.Itoa(i+1) + " in the request.")
		}
	}
	if composite {
		if a == ChecksumCRC64NVME || a == ChecksumNone {
			return Checksum{}, ErrInvalidRequest.With("The COMPOSITE checksum type cannot be used with the " +
				a.String() + " checksum algorithm.")
		}
		all := make([]byte, 0, len(parts)*a.Size())
		for i := range parts {
			all = append(all, parts[i].Value...)
		}
		c := SumChecksum(a, all)
		c.Composite = true
		return c, nil
	}

	// The checksum of the whole content is wanted. Extend the CRC by one part after the other.
	switch a {
	case ChecksumCRC32, ChecksumCRC32C:
		poly := uint32(crc32.IEEE)
		if a == ChecksumCRC32C {
			poly = crc32.Castagnoli
		}
		field := newCRCField(poly)
		var crc uint32
		for i := range parts {
			crc = field.combine(crc, binary.BigEndian.Uint32(parts[i].Value), parts[i].Size)
		}
		return Checksum{Algorithm: a, Value: binary.BigEndian.AppendUint32(nil, crc)}, nil
	case ChecksumCRC64NVME:
		field := newCRCField(uint64(nvmePolynomial))
		var crc uint64
		for i := range parts {
			crc = field.combine(crc, binary.BigEndian.Uint64(parts[i].Value), parts[i].Size)
		}
		return Checksum{Algorithm: a, Value: binary.BigEndian.AppendUint64(nil, crc)}, nil
	}
	return Checksum{}, ErrInvalidRequest.With("The FULL_OBJECT checksum type cannot be used with the " + a.String() +
		" checksum algorithm.")
}
