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

// replica is a copy of a version that replication must make, because the write of that version was
// acknowledged.
type replica struct {
	key     *key
	version version
	acked   tick // when the write was acknowledged
	seen    tick // when a check first found the replica, or 0
}

// expectReplica records that a write must be replicated, if it has added a version to a replicated
// bucket.
func (c *client) expectReplica(k *key, before, after state) {
	v, exists := after.current()
	addsVersion := exists && len(after.versions) > len(before.versions)
	if k.bucket.copies != "" && addsVersion {
		c.replicas = append(c.replicas, &replica{key: k, version: v, acked: c.u.clock.now()})
	}
}

// survives reports whether a replica is still expected after a restore of the given backup.
//
// The second store is not restored. So a replica there is expected if it has arrived, or if the
// backup has its source. A replica in the first store is expected only if it had arrived before the
// backup, because the backups of two name servers are from different moments.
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
		// b.copies is the name of the bucket to which b is replicated.
		l := u.list(t, u.destination(b), b.copies)
		var wrong []error

		// Download all versions in the destination, and index them by the serials of their writes.
		copies := map[serial]object{}
		for name, e := range l {
			for _, v := range e.Versions {
				// Report a version that cannot be read only once. u.forgotten has the version ids
				// that were reported.
				if err := untilAnswered(t.Context(), func() error {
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

		// Compare each expected replica with what has arrived. Remove a wrong replica from the
		// client's list, so that it is reported only once.
		for _, c := range u.clients {
			c.replicas = slices.DeleteFunc(c.replicas, func(r *replica) bool {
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

// check returns an error if the replica differs from its source, or has disappeared. A replica that
// has not arrived yet is no error.
func (r *replica) check(got object, arrived bool, now tick) error {
	switch {
	case !arrived && r.seen != 0:
		return fmt.Errorf("the copy of write %d has disappeared", r.version.serial)
	case !arrived:
		return nil
	case r.seen == 0:
		r.seen = now
	}

	// A later change of the tags may have been replicated too, so accept such a tag.
	if strings.HasPrefix(got.tag, laterTag) {
		got.tag = r.version.tag
	}
	return r.version.compare(got, r.key.cipher)
}

// awaitReplicas waits until all versions are replicated, and the lifecycle rule has deleted the
// originals in the bucket that expires. Then it checks that no replica is missing.
func (u *run) awaitReplicas(t *testing.T) {
	done := map[string]bool{} // the versions that are known to be replicated, by key and version id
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

// replicated returns an error as long as a version waits for replication, or for its lifecycle rule
// to delete it. A replication that has failed for good fails the test, and returns nil to end the
// wait.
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

// contains reports whether a file contains text. It skips the holes of the file. It can miss an
// occurrence that spans two reads, which does no harm, because a secret content has the text many
// times.
func contains(path, text string) (bool, error) {
	f, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer f.Close()
	b := make([]byte, 1<<20)
	for at := int64(0); ; {
		at, err = f.Seek(at, unix.SEEK_DATA)
		// ENXIO means that the file has no more data.
		if errors.Is(err, unix.ENXIO) {
			return false, nil
		}
		if err != nil {
			return false, err
		}
		n, err := f.Read(b)
		if found := bytes.Contains(b[:n], []byte(text)); found || err != nil {
			return found, err
		}
		at += int64(n)
	}
}
