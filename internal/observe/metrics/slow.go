package metrics

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// slowEvery is how long a Slow uses a reading before it reads the mount again.
const slowEvery = 5 * time.Second

// Slow exports metrics that come from files on the mount. As in Space, one
// goroutine at a time reads the mount, and requests for metrics wait only for a moment.
type Slow struct {
	Read func() ([]Sample, error)

	mu    sync.Mutex
	done  chan struct{} // closed when the last reading has ended; nil before the first
	ended time.Time     // of the last reading; zero while one runs
	last  []Sample      // of the last reading that succeeded
}

// Describe implements prometheus.Collector. It describes nothing, like Func.
func (*Slow) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c *Slow) Collect(ch chan<- prometheus.Metric) {
	c.Await()
	c.mu.Lock()
	defer c.mu.Unlock()
	Collect(ch, nil, c.last...)
}

// Await is Refresh, and waits a moment for the reading.
func (c *Slow) Await() {
	select {
	case <-c.Refresh():
	case <-time.After(mountWait):
	}
}

// Refresh lets a goroutine read the mount, unless one does or has just done. The channel is
// closed when the reading has ended.
func (c *Slow) Refresh() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.done != nil && (c.ended.IsZero() || time.Since(c.ended) < slowEvery) {
		return c.done
	}
	done := make(chan struct{})
	c.done = done
	c.ended = time.Time{}
	go func() {
		all, err := c.Read()
		c.mu.Lock()
		defer c.mu.Unlock()
		c.ended = time.Now()
		if err == nil {
			c.last = all
		}
		close(done)
	}()
	return done
}
