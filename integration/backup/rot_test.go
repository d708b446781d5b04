//go:build linux

package backup

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testseed"
)

// TestRottingStore flips 1,000 random bits of the pool files, and deletes two of the files. The
// server makes and prunes its backups meanwhile, is killed now and then, and has clients that read,
// rename, overwrite, and delete the sources of range copies during slow downloads. No GET of a
// saved object may fail or differ. In the end the reads and the scrub must have repaired everything
// that has a name. Then old names are restored, and a rebuild must give them the right bytes or
// none.
//
// STORE_DIR names a directory for the store, such as one on a cluster file system.
func TestRottingStore(t *testing.T) {
	begin(t)
	const flips, kills = 1000, 5
	r := &rotting{host: newHost(t), repo: newDirectory(t), seed: testseed.New(t)}
	if dir := os.Getenv("STORE_DIR"); dir != "" {
		r.Dir = dir + "/store"
	}
	r.serveWith(r.repo, "--ns", "2", "--os", "2", "--backup-every", "1s", "--backup-keep", "5s",
		"--scrub-rate", "500", "--scrub-reads", "10000")
	r.save()
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	for i, client := range []func(*rand.Rand){r.read, r.read, r.read, r.rename, r.overwrite, r.dropFilm} {
		clients.Go(func() {
			for rnd := rand.New(rand.NewPCG(r.seed, uint64(i))); ctx.Err() == nil && !t.Failed(); {
				client(rnd)
			}
		})
	}
	rnd := rand.New(rand.NewPCG(r.seed, 99))
	for kill := range kills {
		for range flips / kills {
			r.flip(rnd)
			time.Sleep(20 * time.Millisecond)
		}
		if kill == 1 { // Delete a pool file while the server has it open.
			r.deleteFile(rnd)
			time.Sleep(time.Second)
		}
		r.life.Add(1)
		r.Kill()
		if kill == 3 {
			r.deleteFile(rnd)
		}
		r.Server.Start()
		r.life.Add(1)
	}
	time.Sleep(5 * time.Second)
	stop()
	clients.Wait()
	r.finish()
	r.goBack()
}

type rotting struct {
	*host
	repo repository
	seed uint64

	objects []*savedObject
	films   []string     // the films that are not deleted yet
	named   facts        // the contents at the time of the name backup
	life    atomic.Int64 // counts the kills and starts, so it is odd while the server is down
	reads   atomic.Int64
}

type savedObject struct {
	mu      sync.RWMutex
	target  string
	body    string
	renames bool // the object may be renamed, because its copies store the same bytes
}

// save writes the objects that must survive, and waits for their backup.
func (r *rotting) save() {
	r.put("photos", "")
	r.put("ledger", "", "X-Amz-Bucket-Object-Lock-Enabled: true")
	for i := range 500 {
		size := []int{3000, 5000, 20_000, 70_000, 150_000, 600_000, 1<<20 + 5}[i%7]
		if i%100 == 0 {
			size = 9<<20 + 7
		}
		o := &savedObject{target: fmt.Sprint("photos/", i), body: content(fmt.Sprint(i%450), size)}
		switch i % 10 {
		case 1:
			r.put(o.target, o.body, sse+": AES256")
		case 2:
			r.upload(o.target, o.body)(r.client)
			o.renames = true
		case 3:
			o.target = fmt.Sprint("ledger/", i%4)
			o.target += "?versionId=" + r.put(o.target, o.body, "X-Amz-Object-Lock-Legal-Hold: ON")
		default:
			r.put(o.target, o.body)
			o.renames = true
		}
		r.objects = append(r.objects, o)
	}
	r.named = facts{}
	r.saveFilms()
	for _, o := range r.objects {
		r.named[o.target] = o.body
	}
	must.Succeed(r.T, os.Mkdir(r.Path("names"), 0o700))
	r.ctl("backup", "--all", "--contents=false", "--backup-dir", r.Path("names"))
	written := time.Now().UTC().Add(time.Second).Format(time.RFC3339)
	// Wait for two snapshots, because the first one may have begun before the last write.
	for range 2 {
		written = r.awaitSnapshot(r.repo, written)
	}
}

// saveFilms writes objects of one block, and copies a range of each. A copy keeps the whole block
// when its film is deleted.
func (r *rotting) saveFilms() {
	for i := range 24 {
		film := fmt.Sprint("photos/film-", i)
		body := content(fmt.Sprint("film", i), 2<<20)
		from := 1 + i*60_001
		clip := &savedObject{target: fmt.Sprint("photos/clip-", i), body: body[from:][:150_000], renames: i%3 == 0}
		r.put(film, body)
		r.copyRange(film, clip.target, from, len(clip.body))
		r.named[film] = body
		r.objects = append(r.objects, clip)
		r.films = append(r.films, film)
	}
}

// send sends a request. It repeats a failed request only if a kill can have caused the failure.
func (r *rotting) send(status int, method, target, body string, header ...string) harness.Reply {
	for {
		life := r.life.Load()
		reply, err := r.try(status, method, target, body, header...)
		if err != nil && life%2 == 0 && life == r.life.Load() {
			r.Error(err)
		}
		if err == nil || r.Failed() {
			return reply
		}
		time.Sleep(50 * time.Millisecond)
	}
}

func (r *rotting) read(rnd *rand.Rand) {
	o := r.objects[rnd.IntN(len(r.objects))]
	o.mu.RLock()
	defer o.mu.RUnlock()
	status := 200
	from := 0
	to := len(o.body)
	header := []string(nil)
	if rnd.IntN(2) == 0 {
		status = 206
		from = rnd.IntN(to)
		to = from + 1 + rnd.IntN(to-from)
		header = []string{fmt.Sprintf("Range: bytes=%d-%d", from, to-1)}
	}
	r.reads.Add(1)
	if r.send(status, "GET", o.target, "", header...).Body != o.body[from:to] {
		r.Errorf("%s has other bytes from %d to %d", o.target, from, to)
	}
	time.Sleep(5 * time.Millisecond)
}

func (r *rotting) rename(rnd *rand.Rand) {
	o := r.objects[rnd.IntN(len(r.objects))]
	time.Sleep(30 * time.Millisecond)
	if !o.renames || len(o.body) > 2<<20 {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	to := fmt.Sprint("photos/renamed-", rnd.Uint64())
	r.send(200, "PUT", to, "", "X-Amz-Copy-Source: "+o.target)
	r.send(204, "DELETE", o.target, "")
	o.target = to
}

// dropFilm deletes a film during a slow download of it. The store has no garbage-delay, so the
// download may break off. But the bytes that arrive must be right.
func (r *rotting) dropFilm(*rand.Rand) {
	time.Sleep(300 * time.Millisecond)
	if len(r.films) == 0 {
		return
	}
	film := r.films[0]
	q, err := http.NewRequestWithContext(r.Context(), "GET", r.presign(film), nil)
	must.Succeed(r.T, err)
	reply, err := smallWindow.RoundTrip(q)
	if err != nil {
		return
	}
	defer reply.Body.Close()
	r.send(204, "DELETE", film, "")
	r.films = r.films[1:]
	var got strings.Builder
	for ; err == nil; time.Sleep(10 * time.Millisecond) {
		_, err = io.CopyN(&got, reply.Body, 64<<10)
	}
	if reply.StatusCode == 200 && !strings.HasPrefix(r.named[film], got.String()) {
		r.Errorf("the download of %s has other bytes among its %d", film, got.Len())
	}
}

// smallWindow is a transport with a small receive buffer. With the usual one, the kernel would take
// a whole download from the server at once.
var smallWindow = &http.Transport{DisableKeepAlives: true, DialContext: (&net.Dialer{
	Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) {
			_ = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, 64<<10)
		})
	}}).DialContext}

func (r *rotting) presign(target string) string {
	bucket, key, _ := strings.Cut(target, "/")
	signed, err := s3.NewPresignClient(r.SDK()).PresignGetObject(r.Context(),
		&s3.GetObjectInput{Bucket: &bucket, Key: &key})
	must.Succeed(r.T, err)
	return signed.URL
}

const hotKeys = 20

// overwrite writes new versions of objects. A flipped bit may hit those before a backup has saved
// them.
func (r *rotting) overwrite(rnd *rand.Rand) {
	body := content(fmt.Sprint(rnd.Uint64()), 3000+rnd.IntN(200_000))
	r.send(200, "PUT", fmt.Sprint("photos/hot-", rnd.IntN(hotKeys)), body)
	time.Sleep(10 * time.Millisecond)
}

// flip changes one bit in a pool file. It chooses a byte that is not zero, so that it hits a
// payload, a header or a system block.
func (r *rotting) flip(rnd *rand.Rand) {
	for done := false; !done; {
		names := r.poolFiles()
		f, err := os.OpenFile(names[rnd.IntN(len(names))], os.O_RDWR, 0)
		if err != nil { // The server has just emptied the file.
			continue
		}
		if info, err := f.Stat(); err == nil {
			at := rnd.Int64N(max(info.Size(), 1))
			b := []byte{0}
			_, _ = f.ReadAt(b, at)
			if b[0] != 0 {
				_, err = f.WriteAt([]byte{b[0] ^ 1<<rnd.IntN(8)}, at)
				done = err == nil && f.Sync() == nil
			}
		}
		f.Close()
	}
}

// deleteFile deletes one of the larger pool files.
func (r *rotting) deleteFile(rnd *rand.Rand) {
	names := r.poolFiles()
	size := func(name string) int64 {
		if info, err := os.Stat(name); err == nil {
			return info.Size()
		}
		return 0
	}
	slices.SortFunc(names, func(a, b string) int { return cmp.Compare(size(b), size(a)) })
	must.Succeed(r.T, os.Remove(names[rnd.IntN(len(names)/3)]))
}

func (r *rotting) finish() {
	if r.Failed() {
		r.Fatal(harness.Tail(r.Server.Log(), 6000))
	}
	for i := range hotKeys {
		r.delete(fmt.Sprint("photos/hot-", i))
	}
	rig.Wait.Until(r.T, "a scrub of both servers", func() bool {
		return strings.Count(r.Server.Log(), "scrub finished") >= 2
	})
	r.Log(r.reads.Load(), "reads;", regexp.MustCompile(`Repaired: \d+ damaged objects`).FindString(r.ctl("status")))
	time.Sleep(3 * time.Second) // Give the server time for a damaged file that the scrub may have found.
	r.Stop()
	// A kill can leave an object that has never had a name, and so no backup.
	for line := range strings.Lines(r.ctl("fsck", "--payloads", "--repair")) {
		if !strings.HasPrefix(line, "volume") && !strings.Contains(line, "has not finished its upload") {
			r.Errorf("the server has left this to fsck: %s", line)
		}
		r.Log(line)
	}
	r.ctl("fsck", "--payloads")
	r.run(r.verifyCommand(r.repo))
	r.serve()
	for _, o := range r.objects {
		r.wantContent(o.target, o.body)
	}
}

// goBack restores the name backup from the start of the test, and rebuilds the objects from what is
// left of their blocks. Each object that was never renamed or deleted must be readable.
func (r *rotting) goBack() {
	r.Stop()
	for _, args := range [][]string{{"restore", "--all", "--backup-dir", r.Path("names")}, {"fsck", "--rebuild"}} {
		out, err := r.Command("ostor-ctl", append(args, r.Dir)...).CombinedOutput()
		if harness.ExitCode(err) > 1 {
			r.Fatalf("%s: %v:\n%s", args, err, out)
		}
	}
	r.serve()
	back := 0
	lost := 0
	for target, want := range r.named {
		stayed := slices.ContainsFunc(r.objects, func(o *savedObject) bool { return o.target == target })
		got, err := r.try(200, "GET", target, "")
		switch {
		case err == nil && got.Body != want:
			r.Errorf("%s has come back with other bytes", target)
		case err != nil && stayed, err != nil && got.Status != 410:
			r.Error(err)
		case err != nil:
			lost++
		case !stayed:
			back++
		}
	}
	r.Log(back, "deleted objects have come back, and", lost, "are lost")
}
