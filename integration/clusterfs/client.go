//go:build linux

package main

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go"

	"ostor/integration/internal/harness"
)

const (
	slots    = 24              // keys that a writer uses at a time
	patience = 3 * time.Minute // limit for a request after the end of the fault
)

// The load of a run. It is set before the first client starts.
var (
	writers, readers = 6, 4
	replyTimeout     = 10 * time.Second // after this time a client tries the other gateway
	// rest is the longest pause of a writer after a request, which leaves CPU time to the servers.
	// Readers and looks at the status have pauses in proportion.
	rest = 200 * time.Millisecond
)

// lightenLoad fits the load to emulated processors, which need many seconds for one large upload.
func lightenLoad() { writers, readers, replyTimeout, rest = 3, 1, time.Minute, 2*time.Second }

var bucket = "clusterfs"

// load is a number of S3 clients that write, delete, read and list until they are stopped.
type load struct {
	gateways []*awss3.Client // one on each host
	ledger   *ledger
	ctx      context.Context // requests so far
	giveUp   context.CancelFunc
	stopping chan struct{}
	wg       sync.WaitGroup
	writes   wait
	reads    wait
}

// wait is the longest time that a client needed until its request succeeded, with all repetitions.
type wait struct {
	mu      sync.Mutex
	longest time.Duration
	done    int
	failed  error // the error of a request that never succeeded
}

func newS3(endpoint string, keys harness.Keys) *awss3.Client {
	return harness.SDK(endpoint, keys, harness.NoRetries,
		harness.Over(&http.Transport{MaxIdleConnsPerHost: writers + readers}, 0))
}

// startLoad starts the clients. Each round has other random choices and keys.
func startLoad(ctx context.Context, gateways []*awss3.Client, l *ledger, seed, round uint64) *load {
	ctx, cancel := context.WithCancel(ctx)
	ld := &load{gateways: gateways, ledger: l, ctx: ctx, giveUp: cancel, stopping: make(chan struct{})}
	for i := range writers {
		w := &writer{load: ld, name: fmt.Sprintf("r%d/w%d/", round, i),
			rng: rand.New(rand.NewPCG(seed, round<<8|uint64(i)))}
		ld.wg.Go(w.work)
	}
	for i := range readers {
		rng := rand.New(rand.NewPCG(seed, round<<8|128|uint64(i)))
		ld.wg.Go(func() { ld.read(rng) })
	}
	return ld
}

// stop lets the clients end their requests. It gives up requests that do not succeed within the
// patience.
func (ld *load) stop() {
	timer := time.AfterFunc(patience, ld.giveUp)
	close(ld.stopping)
	ld.wg.Wait()
	timer.Stop()
	ld.giveUp()
}

func (ld *load) stopped() bool {
	select {
	case <-ld.stopping:
		return true
	default:
		return false
	}
}

// repeat sends a request to one gateway after the other until it succeeds, and notes how long that
// took.
func (ld *load) repeat(w *wait, first int, request func(ctx context.Context, s3 *awss3.Client) error) error {
	begin := time.Now()
	for i := first; ; i++ {
		ctx, cancel := context.WithTimeout(ld.ctx, replyTimeout)
		err := request(ctx, ld.gateways[i%len(ld.gateways)])
		cancel()
		w.mu.Lock()
		if err == nil {
			w.longest = max(w.longest, time.Since(begin))
			w.done++
		} else if ld.ctx.Err() != nil {
			w.longest = max(w.longest, time.Since(begin))
			w.failed = fmt.Errorf("no success within %v after the fault: %w", patience, brief(err))
		}
		w.mu.Unlock()
		if err == nil || ld.ctx.Err() != nil {
			return err
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// writer is a client with its own keys. Only it writes them.
type writer struct {
	*load
	name string
	rng  *rand.Rand
	keys [slots]string // "" means that the next object gets a new key
	next int
	full map[string]bool // keys with an object
}

func (w *writer) work() {
	w.full = map[string]bool{}
	for !w.stopped() {
		w.step()
		time.Sleep(time.Duration(w.rng.Int64N(int64(rest))))
	}
}

// step puts or deletes one object. Later objects use the freed blocks.
func (w *writer) step() {
	slot := w.rng.IntN(slots)
	key := w.keys[slot]
	if key == "" || w.ledger.isBroken(key) {
		w.next++
		key = fmt.Sprintf("%sk%d", w.name, w.next)
		w.keys[slot] = key
	}
	var c content
	var request func(ctx context.Context, s3 *awss3.Client) error
	if w.full[key] && w.rng.IntN(3) == 0 {
		request = func(ctx context.Context, s3 *awss3.Client) error {
			_, err := s3.DeleteObject(ctx, &awss3.DeleteObjectInput{Bucket: &bucket, Key: &key})
			return err
		}
	} else {
		c, request = w.put(key)
	}
	w.ledger.send(key, c)
	tries := 0
	err := w.repeat(&w.writes, w.rng.IntN(2), func(ctx context.Context, s3 *awss3.Client) error {
		tries++
		return request(ctx, s3)
	})
	if err == nil {
		w.ledger.ack(key)
		w.full[key] = c != content{}
	}
	if tries > 1 {
		w.keys[slot] = "" // the first request may still take effect: see history
	}
}

// partBytes is the smallest size of a part that is not the last one.
const partBytes = 5 << 20

// put returns a request that stores new bytes, and the resulting content of the key.
func (w *writer) put(key string) (content, func(ctx context.Context, s3 *awss3.Client) error) {
	sizes := []int{5, 2 << 10, 4 << 10, 4 << 10, 4 << 10, 100 << 10, 100 << 10, 1<<20 + w.rng.IntN(200<<10)}
	size := sizes[w.rng.IntN(len(sizes))]
	multipart := w.rng.IntN(40) == 0
	if multipart {
		size = partBytes + 1 + w.rng.IntN(200<<10)
	}
	body := make([]byte, size)
	var seed [32]byte
	for i := range seed {
		seed[i] = byte(w.rng.Uint32())
	}
	_, _ = rand.NewChaCha8(seed).Read(body)
	c := content{md5: sum(body), size: size}
	c.etag = c.md5
	if !multipart {
		return c, func(ctx context.Context, s3 *awss3.Client) error {
			_, err := s3.PutObject(ctx, &awss3.PutObjectInput{Bucket: &bucket, Key: &key, Body: bytes.NewReader(body)})
			return err
		}
	}
	parts := [][]byte{body[:partBytes], body[partBytes:]}
	first, second := md5.Sum(parts[0]), md5.Sum(parts[1])
	c.etag = sum(append(first[:], second[:]...)) + "-2"
	return c, func(ctx context.Context, s3 *awss3.Client) error { return upload(ctx, s3, key, parts) }
}

func upload(ctx context.Context, s3 *awss3.Client, key string, parts [][]byte) error {
	up, err := s3.CreateMultipartUpload(ctx, &awss3.CreateMultipartUploadInput{Bucket: &bucket, Key: &key})
	if err != nil {
		return err
	}
	done := &types.CompletedMultipartUpload{}
	for i, p := range parts {
		n := aws.Int32(int32(i + 1))
		out, err := s3.UploadPart(ctx, &awss3.UploadPartInput{
			Bucket: &bucket, Key: &key, UploadId: up.UploadId, PartNumber: n, Body: bytes.NewReader(p)})
		if err != nil {
			return err
		}
		done.Parts = append(done.Parts, types.CompletedPart{ETag: out.ETag, PartNumber: n})
	}
	_, err = s3.CompleteMultipartUpload(ctx, &awss3.CompleteMultipartUploadInput{
		Bucket: &bucket, Key: &key, UploadId: up.UploadId, MultipartUpload: done})
	return err
}

// read reads keys of all writers while they write.
func (ld *load) read(rng *rand.Rand) {
	for ; !ld.stopped(); time.Sleep(time.Duration(rng.Int64N(int64(rest / 2)))) {
		before := ld.ledger.begin("")
		if len(before) == 0 {
			continue
		}
		first := rng.IntN(2)
		if rng.IntN(20) == 0 {
			_ = ld.repeat(&ld.reads, first, func(ctx context.Context, s3 *awss3.Client) error {
				return list(ctx, s3, ld.ledger, "during the fault")
			})
			continue
		}
		for key := range before { // a random key: Go starts anywhere
			_ = ld.repeat(&ld.reads, first, func(ctx context.Context, s3 *awss3.Client) error {
				err := get(ctx, s3, ld.ledger, key, "during the fault")
				if damaged(err) {
					return nil // the check after the fault reads it again
				}
				return err
			})
			break
		}
	}
}

// errBrokenOff is a reply that ends too early: the server found damage, or died.
var errBrokenOff = errors.New("the reply broke off")

// damaged reports whether a read failed for good, and not only with 503.
func damaged(err error) bool {
	return harness.Status(err) == http.StatusInternalServerError || errors.Is(err, errBrokenOff)
}

// get reads an object and checks it.
func get(ctx context.Context, s3 *awss3.Client, l *ledger, key, when string) error {
	before := l.begin(key)
	out, err := s3.GetObject(ctx, &awss3.GetObjectInput{Bucket: &bucket, Key: &key})
	var seen content
	if harness.Status(err) != http.StatusNotFound {
		if err != nil {
			return err
		}
		defer func() { _ = out.Body.Close() }()
		body, err := io.ReadAll(out.Body)
		if err != nil {
			return fmt.Errorf("%w: %w", errBrokenOff, err)
		}
		seen = content{etag: strings.Trim(*out.ETag, `"`), md5: sum(body), size: len(body)}
	}
	l.checkRead(before, key, seen, fmt.Sprintf("%s, GET %s", when, key))
	return nil
}

// list reads the whole listing of the bucket and checks all keys.
func list(ctx context.Context, s3 *awss3.Client, l *ledger, when string) error {
	before := l.begin("")
	seen := map[string]content{}
	listed, err := harness.Objects(ctx, s3, &awss3.ListObjectsV2Input{Bucket: &bucket, MaxKeys: aws.Int32(100)})
	if err != nil {
		return err
	}
	for _, o := range listed {
		seen[*o.Key] = content{etag: strings.Trim(*o.ETag, `"`), size: int(*o.Size)}
	}
	for key := range before {
		if _, ok := seen[key]; !ok {
			seen[key] = content{}
		}
	}
	for key, c := range seen {
		l.checkRead(before, key, c, fmt.Sprintf("%s, LIST shows %s", when, key))
	}
	return nil
}

// check reads every key through one gateway. Each read must succeed within the patience.
func check(ctx context.Context, s3 *awss3.Client, l *ledger, when string) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	again := func(request func(ctx context.Context) error) error {
		for refused := 0; ; time.Sleep(time.Second) {
			rctx, cancel := context.WithTimeout(ctx, replyTimeout)
			err := request(rctx)
			cancel()
			if damaged(err) && !errors.Is(err, errBrokenOff) { // this ends when a server has moved
				refused++
			}
			if err == nil || ctx.Err() != nil || refused == 5 {
				return err
			}
		}
	}
	if err := again(func(ctx context.Context) error { return list(ctx, s3, l, when) }); err != nil {
		return fmt.Errorf("%s: LIST: %w", when, brief(err))
	}
	keys := make(chan string)
	failed := make(chan error, 1)
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			for key := range keys {
				err := again(func(ctx context.Context) error { return get(ctx, s3, l, key, when) })
				if damaged(err) {
					l.unreadable(key, fmt.Sprintf("%s, GET %s", when, key), brief(err))
				} else if err != nil {
					select {
					case failed <- fmt.Errorf("%s: GET %s: %w", when, key, brief(err)):
					default:
					}
				}
			}
		})
	}
	for key := range l.begin("") {
		keys <- key
	}
	close(keys)
	wg.Wait()
	select {
	case err := <-failed:
		return err
	default:
		return nil
	}
}

func sum(b []byte) string {
	s := md5.Sum(b)
	return hex.EncodeToString(s[:])
}

// brief shortens an error of the client.
func brief(err error) error {
	if e := smithy.APIError(nil); errors.As(err, &e) {
		return fmt.Errorf("status %d %s", harness.Status(err), e.ErrorCode())
	}
	return err
}

// makeBucket creates the bucket of all clients. The gateway may still be starting.
func makeBucket(ctx context.Context, s3 *awss3.Client) error {
	if err := harness.Within(patience).Every(200*time.Millisecond).Retry(ctx, func() error {
		_, err := s3.CreateBucket(ctx, &awss3.CreateBucketInput{Bucket: &bucket})
		return err
	}); err != nil {
		return fmt.Errorf("create the bucket: %w", err)
	}
	return nil
}
