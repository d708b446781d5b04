package nameserver

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"ostor/discovery"
	"ostor/fsbackend/store"
	"ostor/internal/base/pause"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/nameserver/internal/table"
)

// Lifecycle rules delete objects, versions, delete markers and unfinished uploads, and move objects
// to other storage classes. Each name server applies them to the names that it has, in one pass a
// day, which begins at midnight UTC.
//
// A pass reads each name once, bucket after bucket, in small steps. A step reads a snapshot, and
// finds the names to which a rule applies (lifecycle_walk.go). Then each of them is decided again,
// in the transaction that changes it (lifecycle_apply.go). So a rule never removes an object that
// has just been replaced, tagged or locked. After a crash, a pass continues from the progress that
// it saved some seconds earlier. Names that arrive from another name server during a pass may have
// to wait for the next pass.

// Lifecycle connects a name server to the rules and the storage classes of its volume.
type Lifecycle struct {
	Topology cluster.Topology
	// ClassOf returns the storage class of an object server.
	ClassOf func(cluster.ServiceID) uint8
	// Day returns how long a day of the rules lasts.
	Day func() time.Duration
	// UploadExpiry returns for how long an upload to which no rule applies may go without a new
	// part. If it is nil or returns 0, such uploads are never aborted.
	UploadExpiry func() time.Duration
	// Now returns the current time. It is called once, at the beginning of each pass.
	Now func(context.Context) (time.Time, error)
}

// LifecycleOf returns the Lifecycle of the name servers of a volume.
func LifecycleOf(t *discovery.Topology) *Lifecycle {
	return &Lifecycle{
		Topology: t,
		ClassOf: func(id cluster.ServiceID) uint8 {
			v := t.Volume()
			class, _, _ := v.ClassOf(id)
			return class
		},
		Day:          func() time.Duration { return t.Settings().LifecycleDay() },
		UploadExpiry: func() time.Duration { return t.Settings().UploadExpiry() },
		Now:          func(ctx context.Context) (time.Time, error) { return t.AgreedTime(ctx, time.Now) },
	}
}

const (
	lifecyclePoll  = 5 * time.Second  // how often the job checks whether a pass is due
	lifecycleRetry = time.Minute      // the pause after an error
	lifecycleSave  = 10 * time.Second // how often a pass saves its progress
	lifecycleRest  = 1                // after each step, a pass rests this many times as long as the step took

	// Each name server begins its pass at a random time in the first 1/lifecycleSpread of the day.
	// Otherwise they would all ask for the records of the buckets at the same time.
	lifecycleSpread = 48
)

// lifecycleState is the value of table.TagLifecycle. It has the progress of the last pass.
type lifecycleState struct {
	day  int64  // the day on which the pass began, counted from 1970
	next []byte // store key with which the pass continues; empty once the pass has ended
}

func (st *lifecycleState) encode() []byte {
	return append(binary.LittleEndian.AppendUint64([]byte{table.FormatLifecycle}, uint64(st.day)), st.next...)
}

// decodeLifecycleState is the inverse of encode. The bytes are the format, the day (8 bytes), and
// the store key to continue with.
func decodeLifecycleState(b []byte) (st lifecycleState, err error) {
	if len(b) < 9 || b[0] != table.FormatLifecycle {
		return st, fault.Undecodable("the state of the lifecycle pass", b, table.FormatLifecycle)
	}
	return lifecycleState{int64(binary.LittleEndian.Uint64(b[1:])), bytes.Clone(b[9:])}, nil
}

// lifecycleJob applies the lifecycle rules in one pass each day.
func (s *Server) lifecycleJob() worker.Job {
	// This server's day begins late by a random fraction, so that the servers' passes are spread.
	spread := rand.Float64() / lifecycleSpread
	st, err := s.loadLifecycle()
	if err != nil {
		s.log.Warn("the pass for lifecycle rules begins again", logkey.Error, err)
	}
	// passIfDue returns the pause until its next call. While no pass is due, and after an error,
	// the pause is at most a tenth of a day, because a setting can make days very short.
	passIfDue := func(ctx context.Context) (time.Duration, error) {
		day := s.opts.Lifecycle.Day()
		now := s.opts.Clock().Add(-time.Duration(spread * float64(day)))
		today := now.UnixNano() / int64(day)
		if len(st.next) == 0 { // the last pass has ended
			if today == st.day {
				return min(lifecyclePoll, day/10), nil
			}
			st = lifecycleState{day: today, next: []byte{table.TagHead}}
		}
		if err := s.lifecyclePass(ctx, &st); err != nil {
			return min(lifecycleRetry, day/10), err
		}
		return lifecyclePoll, nil
	}
	// Wait before the first run, because the name servers that have the records of the buckets may
	// be starting too.
	return worker.Job{Name: "lifecycle", First: min(lifecyclePoll, s.opts.Lifecycle.Day()/10), Run: passIfDue,
		Log: s.log, Warning: "cannot apply lifecycle rules, will retry",
		Report: func() worker.Report {
			n := &s.counters
			return worker.Count(int64(n.lifecycle.Load()+n.transitioned.Load()+n.aborted.Load()), "changes")
		}}
}

// lifecyclePass makes a pass over all buckets, or continues the pass that st describes. It keeps st
// up to date. A damaged bucket is logged and skipped, so that the other buckets are still cleaned.
func (s *Server) lifecyclePass(ctx context.Context, st *lifecycleState) error {
	buckets, err := s.bucketsWithRules(ctx)
	if err != nil {
		return err
	}
	// Read the time at which the pass begins, both from Lifecycle.Now and from this host's
	// monotonic clock. The ages of objects are measured with these readings.
	clock := lifecycleClock{}
	if len(buckets) > 0 {
		clock.start, err = s.opts.Lifecycle.Now(ctx)
		if err != nil {
			return err
		}
		clock.begun = time.Now()
	}
	for _, b := range buckets {
		// st.next says in which bucket the pass has stopped. A later bucket starts at its
		// beginning.
		switch id, _, ok := table.SplitBucketKey(st.next); {
		case ok && b.ID < id:
			continue // this bucket was finished before the pass was interrupted
		case !ok || b.ID > id:
			st.next = table.AppendBucketPrefix(nil, table.TagHead, b.ID)
		}
		err := s.lifecycleBucket(ctx, b, clock, st)
		if errors.Is(err, fault.Corrupt) || fault.IsNewer(err) {
			s.log.Error("cannot apply the lifecycle rules of a bucket", logkey.Bucket, b.Name, logkey.Error, err)
		} else if err != nil {
			return err
		}
	}
	st.next = nil
	return s.saveLifecycle(ctx, st)
}

// lifecycleClock gives the current time during a pass. It counts on from the pass's start with the
// monotonic clock, so it does not jump if somebody sets the host's clock.
type lifecycleClock struct {
	start time.Time // when the pass began, according to Lifecycle.Now
	begun time.Time // when the pass began, by this host's monotonic clock
}

func (c lifecycleClock) now() time.Time { return c.start.Add(time.Since(c.begun)) }

func (s *Server) loadLifecycle() (st lifecycleState, err error) {
	err = s.view(func(snap *store.Snapshot) error {
		b, ok, err := snap.Get(table.LifecycleKey)
		if ok && err == nil {
			st, err = decodeLifecycleState(b)
		}
		return err
	})
	return st, err
}

func (s *Server) saveLifecycle(ctx context.Context, st *lifecycleState) error {
	return s.store.Update(ctx, func(tx *store.Tx) error {
		// Frees lets the batch be accepted on a full disk.
		tx.Frees()
		tx.Put(table.LifecycleKey, st.encode())
		return nil
	})
}

// bucketsWithRules returns the buckets that have lifecycle rules, and have names on this server.
// They are sorted by id, and only their Name and ID are set.
func (s *Server) bucketsWithRules(ctx context.Context) (found []cluster.Bucket, err error) {
	walk, err := cluster.WalkBuckets(s.opts.Lifecycle.Topology, cluster.ListBucketsRequest{}, cluster.AllBuckets)
	if err != nil {
		return nil, err
	}
	for b, err := range walk.All(ctx) {
		if err != nil {
			return nil, err
		}
		if cluster.GetAttribute(b.Attrs, cluster.AttrLifecycle) == nil {
			continue
		}
		here, err := s.hasNames(b.ID)
		if err != nil {
			return nil, err
		}
		if here {
			found = append(found, cluster.Bucket{Name: b.Name, ID: b.ID})
		}
	}
	slices.SortFunc(found, func(a, b cluster.Bucket) int { return cmp.Compare(a.ID, b.ID) })
	return found, nil
}

// hasNames reports whether this server has names or uploads of a bucket.
func (s *Server) hasNames(id cluster.BucketID) (bool, error) {
	here := false
	err := s.view(func(snap *store.Snapshot) error {
		for _, tag := range lifecycleTables {
			empty, err := isEmpty(snap, table.AppendBucketPrefix(nil, tag, id))
			if err != nil {
				return err
			}
			here = here || !empty
		}
		return nil
	})
	return here, err
}

// lifecycleBucket applies the rules of one bucket. Before each step it reads them again, so that a
// change of the rules or of the versioning has an effect within seconds.
func (s *Server) lifecycleBucket(ctx context.Context, b cluster.Bucket, clock lifecycleClock,
	st *lifecycleState) error {
	w := lifecycleWalk{s: s, clock: clock, next: st.next}
	saved := time.Now()
	for {
		begun := time.Now()
		if err := w.readRules(ctx, b); err != nil || w.rules == nil {
			return err // without rules, the bucket is done
		}

		// Find the next names that are due, and change them.
		err := w.step()
		if err == nil {
			err = w.apply(ctx)
		}
		if fault.KindOf(err) == fault.NoBucket {
			return nil // the bucket has been deleted
		}
		if err != nil {
			return err
		}
		if w.next == nil {
			return nil // all names of the bucket were read
		}

		// Save the progress from time to time, and rest in proportion to the work done.
		st.next = w.next
		if time.Since(saved) >= lifecycleSave {
			if err := s.saveLifecycle(ctx, st); err != nil {
				return err
			}
			saved = time.Now()
		}
		if err := pause.For(ctx, lifecycleRest*time.Since(begun)); err != nil {
			return err
		}
	}
}
