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
// or a [Finisher] opens it again, with all its uploads. A forced deletion is finished instead, and
// the error is fault.Unavailable. It returns fault.Denied for a forced deletion if the bucket has
// got object lock since b was read.
//
// A request that is held for longer than [AttemptTimeout] makes another attempt.
func (j *Journal) DeleteBucket(ctx context.Context, b cluster.Bucket, force bool) error {
	request := hold.Of(ctx)
	if request == nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, AttemptTimeout)
		defer cancel()
	}
	for first, doubt := time.Now(), false; ; {
		if !force {
			if err := j.checkEmpty(ctx, &b); err != nil {
				return err
			}
		}
		limited, cancel := context.WithTimeout(ctx, AttemptTimeout)
		unknown, err := j.attempt(ctx, limited, b, force)
		late := request != nil && limited.Err() != nil && ctx.Err() == nil
		cancel()
		switch kind := fault.KindOf(err); {
		case doubt && kind == fault.NoBucket: // an earlier attempt has succeeded, or its Finisher
			return nil
		case !late || kind != fault.Unavailable && !errors.Is(err, context.DeadlineExceeded),
			time.Since(first) > hold.StallFactor*request.Limit():
			return err
		}
		doubt = doubt || unknown
	}
}

// attempt tries to delete a bucket. Its steps forward end with limited, before a Finisher may take
// its record away (invariant 1). Those back are safe at any time. unknown says that the bucket may
// be deleted in spite of the error.
func (j *Journal) attempt(ctx, limited context.Context, b cluster.Bucket, force bool) (unknown bool, err error) {
	r, err := j.begin(limited, record{Operation: deleteBucket, Forced: force, Bucket: b.ID, Name: b.Name,
		Begun: time.Now().UTC().Truncate(time.Millisecond)})
	if err != nil {
		return false, err
	}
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
		if force { // not a refusal, whatever the cause is
			return true, fault.Wrap(fault.Unavailable, err, "the deletion of bucket %s is not finished", b.Name)
		}
		var uerr error
		deleted, uerr = j.reopen(ctx, b.Name, b.ID)
		switch {
		case uerr != nil:
			j.log.Warn("bucket stays closed until its interrupted deletion is undone",
				slog.String(logkey.Bucket, b.Name), slog.Any(logkey.Error, uerr))
			return true, err
		case deleted && (fault.KindOf(err) == fault.Unavailable || errors.Is(err, context.DeadlineExceeded)):
			err = nil // the removal succeeded, and only its answer was lost
		case deleted:
			err = fault.New(fault.NoBucket, "bucket %s was deleted by another request", b.Name)
		}
	}
	ctx, cancel := context.WithTimeout(hold.Without(ctx), AttemptTimeout) // a Finisher can do the rest
	defer cancel()
	if deleted && !force {
		if serr := j.sealDeleted(ctx, b.ID); serr != nil {
			j.log.Warn("cannot abort the uploads of a deleted bucket yet",
				slog.String(logkey.Bucket, b.Name), slog.Any(logkey.Error, serr))
			return false, err
		}
	}
	j.end(ctx, r)
	return false, err
}

var errLockedMeanwhile = fault.New(fault.Denied, "the bucket has just got object lock, so nothing was deleted")

func hasLock(b *cluster.Bucket) bool { return cluster.GetAttribute(b.Attrs, cluster.AttrLock) != nil }

// stillUnlocked gives a bucket without object lock a new epoch. So a request that has asked
// [Journal.IsDoomed] too early must ask again (invariant 5). After an error it returns b.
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
		now, err = assigned.UpdateBucket(ctx, now)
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
// object lock. Call it after reading the record that is to be changed.
func (j *Journal) IsDoomed(ctx context.Context, id cluster.BucketID) (bool, error) {
	attempts, _, err := j.list(ctx, (&record{Bucket: id}).recordName(), "")
	return slices.ContainsFunc(attempts, func(r listedRecord) bool { return r.Forced }), err
}

// checkEmpty returns fault.NotEmpty when it finds a version in the bucket. It only reads, so the
// usual refusal disturbs no other request. The holds decide about a bucket that looks empty.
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

// sealDeleted turns the holds of a bucket whose record is removed into seals (invariant 4).
func (j *Journal) sealDeleted(ctx context.Context, id cluster.BucketID) error {
	var errs []error
	err := j.topology.EachNameServer(func(ns cluster.NameServer) error {
		// A hold becomes a seal with any epoch. A name server that refuses has no hold.
		err := ns.SealBucket(ctx, id, 0, false)
		if kind := fault.KindOf(err); kind != fault.Stale && kind != fault.NotEmpty {
			errs = append(errs, err)
		}
		return nil
	})
	return errors.Join(append(errs, err)...)
}

// remove holds the bucket on every name server, or seals it by force, and then removes its record.
// It starts over when the record changed meanwhile.
func (j *Journal) remove(ctx context.Context, b cluster.Bucket, force bool) error {
	assigned, err := j.topology.NameServerOfBucket(b.Name)
	if err != nil {
		return err
	}
	for range maxTries {
		err = j.topology.EachNameServer(func(ns cluster.NameServer) error {
			if force {
				return ns.SealBucket(ctx, b.ID, b.Epoch, true)
			}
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

// reopen undoes an unfinished removal. It reports whether the bucket is deleted. Then there is
// nothing to undo.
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
		// A new epoch comes first. After it, every removal that relied on the present holds fails
		// (invariant 3).
		switch _, err := assigned.UpdateBucket(ctx, b); fault.KindOf(err) {
		case fault.Stale, fault.NoBucket:
			continue
		default:
			if err != nil {
				return false, err
			}
		}
		var errs []error
		err = j.topology.EachNameServer(func(ns cluster.NameServer) error {
			errs = append(errs, ns.UnsealBucket(ctx, id, b.Epoch)) // do not stop at the first that is unavailable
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

// finish finishes or undoes the operation of another gateway.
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
		err = j.remove(ctx, b, true)
	}
	if fault.KindOf(err) == fault.NoBucket {
		return nil
	}
	return err
}
