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

// TestRottingStore checks that a store with backups repairs heavy damage under load. It flips 1,000
// random bits of the pool files, and deletes two of the files. Meanwhile the server makes and
// prunes backups, and is killed now and then. Clients read, rename and overwrite objects, and
// delete the sources of range copies during slow downloads.
//
// No GET of an object that is in a backup may fail or return wrong bytes. In the end, the reads and
// the scrub must have repaired every object that has a name. Then the test restores an old name
// backup, and a rebuild must give each name its right bytes or none.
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

	// Each client repeats one kind of request until stop is called.
	for i, client := range []func(*rand.Rand){r.read, r.read, r.read, r.rename, r.overwrite, r.dropFilm} {
		clients.Go(func() {
			for rnd := rand.New(rand.NewPCG(r.seed, uint64(i))); ctx.Err() == nil && !t.Failed(); {
				client(rnd)
			}
		})
	}

	// Flip the bits in five rounds, each of which ends with a kill and a restart.
	const damageStream = 99 // keeps these random numbers apart from those of the clients
	rnd := rand.New(rand.NewPCG(r.seed, damageStream))
	for kill := range kills {
		for range flips / kills {
			r.flip(rnd)
			time.Sleep(20 * time.Millisecond)
		}
		if kill == 1 { // Delete a file while the server has it open.
			r.deleteFile(rnd)
			time.Sleep(time.Second)
		}

		// An odd r.life tells the clients that the server is down, so that they retry.
		r.life.Add(1)
		r.Kill()
		if kill == 3 { // Delete a file while the server is down.
			r.deleteFile(rnd)
		}
		r.Server.Start()
		r.life.Add(1)
	}

	// Let the clients work on the last server for a while, and then check the results.
	time.Sleep(5 * time.Second)
	stop()
	clients.Wait()
	r.finish()
	r.goBack()
}

// rotting is the state of TestRottingStore.
type rotting struct {
	*host
	repo repository
	seed uint64

	objects []*savedObject
	films   []string     // the objects from which ranges were copied, until dropFilm deletes them
	named   facts        // the content of each object at the time of the name backup
	life    atomic.Int64 // counts kills and restarts, so it is odd while the server is down
	reads   atomic.Int64
}

// savedObject is an object that is in a backup, so that no read of it may fail.
type savedObject struct {
	mu     sync.RWMutex
	target string
	body   string
	// renames says that the method rename may move the object. That is safe if a copy of the object
	// has the same stored bytes, which the backup already has.
	renames bool
}

// save writes the objects that must survive, and waits for their backup.
func (r *rotting) save() {
	r.put("photos", "")
	r.put("ledger", "", "X-Amz-Bucket-Object-Lock-Enabled: true")

	// The objects have different sizes, so that they use many pools. The last 50 have the same
	// seeds for their contents as the first 50. A tenth of the objects are encrypted, a tenth are
	// multipart uploads, and a tenth are versions under a legal hold.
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
			complete := r.upload(o.target, o.body)
			complete(r.client)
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

	// Make the name backup that goBack restores, and remember the contents at this time.
	r.named = facts{}
	r.saveFilms()
	for _, o := range r.objects {
		r.named[o.target] = o.body
	}
	must.Succeed(r.T, os.Mkdir(r.Path("names"), 0o700))
	r.ctl("backup", "--all", "--contents=false", "--backup-dir", r.Path("names"))
	// Wait for snapshots that are newer than all writes. One second is added, because the format
	// drops fractions of a second.
	written := time.Now().UTC().Add(time.Second).Format(time.RFC3339)
	for range 2 { // The first backup may have started before the last write.
		written = r.awaitSnapshot(r.repo, written)
	}
}

// saveFilms writes objects of one block each ("films"), and copies a range of each film to a
// "clip". When a film is deleted, its clip keeps the whole block alive.
func (r *rotting) saveFilms() {
	for i := range 24 {
		film := fmt.Sprint("photos/film-", i)
		body := content(fmt.Sprint("film", i), 2<<20)
		// Each clip starts at another, unaligned offset. Every third clip may be renamed later.
		from := 1 + i*60_001
		clip := &savedObject{target: fmt.Sprint("photos/clip-", i), body: body[from:][:150_000], renames: i%3 == 0}
		r.put(film, body)
		r.copyRange(film, clip.target, from, len(clip.body))
		r.named[film] = body
		r.objects = append(r.objects, clip)
		r.films = append(r.films, film)
	}
}

// send sends a request, and retries it if a kill of the server can have caused its failure. Any
// other failure fails the test.
func (r *rotting) send(status int, method, target, body string, header ...string) harness.Reply {
	for {
		life := r.life.Load()
		reply, err := r.try(status, method, target, body, header...)

		// The server was up all the time if the count of kills and restarts is even, and has not
		// changed.
		serverWasUp := life%2 == 0 && life == r.life.Load()
		if err != nil && serverWasUp {
			r.Error(err)
		}
		if err == nil || r.Failed() {
			return reply
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// read checks the content of a random saved object, or of a random range of it.
func (r *rotting) read(rnd *rand.Rand) {
	o := r.objects[rnd.IntN(len(r.objects))]
	o.mu.RLock()
	defer o.mu.RUnlock()
	status := 200
	from := 0
	to := len(o.body)
	var header []string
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

// rename moves a random saved object to a new key, with a copy and a delete. It does nothing if the
// object that it picks is larger than 2 MiB, or must keep its key.
func (r *rotting) rename(rnd *rand.Rand) {
	o := r.objects[rnd.IntN(len(r.objects))]
	// The caller repeats rename in a loop, and this pause sets its pace.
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

// dropFilm deletes the next source of a range copy, called a film, while it slowly downloads that
// film. The store frees garbage without a delay, so the download may break off, but the bytes that
// arrive must be right.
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
		return // The server may be down. The next call tries the same film again.
	}
	defer reply.Body.Close()
	r.send(204, "DELETE", film, "")
	r.films = r.films[1:]

	// Read 64 KiB every 10 ms, until the body ends or breaks off.
	var got strings.Builder
	for ; err == nil; time.Sleep(10 * time.Millisecond) {
		_, err = io.CopyN(&got, reply.Body, 64<<10)
	}
	if reply.StatusCode == 200 && !strings.HasPrefix(r.named[film], got.String()) {
		r.Errorf("the download of %s has other bytes among its %d", film, got.Len())
	}
}

// smallWindow is a transport with a small receive buffer. With a normal buffer the kernel would
// accept a whole download at once, and the server would be done before a slow client reads it.
var smallWindow = &http.Transport{DisableKeepAlives: true, DialContext: (&net.Dialer{
	Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) {
			_ = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, 64<<10)
		})
	}}).DialContext}

// presign returns a presigned URL for a GET of "bucket/key".
func (r *rotting) presign(target string) string {
	bucket, key, _ := strings.Cut(target, "/")
	signed, err := s3.NewPresignClient(r.SDK()).PresignGetObject(r.Context(),
		&s3.GetObjectInput{Bucket: &bucket, Key: &key})
	must.Succeed(r.T, err)
	return signed.URL
}

// hotKeys is the number of keys that rotting.overwrite writes again and again.
const hotKeys = 20

// overwrite writes new random bytes to one of the keys photos/hot-N. No client reads these objects,
// because they may be damaged before a backup has them.
func (r *rotting) overwrite(rnd *rand.Rand) {
	body := content(fmt.Sprint(rnd.Uint64()), 3000+rnd.IntN(200_000))
	r.send(200, "PUT", fmt.Sprint("photos/hot-", rnd.IntN(hotKeys)), body)
	time.Sleep(10 * time.Millisecond)
}

// flip flips one bit in a random non-zero byte of a pool file. The byte can be in a payload, a
// header or a system block.
func (r *rotting) flip(rnd *rand.Rand) {
	for done := false; !done; {
		names := r.poolFiles()
		f, err := os.OpenFile(names[rnd.IntN(len(names))], os.O_RDWR, 0)
		if err != nil { // The server has just emptied and removed the file.
			continue
		}
		// Try one random offset. If the byte is zero, or cannot be read or written, the loop tries
		// again.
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

// deleteFile deletes a random one among the largest third of the pool files.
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

// finish checks that the reads and the scrub have left no damage for fsck, and that all saved
// objects are intact.
func (r *rotting) finish() {
	if r.Failed() {
		r.Fatal(harness.Tail(r.Server.Log(), 6000))
	}

	// The overwritten objects may be damaged without being in a backup, so delete them.
	for i := range hotKeys {
		r.delete(fmt.Sprint("photos/hot-", i))
	}
	rig.Wait.Until(r.T, "a scrub of both servers", func() bool {
		return strings.Count(r.Server.Log(), "scrub finished") >= 2
	})
	r.Log(r.reads.Load(), "reads;", regexp.MustCompile(`Repaired: \d+ damaged objects`).FindString(r.ctl("status")))

	// The scrub may just have found a damaged file, so leave time for its repair.
	time.Sleep(3 * time.Second)
	r.Stop()

	// Besides its summary, fsck may report only objects whose upload has not finished. A kill can
	// leave such an object, and no backup has it, because it has never had a name.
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
// left of their blocks. Each object that was never renamed or deleted must be readable. The others
// may answer 410 Gone, but no object may have wrong bytes.
func (r *rotting) goBack() {
	r.Stop()
	for _, args := range [][]string{{"restore", "--all", "--backup-dir", r.Path("names")}, {"fsck", "--rebuild"}} {
		out, err := r.Command("ostor-ctl", append(args, r.Dir)...).CombinedOutput()
		// Both commands may exit with 1, because the bytes of some names are gone.
		if harness.ExitCode(err) > 1 {
			r.Fatalf("%s: %v:\n%s", args, err, out)
		}
	}
	r.serve()
	// Count the objects that were renamed or deleted after the name backup: "back" those that are
	// readable again, and "lost" those that answer 410. r.named has the content of each object at
	// the time of that backup.
	back := 0
	lost := 0
	for target, want := range r.named {
		stayed := slices.ContainsFunc(r.objects, func(o *savedObject) bool { return o.target == target })
		got, err := r.try(200, "GET", target, "")
		mayBeLost := !stayed && got.Status == 410
		switch {
		case err == nil && got.Body != want:
			r.Errorf("%s has come back with other bytes", target)
		case err != nil && !mayBeLost:
			r.Error(err)
		case err != nil:
			lost++
		case !stayed:
			back++
		}
	}
	r.Log(back, "deleted objects have come back, and", lost, "are lost")
}
