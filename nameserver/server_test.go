package nameserver

import (
	"context"
	"errors"
	"flag"
	"log/slog"
	"testing"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/cluster/clustertest"
	"ostor/internal/fault"
	"ostor/internal/testkit/cleanup"
	"ostor/internal/testkit/fake"
)

var rewriteFlag = flag.Bool("rewrite", false, "write the golden files of the current formats")

const testDir = "services/0800000000000000"

// site is the environment of a name server. It survives restarts of the server.
type site struct {
	fs         fsbackend.FS
	links      *clustertest.Links
	clock      *fake.Clock
	generation uint64
	owner      *fake.Owner
	opts       Options
}

// newSite returns the environment for a new name server on fs, and creates the service's directory.
// The server will delete garbage without a delay.
func newSite(fs fsbackend.FS) *site {
	_ = fs.MkdirAll(testDir) // if this fails, Open fails too
	// Sync the two directories above testDir, so that it survives a simulated crash.
	_ = fs.SyncDir("")
	_ = fs.SyncDir("services")
	return &site{fs: fs, links: clustertest.NewLinks(), clock: fake.NewClock(),
		opts: Options{SegmentBytes: 1 << 20, LogBytes: 8 << 20, GarbageDelay: -1}}
}

// open starts the server's next generation. clean says that the previous generation was closed
// without an error.
func (st *site) open(ctx context.Context, clean bool) (*Server, error) {
	prior := st.generation
	st.generation++
	st.owner = &fake.Owner{Gen: st.generation}
	if clean {
		st.owner.Prior = prior
	}
	o := st.opts
	o.FS = st.fs
	o.Dir = testDir
	o.Owner = st.owner
	o.Objects = st.links
	o.Clock = st.clock.Now
	o.Logger = slog.New(slog.DiscardHandler)
	return Open(ctx, o)
}

// mustOpen starts the server's next generation. clean says that the previous one was closed without
// an error. At the end of the test it checks all invariants and closes the server.
func (st *site) mustOpen(t testing.TB, clean bool) *Server {
	t.Helper()
	s, err := st.open(context.Background(), clean)
	if err != nil {
		t.Fatalf("open: %v", err)
	}
	cleanup.Register(t, func() {
		err := s.Check(context.Background())
		// These two errors come from a server that the test has closed or killed.
		closed := errors.Is(err, fault.Unavailable) || errors.Is(err, fault.Stale)
		if err != nil && !closed {
			t.Errorf("check: %v", err)
		}
		_ = s.Close(context.Background())
	})
	return s
}

// kill ends a server like kill -9: it writes nothing more, and answers no more requests.
func (st *site) kill(s *Server) {
	st.owner.Lose()
	_ = s.Close(context.Background())
}

func TestConformance(t *testing.T) {
	t.Parallel()
	const noCleanStop = false
	clustertest.NameServer(t, func(t *testing.T) clustertest.NameServerSetup {
		st := newSite(memfs.New())
		s := st.mustOpen(t, noCleanStop)
		return clustertest.NameServerSetup{Server: s, Links: st.links, Advance: st.clock.Advance, Collect: s.CollectNow}
	})
}

// TestCloseWhileFull checks that Close does not wait for an update that waits for free space.
func TestCloseWhileFull(t *testing.T) {
	t.Parallel()
	const noCleanStop = false
	fsys := memfs.New()
	s, err := newSite(fsys).open(t.Context(), noCleanStop)
	if err != nil {
		t.Fatal(err)
	}
	fsys.SetRefusing(true)
	created := make(chan error)
	go func() {
		_, err := s.CreateBucket(context.Background(), cluster.Bucket{Name: "photos", ID: 1, Owner: 5})
		created <- err
	}()
	// Room returns an error once the engine has noticed that the disk is full.
	for s.store.Room() == nil {
		time.Sleep(time.Millisecond)
	}
	if err := s.Close(t.Context()); err == nil {
		t.Error("close returned nil, so the lease would be released")
	}
	if err := <-created; err == nil {
		t.Error("the bucket was created")
	}
}

// put writes a key as a gateway does: it guards a new object of one byte, and gives it the name.
func put(t testing.TB, st *site, s *Server, bucket cluster.BucketID, key string, v cluster.Versioning) cluster.Entry {
	t.Helper()
	const objectServer = 1
	ctx := context.Background()
	l := st.links.Make(objectServer)
	if err := s.Guard(ctx, cluster.Guard{Bucket: bucket, Key: key, Content: l, Timeout: time.Minute}); err != nil {
		t.Fatal(err)
	}
	e, err := s.CreateEntry(ctx, cluster.CreateEntryRequest{Bucket: bucket, Versioning: v,
		Entry: cluster.Entry{Key: key, Modified: st.clock.Now(), Size: 1, Content: l, ETag: "x"}})
	if err != nil {
		t.Fatal(err)
	}
	return e
}

// remove deletes the current object of a key.
func remove(t testing.TB, s *Server, bucket cluster.BucketID, key string) {
	t.Helper()
	r := cluster.DeleteEntryRequest{Bucket: bucket, Key: key}
	if _, err := s.DeleteEntry(context.Background(), r); err != nil {
		t.Fatal(err)
	}
}
