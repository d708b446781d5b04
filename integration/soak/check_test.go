//go:build linux

package soak

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"ostor/daemon"
	"ostor/gateway/admin"
	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
)

// check compares the store with what the clients remember, and finds out which of their unanswered
// requests have taken effect. No client may work meanwhile. A key in a wrong state is reported
// once, and later checks ignore it.
func (u *run) check(t *testing.T) {
	t.Helper()
	u.checkBuckets(t)
	u.checkReplicas(t)
}

// checkBuckets lists each bucket, and compares each key with what its client remembers. No bucket
// may have a key that no client knows.
func (u *run) checkBuckets(t *testing.T) {
	t.Helper()
	buckets := []*bucket{plain, versioned, mirrored, archived}
	for _, c := range u.clients {
		buckets = append(buckets, c.drafts)
	}
	var keys int
	for _, b := range buckets {
		l := u.list(t, u.s3, b.name)
		var wrong []error

		// Remove each checked key from the listing, so that only unknown keys remain. A client
		// forgets a key that is wrong.
		for _, c := range u.clients {
			c.keys = slices.DeleteFunc(c.keys, func(k *key) bool {
				if k.bucket != b {
					return false
				}
				keys++
				err := c.checkKey(t.Context(), k, l.Of(k.name))
				if err != nil {
					wrong = append(wrong, fmt.Errorf("%s: %w", k.name, err))
					u.forgotten[k.name] = true
				}
				delete(l, k.name)
				return err != nil
			})
		}
		for name := range l {
			if !u.forgotten[name] {
				wrong = append(wrong, fmt.Errorf("%s: nobody has written it", name))
			}
		}
		report(t, "keys of bucket "+b.name, wrong)
		u.checkSummaries(t, b.name)
	}
	u.checkSummaries(t, mirrored.copies)
	t.Logf("checked %d keys", keys)
}

// report fails the test if wrong has any errors, and shows the first two.
func report(t *testing.T, what string, wrong []error) {
	t.Helper()
	if len(wrong) > 0 {
		t.Errorf("%d %s are wrong, such as\n%v", len(wrong), what, errors.Join(wrong[:min(2, len(wrong))]...))
	}
}

// list returns all versions and uploads of a bucket, and retries until that succeeds.
func (u *run) list(t *testing.T, s3 *awss3.Client, bucket string) (l harness.Listing) {
	t.Helper()
	wait.For(t, "listing "+bucket, func() (err error) {
		l, err = harness.ListAll(t.Context(), s3, bucket, pageSize)
		return err
	})
	return l
}

// reading is the result of a GET of a listed version.
type reading struct {
	object
	err error
}

// checkKey reads all listed versions of a key, and checks that they match one of the states that
// the key may have. From then on, the client knows that state for certain.
func (c *client) checkKey(ctx context.Context, k *key, e *harness.Entry) error {
	read := make([]reading, len(e.Versions))
	for i, v := range e.Versions {
		read[i].err = untilAnswered(ctx, func() (err error) {
			read[i].object, err = get(ctx, c.s3, k.bucket.name, k.name, v.VersionId, k.cipher)

			// After a restore, a download can break off because a later part of the object is lost.
			// A retry would not help.
			afterRestore, hasBegun := k.safe != nil, read[i].etag != ""
			if afterRestore && err != nil && hasBegun {
				return harness.Final(err)
			}
			return err
		})
	}
	if k.bucket.expires {
		return c.checkExpiring(ctx, k, e, read)
	}
	var differences []error
	for i, s := range k.possible() {
		found, err := k.match(s, e, read)
		if err == nil {
			k.settle(i, found, c.u.clock.now())
			return c.dropLost(ctx, k, e, read)
		}
		differences = append(differences, err)
	}
	return errors.Join(differences...)
}

// match checks that the state s agrees with the listing e of a key, and with the versions that were
// read. It returns s with all version ids and ETags filled in.
func (k *key) match(s state, e *harness.Entry, read []reading) (state, error) {
	if n := len(e.Versions) + len(e.Markers); n != len(s.versions) {
		return s, fmt.Errorf("it has %d versions, want %d", n, len(s.versions))
	}
	s.versions = slices.Clone(s.versions)

	// s has versions and delete markers in one list, the newest first, but the listing has a list
	// of each. Take the next element from the list of the right kind.
	versions := e.Versions
	markers := e.Markers
	for i := range s.versions {
		v := &s.versions[i]
		var id string
		var latest bool
		switch {
		case v.marker && len(markers) > 0:
			id = *markers[0].VersionId
			latest = *markers[0].IsLatest
			markers = markers[1:]
		case !v.marker && len(versions) > 0:
			if err := k.matchVersion(v, versions[0], read[0]); err != nil {
				return s, fmt.Errorf("version %d: %w", i, err)
			}
			id = *versions[0].VersionId
			latest = *versions[0].IsLatest
			versions = versions[1:]
			read = read[1:]
		default:
			return s, errors.New("it has other delete markers")
		}
		// v.id is empty if the client does not know the id yet.
		wrongID := v.id != "" && v.id != id
		wantLatest := i == 0
		if wrongID || latest != wantLatest {
			return s, fmt.Errorf("version %d is %s (latest: %t), want %s", i, id, latest, v.id)
		}
		v.id = id
	}
	var err error
	s.upload, err = matchUpload(s.upload, e.Uploads)
	return s, err
}

// matchVersion checks a listed version and its download against v, and fills in the ETag of v.
func (k *key) matchVersion(v *version, listed types.ObjectVersion, got reading) error {
	wrongETag := v.etag != "" && v.etag != *listed.ETag
	if *listed.Size != v.body.size() || wrongETag {
		return fmt.Errorf("it is listed with %d bytes and ETag %s, want %d and %s", *listed.Size, *listed.ETag,
			v.body.size(), v.etag)
	}
	v.etag = *listed.ETag

	// After a restore, a version that was deleted since the backup may have lost its bytes.
	mayBeLost := k.safe != nil && !k.safe[v.serial]
	switch {
	case got.err != nil && mayBeLost:
		return nil
	case got.err != nil:
		return got.err
	}
	return v.compare(got.object, k.cipher)
}

// compare returns an error unless a download has the write, the bytes and the tag of v, and the
// encryption c.
func (v version) compare(got object, c cipher) error {
	switch {
	case got.serial != v.serial:
		return fmt.Errorf("it is from write %d, want %d", got.serial, v.serial)
	case !v.body.equal(got.body):
		return errors.New("it has other bytes")
	case got.tag != v.tag:
		return fmt.Errorf("it has the tag %q, want %q", got.tag, v.tag)
	case got.cipher != c.byServer():
		return fmt.Errorf("it has the encryption %q, want %q", got.cipher, c)
	}
	return nil
}

// matchUpload checks that the listed uploads of a key are exactly want, which may be nil. It
// returns want with its id and the ETags of its parts filled in.
func matchUpload(want *upload, listed []harness.Upload) (*upload, error) {
	switch {
	case want == nil && len(listed) == 0:
		return nil, nil
	case want == nil || len(listed) != 1:
		return nil, fmt.Errorf("it has %d running uploads (want one: %t)", len(listed), want != nil)
	}
	got := listed[0]
	// The expected id is empty if the reply that had it was lost. An empty id matches any upload,
	// and an empty ETag any part of the right size.
	wrongID := want.id != "" && want.id != got.ID
	if wrongID || len(want.parts) != len(got.Parts) {
		return nil, fmt.Errorf("it has upload %s with %d parts, want %s with %d", got.ID, len(got.Parts), want.id,
			len(want.parts))
	}
	found := &upload{got.ID, want.serial, slices.Clone(want.parts)}
	for i, p := range got.Parts {
		w := want.parts[i]
		wrongETag := w.etag != "" && w.etag != *p.ETag
		if *p.Size != w.body.size() || wrongETag {
			return nil, fmt.Errorf("part %d of its upload is another one", i+1)
		}
		found.parts[i].etag = *p.ETag
	}
	return found, nil
}

// dropLost cleans up a key after a restore, as its owner would. It deletes the versions that have
// come back without their bytes, and aborts an upload whose parts may be lost.
func (c *client) dropLost(ctx context.Context, k *key, e *harness.Entry, read []reading) error {
	// k.safe is set only between a restore and the next check.
	if k.safe == nil {
		return nil
	}
	s, _ := k.certain()
	for i, v := range e.Versions {
		if read[i].err == nil {
			continue
		}
		if err := untilAnswered(ctx, func() error {
			_, err := c.s3.DeleteObject(ctx, &awss3.DeleteObjectInput{Bucket: &k.bucket.name, Key: &k.name,
				VersionId: v.VersionId})
			return err
		}); err != nil {
			return err
		}
		if at := slices.IndexFunc(s.versions, func(w version) bool { return w.id == *v.VersionId }); at >= 0 {
			s = s.without(at)
		}
	}
	// If the key has changed since the backup began, the parts of its upload may have been freed.
	if s.upload != nil && k.touched {
		ch := c.abort(ctx, k, s)
		if err := untilAnswered(ctx, func() error { return ch.send(&ch.next) }); err != nil {
			return err
		}
		s = ch.next
	}

	// From here on, s is the only state that the key has ever had.
	k.past = []timedState{{s, period{0, forEver}}}
	k.safe = nil
	return nil
}

// checkExpiring does the work of checkKey for a key in a bucket that expires. Such a key was
// written once, and may have expired at any time.
func (c *client) checkExpiring(ctx context.Context, k *key, e *harness.Entry, read []reading) error {
	for _, got := range read {
		if got.err != nil {
			afterRestore := k.safe != nil
			if afterRestore || harness.Status(got.err) == http.StatusNotFound {
				continue
			}
			return got.err
		}
		if err := k.only.compare(got.object, k.cipher); err != nil {
			return err
		}
	}

	// The key will expire anyway, so remember it as empty.
	k.past = []timedState{{state{}, period{0, forEver}}}
	return c.dropLost(ctx, k, e, read)
}

// checkSummaries checks that the listing of current objects and the usage counters of a bucket
// agree with its versions. It retries, because replication and lifecycle rules can change the
// bucket meanwhile.
func (u *run) checkSummaries(t *testing.T, bucket string) {
	t.Helper()
	running, err := daemon.FindRunning(u.config(), u.first.Dir)
	must.Succeed(t, err)
	defer running.Close()
	if err := wait.Retry(t.Context(), func() error {
		l, err := harness.ListAll(t.Context(), u.s3, bucket, pageSize)
		if err != nil {
			return err
		}
		b, _, err := admin.New(admin.Options{Topology: running}).GetBucket(t.Context(), bucket)
		if err != nil {
			return err
		}
		usage, current := l.Count()
		if b.Usage == nil || b.Usage.ClassUsage != usage {
			return fmt.Errorf("its usage is %+v, and it has %+v", b.Usage, usage)
		}
		listed, err := listCurrent(t.Context(), u.s3, bucket)
		if err == nil && !slices.EqualFunc(listed, current, func(o types.Object, v types.ObjectVersion) bool {
			return *o.Key == *v.Key && *o.ETag == *v.ETag && *o.Size == *v.Size
		}) {
			return fmt.Errorf("its %d listed objects are not its %d current versions", len(listed), len(current))
		}
		return err
	}); err != nil {
		t.Errorf("bucket %s: %v", bucket, err)
	}
}

// completeUploads completes all running uploads, so that the next check reads their parts.
func (u *run) completeUploads(t *testing.T) {
	for _, c := range u.clients {
		for _, k := range c.keys {
			if s, _ := k.certain(); s.upload != nil && len(s.upload.parts) > 0 {
				if err := c.write(k, s, c.complete(t.Context(), k, s)); refused(err) {
					t.Errorf("%s/%s: %v", k.bucket.name, k.name, err)
				}
			}
		}
	}
}
