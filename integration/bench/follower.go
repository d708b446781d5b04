package main

import (
	"context"
	"io"
	"sync/atomic"
	"time"

	"ostor/internal/base/pause"
)

// followEvery is the pause between two reads of the client that keeps reading the newest upload. It
// keeps the cost of these reads small.
const followEvery = 250 * time.Millisecond

// follower reads the newest upload at regular intervals. In a cluster it reads through another host
// than the uploads use, so a row shows how a reader slows down the writer of the same files.
type follower struct {
	newest atomic.Pointer[string] // the path of the object that was uploaded last
}

// start starts the reads in the background, if r.followed asks for them. The returned function
// stops them, and returns the error of a failed read.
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

// follow reads the newest upload again and again, until ctx ends or a read fails. A read that has
// begun is not cancelled.
func (f *follower) follow(ctx context.Context, cl *client, size int) (err error) {
	for err == nil && pause.For(ctx, followEvery) == nil {
		if path := f.newest.Load(); path != nil {
			err = cl.get(context.WithoutCancel(ctx), *path, size, io.Discard)
		}
	}
	return err
}
