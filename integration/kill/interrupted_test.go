//go:build linux

package kill

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go"

	"ostor/gateway/intent"
	"ostor/integration/internal/harness"
	"ostor/internal/testkit/testseed"
)

// TestKilledWhileDeletingBuckets kills the server while it deletes buckets, and starts it again.
// Within 30 s each bucket must be gone, or accept writes on all name servers. Each round waits that
// long, so the test runs only with OSTOR_CRASH=long. integration/s3 tests an interruption at each
// step of a deletion.
func TestKilledWhileDeletingBuckets(t *testing.T) {
	if os.Getenv("OSTOR_CRASH") != "long" {
		t.Skip("waits for half a minute in each round: OSTOR_CRASH=long")
	}
	t.Parallel()
	seed := testseed.New(t)
	rng := rand.New(rand.NewPCG(seed, 13))
	s := newStore(t)
	interrupted := 0
	for round := range 3 {
		client := s.Serve().SDK(harness.NoRetries)
		const buckets, workers = 48, 8
		name := func(i int) string { return fmt.Sprintf("round-%d-%d", round, i) }
		for i := range buckets {
			s.Put("/"+name(i), "")
		}

		// Delete the buckets in parallel, and kill the server after a random number of deletions.
		var gone [buckets]atomic.Bool
		var acked atomic.Int64
		stopAt := int64(4 + rng.IntN(24))
		reached := make(chan struct{})
		var wg sync.WaitGroup
		for w := range workers {
			wg.Go(func() {
				for i := w; i < buckets; i += workers {
					if _, err := client.DeleteBucket(t.Context(),
						&awss3.DeleteBucketInput{Bucket: aws.String(name(i))}); err != nil {
						return // The server was killed.
					}
					gone[i].Store(true)
					if acked.Add(1) == stopAt {
						close(reached)
					}
				}
			})
		}
		<-reached
		s.Kill()
		wg.Wait()

		// Restart the server, and wait until no bucket is left half deleted. Such a bucket has the
		// state "closed", which means that some name server refuses writes to it.
		s.Serve()
		begun := time.Now()
		pass := 0
		wait := harness.Within(4 * intent.Bound).Every(time.Second) // Allow for a slow machine.
		wait.For(t, fmt.Sprintf("the deletions of seed %d, round %d", seed, round), func() error {
			closed := 0
			for i := range buckets {
				switch state, err := bucketState(t, client, name(i)); {
				case err != nil:
					t.Fatalf("seed %d, round %d: %v", seed, round, err)
				case state == "usable" && gone[i].Load():
					t.Errorf("seed %d, round %d: bucket %d was acknowledged as deleted and is there", seed, round, i)
				case state == "closed":
					closed++
				}
			}
			pass++
			// The buckets that are closed at the first look are those whose deletion the kill has
			// hit.
			if pass == 1 {
				interrupted += closed
			}
			if closed > 0 {
				return fmt.Errorf("after %v %d buckets are still closed", time.Since(begun), closed)
			}
			return nil
		})
		t.Logf("round %d: settled after %v", round, time.Since(begun).Round(time.Second))
		s.Kill()
	}
	t.Logf("%d deletions were interrupted between their steps", interrupted)
}

// bucketState writes keys in several directories of a bucket, and returns the bucket's state:
// "gone", "usable", or "closed" if some name server refuses writes to it.
func bucketState(t *testing.T, client *awss3.Client, bucket string) (string, error) {
	for i := range 6 {
		_, err := client.PutObject(t.Context(), &awss3.PutObjectInput{Bucket: &bucket,
			Key: aws.String(fmt.Sprintf("dir-%d/x", i)), Body: strings.NewReader("x")})
		var missing *types.NoSuchBucket
		var api smithy.APIError
		switch {
		case errors.As(err, &missing), errors.As(err, &api) && api.ErrorCode() == "NoSuchBucket":
			return "gone", nil
		case errors.As(err, &api) && api.ErrorCode() == "ServiceUnavailable":
			return "closed", nil
		case err != nil:
			return "", err
		}
	}
	return "usable", nil
}
