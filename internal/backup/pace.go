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

// Rate is the limit of a backup in bytes a second, or one of the constants Auto and Unlimited.
type Rate int64

const (
	// Auto lets a backup work for only a share of the time while clients send requests.
	Auto Rate = 0
	// Unlimited never waits.
	Unlimited Rate = -1
)

// RateOf returns the setting backup-rate.
func RateOf(c daemon.Config) Rate {
	// Ignore the error, because the settings were validated when they were loaded.
	bytes, _ := parse.Rate(c.BackupRate)
	return Rate(bytes)
}

// Steady returns the rate for work that cannot tell how busy the store is. It replaces Auto by a
// fixed rate.
func (r Rate) Steady() Rate {
	if r == Auto {
		return 128 << 20 // 128 MiB a second
	}
	return r
}

// With Auto, a backup of a busy store starts work only in the first part of each period. That part
// is firstShare at first. The store counts as busy for busyFor after requests were seen. The limit
// is in time and not in bytes, because that fits any disk, network and size of objects.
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

	// busyUntil and share each hold a time.Duration.
	busyUntil atomic.Int64 // until when the store counts as busy, measured from begun
	share     atomic.Int64 // the part of each period in which work may start
}

func newPacer(r Rate) *pacer {
	// The limiter allows a burst of a tenth of a second.
	p := &pacer{rate: r, limiter: rate.NewLimiter(rate.Limit(r), int(max(r/10, 1))), begun: time.Now()}
	p.share.Store(int64(firstShare))
	return p
}

// noteRequests notes how many requests one name server has got in the last renewEvery. More than
// one request makes the store count as busy.
func (p *pacer) noteRequests(requests uint64) {
	if requests > 1 {
		p.busyUntil.Store(int64(time.Since(p.begun) + busyFor))
	}
}

// hurry doubles the share of the time in which the backup may work. It is for a backup that does
// not catch up with the clients.
func (p *pacer) hurry() { p.share.Store(min(2*p.share.Load(), int64(period))) }

// wait blocks until the backup may start on work of the given size.
func (p *pacer) wait(ctx context.Context, bytes int) error {
	// Keep to a fixed rate. The limiter grants at most one burst at a time.
	for ; p.rate > 0 && bytes > 0; bytes -= p.limiter.Burst() {
		if err := p.limiter.WaitN(ctx, min(bytes, p.limiter.Burst())); err != nil {
			return err
		}
	}

	// With Auto, sleep until the next period if the store is busy and this period's share is over.
	now := time.Since(p.begun)
	yieldsToClients := p.rate == Auto && int64(now) < p.busyUntil.Load()
	if yieldsToClients && int64(now%period) > p.share.Load() {
		return pause.For(ctx, period-now%period)
	}
	return ctx.Err()
}
