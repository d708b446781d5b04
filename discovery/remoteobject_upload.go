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
	// An upload leaves its server after uploadSilentFor checks in a row without any sign of life.
	// It counts checks and not seconds, because this process may have been paused.
	uploadSilentFor = 5
)

var errUploadLeft = errors.New("the object server is silent, so the upload goes to another one")

// tryUpload sends an object once. again says that the server has not answered, so that the upload
// should be repeated.
func (r *remoteObject) tryUpload(ctx context.Context, id cluster.ObjectID, size int64, body io.Reader) (
	info cluster.ObjectInfo, again bool, err error,
) {
	ctx, leave := context.WithCancelCause(ctx)
	defer leave(nil)
	b := &watchedReader{r: body}
	b.canResend.Store(true) // nothing is read yet
	watch := r.watchUpload(b, leave)
	defer watch.stop()

	info, until, err := try(ctx, &r.remote, true, func(s cluster.ObjectServer) (cluster.ObjectInfo, error) {
		info, err := s.CreateObject(ctx, id, size, b)
		if err != nil && b.failed {
			err = callerFailed{err}
		}
		return info, err
	})
	if err != nil && !b.failed && errors.Is(context.Cause(ctx), errUploadLeft) {
		r.failed()
		return info, true, fault.Wrap(fault.Unavailable, errUploadLeft, "service %s", r.id)
	}
	return info, !until.IsZero() && !fault.IsNewer(err), err
}

// uploadWatch looks for signs of life of the server of one upload.
type uploadWatch struct {
	server *remoteObject
	body   *watchedReader
	leave  context.CancelCauseFunc

	repliesAtStart int64 // how many pings the server had answered when the upload began

	mu      sync.Mutex
	timer   *time.Timer // nil after stop
	last    signsOfLife
	silence int // how many checks in a row have found the signs in last
}

// signsOfLife change while a server answers, or takes the bytes of an upload.
type signsOfLife struct{ answered, replies, reads int64 }

func (r *remoteObject) watchUpload(body *watchedReader, leave context.CancelCauseFunc) *uploadWatch {
	w := &uploadWatch{server: r, body: body, leave: leave, repliesAtStart: r.replies.Load()}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer = time.AfterFunc(uploadWatchEvery, w.check)
	return w
}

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
	if w.timer == nil {
		return
	}
	r := w.server
	now := signsOfLife{r.answered.Load(), r.replies.Load(), w.body.reads.Load()}
	if now != w.last {
		w.last = now
		w.silence = 0
	}
	w.silence++
	if w.serverIsSilentLocked() && w.body.canResend.Load() && r.t.hasAlternative(r.id) {
		w.leave(errUploadLeft)
		return
	}
	if s := r.current.Load(); s != nil && w.nothingMovedLocked() {
		r.ping(s)
	}
	w.timer.Reset(uploadWatchEvery)
}

// serverIsSilentLocked reports whether the server has shown no sign of life for so long that the
// upload should leave it. The caller holds mu.
//
// If the server has answered no ping since the upload began, an overdue ping from before the upload
// is enough. The request may already have waited for a name server on the same host, and sending
// such a young upload again costs little.
func (w *uploadWatch) serverIsSilentLocked() bool {
	if w.silence >= uploadSilentFor {
		return true
	}
	noPingAnswered := w.last.replies == w.repliesAtStart
	return noPingAnswered && w.nothingMovedLocked() && w.server.overdue.Load()
}

// nothingMovedLocked reports whether the last two checks have found the same signs of life. The
// caller holds mu.
func (w *uploadWatch) nothingMovedLocked() bool { return w.silence > 1 }
