package serve

import (
	"bytes"
	"fmt"
	"io"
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
	"ostor/internal/testkit/longtest"
)

// TestRemovedFilesComeBack does what GlusterFS can do when a server returns: the files that were
// removed while it was away are there again. No old object may return with them, and their space
// must become free a second time.
func TestRemovedFilesComeBack(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "it waits until old generations are removed")
	for _, stop := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		t.Run(stop.String(), func(t *testing.T) {
			t.Parallel()
			h := newMountHost(t, t.TempDir())
			store := filepath.Join(h.mount, "store")
			brick := filepath.Join(t.TempDir(), "brick")
			oldData := store + "/services/*/gen/0000000001/[lp]*" // logs and pool files

			server, client := h.serve()
			_, err := client.CreateBucket(t.Context(), &awss3.CreateBucketInput{Bucket: aws.String("bucket")})
			harness.Must(t, err)
			old := putObjects(t, client, "old")
			server.Kill()
			harness.Run(t, exec.Command("cp", "-a", store, brick))

			server, client = h.serve()
			want := putObjects(t, client, "new")
			for key := range old {
				_, err := client.DeleteObject(t.Context(),
					&awss3.DeleteObjectInput{Bucket: aws.String("bucket"), Key: &key})
				harness.Must(t, err)
			}
			awaitNoFiles(t, oldData)

			harness.Run(t, exec.Command("cp", "-a", "--no-clobber", brick+"/.", store))
			if back, _ := filepath.Glob(oldData); len(back) == 0 {
				t.Fatal("no file has come back")
			}
			if err := server.Stop(stop, mountPatience); stop != syscall.SIGKILL {
				harness.Must(t, err)
			}
			server, client = h.serve()
			wantObjects(t, client, want)
			awaitNoFiles(t, oldData)
			h.awaitStatus(0, "All is well")
			harness.Must(t, server.Stop(syscall.SIGTERM, mountPatience))
			harness.Run(t, h.command("ctl", "fsck", "--payloads"))
		})
	}
}

// putObjects stores objects of several sizes, and returns their contents by key.
func putObjects(t *testing.T, client *awss3.Client, prefix string) map[string][]byte {
	t.Helper()
	objects := map[string][]byte{}
	for _, repeats := range []int{1, 1000, 10_000, 300_000} {
		key := fmt.Sprintf("%s/%d", prefix, repeats)
		objects[key] = []byte(strings.Repeat(key, repeats))
		_, err := client.PutObject(t.Context(),
			&awss3.PutObjectInput{Bucket: aws.String("bucket"), Key: &key, Body: bytes.NewReader(objects[key])})
		harness.Must(t, err)
	}
	return objects
}

// wantObjects fails unless the bucket has exactly these objects.
func wantObjects(t *testing.T, client *awss3.Client, want map[string][]byte) {
	t.Helper()
	listed, err := harness.Objects(t.Context(), client, &awss3.ListObjectsV2Input{Bucket: aws.String("bucket")})
	harness.Must(t, err)
	var keys []string
	for _, o := range listed {
		keys = append(keys, *o.Key)
	}
	if wantKeys := slices.Sorted(maps.Keys(want)); !slices.Equal(keys, wantKeys) {
		t.Fatalf("the bucket has %q, want %q", keys, wantKeys)
	}
	for key, content := range want {
		o, err := client.GetObject(t.Context(), &awss3.GetObjectInput{Bucket: aws.String("bucket"), Key: &key})
		harness.Must(t, err)
		got, err := io.ReadAll(o.Body)
		harness.Must(t, err)
		harness.Must(t, o.Body.Close())
		if !bytes.Equal(got, content) {
			t.Errorf("%s has other bytes", key)
		}
	}
}

func awaitNoFiles(t *testing.T, pattern string) {
	t.Helper()
	harness.Within(mountPatience).Every(time.Second).For(t, "the removal of old files", func() error {
		left, err := filepath.Glob(pattern)
		if len(left) > 0 {
			return fmt.Errorf("%q are left", left)
		}
		return err
	})
}
