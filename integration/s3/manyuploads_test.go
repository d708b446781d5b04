package s3

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/testkit/must"
)

// bucketOn creates a bucket whose keys are spread over the given number of name servers, 1 or 2.
// That number depends on the bucket's id, which the gateway normally chooses. So bucketOn copies
// the record of another bucket, and tries random ids until one fits.
func (s *site) bucketOn(servers int, name string) {
	s.t.Helper()
	find := func(name string) cluster.NameServer {
		ns, err := s.topology.NameServerOfBucket(name)
		must.Succeed(s.t, err)
		return ns
	}
	s.bucket("like-" + name)
	b, err := find("like-"+name).GetBucket(s.t.Context(), "like-"+name)
	must.Succeed(s.t, err)
	b.Name = name
	b.Epoch = 0
	// About one id in 33 spreads the keys over both servers, so the loop ends soon.
	for n := 0; n != servers; {
		b.ID = cluster.BucketID(cluster.RandomID())
		shares, err := s.topology.Shares(b.ID)
		must.Succeed(s.t, err)
		n = len(shares)
	}
	_, err = find(name).CreateBucket(s.t.Context(), b)
	must.Succeed(s.t, err)
}

// startUpload starts a multipart upload without parts. Tests pass it to fill.
func (s *site) startUpload(keys cluster.Keys, b cluster.BucketID, key string) error {
	return keys.CreateUpload(s.t.Context(), b, cluster.Upload{ID: cluster.UploadID(cluster.NewObjectID()), Key: key,
		Owner: s.alice.ID, Initiated: time.Now()})
}

// TestManyLongUploads lists multipart uploads from two name servers. The keys are so long that the
// servers return fewer uploads than they were asked for. Each directory is on one server, so the
// two servers' pages can end at very different keys. The merged listing must still have each upload
// once.
func TestManyLongUploads(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2, 1)
	s.bucketOn(2, "long")
	const total = 2000
	s.fill("long", total, func(i int) string {
		return fmt.Sprintf("%04d/%s", i%40, strings.Repeat("x", 900)+fmt.Sprintf("%04d", i))
	}, s.startUpload)
	for _, limit := range []int{1000, 300} {
		seen := map[string]bool{}
		pages := 0
		first := fmt.Sprintf("/long?uploads&max-uploads=%d", limit)
		for target, more := first, true; more; pages++ {
			got := s.want(200, "", ask{method: "GET", target: target})
			// The text before the first <Upload> is skipped. Each other part has one upload with
			// its key.
			for _, part := range strings.Split(got.body, "<Upload>")[1:] {
				key, _, _ := strings.Cut(strings.SplitN(part, "<Key>", 2)[1], "</Key>")
				if seen[key] {
					t.Fatalf("%.20s... is listed twice", key)
				}
				seen[key] = true
			}
			more = got.between("IsTruncated") == "true"
			target = first + "&key-marker=" + got.between("NextKeyMarker") +
				"&upload-id-marker=" + got.between("NextUploadIdMarker")
		}
		// A page may be shorter than the limit. But there must be hardly more pages than if each
		// had 300 uploads.
		if len(seen) != total || pages > total/300+3 {
			t.Errorf("%d uploads are listed on %d pages of %d, want %d", len(seen), pages, limit, total)
		}
	}
}
