package metrics

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// slowEvery is how long a Slow caches a reading before it reads the mount again.
const slowEvery = 5 * time.Second

// Slow exports metrics that come from files on the mount, which may hang. So only one goroutine at
// a time calls Read. A request for metrics waits briefly for it, and otherwise gets the last
// reading.
type Slow struct {
	Read func() ([]Sample, error)

	mu    sync.Mutex
	done  chan struct{} // closed when the last reading has ended; nil before the first
	ended time.Time     // when the last reading ended; zero while a reading runs
	last  []Sample      // the result of the last reading that succeeded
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

// Await calls Refresh, and waits briefly for the reading to end.
func (c *Slow) Await() {
	select {
	case <-c.Refresh():
	case <-time.After(mountWait):
	}
}

// Refresh starts a new reading on a goroutine, unless a reading is running or the last one is
// recent. The channel is closed when the reading has ended.
func (c *Slow) Refresh() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.done != nil {
		isRunning := c.ended.IsZero()
		if isRunning || time.Since(c.ended) < slowEvery {
			return c.done
		}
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
