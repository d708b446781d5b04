package daemon

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/rpc"
	"ostor/objserver/objrpc"
)

// TestCutOffStopReleases stops a name server without time for its last checkpoint. It checks that
// another host can start the server without waiting, because the log is complete and the owner has
// released the lease.
func TestCutOffStopReleases(t *testing.T) {
	t.Parallel()
	tmp := t.TempDir()
	dir := filepath.Join(tmp, "s3")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	first := testHost(t, dir, filepath.Join(tmp, "one"))
	second := testHost(t, dir, filepath.Join(tmp, "two"))
	v, err := InitVolume(first.FS, first.Config)
	if err != nil {
		t.Fatal(err)
	}
	start := func(e *Env) *Service {
		t.Helper()
		top, err := e.Topology(v)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = top.Close() })
		s, err := StartName(t.Context(), e, v.Names[0], top)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	s := start(first)
	if err := s.Name.ApplyRecords(t.Context(), []cluster.RecordChange{{Name: "/u/1", Value: []byte("x")}}); err != nil {
		t.Fatal(err)
	}

	// Stop the server with a context that has ended already.
	late, cancel := context.WithCancel(t.Context())
	cancel()
	// A quick stop may succeed before it notices the cancelled context.
	if err := s.Stop(late); err != nil && !errors.Is(err, context.Canceled) {
		t.Errorf("stopped without time: got %v", err)
	}
	s = start(second)
	const fromStart, limit = "", 10
	if list, _, err := s.Name.ListRecords(t.Context(), "/u/", fromStart, limit); err != nil || len(list) != 1 {
		t.Errorf("%d records on the other host, %v; want 1", len(list), err)
	}
	if err := s.Stop(context.Background()); err != nil {
		t.Error(err)
	}
}

// gate is an io.Reader and io.Writer that blocks until open is closed. It closes reached at its
// first use.
type gate struct {
	reached, open chan struct{}
	once          sync.Once
}

func newGate() *gate { return &gate{reached: make(chan struct{}), open: make(chan struct{})} }

func (g *gate) pass() {
	g.once.Do(func() { close(g.reached) })
	<-g.open
}

func (g *gate) Read([]byte) (int, error) {
	g.pass()
	return 0, io.EOF
}
func (g *gate) Write(p []byte) (int, error) {
	g.pass()
	return len(p), nil
}

// TestHandOver hands an object server over during a slow upload and a download that never ends. It
// checks that the server keeps answering while it waits for the upload, and that it aborts the
// download without failing. Another host then continues without a takeover.
func TestHandOver(t *testing.T) {
	t.Parallel()
	tmp := t.TempDir()
	ctx := t.Context()
	dir := filepath.Join(tmp, "s3")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(os.Mkdir(dir, 0o700))
	first := testHost(t, dir, filepath.Join(tmp, "one"))
	second := testHost(t, dir, filepath.Join(tmp, "two"))
	v, err := InitVolume(first.FS, first.Config)
	must(err)
	id := v.Objects()[0]
	s, err := StartObject(ctx, first, id)
	must(err)
	c, err := objrpc.Dial(ctx, rpc.ClientOptions{Address: s.Addr, Service: uint64(id), Generation: 1})
	must(err)
	defer c.Close()
	content := bytes.Repeat([]byte("large"), 1<<20)
	// create uploads the first size bytes of content. The upload does not finish until the reader
	// in the argument "end" returns EOF.
	create := func(object cluster.ObjectID, size int, end io.Reader) error {
		_, err := c.CreateObject(ctx, object, int64(size), io.MultiReader(bytes.NewReader(content[:size]), end))
		return err
	}
	old := cluster.NewObjectID()
	slow := cluster.NewObjectID()
	late := cluster.NewObjectID()
	must(create(old, len(content), http.NoBody))

	// Begin the handover while a download and an upload are blocked.
	reader := newGate()
	body := newGate()
	downloaded := make(chan error)
	uploaded := make(chan error)
	stopped := make(chan error)
	go func() { downloaded <- c.ReadObject(ctx, old, 0, int64(len(content)), reader) }()
	go func() { uploaded <- create(slow, len(content), body) }()
	<-reader.reached
	<-body.reached
	go func() { stopped <- s.HandOver(ctx) }()
	// Wait long enough to show that no call is aborted or refused while the upload runs.
	time.Sleep(2 * abortCallsAfter)
	must(create(late, 100, http.NoBody))

	// Once the upload is done, the handover ends, although the download is still blocked.
	close(body.open)
	must(<-uploaded)
	must(<-stopped)
	close(reader.open)
	if err := <-downloaded; fault.KindOf(err) != fault.Unavailable {
		t.Errorf("the download ends with %v", err)
	}

	// The second host must have all three objects.
	s, err = StartObject(ctx, second, id)
	must(err)
	for object, size := range map[cluster.ObjectID]int{old: len(content), slow: len(content), late: 100} {
		var got bytes.Buffer
		must(s.Bytes.ReadObject(ctx, object, 0, int64(size), &got))
		if !bytes.Equal(got.Bytes(), content[:size]) {
			t.Errorf("an object of %d bytes has changed", size)
		}
	}
	must(s.HandOver(ctx))
}
