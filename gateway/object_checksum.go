package gateway

import (
	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// The packages s3 and cluster must use the same numbers for checksum algorithms. If the numbers
// differ, one of these differences is negative, and its conversion to uint does not compile.
const (
	_ = uint(s3.ChecksumXXHASH128 - s3.ChecksumAlgorithm(cluster.ChecksumXXHASH128))
	_ = uint(s3.ChecksumAlgorithm(cluster.ChecksumXXHASH128) - s3.ChecksumXXHASH128)
	_ = uint(s3.ChecksumCRC64NVME - s3.ChecksumAlgorithm(cluster.ChecksumCRC64NVME))
	_ = uint(s3.ChecksumAlgorithm(cluster.ChecksumCRC64NVME) - s3.ChecksumCRC64NVME)
)

func algorithmName(a cluster.ChecksumAlgorithm) string { return s3.ChecksumAlgorithm(a).String() }

// checksumType returns the x-amz-checksum-type of a stored checksum, "" for none.
func checksumType(c cluster.Checksum) string {
	if c.Algorithm == cluster.ChecksumNone {
		return ""
	}
	return shownChecksum(c).Type()
}

// namedChecksum returns a checksum as XML replies show it. parts is the number of parts of a
// composite checksum.
func namedChecksum(c cluster.Checksum, parts int) s3.NamedChecksum {
	if c.Algorithm == cluster.ChecksumNone || len(c.Value) == 0 {
		return s3.NamedChecksum{}
	}
	s := shownChecksum(c)
	return s3.NamedChecksum{Name: s.Algorithm.Element(), Value: s.Text(parts)}
}
