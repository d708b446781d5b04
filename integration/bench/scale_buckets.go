package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ostor/daemon"
	"ostor/gateway/admin"
	"ostor/gateway/history"
	"ostor/gateway/traffic"
)

const bucketsOfAccount = 10

// bucketLoad sends the requests for a store with very many buckets, which the function bucketStore
// has filled. Its value is the number of buckets. Its PUTs replace existing objects.
type bucketLoad int

func (n bucketLoad) size() int    { return int(n) }
func (n bucketLoad) objects() int { return max(int(n), fewObjects) }

// ownerAndBucket returns a client for the account that owns object i, and the name of the object's
// bucket. The objects are spread over all buckets in turn.
func (n bucketLoad) ownerAndBucket(cl *client, i int) (*client, string) {
	// From here on, i is the number of the bucket. All accounts have the operator's secret key.
	i %= int(n)
	owner := &client{c: cl.c, http: cl.http}
	owner.c.access = fmt.Sprintf("CUSTOMER%012d", i/bucketsOfAccount)
	owner.c.secret = cl.c.secret
	return owner, fmt.Sprintf("bucket-%07d", i)
}

func (n bucketLoad) firstObject(cl *client) (*client, string) { return n.ownerAndBucket(cl, 0) }
func (n bucketLoad) put(cl *client) error                     { return n.putObject(cl, rand.IntN(n.objects())) }

func (n bucketLoad) putObject(cl *client, i int) error {
	owner, bucket := n.ownerAndBucket(cl, i)
	key, body := hashedObject(i)
	const noQuery = ""
	_, err := owner.do(context.Background(), "PUT", "/"+bucket+"/"+key, noQuery, body, io.Discard)
	return err
}

// get reads the object that position selects, as the owner of its bucket.
func (n bucketLoad) get(cl *client, position int) error {
	i := position % n.objects()
	owner, bucket := n.ownerAndBucket(cl, i)
	key, _ := hashedObject(i)
	return owner.get(context.Background(), "/"+bucket+"/"+key, hashedBytes, io.Discard)
}

// list lists the buckets of an account.
func (n bucketLoad) list(cl *client, position int) error {
	owner, _ := n.ownerAndBucket(cl, position)
	const noQuery = ""
	_, err := owner.do(context.Background(), "GET", "/", noQuery, nil, io.Discard)
	return err
}

// bucketStore returns a store below parent with n buckets. If the store does not exist, it fills a
// new one with requests.
func bucketStore(c config, parent string, n int) (*keptStore, error) {
	c.extra = "--console none"
	return keepStore(filepath.Join(parent, countName(n)+"-buckets"), func(k *keptStore) error {
		s := k.serve(c)
		defer s.stop()
		return bucketLoad(n).fill(s.c)
	})
}

// fill creates the accounts, the buckets and the objects with requests, and then records one hour
// of the usage history.
func (n bucketLoad) fill(c config) error {
	cl := newClient(c)
	begun := time.Now()
	for _, step := range []struct {
		what  string
		count int
		make  func(i int) error
	}{
		// Each account owns bucketsOfAccount buckets, so divide by that number and round up.
		{"accounts", (int(n) + bucketsOfAccount - 1) / bucketsOfAccount, func(i int) error {
			owner, _ := n.ownerAndBucket(cl, i*bucketsOfAccount)
			_, err := manage[admin.User](cl, "POST", "/users", admin.NewUser{Email: fmt.Sprintf("customer-%06d", i),
				Keys: []admin.NewKey{{AccessKey: owner.c.access, SecretKey: owner.c.secret}}})
			return err
		}},
		{"buckets", int(n), func(i int) error {
			owner, bucket := n.ownerAndBucket(cl, i)
			const noQuery = ""
			_, err := owner.do(context.Background(), "PUT", "/"+bucket, noQuery, nil, io.Discard)
			return err
		}},
		{"objects", n.objects(), func(i int) error { return n.putObject(cl, i) }},
		{"hour of the history", 1, func(int) error { return recordHistory(c.dir) }},
	} {
		if err := parallel(growthConns, step.count, step.make); err != nil {
			return fmt.Errorf("%s: %w", step.what, err)
		}
		fmt.Fprintf(os.Stderr, "%d %s after %s\n", step.count, step.what, time.Since(begun).Round(time.Second))
	}
	return nil
}

// recordHistory records the usage history at once. A gateway would first do that five minutes after
// its start.
func recordHistory(dir string) error {
	o := daemon.Defaults()
	o.Log = "warn"
	r, err := daemon.FindRunning(o, dir)
	if err != nil {
		return err
	}
	err = history.New(history.Options{Topology: r.Topology, Traffic: traffic.Periods{FS: r.Store.FS}, Logger: r.Log,
		Space: func() (free, size uint64, err error) { return daemon.ReadSpace(dir) }}).Record(context.Background())
	return errors.Join(err, r.Close())
}

// manage sends a request to the management API with the keys of cl, and returns the decoded reply.
func manage[R any](cl *client, method, path string, request any) (R, error) {
	const anyETag = ""
	reply, _, err := admin.Call[R](context.Background(), func(r *http.Request) (*http.Response, error) {
		// Read a copy of the body, because the signature must cover it.
		content, err := r.GetBody()
		if err != nil {
			return nil, err
		}
		body, err := io.ReadAll(content)
		if err != nil {
			return nil, err
		}
		// Use a client that signs the hash of the body.
		signer := &client{c: cl.c, http: cl.http}
		signer.c.sign = "signed"
		r.URL.Scheme = "http"
		r.URL.Host = strings.TrimPrefix(cl.c.endpoint, "http://")
		return signer.open(r, r.URL.RawQuery, body)
	}, method, path, anyETag, request)
	return reply, err
}
