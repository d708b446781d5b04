package conn

import (
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

// TestDrainAwaitsEarlierRequests checks that Shutdown waits for a long download that began before
// the drain, and then gives its client time for another request.
func TestDrainAwaitsEarlierRequests(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		// Simulate a request that begins before the drain, and ends a minute later.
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

// TestDrainAwaitsFirstRequest checks that Shutdown waits for the first request of a client that
// connects just before the listener closes.
func TestDrainAwaitsFirstRequest(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := NewServer(Options{})
		s.Drain()
		c, _ := net.Pipe()
		s.connections.noteState(c, http.StateNew)
		// The request arrives just before Shutdown checks the connections again, at reuseTime/2.
		time.AfterFunc(reuseTime/2-time.Millisecond, func() { s.connections.begin(c, "192.0.2.1:1") })
		begin := time.Now()
		if err := s.Shutdown(t.Context()); err != nil || time.Since(begin) != reuseTime/2 {
			t.Errorf("the shutdown ends after %v with %v", time.Since(begin), err)
		}
	})
}

// TestQuietAwaitsLongRequests checks that AwaitQuiet waits for a long upload that begins during the
// drain.
func TestQuietAwaitsLongRequests(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := NewServer(Options{})
		s.Drain()
		c, _ := net.Pipe()
		s.connections.noteState(c, http.StateNew)
		s.connections.begin(c, "192.0.2.1:1")
		// The upload ends just before AwaitQuiet checks the connections again, at the full minute.
		time.AfterFunc(time.Minute-time.Millisecond, func() { s.connections.noteState(c, http.StateClosed) })
		begin := time.Now()
		s.AwaitQuiet(t.Context())
		if took := time.Since(begin); took != time.Minute {
			t.Errorf("the server is quiet after %v", took)
		}
	})
}
