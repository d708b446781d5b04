package discovery

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// A host that has lost its power does not reset its connections, so an upload to it would wait for
// a timeout of several seconds. But any other object server can take the bytes. So each upload that
// lasts for a while pings its server, and moves to another server if there is no answer.

const (
	uploadWatchEvery = 250 * time.Millisecond
	// An upload leaves its object server after uploadSilentFor checks in a row in which the server
	// has neither answered nor taken bytes. The limit counts checks and not seconds, because this
	// process may have been paused.
	uploadSilentFor = 5
)

var errUploadLeft = errors.New("the object server is silent, so the upload goes to another one")

// tryUpload sends an object once. The result "again" says that the server has not answered, so that
// the upload should be repeated.
func (r *remoteObject) tryUpload(ctx context.Context, id cluster.ObjectID, size int64, body io.Reader) (
	info cluster.ObjectInfo, again bool, err error,
) {
	// The watch cancels ctx with errUploadLeft if the server is silent and another one can take the
	// bytes.
	ctx, leave := context.WithCancelCause(ctx)
	defer leave(nil)
	watched := &watchedReader{r: body}
	watched.canResend.Store(true) // nothing is read yet
	watch := r.watchUpload(watched, leave)
	defer watch.stop()

	// The upload counts as idempotent, because the caller repeats it with a new object id.
	const idempotent = true
	info, retryUntil, err := try(ctx, &r.remote, idempotent, func(s cluster.ObjectServer) (cluster.ObjectInfo, error) {
		info, err := s.CreateObject(ctx, id, size, watched)
		// If the read of the body has failed, the error says nothing about the server.
		if err != nil && watched.failed {
			err = callerFailed{err}
		}
		return info, err
	})
	// If the watch has cancelled the upload, the function try has taken that for a caller who gave
	// up. So record the failure of the server here.
	if err != nil && !watched.failed && errors.Is(context.Cause(ctx), errUploadLeft) {
		r.failed()
		return info, true, fault.Wrap(fault.Unavailable, errUploadLeft, "service %s", r.id)
	}
	// Repeat the upload if the function try allows a retry, unless the error says that a newer
	// ostor is needed.
	return info, !retryUntil.IsZero() && !fault.IsNewer(err), err
}

// uploadWatch checks during one upload whether the object server still answers or takes bytes.
type uploadWatch struct {
	server *remoteObject
	body   *watchedReader
	leave  context.CancelCauseFunc

	repliesAtStart int64 // how many pings the server had answered when the upload began

	mu      sync.Mutex
	timer   *time.Timer // nil after stop
	last    signsOfLife
	silence int // how many checks in a row have found the signs of life unchanged
}

// signsOfLife are values that change while an object server answers, or takes the bytes of an
// upload: the time of its last answer, the count of answered pings, and the count of reads of the
// body. They have nothing to do with the signs of life of hosts.
type signsOfLife struct{ answered, replies, reads int64 }

// watchUpload starts to watch the upload of body to this server. The watch calls leave if the
// upload should go to another server. The caller must stop the watch.
func (r *remoteObject) watchUpload(body *watchedReader, leave context.CancelCauseFunc) *uploadWatch {
	w := &uploadWatch{server: r, body: body, leave: leave, repliesAtStart: r.replies.Load()}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer = time.AfterFunc(uploadWatchEvery, w.check)
	return w
}

// stop ends the watch. A check that is already waiting for the lock finds no timer, and does
// nothing.
func (w *uploadWatch) stop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer.Stop()
	w.timer = nil
}

// check runs every uploadWatchEvery. It pings the server if the upload makes no progress, and
// cancels the upload if the server is silent and another one can take the bytes.
func (w *uploadWatch) check() {
	w.mu.Lock()
	defer w.mu.Unlock()
	// The watch was stopped while this call waited for the lock.
	if w.timer == nil {
		return
	}
	r := w.server
	// Read the values that change while the server answers or takes bytes. w.silence counts the
	// checks in a row that have found the same values.
	now := signsOfLife{r.answered.Load(), r.replies.Load(), w.body.reads.Load()}
	if now != w.last {
		w.last = now
		w.silence = 0
	}
	w.silence++
	if w.serverIsSilentLocked() && w.body.canResend.Load() && r.t.hasAlternative(r.id) {
		// w.leave cancels the upload.
		w.leave(errUploadLeft)
		return
	}
	if s := r.current.Load(); s != nil && w.nothingMovedLocked() {
		r.ping(s)
	}
	w.timer.Reset(uploadWatchEvery)
}

// serverIsSilentLocked reports whether the server has neither answered nor taken bytes for so long
// that the upload should leave it. The caller holds mu.
//
// If the server has answered no ping since the upload began, two checks without progress and an
// overdue ping are enough, even if that ping is older than the upload. The request may already have
// waited for a name server on the same host, and sending such a young upload again costs little.
func (w *uploadWatch) serverIsSilentLocked() bool {
	if w.silence >= uploadSilentFor {
		return true
	}
	noPingAnswered := w.last.replies == w.repliesAtStart
	return noPingAnswered && w.nothingMovedLocked() && w.server.overdue.Load()
}

// nothingMovedLocked reports whether the server has neither answered nor taken bytes between the
// last two checks. The caller holds mu.
func (w *uploadWatch) nothingMovedLocked() bool { return w.silence > 1 }
