package s3

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/internal/cluster"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// TestManyDeletedKeys lists a bucket in which so many deleted keys follow each other that a page
// ends between them. Clients must find everything behind them.
func TestManyDeletedKeys(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "writes many keys")
	s := newSite(t, 2, 1)
	s.bucket("box")
	s.want(200, "", ask{method: "PUT", target: "/box?versioning", body: versioningXML("Enabled")})
	for _, key := range []string{"a", "b/1", "b/zz", "c/1", "d"} {
		s.want(200, "", ask{method: "PUT", target: "/box/" + key, body: "x"})
	}
	s.fill("box", 110_000, func(i int) string { return fmt.Sprintf("b/%06d", i) }, s.deleteKey)
	s.want(204, "", ask{method: "DELETE", target: "/box/b/1"})
	client := s.aws()
	for _, delimiter := range []string{"", "/"} {
		want := []string{"a", "b/zz", "c/1", "d"}
		if delimiter != "" {
			want = []string{"a", "b/", "c/", "d"}
		}
		check := func(how string, got []string, empty int) {
			t.Helper()
			if slices.Sort(got); !slices.Equal(got, want) || empty == 0 {
				t.Errorf("%s, delimiter %q: got %q in pages of which %d were empty, want %q", how, delimiter, got,
					empty, want)
			}
		}
		var got []string
		empty := 0
		pages := s3.NewListObjectsV2Paginator(client, &s3.ListObjectsV2Input{Bucket: aws.String("box"),
			Delimiter: aws.String(delimiter)})
		for pages.HasMorePages() {
			page, err := pages.NextPage(t.Context())
			must.Succeed(t, err)
			if len(page.Contents)+len(page.CommonPrefixes) == 0 {
				empty++
			}
			for _, o := range page.Contents {
				got = append(got, *o.Key)
			}
			for _, p := range page.CommonPrefixes {
				got = append(got, *p.Prefix)
			}
		}
		check("version 2", got, empty)
		got, empty = nil, 0
		for marker, more := "", true; more; {
			page, err := client.ListObjects(t.Context(), &s3.ListObjectsInput{Bucket: aws.String("box"),
				Delimiter: aws.String(delimiter), Marker: aws.String(marker)})
			must.Succeed(t, err)
			if len(page.Contents)+len(page.CommonPrefixes) == 0 {
				empty++
			}
			for _, o := range page.Contents {
				got, marker = append(got, *o.Key), *o.Key
			}
			for _, p := range page.CommonPrefixes {
				got = append(got, *p.Prefix)
			}
			if page.NextMarker != nil {
				marker = *page.NextMarker
			}
			more = *page.IsTruncated
		}
		check("version 1", got, empty)
	}
}

// fill calls put for n keys of a bucket, 64 at a time.
func (s *site) fill(
	bucket string, n int, key func(int) string, put func(cluster.Keys, cluster.BucketID, string) error,
) {
	ns, err := s.topology.NameServerOfBucket(bucket)
	must.Succeed(s.t, err)
	b, err := ns.GetBucket(s.t.Context(), bucket)
	must.Succeed(s.t, err)
	var all sync.WaitGroup
	for from := range 64 {
		all.Go(func() {
			for i := from; i < n; i += 64 {
				keys, err := s.topology.KeysFor(b.ID, key(i))
				if err == nil {
					err = put(keys, b.ID, key(i))
				}
				if err != nil {
					s.t.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
}

// deleteKey adds a delete marker.
func (s *site) deleteKey(keys cluster.Keys, b cluster.BucketID, key string) error {
	_, err := keys.DeleteEntry(s.t.Context(), cluster.DeleteEntryRequest{Versioning: cluster.VersioningEnabled,
		LookupRequest: cluster.LookupRequest{Bucket: b, Key: key}, Owner: s.alice.ID, Modified: time.Now()})
	return err
}
