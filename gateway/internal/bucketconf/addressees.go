package bucketconf

import (
	"encoding/binary"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Addressee records that the account NamedBy has named a grantee of an ACL by e-mail address.
type Addressee struct{ Grantee, NamedBy cluster.UserID }

const (
	formatAddressees = 1
	addresseeBytes   = 16 // two user ids of 8 bytes each
)

// EncodeAddressees returns the value of cluster.AttrAddressees, which lists the grantees who were
// named by e-mail address. It returns nil for an empty list.
func EncodeAddressees(all []Addressee) []byte {
	if len(all) == 0 {
		return nil
	}
	b := []byte{formatAddressees}
	for _, a := range all {
		b = binary.LittleEndian.AppendUint64(b, uint64(a.Grantee))
		b = binary.LittleEndian.AppendUint64(b, uint64(a.NamedBy))
	}
	return b
}

// DecodeAddressees is the inverse of EncodeAddressees.
func DecodeAddressees(b []byte) (all []Addressee, err error) {
	if b == nil {
		return nil, nil
	}
	// A valid value has one byte for the format, followed by addresseeBytes for each grantee.
	if len(b)%addresseeBytes != 1 || b[0] != formatAddressees {
		return nil, fault.Undecodable("gateway: the addressees of an ACL", b, formatAddressees)
	}
	for b = b[1:]; len(b) > 0; b = b[addresseeBytes:] {
		all = append(all, Addressee{
			Grantee: cluster.UserID(binary.LittleEndian.Uint64(b)),
			NamedBy: cluster.UserID(binary.LittleEndian.Uint64(b[8:])),
		})
	}
	return all, nil
}
