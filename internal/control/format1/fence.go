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

// fenceVersion is the version number of a descriptor that keeps programs of release 0.1.0 out of a
// volume. This package calls such a descriptor a fence. It has the format of 0.1.0, but a version
// that those programs refuse. They would skip a descriptor in any other format, and use an older
// one.
const fenceVersion = 100

// NeedsFence reports whether programs of 0.1.0 would still start services with this volume
// descriptor. If so, a [Fence] must be written as the next descriptor. The descriptor must be
// valid.
func NeedsFence(descriptor []byte) bool {
	return Kind(descriptor) == "volume" && binary.LittleEndian.Uint32(descriptor[versionAt:]) != fenceVersion
}

// Fence takes a valid volume descriptor of release 0.1.0, and returns a copy that programs of that
// release refuse. The copy has the given epoch. Fence returns nil if the descriptor is in the
// current format.
func Fence(descriptor []byte, epoch uint64) []byte {
	if Kind(descriptor) != "volume" {
		return nil
	}
	// Change the version and the epoch, and replace the checksum in the last four bytes.
	b := slices.Clone(descriptor[:len(descriptor)-4])
	binary.LittleEndian.PutUint32(b[versionAt:], fenceVersion)
	binary.LittleEndian.PutUint64(b[epochAt:], epoch)
	return binary.LittleEndian.AppendUint32(b, checksum.CRC32C(b))
}
