package migrate

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"

	"ostor/internal/miniodrive"
	"ostor/internal/s3client"
	"ostor/internal/text/escape"
)

// Import has the options for copying a MinIO drive into an ostor that serves no clients yet.
type Import struct {
	// Skip writes a delete marker instead of a current version that cannot be copied. Otherwise an
	// older version would become the current one.
	Skip bool
	// Move removes each key from the drive, once all its bytes have been read back from the target.
	// A key stays if its copy lacks anything.
	Move bool

	stop  context.CancelCauseFunc // ends the import after an error that is not about one object
	large chan struct{}           // a semaphore that limits how many large keys are copied at once
}

// An import has many workers, so that small objects share their syncs. Large objects gain nothing
// from that and need more memory, so fewer of them are copied at once.
const (
	largeKeyBytes = 128 << 10 // MinIO keeps smaller objects in xl.meta
	maxStreams    = 32        // how many large keys, and how many parts, are copied at once
)

// admit waits until a key may be copied, and returns the function to call after the copy. Only the
// large keys of an import have to wait. how is nil outside an import.
func (how *Import) admit(k *listedKey) (done func()) {
	if how == nil || k == nil || k.bytes() <= largeKeyBytes {
		return func() {}
	}
	// Acquire the semaphore. This cannot block for ever, because each running copy ends with its
	// context.
	how.large <- struct{}{}
	return func() { <-how.large }
}

// Import copies the objects of a drive. Unlike Run, it ends at the first error that is not about
// one object, and leaves the configurations to Configure: a lifecycle rule must not delete objects
// while the import can still be repeated.
func (m *Migration) Import(ctx context.Context, how Import) (Report, error) {
	ctx, how.stop = context.WithCancelCause(ctx)
	defer how.stop(nil)
	m.importing = &how
	how.large = make(chan struct{}, maxStreams)
	buckets, err := m.names(ctx)
	if err != nil {
		return Report{}, err
	}
	// Prepare all buckets first, so that no object has been moved if the target refuses a bucket.
	for _, b := range buckets {
		if err := m.prepare(ctx, b); err != nil {
			return Report{}, fmt.Errorf("prepare bucket %s: %w", escape.Line(b), err)
		}
	}
	_, err = m.copyObjects(ctx, buckets)
	if err != nil {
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

// Progress returns how many versions and bytes the running copy or survey has dealt with so far.
// Any goroutine may call it.
func (m *Migration) Progress() Amount {
	return Amount{m.counts.versions.Load(), m.counts.passed.Load()}
}

// continuesAfter handles a version of a drive that could not be copied, and reports whether to go
// on with the key's newer versions. It goes on if the error concerns only this version. Any other
// error stops an import.
func (m *Migration) continuesAfter(ctx context.Context, c *copier, k *listedKey, o *object, cause error) bool {
	aboutObject := miniodrive.IsUnreadable(cause) ||
		s3client.HasStatus(cause, http.StatusBadRequest, http.StatusConflict)
	isCurrent := o.stored == k.versions[0].stored
	switch how := m.importing; {
	case how == nil: // this is no import, so there is nothing to stop or to skip
	case !aboutObject:
		how.stop(fmt.Errorf("copy %s: %w", o, cause))
	// Skip is the import's option for a current version that cannot be copied. It does not matter
	// for a delete marker, or for the key's only version (o.single).
	case how.Skip && isCurrent && !o.Marker && !o.single:
		// Put a delete marker in place of the current version, so that no older one becomes
		// current.
		marker := object{bucket: o.bucket, key: o.key, order: o.order,
			version: version{ID: o.ID, Marker: true, Modified: o.Modified}}
		if err := c.copy(ctx, &marker); err != nil {
			how.stop(fmt.Errorf("put a delete marker in the place of %s: %w", o, err))
		}
	}
	return aboutObject
}

// move removes a copied key from its drive if Import.Move is set, after it has read all versions
// back from the target. It returns true only if that read has failed. A failed removal is just a
// finding.
func (m *Migration) move(ctx context.Context, bucket string, k *listedKey) (failed bool) {
	if m.importing == nil || !m.importing.Move || !k.stored.IsWhole() {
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
		m.find(Finding{Bucket: bucket, Key: k.name, What: "not deleted from the drive", Reason: err.Error()})
	}
	return false
}
