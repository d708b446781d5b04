package inventory

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/internal/base/hold"
	"ostor/internal/cluster"
	"ostor/internal/cluster/clustertest"
	"ostor/internal/fault"
)

// world is a fake store with three buckets that each have an inventory. It records which
// inventories were written.
type world struct {
	clustertest.OneRecord

	now     time.Time
	written []string
	onPut   func() error  // may be nil
	away    time.Duration // for how long the name server of the target does not answer
}

const hour = time.Hour

// Objects lists a single object for every bucket.
func (w *world) Objects(_ context.Context, _ cluster.BucketID, _ string, after *cluster.Entry, _ bool) (
	[]*cluster.Entry, error) {
	if after != nil {
		return nil, nil
	}
	return []*cluster.Entry{{Key: "k"}}, nil
}

func (w *world) Expires(context.Context, *cluster.Bucket, *cluster.Entry) (time.Time, error) {
	return time.Time{}, nil
}

// Put stores nothing, but records each inventory that is complete. It simulates an outage that
// lasts for w.away, and fails if the caller is not prepared to wait that long.
func (w *world) Put(ctx context.Context, source *cluster.Bucket, _ *Configuration, key, _ string, _ []byte) error {
	r := hold.Of(ctx)
	waitsLongEnough := r != nil && r.Limit() >= w.away
	if w.away > 0 && !waitsLongEnough {
		return fault.Unavailable
	}
	if w.onPut != nil {
		if err := w.onPut(); err != nil {
			return err
		}
	}
	if strings.HasSuffix(key, "manifest.checksum") {
		w.written = append(w.written, source.Name)
	}
	return nil
}

// runner returns the Runner of a gateway that sees the buckets a, b and c, each with one inventory
// of the given frequency.
func (w *world) runner(name string, frequency string) *Runner {
	on := true
	return New(Options{
		Topology: w, Name: name, Lister: w, Writer: w, Logger: slog.New(slog.DiscardHandler),
		Day: func() time.Duration { return 24 * hour }, Clock: func() time.Time { return w.now },
		Buckets: func(after string) (func(context.Context) (*cluster.Bucket, error), error) {
			left := []string{"a", "b", "c"}
			left = slices.DeleteFunc(left, func(name string) bool { return name <= after })
			return func(context.Context) (*cluster.Bucket, error) {
				if len(left) == 0 {
					return nil, nil
				}
				b := &cluster.Bucket{Name: left[0],
					Attrs: []cluster.Attribute{{ID: cluster.AttrInventory, Value: []byte{}}}}
				left = left[1:]
				return b, nil
			}, nil
		},
		Configurations: func(*cluster.Bucket) ([]*Configuration, error) {
			return []*Configuration{{ID: "x", Enabled: &on, Frequency: frequency,
				Destination: destination{Bucket: "arn:aws:s3:::to"}}}, nil
		},
	})
}

// TestTakeover lets a gateway die while it writes the second inventory. The other gateways must
// wait ten minutes, and then one must continue with that inventory.
func TestTakeover(t *testing.T) {
	t.Parallel()
	w := &world{now: time.Date(2026, 12, 21, 0, 1, 0, 0, time.UTC)} // a Monday
	dying, cancel := context.WithCancel(t.Context())
	w.onPut = func() error {
		if len(w.written) == 1 {
			cancel()
		}
		return dying.Err()
	}
	first := w.runner("first", "Daily")
	second := w.runner("second", "Daily")
	if err := first.pass(dying); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	w.onPut = nil

	// pass makes a pass, and checks which buckets get their inventories in it.
	pass := func(r *Runner, want ...string) {
		t.Helper()
		w.written = nil
		if err := r.pass(t.Context()); err != nil || !slices.Equal(w.written, want) {
			t.Errorf("at %s: inventories of %v, %v, want %v", w.now, w.written, err, want)
		}
	}
	pass(second)
	w.now = w.now.Add(9 * time.Minute)
	pass(second)
	w.now = w.now.Add(time.Minute)
	pass(second, "b", "c")
	pass(second)
	pass(first)

	// On the next day, one gateway writes all inventories.
	w.now = w.now.Add(24 * hour)
	pass(first, "a", "b", "c")
	pass(second)

	// A weekly inventory is written on only one of the next seven days.
	weeks := w.runner("third", weekly)
	for day := range 7 {
		w.now = w.now.Add(24 * hour)
		if day == 4 { // Sunday
			pass(weeks, "a", "b", "c")
		} else {
			pass(weeks)
		}
	}
}

// TestTargetMoves checks that no inventory is skipped while the target's name server is taken over.
func TestTargetMoves(t *testing.T) {
	t.Parallel()
	w := &world{now: time.Date(2026, 12, 21, 0, 1, 0, 0, time.UTC), away: 2 * time.Minute}
	// The outage of two minutes must not cost any of the three buckets its inventory.
	if err := w.runner("only", "Daily").pass(t.Context()); err != nil || len(w.written) != 3 {
		t.Errorf("inventories of %v, %v, want three", w.written, err)
	}
}

// TestSlowGateway lets another gateway take over while the first one still writes. The first
// gateway must stop.
func TestSlowGateway(t *testing.T) {
	t.Parallel()
	w := &world{now: time.Date(2026, 12, 21, 0, 1, 0, 0, time.UTC)}
	w.onPut = func() error {
		w.Record.Epoch++ // as if another gateway had written the record
		w.onPut = nil
		return nil
	}
	if err := w.runner("slow", "Daily").pass(t.Context()); err != nil || !slices.Equal(w.written, []string{"a"}) {
		t.Errorf("inventories of %v, %v, want only the inventory of a", w.written, err)
	}
}

// TestDamagedConfigurations checks that a bucket whose configurations cannot be decoded shows in
// the status of the job, and that the other buckets get their inventories.
func TestDamagedConfigurations(t *testing.T) {
	t.Parallel()
	w := &world{now: time.Date(2026, 12, 21, 0, 1, 0, 0, time.UTC)}
	r := w.runner("only", "Daily")
	intact := r.o.Configurations
	r.o.Configurations = func(b *cluster.Bucket) ([]*Configuration, error) {
		if b.Name == "b" {
			return nil, fault.Corrupt
		}
		return intact(b)
	}
	if err := r.pass(t.Context()); err != nil || !slices.Equal(w.written, []string{"a", "c"}) {
		t.Errorf("inventories of %v, %v, want those of a and c", w.written, err)
	}
	if trouble := r.report().Trouble; !errors.Is(trouble, fault.Corrupt) {
		t.Errorf("the job reports %v, want the damage of bucket b", trouble)
	}
}

// TestFiles checks that an inventory is split into several files once a file reaches its size
// limit.
func TestFiles(t *testing.T) {
	t.Parallel()
	w := &world{}
	r := newReport(&cluster.Bucket{Name: "a"}, &Configuration{ID: "x", Destination: destination{
		Bucket: "arn:aws:s3:::to", Prefix: "p/"}}, w, w)
	// The limit applies to the compressed bytes, so it takes many rows to reach it.
	r.limit = 1000
	for i := range 5000 {
		if err := r.add(t.Context(), []*cluster.Entry{{Key: fmt.Sprint(i * i * i)}}); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.end(t.Context(), w.now); err != nil {
		t.Fatal(err)
	}
	if len(r.files) < 2 || !strings.HasPrefix(r.files[0].Key, "p/a/x/data/") {
		t.Errorf("the files are %+v", r.files)
	}
}
