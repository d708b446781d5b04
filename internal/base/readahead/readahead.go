// Package readahead decides how far a download reads ahead of its client.
//
// A client never waits if the reads that are under way cover what it takes during one read. So the
// window grows with the latency of the source and the speed of the client. It is zero for a fast
// source, and next to nothing for a slow client.
package readahead

import (
	"context"
	"time"
)

const (
	// Slow is the time from which a read has probably waited for a disk or a network. Faster reads
	// cost less one after the other than in other goroutines.
	Slow = 2 * time.Millisecond

	// Start is the window for a slow source and a client whose speed is not known yet.
	Start Window = 4 << 20
	// Max is the largest window. It gives 3 GiB/s when a read takes 20 ms.
	Max Window = 64 << 20
)

// Window is the number of bytes that may be read before the client has taken them.
type Window int64

// Observe adapts the window after n bytes were sent. read is the latency of the source, and write
// the time that the client took.
//
// Beyond Start, the window changes by at most three times n. So it grows fourfold with each round
// trip, what a client can waste is bounded by what it took, and a client that slows down causes no
// further reads.
func (w *Window) Observe(n int, read, write time.Duration) {
	step := 3 * Window(n)
	want := Window(0)
	if read >= Slow {
		want = Window(min(2*float64(n)*float64(read)/float64(max(write, 1)), float64(Max)))
	}
	*w = min(max(want, *w-step), max(*w+step, Start))
}

type windowKey struct{}

// With lets a read begin with the window that earlier parts of the same download have reached.
func With(ctx context.Context, w Window) context.Context {
	if w <= 0 {
		return ctx
	}
	return context.WithValue(ctx, windowKey{}, min(w, Max))
}

// Of returns the window that was given to [With], or 0.
func Of(ctx context.Context) Window {
	w, _ := ctx.Value(windowKey{}).(Window)
	return w
}
