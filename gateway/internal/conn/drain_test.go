package conn

import (
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

// TestDrainAwaitsEarlierRequests has a long download that began before the drain. Its client gets
// time for another request.
func TestDrainAwaitsEarlierRequests(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := NewServer(Options{})
		c, _ := net.Pipe()
		s.connections.noteState(c, http.StateNew)
		s.connections.begin(c, "192.0.2.1:1")
		s.Drain()
		time.AfterFunc(time.Minute, func() { s.connections.noteState(c, http.StateIdle) })
		begin := time.Now()
		if err := s.Shutdown(t.Context()); err != nil || time.Since(begin) != time.Minute+reuseTime {
			t.Errorf("the shutdown ends after %v with %v", time.Since(begin), err)
		}
	})
}
