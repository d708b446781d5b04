package serve

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"ostor"
	"ostor/daemon"
	"ostor/gateway/account"
	"ostor/gateway/sse"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/must"
)

// TestRotateClusterKey replaces the cluster key while clients send requests with permanent and
// temporary keys. No request may fail. Afterwards no secret may depend on the old key. Old
// encrypted objects must stay readable, and new ones must use the new key.
func TestRotateClusterKey(t *testing.T) {
	t.Parallel()
	c, dir := smallStore(t)
	c.Names = 2
	server, err := ostor.Start(t.Context(), ostor.Options{Dir: dir, Config: &c})
	must.Succeed(t, err)
	ctx := t.Context()

	// Make temporary keys for the first user, and remember the first cluster key.
	running := connect(t, c, dir)
	users, err := running.Accounts()
	must.Succeed(t, err)
	first, err := users.FindEmail(ctx, ostor.FirstUser)
	must.Succeed(t, err)
	temporary, err := users.CreateSession(ctx, account.NewSession{User: first.ID, Duration: time.Hour,
		Parent: server.AccessKey})
	must.Succeed(t, err)
	old, err := os.ReadFile(filepath.Join(dir, daemon.KeyFile))
	must.Succeed(t, err)
	permanent := harness.SDK(server.Endpoint, keysOf(server), harness.NoRetries)
	session := harness.SDK(server.Endpoint, harness.Keys{AccessKey: temporary.AccessKey, SecretKey: temporary.Secret,
		SessionToken: temporary.Token}, harness.NoRetries)
	if _, err := permanent.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: aws.String("box")}); err != nil {
		t.Fatal(err)
	}
	put := func(client *s3.Client, key string) error {
		_, err := client.PutObject(ctx, &s3.PutObjectInput{Bucket: aws.String("box"), Key: &key,
			Body: strings.NewReader("secret"), ServerSideEncryption: types.ServerSideEncryptionAes256})
		return err
	}
	must.Succeed(t, put(permanent, "first"))

	// Start two clients that keep writing encrypted objects in the background, one with permanent
	// keys and one with temporary keys.
	var clients sync.WaitGroup
	working, stop := context.WithCancel(ctx)
	defer stop()
	var requests atomic.Int64
	for name, client := range map[string]*s3.Client{"permanent": permanent, "temporary": session} {
		clients.Go(func() {
			for working.Err() == nil {
				if err := put(client, name); err != nil {
					t.Errorf("%s keys: %v", name, err)
					return
				}
				requests.Add(1)
				time.Sleep(5 * time.Millisecond) // Limit the load.
			}
		})
	}

	// rotate replaces the cluster key. If the clients are still working, it then waits until they
	// have finished one more request.
	rotate := func(endSessions bool) {
		t.Helper()
		before := requests.Load()
		err := daemon.RotateClusterKey(ctx, c, dir, endSessions, func(text string) { t.Log(text) })
		must.Succeed(t, err)
		rig.Wait.Until(t, "a request after the rotation", func() bool {
			return working.Err() != nil || requests.Load() > before
		})
	}
	const keepSessions, endSessions = false, true
	rotate(keepSessions)
	rotate(keepSessions)
	// Let the clients go on until the gateway's cache of users has expired. The gateway must then
	// decrypt their secrets with the new key.
	time.Sleep(account.MaxTTL + time.Second)
	stop()
	clients.Wait()
	// The object "first" is older than the rotations, and "permanent" was written after them.
	if keyOf(t, running, "first") == keyOf(t, running, "permanent") {
		t.Error("new objects are encrypted with the old key")
	}

	// A rotation that ends the sessions must invalidate the temporary keys.
	rotate(endSessions)
	rig.Wait.For(t, "the end of the temporary keys", func() error {
		switch _, err := session.ListBuckets(ctx, nil); {
		case err == nil:
			return errors.New("they work")
		case !strings.Contains(err.Error(), "InvalidToken"):
			return harness.Final(err)
		}
		return nil
	})
	files, err := filepath.Glob(filepath.Join(dir, daemon.KeyFile+"*"))
	// There is the first key, and each of the three rotations has added a key and its .ready file.
	if err != nil || len(files) != 1+3*2 {
		t.Errorf("the key files are %v, %v", files, err)
	}
	// The old key alone must not decrypt any secret.
	before, err := account.New(account.Options{Topology: running, Keys: account.OneKey(old)})
	must.Succeed(t, err)
	if _, err := before.Get(ctx, first.ID); !errors.Is(err, fault.Corrupt) {
		t.Errorf("the old key still opens secrets: %v", err)
	}

	// After a restart, the same keys must read the old and the new object.
	must.Succeed(t, server.Close())
	again := startStore(t, c, dir)
	if again.SecretKey != server.SecretKey {
		t.Error("the first user has other keys after a restart")
	}
	server.Endpoint = again.Endpoint
	for _, key := range []string{"first", "permanent"} {
		if err := readSecret(server, key); err != nil {
			t.Errorf("%s: %v", key, err)
		}
	}
}

// keyOf returns the id of the cluster key that encrypts the object with the name key in the bucket
// "box". It reads that id from the object's entry in the name server.
func keyOf(t *testing.T, running *daemon.Running, key string) sse.KeyID {
	t.Helper()
	names, err := running.NameServerOfBucket("box")
	must.Succeed(t, err)
	b, err := names.GetBucket(t.Context(), "box")
	must.Succeed(t, err)
	keys, err := running.KeysFor(b.ID, key)
	must.Succeed(t, err)
	e, err := keys.Lookup(t.Context(), cluster.LookupRequest{Bucket: b.ID, Key: key})
	must.Succeed(t, err)
	for _, a := range e.Attrs {
		if a.ID == cluster.AttrSSE {
			envelope, err := sse.DecodeEnvelope(a.Value)
			must.Succeed(t, err)
			return envelope.Outer
		}
	}
	t.Fatalf("%s is not encrypted", key)
	return sse.KeyID{}
}

// readSecret reads an object in the bucket "box", which must contain "secret".
func readSecret(s *ostor.Server, key string) error {
	client := harness.SDK(s.Endpoint, keysOf(s), harness.NoRetries)
	got, err := client.GetObject(context.Background(), &s3.GetObjectInput{Bucket: aws.String("box"), Key: &key})
	if err != nil {
		return err
	}
	defer func() { _ = got.Body.Close() }()
	b, err := io.ReadAll(got.Body)
	if err == nil && string(b) != "secret" {
		err = fmt.Errorf("got %q", b)
	}
	return err
}

// TestRotateLocalKey replaces a cluster key that is not on the mount, twice. The operator must
// supply the file of each new key, and the first user's secret key must survive.
func TestRotateLocalKey(t *testing.T) {
	t.Parallel()
	c, dir := smallStore(t)
	c.Key = filepath.Join(t.TempDir(), "kept.key")
	write := func(name string) {
		t.Helper()
		key := make([]byte, account.KeyBytes)
		rand.Read(key)
		must.Succeed(t, os.WriteFile(name, key, 0o600))
	}
	write(c.Key)
	server := startStore(t, c, dir)
	rotate := func() error {
		const endSessions = false
		return daemon.RotateClusterKey(t.Context(), c, dir, endSessions, func(string) {})
	}
	for _, name := range []string{c.Key + "-2", c.Key + "-3"} {
		if err := rotate(); !errors.Is(err, fault.Invalid) {
			t.Errorf("without a new key: %v", err)
		}
		write(name)
		must.Succeed(t, rotate())
	}
	users, err := connect(t, c, dir).Accounts()
	must.Succeed(t, err)
	if u, err := users.FindEmail(t.Context(), ostor.FirstUser); err != nil || u.Keys[0].Secret != server.SecretKey {
		t.Errorf("after two rotations: %+v, %v", u, err)
	}
}

// TestLostNewestKey rotates the cluster key, and then loses the file of the new key. The store must
// get another key, and the file of the oldest key must stay unchanged, because backups need it.
func TestLostNewestKey(t *testing.T) {
	t.Parallel()
	c, dir := smallStore(t)
	key := filepath.Join(dir, daemon.KeyFile)
	// serve starts and stops the store, and returns the access key of the first user. If there is
	// no second cluster key, it rotates the cluster key while the store runs.
	serve := func() (string, error) {
		t.Helper()
		s3, err := ostor.Start(t.Context(), ostor.Options{Dir: dir, Config: &c})
		if err != nil {
			return "", err
		}
		if _, err := os.Stat(key + "-2"); err != nil {
			const endSessions = false
			err = daemon.RotateClusterKey(t.Context(), c, dir, endSessions, func(string) {})
			if err != nil {
				t.Error(err)
			}
		}
		return s3.AccessKey, s3.Close()
	}
	first, err := serve()
	must.Succeed(t, err)
	old, err := os.ReadFile(key)
	must.Succeed(t, err)

	// Without the file of the second key, the start must fail and name the remedy.
	must.Succeed(t, os.Remove(key+"-2"))
	if _, err := serve(); err == nil || !strings.Contains(err.Error(), "new-cluster-key") {
		t.Errorf("without the newest key: %v", err)
	}
	// The remedy gives the one user new keys, so the next start must show another access key.
	if n, err := replaceKey(t, c, dir); err != nil || n != 1 {
		t.Errorf("%d users have new keys, want 1; %v", n, err)
	}
	if now, err := serve(); err != nil || now == first || now == "" {
		t.Errorf("with the new key: access key %q, was %q, %v", now, first, err)
	}
	if kept, err := os.ReadFile(key); err != nil || !bytes.Equal(kept, old) {
		t.Errorf("the old key has changed: %v", err)
	}
}
