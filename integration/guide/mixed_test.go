//go:build linux

package guide

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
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
	"ostor/integration/internal/rig"
	"ostor/internal/cluster"
	"ostor/internal/testkit/must"
)

// This file has the checks that TestUpgrade runs while the hosts have two different versions.

// volume reads the newest description of the store's only volume from the store's files.
func (s *site) volume() discovery.Volume {
	s.t.Helper()
	fsys, err := fsbackend.NewOS(filepath.Join(s.Simulator().Options.Source, "ostor"))
	must.Succeed(s.t, err)
	const theOnlyVolume = ""
	v, err := daemon.FindVolume(fsys, theOnlyVolume)
	must.Succeed(s.t, err)
	return v
}

// pinNameServers binds one name server to each host, so that each name server runs its host's
// version. It returns their ids in the order of the hosts. The second host gets the name server
// that has directory0/, where the first client writes.
func (s *site) pinNameServers() []cluster.ServiceID {
	s.t.Helper()
	printed := s.Hosts[0].Run("ostor-s3-admin query-bucket-info --json -b " + bucket)
	shown := harness.Decode[struct{ ID string }](s.t, printed)
	id, err := strconv.ParseUint(shown.ID, 16, 64)
	must.Succeed(s.t, err)

	// Find the name server that has the slot of directory0/, and move it to the second position.
	v := s.volume()
	ids := slices.Clone(v.Names)
	slot := v.BucketSlots.SlotOf(cluster.BucketID(id), "directory0/")
	at := slices.IndexFunc(ids, func(n cluster.ServiceID) bool {
		slots := v.KeySlotsOf(n)
		return slots.Has(slot)
	})
	ids[1], ids[at] = ids[at], ids[1]
	for i, id := range ids {
		s.Hosts[0].Run(fmt.Sprintf("ostor-ctl bind -H host%d -S %s", i+1, id))
	}
	return ids
}

// awaitPinned waits until each name server is active on the host to which pinNameServers has bound
// it.
func (s *site) awaitPinned(ids []cluster.ServiceID) {
	s.t.Helper()
	for i, id := range ids {
		// A row of agent-status has the id of the service's host, with which the file host-id
		// begins.
		s.Hosts[i].Await(`ostor-ctl agent-status | grep -E "` + id.String() +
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

// moveUnpublished moves all slots from a name server of the old version to the upgraded one on the
// first host. For a while, the simulator keeps that host from publishing the new slot table, which
// is in the file that describes the volume. The upgraded gateway must find the names all the same,
// by asking name servers of both versions.
func (s *site) moveUnpublished(l *rig.RetryingLoad, from, to cluster.ServiceID) {
	s.t.Helper()
	s.Simulator().Ctl("fail --host 0 --ops create --name ostor/volumes/*/[0-9]*")

	// Start the move of the slots in the background, and wait until only its last step is left,
	// which publishes the volume's new slot table.
	old := s.Hosts[1]
	old.Run("(" + s.moveAll(from, to) + "; touch /run/moved) >/run/move.log 2>&1 &")
	old.Await(fmt.Sprintf("ostor-ctl slots list | grep '^%s.*publish'", to))
	// Gateway 0, on the upgraded host, must list each object once.
	l.CheckListing(0)
	l.Work()

	// End the fault, and wait until the old name server has no slots left.
	s.Simulator().Ctl("clear --host 0")
	old.Await(fmt.Sprintf("test -e /run/moved && ostor-ctl slots list | grep -E '^%s +0 '", from))
}

// withRetries lets a request outlast a service that moves to another host.
func withRetries(o *awss3.Options) { o.RetryMaxAttempts = 8 }

// deleteBuckets deletes buckets through each gateway, while the other gateway stores an object in
// the same bucket. Only one of the two requests may succeed. If the bucket stays, all name servers
// must accept writes to it again.
func (s *site) deleteBuckets(l *rig.RetryingLoad, prefix string) {
	s.t.Helper()
	for i := range 8 {
		name := fmt.Sprintf("%s-%d", prefix, i)
		// The two gateways take turns: the first client in the call deletes the bucket, and the
		// second one writes.
		if err := deleteBucket(s.t.Context(), l.Gateways[i%2], l.Gateways[1-i%2], name); err != nil {
			s.t.Fatalf("gateway %d deletes the bucket %s: %v", 1+i%2, name, err)
		}
	}
}

// deleteBucket creates a bucket, and lets its deletion race with a PUT. If the PUT wins, it empties
// the bucket and deletes it again.
func deleteBucket(ctx context.Context, deleter, writer *awss3.Client, name string) error {
	key := "key"
	is := func(err error, code string) bool { return err != nil && strings.Contains(err.Error(), code) }
	put := func() error {
		_, err := writer.PutObject(ctx, &awss3.PutObjectInput{Bucket: &name, Key: &key, Body: strings.NewReader(key)},
			withRetries)
		return err
	}
	remove := func() error {
		_, err := deleter.DeleteBucket(ctx, &awss3.DeleteBucketInput{Bucket: &name}, withRetries)
		return err
	}

	// The bucket has an unfinished upload, which does not prevent its deletion.
	if _, err := writer.CreateBucket(ctx, &awss3.CreateBucketInput{Bucket: &name}, withRetries); err != nil {
		return err
	}
	if _, err := writer.CreateMultipartUpload(ctx, &awss3.CreateMultipartUploadInput{Bucket: &name, Key: &key},
		withRetries); err != nil {
		return err
	}

	// Send the PUT and the DELETE at the same time.
	var putErr error
	var writing sync.WaitGroup
	writing.Go(func() { putErr = put() })
	removeErr := remove()
	writing.Wait()
	switch {
	case removeErr == nil && putErr == nil:
		return errors.New("the bucket is gone with an acknowledged object")
	case is(removeErr, "BucketNotEmpty"):
		if err := put(); err != nil {
			return fmt.Errorf("after a refused deletion: %w", err)
		}
		_, err := deleter.DeleteObject(ctx, &awss3.DeleteObjectInput{Bucket: &name, Key: &key}, withRetries)
		if err != nil {
			return err
		}
		removeErr = remove()
	}
	if removeErr != nil {
		return removeErr
	}
	if err := put(); !is(err, "NoSuchBucket") {
		return fmt.Errorf("a PUT after the deletion must get NoSuchBucket: %w", err)
	}
	return nil
}

// administer changes the configuration, the settings and the users with the commands of each of two
// hosts. The other host must read the result.
func (s *site) administer(a, b *rig.Host) {
	s.t.Helper()
	for i, pair := range [][2]*rig.Host{{a, b}, {b, a}} {
		writer := pair[0]
		reader := pair[1]
		email := fmt.Sprintf("host%d-%d@example.com", a.Number, i)
		setting := fmt.Sprint("ostor.default_cors.enabled=", i)
		writer.Run("ostor-ctl drain-host host3 && ostor-ctl undrain-host host3")
		writer.Run("ostor-ctl put-settings /mnt/cluster/ostor " + setting)
		writer.Run("ostor-s3-admin create-user -e " + email)
		reader.Run("ostor-ctl get-config && ostor-s3-admin query-user-info -e " + email)
		reader.Await("ostor-ctl get-settings /mnt/cluster/ostor | grep " + setting)
	}
}

// manageIAMUsers uses the IAM API of both gateways alternately. Each gateway must be able to read
// and change what the other one has stored.
func (s *site) manageIAMUsers(l *rig.RetryingLoad) {
	s.t.Helper()
	policy := url.QueryEscape(`{"Statement":[{"Effect":"Allow","Action":"s3:GetObject","Resource":"*"}]}`)
	for i, creator := range l.Gateways {
		other := l.Gateways[1-i]
		user := fmt.Sprint("&UserName=member", i)
		const anyReply = ""
		s.iam(creator, "CreateUser"+user, "<Arn>")
		s.iam(other, "PutUserPolicy"+user+"&PolicyName=read&PolicyDocument="+policy, anyReply)
		s.iam(creator, "GetUserPolicy"+user+"&PolicyName=read", "GetObject")
		s.iam(creator, "CreateAccessKey"+user, "<SecretAccessKey>")
		s.iam(other, "ListAccessKeys"+user, ">Active<")
		s.iam(other, "ListUserPolicies"+user, ">read<")
	}
}

// iam sends an IAM action to a gateway, signed with the keys of that gateway's client. The reply
// must be a 200 that contains text.
func (s *site) iam(gateway *awss3.Client, action, text string) {
	s.t.Helper()
	o := gateway.Options()
	keys, err := o.Credentials.Retrieve(s.t.Context())
	must.Succeed(s.t, err)
	r, err := harness.Request{Method: http.MethodPost, URL: *o.BaseEndpoint + "/",
		Header: []string{"Content-Type: application/x-www-form-urlencoded"}, Body: "Action=" + action,
		Keys: harness.Keys{AccessKey: keys.AccessKeyID, SecretKey: keys.SecretAccessKey},
	}.SignedFor(s.t.Context(), "iam")
	must.Succeed(s.t, err)
	reply, err := harness.Exchange(roundTripper(o.HTTPClient.Do), r)
	must.Succeed(s.t, err)
	if reply.Status != http.StatusOK || !strings.Contains(reply.Body, text) {
		s.t.Fatalf("%s at %s: status %d, want 200 and %q: %s", action, *o.BaseEndpoint, reply.Status, text, reply.Body)
	}
}

// roundTripper makes an http.RoundTripper of a function.
type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// backUpTogether makes full backups with the command of an upgraded host and of an old host. Each
// command must take its cut on servers of both versions at once.
//
// If the old release r is 0.4.0 or later, any host may make the next backup. So the hosts take
// turns with one repository, and each verifies what the other one has written. With 0.3.0, each
// host needs a repository of its own.
func (s *site) backUpTogether(r releases.Release, upgraded, old *rig.Host) {
	s.t.Helper()
	dir := "/run/backups" // Each host has its own /run.
	rounds := []*rig.Host{upgraded, old}
	if r.AtLeast(s.t, "0.4.0") {
		dir = "/mnt/cluster/backups"
		rounds = []*rig.Host{old, upgraded, old}
	}
	dirFlag := " --backup-dir " + dir
	for _, h := range rounds {
		h.Run("mkdir -p " + dir)
		h.Run("ostor-ctl backup --all --contents --backup-rate unlimited" + dirFlag)
		h.Run("ostor-ctl backup --verify" + dirFlag)
		h.Run("ostor-ctl restore --bucket " + bucket + " --as trial --dry-run" + dirFlag + " | grep directory0/object0")
	}

	// Remove the repository, and let the store forget it. Otherwise the status would report it as
	// lost.
	for _, h := range rounds {
		h.Run("rm -rf " + dir)
	}
	upgraded.Run("ostor ctl backup --forget" + dirFlag)
}
