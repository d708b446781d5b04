package metrics

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// mountWait is how long a request for metrics waits for the mount.
const mountWait = 500 * time.Millisecond

// Space exports the free space of the mount, and for how long the mount has not answered.
//
//	ostor_mount_free_bytes       as df shows it, or as it was before the mount hung
//	ostor_mount_size_bytes
//	ostor_mount_silent_seconds   how long the current call of Read has hung; 0 if none is running
//
// The mount may hang for ever. So one goroutine at a time asks it, and requests for metrics wait
// only for a moment. That goroutine ends when the mount answers, or with the process.
type Space struct {
	Read func() (free, size uint64, err error)

	mu         sync.Mutex
	asked      time.Time     // when the running call of Read began; zero if none is running
	done       chan struct{} // closed when the running call of Read has ended
	free, size uint64
	known      bool // free and size are set
}

// Describe implements prometheus.Collector. It describes nothing, like Func.
func (*Space) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c *Space) Collect(ch chan<- prometheus.Metric) {
	select {
	case <-c.ask():
	case <-time.After(mountWait):
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	silent := 0.0
	if !c.asked.IsZero() {
		silent = time.Since(c.asked).Seconds()
	}
	all := []Sample{{Name: "ostor_mount_silent_seconds", Kind: Gauge, Value: silent,
		Help: "how long the mount has not answered; 0 = it answers"}}
	if c.known {
		all = append(all,
			Sample{Name: "ostor_mount_free_bytes", Kind: Gauge, Value: float64(c.free),
				Help: "free space of the mount"},
			Sample{Name: "ostor_mount_size_bytes", Kind: Gauge, Value: float64(c.size),
				Help: "whole size of the mount"})
	}
	Collect(ch, nil, all...)
}

// ask starts reading the free space on a goroutine, unless a reading is running already. The
// channel is closed when the reading has ended.
func (c *Space) ask() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.asked.IsZero() {
		return c.done
	}
	done := make(chan struct{})
	c.asked = time.Now()
	c.done = done
	go func() {
		free, size, err := c.Read()
		c.mu.Lock()
		defer c.mu.Unlock()
		c.asked = time.Time{}
		if err == nil {
			c.free = free
			c.size = size
			c.known = true
		}
		close(done)
	}()
	return done
}
