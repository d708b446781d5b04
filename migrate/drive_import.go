package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"golang.org/x/sync/errgroup"

	"ostor/gateway/s3"
	"ostor/internal/miniodrive"
	"ostor/internal/s3client"
)

// Amount is a number of versions and their bytes.
type Amount struct{ Versions, Bytes int64 }

// Survey says what a drive has.
type Survey struct {
	Report
	Skipped Amount // what the next copy need not look at, because an earlier one has finished it
	Stored  int64  // the bytes as the drive has them, which may be compressed
	Largest int64  // the bytes of the largest key, with all its versions
	Linked  string // a key to which a symbolic link leads; "" = none
}

// Survey counts the objects of a drive, and reports those that cannot be copied. With verify it
// reads all their bytes. It changes nothing.
func (m *Migration) Survey(ctx context.Context, verify bool) (s Survey, err error) {
	buckets, err := m.names(ctx)
	if err != nil {
		return s, err
	}
	done := &state{}
	if m.To != nil && m.State != "" {
		if done, err = openState(m.State, m.between()); err != nil {
			return s, err
		}
	}
	for _, b := range buckets {
		checks, ctx := errgroup.WithContext(ctx)
		checks.SetLimit(m.Workers)
		err := m.each(ctx, b, "", func(k *listedKey) {
			m.count(k)
			if s.Largest = max(s.Largest, k.bytes()); k.stored.Linked {
				s.Linked = b + "/" + k.name
			}
			for _, v := range k.stored.Versions {
				s.Stored += v.StoredSize()
			}
			if done.isDone(b) || k.name <= done.after(b) {
				s.Skipped = Amount{s.Skipped.Versions + int64(len(k.versions)), s.Skipped.Bytes + k.bytes()}
				return
			}
			if k.bytes() > largeKeyBytes {
				checks.Go(func() error { return m.checkStored(b, k, verify) })
			} else if err := m.checkStored(b, k, verify); err != nil {
				checks.Go(func() error { return err })
			}
		})
		if err := cmp.Or(checks.Wait(), err); err != nil {
			return s, err
		}
	}
	s.Report = m.report(len(buckets))
	return s, nil
}

// checkStored reports the versions of a key that cannot be copied.
func (m *Migration) checkStored(bucket string, k *listedKey, verify bool) error {
	if err := s3.CheckKey(k.name); err != nil {
		m.fail(bucket, k.name, &k.versions[0], errors.New("a key must be UTF-8 of at most 1024 bytes"))
		return nil //nolint:nilerr // it is reported
	}
	for i := range k.versions {
		v, check := &k.versions[i], (*miniodrive.Version).Check
		if verify {
			check = (*miniodrive.Version).Verify
		}
		if err := check(v.stored); miniodrive.IsUnreadable(err) {
			m.fail(bucket, k.name, v, err)
		} else if err != nil {
			return err
		}
		m.Bar.Add(v.Size)
	}
	return nil
}

// dryRunDrive is DryRun for a drive.
func (m *Migration) dryRunDrive(ctx context.Context, buckets []string) (Report, error) {
	for _, b := range buckets {
		if err := m.examine(ctx, b, true); err != nil {
			return Report{}, err
		}
	}
	m.State = ""
	s, err := m.Survey(ctx, true)
	return s.Report, err
}

// Import says how a drive becomes a store that serves nobody yet.
type Import struct {
	// Skip puts a delete marker in the place of a current version that cannot be copied. Otherwise
	// clients would take an older one for the object.
	Skip bool
	// Move removes each key from the drive, once the target has sent all its bytes back.
	Move bool

	stop  context.CancelCauseFunc // ends the import after an error that is not about one object
	large chan struct{}           // has a place for each large key that is being copied
}

// Many workers make small objects share their syncs. Large ones would only take memory.
const (
	largeKeyBytes = 128 << 10 // MinIO keeps smaller objects in xl.meta
	maxStreams    = 32        // of large keys, and of parts
)

// admit waits until a key may be copied. how may be nil.
func (how *Import) admit(k *listedKey) (done func()) {
	if how == nil || k == nil || k.bytes() <= largeKeyBytes {
		return func() {}
	}
	how.large <- struct{}{} // each holder ends with the context
	return func() { <-how.large }
}

// Import copies the objects of a drive. Unlike Run, it ends at the first error that is not about
// one object, and leaves the configurations to Configure: a lifecycle rule must not delete objects
// while the import can still be repeated.
func (m *Migration) Import(ctx context.Context, how Import) (Report, error) {
	ctx, how.stop = context.WithCancelCause(ctx)
	defer how.stop(nil)
	m.importing, how.large = &how, make(chan struct{}, maxStreams)
	buckets, err := m.names(ctx)
	if err != nil {
		return Report{}, err
	}
	if _, err = m.copyObjects(ctx, buckets); err != nil {
		err = cmp.Or(context.Cause(ctx), err)
	}
	return m.report(len(buckets)), err
}

// Configure copies the configurations of the buckets.
func (m *Migration) Configure(ctx context.Context) error {
	buckets, err := m.names(ctx)
	if err != nil {
		return err
	}
	return m.configureAll(ctx, buckets)
}

// Progress returns what the running copy or survey has looked at. Any goroutine may call it.
func (m *Migration) Progress() Amount {
	return Amount{m.counts.versions.Load(), m.counts.passed.Load()}
}

// goesOn decides about the newer versions of a key after one of a drive has failed.
func (m *Migration) goesOn(ctx context.Context, c *copier, k *listedKey, o *object, cause error) bool {
	aboutObject := miniodrive.IsUnreadable(cause) ||
		s3client.HasStatus(cause, http.StatusBadRequest, http.StatusConflict)
	switch how := m.importing; {
	case how == nil:
	case !aboutObject:
		how.stop(fmt.Errorf("copy %s: %w", o, cause))
	case how.Skip && !o.Marker && o.ID == k.versions[0].ID && !o.single && s3.CheckKey(o.key) == nil:
		marker := object{bucket: o.bucket, key: o.key, order: o.order,
			version: version{ID: o.ID, Marker: true, Modified: o.Modified}}
		if err := c.copy(ctx, &marker); err != nil {
			how.stop(fmt.Errorf("put a delete marker in the place of %s: %w", o, err))
		}
	}
	return aboutObject
}

// move removes a key from its drive if the import says so, and reports whether that has failed.
func (m *Migration) move(ctx context.Context, bucket string, k *listedKey) (failed bool) {
	if m.importing == nil || !m.importing.Move {
		return false
	}
	reader := &copier{from: m.From, to: m.To, copied: func(int64) {}}
	for _, v := range slices.Backward(k.versions) {
		o := &object{bucket: bucket, key: k.name, version: v, single: len(k.versions) == 1}
		if err := reader.verify(ctx, o); err != nil {
			m.importing.stop(fmt.Errorf("read back %s: %w", o, err))
			return true
		}
	}
	if err := k.stored.Remove(); err != nil {
		m.importing.stop(err)
		return true
	}
	return false
}
