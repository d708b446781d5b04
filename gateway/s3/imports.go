package s3

import (
	"slices"
	"strings"
	"time"
)

// LastImportTime returns the latest time that an imported version can have. The earliest is the
// beginning of 1970.
func LastImportTime() time.Time { return time.Date(2500, 1, 1, 0, 0, 0, 0, time.UTC) }

var importedHeaders = []string{"Cache-Control", "Content-Disposition", "Content-Encoding", "Content-Language",
	"Content-Type", "Expires", "X-Amz-Website-Redirect-Location", "X-Amz-Object-Lock-Mode",
	"X-Amz-Object-Lock-Retain-Until-Date", "X-Amz-Object-Lock-Legal-Hold"}

// IsImported reports whether a header is kept when an object is imported from another store. name
// is the canonical name of the header.
func IsImported(name string) bool {
	for _, prefix := range []string{"X-Amz-Meta-", "X-Minio-Meta-"} {
		if strings.HasPrefix(name, prefix) {
			return name != prefix // user metadata needs a name after the prefix
		}
	}
	return slices.Contains(importedHeaders, name)
}
