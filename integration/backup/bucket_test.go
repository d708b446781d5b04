//go:build linux

package backup

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
)

// backedUp returns a running store, a repository with one backup of it, and what clients saw in the
// store at that backup.
func backedUp(t *testing.T) (*host, repository, facts) {
	begin(t)
	h := newHost(t).serve("--ns", "2", "--os", "2")
	repo := newDirectory(t)
	h.fill()
	h.backUp(repo)
	return h, repo, h.view()
}

// stopAndCheck stops the store, and lets fsck check it, including the contents of all objects.
func (h *host) stopAndCheck() {
	h.Helper()
	h.Stop()
	h.ctl("fsck", "--payloads")
}

// TestPrefixReturns checks that a restore of one prefix into a running store brings back the
// deleted and overwritten objects below it, and changes nothing else.
func TestPrefixReturns(t *testing.T) {
	h, repo, want := backedUp(t)
	for _, key := range []string{"holiday/large", "holiday/sse-kms", "holiday/sse-s3-parts", "copy"} {
		h.delete("photos/" + key)
	}
	h.put("photos/holiday/small", "overwritten")
	h.put("photos/holiday/new", "stays")
	h.delete("ledger/year")
	damaged := h.view()

	// A dry run names the objects that a restore would change, and changes none.
	plan := h.run(h.bucketCommand(repo, "photos/holiday/", "--dry-run"))
	for key, changes := range map[string]bool{"large": true, "small": true, "tiny": false} {
		if strings.Contains(plan, "holiday/"+key) != changes {
			t.Errorf("the dry run is wrong about %s:\n%s", key, plan)
		}
	}
	h.run(h.bucketCommand(repo, "photos", "--as", "other", "--dry-run"))
	h.shows(damaged)

	// With --keep-newer, the deleted objects come back, but the overwritten one stays as it is.
	h.run(h.bucketCommand(repo, "photos/holiday/", "--keep-newer"))
	h.wantContent("photos/holiday/small", "overwritten")
	h.wantContent("photos/holiday/large", content("large", 1500_000))

	// Without --keep-newer, the overwritten object comes back too. An object that the snapshot
	// lacks stays.
	h.run(h.bucketCommand(repo, "photos/holiday/"))
	h.wantContent("photos/holiday/new", "stays")
	got := h.view()
	same(t, got.below("photos/holiday/").without("new"), want.below("photos/holiday/"))
	same(t, got.without("photos/holiday/"), damaged.without("photos/holiday/"))
	h.backUp(repo)
	h.restores(got, repo)
	h.stopAndCheck()
}

// TestVersionsReturn checks the restore of a versioned bucket into a running store.
func TestVersionsReturn(t *testing.T) {
	h, repo, _ := backedUp(t)
	var versions []string
	for i := range 3 {
		versions = append(versions, "ledger/draft?versionId="+h.put("ledger/draft", content(fmt.Sprint(i), 9000)))
	}
	h.put("ledger/secret", content("secret", 9000), sse+": AES256")
	h.backUp(repo)
	want := h.view()

	// Versions that were deleted for good come back with their ids.
	h.delete(versions[0])
	h.delete(versions[2])
	h.run(h.bucketCommand(repo, "ledger"))
	h.shows(want)

	// Keys that were hidden or overwritten since the backup show their saved contents again. The
	// overwriting version stays in the history, and a key that was hidden at the backup stays
	// hidden.
	h.delete("ledger/year")
	ransom := h.put("ledger/secret", "pay")
	h.run(h.bucketCommand(repo, "ledger"))
	h.wantContent("ledger/year", content("new", 9000))
	h.wantContent("ledger/secret", content("secret", 9000))
	h.wantContent("ledger/secret?versionId="+ransom, "pay")
	h.do(404, "GET", "ledger/hidden", "")

	// A second restore changes nothing.
	once := h.view()
	h.run(h.bucketCommand(repo, "ledger"))
	h.shows(once)
	h.stopAndCheck()
}

// TestRestoreUnderAnotherName checks that --as restores a bucket or a prefix under a new name and
// leaves the original alone, even though the cluster key was rotated after the backup.
func TestRestoreUnderAnotherName(t *testing.T) {
	h, repo, want := backedUp(t)
	h.ctl("rotate-cluster-key")
	for _, pair := range [][2]string{{"photos", "new-photos"}, {"ledger", "new-ledger"},
		{"photos/holiday/", "photos/restored/"}, {"photos/holiday/", "new-prefix/2020/"}} {
		from, to := pair[0], pair[1]
		h.run(h.bucketCommand(repo, from, "--as", to))
		same(t, h.view().below(path.Clean(to)+"/"), want.below(path.Clean(from)+"/"))
	}
	same(t, h.view().without("new-").without("photos/restored/"), want)

	// The restored objects must not depend on the original ones, also when they are backed up and
	// restored again.
	h.deleteBucket("photos")
	h.put("new-prefix/copy", "", "X-Amz-Copy-Source: new-photos/holiday/sse-kms", sse+": aws:kms")
	h.wantContent("new-prefix/copy", content("kms", 150_000))
	h.backUp(repo)
	h.run(h.bucketCommand(repo, "new-photos", "--as", "third"))
	same(t, h.view().below("third/"), want.below("photos/"))
	h.stopAndCheck()
}

// deleteBucket deletes all versions and uploads in a bucket, and then the bucket itself.
func (h *host) deleteBucket(name string) {
	h.Helper()
	for version := range h.view().below(name + "/") {
		_, err := h.Send(harness.Request{Method: "DELETE", URL: "/" + name + "/" + version})
		must.Succeed(h.T, err)
	}
	h.delete(name)
}

// TestDeletedBucketReturns checks that a deleted bucket can be restored although the newest
// snapshot lacks it, and also after somebody has created an empty bucket of that name.
func TestDeletedBucketReturns(t *testing.T) {
	h, repo, want := backedUp(t)
	h.deleteBucket("photos")
	without := h.backUp(repo)
	h.exits(1, "photos", h.bucketCommand(repo, "photos", "--at", without.Time))
	h.run(h.bucketCommand(repo, "photos"))
	h.shows(want)

	h.deleteBucket("photos")
	h.put("photos", "") // An application has created the bucket again.
	h.run(h.bucketCommand(repo, "photos"))
	same(t, h.view().below("photos/"), want.below("photos/"))
	h.stopAndCheck()
}

// TestLostContentsReturn removes the files of both object servers. A restore of the buckets must
// bring back all contents, even though the newest backup was made after the loss.
func TestLostContentsReturn(t *testing.T) {
	h, repo, want := backedUp(t)
	h.Stop()
	for _, server := range []string{"1000000000000000", "1000000000000001"} {
		must.Succeed(t, os.RemoveAll(filepath.Join(h.Dir, "services", server)))
		h.ctl("accept-loss", "--service", server)
	}

	// The names are still there, but an object whose bytes are lost answers 410 Gone.
	h.serve().await(410, "GET", "photos/holiday/large")
	h.backUp(repo) // A scheduled backup runs before the administrator notices the loss.
	h.run(h.bucketCommand(repo, "photos"))
	h.run(h.bucketCommand(repo, "ledger"))
	h.shows(want)
	h.stopAndCheck()
}
