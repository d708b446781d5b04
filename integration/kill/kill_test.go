//go:build linux

// Package kill ends `ostor serve` with SIGKILL under load, again and again. All that was
// acknowledged must be there, deleted objects must stay deleted, a restart must serve within two
// seconds, and fsck must find no problem. It also pauses the server with SIGSTOP.
package kill

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"ostor"
	"ostor/daemon"
	"ostor/fsck"
	"ostor/integration/internal/harness"
	"ostor/internal/cluster"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testseed"
)

// TestMain is also the server: the tests start their own program with OSTOR_KILL_DIR set, so that
// they have a process to kill.
func TestMain(m *testing.M) {
	if dir := os.Getenv("OSTOR_KILL_DIR"); dir != "" {
		serve(dir)
	}
	flag.Parse()
	os.Exit(m.Run())
}

func config(dir string) daemon.Config {
	return daemon.Config{Local: dir + ".local", Run: dir + ".run", Profile: "safe", Reads: 100, Listen: "127.0.0.1:0",
		Region: "us-east-1", Names: 2, Objects: 2, RPC: "unix",
		Garbage: 50 * time.Millisecond, Cache: 4, Memtable: 2, LogBytes: 16, Log: "warn",
		HoldFor: daemon.Defaults().HoldFor}
}

func serve(dir string) {
	c := config(dir)
	c.Profile = cmp.Or(os.Getenv("OSTOR_KILL_PROFILE"), c.Profile)
	if host := os.Getenv("OSTOR_KILL_HOST"); host != "" {
		c.Local, c.Run, c.Takeover = c.Local+host, c.Run+host, true
	}
	log, err := c.Logger(os.Stderr)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	s3, err := ostor.Start(context.Background(), ostor.Options{Dir: dir, Log: log, OnLost: daemon.ExitOnLoss,
		Config: &c})
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	served := harness.Served{Endpoint: s3.Endpoint,
		Keys: harness.Keys{AccessKey: s3.AccessKey, SecretKey: s3.SecretKey}}
	if err := json.NewEncoder(os.Stdout).Encode(served); err != nil {
		os.Exit(1)
	}
	select {}
}

// server is the child process.
type server struct {
	*harness.Process
	s3 *awss3.Client
}

func start(t testing.TB, dir string) (*server, time.Duration) {
	t.Helper()
	begin := time.Now()
	p := harness.Start(t, command(dir), syscall.SIGKILL)
	served := p.Served(t, 10*time.Minute)
	s3 := harness.SDK(served.Endpoint, served.Keys, harness.NoRetries,
		harness.Over(&http.Transport{MaxIdleConnsPerHost: 32}, time.Minute))
	return &server{p, s3}, time.Since(begin)
}

// command returns this program as the server of a directory.
func command(dir string) *exec.Cmd {
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), "OSTOR_KILL_DIR="+dir)
	return harness.EndWithParent(cmd, syscall.SIGKILL)
}

// worker owns some keys. Only it writes them, so it knows their values.
type worker struct {
	id     int
	bucket *string
	rng    *rand.Rand
	state  map[string]*value
	acked  int
}

// value is the acknowledged state of a key. If the last request got no answer, pending is its
// result.
type value struct {
	acked   []byte // nil = absent
	pending *[]byte
}

func (w *worker) body() []byte {
	var n int
	switch w.rng.IntN(20) {
	case 0:
		n = 0
	case 1:
		n = 1<<20 + w.rng.IntN(3<<20)
	case 2, 3, 4:
		n = 64<<10 + w.rng.IntN(200<<10)
	default:
		n = 1 + w.rng.IntN(20<<10)
	}
	b := make([]byte, n)
	var s [32]byte
	for i := range s {
		s[i] = byte(w.rng.Uint32())
	}
	_, _ = rand.NewChaCha8(s).Read(b)
	return b
}

// step sends one request and notes the result. After an error the result is unknown, and the worker
// stops, because the server was killed.
func (w *worker) step(ctx context.Context, c *awss3.Client) error {
	key := fmt.Sprintf("w%d/k%d", w.id, w.rng.IntN(12))
	v := w.state[key]
	if v == nil {
		v = &value{}
		w.state[key] = v
	}
	var next []byte
	var err error
	switch op := w.rng.IntN(13); {
	case op < 6:
		next = w.body()
		v.pending = &next
		_, err = c.PutObject(ctx, &awss3.PutObjectInput{Bucket: w.bucket, Key: &key, Body: bytes.NewReader(next)})
	case op < 8:
		v.pending = &next
		_, err = c.DeleteObject(ctx, &awss3.DeleteObjectInput{Bucket: w.bucket, Key: &key})
	case op < 9:
		next, err = w.multipart(ctx, c, key, v)
	case op < 12:
		from := fmt.Sprintf("w%d/k%d", w.id, w.rng.IntN(12))
		source := w.state[from]
		if source == nil || source.acked == nil || source.pending != nil || from == key {
			return w.read(ctx, c, key)
		}
		next = source.acked
		v.pending = &next
		_, err = c.CopyObject(ctx, &awss3.CopyObjectInput{Bucket: w.bucket, Key: &key,
			CopySource: aws.String(*w.bucket + "/" + from)})
	default:
		return w.read(ctx, c, key)
	}
	if err != nil {
		return err
	}
	v.acked, v.pending = next, nil
	w.acked++
	return nil
}

func (w *worker) multipart(ctx context.Context, c *awss3.Client, key string, v *value) ([]byte, error) {
	up, err := c.CreateMultipartUpload(ctx, &awss3.CreateMultipartUploadInput{Bucket: w.bucket, Key: &key})
	if err != nil {
		return nil, err
	}
	whole := append(bytes.Repeat([]byte{byte(w.rng.Uint32())}, 5<<20), w.body()...)
	var parts []types.CompletedPart
	if n := len(v.acked); n > 5<<20 && v.pending == nil { // the first part is a copy of the old object's end
		copy(whole, v.acked[n-5<<20:])
		out, err := c.UploadPartCopy(ctx, &awss3.UploadPartCopyInput{Bucket: w.bucket, Key: &key, UploadId: up.UploadId,
			PartNumber: aws.Int32(1), CopySource: aws.String(*w.bucket + "/" + key),
			CopySourceRange: aws.String(fmt.Sprintf("bytes=%d-%d", n-5<<20, n-1))})
		if err != nil {
			return nil, err
		}
		parts = append(parts, types.CompletedPart{ETag: out.CopyPartResult.ETag, PartNumber: aws.Int32(1)})
	}
	for i, p := range [][]byte{whole[:5<<20], whole[5<<20:]} {
		if i < len(parts) {
			continue
		}
		out, err := c.UploadPart(ctx, &awss3.UploadPartInput{Bucket: w.bucket, Key: &key, UploadId: up.UploadId,
			PartNumber: aws.Int32(int32(i + 1)), Body: bytes.NewReader(p)})
		if err != nil {
			return nil, err
		}
		parts = append(parts, types.CompletedPart{ETag: out.ETag, PartNumber: aws.Int32(int32(i + 1))})
	}
	v.pending = &whole
	_, err = c.CompleteMultipartUpload(ctx, &awss3.CompleteMultipartUploadInput{Bucket: w.bucket, Key: &key,
		UploadId: up.UploadId, MultipartUpload: &types.CompletedMultipartUpload{Parts: parts}})
	return whole, err
}

// read compares a key with its expected value.
func (w *worker) read(ctx context.Context, c *awss3.Client, key string) error {
	v := w.state[key]
	got, err := get(ctx, c, w.bucket, key)
	if err != nil {
		return err
	}
	if equal(got, v.acked) {
		v.pending = nil
		return nil
	}
	if v.pending != nil && equal(got, *v.pending) {
		v.acked, v.pending = *v.pending, nil
		return nil
	}
	return &lost{fmt.Sprintf("%s holds %s, want %s (pending: %v)", key, describe(got), describe(v.acked),
		v.pending != nil)}
}

type lost struct{ what string }

func (l *lost) Error() string { return l.what }

// equal compares two values. An absent object (nil) differs from an empty one.
func equal(a, b []byte) bool { return (a == nil) == (b == nil) && bytes.Equal(a, b) }

func describe(b []byte) string {
	if b == nil {
		return "nothing"
	}
	return fmt.Sprintf("%d bytes with MD5 %x", len(b), md5.Sum(b))
}

func get(ctx context.Context, c *awss3.Client, bucket *string, key string) ([]byte, error) {
	out, err := c.GetObject(ctx, &awss3.GetObjectInput{Bucket: bucket, Key: &key})
	var missing *types.NoSuchKey
	if errors.As(err, &missing) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer out.Body.Close()
	b, err := io.ReadAll(out.Body)
	if b == nil {
		b = []byte{}
	}
	return b, err
}

// buckets are used by half of the workers each. The second one has versions.
var buckets = [...]string{"kill", "versions"}

func TestKillUnderLoad(t *testing.T) {
	rounds := 2
	if os.Getenv("OSTOR_CRASH") == "long" {
		rounds = 60
	} else if longtest.On(t) {
		rounds = 6
	}
	killUnderLoad(t, rounds)
}

// BenchmarkBoundRestart fails if a restart after kill -9 takes more than 2 s. A wait for the lease
// of the dead process takes much longer.
func BenchmarkBoundRestart(b *testing.B) {
	for b.Loop() {
		slowest := killUnderLoad(b, 6)
		b.ReportMetric(slowest.Seconds(), "s/restart")
		if slowest > 2*time.Second {
			b.Errorf("a restart took %v, want at most 2 s", slowest)
		}
	}
}

// killUnderLoad kills the server and checks its data in each round. It returns the longest restart.
func killUnderLoad(t testing.TB, rounds int) (slowest time.Duration) {
	seed := testseed.New(t)
	dir := filepath.Join(t.TempDir(), "s3")
	rng := rand.New(rand.NewPCG(seed, 1))
	var workers []*worker
	for i := range 12 {
		workers = append(workers, &worker{id: i, bucket: &buckets[i%2], rng: rand.New(rand.NewPCG(seed, uint64(i)+2)),
			state: map[string]*value{}})
	}
	srv, _ := start(t, dir)
	for i := range buckets {
		if _, err := srv.s3.CreateBucket(t.Context(), &awss3.CreateBucketInput{Bucket: &buckets[i]}); err != nil {
			t.Fatal(err)
		}
	}
	_, err := srv.s3.PutBucketVersioning(t.Context(), &awss3.PutBucketVersioningInput{Bucket: &buckets[1],
		VersioningConfiguration: &types.VersioningConfiguration{Status: types.BucketVersioningStatusEnabled}})
	if err != nil {
		t.Fatal(err)
	}
	for round := range rounds {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		var wg sync.WaitGroup
		for _, w := range workers {
			wg.Go(func() {
				for {
					if err := w.step(ctx, srv.s3); err != nil {
						var l *lost
						if errors.As(err, &l) {
							t.Errorf("round %d, while serving: %v", round, l)
						}
						return
					}
				}
			})
		}
		timer := time.AfterFunc(time.Duration(100+rng.IntN(900))*time.Millisecond, srv.Kill)
		wg.Wait()
		cancel()
		timer.Stop()
		srv.Kill()
		var took time.Duration
		srv, took = start(t, dir)
		slowest = max(slowest, took)
		verify(t, round, srv, workers)
		for _, bucket := range buckets {
			checkUsage(t, srv, dir, bucket)
		}
		if t.Failed() {
			return slowest
		}
	}
	acked := 0
	for _, w := range workers {
		acked += w.acked
	}
	t.Logf("%d kills, %d acknowledged writes, restarts took up to %v", rounds, acked, slowest)
	if acked == 0 {
		t.Error("nothing was acknowledged: the test tried nothing")
	}
	srv.Kill()
	checkFiles(t, dir)
	return slowest
}

// verify reads every key and lists the buckets. Both must show exactly the acknowledged state.
func verify(t testing.TB, round int, srv *server, workers []*worker) {
	t.Helper()
	want := map[string]bool{}
	for _, w := range workers {
		for key, v := range w.state {
			if err := w.read(t.Context(), srv.s3, key); err != nil {
				t.Errorf("round %d, after the restart: %v", round, err)
			}
			if v.acked != nil {
				want[key] = true
			}
		}
	}
	for i := range buckets {
		listed, err := harness.Objects(t.Context(), srv.s3,
			&awss3.ListObjectsV2Input{Bucket: &buckets[i], MaxKeys: aws.Int32(7)})
		harness.Must(t, err)
		for _, o := range listed {
			if !want[*o.Key] {
				t.Errorf("round %d: the listing shows %s, which is not there", round, *o.Key)
			}
			delete(want, *o.Key)
		}
	}
	for key := range want {
		t.Errorf("round %d: the listing lacks %s", round, key)
	}
}

// checkFiles verifies all files of the volume with fsck, in this process.
func checkFiles(t testing.TB, dir string) {
	t.Helper()
	e, err := daemon.OpenEnv(config(dir), dir, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	v, err := daemon.FindVolume(e.FS, "")
	if err != nil {
		t.Fatal(err)
	}
	if err := e.OwnAll(t.Context(), append(v.Objects(), v.Names...)); err != nil {
		t.Fatal(err)
	}
	own := func(ctx context.Context, id cluster.ServiceID) (fsck.Owner, error) { return e.Own(ctx, id) }
	_, err = fsck.Run(t.Context(), fsck.Options{FS: e.FS, Volume: v, Own: own, Logger: e.Log}, func(p fsck.Problem) {
		t.Errorf("fsck: %+v", p)
	})
	if err := errors.Join(err, e.DropOwned(t.Context())); err != nil {
		t.Errorf("fsck: %v", err)
	}
}

// TestSecondServer starts a second process on a served directory. It must name the first one and
// exit with 1.
func TestSecondServer(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "s3")
	srv, _ := start(t, dir)
	out, err := command(dir).CombinedOutput()
	if harness.ExitCode(err) != 1 {
		t.Fatalf("the second server ended with %v, want exit code 1; it said %s", err, out)
	}
	if want := fmt.Sprintf("pid %d", srv.Pid()); !bytes.Contains(out, []byte(want)) {
		t.Errorf("the second server said %q: it does not name the holder, %s", out, want)
	}
	if _, err := srv.s3.ListBuckets(t.Context(), &awss3.ListBucketsInput{}); err != nil {
		t.Errorf("the first server no longer answers: %v", err)
	}
}
