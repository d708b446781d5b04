//go:build linux

package soak

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/integration/internal/harness"
	"ostor/internal/base/pause"
)

// client makes random requests, one at a time, for keys that no other client uses. After a request
// without an answer, it leaves that key alone until the next check, because the request may still
// take effect.
type client struct {
	u        *run
	s3       *awss3.Client
	r        *rand.Rand
	name     string
	keys     []*key
	replicas []*replica // the replicas that the client's acknowledged writes must get
	round    int        // the index in keys of the first key of this round
	made     int        // how many keys the client has created

	// drafts is a bucket with one object and many unfinished uploads. The client tries again and
	// again to delete this bucket, which must always fail.
	drafts *bucket
	keeper *key // the only object in the bucket "drafts"

	writes atomic.Int64 // the number of acknowledged writes
}

// newClient returns client number i. It creates the client's own bucket for unfinished uploads,
// with the one object that keeps the bucket from being deleted.
func newClient(t *testing.T, u *run, i int, r *rand.Rand) *client {
	c := &client{u: u, s3: u.s3, r: r, name: fmt.Sprint("client", i), drafts: &bucket{name: fmt.Sprint("drafts", i)}}
	makeBucket(t, u.s3, c.drafts)
	c.keeper = c.newKey(c.drafts)
	wait.For(t, "the first object", func() error {
		return c.write(c.keeper, state{}, c.putOf(t.Context(), c.keeper, state{}, 30<<10))
	})
	return c
}

// underLoad lets the clients work while f runs.
func (u *run) underLoad(t *testing.T, f func()) {
	working, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	for _, c := range u.clients {
		// The keys that the client makes from here on belong to this round.
		c.round = len(c.keys)
		wg.Go(func() {
			var wrong []error
			defer func() { report(t, "answers to "+c.name, wrong) }()

			// Pause longer and longer between requests, so that a long round does not write much
			// more than a short one.
			for rest := 5 * time.Millisecond; pause.For(working, rest) == nil; {
				if err := c.step(t.Context()); err != nil {
					wrong = append(wrong, err)
				}
				rest = min(rest+rest/25, time.Second)
			}
		})
	}
	f()
}

// awaitWrites waits until n more writes were acknowledged.
func (u *run) awaitWrites(t *testing.T, n int64) {
	sum := func() (n int64) {
		for _, c := range u.clients {
			n += c.writes.Load()
		}
		return n
	}
	want := sum() + n
	wait.For(t, "writes", func() error {
		if got := sum(); got < want {
			return fmt.Errorf("%d are missing", want-got)
		}
		return nil
	})
}

// readSettled reads one object for each client. These objects have not changed since the test
// began.
func (u *run) readSettled(t *testing.T) error {
	for _, c := range u.clients {
		if err := untilAnswered(t.Context(), func() error { return c.read(t.Context(), c.keeper) }); err != nil {
			return err
		}
	}
	return nil
}

// step makes one request. It returns an error if the answer is wrong.
func (c *client) step(ctx context.Context) error {
	// One in 25 requests tries to delete the bucket "drafts", which must fail.
	if c.r.IntN(25) == 0 {
		return c.deleteDrafts(ctx)
	}
	k := c.chooseKey()

	// One in six requests for an existing object is a read. The rest are writes.
	s, _ := k.certain()
	var err error
	if _, exists := s.current(); exists && !k.bucket.expires && c.r.IntN(6) == 0 {
		err = c.read(ctx, k)
	} else {
		err = c.write(k, s, c.chooseWrite(ctx, k, s))
	}

	// A 4xx or wrong bytes are a failure. Any other error can come from the round's trouble.
	if refused(err) || harness.IsFinal(err) {
		return fmt.Errorf("%s/%s: %w", k.bucket.name, k.name, err)
	}
	if err != nil { // Back off, as real clients do.
		time.Sleep(300 * time.Millisecond)
	}
	return nil
}

// chooseKey returns the key for the next request: mostly a recent key, and otherwise a new one. It
// rarely picks a key of an earlier round, so that many keys in a backup stay unchanged.
func (c *client) chooseKey() *key {
	// Choose among the last eight keys of this round, or once in 20 times among all keys.
	from := c.keys[max(c.round, len(c.keys)-8):]
	if c.r.IntN(20) == 0 {
		from = c.keys
	}
	if len(from) > 0 && c.r.IntN(4) > 0 {
		// Use a key again only if its state is certain. Never change c.keeper, or a key in a bucket
		// that expires.
		k := pick(c.r, from...)
		if _, ok := k.certain(); ok && k != c.keeper && !k.bucket.expires {
			return k
		}
	}
	return c.newKey(pick(c.r, plain, plain, versioned, mirrored, archived, archived, c.drafts))
}

// newKey adds an unused key in the bucket b to the client's keys, with a random kind of encryption.
func (c *client) newKey(b *bucket) *key {
	c.made++
	// The name has characters that need escaping in a URL: a space, a plus sign, an umlaut and a
	// literal %2F.
	k := &key{bucket: b, name: fmt.Sprintf("dir %d/%s+ü%%2F%d", c.r.IntN(16), c.name, c.made),
		cipher: pick(c.r, noCipher, noCipher, noCipher, sseS3, sseS3, sseKMS, sseC)}

	// Avoid SSE-C in the client's bucket of unfinished uploads. Also avoid it in replicated
	// buckets, because ostor does not replicate such objects.
	allowsSSEC := b.copies == "" && b != c.drafts
	if k.cipher == sseC && !allowsSSEC {
		k.cipher = sseS3
	}

	// The key has been empty from the start.
	k.mayBecome(state{}, 0)
	c.keys = append(c.keys, k)
	return k
}

// change is a write that is ready to be sent.
type change struct {
	next state                   // the state of the key after the write
	send func(next *state) error // sends the write, and adds the ids in the reply to next
}

// write sends a change of the key k, which is in the state s, and records the outcome. After an
// error other than a 4xx, the key may be in the old state or in the new one.
func (c *client) write(k *key, s state, ch change) error {
	from := c.u.clock.now()
	err := ch.send(&ch.next)
	if k.bucket.expires {
		// Such a key is written only once. Remember that version, even if the write gets no answer.
		k.only, _ = ch.next.current()
	}
	switch {
	case err == nil:
		k.become(ch.next, from, c.u.clock.now())
		c.writes.Add(1)
		c.expectReplica(k, s, ch.next)
	case !refused(err):
		k.mayBecome(ch.next, from)
	}
	return err
}

// read downloads the newest version of a key. If that is not what the client has written, the error
// is marked with harness.Final.
func (c *client) read(ctx context.Context, k *key) error {
	s, _ := k.certain()
	want, _ := s.current()
	got, err := get(ctx, c.s3, k.bucket.name, k.name, nil, k.cipher)
	if err != nil {
		return err
	}
	if err := want.compare(got, k.cipher); err != nil {
		return harness.Final(err)
	}
	return nil
}

// deleteDrafts tries to delete the client's bucket of unfinished uploads. It returns an error if
// that succeeds, because the bucket has an object.
func (c *client) deleteDrafts(ctx context.Context) error {
	c.u.changingBuckets.RLock()
	defer c.u.changingBuckets.RUnlock()
	if _, err := c.s3.DeleteBucket(ctx, &awss3.DeleteBucketInput{Bucket: &c.drafts.name}); err == nil {
		return fmt.Errorf("bucket %s has an object, and was deleted", c.drafts.name)
	}
	return nil
}

// returnTo updates what the client remembers after the names were restored from a backup. backup is
// the period in which that backup ran.
func (c *client) returnTo(backup period, which extent) {
	for _, k := range c.keys {
		k.returnTo(backup, which)
	}
	// Stop expecting the replicas that the restore may have lost.
	c.replicas = slices.DeleteFunc(c.replicas, func(r *replica) bool { return !r.survives(backup) })
}
