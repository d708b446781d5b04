package inventory

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"ostor/gateway/internal/leader"
	"ostor/internal/base/hold"
	"ostor/internal/base/pause"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/cluster/overflow"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

const (
	directory  = "/inventory/"
	recordName = directory + "day"
)

// state is the record of the inventories of a day.
type state struct {
	Day    int64  `json:"day"`    // the day of the inventories, in days since 1970
	Runner string `json:"runner"` // the gateway that writes the inventories
	After  string `json:"after"`  // the buckets up to this name have got their inventories
	Done   bool   `json:"done"`
}

// Options of New.
type Options struct {
	Topology cluster.Topology
	Name     string // the name of this gateway; only for display
	// Buckets returns an iterator over the buckets whose names sort after the given name. The
	// iterator returns nil at the end. If Buckets is nil, the buckets of Topology are used.
	Buckets func(after string) (next func(context.Context) (*cluster.Bucket, error), err error)
	// Configurations returns the configurations of a bucket.
	Configurations func(*cluster.Bucket) ([]*Configuration, error)
	Lister
	Writer
	Day    func() time.Duration // how long a day lasts
	Clock  func() time.Time
	Logger *slog.Logger
}

// Runner makes the inventories. [Runner.Start] starts its job, and Close waits for it.
type Runner struct {
	o        Options
	election *leader.Election[state]
	jobs     worker.Group
	listed   atomic.Int64         // how many objects were listed
	missed   atomic.Pointer[miss] // the last inventory that failed; nil = none
}

// miss is an inventory that could not be written. The next attempt is on another day.
type miss struct {
	day int64
	err error
}

// New returns a Runner.
func New(o Options) *Runner {
	return &Runner{o: o, election: &leader.Election[state]{Topology: o.Topology, Record: recordName, Clock: o.Clock}}
}

// Start begins to look for inventories that are due.
func (r *Runner) Start() {
	r.jobs.Start(context.Background(), worker.Job{Name: "inventory", First: r.interval(), Report: r.report,
		Log: r.o.Logger, Warning: "cannot make the inventories of buckets yet",
		Run: func(ctx context.Context) (time.Duration, error) {
			err := r.pass(ctx)
			return r.interval(), err
		}})
}

// Close stops the Runner and waits for it. Another gateway continues its work.
func (r *Runner) Close() { r.jobs.Stop() }

// Jobs describes the background job.
func (r *Runner) Jobs() []worker.Status { return r.jobs.Status() }

// report returns the status of the job. The status shows a failed inventory only on the day for
// which it was due.
func (r *Runner) report() worker.Report {
	report := worker.Count(r.listed.Load(), "objects")
	if m := r.missed.Load(); m != nil && m.day == r.today() {
		report.Trouble = m.err
	}
	return report
}

// today returns the number of this day since 1970.
func (r *Runner) today() int64 { return r.o.Clock().UnixNano() / int64(r.o.Day()) }

// interval is how often a gateway checks whether inventories are due: every 5 minutes, which is
// 1/288 of a day, unless a test has short days.
func (r *Runner) interval() time.Duration { return max(r.o.Day()/288, time.Second) }

// pass makes all inventories that are due, unless another gateway does. Its calls wait for services
// that move, because a failed call loses an inventory or makes the next pass write it again.
func (r *Runner) pass(ctx context.Context) error {
	ctx = hold.With(ctx, hold.LongWait(ctx))
	length := r.o.Day()
	// s records how far the inventories of a day have got. "unchanged" is the time for which this
	// gateway has seen no change in that record.
	s, unchanged, _, err := r.election.Read(ctx)
	if err != nil {
		return err
	}
	today := r.o.Clock().UnixNano() / int64(length)
	switch {
	case s.Day > today, s.Day == today && s.Done:
		return nil
	case s.Day == today && unchanged < 2*r.interval():
		return nil // another gateway works on the inventories, or has died too recently to tell
	case s.Day < today:
		s = state{Day: today}
	}

	// Claim the day's work, and go on behind the last bucket that is done.
	s.Runner = r.o.Name
	if err := r.election.Write(ctx, &s); err != nil {
		return leader.IgnoreLost(err)
	}
	next, err := r.buckets(s.After)
	if err != nil {
		return err
	}
	for {
		b, err := next(ctx)
		if err != nil {
			return err
		}
		if b == nil {
			s.Done = true
			return leader.IgnoreLost(r.election.Write(ctx, &s))
		}
		if err := r.bucket(ctx, b, &s, startOf(today, length)); err != nil {
			return leader.IgnoreLost(err)
		}
	}
}

// buckets returns an iterator over the buckets whose names sort after the given name.
func (r *Runner) buckets(after string) (next func(context.Context) (*cluster.Bucket, error), err error) {
	if r.o.Buckets != nil {
		return r.o.Buckets(after)
	}
	walk, err := cluster.WalkBuckets(r.o.Topology, cluster.ListBucketsRequest{After: after}, cluster.AllBuckets)
	if err != nil {
		return nil, err
	}
	return walk.Next, nil
}

// startOf returns when the day with this number since 1970 begins, if a day has the given length.
func startOf(day int64, length time.Duration) time.Time { return time.Unix(0, day*int64(length)).UTC() }

// errPass marks an error that ends a pass. The next pass continues with the same bucket.
var errPass = errors.New("inventory: a pass ended early")

// bucket makes the inventories of a bucket that are due, and records the progress in s. It returns
// an error only if the pass must end. It logs other errors, which concern the destination bucket,
// and skips that inventory for the day.
func (r *Runner) bucket(ctx context.Context, b *cluster.Bucket, s *state, day time.Time) error {
	if cluster.GetAttribute(b.Attrs, cluster.AttrInventory) == nil {
		return nil
	}

	// Large configurations are stored outside of the bucket's record, so fetch them.
	whole, err := overflow.Whole(ctx, r.o.Topology, b, cluster.AttrInventory)
	switch kind := fault.KindOf(err); {
	case kind == fault.NoBucket:
		return nil
	case kind == fault.Corrupt:
		r.reportDamaged(b, s.Day, err)
		return nil
	case err != nil:
		return fmt.Errorf("%w: %w", errPass, err)
	}
	all, err := r.o.Configurations(&whole)
	if err != nil {
		r.reportDamaged(b, s.Day, err)
		return nil
	}
	for _, c := range all {
		if c.due(day) {
			err = r.inventory(ctx, b, c, s)
		}
		if errors.Is(err, errPass) || ctx.Err() != nil {
			return err
		}
		if err != nil {
			r.o.Logger.Warn("cannot write the inventory "+c.ID, slog.String(logkey.Bucket, b.Name),
				slog.Any(logkey.Error, err))
			r.missed.Store(&miss{s.Day, fmt.Errorf("inventory %s of bucket %s: %w", c.ID, b.Name, err)})
			err = nil
		}
	}
	s.After = b.Name
	return r.election.Write(ctx, s)
}

// reportDamaged logs that the configurations of a bucket cannot be read, and shows it in the status
// of the job. The pass goes on, because the other buckets must still get their inventories.
func (r *Runner) reportDamaged(b *cluster.Bucket, day int64, err error) {
	r.o.Logger.Warn("cannot read the inventories of a bucket", slog.String(logkey.Bucket, b.Name),
		slog.Any(logkey.Error, err))
	r.missed.Store(&miss{day, fmt.Errorf("inventories of bucket %s: %w", b.Name, err)})
}

// inventory writes one inventory. After each page it pauses for as long as the page took, so that
// clients hardly notice.
func (r *Runner) inventory(ctx context.Context, b *cluster.Bucket, c *Configuration, s *state) error {
	out := newReport(b, c, r.o.Lister, r.o.Writer)
	prefix := ""
	if c.Prefix != nil {
		prefix = *c.Prefix
	}
	var last *cluster.Entry
	for {
		begin := time.Now()
		page, err := r.o.Objects(ctx, b.ID, prefix, last, c.Versions == allVersions)
		if err != nil {
			return fmt.Errorf("%w: %w", errPass, err)
		}
		if len(page) == 0 {
			return out.end(ctx, r.o.Clock())
		}
		if err := out.add(ctx, page); err != nil {
			return err
		}
		r.listed.Add(int64(len(page)))
		last = page[len(page)-1]

		// Rewrite the state from time to time, so that no other gateway takes over.
		if err := r.election.Keep(ctx, s, r.interval()/2); err != nil {
			return fmt.Errorf("%w: %w", errPass, err)
		}
		if err := pause.For(ctx, time.Since(begin)); err != nil {
			return err
		}
	}
}
