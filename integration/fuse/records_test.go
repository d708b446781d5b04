//go:build linux

package fuse

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/cluster"
	"ostor/internal/testkit/must"
	"ostor/nameserver/replica"
)

// oneAway is a store with three name servers, of which the test loses one at a time.
type oneAway struct {
	*rig.Store
	t       *testing.T
	s3      *awss3.Client
	volume  discovery.Volume
	buckets []string // the buckets whose creation was acknowledged
	users   []string // the email addresses of the created users
}

// TestOneNameServerAway creates, changes, lists and uses users and buckets while the name server of
// the users is killed, frozen or destroyed. All users and buckets must be there when that server is
// back. The commands that restore the destroyed server are from docs/reference/repair.md.
func TestOneNameServerAway(t *testing.T) {
	long(t)
	a := newOneAway(t)

	// Find the name server that has the records of the users, whose keys begin with "/u/", and back
	// that server up.
	users := a.volume.Names[a.volume.Slots[discovery.SlotOfRecord("/u/")]]
	backup := a.Path("backup")
	a.Run("ostor-ctl", "backup", a.Dir, "--service", users.String(), "--output", backup)

	// Create the first six buckets while all servers run. All keys of such a small bucket are on
	// one name server. These buckets and the next six are enough to make it unlikely that one
	// server has nearly all keys.
	a.work("before")
	for _, how := range []string{"killed", "frozen", "destroyed"} {
		// Lose the server once its partner has a full copy, and work without it.
		a.settle()
		p := a.nameServer(users)
		switch how {
		case "frozen":
			p.Freeze()
		default:
			p.Kill()
		}
		began := time.Now()
		a.work(how)
		t.Logf("%s: all done in %v", how, time.Since(began))

		// Bring the server back. A destroyed one is first restored from the old backup.
		switch how {
		case "frozen":
			p.Thaw()
		case "destroyed":
			a.destroy(users)
			a.Run("ostor-ctl", "restore", a.Dir, "--service", users.String(), "--input", backup)
			fallthrough
		default:
			p.Start()
		}
		a.work("after it was " + how)
	}

	// Kill each of the other name servers too.
	for _, id := range a.volume.Names {
		if id != users {
			a.settle()
			p := a.nameServer(id)
			p.Kill()
			a.work(id.String())
			p.Start()
			a.work("after " + id.String())
		}
	}
	stopAtEnd(t, a.ObjectServers...)
	stopAtEnd(t, a.NameServers...)
}

// newOneAway starts three name servers, an object server, and a gateway that answers 503 instead of
// waiting for a lost server.
func newOneAway(t *testing.T) *oneAway {
	t.Helper()
	store := rig.NewStore(t, "OSTOR_PROFILE=fast")
	store.Init("--ns", "3", "--os", "1")
	store.StartServers("--takeover", "--profile", "safe") // With the profile safe, a lease outlasts a freeze.
	gateway := store.StartGateway("--hold-for", "0")
	stopAtEnd(t, gateway.Service)
	mount, err := fsbackend.NewOS(store.Dir)
	must.Succeed(t, err)
	const theOnlyVolume = ""
	volume, err := daemon.FindVolume(mount, theOnlyVolume)
	must.Succeed(t, err)
	return &oneAway{Store: store, t: t, s3: store.SDK(harness.NoRetries), volume: volume}
}

// settle waits until each name server's partner has a full copy of its records. A server announces
// that with a file whose name ends in ".begun", which must be the newest in its directory below
// replica.Dir. The file appears a moment before the partner is ready, so it must also be 3 s old.
func (a *oneAway) settle() {
	a.t.Helper()
	harness.Within(time.Minute).Until(a.t, "all records on two name servers", func() bool {
		copied := 0
		for _, id := range a.volume.Names {
			// A directory that cannot be read counts as empty. ReadDir sorts by name, so the newest
			// file comes last.
			entries, _ := os.ReadDir(filepath.Join(a.Dir, replica.Dir, id.String()))
			if len(entries) == 0 {
				continue
			}
			newest := entries[len(entries)-1]
			info, err := newest.Info()
			if err == nil && strings.HasSuffix(newest.Name(), ".begun") && time.Since(info.ModTime()) > 3*time.Second {
				copied++
			}
		}
		return copied == len(a.volume.Names)
	})
}

// nameServer returns the process of the name server with this id.
func (a *oneAway) nameServer(id cluster.ServiceID) *rig.Service {
	return a.NameServers[slices.Index(a.Volume.NameServers, id.String())]
}

// destroy replaces the directory of a stopped name server by a new one, which contains only the
// file with the volume's id.
func (a *oneAway) destroy(id cluster.ServiceID) {
	a.t.Helper()
	dir := filepath.Join(a.Dir, discovery.ServiceDir(id))
	err := errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700),
		os.WriteFile(filepath.Join(dir, "volume"), []byte(a.volume.ID.String()+"\n"), 0o600))
	if err != nil {
		a.t.Fatal(err)
	}
}

// retry repeats a request while it gets 503, as S3 clients do. Any other error fails the test.
func (a *oneAway) retry(what string, request func(ctx context.Context) error) {
	a.t.Helper()
	harness.Within(time.Minute).Every(200*time.Millisecond).For(a.t, what, func() error {
		ctx, cancel := context.WithTimeout(a.t.Context(), hang)
		defer cancel()
		err := request(ctx)
		if harness.Status(err) != http.StatusServiceUnavailable {
			return harness.Final(err)
		}
		return err
	})
}

// work creates a user and six buckets, changes a setting, and writes objects. It checks that all
// earlier users and buckets are still there. when names the phase of the test.
func (a *oneAway) work(when string) {
	a.t.Helper()
	email := strings.ReplaceAll(when, " ", "-") + "@example.com"
	a.admin("create-user", "-e", email)
	a.admin("gen-access-key", "-e", email)
	a.users = append(a.users, email)
	listed := a.admin("query-users")
	for _, u := range a.users {
		if !strings.Contains(listed, u) {
			a.t.Errorf("%s: user %s is not listed", when, u)
		}
	}

	// Set a setting to the opposite of the value that the previous call of work gave it, and read
	// it back.
	setting := fmt.Sprintf("ostor.default_cors.enabled=%d", len(a.users)%2)
	a.Run("ostor-ctl", "put-settings", a.Dir, setting)
	if out := a.Run("ostor-ctl", "get-settings", a.Dir); !strings.Contains(out, setting) {
		a.t.Errorf("%s: the settings are %q, want %s", when, out, setting)
	}
	for range 6 { // Six buckets are likely to reach each name server.
		name := fmt.Sprintf("bucket-%d", len(a.buckets))
		a.retry(when+": create "+name, func(ctx context.Context) error {
			_, err := a.s3.CreateBucket(ctx, &awss3.CreateBucketInput{Bucket: &name})
			return err
		})
		a.buckets = append(a.buckets, name)
		a.retry(when+": change "+name, func(ctx context.Context) error {
			_, err := a.s3.DeleteBucketTagging(ctx, &awss3.DeleteBucketTaggingInput{Bucket: &name})
			return err
		})
	}
	var found []string
	a.retry(when+": list buckets", func(ctx context.Context) error {
		out, err := a.s3.ListBuckets(ctx, &awss3.ListBucketsInput{})
		if err == nil {
			found = found[:0]
			for _, b := range out.Buckets {
				found = append(found, *b.Name)
			}
		}
		return err
	})
	slices.Sort(found)
	if want := slices.Sorted(slices.Values(a.buckets)); !slices.Equal(found, want) {
		a.t.Errorf("%s: the buckets are %v, want %v", when, found, want)
	}

	// Writes to the buckets of a lost name server may get 503, but the other buckets must be
	// writable.
	written := 0
	for i := range 24 {
		key := fmt.Sprintf("dir%d/key", i)
		_, err := a.s3.PutObject(a.t.Context(), &awss3.PutObjectInput{Bucket: &a.buckets[i%len(a.buckets)], Key: &key,
			Body: strings.NewReader(key)})
		if err == nil {
			written++
		} else if harness.Status(err) != 503 {
			a.t.Errorf("%s: PUT: %v", when, err)
		}
	}
	if written < 4 {
		a.t.Errorf("%s: %d of 24 objects were written", when, written)
	}
}

// admin runs a command of ostor-s3-admin, and returns its output. It retries, because a name server
// may just have been lost. An error that says "already" counts as a success, because an earlier try
// may have taken effect.
func (a *oneAway) admin(name string, more ...string) string {
	a.t.Helper()
	args := append([]string{name, "-V", a.volume.ID.String(), "--mount", a.Dir}, more...)
	var out []byte
	harness.Within(time.Minute).Every(200*time.Millisecond).For(a.t, "ostor-s3-admin "+name, func() (err error) {
		out, err = a.Command("ostor-s3-admin", args...).CombinedOutput()
		if err != nil && !strings.Contains(string(out), "already") {
			return fmt.Errorf("%v: %w\n%s", args, err, out)
		}
		return nil
	})
	return string(out)
}
