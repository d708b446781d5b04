package listing

import (
	"encoding/base64"
	"strings"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Cursor returns the string with which a client of the management API continues a listing after the
// given version. The string has only URL-safe characters, so it needs no escaping in a query.
func Cursor(key string, version cluster.VersionID) string {
	return version.String() + "." + base64.RawURLEncoding.EncodeToString([]byte(key))
}

// ParseCursor reads the result of Cursor.
func ParseCursor(cursor string) (key string, version cluster.VersionID, err error) {
	id, encoded, _ := strings.Cut(cursor, ".")
	name, err := base64.RawURLEncoding.DecodeString(encoded)
	// The variable "version" is still zero here, so the id is parsed only if it is not that of the
	// zero version. The zero version stands for the position after all versions of the key.
	if err == nil && id != version.String() {
		version, err = cluster.ParseVersionID(id)
	}
	if err != nil || len(name) == 0 {
		return "", version, fault.New(fault.Invalid, "after is %q, which is not the value of next in a page", cursor)
	}
	return string(name), version, nil
}
