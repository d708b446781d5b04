// Package workload sends S3 requests through several gateways while a test causes a fault. It
// counts the errors, and checks that all answers fit one history.
//
// Each request is sent once. Every gateway has these clients:
//
//   - Some share keys with the clients of all other gateways, in plain and versioned buckets.
//     They read, list, delete and write, also with conditions and in parts.
//   - One does the same with keys of its own. Nobody else changes these keys, so a wrong 412 can't
//     be blamed on another client.
//   - One creates, changes and deletes buckets.
//
// Large uploads and downloads are under way when [Workload.Start] returns, and slow until
// [Run.Stop].
//
// [Workload.Check] proves that the history of each key is linearizable, and that each acknowledged
// change in a versioned bucket has made exactly one version.
//
// # Power cuts
//
// [Workload.Write] is a second load, for faults that end all gateways. Its clients only write and
// delete, and mostly use new keys, so that few changes are hidden by later ones. [Workload.Audit]
// then counts the keys that have lost an acknowledged change.
//
// # Goroutines
//
// A [Run] has one goroutine for each client and each transfer, and Stop waits for them. Write,
// Check and Audit wait for their own goroutines. No lock is taken while another is held.
package workload

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"ostor/integration/internal/harness"
)

// Bucket is the name of the workload's first bucket. It has the objects of the slow transfers too.
const Bucket = "workload"

// Buckets has the names of the workload's buckets. The keys of a small bucket are mostly on one
// name server, so it takes several buckets to make it likely that each name server has some keys.
var Buckets = []string{Bucket, "versions", "workload-2", "versions-2", "workload-3", "versions-3",
	"workload-4", "versions-4"}

func isVersioned(bucket string) bool { return strings.HasPrefix(bucket, "versions") }

// timeout is the time after which a request counts as never answered. It is longer than any gateway
// holds a request.
const timeout = 5 * time.Minute

// readRetries retries the requests with which Check and Audit read the store.
var readRetries = harness.Within(timeout).Every(time.Second)

// readers is the number of keys that a check reads at a time.
const readers = 8

// Options say where the workload sends its requests, and how many it sends.
type Options struct {
	Endpoints []string // the URLs of the gateways; the index is a gateway's number
	Keys      harness.Keys
	// Dial connects to the gateways. It may be nil.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	Seed uint64

	Sharers   int           // how many clients of each gateway use the shared keys
	Transfers int           // the number of slow uploads, and also of slow downloads
	Rest      time.Duration // the longest pause between two requests; pauses leave CPU time to the servers
}

// Workload has a set of buckets, and the history of all requests to their keys. It has one [Run] at
// a time.
type Workload struct {
	// NoTransfers leaves the large uploads and downloads out of the next runs. They cost most of
	// the processor time of a short run.
	NoTransfers bool

	options  Options
	gateways []*awss3.Client
	history  *history
	runs     int
	uploads  int        // how many runs have had transfers
	written  [][]object // the keys of each client of Write
}

// New makes the buckets and the first large objects. Gateways may still be starting.
func New(ctx context.Context, o Options) (*Workload, error) {
	w := &Workload{options: o, history: newHistory()}
	// Use a new connection for each request. Go's transport silently retries some requests that
	// fail on a reused connection.
	transport := &http.Transport{DialContext: o.Dial, DisableKeepAlives: true}
	for _, endpoint := range o.Endpoints {
		w.gateways = append(w.gateways, harness.SDK(endpoint, o.Keys, harness.NoRetries,
			harness.Over(transport, timeout), func(o *awss3.Options) {
				o.DisableLogOutputChecksumValidationSkipped = true
			}))
	}

	// Make the buckets through every gateway, which also waits until that gateway serves.
	for _, s3 := range w.gateways {
		if err := harness.Within(timeout).Retry(ctx, func() error { return makeBuckets(ctx, s3) }); err != nil {
			return nil, fmt.Errorf("make the buckets: %w", err)
		}
	}

	// Upload the objects that the first run will download.
	const firstGateway, beforeFirstRun = 0, 0
	for i := range o.Transfers {
		if err := w.Put(ctx, firstGateway, largeKey(i, beforeFirstRun), largeBytes); err != nil {
			return nil, err
		}
	}
	return w, nil
}

// makeBuckets creates the buckets through one gateway, and turns their versioning on. It is
// idempotent. Afterwards that gateway has no stale settings of the buckets in its cache.
func makeBuckets(ctx context.Context, s3 *awss3.Client) error {
	for _, name := range Buckets {
		if _, err := s3.CreateBucket(ctx, &awss3.CreateBucketInput{Bucket: &name}); err != nil {
			return err
		}
		if !isVersioned(name) {
			continue
		}
		enabled := &types.VersioningConfiguration{Status: types.BucketVersioningStatusEnabled}
		if _, err := s3.PutBucketVersioning(ctx,
			&awss3.PutBucketVersioningInput{Bucket: &name, VersioningConfiguration: enabled}); err != nil {
			return err
		}
	}
	return nil
}

// Gateway returns a client of the gateway with this number. Its requests are not in the history, so
// they must change no key of the workload.
func (w *Workload) Gateway(number int) *awss3.Client { return w.gateways[number] }

// Put stores random bytes in [Bucket] with one request. The request counts in the history, but in
// no [Report].
func (w *Workload) Put(ctx context.Context, gateway int, key string, size int) error {
	c := w.client(gateway, rand.Uint64())
	return c.put(ctx, object{Bucket, key}, c.random(size), step{kind: put})
}

// Get reads an object of [Bucket]. The request counts in the history, but in no [Report].
func (w *Workload) Get(ctx context.Context, gateway int, key string) error {
	const anyStream = 0 // a read needs no random numbers
	return w.client(gateway, anyStream).get(ctx, object{Bucket, key})
}

// Delete deletes an object of [Bucket]. The request counts in the history, but in no [Report].
func (w *Workload) Delete(ctx context.Context, gateway int, key string) error {
	const anyStream = 0 // a deletion needs no random numbers
	return w.client(gateway, anyStream).delete(ctx, object{Bucket, key})
}

// Check lists the buckets through each of the given gateways, reads every key that any run has
// used, and checks the history. It retries requests that fail, because a gateway may just have come
// back.
func (w *Workload) Check(ctx context.Context, gateways ...int) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	all := w.history.objects()

	// The listings of all gateways go into the history. Only the last gateway's listings are used
	// to check the versions.
	var versions map[string]harness.Listing
	for _, g := range gateways {
		var err error
		versions, err = w.listBuckets(ctx, g, all)
		if err != nil {
			return err
		}
	}

	// Read all keys. Each reader takes its share of them, and stops at its first failure.
	const anyStream = 0 // reads need no random numbers
	failed := make([]error, readers)
	var reading sync.WaitGroup
	for r := range readers {
		c := w.client(gateways[r%len(gateways)], anyStream)
		reading.Go(func() {
			for i := r; i < len(all) && failed[r] == nil; i += readers {
				failed[r] = readRetries.Retry(ctx, func() error { return c.get(ctx, all[i]) })
			}
		})
	}
	reading.Wait()
	return errors.Join(slices.Concat(failed, w.history.judge(versions))...)
}

// listBuckets lists all buckets through one gateway, and adds what it sees of the given keys to the
// history. It returns the complete listings of the versioned buckets.
func (w *Workload) listBuckets(ctx context.Context, gateway int, keys []object) (map[string]harness.Listing, error) {
	const anyStream = 0 // listings need no random numbers
	const noPrefix, pageSize = "", 1000
	c := w.client(gateway, anyStream)
	versions := map[string]harness.Listing{}
	err := readRetries.Retry(ctx, func() error {
		for _, bucket := range Buckets {
			if err := c.list(ctx, bucket, noPrefix, keys); err != nil {
				return err
			}
			if !isVersioned(bucket) {
				continue
			}
			listing, err := harness.ListAll(ctx, c.s3, bucket, pageSize)
			if err != nil {
				return err
			}
			versions[bucket] = listing
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("list through gateway %d: %w", gateway, err)
	}
	return versions, nil
}
