package backup

import (
	"archive/zip"
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ostor/daemon"
	"ostor/internal/backup/backend"
	"ostor/internal/backup/repository"
	"ostor/internal/base/passwordcost"
	"ostor/internal/cli/progress"
	"ostor/internal/cluster"
	"ostor/internal/s3client"
	"ostor/internal/testkit/cleanup"
	"ostor/internal/testkit/goldentest"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/storetest"
)

// store is a store that runs in this process, together with a client and a Backup of it.
type store struct {
	*testing.T
	Backup
	server io.Closer
	keys   s3client.Keys
	client *s3client.Client
}

// StartStore starts a store in this process. start_test.go sets it, to avoid an import cycle.
var StartStore func(context.Context, string, *daemon.Config) (_ io.Closer, endpoint string, _ s3client.Keys)

var quiet = slog.New(slog.DiscardHandler)

func init() {
	localBatch = 8
	passwordcost.ScryptWorkFactor = 4
}

// newHost returns the settings of a host for these tests, which frees garbage without a delay.
func newHost(t *testing.T) daemon.Config {
	c := storetest.Config(t)
	// Use few name servers in a quick run, because starting services takes most of these tests'
	// time.
	c.Names = longtest.Size(t, 1, 3)
	c.Garbage = 0
	return c
}

// newStore returns a store that has not started yet.
func newStore(t *testing.T, dir string) *store {
	return &store{T: t, Backup: Backup{Backend: backend.Dir(t.TempDir()), Rate: Unlimited, OnlyRunning: true,
		Env: must.Get(daemon.OpenEnv(newHost(t), dir, quiet))}}
}

// serve starts a store in dir, and stops it at the end of the test.
func serve(t *testing.T, dir string) *store { return newStore(t, dir).serve() }

// serveSpread returns a new store that has three name servers even in a quick run.
func serveSpread(t *testing.T) *store {
	s := newStore(t, t.TempDir())
	s.Env.Config.Names = 3
	return s.serve()
}

// serve starts the store, and stops it at the end of the test.
func (s *store) serve() *store {
	s.start()
	cleanup.Register(s, func() { _ = s.server.Close() })
	return s
}

// start starts the store's services, and gives s a client for them.
func (s *store) start() {
	server, endpoint, keys := StartStore(s.Context(), s.Env.Path, &s.Env.Config)
	s.server = server
	s.keys = keys
	s.client = &s3client.Client{Endpoint: *must.Get(url.Parse(endpoint)),
		Send: http.DefaultTransport.RoundTrip, Keys: s3client.Static(keys)}
}

// do sends the request "METHOD bucket/key?query", with pairs of header names and values. It returns
// the reply's body, the ETag for a PUT, or the code of an error. Only a GET may fail without
// failing the test.
func (s *store) do(request, body string, header ...string) string {
	q := s3client.Request{Body: strings.NewReader(body), Size: int64(len(body)), Header: http.Header{}}
	q.Method, request, _ = strings.Cut(request, " ")
	request, q.Query, _ = strings.Cut(request, "?")
	q.Bucket, q.Key, _ = strings.Cut(request, "/")
	for h := range slices.Chunk(header, 2) {
		q.Header.Set(h[0], h[1])
	}
	reply, err := s.client.Do(s.Context(), q)
	if err != nil {
		if q.Method != http.MethodGet {
			s.Error(err)
		}
		return s3client.Code(err)
	}
	defer reply.Body.Close()
	if q.Method == http.MethodPut {
		return reply.Header.Get("ETag")
	}
	return string(must.Get(io.ReadAll(reply.Body)))
}

// has checks that a GET of each path returns the given content or error code.
func (s *store) has(objects map[string]string) {
	s.Helper()
	for path, want := range objects {
		if got := s.do("GET "+path, ""); got != want {
			s.Errorf("%s has %.40q (%d bytes), want %.40q", path, got, len(got), want)
		}
	}
}

// backup makes a snapshot, and removes no old ones. It panics if that fails.
func (s *store) backup() Report { return must.Get(s.Backup.Run(s.Context(), time.Time{})) }

// restoreOf opens the repository in be for a restore of its newest snapshot. An empty passphrase
// means that it is not encrypted.
func restoreOf(t *testing.T, be backend.Backend, passphrase string) *Restore {
	return &Restore{Repository: must.Get(repository.Open(t.Context(), be, passphrase)), Bar: &progress.Bar{},
		Changed: func(Action, Object) {}}
}

// restored restores the whole store into a new directory, and starts it.
func restored(t *testing.T, r *Restore) *store {
	to := NewStore{Dir: t.TempDir(), Config: newHost(t), Log: quiet, Names: longtest.Size(t, 1, 2)}
	must.Get(r.Store(t.Context(), to))
	return serve(t, to.Dir)
}

const versioned = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"

// padded returns a content of 3000 bytes that ends with n.
func padded(n int) string { return fmt.Sprintf("%3000d", n) }

// TestOneMoment checks that a snapshot shows one moment. A client writes a counter to buckets on
// all name servers in turn, so each snapshot must have consecutive numbers. That must hold even if
// the backup needs many cuts, and although garbage is freed at once.
func TestOneMoment(t *testing.T) {
	t.Parallel()
	s := serveSpread(t)
	const buckets = 12
	var acknowledged atomic.Int64
	write := func(n int) {
		s.do(fmt.Sprintf("PUT bucket%d/n", n%buckets), padded(n))
		acknowledged.Store(int64(n))
	}
	for n := range buckets {
		s.do(fmt.Sprint("PUT bucket", n), "")
		write(n)
	}
	writing, stop := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	writer.Go(func() {
		for n := buckets; writing.Err() == nil; n++ {
			write(n)
		}
	})

	// Make backups while the writer runs. Every other backup begins with very short-lived cuts. The
	// map "begun" maps the time of each snapshot to the last number that was acknowledged when its
	// backup started.
	begun := map[time.Time]int{}
	for _, s.cutAge = range slices.Repeat([]time.Duration{20 * time.Microsecond, 0}, longtest.Size(t, 1, 2)) {
		before := int(acknowledged.Load())
		begun[s.backup().Snapshot.Name.Time] = before
		// Slow the later backups down, so that the writer changes more while they run.
		s.Rate = 300_000
	}
	stop()
	writer.Wait()

	// Each snapshot must have consecutive numbers, and all that was acknowledged before it began.
	r := restoreOf(t, s.Backend, "")
	for r.At = range begun {
		back := restored(t, r)
		numbers := []int{}
		for n := range buckets {
			numbers = append(numbers, must.Get(strconv.Atoi(strings.TrimSpace(back.do(fmt.Sprintf("GET bucket%d/n", n),
				"")))))
		}
		// Each bucket has another number, so the numbers are consecutive if their range is
		// buckets-1.
		if last := slices.Max(numbers); last-slices.Min(numbers) != buckets-1 || last < begun[r.At] {
			t.Errorf("a backup that began after %d has %v", begun[r.At], numbers)
		}
	}
}

// TestChangesAcrossARestart checks that a backup after a small change reads and writes little, even
// after a restart of the store or the loss of the name servers' journals.
func TestChangesAcrossARestart(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "starts stores on the disk several times")
	s := serveSpread(t)
	s.do("PUT bucket", "")
	want := map[string]string{}
	for n := range 100 {
		want[fmt.Sprint("bucket/", n)] = padded(n)
		s.do(fmt.Sprint("PUT bucket/", n), padded(n))
	}
	first := s.backup()
	// Make three more backups: one without a restart of the store, one after a restart, and one
	// after the journals were removed. Each may read only 1/share of what the full backup has read.
	for n, share := range []int64{30, 30, 6} {
		s.do(fmt.Sprint("DELETE bucket/", n), "")
		want[fmt.Sprint("bucket/", n)] = "NoSuchKey"
		if n > 0 {
			must.Do(s.server.Close())
			for _, dir := range must.Get(filepath.Glob(s.Env.Path + "/services/*/journal")) {
				if n == 2 {
					must.Do(os.RemoveAll(dir))
				}
			}
			s.start()
		}
		if r := s.backup(); r.Read > first.Read/share || r.Written > first.Written/30 {
			t.Errorf("backup %d: %+v, the first: %+v", n, r, first)
		}
	}
	restored(t, restoreOf(t, s.Backend, "")).has(want)
}

// TestFirstBackupWritesNamesOnce checks that a first backup with two passes keeps them as two
// sorted runs of names. Merging them into one would write all names again.
func TestFirstBackupWritesNamesOnce(t *testing.T) {
	t.Parallel()
	s := serve(t, t.TempDir())
	s.do("PUT bucket", "")
	for n := range 30 {
		s.do(fmt.Sprint("PUT bucket/", n), padded(n))
	}
	// Delete an object when the backup first asks for an object server. The first pass has taken
	// its cut by then, so a second pass must save the deletion.
	change := sync.OnceFunc(func() { s.do("DELETE bucket/0", "") })
	s.opened = func(v *volume) { v.objects = hookedServers{v.objects, change} }

	// A backup begins another pass when its cut gets too old. Let that happen at once.
	s.cutAge = 20 * time.Microsecond
	if runs := s.backup().Snapshot.Volumes[0].Tree.Runs; len(runs) != 2 {
		t.Errorf("the passes have become the runs %v", runs)
	}
	restored(t, restoreOf(t, s.Backend, "")).has(map[string]string{"bucket/0": "NoSuchKey", "bucket/1": padded(1)})
}

// hookedServers calls its function "before" whenever somebody asks for an object server.
type hookedServers struct {
	cluster.ObjectServers
	before func()
}

func (h hookedServers) ObjectServer(id cluster.ServiceID) (cluster.ObjectServer, error) {
	h.before()
	return h.ObjectServers.ObjectServer(id)
}

// spoilIndex flips a bit in a file of the local index, if there is one. choose picks the file and
// then the byte, by returning a number below n.
func (s *store) spoilIndex(choose func(n int) int) {
	if names := must.Get(filepath.Glob(filepath.Join(s.Env.Config.Local, indexDir, "*.run"))); len(names) > 0 {
		name := names[choose(len(names))]
		b := must.Get(os.ReadFile(name))
		b[choose(len(b))] ^= 1
		must.Do(os.WriteFile(name, b, 0o600))
	}
}

// TestDamagedIndexIsBuiltAgain checks that a backup rebuilds a damaged local index, says so in one
// message, and still recognises a content that the repository has.
func TestDamagedIndexIsBuiltAgain(t *testing.T) {
	t.Parallel()
	s := serve(t, t.TempDir())
	body := strings.Repeat(padded(1), 100)
	s.do("PUT bucket", "")
	s.do("PUT bucket/a", body)
	s.backup()
	// Flip a bit in the first byte of the index's first file.
	s.spoilIndex(func(int) int { return 0 })
	s.do("PUT bucket/b", body)
	if r := s.backup(); len(r.Notes) != 1 || r.Written > int64(len(body))/10 {
		t.Errorf("%+v", r)
	}
	restored(t, restoreOf(t, s.Backend, "")).has(map[string]string{"bucket/b": body})
}

// TestRestartIsNoReasonToPrune checks that a continuous backup which has not pruned yet decides by
// the age of the oldest snapshot whether a prune is due.
func TestRestartIsNoReasonToPrune(t *testing.T) {
	t.Parallel()
	s := serve(t, t.TempDir())
	s.Every = time.Nanosecond
	first := s.backup().Snapshot.Name.Time
	// Wait, because the time of the first snapshot was rounded up to a millisecond.
	time.Sleep(time.Millisecond)
	s.backup()
	// The argument is the time before which snapshots expire. In the first call, the oldest
	// snapshot has only just expired. In the second, it has been expired for much more than a tenth
	// of the retention period.
	if s.pruneDue(first.Add(time.Nanosecond)) || !s.pruneDue(first.Add(time.Since(first)*9/10)) {
		t.Error("a new process must prune exactly if a snapshot is overdue")
	}
}

// openRunning connects to the volume of the running store. The caller must close it.
func (s *store) openRunning() *volume {
	const mayStart = false
	return must.Get(openVolume(s.Context(), s.Env, cluster.NewServiceID(cluster.TypeVolume, 1), mayStart))
}

// lose deletes the content of an object from its object server, and leaves its name.
func (s *store) lose(bucket, key string) {
	ctx := s.Context()
	v := s.openRunning()
	b := must.Get(must.Get(v.NameServerOfBucket(bucket)).GetBucket(ctx, bucket))
	for l := range must.Get(v.lookup(ctx, cluster.LookupRequest{Bucket: b.ID, Key: key})).Objects {
		must.Do(must.Get(v.ObjectServer(l.Server)).DeleteObjects(ctx, []cluster.ObjectID{l.Object}))
	}
	must.Do(v.close(ctx))
}

var uploadID = regexp.MustCompile(`<UploadId>(\w+)`)

// upload begins a multipart upload and sends its parts. It returns the request and the body that
// would complete the upload.
func (s *store) upload(path string, parts ...string) (request, body string) {
	path += "?uploadId=" + uploadID.FindStringSubmatch(s.do("POST "+path+"?uploads", ""))[1]
	for i, part := range parts {
		body += fmt.Sprintf("<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", i+1,
			s.do(fmt.Sprint("PUT ", path, "&partNumber=", i+1), part))
	}
	return "POST " + path, "<CompleteMultipartUpload>" + body + "</CompleteMultipartUpload>"
}

// TestContentsThatTheStoreHasLost deletes the bytes of four objects. A backup must report only the
// one that no earlier snapshot has, and a restore must repair the other three.
func TestContentsThatTheStoreHasLost(t *testing.T) {
	t.Parallel()
	s := serve(t, t.TempDir())
	s.do("PUT bucket", "")
	s.do("PUT bucket/saved", padded(1))
	s.do(s.upload("bucket/parts", padded(2)))
	s.backup()
	s.do("PUT bucket/copy", padded(1))
	s.backup()
	// Change only the ACL, so that the next backup saves the entry again and must find its bytes.
	s.do("PUT bucket/copy?acl", "", "X-Amz-Acl", "public-read")
	s.do("PUT bucket/new", padded(3))
	for _, key := range []string{"saved", "parts", "copy", "new"} {
		s.lose("bucket", key)
	}
	// The second backup must report the loss again, although no name has changed since the first.
	for range 2 {
		if r := s.backup(); r.Snapshot.Lost != 1 || fmt.Sprint(r.Lost) != "[bucket/new]" {
			t.Errorf("%d are lost: %v", r.Snapshot.Lost, r.Lost)
		}
	}
	r := must.Get(restoreOf(t, s.Backend, "").Bucket(t.Context(), s.Env, Part{From: Path{Bucket: "bucket"}}))
	if !maps.Equal(r.Objects, map[Action]int64{Refilled: 3, Damaged: 1}) {
		t.Error(r.Objects)
	}
	s.has(map[string]string{"bucket/saved": padded(1), "bucket/parts": padded(2), "bucket/new": "ContentLost"})
	s.do("DELETE bucket/new", "")
	if s.backup().Snapshot.Lost != 0 {
		t.Error("a deleted object is still lost")
	}
}

// TestGolden restores a golden repository of each format version, without and with a passphrase.
func TestGolden(t *testing.T) {
	t.Parallel()
	for name, passphrase := range map[string]string{"backup": "", "backupgold": "gold", "backup-v2": "",
		"backupgold-v2": "gold"} {
		// Skip the encrypted repositories in a quick run, because their keys have the full cost of
		// scrypt.
		if passphrase != "" && !longtest.On(t) {
			continue
		}
		// Only the repository without a passphrase has an object of several chunks.
		large := map[string]string{"": strings.Repeat("large", 500_000), "gold": padded(0)}[passphrase]
		want := map[string]string{"bucket/empty": "", "bucket/inline": "small", "bucket/embedded": padded(1)[2000:],
			"bucket/large": large}
		dir := unzip(t, goldentest.Read(t, name+".zip", func() []byte { return goldenBackup(t, passphrase, want) }))
		r := restoreOf(t, backend.Dir(dir), passphrase)
		const everything = 1
		if f := must.Get(r.Repository.Verify(t.Context(), everything, func(int64) {})); !f.Clean() || f.Snapshots != 2 {
			t.Errorf("%d snapshots, damaged: %q", f.Snapshots, f.Damaged)
		}

		// The restored store must have all that goldenBackup has written.
		s := restored(t, r)
		s.has(want)
		s.has(map[string]string{"bucket/encrypted": padded(2), "bucket/parts": padded(3), "bucket/gone": "NoSuchKey",
			"bucket/hidden": "NoSuchKey", "bucket/hidden?versionId=null": "old"})
		id := uploadID.FindStringSubmatch(s.do("GET bucket?uploads", ""))[1]
		if parts := s.do("GET bucket/unfinished?uploadId="+id, ""); !strings.Contains(parts, "<Size>3000<") {
			t.Errorf("the unfinished upload has %s", parts)
		}

		// A backup of the restored store must continue the repository, and reuse its contents.
		s.Backend = backend.Dir(dir)
		s.Passphrase = passphrase
		before := must.Get(s.Backend.List(t.Context(), "contents"))
		s.backup()
		if len(must.Get(s.Backend.List(t.Context(), "contents"))) != len(before) {
			t.Error("a backup of the restored store saves contents again")
		}
	}
}

// unzip unpacks a zip file into a new directory, and returns that directory.
func unzip(t *testing.T, file []byte) string {
	dir := t.TempDir()
	must.Do(os.CopyFS(dir, must.Get(zip.NewReader(bytes.NewReader(file), int64(len(file))))))
	return dir
}

// goldenBackup makes a repository with two snapshots, and returns it as a zip file. The store has
// the given objects, and others that are encrypted, in parts, unfinished or deleted.
func goldenBackup(t *testing.T, passphrase string, objects map[string]string) []byte {
	s := serve(t, t.TempDir())
	s.Passphrase = passphrase
	s.do("PUT bucket", "")
	for path, content := range objects {
		s.do("PUT "+path, content)
	}
	s.do("PUT bucket/encrypted", padded(2), "X-Amz-Server-Side-Encryption", "AES256")
	// s.upload returns the request that completes the upload. Only the first of these two uploads
	// is completed.
	s.do(s.upload("bucket/parts", padded(3)))
	s.upload("bucket/unfinished", padded(4))
	s.do("PUT bucket/gone", "old")
	s.do("PUT bucket/hidden", "old")
	s.backup()
	s.do("DELETE bucket/gone", "")
	s.do("PUT bucket?versioning", versioned)
	s.do("DELETE bucket/hidden", "")
	s.backup()
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	must.Do(w.AddFS(os.DirFS(s.Backend.String())))
	must.Do(w.Close())
	return b.Bytes()
}

// TestPace checks how long one second of work on 1 MB takes at each kind of rate, beside idle and
// busy clients. Unlimited never waits. Auto waits only if the clients send more than one request.
// At 1000 bytes a second, the work takes 1000 seconds.
func TestPace(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		rate        Rate
		requests    uint64        // the client requests between two renewals of the cut
		least, most time.Duration // the bounds for the work's duration, as a number of seconds
	}{{Unlimited, 9, 1, 1}, {Auto, 1, 1, 1}, {Auto, 9, 5, 20}, {1000, 0, 1000, 1000}} {
		synctest.Test(t, func(t *testing.T) {
			p := newPacer(c.rate)
			for range 1000 { // a second of work
				p.noteRequests(c.requests)
				must.Do(p.wait(t.Context(), 1000))
				time.Sleep(time.Millisecond)
			}
			if took := time.Since(p.begun).Round(time.Second); took/time.Second < c.least || took/time.Second > c.most {
				t.Errorf("rate %d beside %d requests: %v", c.rate, c.requests, took)
			}
		})
	}
}
