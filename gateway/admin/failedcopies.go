package admin

import (
	"context"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// CopyQuery selects the versions in a bucket that have not been replicated.
type CopyQuery struct {
	Prefix  string `query:"prefix" doc:"Only keys that begin with this text."`
	Pending bool   `query:"pending" doc:"Also versions that are PENDING."`
	After   string `query:"after" doc:"The value of next in the page before. Repeat the other parameters."`
}

// FailedCopy is a version that has not been replicated to one of its destinations.
type FailedCopy struct {
	Key       string    `json:"key"`
	VersionID string    `json:"versionId"`
	Status    string    `json:"status" enum:"FAILED,PENDING"`
	Size      int64     `json:"size"`
	Modified  time.Time `json:"modified"`
	Current   bool      `json:"current" doc:"It is the current version of its key."`
	Lacking   []string  `json:"lacking,omitempty" doc:"Destinations without the version. Others lack a change of it."`

	// Version is the internal id. It is needed because VersionID can be "null", or the id that the
	// version has in another store.
	Version cluster.VersionID `json:"-"`
}

// FailedCopyPage has what a search of up to 1000 versions has found.
type FailedCopyPage struct {
	Copies   []FailedCopy `json:"copies" doc:"By key, the newest first. It can be empty although there is a next page."`
	Searched int          `json:"searched" doc:"Versions in this page, with any status."`
	Next     string       `json:"next,omitempty" doc:"If there are more: the value of after for the next page."`
}

// RetryPage is the result of retrying the replication of a page of versions.
type RetryPage struct {
	Searched int    `json:"searched" doc:"Versions in this page, with any status."`
	Retried  int    `json:"retried" doc:"Versions that are PENDING again, and that gateways copy now."`
	NoRule   int    `json:"noRule" doc:"Versions that stay FAILED, because no enabled rule matches them."`
	Next     string `json:"next,omitempty" doc:"If there are more: the value of after for the next page."`
}

func (m *Manager) registerFailedCopies(api huma.API) {
	type request struct {
		BucketPath
		CopyQuery
	}
	operation(api, "list-failed-copies", http.MethodGet, "/buckets/{bucket}/failed-copies",
		"List the versions whose replication has failed", http.StatusOK,
		func(ctx context.Context, in *request) (*struct{ Body FailedCopyPage }, error) {
			_, page, err := m.findFailedCopies(ctx, in.Bucket, &in.CopyQuery)
			return &struct{ Body FailedCopyPage }{page}, err
		})
	operation(api, "retry-failed-copies", http.MethodPost, "/buckets/{bucket}/failed-copies/retry",
		"Replicate the failed versions of a page again", http.StatusOK,
		func(ctx context.Context, in *request) (*struct{ Body RetryPage }, error) {
			page, err := m.retryFailedCopies(ctx, in.Bucket, &in.CopyQuery)
			return &struct{ Body RetryPage }{page}, err
		})
}

// findFailedCopies reads the named bucket, and searches one page of its versions for failed
// replications.
func (m *Manager) findFailedCopies(ctx context.Context, name string, q *CopyQuery) (
	b cluster.Bucket, page FailedCopyPage, err error) {
	if m.FailedCopies == nil || m.RetryCopies == nil {
		return b, page, fault.New(fault.NotSupported, "this program does not replicate")
	}
	b, err = m.readBucket(ctx, name)
	if err == nil {
		page, err = m.FailedCopies(ctx, &b, q)
	}
	return b, page, err
}

// retryFailedCopies retries the failed replications in one page of versions. If the page has none,
// nothing is written to the audit log.
func (m *Manager) retryFailedCopies(ctx context.Context, name string, q *CopyQuery) (page RetryPage, err error) {
	b, found, err := m.findFailedCopies(ctx, name, q)
	if err == nil && len(found.Copies) > 0 {
		err = m.change(ctx, "retry-failed-copies", name, resultState(&page), func() (err error) {
			page, err = m.RetryCopies(ctx, &b, found.Copies)
			return err
		})
	}
	page.Searched = found.Searched
	page.Next = found.Next
	return page, err
}

// resultState returns a stateFunc that reports the result of a change. It is for changes that have
// no state to show in the audit log.
func resultState[T any](result *T) stateFunc {
	return func(context.Context) (any, error) { return *result, nil }
}
