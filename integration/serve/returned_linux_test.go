package serve

import (
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// TestRemovedFilesComeBack does what GlusterFS can do when one of its servers returns: files that
// were deleted during that server's absence appear again. No deleted object may return with these
// files, and ostor must delete them a second time.
func TestRemovedFilesComeBack(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "it waits until old generations are removed")
	for _, stop := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		t.Run(stop.String(), func(t *testing.T) {
			t.Parallel()
			s := rig.NewSmallStore(t, "OSTOR_PROFILE=fast", "OSTOR_GARBAGE_DELAY=1s")
			// brick is a copy of the store, and stands for the disk of the absent GlusterFS server.
			brick := s.Path("brick")
			// oldData matches the logs and the pool files of the first generation.
			oldData := s.Dir + "/services/*/gen/0000000001/[lp]*"

			s.Serve().Put("/bucket", "")
			old := putObjects(t, s, "old")
			s.Kill()
			harness.Run(t, exec.Command("cp", "-a", s.Dir, brick))

			// Start again, replace all objects with new ones, and wait until ostor has removed the
			// files of the first generation.
			s.Serve()
			want := putObjects(t, s, "new")
			for key := range old {
				s.Delete("/bucket/" + key)
			}
			awaitNoFiles(t, oldData)

			// Bring the removed files back, and restart the server.
			harness.Run(t, exec.Command("cp", "-a", "--no-clobber", brick+"/.", s.Dir))
			if back, _ := filepath.Glob(oldData); len(back) == 0 {
				t.Fatal("no file has come back")
			}
			if stop == syscall.SIGKILL {
				s.Kill()
			} else {
				s.Stop()
			}
			s.Serve()
			wantObjects(t, s, want)
			awaitNoFiles(t, oldData)
			const well = 0 // the exit code of ostor status
			awaitStatus(t, s, well, "All is well")
			s.Stop()
			s.Run("ostor", "ctl", "fsck", "--payloads")
		})
	}
}

// putObjects stores objects of several sizes, and returns their contents by key.
func putObjects(t *testing.T, s *rig.Store, prefix string) map[string]string {
	t.Helper()
	objects := map[string]string{}
	for _, repeats := range []int{1, 1000, 10_000, 300_000} {
		key := fmt.Sprintf("%s/%d", prefix, repeats)
		objects[key] = strings.Repeat(key, repeats)
		s.Put("/bucket/"+key, objects[key])
	}
	return objects
}

// wantObjects fails unless the bucket has exactly these objects.
func wantObjects(t *testing.T, s *rig.Store, want map[string]string) {
	t.Helper()
	listed, err := harness.Objects(t.Context(), s.SDK(harness.NoRetries),
		&awss3.ListObjectsV2Input{Bucket: aws.String("bucket")})
	must.Succeed(t, err)
	var keys []string
	for _, o := range listed {
		keys = append(keys, *o.Key)
	}
	if wantKeys := slices.Sorted(maps.Keys(want)); !slices.Equal(keys, wantKeys) {
		t.Fatalf("the bucket has %q, want %q", keys, wantKeys)
	}
	for key, content := range want {
		if s.Get("/bucket/"+key) != content {
			t.Errorf("%s has other bytes", key)
		}
	}
}

// awaitNoFiles waits until no file matches a glob pattern.
func awaitNoFiles(t *testing.T, pattern string) {
	t.Helper()
	rig.Wait.Every(time.Second).For(t, "the removal of old files", func() error {
		left, err := filepath.Glob(pattern)
		if len(left) > 0 {
			return fmt.Errorf("%q are left", left)
		}
		return err
	})
}
