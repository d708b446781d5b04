package discovery

import (
	"context"
	"io"

	"ostor/internal/cluster"
)

// remoteObject is an object server in another process.
type remoteObject struct{ remote[cluster.ObjectServer] }

var _ cluster.ObjectServer = (*remoteObject)(nil)

func newRemoteObject(t *Topology, id cluster.ServiceID) *remoteObject {
	return &remoteObject{remote[cluster.ObjectServer]{t: t, id: id, dial: t.opts.DialObject, closed: t.closed}}
}

// IsRemote implements cluster.Remote.
func (*remoteObject) IsRemote() {}

// CreateObject implements cluster.ObjectServer. It tries again only as long as nothing was read
// from body.
func (r *remoteObject) CreateObject(ctx context.Context, id cluster.ObjectID, size int64, body io.Reader) (
	cluster.ObjectInfo, error) {
	b := &watchedReader{r: body}
	var last error
	info, err := call(ctx, &r.remote, false, func(s cluster.ObjectServer) (cluster.ObjectInfo, error) {
		info, err := s.CreateObject(ctx, id, size, b)
		if err != nil && b.used {
			last, err = err, bodyUsed{err}
		}
		return info, err
	})
	if err != nil && last != nil {
		err = last
	}
	return info, err
}

// CloneObject implements cluster.ObjectServer.
func (r *remoteObject) CloneObject(ctx context.Context, id, from cluster.ObjectID, offset, length int64) (
	cluster.ObjectInfo, error) {
	return call(ctx, &r.remote, false, func(s cluster.ObjectServer) (cluster.ObjectInfo, error) {
		return s.CloneObject(ctx, id, from, offset, length)
	})
}

// bodyUsed marks an error after which the call cannot be sent again, because part of its body is
// gone.
type bodyUsed struct{ error }

func (e bodyUsed) Unwrap() error     { return e.error }
func (e bodyUsed) NotExecuted() bool { return false }

// watchedReader records whether it was read.
type watchedReader struct {
	r    io.Reader
	used bool
}

func (w *watchedReader) Read(p []byte) (int, error) {
	w.used = true
	return w.r.Read(p)
}

// AvailableBuffer implements cluster.BufferedBody.
func (w *watchedReader) AvailableBuffer() []byte {
	if b, ok := w.r.(cluster.BufferedBody); ok {
		return b.AvailableBuffer()
	}
	return nil
}

// ReadObject implements cluster.ObjectServer. After a failure it continues where it stopped,
// because the bytes of an object never change.
func (r *remoteObject) ReadObject(ctx context.Context, id cluster.ObjectID, offset, length int64, w io.Writer) error {
	r.downloads.Add(1)
	defer r.downloads.Add(-1)
	c := &cluster.ClientWriter{W: w}
	_, err := call(ctx, &r.remote, true, func(s cluster.ObjectServer) (struct{}, error) {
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
	return call(ctx, &r.remote, true, func(s cluster.ObjectServer) (int, error) {
		return cluster.ReadObjects(ctx, s, objects, p)
	})
}

// StatObject implements cluster.ObjectServer.
func (r *remoteObject) StatObject(ctx context.Context, id cluster.ObjectID) (cluster.ObjectInfo, error) {
	return call(ctx, &r.remote, true, func(s cluster.ObjectServer) (cluster.ObjectInfo, error) {
		return s.StatObject(ctx, id)
	})
}

// DeleteObjects implements cluster.ObjectServer.
func (r *remoteObject) DeleteObjects(ctx context.Context, ids []cluster.ObjectID) error {
	_, err := call(ctx, &r.remote, true, func(s cluster.ObjectServer) (struct{}, error) {
		return struct{}{}, s.DeleteObjects(ctx, ids)
	})
	return err
}
