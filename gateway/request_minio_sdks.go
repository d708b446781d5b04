package gateway

import (
	"net/http"
	"strings"

	"ostor/internal/cluster/lifecycle"
	"ostor/internal/iam/miniopolicy"
)

// MinIO's SDKs depend on a few answers that differ from Amazon's. A client whose User-Agent names
// MinIO gets these answers, and some of its documents are rewritten. That gives it no rights,
// because any client could send the rewritten document itself.

// dialect has the behaviour that differs between the clients of Amazon and of MinIO.
type dialect struct {
	// These functions rewrite a document before it is checked.
	lifecycle func(*lifecycle.Configuration)
	policy    func(doc []byte, bucket string) []byte

	putTagging, deleteReplication int  // the success statuses of PutBucketTagging and DeleteBucketReplication
	copyETag                      bool // the reply to CopyObject has the header ETag
}

var (
	amazonDialect = dialect{
		lifecycle:  func(*lifecycle.Configuration) {},
		policy:     func(doc []byte, _ string) []byte { return doc },
		putTagging: http.StatusNoContent, deleteReplication: http.StatusNoContent,
	}
	minioDialect = dialect{
		// For a rule on the whole bucket, minio-go sends no Filter.
		lifecycle: lifecycle.GiveFilters,
		// Terraform's policy "public-read" names all buckets as its resource.
		policy:            miniopolicy.WithinBucket,
		putTagging:        http.StatusOK, // minio-js takes 204 for an error
		deleteReplication: http.StatusOK, // minio-go takes 204 for an error
		copyETag:          true,          // minio-js does not read the ETag in the document
	}
)

// dialect returns the dialect for the client of the request.
func (c *call) dialect() *dialect {
	if strings.HasPrefix(c.r.UserAgent(), "MinIO (") { // the User-Agent of MinIO's SDKs and of mc
		return &minioDialect
	}
	return &amazonDialect
}

// needsETagHeader reports whether the client is minio-js, which reads the ETag of a copy from a
// header. The reply to a copy request of this client therefore cannot begin before the copy is
// done. That does no harm, because this SDK waits without a timeout.
func (c *call) needsETagHeader() bool { return strings.Contains(c.r.UserAgent(), " minio-js/") }
