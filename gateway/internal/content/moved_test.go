package content

import (
	"bytes"
	"context"
	"io"
	"testing"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// shrinking is a cluster whose object servers are removed one after the other.
type shrinking struct{ *fakeCluster }

// leavingServer is an object server with one object. It stops when a read reaches the offset in the
// field "until".
type leavingServer struct {
	cluster.ObjectServer
	bytes []byte
	until int64
}

func (s *leavingServer) ReadObject(_ context.Context, _ cluster.ObjectID, offset, length int64, w io.Writer) error {
	end := min(offset+length, s.until)
	if offset < end {
		if _, err := w.Write(s.bytes[offset:end]); err != nil {
			return err
		}
	}
	if end < offset+length {
		return fault.New(fault.Unavailable, "the server has stopped")
	}
	return nil
}

// ObjectServer returns a server with the bytes 0 to 99. Server 1 stops after 30 of them, server 2
// after 60, and server 3 serves all.
func (shrinking) ObjectServer(id cluster.ServiceID) (cluster.ObjectServer, error) {
	all := make([]byte, 100)
	for i := range all {
		all[i] = byte(i)
	}
	stopsAt := []int64{1: 30, 2: 60, 3: 100} // by the server's number, which is in the id's low bits
	return &leavingServer{bytes: all, until: stopsAt[id&3]}, nil
}

// TestMovedWhileRead reads an object that moves twice during the read.
func TestMovedWhileRead(t *testing.T) {
	t.Parallel()
	store := newStore(shrinking{new(fakeCluster)})
	link := func(n uint64) cluster.Link {
		return cluster.Link{Server: cluster.NewServiceID(cluster.TypeObject, n), Object: cluster.ObjectID{byte(n)}}
	}
	// The read wants 90 bytes from offset 10. Server 1 stops at offset 30, and server 2 at
	// offset 60. So the read gets all bytes only if the object moves on to server 3.
	const offset, length = 10, 90
	for lastServer, wantBytes := range map[uint64]int{3: length, 2: 60 - offset} {
		server := uint64(1)
		var got bytes.Buffer
		err := store.readLink(t.Context(), link(1), offset, length, &got, func() (cluster.Link, error) {
			server = min(server+1, lastServer)
			return link(server), nil
		})
		succeeded := err == nil
		wantSuccess := lastServer == 3
		if succeeded != wantSuccess || got.Len() != wantBytes {
			t.Errorf("moved to %d: %d bytes, %v", lastServer, got.Len(), err)
		}
		// Each byte of the object has its own offset as its value.
		for i, b := range got.Bytes() {
			if int(b) != i+offset {
				t.Fatalf("byte %d is %d", i, b)
			}
		}
	}
}

// TestPieceMovedWhileRead reads a range of a part with three pieces. The second one moves during
// the read, and the range ends in the third.
func TestPieceMovedWhileRead(t *testing.T) {
	t.Parallel()
	store := newStore(shrinking{new(fakeCluster)})
	// part returns a part whose second piece is on the given server. Server 3 serves whole pieces,
	// and server 2 stops in the middle of one.
	part := func(second uint64) cluster.Part {
		p := cluster.Part{Size: 300}
		for _, n := range []uint64{3, second, 3} {
			server := cluster.NewServiceID(cluster.TypeObject, n)
			p.Pieces = append(p.Pieces, cluster.Piece{Size: 100, Content: cluster.Link{Server: server}})
		}
		return p
	}
	var got bytes.Buffer
	old := part(2)
	const offset, length = 90, 150
	err := store.readPart(t.Context(), &old, offset, length, &got, func() ([]cluster.Part, error) {
		return []cluster.Part{part(3)}, nil
	})
	if err != nil || got.Len() != length {
		t.Fatalf("%d bytes, %v", got.Len(), err)
	}
	// Each piece consists of the bytes 0 to 99.
	for i, b := range got.Bytes() {
		if int(b) != (i+offset)%100 {
			t.Fatalf("byte %d is %d", i, b)
		}
	}
}

// TestRefusedGuard checks that a write succeeds on another object server if the name server refuses
// its guard, because the first server is being removed.
func TestRefusedGuard(t *testing.T) {
	t.Parallel()
	c := new(fakeCluster)
	s := &removing{c, 0}
	store := newStore(s)
	// Guards are refused until the gateway has refreshed its list of the volume's servers.
	c.onGuard = func() error {
		if s.refreshed == 0 {
			return fault.New(fault.GuardGone, "the server is being removed")
		}
		return nil
	}
	if _, err := store.Put(t.Context(), Target{Names: c.names()}, []byte("x")); err != nil || s.refreshed != 1 {
		t.Errorf("refreshed %d times, %v", s.refreshed, err)
	}
}

// removing is a cluster that counts the calls of RetryMoved, with which the gateway refreshes its
// list of the volume's servers.
type removing struct {
	*fakeCluster
	refreshed int
}

func (s *removing) RetryMoved(context.Context, int, error) bool {
	s.refreshed++
	return true
}

// TestDiscardsTogether discards a part with many pieces whose guards have expired. Each object
// server must be asked only once, because it may be unreachable.
func TestDiscardsTogether(t *testing.T) {
	t.Parallel()
	c := &frozen{new(fakeCluster), map[cluster.ServiceID]int{}}
	store := newStore(c)
	p := cluster.Part{Pieces: make([]cluster.Piece, 100)}
	for i := range p.Pieces {
		p.Pieces[i].Content = cluster.Link{Server: cluster.ServiceID(1 + i%2), Object: cluster.NewObjectID()}
	}
	store.discard(t.Context(), Target{Names: c.names()}, linksOf(p)...)
	if c.asked[1] != 1 || c.asked[2] != 1 {
		t.Errorf("the object servers were asked this often: %v", c.asked)
	}
}

// frozen is a cluster whose object servers do not answer. It counts how often each of them was
// asked.
type frozen struct {
	*fakeCluster
	asked map[cluster.ServiceID]int
}

func (f *frozen) ObjectServer(id cluster.ServiceID) (cluster.ObjectServer, error) {
	f.asked[id]++
	return nil, fault.New(fault.Unavailable, "it does not answer")
}
