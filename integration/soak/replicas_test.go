//go:build linux

package soak

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"golang.org/x/sys/unix"

	"ostor/internal/testkit/must"
)

// replica is a copy that replication must make, because its original was acknowledged.
type replica struct {
	key     *key
	version version
	acked   tick
	seen    tick // when a check first found it, or 0
}

// owe notes that a write needs a replica, if it has made a version in a replicated bucket.
func (c *client) owe(k *key, before, after state) {
	if v, exists := after.current(); k.bucket.copies != "" && exists && len(after.versions) > len(before.versions) {
		c.owed = append(c.owed, &replica{key: k, version: v, acked: c.u.clock.now()})
	}
}

// survives reports whether a replica must still exist after a restore. A replica in the second
// store is not affected, because that store is not restored. Within the first store, original and
// replica may be on two name servers, whose backups are of different moments.
func (r *replica) survives(backup period) bool {
	if r.key.bucket.expires {
		return r.seen != 0 || r.acked < backup.from
	}
	return r.seen != 0 && r.seen < backup.from
}

// checkReplicas reads all replicas. It returns the replicas that have not arrived yet. A wrong
// replica is reported once, and then forgotten.
func (u *run) checkReplicas(t *testing.T) (missing []error) {
	t.Helper()
	for _, b := range []*bucket{mirrored, archived} {
		l := u.list(t, u.destination(b), b.copies)
		var wrong []error
		copies := map[serial]object{}
		for name, e := range l {
			for _, v := range e.Versions {
				if err := persist(t.Context(), func() error {
					o, err := get(t.Context(), u.destination(b), b.copies, name, v.VersionId, noCipher)
					if err == nil {
						copies[o.serial] = o
					}
					return err
				}); err != nil && !u.forgotten[*v.VersionId] {
					wrong = append(wrong, fmt.Errorf("%s: %w", name, err))
					u.forgotten[*v.VersionId] = true
				}
			}
		}
		for _, c := range u.clients {
			c.owed = slices.DeleteFunc(c.owed, func(r *replica) bool {
				if r.key.bucket != b {
					return false
				}
				got, arrived := copies[r.version.serial]
				err := r.check(got, arrived, u.clock.now())
				if err != nil {
					wrong = append(wrong, fmt.Errorf("%s: %w", r.key.name, err))
				} else if !arrived {
					missing = append(missing, fmt.Errorf("%s/%s, write %d", b.copies, r.key.name, r.version.serial))
				}
				return err != nil
			})
		}
		report(t, "replicas in bucket "+b.copies, wrong)
	}
	return missing
}

func (r *replica) check(got object, arrived bool, now tick) error {
	switch {
	case !arrived && r.seen != 0:
		return fmt.Errorf("the copy of write %d has disappeared", r.version.serial)
	case !arrived:
		return nil
	case r.seen == 0:
		r.seen = now
	}
	if strings.HasPrefix(got.tag, laterTag) { // The original's tags were changed after its write.
		got.tag = r.version.tag
	}
	return r.version.compare(got, r.key.cipher)
}

// awaitReplicas waits until no version waits for replication. Then all replicas must be there, and
// the lifecycle rule must delete the originals.
func (u *run) awaitReplicas(t *testing.T) {
	done := map[string]bool{} // by key and version id
	if err := wait.Retry(t.Context(), func() error {
		for _, b := range []*bucket{mirrored, archived} {
			for name, e := range u.list(t, u.s3, b.name) {
				for _, v := range e.Versions {
					if done[name+*v.VersionId] || u.forgotten[name] {
						continue
					}
					if err := u.replicated(t, b, name, v.VersionId); err != nil {
						return err
					}
					done[name+*v.VersionId] = true
				}
			}
		}
		return nil
	}); err != nil {
		t.Error(err)
	}
	report(t, "replicas that never arrived", u.checkReplicas(t))
}

// replicated returns nil if replication and lifecycle rules have nothing left to do for a version.
func (u *run) replicated(t *testing.T, b *bucket, name string, id *string) error {
	out, err := u.s3.HeadObject(t.Context(), &awss3.HeadObjectInput{Bucket: &b.name, Key: &name, VersionId: id})
	switch {
	case err != nil:
		return err
	case out.ReplicationStatus == types.ReplicationStatusFailed:
		t.Errorf("the replication of %s/%s is FAILED", b.name, name)
	case out.ReplicationStatus != types.ReplicationStatusCompleted:
		return fmt.Errorf("the replication of %s/%s stays %q", b.name, name, out.ReplicationStatus)
	case b.expires:
		return fmt.Errorf("%s/%s does not expire", b.name, name)
	}
	return nil
}

// findPlainText looks for the content of encrypted objects in all files of both stores and the
// backups.
func (u *run) findPlainText(t *testing.T) {
	var wrong []error
	must.Succeed(t, filepath.WalkDir(u.first.Home, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		found, err := contains(path, secretText)
		if found {
			wrong = append(wrong, fmt.Errorf("%s has the plain text of an encrypted object", path))
		}
		return err
	}))
	report(t, "files", wrong)
}

// contains reports whether a file has a text, and skips the file's holes. It can miss a text that
// lies across two reads. That is good enough, because secret content has its text many times.
func contains(path, text string) (bool, error) {
	f, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer f.Close()
	b := make([]byte, 1<<20)
	for at := int64(0); ; {
		at, err = f.Seek(at, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) {
			return false, nil
		} else if err != nil {
			return false, err
		}
		n, err := f.Read(b)
		if found := bytes.Contains(b[:n], []byte(text)); found || err != nil {
			return found, err
		}
		at += int64(n)
	}
}
