package namerpc_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"reflect"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/cluster/clustertest"
	"ostor/internal/fault"
	"ostor/internal/rpc"
	"ostor/internal/rpc/wire"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testcluster"
	"ostor/nameserver"
	"ostor/nameserver/namerpc"
)

// id is the service id of the name server in these tests.
const id = cluster.ServiceID(0x0800000000000000)

// serve serves srv on a Unix socket. It returns a client, and the plain rpc client below that.
func serve(t testing.TB, srv cluster.NameServer) (*namerpc.Client, *rpc.Client) {
	t.Helper()
	return serveHandler(t, namerpc.Handler(srv))
}

// serveHandler serves h on a Unix socket until the test ends. It returns a client, and the plain
// rpc client below that.
func serveHandler(t testing.TB, h rpc.Handler) (*namerpc.Client, *rpc.Client) {
	t.Helper()
	s := rpc.NewServer(rpc.ServerOptions{})
	if err := s.Register(rpc.Service{ID: uint64(id), Generation: 1, Handler: h}); err != nil {
		t.Fatal(err)
	}
	addr := "unix:" + filepath.Join(t.TempDir(), "s")
	l, err := rpc.Listen(context.Background(), addr)
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = s.Serve(l) }()
	rc, err := rpc.Dial(context.Background(), rpc.ClientOptions{Address: addr, Service: uint64(id), Generation: 1})
	if err != nil {
		t.Fatal(err)
	}
	c := namerpc.New(rc)
	t.Cleanup(func() {
		_ = c.Close()
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if err := s.Close(ctx); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	return c, rc
}

// TestConformance runs the conformance tests of cluster.NameServer on a real name server, through a
// socket.
func TestConformance(t *testing.T) {
	t.Parallel()
	clustertest.NameServer(t, func(t *testing.T) clustertest.NameServerSetup {
		links := clustertest.NewLinks()
		clock := fake.NewClock()
		srv := testcluster.Start(t, testcluster.Options{Standalone: true, FakeObjects: links,
			Name: func(o *nameserver.Options) { o.Clock = clock.Now }}).Names[0]
		c, _ := serve(t, srv)
		return clustertest.NameServerSetup{Server: c, Links: links, Advance: clock.Advance, Collect: srv.CollectNow}
	})
}

// fixed is a name server that answers LOOKUP, LIST and CREATE_BUCKET with the values in its fields.
type fixed struct {
	cluster.NameServer
	entry  cluster.Entry
	page   cluster.ListPage
	bucket cluster.Bucket
	err    error
}

func (f *fixed) Lookup(context.Context, cluster.LookupRequest) (cluster.Entry, error) {
	return f.entry, f.err
}
func (f *fixed) List(context.Context, cluster.ListRequest) (cluster.ListPage, error) {
	return f.page, f.err
}
func (f *fixed) CreateBucket(context.Context, cluster.Bucket) (cluster.Bucket, error) {
	return f.bucket, f.err
}

// TestErrors checks that errors reach the client with their kind and text.
func TestErrors(t *testing.T) {
	t.Parallel()
	f := &fixed{
		bucket: cluster.Bucket{Name: "taken", ID: 9, Created: time.UnixMilli(5).UTC()},
		err:    fault.New(fault.Exists, "bucket is taken"),
	}
	c, raw := serve(t, f)
	// If the name is taken, CreateBucket must return the existing bucket together with the error.
	if b, err := c.CreateBucket(t.Context(), cluster.Bucket{Name: "taken"}); !errors.Is(err, fault.Exists) ||
		!reflect.DeepEqual(b, f.bucket) {
		t.Errorf("got %+v, %v", b, err)
	}
	f.err = fault.New(fault.Precondition, "ETag differs")
	if _, err := c.Lookup(t.Context(), cluster.LookupRequest{}); !errors.Is(err, fault.Precondition) ||
		err.Error() != "LOOKUP: ETag differs" {
		t.Errorf("got %v", err)
	}
	// Malformed requests and unknown operations return an error without a panic, and the connection
	// stays usable.
	for op := range uint16(60) {
		_, err := raw.Call(t.Context(), op, []byte{0xff}, nil)
		if k := fault.KindOf(err); k != fault.Invalid && k != fault.NotSupported {
			t.Errorf("operation %d: got %v", op, err)
		}
	}
}

// TestLargePage lists a page of about 3 MB, which must be split into several messages on the
// connection.
func TestLargePage(t *testing.T) {
	t.Parallel()
	f := &fixed{}
	for i := range 1000 {
		f.page.Entries = append(
			f.page.Entries,
			cluster.Entry{
				Key:      string(make([]byte, 1024)),
				Size:     int64(i),
				UserMeta: []cluster.Header{{Name: "m", Value: string(make([]byte, 2000))}},
			},
		)
	}
	c, _ := serve(t, f)
	got, err := c.List(t.Context(), cluster.ListRequest{})
	if err != nil || !reflect.DeepEqual(got, f.page) {
		t.Errorf("got %d entries, %v", len(got.Entries), err)
	}
}

func BenchmarkLookup(b *testing.B) {
	f := &fixed{
		entry: cluster.Entry{
			Key:     "photos/2026/11/img_0001.jpg",
			ETag:    "9e107d9d372bb6826bd81d3542a419d6",
			Size:    4096,
			Content: cluster.Link{Server: 1, Object: cluster.ObjectID{1}},
			Headers: []cluster.Header{{Name: "content-type", Value: "image/jpeg"}},
		},
	}
	c, _ := serve(b, f)
	b.ReportAllocs()
	for b.Loop() {
		if _, err := c.Lookup(b.Context(), cluster.LookupRequest{Bucket: 1, Key: f.entry.Key}); err != nil {
			b.Fatal(err)
		}
	}
}

// counting has three writers that write numbered records until they are stopped. A writer sends its
// record i only after two others are acknowledged: its own record i-1, and record i of the previous
// writer. So any state of one moment has no gaps, and no writer is ahead of the previous.
type counting struct {
	ns    cluster.NameServer
	acked [3]atomic.Int64 // number of acknowledged records of each writer
}

// run is the loop of writer w. It ends when stop is closed.
func (c *counting) run(t *testing.T, w int, stop <-chan struct{}) {
	for i := int64(0); ; i++ {
		// Wait until the previous writer has its record i.
		for w > 0 && c.acked[w-1].Load() <= i {
			select {
			case <-stop:
				return
			default:
				runtime.Gosched()
			}
		}
		select {
		case <-stop:
			return
		default:
		}
		// The records of the writers 0, 1 and 2 have the prefixes /a/, /b/ and /c/.
		name := fmt.Sprintf("/%c/%08d", 'a'+w, i)
		if err := c.ns.ApplyRecords(context.Background(),
			[]cluster.RecordChange{{Name: name, Value: bytes.Repeat([]byte{byte(i)}, 100)}}); err != nil {
			t.Error(err)
			return
		}
		c.acked[w].Store(i + 1)
	}
}

// TestLiveBackup makes backups of a name server over a socket while three writers work, and
// restores them. Each backup must show the records that were durable at one moment during the
// backup.
func TestLiveBackup(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	options := testcluster.Options{Standalone: true, FakeObjects: clustertest.NewLinks(),
		Name: func(o *nameserver.Options) { o.MemtableBytes = 128 << 10 }}
	srv := testcluster.Start(t, options).Names[0]
	c, rc := serveHandler(t, namerpc.WithBackup(namerpc.Handler(srv), srv.AnswerBackup(id)))
	work := &counting{ns: c}
	stop := make(chan struct{})
	var wg sync.WaitGroup
	for w := range work.acked {
		wg.Go(func() { work.run(t, w, stop) })
	}

	// Take four backups.
	type taken struct {
		before, after [3]int64 // acknowledged records of each writer when the backup began and ended
		bytes         []byte
	}
	var backups []taken
	for len(backups) < 4 && !t.Failed() {
		var b taken
		for w := range work.acked {
			b.before[w] = work.acked[w].Load()
		}
		if n := int64(len(backups)); b.before[2] < 100*n { // let the writers work between two backups
			time.Sleep(time.Millisecond)
			continue
		}
		var buf bytes.Buffer
		if err := c.Backup(ctx, &buf); err != nil {
			t.Fatal(err)
		}
		for w := range work.acked {
			b.after[w] = work.acked[w].Load()
		}
		b.bytes = buf.Bytes()
		backups = append(backups, b)
	}
	close(stop)
	wg.Wait()

	// A request must be empty or have the id of a backup, so one of a single byte is invalid.
	if _, err := rc.Call(ctx, wire.OpBackup, []byte("x"), nil); !errors.Is(err, fault.Invalid) {
		t.Errorf("a request that is not empty: %v", err)
	}

	// Restore each backup, and count the records of each writer.
	options.Generation = 2 // a restore needs a later generation than the backup has
	for n, b := range backups {
		elsewhere := testcluster.New(t, options)
		opts, err := elsewhere.NameOptions(ctx, 0)
		must.Succeed(t, err)
		if _, err := nameserver.Restore(ctx, opts, id,
			func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(b.bytes)), nil }); err != nil {
			t.Fatalf("backup %d: %v", n, err)
		}
		must.Succeed(t, elsewhere.StartAll(ctx))
		s := elsewhere.Names[0]
		var got [3]int64
		for w := range got {
			// The records of each writer must be numbered from 0, without gaps.
			prefix := fmt.Sprintf("/%c/", 'a'+w)
			after := ""
			for more := true; more; {
				var list []cluster.Record
				list, more, err = s.ListRecords(ctx, prefix, after, 1000)
				if err != nil {
					t.Fatal(err)
				}
				for _, r := range list {
					if want := fmt.Sprintf("%s%08d", prefix, got[w]); r.Name != want {
						t.Fatalf("backup %d: %s, want %s", n, r.Name, want)
					}
					got[w]++
					after = r.Name
				}
			}
			// The writer's number of records must be one that it had at some moment during the
			// backup. One more record may have been durable without being acknowledged yet.
			if got[w] < b.before[w] || got[w] > b.after[w]+1 {
				t.Errorf("backup %d: writer %d has %d records, at the beginning %d were acknowledged, at the end %d", n,
					w, got[w], b.before[w], b.after[w])
			}
		}
		// Each writer sends its record number i only after the previous writer's was acknowledged.
		// So no writer may have more records than the previous one.
		if got[1] > got[0] || got[2] > got[1] {
			t.Errorf("backup %d: %v: a record is there without one that was acknowledged before it was sent", n, got)
		}
	}
}

// TestBackupNotSupported calls a server that cannot make backups.
func TestBackupNotSupported(t *testing.T) {
	t.Parallel()
	c, _ := serveHandler(t, namerpc.Handler(nil))
	if err := c.Backup(t.Context(), io.Discard); !errors.Is(err, fault.NotSupported) {
		t.Errorf("got %v", err)
	}
}
