package s3

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"ostor/internal/cluster"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// TestManyDeletedKeys lists a bucket in which a folder has more delete markers than a name server
// skips in one call. No page may be empty, because many clients stop at an empty page.
func TestManyDeletedKeys(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "writes many keys")
	s := newSite(t, 2, 1)
	s.bucket("box")
	s.want(200, "", ask{method: "PUT", target: "/box?versioning", body: versioningXML("Enabled")})
	for _, key := range []string{"a", "b/1", "b/zz", "c/1", "d"} {
		s.want(200, "", ask{method: "PUT", target: "/box/" + key, body: "x"})
	}
	// These delete markers come before b/zz, which remains the only visible key in its folder.
	s.fill("box", 110_000, func(i int) string { return fmt.Sprintf("b/%06d", i) }, s.deleteKey)
	s.want(204, "", ask{method: "DELETE", target: "/box/b/1"})
	client := s.aws()
	for _, tc := range []struct {
		prefix, delimiter string
		want              []string
	}{
		{"", "", []string{"a", "b/zz", "c/1", "d"}},
		{"", "/", []string{"a", "b/", "c/", "d"}},
		{"b", "/", []string{"b/"}},
		{"b/", "/", []string{"b/zz"}},
	} {
		for _, limit := range []int32{1, 1000} {
			in := s3.ListObjectsInput{Bucket: aws.String("box"), Prefix: &tc.prefix, Delimiter: &tc.delimiter,
				MaxKeys: &limit}
			for version, pages := range [][][]string{pagesOfV1(t, client, in), pagesOfV2(t, client, in)} {
				hasEmpty := slices.ContainsFunc(pages, func(page []string) bool { return len(page) == 0 })
				if hasEmpty || !slices.Equal(slices.Concat(pages...), tc.want) {
					t.Errorf("version %d, prefix %q, delimiter %q, max-keys %d: got the pages %q, want %q and no "+
						"empty page", version+1, tc.prefix, tc.delimiter, limit, pages, tc.want)
				}
			}
		}
	}
}

// pagesOfV1 returns the names on each page of ListObjects.
func pagesOfV1(t *testing.T, client *s3.Client, in s3.ListObjectsInput) (pages [][]string) {
	for {
		page, err := client.ListObjects(t.Context(), &in)
		must.Succeed(t, err)
		pages = append(pages, sortedNames(page.Contents, page.CommonPrefixes))
		if !*page.IsTruncated {
			return pages
		}
		in.Marker = page.NextMarker
		// S3 sends NextMarker only for a listing with a delimiter. Otherwise the last key serves.
		if in.Marker == nil {
			in.Marker = page.Contents[len(page.Contents)-1].Key
		}
	}
}

// pagesOfV2 returns the names on each page of ListObjectsV2.
func pagesOfV2(t *testing.T, client *s3.Client, in s3.ListObjectsInput) (pages [][]string) {
	paginator := s3.NewListObjectsV2Paginator(client,
		&s3.ListObjectsV2Input{Bucket: in.Bucket, Prefix: in.Prefix, Delimiter: in.Delimiter, MaxKeys: in.MaxKeys})
	for paginator.HasMorePages() {
		page, err := paginator.NextPage(t.Context())
		must.Succeed(t, err)
		pages = append(pages, sortedNames(page.Contents, page.CommonPrefixes))
	}
	return pages
}

func sortedNames(objects []types.Object, prefixes []types.CommonPrefix) (names []string) {
	for _, o := range objects {
		names = append(names, *o.Key)
	}
	for _, p := range prefixes {
		names = append(names, *p.Prefix)
	}
	slices.Sort(names)
	return names
}

// fill calls put for the keys key(0) to key(n-1) of a bucket, in 64 goroutines. put also gets the
// name server that is responsible for the key, and the bucket's id.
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
