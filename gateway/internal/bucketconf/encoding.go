package bucketconf

import (
	"encoding/binary"

	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

var errAttr = fault.New(fault.Corrupt, "gateway: an attribute is malformed")

// appendString appends the length and the bytes of s.
func appendString(b []byte, s string) []byte {
	b = binary.AppendUvarint(b, uint64(len(s)))
	return append(b, s...)
}

// cutString removes a string that appendString wrote from the front of b.
func cutString(b []byte) (s string, rest []byte, err error) {
	found, rest, ok := cluster.CutString(b)
	if !ok {
		return "", nil, errAttr
	}
	return string(found), rest, nil
}

func invalidArgument(message string) error { return s3.ErrInvalidArgument.With(message) }

func invalidRequest(message string) error { return s3.ErrInvalidRequest.With(message) }
