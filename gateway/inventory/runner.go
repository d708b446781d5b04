package inventory

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"ostor/gateway/turn"
	"ostor/internal/cluster"
	"ostor/internal/logkey"
	"ostor/internal/pause"
)

const (
	directory  = "/inventory/"
	recordName = directory + "day"
)

// state is the record of the inventories of a day.
type state struct {
	Day    int64  `json:"day"`    // since 1970
	Runner string `json:"runner"` // gateway that works on them
	After  string `json:"after"`  // buckets up to this one have got theirs
	Done   bool   `json:"done"`
}

// Options of New.
type Options struct {
	Topology cluster.Topology
	Name     string // of this gateway, for people
	// Buckets returns a function that returns the next bucket after one each time, and nil at the
	// end.
	Buckets func(after string) (next func(context.Context) (*cluster.Bucket, error), err error)
	// Configurations returns those of a bucket.
	Configurations func(*cluster.Bucket) ([]*Configuration, error)
	Lister
	Writer
	Day    func() time.Duration // how long a day lasts
	Clock  func() time.Time
	Logger *slog.Logger
}

// Runner makes the inventories. [Runner.Start] runs one goroutine, and Close waits for it.
type Runner struct {
	o       Options
	ctx     context.Context
	cancel  context.CancelFunc
	stopped chan struct{}
	turn    *turn.Turn[state]
}

// New returns a Runner.
func New(o Options) *Runner {
	r := &Runner{o: o, stopped: make(chan struct{}),
		turn: &turn.Turn[state]{Topology: o.Topology, Record: recordName, Clock: o.Clock}}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	return r
}

// Start begins to look for inventories that are due.
func (r *Runner) Start() { go r.run() }

// Close stops the Runner and waits for it. Another gateway continues its work.
func (r *Runner) Close() {
	r.cancel()
	<-r.stopped
}

// interval is the time between two looks at the record: 5 minutes, unless a test has short days.
func (r *Runner) interval() time.Duration { return max(r.o.Day()/288, time.Second) }

func (r *Runner) run() {
	defer close(r.stopped)
	for pause.For(r.ctx, r.interval()) == nil {
		if err := r.pass(r.ctx); err != nil && r.ctx.Err() == nil {
			r.o.Logger.Warn("cannot make the inventories of buckets yet", slog.Any(logkey.Error, err))
		}
	}
}

// pass makes all inventories that are due, unless another gateway does.
func (r *Runner) pass(ctx context.Context) error {
	length := r.o.Day()
	s, unchanged, _, err := r.turn.Read(ctx)
	if err != nil {
		return err
	}
	today := r.o.Clock().UnixNano() / int64(length)
	switch {
	case s.Day > today || s.Day == today && s.Done:
		return nil
	case s.Day == today && unchanged < 2*r.interval():
		return nil // another gateway works, or has just died
	case s.Day < today:
		s = state{Day: today}
	}
	s.Runner = r.o.Name
	if err := r.turn.Write(ctx, &s); err != nil {
		return turn.Taken(err)
	}
	next, err := r.o.Buckets(s.After)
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
			return turn.Taken(r.turn.Write(ctx, &s))
		}
		if err := r.bucket(ctx, b, &s, startOf(today, length)); err != nil {
			return turn.Taken(err)
		}
	}
}

// startOf returns when a day begins.
func startOf(day int64, length time.Duration) time.Time { return time.Unix(0, day*int64(length)).UTC() }

// errPass is the error of a pass that must end. Another pass continues with the same bucket.
var errPass = errors.New("inventory: a pass ended early")

// bucket makes the inventories of a bucket that are due. It only returns an error when the pass
// must end. Other errors are about the target, and there is no inventory on this day.
func (r *Runner) bucket(ctx context.Context, b *cluster.Bucket, s *state, day time.Time) error {
	if cluster.GetAttribute(b.Attrs, cluster.AttrInventory) == nil {
		return nil
	}
	all, err := r.o.Configurations(b)
	for _, c := range all {
		if err == nil && c.due(day) {
			err = r.inventory(ctx, b, c, s)
		}
		if errors.Is(err, errPass) || ctx.Err() != nil {
			return err
		}
		if err != nil {
			r.o.Logger.Warn("cannot write the inventory "+c.ID, slog.String(logkey.Bucket, b.Name),
				slog.Any(logkey.Error, err))
			err = nil
		}
	}
	s.After = b.Name
	return r.turn.Write(ctx, s)
}

// inventory writes one inventory. It works half of the time, so that clients hardly notice.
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
		last = page[len(page)-1]
		if err := r.turn.Keep(ctx, s, r.interval()/2); err != nil {
			return fmt.Errorf("%w: %w", errPass, err)
		}
		if err := pause.For(ctx, time.Since(begin)); err != nil {
			return err
		}
	}
}
