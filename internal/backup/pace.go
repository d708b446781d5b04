package backup

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"ostor/daemon"
	"ostor/internal/base/pause"
	"ostor/internal/text/parse"
)

// Rate limits a backup to so many bytes a second, or is one of the constants.
type Rate int64

const (
	// Auto works only for a share of the time while clients send requests.
	Auto Rate = 0
	// Unlimited never waits.
	Unlimited Rate = -1
)

// RateOf returns the setting backup-rate.
func RateOf(c daemon.Config) Rate {
	bytes, _ := parse.Rate(c.BackupRate) // the settings are checked
	return Rate(bytes)
}

// Steady returns the rate for work that cannot tell how busy the store is.
func (r Rate) Steady() Rate {
	if r == Auto {
		return 128 << 20
	}
	return r
}

// With Auto, a backup begins work only in the first part of each period. Time is the measure
// because it fits any disk, network and size of objects.
const (
	period     = 400 * time.Millisecond
	firstShare = 30 * time.Millisecond
	busyFor    = 2 * time.Second
)

// pacer keeps a backup to its Rate.
type pacer struct {
	rate    Rate
	limiter *rate.Limiter
	begun   time.Time

	// These are durations.
	busyUntil atomic.Int64 // after begun
	share     atomic.Int64
}

func newPacer(r Rate) *pacer {
	p := &pacer{rate: r, limiter: rate.NewLimiter(rate.Limit(r), int(max(r/10, 1))), begun: time.Now()}
	p.share.Store(int64(firstShare))
	return p
}

// saw gets the requests to one name server in renewEvery. A single one is no load.
func (p *pacer) saw(requests uint64) {
	if requests > 1 {
		p.busyUntil.Store(int64(time.Since(p.begun) + busyFor))
	}
}

// hurry doubles the share of a backup that does not catch up with the clients.
func (p *pacer) hurry() { p.share.Store(min(2*p.share.Load(), int64(period))) }

// wait returns when work of so many bytes may begin.
func (p *pacer) wait(ctx context.Context, bytes int) error {
	for ; p.rate > 0 && bytes > 0; bytes -= p.limiter.Burst() {
		if err := p.limiter.WaitN(ctx, min(bytes, p.limiter.Burst())); err != nil {
			return err
		}
	}
	now := time.Since(p.begun)
	if p.rate == Auto && int64(now) < p.busyUntil.Load() && int64(now%period) > p.share.Load() {
		return pause.For(ctx, period-now%period)
	}
	return ctx.Err()
}
