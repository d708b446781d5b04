//go:build linux

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// TestOldBucket makes a folder in which 200,000 delete markers sort before the only object. Clients
// must find that object, and the lifecycle rule that `ostor bucket show` advises must remove the
// markers.
func TestOldBucket(t *testing.T) {
	t.Parallel()
	s := serve(t)
	s.store.Run("ostor", "bucket", "create", s.store.Dir, "old", "--versioning")
	local := t.TempDir()
	for _, name := range []string{"logs/new", "photos/a"} {
		writeClientFile(t, filepath.Join(local, name), name)
	}
	sync := newS3cmd(t, s)
	sync.run(t, "sync", local+"/", "s3://old/")

	// Deleting a key that does not exist adds a delete marker for it.
	client := harness.SDK(s.endpoint, s.keys())
	for batch := range 200 {
		var keys []types.ObjectIdentifier
		for i := range 1000 {
			keys = append(keys, types.ObjectIdentifier{Key: aws.String(fmt.Sprintf("logs/%03d-%03d", batch, i))})
		}
		_, err := client.DeleteObjects(t.Context(), &s3.DeleteObjectsInput{
			Bucket: aws.String("old"),
			Delete: &types.Delete{Objects: keys, Quiet: aws.Bool(true)},
		})
		must.Succeed(t, err)
	}

	// s3cmd must delete exactly the one local file that the bucket lacks.
	writeClientFile(t, filepath.Join(local, "logs/000-000"), "deleted in the bucket")
	sync.run(t, "sync", "--delete-removed", "s3://old/", local+"/")
	for name, want := range map[string]bool{"logs/new": true, "photos/a": true, "logs/000-000": false} {
		if _, err := os.Stat(filepath.Join(local, name)); (err == nil) != want {
			t.Errorf("after s3cmd sync, %s exists: %t, want %t", name, err == nil, want)
		}
	}

	// Each client must see both folders in the first page of a listing.
	for name, listed := range map[string]string{
		"s3cmd":  sync.run(t, "ls", "s3://old/"),
		"rclone": newRclone(t, s).run(t, "lsf", "o:old"),
		"aws":    s.aws(t, "s3api", "list-objects-v2", "--no-paginate", "--bucket", "old", "--delimiter", "/"),
	} {
		if !strings.Contains(listed, "logs/") || !strings.Contains(listed, "photos/") {
			t.Errorf("%s lists %s, want the folders logs and photos", name, listed)
		}
	}

	// Run the command that ostor advises. Shorten a day to one second, so that its rule acts at
	// once.
	show := func() string { return s.store.Run("ostor", "bucket", "show", s.store.Dir, "old") }
	shown := show()
	command := regexp.MustCompile(`(?m)^  aws (s3api .*)$`).FindStringSubmatch(shown)
	if !strings.Contains(shown, "200000 delete markers slow the listings of old") || command == nil {
		t.Fatalf("bucket show does not name the markers and their cure:\n%s", shown)
	}
	s.tool(t, "bash", "-c", "aws --endpoint-url "+s.endpoint+" "+command[1])
	s.store.Run("ostor", "ctl", "put-settings", s.store.Dir, "ostor.lifecycle.day_seconds=1")
	rig.Wait.Until(t, "the rule removes the markers", func() bool {
		return !strings.Contains(show(), "slow the listings")
	})
	if n := sync.count(t, "old", ""); n != 2 {
		t.Errorf("the rule has left %d objects, want 2", n)
	}
}
