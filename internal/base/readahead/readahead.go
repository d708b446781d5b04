// Package readahead decides how far a download reads ahead of its client.
//
// A client never waits if the reads in flight cover as many bytes as it consumes during one read.
// So the window grows with the latency of the source and the speed of the client. It is zero for a
// fast source, and next to nothing for a slow client.
package readahead

import (
	"context"
	"time"
)

const (
	// Slow is the duration from which a read has probably waited for a disk or a network. Faster
	// reads are cheaper to do one after the other than concurrently.
	Slow = 2 * time.Millisecond

	// Start is the window for a slow source and a client whose speed is not known yet.
	Start Window = 4 << 20
	// Max is the largest window. It gives 3 GiB/s when a read takes 20 ms.
	Max Window = 64 << 20
)

// Window is the number of bytes that may be read before the client has taken them.
type Window int64

// Observe adapts the window after n bytes were sent. read is the latency of the source, and write
// is how long the client took to accept the bytes.
//
// Above Start, one call changes the window by at most three times n. This has three effects. The
// window grows fourfold with each round trip. A client can waste only a few times the bytes that it
// has received. And a client that slows down causes no further reads.
func (w *Window) Observe(n int, read, write time.Duration) {
	want := Window(0)
	if read >= Slow {
		// Aim at twice the bytes that the client consumes during one read.
		bytes := 2 * float64(n) * float64(read) / float64(max(write, 1))
		want = Window(min(bytes, float64(Max)))
	}

	// Move the window towards the wanted size by at most one step, but let it jump up to Start at
	// once.
	step := 3 * Window(n)
	lowest := *w - step
	highest := max(*w+step, Start)
	*w = min(max(want, lowest), highest)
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
