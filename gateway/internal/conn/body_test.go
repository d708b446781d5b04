package conn

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

// deadlines is a ResponseWriter that records the deadlines that are set on it.
type deadlines struct {
	http.ResponseWriter
	read, write time.Time
	sets        int
}

func (d *deadlines) SetReadDeadline(t time.Time) error {
	d.read = t
	d.sets++
	return nil
}
func (d *deadlines) SetWriteDeadline(t time.Time) error {
	d.write = t
	d.sets++
	return nil
}

// TestProgressExtendsDeadlines checks at which rates of a request body Progress extends the read
// deadline, and that it clears the deadline at the end.
func TestProgressExtendsDeadlines(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var d deadlines
		var p Progress
		p.Begin(&d)
		start := time.Now()
		if want := start.Add(stallTimeout); !d.read.Equal(want) || !d.write.IsZero() {
			t.Fatalf("deadlines %v and %v, want %v", d.read, d.write, want)
		}
		// One byte per second does not extend the deadline.
		for range 59 {
			time.Sleep(time.Second)
			p.Add(1)
		}
		if !d.read.Equal(start.Add(stallTimeout)) {
			t.Errorf("a trickle moved the deadline to %v", d.read.Sub(start))
		}
		// 2 KiB per second keep extending the deadline, here for an hour.
		for range 3600 {
			time.Sleep(time.Second)
			p.Add(2 << 10)
			if time.Now().After(d.read) && time.Since(start) > 2*stallTimeout {
				t.Fatalf("cut off after %v", time.Since(start))
			}
		}
		// A fast client sets the deadline once a second, not at each read.
		before := d.sets
		for range 1000 {
			p.Add(1 << 20)
			time.Sleep(time.Millisecond)
		}
		if n := d.sets - before; n > 4 {
			t.Errorf("%d deadlines set in a second", n)
		}
		// The end of the body clears the deadline.
		p.Received()
		if !d.read.IsZero() || !d.write.IsZero() {
			t.Errorf("after the body: %v and %v", d.read, d.write)
		}
	})
}
