package content

import (
	"context"
	"errors"
	"io"

	"ostor/gateway/internal/spool"
	"ostor/internal/base/hold"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// This file sends bytes again after their object server has failed. Each attempt has a new id and
// a new guard, so nothing that an earlier one has left can be taken for the object.

// placeTries bounds the attempts to find an object server, apart from those that hold.ErrAgain
// allows.
const placeTries = 3

// retryOnOtherServer calls store again while its object server is unavailable or leaving the
// volume, and canResend returns true. store chooses a server each time.
func (s *Store) retryOnOtherServer(
	ctx context.Context, canResend func() bool, store func() (cluster.Link, error),
) (cluster.Link, error) {
	for try := 0; ; {
		link, err := store()
		if err == nil || ctx.Err() != nil || !canResend() {
			return link, err
		}
		if errors.Is(err, hold.ErrAgain) {
			continue
		}
		try++
		if try == placeTries || !s.otherServerHelps(ctx, try-1, err) {
			return link, err
		}
	}
}

// otherServerHelps reports whether a write that has failed with err may succeed on another server.
func (s *Store) otherServerHelps(ctx context.Context, try int, err error) bool {
	if errors.Is(err, fault.GuardGone) {
		// The server may be leaving the volume. With the newest descriptor another one is chosen.
		return s.topology.RetryMoved(ctx, try, fault.Elsewhere)
	}
	if _, ok := errors.AsType[guardError](err); ok && canHold(ctx) {
		return false // the request has waited for the name server as long as it may
	}
	return errors.Is(err, fault.Unavailable)
}

// canHold reports whether the request of ctx can be held.
func canHold(ctx context.Context) bool { return hold.Of(ctx) != nil }

// storeOnce stores a body that can be read only once. If the request can be held and the object
// server can fail on its own, it keeps a copy to send again. The copy has the stored bytes, so no
// plain text of an encrypted object reaches a local disk. Without a copy it tries another server
// as long as unread returns true.
func (s *Store) storeOnce(
	ctx context.Context, to Target, size int64, body io.Reader, unread func() bool,
) (cluster.Link, error) {
	var kept *spool.Body
	sent := false // and the copy was given up
	release := func() {
		if kept != nil {
			s.closeCopy(kept)
			kept = nil
			sent = true
		}
	}
	defer release()
	canResend := func() bool {
		if kept != nil {
			return kept.Rewind()
		}
		return !sent && unread()
	}
	stored := to.storedSize(size)
	create := func(ctx context.Context, os cluster.ObjectServer, id cluster.ObjectID) error {
		if kept == nil {
			r := to.encrypt(size, body)
			if _, remote := os.(cluster.Remote); !remote || !canHold(ctx) {
				_, err := os.CreateObject(ctx, id, stored, r)
				return err
			}
			kept = s.spool.Keep(r, stored)
		}
		_, err := os.CreateObject(ctx, id, stored, kept)
		if err == nil {
			release() // the guard may be held for long
		} else if kept.Err() != nil && errors.Is(err, hold.ErrAgain) {
			return kept.Err() // the body has failed too, and would fail on each server
		}
		return err
	}
	return s.retryOnOtherServer(ctx, canResend, func() (cluster.Link, error) {
		return s.place(ctx, to, stored, create)
	})
}

// closeCopy frees a copy. The kernel needs some time for the pages of a large file, which the
// client should not wait for.
func (s *Store) closeCopy(b *spool.Body) {
	if !b.HasFile() || !s.cleanup.start(b.Close) {
		b.Close()
	}
}

// storePiped stores the size bytes that read writes, and calls it again for each server that it
// tries. The bytes pass through the reader that wrap returns.
func (s *Store) storePiped(ctx context.Context, to Target, size int64, canResend bool,
	read func(context.Context, io.Writer) error, wrap func(io.Reader) io.Reader) (cluster.Link, error) {
	return s.retryOnOtherServer(ctx, func() bool { return canResend }, func() (link cluster.Link, err error) {
		err = pipe(ctx, read, func(ctx context.Context, body io.Reader) (err error) {
			link, err = s.storeStream(ctx, to, size, wrap(body))
			return err
		})
		return link, err
	})
}

// unwrapped is the wrap that changes nothing.
func unwrapped(r io.Reader) io.Reader { return r }

// pipe calls use with a reader of what read writes.
func pipe(ctx context.Context, read func(context.Context, io.Writer) error,
	use func(context.Context, io.Reader) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	pr, pw := io.Pipe()
	readErr := make(chan error, 1)
	go func() {
		err := read(ctx, pw)
		readErr <- err             // before the pipe is closed, so that the reader of the pipe finds the reason
		_ = pw.CloseWithError(err) // always nil
	}()
	err := use(ctx, pr)
	select {
	// The error of the reading side is the cause. The writing side only saw a body that ended
	// early, and would blame the client.
	case rerr := <-readErr:
		if err != nil && rerr != nil {
			err = rerr
		}
	default:
		if err != nil {
			cancel() // the read may be held
		}
		_ = pr.CloseWithError(io.ErrClosedPipe) // always nil; ends a read that is not needed any more
		<-readErr                               //nolint:errcheck // err has the reason
	}
	return err
}
