package access

import (
	"encoding/json"
)

// EncodePrincipals returns the value of cluster.AttrPrincipals, or nil if ids is empty. ids maps
// each principal that the bucket policy names to the id of the IAM user who had that name when the
// policy was set.
func EncodePrincipals(ids map[string]string) []byte {
	if len(ids) == 0 {
		return nil
	}
	b, _ := json.Marshal(ids) // a map of strings always encodes
	return append([]byte{settingVersion}, b...)
}

// decodePrincipals decodes what EncodePrincipals has written: a version byte, and then JSON.
func decodePrincipals(b []byte) (ids map[string]string, err error) {
	if len(b) == 0 || b[0] != settingVersion || json.Unmarshal(b[1:], &ids) != nil {
		return nil, undecodable(b)
	}
	return ids, nil
}
