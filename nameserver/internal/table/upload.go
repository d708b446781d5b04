package table

import (
	"encoding/binary"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// EncodeUpload returns the value that is stored under a key of TagUpload.
func EncodeUpload(u *cluster.Upload) []byte {
	// The 17 bytes are the format, the time of the start and the owner.
	b := append(make([]byte, 0, 17+EntryBytes(&u.Template)), formatUpload)
	b = binary.LittleEndian.AppendUint64(b, uint64(Millis(u.Initiated)))
	b = binary.LittleEndian.AppendUint64(b, uint64(u.Owner))
	return AppendEntry(b, &u.Template)
}

// uploadTemplateOffset is where the template, the entry that the completed object will get, begins
// in an encoded upload: after the format, the time and the owner.
const uploadTemplateOffset = 1 + 8 + 8

// ClassOfUpload returns the storage class of an encoded upload.
func ClassOfUpload(b []byte) (uint8, error) {
	if len(b) < uploadTemplateOffset || b[0] != formatUpload {
		return 0, ErrMalformed
	}
	e, err := RawEntryOf(b[uploadTemplateOffset:])
	if err != nil {
		return 0, err
	}
	return e.Class(), nil
}

// EncryptsParts reports whether the parts of an encoded upload are encrypted.
func EncryptsParts(b []byte) bool {
	if len(b) < uploadTemplateOffset {
		return false
	}
	e, err := RawEntryOf(b[uploadTemplateOffset:])
	return err == nil && e.Encrypted()
}

// DecodeUpload is the inverse of EncodeUpload. detail applies to its template.
func DecodeUpload(b []byte, key string, id cluster.UploadID, detail Detail) (u cluster.Upload, err error) {
	d := Decoder{b: b}
	if d.U8() != formatUpload {
		d.bad = true
	}
	u.ID = id
	u.Key = key
	u.Initiated = FromMillis(int64(d.U64()))
	u.Owner = cluster.UserID(d.U64())
	if d.bad {
		return cluster.Upload{}, fault.Undecodable("the upload", b, formatUpload)
	}
	u.Template, err = DecodeEntry(b[d.off:], "", detail)
	if err != nil {
		return cluster.Upload{}, err
	}
	return u, nil
}
