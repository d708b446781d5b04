package format1

import (
	"encoding/binary"
	"slices"

	"ostor/internal/base/checksum"
)

// Offsets in a volume descriptor.
const (
	versionAt = 8
	lengthAt  = 12
	epochAt   = 24
)

// fenceVersion is the version number of a fence. A fence is a volume descriptor in the format of
// release 0.1.0, but with a version that programs of 0.1.0 refuse. It must have their format,
// because they would skip a descriptor in any other format and use an older one.
const fenceVersion = 100

// NeedsFence reports whether programs of 0.1.0 would still start services with this descriptor. The
// descriptor must be valid.
func NeedsFence(descriptor []byte) bool {
	return Kind(descriptor) == "volume" && binary.LittleEndian.Uint32(descriptor[versionAt:]) != fenceVersion
}

// Fence returns a fence with the given epoch, and otherwise the same content as a valid descriptor
// of release 0.1.0. It returns nil if the descriptor is in the current format.
func Fence(descriptor []byte, epoch uint64) []byte {
	if Kind(descriptor) != "volume" {
		return nil
	}
	b := slices.Clone(descriptor[:len(descriptor)-4])
	binary.LittleEndian.PutUint32(b[versionAt:], fenceVersion)
	binary.LittleEndian.PutUint64(b[epochAt:], epoch)
	return binary.LittleEndian.AppendUint32(b, checksum.CRC32C(b))
}
