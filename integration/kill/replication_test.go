//go:build linux

package kill

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testseed"
)

// TestKilledWhileReplicating kills the server while it replicates a bucket, and starts it again.
// The destination must get the newest acknowledged version of each key. A new server needs a minute
// or two to find the changes that the old one has not replicated, so the test runs only with
// OSTOR_CRASH=long.
func TestKilledWhileReplicating(t *testing.T) {
	if os.Getenv("OSTOR_CRASH") != "long" {
		t.Skip("waits for some minutes: OSTOR_CRASH=long")
	}
	t.Parallel()
	seed := testseed.New(t)
	ctx := t.Context()
	from, to := aws.String("source"), aws.String("copies")
	const workers, rounds = 8, 4
	const absent = "no object" // the content of a key before its first write

	// For each worker and key, contents has the values that the key may have: first the last
	// acknowledged one, and then those of later writes that got no answer.
	contents := make([]map[string][]string, workers)
	s := newStore(t).Serve()
	client := s.SDK(harness.NoRetries)
	replicate(t, client, from, to)

	// In each round, the workers overwrite their keys until the server is killed.
	for round := range rounds {
		var writing sync.WaitGroup
		for w := range workers {
			if contents[w] == nil {
				contents[w] = map[string][]string{}
			}
			writing.Go(func() {
				rng := rand.New(rand.NewPCG(seed, uint64(round*workers+w)))
				for n := 0; ; n++ {
					key := fmt.Sprintf("w%d/k%d", w, rng.IntN(20))
					body := fmt.Sprintf("%d %d %d", round, w, n)
					before, known := contents[w][key]
					if !known {
						before = []string{absent}
					}
					contents[w][key] = append(slices.Clip(before), body)
					_, err := client.PutObject(ctx, &awss3.PutObjectInput{Bucket: from, Key: &key,
						Body: strings.NewReader(body)})
					if err != nil {
						return // The server was killed.
					}
					contents[w][key] = []string{body}
				}
			})
		}
		time.Sleep(time.Second + rand.N(time.Second))
		s.Kill()
		writing.Wait()
		s.Serve()
	}

	// read returns the content of a key, or the text of the error, and its replication status.
	read := func(bucket *string, key string) (body string, status types.ReplicationStatus) {
		got, err := client.GetObject(ctx, &awss3.GetObjectInput{Bucket: bucket, Key: &key})
		if harness.Status(err) == http.StatusNotFound {
			return absent, ""
		}
		if err != nil {
			return err.Error(), ""
		}
		defer got.Body.Close()
		b, err := io.ReadAll(got.Body)
		must.Succeed(t, err)
		return string(b), got.ReplicationStatus
	}

	// Each key must get the same content in both buckets. All keys together have five minutes for
	// that.
	begun := time.Now()
	keys := 0
	for w := range contents {
		for key, possible := range contents[w] {
			keys++
			harness.Within(5*time.Minute-time.Since(begun)).For(t, "a copy", func() error {
				original, status := read(from, key)
				copied, copyStatus := read(to, key)
				replicated := status == types.ReplicationStatusCompleted &&
					copyStatus == types.ReplicationStatusReplica
				settled := replicated || original == absent
				if copied != original || !settled {
					return fmt.Errorf("seed %d: %s has %q (%s), and its copy %q (%s)", seed, key, original, status,
						copied, copyStatus)
				}
				if !slices.Contains(possible, original) {
					t.Errorf("seed %d: %s has %q, want one of %q", seed, key, original, possible)
				}
				return nil
			})
		}
	}
	t.Logf("%d keys were equal %v after the last start", keys, time.Since(begun).Round(time.Second))
}

// replicate makes two buckets, and replicates the first one to the second.
func replicate(t *testing.T, s3 *awss3.Client, from, to *string) {
	t.Helper()
	for _, b := range []*string{from, to} {
		_, err := s3.CreateBucket(t.Context(), &awss3.CreateBucketInput{Bucket: b})
		if err == nil {
			_, err = s3.PutBucketVersioning(t.Context(), &awss3.PutBucketVersioningInput{Bucket: b,
				VersioningConfiguration: &types.VersioningConfiguration{Status: types.BucketVersioningStatusEnabled}})
		}
		must.Succeed(t, err)
	}
	_, err := s3.PutBucketReplication(t.Context(), &awss3.PutBucketReplicationInput{Bucket: from,
		ReplicationConfiguration: &types.ReplicationConfiguration{Role: aws.String("arn:aws:iam::1:role/r"),
			Rules: []types.ReplicationRule{{Status: types.ReplicationRuleStatusEnabled, Priority: aws.Int32(1),
				Filter: &types.ReplicationRuleFilter{Prefix: aws.String("")},
				DeleteMarkerReplication: &types.DeleteMarkerReplication{
					Status: types.DeleteMarkerReplicationStatusDisabled},
				Destination: &types.Destination{Bucket: aws.String("arn:aws:s3:::" + *to)}}}}})
	must.Succeed(t, err)
}
