package discovery

import (
	"context"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
)

// longDownload is a connection whose reads fail if it is closed meanwhile.
type longDownload struct {
	cluster.ObjectServer
	closed atomic.Bool
}

func (d *longDownload) Close() error {
	d.closed.Store(true)
	return nil
}

// ReadObject takes twice as long as an unused connection stays open. It fails if the connection was
// closed meanwhile.
func (d *longDownload) ReadObject(context.Context, cluster.ObjectID, int64, int64, io.Writer) error {
	time.Sleep(2 * idleLimit * time.Second)
	if d.closed.Load() {
		return net.ErrClosed
	}
	return nil
}

// TestDownloadKeepsConnection checks that a download that lasts longer than idleLimit keeps its
// connection open, and that the connection is closed afterwards.
func TestDownloadKeepsConnection(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys := memfs.New()
		v := mustCreate(t, fsys, 1, 1) // one name server and one object server
		// The object server runs as generation 1, at the address "a".
		start(t, fsys, v.Objects()[0], 1, "a")
		var d longDownload
		o := new(peers).options(fsys, v.ID)
		o.DialObject = func(context.Context, Owner, cluster.ServiceID) (cluster.ObjectServer, error) { return &d, nil }
		tp := open(t, o)
		defer tp.Close()
		s, err := tp.ObjectServer(v.Objects()[0])
		if err == nil {
			err = s.ReadObject(t.Context(), cluster.NewObjectID(), 0, 1, io.Discard)
		}
		time.Sleep(time.Minute)
		if err != nil || !d.closed.Load() {
			t.Errorf("the download: %v; closed after it: %t", err, d.closed.Load())
		}
	})
}
