package objserver

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/cluster/clustertest"
	"ostor/internal/testkit/cleanup"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/longtest"
)

// remote is an object server as a Neighbour sees it. It counts the bytes that it sends.
type remote struct {
	*Server
	sent atomic.Int64
}

func (r *remote) Ping(context.Context) error { return nil }
func (r *remote) Close() error               { return nil }

func (r *remote) ReadObject(ctx context.Context, id cluster.ObjectID, offset, length int64, w io.Writer) error {
	r.sent.Add(length)
	return r.Server.ReadObject(ctx, id, offset, length, w)
}

// connect returns a Neighbour that reads the files of s in fs.
func connect(t *testing.T, s *Server, fs fsbackend.FS) (*Neighbour, *remote) {
	r := &remote{Server: s}
	n := NewNeighbours(fs).Connect(r, testDir, testID)
	cleanup.Register(t, func() { _ = n.Close() })
	return n, r
}

// TestNeighbourConformance runs the contract of an object server through a Neighbour, which reads
// the server's files itself.
func TestNeighbourConformance(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "runs the contract a second time")
	clustertest.RunObjectServer(t, func(t *testing.T) cluster.ObjectServer {
		fs := newFS(t)
		opts := testOptions(fs, &fake.Owner{Gen: 1})
		opts.Geometry = nil
		opts.MemtableBytes = 1 << 20
		s := open(t, opts)
		cleanup.Register(t, func() {
			if err := s.Close(context.Background()); err != nil {
				t.Error(err)
			}
		})
		n, _ := connect(t, s, fs)
		// Make the timeouts so long that a slow machine cannot reach them. Other tests cover them.
		s.pinLonger = time.Hour
		n.within = time.Hour
		n.reader.timeout = time.Hour
		return n
	})
}

// slowClient calls a function before each write.
type slowClient struct {
	bytes.Buffer
	before func()
}

func (c *slowClient) Write(b []byte) (int, error) {
	c.before()
	return c.Buffer.Write(b)
}

// TestNeighbour reads an object from the files of its server. After the first bytes the object is
// deleted, and others are written. They must not get its blocks before the read has ended.
func TestNeighbour(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fs := newFS(t)
		s := openChecked(t, testOptions(fs, &fake.Owner{Gen: 1}))
		neighbour, server := connect(t, s, fs)
		data := content(1, 3<<20)
		id := create(t, s, data)
		client := &slowClient{}
		// Before its first write, the client deletes the object. Before each write, it creates
		// another object, which could take the freed blocks.
		client.before = func() {
			time.Sleep(time.Second)
			if client.Len() == 0 {
				if err := s.DeleteObjects(t.Context(), []cluster.ObjectID{id}); err != nil {
					t.Error(err)
				}
			}
			create(t, s, content(2+client.Len(), 3<<20))
		}
		err := neighbour.ReadObject(t.Context(), id, 0, int64(len(data)), client)
		if err != nil || !bytes.Equal(client.Bytes(), data) || server.sent.Load() > 0 {
			t.Errorf("%d bytes, %d of them from the server: %v", client.Len(), server.sent.Load(), err)
		}
		time.Sleep(pinFor)
		synctest.Wait() // let the pin expire, or the final check of the server would report it
	})
}

// TestNeighbourGivesUp checks that a Neighbour, which reads a server's files itself, lets the
// server send the rest in two cases: the client is so slow that the pin may expire, or the files
// seem to have wrong bytes.
func TestNeighbourGivesUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fs := newFS(t)
		s := openChecked(t, testOptions(fs, &fake.Owner{Gen: 1}))
		data := content(1, 3<<20)
		id := create(t, s, data)

		// Only a copy of the file system is damaged, so the server can still read the object.
		damaged := fs.CrashClone(memfs.Everything)
		flipBit(t, damaged, s, id, 2<<20)
		for name, test := range map[string]struct {
			fs fsbackend.FS
			// The client's pause before each write. Two pauses of 6 s are longer than readWithin.
			slow time.Duration
		}{"slow client": {fs, 6 * time.Second}, "wrong bytes": {damaged, 0}} {
			n, r := connect(t, s, test.fs)
			c := &slowClient{before: func() { time.Sleep(test.slow) }}
			err := n.ReadObject(t.Context(), id, 0, int64(len(data)), c)
			if err != nil || !bytes.Equal(c.Bytes(), data) {
				t.Errorf("%s: %d bytes: %v", name, c.Len(), err)
			}
			if sent := r.sent.Load(); sent == 0 || sent == int64(len(data)) {
				t.Errorf("%s: the server sent %d bytes, want a part", name, sent)
			}
		}
		time.Sleep(pinFor) // let the pins expire, or the final check of the server would report them
	})
}

// hungFS is a mount whose reads block until the channel answers is closed.
type hungFS struct {
	fsbackend.FS
	answers chan struct{}
}

type hungFile struct {
	fsbackend.File
	fs *hungFS
}

func (f *hungFS) OpenRead(name string) (fsbackend.File, error) {
	h, err := f.FS.OpenRead(name)
	return &hungFile{h, f}, err
}

func (f *hungFile) ReadAt(b []byte, off int64) (int, error) {
	<-f.fs.answers
	return f.File.ReadAt(b, off)
}

// TestNeighbourOnHungMount checks that a read from a hung mount times out like a call to a server,
// and that the next read goes to the server.
func TestNeighbourOnHungMount(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fs := newFS(t)
		s := openChecked(t, testOptions(fs, &fake.Owner{Gen: 1}))
		id := create(t, s, content(1, 3<<20))
		hung := &hungFS{fs, make(chan struct{})}
		n, r := connect(t, s, hung)
		free := n.reader.bufs.left.Load()
		begin := time.Now()
		err := n.ReadObject(t.Context(), id, 0, 3<<20, io.Discard)
		took := time.Since(begin)
		if !errors.Is(err, os.ErrDeadlineExceeded) || took != mountTimeout || r.sent.Load() > 0 {
			t.Errorf("after %v: %v", took, err)
		}
		if err := n.ReadObject(t.Context(), id, 0, 3<<20, io.Discard); err != nil || r.sent.Load() != 3<<20 {
			t.Errorf("the next read: the server sent %d bytes: %v", r.sent.Load(), err)
		}

		// When the mount answers again, the abandoned reads must give their buffers back.
		close(hung.answers)
		synctest.Wait()
		if left := n.reader.bufs.left.Load(); left != free {
			t.Errorf("%d of %d buffers came back", left, free)
		}
		time.Sleep(pinFor) // let the pin expire, or the final check of the server would report it
	})
}

// TestOtherHostOnHungMount checks that a read from a hung mount falls back to a server on another
// host, because that server has its own mount.
func TestOtherHostOnHungMount(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fs := newFS(t)
		s := openChecked(t, testOptions(fs, &fake.Owner{Gen: 1}))
		id := create(t, s, content(1, 3<<20))
		hung := &hungFS{fs, make(chan struct{})}
		n, r := connect(t, s, hung)
		n.otherHost = true
		if err := n.ReadObject(t.Context(), id, 0, 3<<20, io.Discard); err != nil || r.sent.Load() != 3<<20 {
			t.Errorf("the server sent %d bytes: %v", r.sent.Load(), err)
		}
		close(hung.answers)
		time.Sleep(pinFor) // let the pin expire, or the final check of the server would report it
	})
}
