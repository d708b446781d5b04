package gateway

import (
	"net/http"
	"strings"

	"ostor/internal/cluster/lifecycle"
	"ostor/internal/iam/miniopolicy"
)

// MinIO's SDKs depend on a few answers that differ from Amazon's. A client that names itself
// MinIO's gets them, from the table below. None gives a right: any client could send what a
// document is rewritten to.

// dialect has the answers that depend on the client.
type dialect struct {
	// These rewrite a document before it is checked.
	lifecycle func(*lifecycle.Configuration)
	policy    func(doc []byte, bucket string) []byte

	putTagging, deleteReplication int  // the statuses of these calls for a bucket
	copyETag                      bool // the reply to CopyObject has the header ETag
}

var (
	amazonDialect = dialect{
		lifecycle:  func(*lifecycle.Configuration) {},
		policy:     func(doc []byte, _ string) []byte { return doc },
		putTagging: http.StatusNoContent, deleteReplication: http.StatusNoContent,
	}
	minioDialect = dialect{
		lifecycle:         lifecycle.GiveFilters,    // minio-go sends no Filter for a whole bucket
		policy:            miniopolicy.WithinBucket, // Terraform's "public-read" names all buckets
		putTagging:        http.StatusOK,            // minio-js takes 204 for an error
		deleteReplication: http.StatusOK,            // and so does minio-go
		copyETag:          true,                     // minio-js does not look into the document
	}
)

// dialect returns the answers for the client of the request.
func (c *call) dialect() *dialect {
	if strings.HasPrefix(c.r.UserAgent(), "MinIO (") { // all of its SDKs, and mc
		return &minioDialect
	}
	return &amazonDialect
}

// needsETagHeader reports whether the client is minio-js, for which the reply to CopyObject cannot
// begin before the ETag is known. That SDK waits without a timeout.
func (c *call) needsETagHeader() bool { return strings.Contains(c.r.UserAgent(), " minio-js/") }
