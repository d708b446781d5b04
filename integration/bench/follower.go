package main

import (
	"context"
	"io"
	"sync/atomic"
	"time"

	"ostor/internal/base/pause"
)

// followEvery is the pause between two reads of a follower. It makes their own cost small.
const followEvery = 250 * time.Millisecond

// follower reads the newest upload now and then. In a cluster it does that through another host, so
// a row shows what a reader does to the writer of the same files.
type follower struct {
	newest atomic.Pointer[string] // the path of an object
}

// start begins to read, if the row wants that. stop returns the error of a read.
func (f *follower) start(cl *client, r row) (stop func() error) {
	if !r.followed {
		return func() error { return nil }
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- f.follow(ctx, cl, r.size) }()
	return func() error {
		cancel()
		return <-ended
	}
}

func (f *follower) follow(ctx context.Context, cl *client, size int) (err error) {
	for err == nil && pause.For(ctx, followEvery) == nil {
		if path := f.newest.Load(); path != nil {
			err = cl.get(context.WithoutCancel(ctx), *path, size, io.Discard)
		}
	}
	return err
}
