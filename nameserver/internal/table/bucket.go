package table

import (
	"encoding/binary"
	"fmt"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// EncodeBucket returns the value that is stored under a key of TagBucket.
func EncodeBucket(b *cluster.Bucket) []byte {
	out := append(make([]byte, 0, 64), formatBucket, byte(b.Versioning))
	out = binary.LittleEndian.AppendUint64(out, uint64(b.ID))
	out = binary.LittleEndian.AppendUint64(out, uint64(b.Owner))
	out = binary.LittleEndian.AppendUint64(out, uint64(Millis(b.Created)))
	out = binary.LittleEndian.AppendUint64(out, uint64(b.Epoch))
	return appendAttrs(AppendString(out, b.Location), b.Attrs)
}

// DecodeBucket is the inverse of EncodeBucket.
func DecodeBucket(b []byte, name string) (cluster.Bucket, error) {
	d := Decoder{b: b}
	if d.U8() != formatBucket {
		d.bad = true
	}
	out := cluster.Bucket{Name: name}
	out.Versioning = cluster.Versioning(d.U8())
	out.ID = cluster.BucketID(d.U64())
	out.Owner = cluster.UserID(d.U64())
	out.Created = FromMillis(int64(d.U64()))
	out.Epoch = cluster.Epoch(d.U64())
	out.Location = d.Text()
	out.Attrs = d.attrs(DetailAll)
	if out.Versioning > cluster.VersioningSuspended || d.End() != nil {
		return cluster.Bucket{}, fault.Undecodable(fmt.Sprintf("bucket %q", name), b, formatBucket)
	}
	return out, nil
}

// EncodeOwned returns the value that is stored under a key of TagOwner for a bucket.
func EncodeOwned(b *cluster.Bucket) []byte {
	out := append(make([]byte, 0, 32), FormatOwned)
	out = binary.LittleEndian.AppendUint64(out, uint64(b.ID))
	out = binary.LittleEndian.AppendUint64(out, uint64(Millis(b.Created)))
	return AppendString(out, b.Location)
}

// DecodeOwned is the inverse of EncodeOwned.
func DecodeOwned(b []byte, name string) (cluster.OwnedBucket, error) {
	d := Decoder{b: b}
	if d.U8() != FormatOwned {
		d.bad = true
	}
	out := cluster.OwnedBucket{Name: name, ID: cluster.BucketID(d.U64()), Created: FromMillis(int64(d.U64())),
		Location: d.Text()}
	if d.End() != nil {
		return cluster.OwnedBucket{}, fault.Undecodable(fmt.Sprintf("the index entry of bucket %q", name), b,
			FormatOwned)
	}
	return out, nil
}

// Seal is the value that is stored under a key of TagSeal. It says whether a bucket is closed or
// sealed for its deletion, or that such a seal was taken back.
type Seal struct {
	State SealState
	// Epoch is the epoch of the bucket's record that the seal is for. If the seal was taken back,
	// seals for this epoch and earlier ones are refused.
	Epoch cluster.Epoch
}

// SealState is the state of a Seal. The numbers are stored, so existing ones must not change.
type SealState uint8

const (
	SealedEmpty  SealState = 0   // the bucket is being deleted, and was empty when it was sealed
	SealedForced SealState = 1   // the bucket is being deleted, and its content is garbage
	Unsealed     SealState = 2   // the seal was taken back
	Closed       SealState = 3   // requests are refused until the deletion is decided, but nothing is removed
	NeverSealed  SealState = 255 // the bucket has no entry in TagSeal; this state is never stored
)

// Sealed reports whether the bucket will be deleted for certain: its state is SealedEmpty or
// SealedForced.
func (v Seal) Sealed() bool { return v.State <= SealedForced }

// Encode returns the value that is stored under a key of TagSeal. The state Closed has a format of
// its own, because older releases do not know it.
func (v Seal) Encode() []byte {
	format := byte(formatSeal)
	if v.State == Closed {
		format = formatHold
	}
	return binary.LittleEndian.AppendUint64([]byte{format, byte(v.State)}, uint64(v.Epoch))
}

// DecodeSeal decodes a value that is stored under a key of TagSeal, of any format.
func DecodeSeal(b []byte) (Seal, error) {
	if len(b) == 2 && b[0] == 1 && b[1] <= byte(SealedForced) { // format 1 has no epoch, which counts as 0
		return Seal{State: SealState(b[1])}, nil
	}
	// In the later formats, the value has one byte for the format, one for the state, and 8 for the
	// epoch.
	if len(b) == 10 {
		state := SealState(b[1])
		isSeal := b[0] == formatSeal && state <= Unsealed
		// Despite its name, formatHold is the format of the value for a closed bucket.
		isClosed := b[0] == formatHold && state == Closed
		if isSeal || isClosed {
			return Seal{state, cluster.Epoch(binary.LittleEndian.Uint64(b[2:]))}, nil
		}
	}
	return Seal{}, fault.Undecodable("the seal", b, formatHold)
}
