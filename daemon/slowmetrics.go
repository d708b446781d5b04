package daemon

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// slowEvery is how long a slowCollector uses a reading before it reads the mount again.
const slowEvery = 5 * time.Second

// slowCollector exports metrics that come from files on the mount. As in spaceCollector, one
// goroutine at a time reads the mount, and requests for metrics wait only for a moment.
type slowCollector struct {
	read func() ([]sample, error)

	mu    sync.Mutex
	done  chan struct{} // closed when the last reading has ended; nil before the first
	ended time.Time     // of the last reading; zero while one runs
	last  []sample      // of the last reading that succeeded
}

// Describe implements prometheus.Collector. It describes nothing, like Metrics.Describe.
func (*slowCollector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c *slowCollector) Collect(ch chan<- prometheus.Metric) {
	select {
	case <-c.ask():
	case <-time.After(spaceWait):
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	collect(ch, c.last)
}

// ask lets a goroutine read the mount, unless one does or has just done. The channel is closed
// when the reading has ended.
func (c *slowCollector) ask() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.done != nil && (c.ended.IsZero() || time.Since(c.ended) < slowEvery) {
		return c.done
	}
	done := make(chan struct{})
	c.done, c.ended = done, time.Time{}
	go func() {
		all, err := c.read()
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.ended = time.Now(); err == nil {
			c.last = all
		}
		close(done)
	}()
	return done
}
