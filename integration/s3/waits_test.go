package s3

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/gateway"
	"ostor/internal/cluster/clustertest"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testcluster"
	"ostor/internal/testkit/testgateway"
	"ostor/nameserver"
	"ostor/objserver"
)

// mountDelay is the simulated time that each read, write and sync takes in the tests of this file.
// Nothing else takes any time, so the duration of a request shows how many operations of the mount
// it has waited for, one after the other.
const mountDelay = 5 * time.Millisecond

// waitCase says how often a PUT and a GET of an object of some size may wait for the mount, one
// wait after the other. Making something durable takes two waits: a write and its sync.
type waitCase struct {
	size           int
	put, putOnFUSE int
	get            int
}

// TestWaits checks how many operations of the mount a PUT and a GET must wait for, one after the
// other. That number decides their latency on a slow file system.
func TestWaits(t *testing.T) {
	t.Parallel()
	// Each case has the object's size, and the waits of a PUT, of a PUT on FUSE, and of a GET.
	testWaits(t, []waitCase{
		// The smallest objects need only one durable step, which stores the name.
		{0, 2, 2, 0}, {2 << 10, 2, 2, 0},
		// Small objects need a second step, which stores the object's record before the name.
		{16 << 10, 4, 4, 0}, {64 << 10, 4, 4, 0},
		// Larger objects need a third step, which writes their blocks before the record is stored.
		{100 << 10, 6, 7, 2}, {1 << 20, 6, 7, 1}, {3<<20 + 5, 6, 6, 1},
	})
}

// TestWaitsOfLargeObjects checks how many operations of the mount a request must wait for, one
// after the other. It covers large objects and multipart uploads.
func TestWaitsOfLargeObjects(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "moves a gigabyte")
	// Each case has the object's size, and the waits of a PUT, of a PUT on FUSE, and of a GET.
	testWaits(t, []waitCase{{8 << 20, 6, 6, 2}, {64 << 20, 9, 16, 4}})

	// An upload of 8 MiB as a part may wait 6 times, as a PUT of that size may. Reading 8 such
	// parts may wait 4 times, as a GET of 64 MiB may. Encryption must add no waits.
	synctest.Test(t, func(t *testing.T) {
		const fuse = true
		s := newSlowSite(t, fuse)
		part := string(clustertest.Content(1, 8<<20))
		for _, header := range [][]string{nil, {"X-Amz-Server-Side-Encryption: AES256"}} {
			created, _ := s.count("POST", "/slow/parts?uploads", "", header...)
			upload := "/slow/parts?uploadId=" + created.between("UploadId")
			list := ""
			for n := 1; n <= 8; n++ {
				a, waits := s.count("PUT", fmt.Sprintf("%s&partNumber=%d", upload, n), part)
				// The first part may wait longer, because it also creates pool files.
				if n > 1 && waits > 6 {
					t.Errorf("part %d with %v: %d waits", n, header, waits)
				}
				etag := a.header["ETag"][0] //nolint:staticcheck // the gateway spells it as S3 does
				list += fmt.Sprintf("<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", n, etag)
			}
			s.count("POST", upload, "<CompleteMultipartUpload>"+list+"</CompleteMultipartUpload>")
			if a, n := s.count("GET", "/slow/parts", ""); n > 4 || a.body != strings.Repeat(part, 8) {
				t.Errorf("GET of 8 parts with %v: %d waits, or wrong bytes", header, n)
			}
		}
	})
}

// testWaits checks the cases in simulated time, on an ordinary mount and on one that behaves like
// FUSE.
func testWaits(t *testing.T, cases []waitCase) {
	for _, fuse := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s := newSlowSite(t, fuse)
			for _, c := range cases {
				body := string(clustertest.Content(1, c.size))
				var put, get int
				var got answer
				// Only the second round counts. In the first, the servers create pool files, and
				// learn that the mount is slow.
				for range 2 {
					_, put = s.count("PUT", "/slow/object", body)
					got, get = s.count("GET", "/slow/object", "")
				}
				if fuse {
					c.put = c.putOnFUSE
				}
				t.Logf("%d bytes, FUSE %t: PUT waits %d times, and GET %d times", c.size, fuse, put, get)
				if put > c.put || get > c.get || got.body != body {
					t.Errorf("want at most %d and %d, and the same bytes", c.put, c.get)
				}
			}
		})
	}
}

// slowSite is a site whose mount delays each read, write and sync by mountDelay. It has the bucket
// "slow". It uses no network, so that it can run in simulated time.
type slowSite struct{ *site }

// newSlowSite starts a slowSite. With fuse, each file takes only one write or sync at a time, as on
// a FUSE mount.
func newSlowSite(t *testing.T, fuse bool) slowSite {
	fs := memfs.New()
	const seed = 1
	delays := faultfs.New(fs, seed)
	var mount fsbackend.FS = delays
	if fuse {
		mount = lockingFS{delays}
	}
	s := slowSite{newSiteWithoutGateway(t, testcluster.Options{FS: fs, FullSize: true,
		Name: func(o *nameserver.Options) {
			o.FS = mount
			// Without a delay, the garbage collector would poll 3,000 times during the minute that
			// slowSite.count sleeps before each request.
			o.GarbageDelay = time.Second
		},
		Object: func(o *objserver.Options) {
			o.FS = mount
			o.BufferBytes = 128 << 20
			// Negative intervals turn these background tasks off.
			o.JanitorEvery = -1
			o.ScrubEvery = -1
		}})}
	g, err := testgateway.New(s.topology, gateway.Options{Accounts: s.accounts})
	must.Succeed(t, err)
	s.gateway = &testgateway.Server{Gateway: g}
	s.count("PUT", "/slow", "")
	delays.Add(faultfs.Rule{Ops: faultfs.OpRead | faultfs.OpWrite | faultfs.Syncs, Delay: mountDelay})
	t.Cleanup(delays.Clear)
	return s
}

// count waits until the site is idle, and sends a request that must succeed. It returns the reply,
// and the number of operations of the mount that the request has waited for, one after the other.
func (s slowSite) count(method, target, body string, header ...string) (answer, int) {
	s.t.Helper()
	// A simulated minute lets the background work of earlier requests end.
	time.Sleep(time.Minute + 333*time.Millisecond)
	r := httptest.NewRequest(method, target, strings.NewReader(body))
	r.Header.Set("Content-Length", fmt.Sprint(len(body)))
	for _, h := range append(header, "X-Amz-Content-Sha256: UNSIGNED-PAYLOAD") {
		name, value, _ := strings.Cut(h, ": ")
		r.Header.Set(name, value)
	}
	begin := time.Now()
	err := v4.NewSigner().SignHTTP(r.Context(), credentials(&s.alice), r, "UNSIGNED-PAYLOAD", "s3", "us-east-1", begin)
	must.Succeed(s.t, err)
	w := httptest.NewRecorder()
	s.gateway.ServeHTTP(w, r)
	if w.Code != http.StatusOK {
		s.t.Fatalf("%s %s: %d %s", method, target, w.Code, w.Body)
	}
	waits := int((time.Since(begin) + mountDelay - 1) / mountDelay) // rounded up
	return answer{w.Code, w.Header(), w.Body.String()}, waits
}

// lockingFS lets each new file take one write or sync at a time, as Linux does for a FUSE mount.
type lockingFS struct{ fsbackend.FS }

type lockingFile struct {
	fsbackend.File
	// inode is a lock. It is a channel because simulated time does not advance while a goroutine
	// waits for a mutex.
	inode chan struct{}
}

// QueuesWrites tells the servers that a file takes only one write or sync at a time.
func (lockingFS) QueuesWrites() bool { return true }

func (fs lockingFS) Create(name string) (fsbackend.File, error) {
	f, err := fs.FS.Create(name)
	return lockingFile{f, make(chan struct{}, 1)}, err
}

// WriteAt writes while it holds the file's lock. The lock is the channel f.inode, which has room
// for one value.
func (f lockingFile) WriteAt(p []byte, off int64) (int, error) {
	f.inode <- struct{}{}
	defer func() { <-f.inode }()
	return f.File.WriteAt(p, off)
}

// Datasync syncs while it holds the file's lock. The lock is the channel f.inode, which has room
// for one value.
func (f lockingFile) Datasync() error {
	f.inode <- struct{}{}
	defer func() { <-f.inode }()
	return f.File.Datasync()
}
