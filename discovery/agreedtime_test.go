package discovery

import (
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
)

// TestAgreedTime checks that the agreed time is the median of the clocks of the living hosts, so
// that one wrong clock has no effect.
func TestAgreedTime(t *testing.T) {
	t.Parallel()
	const year = 365 * 24 * time.Hour
	for _, c := range []struct {
		name   string
		hosts  []time.Duration // how far each host's clock is ahead; the first is this host
		silent int             // this many hosts at the end of the list stop their heartbeats
		want   time.Duration
	}{
		{"without agents", nil, 0, year},
		{"this host alone", []time.Duration{year}, 0, year},
		{"two hosts", []time.Duration{year, 0}, 0, 0},
		{"three hosts", []time.Duration{year, time.Minute, 0}, 0, time.Minute},
		{"one is behind", []time.Duration{0, -year, time.Minute}, 0, 0},
		{"dead hosts do not count", []time.Duration{year, 0, -year, -year, -year}, 3, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fsys := memfs.New()
				// beat publishes a heartbeat of the i-th host, with the time of that host's clock.
				beat := func(i int, seq uint64) {
					id := cluster.HostID(i + 1)
					if err := fsys.MkdirAll(heartbeatDir(id)); err != nil {
						t.Error(err)
					}
					h := Heartbeat{Host: id, Boot: 1, Seq: seq, Wall: time.Now().Add(c.hosts[i]).UTC()}
					if err := PublishHeartbeat(fsys, h); err != nil {
						t.Error(err)
					}
				}
				for i := range c.hosts {
					beat(i, 1)
				}
				// The living hosts publish their next heartbeat just before agreedTime stops
				// waiting.
				time.AfterFunc(heartbeatWait-time.Millisecond, func() {
					for i := range len(c.hosts) - c.silent {
						beat(i, 2)
					}
				})
				// The clock of the caller is a year ahead in all cases.
				got, err := agreedTime(t.Context(), fsys, func() time.Time { return time.Now().Add(year) })
				if ahead := time.Until(got).Round(time.Second); err != nil || ahead != c.want {
					t.Errorf("%v ahead, want %v; %v", ahead, c.want, err)
				}
			})
		})
	}
}
