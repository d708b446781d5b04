package serve

import (
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"ostor/daemon"
	"ostor/fsbackend"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// TestUsedSpace stores each kind of content, and checks the figures of the used space. Each figure
// must match the bytes that the client has sent, and the total must be what du shows.
func TestUsedSpace(t *testing.T) {
	t.Parallel()
	c, dir := smallStore(t)
	c.Garbage = time.Hour
	s := startStore(t, c, dir)
	// request returns a signed request whose body has size bytes.
	request := func(method, target string, size int, header ...string) harness.Request {
		return harness.Request{Method: method, URL: s.Endpoint + target, Header: header, Keys: keysOf(s),
			Body: strings.Repeat("x", size)}
	}
	send := func(r harness.Request) string {
		t.Helper()
		reply, err := r.Send(t.Context(), http.DefaultTransport)
		if err != nil || reply.Status >= 300 {
			t.Fatalf("%s %s: %+v, %v", r.Method, r.URL, reply, err)
		}
		return reply.Body
	}
	fsys, err := fsbackend.NewOS(dir)
	must.Succeed(t, err)

	// figures has five counts of bytes: current versions, old versions, unfinished uploads, deleted
	// contents that wait to be freed, and the bytes that copies save by sharing blocks.
	type figures struct{ current, old, uploads, waiting, shared int64 }
	var want figures
	// check waits until the store reports the figures in want, and a total that equals du's.
	check := func(when string) {
		t.Helper()
		rig.Wait.For(t, when, func() error {
			u := (&daemon.Env{Config: c, FS: fsys, Path: dir}).UsedSpace(t.Context())
			if len(u.Notes) > 0 {
				return fmt.Errorf("notes: %q", u.Notes)
			}
			got := figures{*u.Current, *u.Old, *u.Uploads, *u.Waiting, *u.Shared}
			sum := got.current + got.old + got.uploads + *u.Trash + got.waiting + *u.Overhead + *u.Holes - got.shared
			du, err := diskUsage(dir)
			if err != nil {
				return err
			}
			if got != want {
				return fmt.Errorf("got %+v, want %+v", got, want)
			}
			if sum != du || *u.Total != du {
				return fmt.Errorf("the sum of the figures is %d and the total %d, but du shows %d", sum, *u.Total, du)
			}
			return nil
		})
	}

	// The total must also count a file that does not belong to ostor.
	must.Succeed(t, os.WriteFile(filepath.Join(dir, "notes.txt"), make([]byte, 100_000), 0o600))
	check("an empty store")

	// Store three objects of each size: one that is overwritten once, an encrypted one, and a copy.
	// The overwritten bytes wait to be freed, unless the name server has embedded them. Only the
	// large copy shares the blocks of its source.
	const tiny, small, large = 100, 30_000, 1_000_000
	send(request("PUT", "/box", 0))
	for _, size := range []int{tiny, small, large} {
		for range 2 {
			send(request("PUT", fmt.Sprint("/box/", size), size))
		}
		send(request("PUT", fmt.Sprint("/box/secret", size), size, "X-Amz-Server-Side-Encryption: AES256"))
		send(request("PUT", fmt.Sprint("/box/copy", size), 0, fmt.Sprint("X-Amz-Copy-Source: /box/", size)))
	}
	want = figures{current: 3 * (tiny + small + large), waiting: small + large, shared: large}
	check("objects")

	// With versioning, a deletion makes an old version. Also upload one part.
	versioning := request("PUT", "/box?versioning", 0)
	versioning.Body = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
	send(versioning)
	send(request("DELETE", fmt.Sprint("/box/", small), 0))
	id := regexp.MustCompile("<UploadId>(.*)</UploadId>").FindStringSubmatch(send(request("POST", "/box/u?uploads", 0)))
	send(request("PUT", "/box/u?partNumber=1&uploadId="+id[1], large))
	want.current -= small
	want.old = small
	want.uploads = large
	check("an old version and a part")

	send(request("DELETE", "/box/u?uploadId="+id[1], 0))
	want.uploads = 0
	want.waiting += large
	check("an aborted upload")

	// Pause a PUT just after the middle of its body. There the body reads from the pipe "gate",
	// which blocks until the test closes its other end, "opener".
	const half = 4 << 20
	slow, err := request("PUT", "/box/slow", 2*half).Signed(t.Context())
	must.Succeed(t, err)
	gate, opener := io.Pipe()
	defer opener.Close()
	slow.Body = io.NopCloser(io.MultiReader(io.LimitReader(slow.Body, half+8192), gate, slow.Body))
	ended := make(chan error, 1)
	go func() {
		_, err := harness.Exchange(http.DefaultTransport, slow)
		ended <- err
	}()
	want.uploads = half
	check("half of a PUT")
	must.Succeed(t, opener.Close())
	must.Succeed(t, <-ended)
	want.uploads = 0
	want.current += 2 * half
	check("the whole PUT")
}

// diskUsage returns the space that the files below dir take on the disk, as du does.
func diskUsage(dir string) (bytes int64, err error) {
	err = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil {
			// stat counts blocks of 512 bytes.
			bytes += 512 * info.Sys().(*syscall.Stat_t).Blocks
		}
		return err
	})
	return bytes, err
}
