package migrate

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"ostor/gateway/s3"
	"ostor/internal/miniodrive"
)

// Amount is a number of versions and their bytes.
type Amount struct{ Versions, Bytes int64 }

// Survey is the result of [Migration.Survey]: what a MinIO drive holds, and how much space it
// takes.
type Survey struct {
	Report
	Skipped Amount // what the next copy need not look at, because an earlier one has finished it
	Stored  int64  // the bytes as the drive has them, which may be compressed
	// Kept is the part of the Stored bytes that is copied, but that stays on the drive even with
	// Import.Move.
	Kept    int64
	Largest int64  // the bytes of the largest key, with all its versions
	Linked  string // a key to which a symbolic link leads; "" = none
}

// Survey counts the objects of a drive. It reports those that cannot be copied, and all that the
// copy would leave behind. With verify it reads all their bytes. It changes nothing.
func (m *Migration) Survey(ctx context.Context, verify bool) (s Survey, err error) {
	buckets, err := m.names(ctx)
	if err != nil {
		return s, err
	}

	// The state file of an earlier run says which keys are copied already.
	done := &state{}
	if m.To != nil && m.State != "" {
		done, err = openState(m.State, m.between())
		if err != nil {
			return s, err
		}
	}
	// Report the settings and files that the copy would leave behind. Until the flag findLeftBehind
	// is cleared, the listings also report what each object would leave behind.
	if err := m.beginLeftBehind(ctx, buckets); err != nil {
		return s, err
	}
	defer func() { m.findLeftBehind = false }()
	// The counter "kept" has the bytes that would be copied, but would stay on the drive after a
	// move.
	var kept atomic.Int64
	for _, b := range buckets {
		checks, ctx := errgroup.WithContext(ctx)
		checks.SetLimit(m.Workers)
		err := m.each(ctx, b, "", func(k *listedKey) {
			m.count(k)
			s.Largest = max(s.Largest, k.bytes())
			if k.stored.Linked {
				s.Linked = b + "/" + k.name
			}
			for _, v := range k.stored.Versions {
				s.Stored += v.StoredSize()
			}

			// Large keys are checked in parallel, and small ones right here.
			check := func() error {
				bytes, err := m.checkStored(ctx, b, k, verify)
				kept.Add(bytes)
				return err
			}
			switch {
			// An earlier run has copied this key already.
			case done.isDone(b) || k.name <= done.after(b):
				s.Skipped = Amount{s.Skipped.Versions + int64(len(k.versions)), s.Skipped.Bytes + k.bytes()}
			case k.bytes() > largeKeyBytes:
				checks.Go(check)
			default:
				if err := check(); err != nil {
					checks.Go(func() error { return err }) // a failed task cancels the listing
				}
			}
		})
		if err := cmp.Or(checks.Wait(), err); err != nil {
			return s, err
		}
	}
	s.Report = m.report(len(buckets))
	s.Kept = kept.Load()
	return s, nil
}

// checkStored reports the versions of a key that cannot be copied. A version that passes the check
// can be copied, because the real copy reads it in the same way, and a gateway accepts its headers.
// checkStored returns the bytes that the key adds to Survey.Kept.
func (m *Migration) checkStored(ctx context.Context, bucket string, k *listedKey, verify bool) (kept int64, _ error) {
	if !m.checkName(bucket, k) {
		return 0, nil
	}
	whole := k.stored.IsWhole() // the copy of the key will lack nothing
	for i := range k.versions {
		v := &k.versions[i]
		check := (*miniodrive.Version).Check
		if verify {
			check = (*miniodrive.Version).Verify
		}
		if err := ctx.Err(); err != nil {
			return 0, err
		}
		if err := check(v.stored); miniodrive.IsUnreadable(err) {
			m.fail(bucket, k.name, v, err)
			whole = false
		} else if err != nil {
			return 0, err
		} else {
			kept += v.stored.StoredSize()
		}
		m.Bar.Add(v.Size)
	}

	// Import.Move removes a key whose copy is complete, so none of its bytes stay on the drive.
	if whole {
		return 0, nil
	}
	return kept, nil
}

// checkName returns false if a key on a drive has a name that S3 forbids, and reports the key as
// not copied.
func (m *Migration) checkName(bucket string, k *listedKey) bool {
	if k.stored == nil || s3.CheckKey(k.name) == nil {
		return true
	}
	m.fail(bucket, k.name, &k.versions[0], errors.New("a key must be UTF-8 of at most 1024 bytes"))
	return false
}

// beginLeftBehind reports the bucket settings and other files of a drive that the copy leaves
// behind. It also makes the following listings report what each object leaves behind.
func (m *Migration) beginLeftBehind(ctx context.Context, buckets []string) error {
	m.findLeftBehind = m.From.drive != nil
	if !m.findLeftBehind {
		return nil
	}
	for _, name := range buckets {
		b, err := m.From.driveSettings(name)
		if err != nil {
			return err
		}
		for _, lost := range b.Losses {
			m.find(Finding{Bucket: name, What: LeftBehind, Reason: lost})
		}
	}
	// If the user has selected buckets, do not report the other files of the drive.
	if len(m.Buckets) > 0 {
		return nil
	}
	return m.From.drive.Leftovers(ctx, func(l miniodrive.Leftover) {
		m.find(Finding{Bucket: l.What, What: LeftBehind, Reason: l.Reason})
	})
}

// dryRunDrive is DryRun for a drive.
func (m *Migration) dryRunDrive(ctx context.Context, buckets []string) (Report, error) {
	for _, b := range buckets {
		// The argument true says that this is a dry run.
		if err := m.examine(ctx, b, true); err != nil {
			return Report{}, err
		}
	}
	m.State = "" // survey all keys, also those that an earlier run has copied
	const verify = true
	s, err := m.Survey(ctx, verify)
	if s.Linked != "" && m.From.drive.Format != miniodrive.Folder {
		m.find(Finding{What: "--import-move",
			Reason: "it cannot be used, because a symbolic link leads to " + s.Linked})
		s.Findings++
	}
	return s.Report, err
}
