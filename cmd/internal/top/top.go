// Package top computes the load of a cluster from two samples of its metrics, and shows it as
// tables: by service, host, bucket, account and user.
//
// [Show] runs one goroutine that polls the cluster, so that keys work while a host answers slowly.
// Show waits for that goroutine before it returns. The package has no locks.
package top

import (
	"context"
	"io"
	"time"

	"ostor/daemon"
	"ostor/gateway/admin"
	"ostor/internal/base/pause"
	"ostor/internal/fault"
	"ostor/internal/observe/rates"
)

// Sampler takes a sample: it returns the present [Metrics] of all hosts.
type Sampler func(context.Context) ([]daemon.HostMetrics, error)

// NamesOf returns the names of accounts and users, as far as it can get them.
type NamesOf func(ctx context.Context, ids ...string) admin.Names

// Options are for Measure and Show.
type Options struct {
	Sample Sampler
	Names  NamesOf       // looks up the names for ids; if it is nil, only ids are shown
	Every  time.Duration // the time between two samples
	Sort   string        // the name of the column to sort by; see IsColumn
	Dir    string        // the ostor directory, for the title of the screen
}

// Measure takes two samples, and returns the load between them.
func Measure(ctx context.Context, o Options) (*Report, error) {
	before, err := o.Sample(ctx)
	if err != nil {
		return nil, err
	}
	if len(before) == 0 {
		return nil, fault.New(fault.Unavailable, "no service runs: see ostor status")
	}
	if err := pause.For(ctx, o.Every); err != nil {
		return nil, err
	}
	after, err := o.Sample(ctx)
	if err != nil {
		return nil, err
	}
	c := ratesBetween(before, after)
	c.addNames(ctx, o.Names)
	for _, t := range tables {
		rates.Sort(t.rows(c), o.Sort)
	}
	return c, nil
}

// Terminal is where Show draws.
type Terminal struct {
	Out  io.Writer
	Keys <-chan byte // closed at the end of the input
	Size func() (width, height int)
}

// Show draws the load after each sample, until the user presses q or ctx is cancelled.
func Show(ctx context.Context, o Options, t Terminal) error {
	v := &view{dir: o.Dir, every: o.Every, table: 's', sort: o.Sort, names: o.Names}
	return v.run(ctx, t.Out, o.Sample, t.Keys, t.Size)
}
