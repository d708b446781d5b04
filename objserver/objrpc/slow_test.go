package objrpc_test

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/rpc"
	"ostor/objserver/objrpc"
)

// failureReporter is an object server that says when a read has failed.
type failureReporter struct {
	cluster.ObjectServer
	gaveUp func()
}

func (s failureReporter) ReadObject(ctx context.Context, id cluster.ObjectID, offset, length int64, w io.Writer) error {
	err := s.ObjectServer.ReadObject(ctx, id, offset, length, w)
	if err != nil {
		s.gaveUp()
	}
	return err
}

// TestReaderOutlastsTheServer lets a reader pause until the server has given up the call. The
// reader must get the rest all the same.
func TestReaderOutlastsTheServer(t *testing.T) {
	t.Parallel()
	srv := newServer(t)
	oid := cluster.NewObjectID()
	content := make([]byte, 4<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	if _, err := srv.CreateObject(t.Context(), oid, int64(len(content)), bytes.NewReader(content)); err != nil {
		t.Fatal(err)
	}

	// The reader pauses after 1 MiB. The server's stream times out a second later, and that failure
	// releases the reader.
	w := &pausingWriter{stopped: make(chan struct{}, 1), release: make(chan struct{})}
	s := rpc.NewServer(rpc.ServerOptions{StreamTimeout: time.Second})
	defer func() { _ = s.Close(context.Background()) }()
	handler := objrpc.Handler(failureReporter{srv, sync.OnceFunc(func() { close(w.release) })})
	if err := s.Register(rpc.Service{ID: uint64(id), Generation: 1, Handler: handler}); err != nil {
		t.Fatal(err)
	}
	address := "unix:" + filepath.Join(t.TempDir(), "s")
	l, err := rpc.Listen(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = s.Serve(l) }()
	c, err := objrpc.Dial(t.Context(), rpc.ClientOptions{Address: address, Service: uint64(id), Generation: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	if err := c.ReadObject(t.Context(), oid, 0, int64(len(content)), w); err != nil ||
		!bytes.Equal(w.got.Bytes(), content) {
		t.Errorf("got %d of %d bytes, %v", w.got.Len(), len(content), err)
	}
}
