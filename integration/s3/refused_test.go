package s3

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ostor/integration/internal/harness"
	"ostor/internal/cluster"
	"ostor/internal/testkit/must"
)

// TestRefusedDeleteKeepsUploads deletes a bucket that has multipart uploads on several name
// servers. At each step of the deletion, it kills the gateway or writes objects to the bucket. A
// bucket that stays must have all its uploads. A deleted one must leave none behind.
func TestRefusedDeleteKeepsUploads(t *testing.T) {
	t.Parallel()
	s := newSpreadSite(t)
	const most = 10 // more than the number of steps of a deletion
	disturbances := map[string]func(bucket string, n int) *steps{
		// The gateway dies before an odd step, or just after an even step.
		"killed": func(_ string, n int) *steps { return killed(s.topology, n, n%2 == 0) },
		"written": func(bucket string, n int) *steps {
			return &steps{Topology: s.topology, before: func(step int) error {
				// At step n, write objects to several directories. The name servers that have
				// already closed the bucket refuse these writes.
				for i := 0; step == n && i < 8; i++ {
					s.do(ask{method: "PUT", target: fmt.Sprintf("/%s/dir%d/object", bucket, i), body: "x"})
				}
				return nil
			}}
		},
	}
	for name, disturb := range disturbances {
		stayed := 0
		for n := 1; n <= most; n++ {
			bucket := fmt.Sprintf("%s-%d", name, n)
			id, uploads := s.bucketWithUploads(bucket)
			other := s.through(disturb(bucket, n))
			a := other.do(ask{method: "DELETE", target: "/" + bucket})
			other.gateway.Stop()
			s.finishInterrupted()
			if s.do(ask{method: "GET", target: "/" + bucket + "?uploads"}).status == 404 {
				s.checkNoUploads(id)
				continue
			}
			stayed++
			for _, u := range uploads {
				if got := s.do(ask{method: "GET", target: u}); !strings.Contains(got.body, "<Part>") {
					t.Errorf("%s at step %d: after status %d, %s gets %s", name, n, a.status, u, got.code())
				}
			}
		}
		// Both outcomes must occur. The bucket stays if the gateway is killed, or objects are
		// written, at an early step of the deletion. If that happens at a late step, the bucket is
		// deleted.
		if stayed < 3 || stayed == most {
			t.Errorf("%s: %d of %d buckets have stayed", name, stayed, most)
		}
	}
}

// newSpreadSite returns a site whose two name servers both have keys of each bucket. It moves the
// even slots to the first server, and the odd slots to the second.
func newSpreadSite(t *testing.T) *site {
	s := newSite(t, 2, 1)
	volume := s.topology.Volume()
	// The variable "from" is the index of a server, 0 or 1, and 1-from is the index of the other
	// server.
	for from, id := range volume.Names {
		var moved cluster.SlotSet
		here := volume.KeySlotsOf(id)
		for slot := range here.All() {
			if slot%2 != from {
				moved.Add(slot)
			}
		}
		must.Succeed(t, s.cluster.Names[from].MoveSlots(t.Context(), moved, volume.Names[1-from]))
		harness.Within(10*time.Minute).Every(time.Millisecond).Until(t, "the slots to move", func() bool {
			now := s.topology.Volume()
			here = now.KeySlotsOf(id)
			return !here.Overlaps(&moved)
		})
	}
	return s
}

// bucketWithUploads creates a bucket with unfinished uploads and no objects. It returns the
// bucket's id, and the path and query of each upload.
func (s *site) bucketWithUploads(bucket string) (id cluster.BucketID, uploads []string) {
	s.t.Helper()
	s.want(200, "", ask{method: "PUT", target: "/" + bucket})
	for i := range 4 {
		key := fmt.Sprintf("/%s/dir%d/upload", bucket, i)
		u := key + "?uploadId=" + s.want(200, "", ask{method: "POST", target: key + "?uploads"}).between("UploadId")
		s.want(200, "", ask{method: "PUT", target: u + "&partNumber=1", body: "part"})
		uploads = append(uploads, u)
	}
	ns, err := s.topology.NameServerOfBucket(bucket)
	must.Succeed(s.t, err)
	b, err := ns.GetBucket(s.t.Context(), bucket)
	must.Succeed(s.t, err)
	return b.ID, uploads
}

// checkNoUploads checks that no name server still has multipart uploads of a deleted bucket. A
// server refuses to list the uploads while the bucket is closed or sealed, so checkNoUploads
// reopens the bucket first.
func (s *site) checkNoUploads(id cluster.BucketID) {
	s.t.Helper()
	shares, err := s.topology.Shares(id)
	must.Succeed(s.t, err)
	for _, ns := range shares {
		const laterEpoch = 100 // higher than any epoch that the bucket has had
		must.Succeed(s.t, ns.UnsealBucket(s.t.Context(), id, laterEpoch))
		page, err := ns.ListUploads(s.t.Context(), cluster.ListUploadsRequest{Bucket: id, Slots: ns.Slots})
		must.Succeed(s.t, err)
		if len(page.Uploads) > 0 {
			s.t.Errorf("deleted bucket %s has left %d uploads", id, len(page.Uploads))
		}
	}
}

// TestRefusedDeleteOnlyReads tries to delete a bucket that has an object. The refused deletion must
// not change the bucket's record, so that no other request notices the attempt.
func TestRefusedDeleteOnlyReads(t *testing.T) {
	t.Parallel()
	s := newSpreadSite(t)
	s.bucketWithUploads("used")
	s.want(200, "", ask{method: "PUT", target: "/used/dir1/object", body: "x"})
	ns, err := s.topology.NameServerOfBucket("used")
	must.Succeed(t, err)
	before, err := ns.GetBucket(t.Context(), "used")
	must.Succeed(t, err)
	s.want(409, "BucketNotEmpty", ask{method: "DELETE", target: "/used"})
	if after, err := ns.GetBucket(t.Context(), "used"); err != nil || after.Epoch != before.Epoch {
		t.Errorf("the record has epoch %d after %d, %v", after.Epoch, before.Epoch, err)
	}
}
