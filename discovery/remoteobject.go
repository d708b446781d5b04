package discovery

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"ostor/internal/base/hold"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// remoteObject is an object server in another process.
type remoteObject struct{ remote[cluster.ObjectServer] }

var _ cluster.ObjectServer = (*remoteObject)(nil)

func newRemoteObject(t *Topology, id cluster.ServiceID) *remoteObject {
	r := new(remoteObject)
	r.init(t, id, t.opts.DialObject)
	return r
}

// IsRemote implements cluster.Remote.
func (*remoteObject) IsRemote() {}

// CreateObject implements cluster.ObjectServer. It retries only as long as nothing was read from
// body. For a request that can be held, it leaves retries to its caller: see hold.ErrAgain.
func (r *remoteObject) CreateObject(ctx context.Context, id cluster.ObjectID, size int64, body io.Reader) (
	cluster.ObjectInfo, error) {
	if request := heldRequest(ctx); request != nil {
		return r.createHeld(ctx, request, id, size, body)
	}
	const idempotent = false
	watched := &watchedReader{r: body}
	var unmarked error // the server's error, without the wrapper of the type bodyUsed
	info, err := callBriefly(ctx, &r.remote, idempotent, func(s cluster.ObjectServer) (cluster.ObjectInfo, error) {
		info, err := s.CreateObject(ctx, id, size, watched)
		if err != nil && watched.used {
			// Wrapping the error in bodyUsed keeps callBriefly from retrying with only the rest of
			// the body.
			unmarked = err
			err = bodyUsed{err}
		}
		return info, err
	})
	if err != nil && unmarked != nil {
		err = unmarked
	}
	return info, err
}

// createHeld tries once to create an object for a request that can be held. If this server does not
// answer, createHeld waits for it only if no other server can take the object. An error that wraps
// hold.ErrAgain tells the caller to choose a server again.
func (r *remoteObject) createHeld(ctx context.Context, request hold.Request, id cluster.ObjectID, size int64,
	body io.Reader) (info cluster.ObjectInfo, err error) {
	h := r.gate.begin(ctx, request)
	defer h.end()
	h.upload = true
	if r.gate.isShut.Load() && !r.t.hasAlternative(r.id) {
		if err := h.await(); err != nil {
			return info, notSent{err}
		}
	}
	// Check again, because another server may have come back during the wait.
	if r.gate.isShut.Load() && r.t.hasAlternative(r.id) {
		r.failed() // so that PlaceObject goes on avoiding this server
		err = notSent{fault.New(fault.Unavailable, "service %s does not answer", r.id)}
	} else {
		var again bool
		info, again, err = r.tryUpload(ctx, id, size, body)
		if !again {
			return info, err
		}
	}

	// The upload has failed, and may be repeated. Pause first, unless the request must not wait any
	// longer.
	if why := h.sleep(time.After(uploadPause), nil, nil); why != nil {
		return info, gaveUp(why, err)
	}
	return info, fault.Wrap(fault.Unavailable, fmt.Errorf("%w; %w", err, hold.ErrAgain), "")
}

// uploadPause is the time between two tries of an upload.
const uploadPause = 20 * time.Millisecond

// hasAlternative reports whether another object server in the storage class of id answers.
func (t *Topology) hasAlternative(id cluster.ServiceID) bool {
	v := t.view.Load()
	for _, class := range v.volume.Classes {
		if slices.Contains(class.Servers, id) {
			return slices.ContainsFunc(v.candidates[class.Class], func(c candidate) bool {
				if c.id == id {
					return false
				}
				if c.remote == nil { // the server runs in this process
					return true
				}
				return c.remote.healthy() && !c.remote.gate.isShut.Load()
			})
		}
	}
	return false
}

// wakeUploads wakes the calls that wait for any object server. It is called when one object server
// is back, so that waiting uploads can go to that server.
func (t *Topology) wakeUploads() {
	for _, s := range t.view.Load().objects {
		if r, ok := s.(*remoteObject); ok {
			r.gate.wake()
		}
	}
}

// CloneObject implements cluster.ObjectServer. A request that can be held retries the call,
// although it is not idempotent. If the id exists by then, only the request's own earlier try can
// have created it.
func (r *remoteObject) CloneObject(ctx context.Context, id, from cluster.ObjectID, offset, length int64) (
	cluster.ObjectInfo, error) {
	tried := false // true once a try may have been executed by the server
	mayRetry := heldRequest(ctx) != nil
	return call(ctx, &r.remote, mayRetry, func(s cluster.ObjectServer) (cluster.ObjectInfo, error) {
		info, err := s.CloneObject(ctx, id, from, offset, length)
		// If an earlier try has made the clone, this one finds that the id exists, or that the
		// origin was deleted since. StatObject then shows whether the clone is there.
		kind := fault.KindOf(err)
		mayBeCloned := kind == fault.Exists || kind == fault.NotFound
		if tried && mayBeCloned {
			return s.StatObject(ctx, id)
		}
		tried = tried || !NotExecuted(err)
		return info, err
	})
}

// bodyUsed marks an error after which the call cannot be sent again, because part of its body is
// gone.
type bodyUsed struct{ error }

func (e bodyUsed) Unwrap() error     { return e.error }
func (e bodyUsed) NotExecuted() bool { return false }

// watchedReader wraps the body of an upload. It records whether the body was read, and whether the
// last read has failed.
type watchedReader struct {
	r            io.Reader
	used, failed bool

	// Other goroutines may read these fields.
	reads atomic.Int64
	// canResend is true if all bytes that were read so far can still be sent again, to another
	// server.
	canResend atomic.Bool
}

func (w *watchedReader) Read(p []byte) (int, error) {
	n, err := w.r.Read(p)
	w.used = true
	w.failed = err != nil && err != io.EOF
	w.reads.Add(1)
	kept, isKept := w.r.(cluster.KeptBody)
	w.canResend.Store(isKept && kept.HasCopy())
	return n, err
}

// AvailableBuffer implements cluster.BufferedBody.
func (w *watchedReader) AvailableBuffer() []byte {
	if b, ok := w.r.(cluster.BufferedBody); ok {
		return b.AvailableBuffer()
	}
	return nil
}

// Delivered implements cluster.BufferedBody.
func (w *watchedReader) Delivered(unread int) {
	if b, ok := w.r.(cluster.BufferedBody); ok {
		b.Delivered(unread)
	}
}

// ReadObject implements cluster.ObjectServer. After a failure it resumes at the byte where it
// stopped. That is safe, because the bytes of an object never change.
func (r *remoteObject) ReadObject(ctx context.Context, id cluster.ObjectID, offset, length int64, w io.Writer) error {
	r.downloads.Add(1)
	defer r.downloads.Add(-1)
	const idempotent = true
	c := &cluster.ClientWriter{W: w} // counts the written bytes in c.N
	_, err := call(ctx, &r.remote, idempotent, func(s cluster.ObjectServer) (struct{}, error) {
		if c.N == length && length > 0 {
			return struct{}{}, nil // all bytes were written, only the end of the reply was lost
		}
		err := s.ReadObject(ctx, id, offset+c.N, length-c.N, c)
		if c.Err != nil {
			// The writer failed, not the server.
			return struct{}{}, nil //nolint:nilerr // c.Err is returned below
		}
		return struct{}{}, err
	})
	if c.Err != nil {
		return c.Err
	}
	return err
}

// ReadObjects implements cluster.BatchReader.
func (r *remoteObject) ReadObjects(ctx context.Context, objects []cluster.SizedObject, p []byte) (int, error) {
	const idempotent = true
	return call(ctx, &r.remote, idempotent, func(s cluster.ObjectServer) (int, error) {
		return cluster.ReadObjects(ctx, s, objects, p)
	})
}

// StatObject implements cluster.ObjectServer.
func (r *remoteObject) StatObject(ctx context.Context, id cluster.ObjectID) (cluster.ObjectInfo, error) {
	const idempotent = true
	return call(ctx, &r.remote, idempotent, func(s cluster.ObjectServer) (cluster.ObjectInfo, error) {
		return s.StatObject(ctx, id)
	})
}

// DeleteObjects implements cluster.ObjectServer.
func (r *remoteObject) DeleteObjects(ctx context.Context, ids []cluster.ObjectID) error {
	const idempotent = true
	_, err := call(ctx, &r.remote, idempotent, func(s cluster.ObjectServer) (struct{}, error) {
		return struct{}{}, s.DeleteObjects(ctx, ids)
	})
	return err
}
