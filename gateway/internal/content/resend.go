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

// placeTries bounds the attempts to store an object on some object server. An attempt that ends
// with hold.ErrAgain does not count.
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
			// The server has not answered, but the request may go on. Do not count the attempt.
			continue
		}
		try++
		if try == placeTries || !s.otherServerHelps(ctx, try-1, err) {
			return link, err
		}
	}
}

// otherServerHelps reports whether a write that has failed with err may succeed on another server.
// try is the number of the failed attempt, counted from 0.
func (s *Store) otherServerHelps(ctx context.Context, try int, err error) bool {
	if errors.Is(err, fault.GuardGone) {
		// The object server may be leaving the volume. Fetch the newest list of the volume's
		// servers, so that the next attempt chooses another server.
		return s.topology.RetryMoved(ctx, try, fault.Elsewhere)
	}
	if _, ok := errors.AsType[guardError](err); ok && canHold(ctx) {
		return false // the request has waited for the name server as long as it may
	}
	return errors.Is(err, fault.Unavailable)
}

// canHold reports whether the request of ctx can be held.
func canHold(ctx context.Context) bool { return hold.Of(ctx) != nil }

// storeOnce stores a body that can be read only once.
//
// If the request can be held and the object server is in another process, storeOnce keeps a copy of
// the body in the spool, so that it can send the body again. The copy has the stored bytes, so no
// plain text of an encrypted object reaches a local disk. Without a copy, it tries another server
// only while unread reports that nothing of the body was read.
func (s *Store) storeOnce(
	ctx context.Context, to Target, size int64, body io.Reader, unread func() bool,
) (cluster.Link, error) {
	var kept *spool.Body // the spooled copy of the body; nil while there is none
	sent := false        // the body was sent and its copy is freed, so it cannot be sent again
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
	storedSize := to.storedSize(size)

	// create is one attempt to store the body. The first attempt that needs a copy starts to keep
	// it.
	create := func(ctx context.Context, os cluster.ObjectServer, id cluster.ObjectID) error {
		if kept == nil {
			r := to.encrypt(size, body)
			if _, remote := os.(cluster.Remote); !remote || !canHold(ctx) {
				_, err := os.CreateObject(ctx, id, storedSize, r)
				return err
			}
			kept = s.spool.Keep(r, storedSize)
		}
		_, err := os.CreateObject(ctx, id, storedSize, kept)
		if err == nil {
			// Free the copy at once, because the call for the guard may still be held for a long
			// time.
			release()
		} else if kept.Err() != nil && errors.Is(err, hold.ErrAgain) {
			return kept.Err() // reading the body has failed too, so no other server would help
		}
		return err
	}
	return s.retryOnOtherServer(ctx, canResend, func() (cluster.Link, error) {
		return s.place(ctx, to, storedSize, create)
	})
}

// closeCopy frees the spooled copy of a body. If the copy is in a file, closeCopy closes the file
// in the background when it can. The kernel needs some time to free the pages of a large file, and
// the client should not wait for that.
func (s *Store) closeCopy(b *spool.Body) {
	if !b.HasFile() || !s.cleanup.start(b.Close) {
		b.Close()
	}
}

// storePiped stores the size bytes that the function read produces. They pass through the reader
// that wrap returns. With canResend, it tries other servers after a failure, and calls read again
// for each of them.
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

// unwrapped returns r. Callers pass it as the parameter "wrap" if the bytes need not pass through
// another reader.
func unwrapped(r io.Reader) io.Reader { return r }

// pipe connects two functions: read writes bytes into a pipe, in a goroutine of its own, and use
// reads them from the pipe. pipe returns when both have ended.
func pipe(ctx context.Context, read func(context.Context, io.Writer) error,
	use func(context.Context, io.Reader) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	pr, pw := io.Pipe()
	readErr := make(chan error, 1)
	go func() {
		err := read(ctx, pw)
		// Send the error before closing the pipe, so that it is available when use returns.
		readErr <- err
		_ = pw.CloseWithError(err) // never fails
	}()
	err := use(ctx, pr)
	select {
	case rerr := <-readErr:
		// If both have failed, the error of read is the cause. use only saw a body that ended
		// early, and its error would blame the client.
		if err != nil && rerr != nil {
			err = rerr
		}
	default:
		// read is still running, but nobody needs its bytes. Stop it, and wait for it.
		if err != nil {
			cancel() // a read that is held does not notice the closed pipe
		}
		_ = pr.CloseWithError(io.ErrClosedPipe) // never fails
		<-readErr                               //nolint:errcheck // err has the reason
	}
	return err
}
