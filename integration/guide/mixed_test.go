//go:build linux

package guide

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/releases"
	"ostor/internal/cluster"
)

// What TestUpgrade does while the hosts run two versions.

// volume returns the newest descriptor of the only volume.
func (s *site) volume() discovery.Volume {
	s.t.Helper()
	fsys, err := fsbackend.NewOS(s.path("source/ostor"))
	s.must(err)
	v, err := daemon.FindVolume(fsys, "")
	s.must(err)
	return v
}

// pinNameServers binds one name server to each host, so that it has the host's version. It
// returns their ids in the order of the hosts. The second one has the names of the first client.
func (s *site) pinNameServers() []cluster.ServiceID {
	s.t.Helper()
	var shown struct{ ID string }
	s.must(json.Unmarshal([]byte(s.hosts[0].run("ostor-s3-admin query-bucket-info --json -b "+bucket)), &shown))
	id, err := strconv.ParseUint(shown.ID, 16, 64)
	s.must(err)
	v := s.volume()
	ids := slices.Clone(v.Names)
	slot := v.BucketSlots.SlotOf(cluster.BucketID(id), "directory0/")
	at := slices.IndexFunc(ids, func(n cluster.ServiceID) bool {
		slots := v.KeySlotsOf(n)
		return slots.Has(slot)
	})
	ids[1], ids[at] = ids[at], ids[1]
	for i, id := range ids {
		s.hosts[0].run(fmt.Sprintf("ostor-ctl bind -H host%d -S %s", i+1, id))
	}
	return ids
}

func (s *site) awaitPinned(ids []cluster.ServiceID) {
	s.t.Helper()
	for i, id := range ids {
		s.hosts[i].await(`ostor-ctl agent-status | grep -E "` + id.String() +
			` +ACTIVE .* $(head -c 16 /var/lib/ostor/local/host-id)"`)
	}
}

// moveAll returns the command that moves all slots of a name server.
func (s *site) moveAll(from, to cluster.ServiceID) string {
	s.t.Helper()
	v := s.volume()
	slots := v.KeySlotsOf(from)
	return fmt.Sprintf("ostor-ctl slots move --service %s --to %s --count %d", from, to, slots.Len())
}

// moveUnpublished moves all slots of an old name server to the new one on the first host, which
// cannot write the descriptor of the volume for a while. The new gateway must find the names all
// the same, by asking name servers of both versions.
func (s *site) moveUnpublished(l *load, from, to cluster.ServiceID) {
	s.t.Helper()
	s.ctl("fail --host 0 --ops create --name ostor/volumes/*/[0-9]*")
	old := s.hosts[1]
	old.run("(" + s.moveAll(from, to) + "; touch /run/moved) >/run/move.log 2>&1 &")
	old.await(fmt.Sprintf("ostor-ctl slots list | grep '^%s.*publish'", to))
	l.compareListing(l.gateways[0])
	l.work()
	s.ctl("clear --host 0")
	old.await(fmt.Sprintf("test -e /run/moved && ostor-ctl slots list | grep -E '^%s +0 '", from))
}

func (l *load) compareListings() {
	l.t.Helper()
	for _, gateway := range l.gateways {
		l.compareListing(gateway)
	}
}

// compareListing checks that a gateway lists each stored object once.
func (l *load) compareListing(gateway *awss3.Client) {
	l.t.Helper()
	l.mu.Lock()
	stored := slices.Clone(l.stored)
	l.mu.Unlock()
	listed := map[string]int{}
	name := bucket
	all, err := harness.Objects(l.t.Context(), gateway, &awss3.ListObjectsV2Input{Bucket: &name}, patiently)
	harness.Must(l.t, err)
	for _, o := range all {
		listed[*o.Key]++
	}
	for _, key := range stored {
		if listed[key] != 1 {
			l.t.Fatalf("%s lists %s %d times", *gateway.Options().BaseEndpoint, key, listed[key])
		}
	}
}

// patiently lets a request outlast a service that moves to another host.
func patiently(o *awss3.Options) { o.RetryMaxAttempts = 8 }

// deleteBuckets deletes buckets through each gateway, while the other one stores an object there.
// Only one of the two may succeed, and a bucket that stays must be open on all name servers.
func (l *load) deleteBuckets(prefix string) {
	l.t.Helper()
	for i := range 8 {
		name := fmt.Sprintf("%s-%d", prefix, i)
		if err := deleteBucket(l.t.Context(), l.gateways[i%2], l.gateways[1-i%2], name); err != nil {
			l.t.Fatalf("gateway %d deletes the bucket %s: %v", 1+i%2, name, err)
		}
	}
}

func deleteBucket(ctx context.Context, deleter, writer *awss3.Client, name string) error {
	key := "key"
	is := func(err error, code string) bool { return err != nil && strings.Contains(err.Error(), code) }
	put := func() error {
		_, err := writer.PutObject(ctx, &awss3.PutObjectInput{Bucket: &name, Key: &key, Body: strings.NewReader(key)},
			patiently)
		return err
	}
	remove := func() error {
		_, err := deleter.DeleteBucket(ctx, &awss3.DeleteBucketInput{Bucket: &name}, patiently)
		return err
	}
	if _, err := writer.CreateBucket(ctx, &awss3.CreateBucketInput{Bucket: &name}, patiently); err != nil {
		return err
	}
	if _, err := writer.CreateMultipartUpload(ctx, &awss3.CreateMultipartUploadInput{Bucket: &name, Key: &key},
		patiently); err != nil {
		return err
	}
	var stored error
	var writing sync.WaitGroup
	writing.Go(func() { stored = put() })
	removed := remove()
	writing.Wait()
	switch {
	case removed == nil && stored == nil:
		return errors.New("the bucket is gone with an acknowledged object")
	case is(removed, "BucketNotEmpty"):
		if err := put(); err != nil {
			return fmt.Errorf("after a refused deletion: %w", err)
		}
		_, err := deleter.DeleteObject(ctx, &awss3.DeleteObjectInput{Bucket: &name, Key: &key}, patiently)
		if err != nil {
			return err
		}
		removed = remove()
	}
	if removed != nil {
		return removed
	}
	if err := put(); !is(err, "NoSuchBucket") {
		return fmt.Errorf("a PUT after the deletion must get NoSuchBucket: %w", err)
	}
	return nil
}

// administer changes the configuration, the settings and the users with the commands of each of two
// hosts. The other host must read the result.
func (s *site) administer(a, b *host) {
	s.t.Helper()
	for i, pair := range [][2]*host{{a, b}, {b, a}} {
		writer, reader := pair[0], pair[1]
		email := fmt.Sprintf("host%d-%d@example.com", a.number, i)
		setting := fmt.Sprint("ostor.default_cors.enabled=", i)
		writer.run("ostor-ctl drain-host host3 && ostor-ctl undrain-host host3")
		writer.run("ostor-ctl put-settings /mnt/cluster/ostor " + setting)
		writer.run("ostor-s3-admin create-user -e " + email)
		reader.run("ostor-ctl get-config && ostor-s3-admin query-user-info -e " + email)
		reader.await("ostor-ctl get-settings /mnt/cluster/ostor | grep " + setting)
	}
}

// manageMembers uses the IAM API of both gateways in turn. Each must see what the other one has
// stored, and change it.
func (l *load) manageMembers() {
	l.t.Helper()
	policy := url.QueryEscape(`{"Statement":[{"Effect":"Allow","Action":"s3:GetObject","Resource":"*"}]}`)
	for i, maker := range l.gateways {
		other, member := l.gateways[1-i], fmt.Sprint("&UserName=member", i)
		l.iam(maker, "CreateUser"+member, "<Arn>")
		l.iam(other, "PutUserPolicy"+member+"&PolicyName=read&PolicyDocument="+policy, "")
		l.iam(maker, "GetUserPolicy"+member+"&PolicyName=read", "GetObject")
		l.iam(maker, "CreateAccessKey"+member, "<SecretAccessKey>")
		l.iam(other, "ListAccessKeys"+member, ">Active<")
		l.iam(other, "ListUserPolicies"+member, ">read<")
	}
}

// iam sends an action to a gateway, with the keys of its client. The reply must have a text.
func (l *load) iam(gateway *awss3.Client, action, text string) {
	l.t.Helper()
	o := gateway.Options()
	keys, err := o.Credentials.Retrieve(l.t.Context())
	harness.Must(l.t, err)
	r, err := harness.Request{Method: http.MethodPost, URL: *o.BaseEndpoint + "/",
		Header: []string{"Content-Type: application/x-www-form-urlencoded"}, Body: "Action=" + action,
		Keys: harness.Keys{AccessKey: keys.AccessKeyID, SecretKey: keys.SecretAccessKey},
	}.SignedFor(l.t.Context(), "iam")
	harness.Must(l.t, err)
	reply, err := harness.Exchange(roundTripper(o.HTTPClient.Do), r)
	harness.Must(l.t, err)
	if reply.Status != http.StatusOK || !strings.Contains(reply.Body, text) {
		l.t.Fatalf("%s at %s: status %d, want 200 and %q: %s", action, *o.BaseEndpoint, reply.Status, text, reply.Body)
	}
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// backUpTogether makes backups with contents with the command of each of two hosts. It has to hold
// servers of both versions at one moment.
//
// From 0.4.0 on, any host may make the next backup. So the hosts continue one repository in turn,
// and each verifies what the other one has written. 0.3.0 needs a repository of its own.
func (s *site) backUpTogether(r releases.Release, upgraded, old *host) {
	s.t.Helper()
	dir, turns := "/run/backups", []*host{upgraded, old} // each host has its own /run
	if r.AtLeast(s.t, "0.4.0") {
		dir, turns = "/mnt/cluster/backups", []*host{old, upgraded, old}
	}
	place := " --backup-dir " + dir
	for _, h := range turns {
		h.run("mkdir -p " + dir)
		h.run("ostor-ctl backup --all --contents --backup-rate unlimited" + place)
		h.run("ostor-ctl backup --verify" + place)
		h.run("ostor-ctl restore --bucket " + bucket + " --as trial --dry-run" + place + " | grep directory0/object0")
	}
	for _, h := range turns {
		h.run("rm -rf " + dir)
	}
	upgraded.run("ostor ctl backup --forget" + place) // otherwise the status reports the loss
}
