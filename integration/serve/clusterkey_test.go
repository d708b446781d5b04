package serve

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"ostor"
	"ostor/daemon"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/fault"
	"ostor/internal/testkit/must"
)

// TestReplaceClusterKey checks that a store without its cluster key does not start, and that the
// error names the remedy. With a new key, the store must serve the same users with new credentials.
func TestReplaceClusterKey(t *testing.T) {
	t.Parallel()
	// The key is lost in one of two ways: its file in the store is deleted, or the settings name a
	// file outside of the store that has another key.
	for _, outside := range []bool{false, true} {
		c, dir := smallStore(t)
		c.Names = 2
		key := filepath.Join(dir, daemon.KeyFile)
		// serve starts and stops the store, and returns the access key of the first user.
		serve := func() (string, error) {
			t.Helper()
			s3, err := ostor.Start(t.Context(), ostor.Options{Dir: dir, Config: &c})
			if err != nil {
				return "", err
			}
			return s3.AccessKey, s3.Close()
		}
		old, err := serve()
		must.Succeed(t, err)

		// The key must not be replaced while it exists.
		if _, err := replaceKey(t, c, dir); !errors.Is(err, fault.Exists) {
			t.Errorf("while the key is there: %v", err)
		}

		// Lose the key.
		if outside {
			c.Key = filepath.Join(t.TempDir(), "kept.key")
			harness.WriteFile(t, c.Key, "0123456789abcdef0123456789abcdef")
		} else if err := os.Remove(key); err != nil {
			t.Fatal(err)
		}
		_, err = serve()
		if err == nil {
			t.Error("the store starts without its key")
		} else if !outside && !strings.Contains(err.Error(), "new-cluster-key") {
			t.Errorf("without the key: %v", err)
		}

		// Replace the key. That gives the only user a new access key.
		if n, err := replaceKey(t, c, dir); err != nil || n != 1 {
			t.Fatalf("%d users have new keys, want 1; %v", n, err)
		}
		if now, err := serve(); err != nil || now == "" || now == old {
			t.Errorf("with the new key: access key %q, was %q, %v", now, old, err)
		}
	}
}

// replaceKey gives a stopped store a new cluster key, and returns how many users have got new
// access keys.
func replaceKey(t *testing.T, c daemon.Config, dir string) (int, error) {
	t.Helper()
	e, err := daemon.OpenEnv(c, dir, slog.New(slog.DiscardHandler))
	must.Succeed(t, err)
	// The empty id selects the store's only volume.
	v, err := daemon.FindVolume(e.FS, "")
	must.Succeed(t, err)
	changed, err := daemon.ReplaceClusterKey(t.Context(), e, v)
	return len(changed), err
}

// TestLostObjectKey checks that objects cannot be read while the cluster key that has encrypted
// them is lost. They must become readable when the operator finds the key, and installs it under a
// new number.
func TestLostObjectKey(t *testing.T) {
	t.Parallel()
	c, dir := smallStore(t)
	file := filepath.Join(dir, daemon.KeyFile)
	server, err := ostor.Start(t.Context(), ostor.Options{Dir: dir, Config: &c})
	must.Succeed(t, err)
	client := harness.SDK(server.Endpoint, keysOf(server))
	if _, err := client.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: aws.String("box")}); err != nil {
		t.Fatal(err)
	}
	if _, err := client.PutObject(t.Context(), &s3.PutObjectInput{Bucket: aws.String("box"), Key: aws.String("k"),
		Body: strings.NewReader("secret"), ServerSideEncryption: types.ServerSideEncryptionAes256}); err != nil {
		t.Fatal(err)
	}
	must.Succeed(t, server.Close())

	// Lose the key that has encrypted the object, and give the store a new one.
	old, err := os.ReadFile(file)
	must.Succeed(t, err)
	must.Succeed(t, os.Remove(file))
	if _, err := replaceKey(t, c, dir); err != nil {
		t.Fatal(err)
	}
	server = startStore(t, c, dir)
	if err := readSecret(server, "k"); err == nil || !strings.Contains(err.Error(), "InternalError") {
		t.Errorf("without the old key: %v", err)
	}

	// Install the old key as number 2, with the empty file that marks it as ready.
	for name, b := range map[string][]byte{"-2": old, "-2.ready": nil} {
		must.Succeed(t, os.WriteFile(file+name, b, 0o600))
	}
	err = rig.Wait.Retry(t.Context(), func() error { return readSecret(server, "k") })
	if err != nil {
		t.Errorf("with the old key: %v", err)
	}
}
