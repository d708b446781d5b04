//go:build linux

package e2e

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
)

// restic makes two backups of a tree with restic, checks all data, and restores both backups. Then
// it forgets the first backup and prunes its data.
func restic(t *testing.T, s *remote) {
	tree := makeTree(t)
	cache := t.TempDir()
	secret := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(secret, []byte("not a secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	run := func(args ...string) string {
		t.Helper()
		return s.tool(t, "restic", append([]string{"--repo", "s3:" + s.endpoint + "/restic", "--password-file", secret,
			"--cache-dir", cache, "--quiet"}, args...)...)
	}
	// restored restores a snapshot, and compares it with the directory want. restic restores the
	// absolute path of the tree below the target directory.
	restored := func(snapshot, want string) {
		t.Helper()
		back := t.TempDir()
		run("restore", snapshot, "--target", back)
		s.tool(t, "diff", "-r", want, filepath.Join(back, tree))
	}

	// Make the first backup, and keep a copy of the tree as it was then.
	run("init")
	run("backup", "--tag", "first", tree)
	before := filepath.Join(t.TempDir(), "before")
	s.tool(t, "cp", "-r", tree, before)

	// Change the tree for the second backup. makeTree has made 40 directories with three
	// subdirectories each. Remove one subdirectory from each, and add other files.
	for i := range 40 {
		if err := os.RemoveAll(filepath.Join(tree, fmt.Sprintf("pkg%02d", i), "sub 1")); err != nil {
			t.Fatal(err)
		}
		sum := sha256.Sum256([]byte{byte(i)})
		if err := os.WriteFile(filepath.Join(tree, fmt.Sprintf("new %d", i)), sum[:], 0o600); err != nil {
			t.Fatal(err)
		}
	}
	run("backup", "--tag", "second", tree)

	// Both backups must be intact.
	run("check", "--read-data")
	if n := strings.Count(run("snapshots", "--json"), `"short_id"`); n != 2 {
		t.Errorf("%d snapshots, want 2", n)
	}
	restored("latest", tree)
	first := run("snapshots", "--tag", "first", "--json")
	_, id, _ := strings.Cut(first, `"short_id":"`)
	id, _, _ = strings.Cut(id, `"`)
	restored(id, before)

	// Pruning the first backup must not harm the second.
	run("forget", "--keep-last", "1", "--prune")
	run("check", "--read-data")
	if n := strings.Count(run("snapshots", "--json"), `"short_id"`); n != 1 {
		t.Errorf("%d snapshots after forget, want 1", n)
	}
	restored("latest", tree)
	if locks := strings.Fields(run("list", "locks")); len(locks) != 0 {
		t.Errorf("locks are left: %q", locks)
	}
}

// lockedRestic makes a backup with restic in a bucket whose object lock protects each version for a
// day. Then somebody who has the S3 keys removes all files of the backup. It must still be possible
// to restore the backup.
func lockedRestic(t *testing.T, s *remote) {
	const bucket = "restic-locked"
	tree := t.TempDir()
	cache := t.TempDir()
	secret := filepath.Join(t.TempDir(), "password")
	for name, text := range map[string]string{secret: "not a secret\n", filepath.Join(tree, "file"): "kept"} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	s.aws(t, "s3api", "create-bucket", "--bucket", bucket, "--object-lock-enabled-for-bucket")
	s.aws(t, "s3api", "put-object-lock-configuration", "--bucket", bucket, "--object-lock-configuration",
		"ObjectLockEnabled=Enabled,Rule={DefaultRetention={Mode=COMPLIANCE,Days=1}}")
	run := func(args ...string) string {
		t.Helper()
		return s.tool(t, "restic", append([]string{"--repo", "s3:" + s.endpoint + "/" + bucket,
			"--password-file", secret, "--cache-dir", cache, "--quiet"}, args...)...)
	}
	run("init")
	run("backup", tree)
	s.aws(t, "s3", "rm", "--recursive", "--only-show-errors", "s3://"+bucket)
	c := newSDK(s).c
	listed, err := c.ListObjectVersions(t.Context(), &awss3.ListObjectVersionsInput{Bucket: ptr(bucket)})
	if err != nil || len(listed.Versions) == 0 {
		t.Fatalf("the versions: %+v, %v", listed, err)
	}
	remove := func(key, version *string) error {
		_, err := c.DeleteObject(t.Context(), &awss3.DeleteObjectInput{Bucket: ptr(bucket), Key: key,
			VersionId: version, BypassGovernanceRetention: ptr(true)})
		return err
	}

	// The removal has only added delete markers. The versions behind them must be locked.
	for _, v := range listed.Versions {
		if err := remove(v.Key, v.VersionId); err == nil || !strings.Contains(err.Error(), "AccessDenied") {
			t.Errorf("version %s of %s can be deleted: %v", *v.VersionId, *v.Key, err)
		}
	}

	// Remove the delete markers, which makes the backup whole again.
	for _, m := range listed.DeleteMarkers {
		if err := remove(m.Key, m.VersionId); err != nil {
			t.Fatal(err)
		}
	}
	back := t.TempDir()
	run("--no-lock", "restore", "latest", "--target", back)
	s.tool(t, "diff", "-r", tree, filepath.Join(back, tree))
}
