package migrate

import (
	"cmp"
	"context"
	"encoding/xml"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"ostor/internal/fault"
	"ostor/internal/s3client"
	"ostor/internal/text/escape"
)

// BucketNames returns the buckets to copy: m.Buckets, or else all that the source lists. A store
// lists only the buckets that the signing user owns, so BucketNames checks each unlisted bucket of
// m.Buckets with a request of its own.
func (m *Migration) BucketNames(ctx context.Context) ([]string, error) {
	if m.From.drive != nil {
		return m.driveBuckets()
	}
	listed, err := m.From.buckets(ctx)
	// If the user has named the buckets, it is no error that the source refuses to list its
	// buckets.
	refused := codeOf(err) != ""
	switch {
	case s3client.IsForbidden(err) && len(m.Buckets) == 0:
		return nil, fmt.Errorf("list the buckets of %s: %w; a key that may not list them needs --bucket NAME",
			m.From, err)
	case err != nil && (len(m.Buckets) == 0 || !refused):
		return nil, fmt.Errorf("list the buckets of %s: %w", m.From, err)
	case len(m.Buckets) == 0:
		return listed, nil
	}
	for _, b := range m.Buckets {
		if slices.Contains(listed, b) {
			continue
		}
		if err := m.From.checkReadable(ctx, b); err != nil {
			return nil, err
		}
	}
	return distinct(m.Buckets), nil
}

// checkReadable returns an error unless the store's access key may list the objects or the versions
// of a bucket.
func (s *Store) checkReadable(ctx context.Context, bucket string) error {
	missing := fault.New(fault.NotFound, "%s has no bucket %s", s, escape.Line(bucket))
	if bucket == "" || strings.Contains(bucket, "/") {
		return missing
	}
	q := request{method: http.MethodGet, bucket: bucket, query: url.Values{"max-keys": {"1"}}}
	_, _, err := s.send(ctx, q, nil, nil)
	// If the access key may not list objects, it is enough that it may list versions.
	if s3client.IsForbidden(err) {
		q.query.Set("versions", "")
		if _, _, other := s.send(ctx, q, nil, nil); other == nil {
			return nil
		}
	}
	if s3client.HasStatus(err, http.StatusNotFound) {
		return missing
	}
	if err != nil {
		return fmt.Errorf("read bucket %s of %s: %w", escape.Line(bucket), s, err)
	}
	return nil
}

// bucketPage is the reply to ListBuckets.
type bucketPage struct {
	XMLName xml.Name
	Names   []string `xml:"Buckets>Bucket>Name"`

	// At Amazon S3, ContinuationToken leads to the next page. Other stores may just echo the token
	// of the request.
	ContinuationToken string

	// These fields come from stores that paged their bucket lists before Amazon S3 did.
	IsTruncated           *bool
	NextContinuationToken string
	NextMarker            string
}

// maxBuckets is the largest page size of ListBuckets at Amazon S3. Amazon refuses a request without
// a page size if the account's quota allows more buckets than this.
const maxBuckets = "10000"

// buckets returns the names of the buckets that the signing user owns, from all pages of
// ListBuckets.
func (s *Store) buckets(ctx context.Context) ([]string, error) {
	var all []string
	q := url.Values{"max-buckets": {maxBuckets}}
	tried := map[string]bool{"": true} // the tokens and markers that were sent; "" is the first page
	for {
		var page bucketPage
		_, _, err := s.send(ctx, request{method: http.MethodGet, query: q}, nil, &page)
		if q.Has("max-buckets") && len(all) == 0 &&
			s3client.HasStatus(err, http.StatusBadRequest, http.StatusNotImplemented) {
			q.Del("max-buckets") // the store may refuse parameters that it does not know
			continue
		}
		if err != nil {
			return nil, err
		}
		if !strings.HasPrefix(page.XMLName.Local, "ListAllMyBuckets") {
			return nil, fault.Wrap(fault.Invalid, s3client.ErrOtherReply, "%s answers with %q: is it an S3 endpoint?",
				s, page.XMLName.Local)
		}
		all = append(all, page.Names...)

		// Find the token or marker for the next page. Without IsTruncated, a page is the last if it
		// has no token. A new token is followed even if the page says that it is not truncated. An
		// empty token is never new, because "tried" has it from the start.
		token := cmp.Or(page.NextContinuationToken, page.ContinuationToken)
		next := cmp.Or(token, page.NextMarker)
		isLast := token == ""
		if page.IsTruncated != nil {
			isLast = !*page.IsTruncated && tried[token]
		}
		switch {
		case isLast:
			return distinct(all), nil
		case tried[next]:
			return nil, fault.New(fault.Corrupt, "it says that there are more than %d buckets, but gives no marker "+
				"that leads further", len(all))
		case token != "":
			q.Set("continuation-token", next)
		default:
			q.Set("marker", next)
		}
		tried[next] = true
	}
}

// distinct returns each name once, in their order.
func distinct(names []string) []string {
	seen := map[string]bool{}
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		repeated := seen[name]
		seen[name] = true
		return repeated
	})
}
