package intent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"ostor/internal/base/hold"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// DeleteBucket deletes a bucket. b is its record, which the caller has just read. Without force the
// bucket must be empty. With force its objects become garbage, on one name server after the other.
//
// It returns fault.NotEmpty when the bucket has objects, and fault.NoBucket when the bucket was
// deleted, even when another one has its name now. After any other error, the bucket is unchanged
// or a [Finisher] opens it again, with all its uploads. If a forced deletion fails, a Finisher
// completes it instead, and the error is fault.Unavailable. DeleteBucket returns fault.Denied for a
// forced deletion if the bucket has got object lock since b was read.
//
// If ctx belongs to a request that may wait while a name server moves (package hold), and an
// attempt runs into [AttemptTimeout], DeleteBucket makes another attempt.
func (j *Journal) DeleteBucket(ctx context.Context, b cluster.Bucket, force bool) error {
	request := hold.Of(ctx) // nil if the request may not wait while a name server moves
	if request == nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, AttemptTimeout)
		defer cancel()
	}
	first := time.Now()
	mayBeDeleted := false // an earlier attempt has failed with an unknown outcome
	for {
		if !force {
			if err := j.checkEmpty(ctx, &b); err != nil {
				return err
			}
		}
		limited, cancel := context.WithTimeout(ctx, AttemptTimeout)
		unknown, err := j.attempt(ctx, limited, b, force)
		// Only a request that may wait gets another attempt, and only if the time of this attempt,
		// not that of the request, has run out.
		timedOut := request != nil && limited.Err() != nil && ctx.Err() == nil
		cancel()

		kind := fault.KindOf(err)
		if mayBeDeleted && kind == fault.NoBucket { // the earlier attempt, or a Finisher, has deleted it
			return nil
		}

		// Try again only after a timeout, and only for as long as the request may wait.
		if !timedOut || !isUnanswered(err) {
			return err
		}
		if time.Since(first) > hold.StallFactor*request.Limit() {
			return err
		}
		mayBeDeleted = mayBeDeleted || unknown
	}
}

// isUnanswered reports whether a call has failed without an answer, so that its outcome is unknown.
func isUnanswered(err error) bool {
	return fault.KindOf(err) == fault.Unavailable || errors.Is(err, context.DeadlineExceeded)
}

// attempt tries once to delete a bucket. The steps that delete run under the context "limited", so
// they end before a Finisher may take over the record (invariant 1 in doc.go). The steps that undo
// are safe at any time, and use ctx. The result "unknown" says that the bucket may have been
// deleted in spite of the error.
func (j *Journal) attempt(ctx, limited context.Context, b cluster.Bucket, force bool) (unknown bool, err error) {
	r, err := j.begin(limited, record{Operation: deleteBucket, Forced: force, Bucket: b.ID, Name: b.Name,
		Begun: time.Now().UTC().Truncate(time.Millisecond)})
	if err != nil {
		return false, err
	}

	// The intent is stored, so the deletion can begin. A forced deletion must not destroy objects
	// whose bucket has got object lock meanwhile.
	if force && !hasLock(&b) {
		b, err = j.stillUnlocked(limited, b)
		if errors.Is(err, errLockedMeanwhile) {
			j.end(ctx, r)
			return false, err
		}
	}
	if err == nil {
		err = j.remove(limited, b, force)
	}
	deleted := err == nil || fault.KindOf(err) == fault.NoBucket
	if !deleted {
		// A forced deletion is never undone: a Finisher completes it. So the client must not get a
		// refusal, whatever the cause is.
		if force {
			return true, fault.Wrap(fault.Unavailable, err, "the deletion of bucket %s is not finished", b.Name)
		}

		// Undo the deletion. That also shows whether the bucket's record was removed after all.
		var reopenErr error
		deleted, reopenErr = j.reopen(ctx, b.Name, b.ID)
		switch {
		case reopenErr != nil:
			j.log.Warn("bucket stays closed until its interrupted deletion is undone",
				slog.String(logkey.Bucket, b.Name), slog.Any(logkey.Error, reopenErr))
			return true, err
		case deleted && isUnanswered(err):
			err = nil // the removal succeeded, and only its answer was lost
		case deleted:
			err = fault.New(fault.NoBucket, "bucket %s was deleted by another request", b.Name)
		}
	}

	// Clean up: abort the uploads of a deleted bucket, and remove the intent. This does not wait
	// for name servers that move, because a Finisher can do the rest.
	ctx, cancel := context.WithTimeout(hold.Without(ctx), AttemptTimeout)
	defer cancel()
	if deleted && !force {
		if sealErr := j.sealDeleted(ctx, b.ID); sealErr != nil {
			j.log.Warn("cannot abort the uploads of a deleted bucket yet",
				slog.String(logkey.Bucket, b.Name), slog.Any(logkey.Error, sealErr))
			return false, err
		}
	}
	j.end(ctx, r)
	return false, err
}

var errLockedMeanwhile = fault.New(fault.Denied, "the bucket has just got object lock, so nothing was deleted")

func hasLock(b *cluster.Bucket) bool { return cluster.GetAttribute(b.Attrs, cluster.AttrLock) != nil }

// stillUnlocked checks that a bucket has no object lock, and returns its record with a new epoch. A
// request to enable object lock that asked [Journal.IsDoomed] before the deletion began then fails
// with a stale epoch, and must ask again (invariant 5 in doc.go). After an error it returns b.
func (j *Journal) stillUnlocked(ctx context.Context, b cluster.Bucket) (cluster.Bucket, error) {
	assigned, err := j.topology.NameServerOfBucket(b.Name)
	if err != nil {
		return b, err
	}
	for range maxTries {
		now, err := readBucket(ctx, assigned, b.Name, b.ID)
		if err != nil {
			return b, err
		}
		if hasLock(&now) {
			return b, errLockedMeanwhile
		}
		now, err = assigned.UpdateBucket(ctx, now) // changes nothing but the epoch
		if err == nil {
			return now, nil
		}
		if fault.KindOf(err) != fault.Stale {
			return b, err
		}
	}
	return b, errConflict(b.Name)
}

// IsDoomed reports whether a forced deletion of a bucket has begun. Such a bucket must not get
// object lock. Call it after reading the bucket record that is to be changed.
func (j *Journal) IsDoomed(ctx context.Context, id cluster.BucketID) (bool, error) {
	// With an empty field Attempt, recordName returns the common prefix of the names of all intents
	// for this bucket.
	attempts, _, err := j.list(ctx, (&record{Bucket: id}).recordName(), "")
	return slices.ContainsFunc(attempts, func(r listedRecord) bool { return r.Forced }), err
}

// checkEmpty returns fault.NotEmpty if it finds a version in the bucket. It only reads, so this
// common refusal disturbs no other request. If the bucket looks empty, HoldBucket makes the final
// check.
func (j *Journal) checkEmpty(ctx context.Context, b *cluster.Bucket) error {
	shares, err := j.topology.Shares(b.ID)
	if err != nil {
		return err
	}
	for _, s := range shares {
		page, err := s.ListVersions(ctx, cluster.ListVersionsRequest{Bucket: b.ID, Limit: 1, Slots: s.Slots})
		switch kind := fault.KindOf(err); {
		case kind == fault.NoBucket || kind == fault.Elsewhere: // another deletion runs, or slots move
		case err != nil:
			return err
		case len(page.Entries) > 0:
			return fault.New(fault.NotEmpty, "bucket %s is not empty", b.Name)
		}
	}
	return nil
}

// sealDeleted seals a closed bucket on every name server, which makes its deletion final there and
// aborts its uploads. The bucket's record must be removed already (invariant 4 in doc.go).
func (j *Journal) sealDeleted(ctx context.Context, id cluster.BucketID) error {
	var errs []error
	err := j.topology.EachNameServer(func(ns cluster.NameServer) error {
		// A closed bucket can be sealed with any epoch. A name server that refuses has not closed
		// the bucket, and needs no seal.
		const anyEpoch, force = 0, false
		err := ns.SealBucket(ctx, id, anyEpoch, force)
		if kind := fault.KindOf(err); kind != fault.Stale && kind != fault.NotEmpty {
			errs = append(errs, err)
		}
		return nil
	})
	return errors.Join(append(errs, err)...)
}

// remove closes the bucket on every name server, or seals it if force is set, and then removes its
// record. It starts over if the record has changed meanwhile.
func (j *Journal) remove(ctx context.Context, b cluster.Bucket, force bool) error {
	assigned, err := j.topology.NameServerOfBucket(b.Name)
	if err != nil {
		return err
	}
	for range maxTries {
		err = j.topology.EachNameServer(func(ns cluster.NameServer) error {
			if force {
				return ns.SealBucket(ctx, b.ID, b.Epoch, force)
			}
			// HoldBucket closes the bucket, and fails if the bucket is not empty.
			return ns.HoldBucket(ctx, b.ID, b.Epoch)
		})
		if err == nil {
			err = assigned.DeleteBucket(ctx, b.Name, b.ID, b.Epoch)
		}
		if fault.KindOf(err) != fault.Stale {
			return err
		}
		b, err = readBucket(ctx, assigned, b.Name, b.ID)
		if err != nil {
			return err
		}
	}
	return errConflict(b.Name)
}

// reopen undoes an unfinished deletion. If the bucket's record is removed already, there is nothing
// to undo, and reopen reports that the bucket is deleted.
func (j *Journal) reopen(ctx context.Context, name string, id cluster.BucketID) (deleted bool, err error) {
	assigned, err := j.topology.NameServerOfBucket(name)
	if err != nil {
		return false, err
	}
	for range maxTries {
		b, err := readBucket(ctx, assigned, name, id)
		if fault.KindOf(err) == fault.NoBucket {
			return true, nil
		}
		if err != nil {
			return false, err
		}
		// First give the record a new epoch. Any deletion that has closed the bucket with the old
		// epoch then fails to remove the record (invariant 3 in doc.go).
		switch _, err := assigned.UpdateBucket(ctx, b); fault.KindOf(err) {
		case fault.Stale, fault.NoBucket:
			continue
		default:
			if err != nil {
				return false, err
			}
		}

		// Then open the bucket on every name server.
		var errs []error
		err = j.topology.EachNameServer(func(ns cluster.NameServer) error {
			errs = append(errs, ns.UnsealBucket(ctx, id, b.Epoch)) // go on even if one server is unavailable
			return nil
		})
		return false, errors.Join(append(errs, err)...)
	}
	return false, errConflict(name)
}

// errConflict returns the error after too many conflicting changes. Clients get OperationAborted.
func errConflict(name string) error {
	return fault.New(fault.Exists, "bucket %s is being changed by other requests", name)
}

// readBucket reads the record of a bucket. It returns fault.NoBucket when another bucket has its
// name now.
func readBucket(ctx context.Context, assigned cluster.NameServer, name string, id cluster.BucketID) (
	cluster.Bucket, error,
) {
	b, err := assigned.GetBucket(ctx, name)
	if err == nil && b.ID != id {
		err = fault.New(fault.NoBucket, "bucket %s was deleted and created again", name)
	}
	return b, err
}

// finish takes over the intent r from another gateway. It completes a forced deletion, and undoes
// any other one unless the bucket's record is already removed.
func (j *Journal) finish(ctx context.Context, r storedRecord) error {
	ctx, cancel := context.WithTimeout(ctx, AttemptTimeout)
	defer cancel()
	r, err := j.takeOver(ctx, r)
	if err != nil {
		return err
	}
	if r.Forced {
		err = j.removeAgain(ctx, r)
	} else {
		var deleted bool
		deleted, err = j.reopen(ctx, r.Name, r.Bucket)
		if deleted {
			err = j.sealDeleted(ctx, r.Bucket)
		}
	}
	if err != nil {
		return fmt.Errorf("intent: deletion of bucket %s: %w", r.Name, err)
	}
	j.end(ctx, r)
	return nil
}

// removeAgain continues a forced deletion. It is no error when the bucket is deleted already.
func (j *Journal) removeAgain(ctx context.Context, r storedRecord) error {
	assigned, err := j.topology.NameServerOfBucket(r.Name)
	if err != nil {
		return err
	}
	b, err := readBucket(ctx, assigned, r.Name, r.Bucket)
	if err == nil {
		const force = true
		err = j.remove(ctx, b, force)
	}
	if fault.KindOf(err) == fault.NoBucket {
		return nil
	}
	return err
}
