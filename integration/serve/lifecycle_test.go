package serve

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"ostor"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// TestLifecycle applies lifecycle rules to a store with two storage classes, and shortens a day to
// one second. Expired objects must be deleted. Other objects must move to the second class, and
// stay readable all the time.
func TestLifecycle(t *testing.T) {
	t.Parallel()
	c, dir := smallStore(t)
	c.Names = 2
	// Free the bytes of deleted objects without a delay.
	c.Garbage = 0

	// Create the volume with a first start, and add a second storage class while the store is
	// stopped.
	first, err := ostor.Start(t.Context(), ostor.Options{Dir: dir, Config: &c})
	if err == nil {
		err = first.Close()
	}
	must.Succeed(t, err)
	fsys, err := fsbackend.NewOS(dir)
	must.Succeed(t, err)
	volumes, err := discovery.Volumes(fsys)
	if err != nil || len(volumes) != 1 {
		t.Fatalf("%v, %v", volumes, err)
	}
	const secondClass, serversOfClass = 1, 2
	volume, err := discovery.AddClass(fsys, volumes[0], secondClass, serversOfClass, discovery.Attributes{})
	must.Succeed(t, err)
	shortDay := discovery.Setting{Key: discovery.SettingLifecycleDay, Value: "1"}
	if _, err := discovery.PutSettings(fsys, shortDay); err != nil {
		t.Fatal(err)
	}
	server, err := ostor.Start(t.Context(),
		ostor.Options{Dir: dir, Config: &c, OnLost: func(err error) { t.Error(err) }})
	must.Succeed(t, err)
	stop := sync.OnceValue(server.Close)
	defer stop()
	ctx := t.Context()
	box := aws.String("box")
	client := harness.SDK(server.Endpoint, keysOf(server))
	_, err = client.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: box})
	must.Succeed(t, err)

	// Store small, large and multipart objects, and leave one upload unfinished.
	data := make([]byte, 6<<20)
	_, _ = rand.Read(data)
	contents := map[string][]byte{"keep/small": data[:100], "move/small": data[:100], "move/block": data[:200_000],
		"tmp/small": data[:100], "tmp/block": data[:200_000]}
	for key, body := range contents {
		_, err := client.PutObject(ctx, &s3.PutObjectInput{Bucket: box, Key: &key, Body: bytes.NewReader(body)})
		must.Succeed(t, err)
	}
	// upload begins a multipart upload, and returns its id.
	upload := func(key string) *string {
		u, err := client.CreateMultipartUpload(ctx, &s3.CreateMultipartUploadInput{Bucket: box, Key: &key})
		must.Succeed(t, err)
		return u.UploadId
	}
	complete := func(key string, id *string, etags ...*string) {
		done := &types.CompletedMultipartUpload{}
		for i, etag := range etags {
			done.Parts = append(done.Parts, types.CompletedPart{ETag: etag, PartNumber: aws.Int32(int32(i + 1))})
		}
		_, err := client.CompleteMultipartUpload(ctx, &s3.CompleteMultipartUploadInput{Bucket: box, Key: &key,
			UploadId: id, MultipartUpload: done})
		must.Succeed(t, err)
	}
	contents["move/parts"] = data
	id := upload("move/parts")
	var etags []*string
	for i, part := range [][]byte{data[:5<<20], data[5<<20:]} {
		p, err := client.UploadPart(ctx, &s3.UploadPartInput{Bucket: box, Key: aws.String("move/parts"), UploadId: id,
			PartNumber: aws.Int32(int32(i + 1)), Body: bytes.NewReader(part)})
		must.Succeed(t, err)
		etags = append(etags, p.ETag)
	}
	complete("move/parts", id, etags...)
	// Copy the object with two parts into a single part. ostor keeps the bytes of that part in two
	// objects, which it calls pieces.
	contents["move/pieces"] = data
	id = upload("move/pieces")
	copied, err := client.UploadPartCopy(ctx, &s3.UploadPartCopyInput{Bucket: box, Key: aws.String("move/pieces"),
		UploadId: id, PartNumber: aws.Int32(1), CopySource: aws.String("box/move/parts")})
	must.Succeed(t, err)
	complete("move/pieces", id, copied.CopyPartResult.ETag)
	upload("tmp/never-completed")

	// Set the rules: all below tmp/ expires, and all below move/ moves to the second class.
	rule := func(prefix string, r types.LifecycleRule) types.LifecycleRule {
		r.Filter = &types.LifecycleRuleFilter{Prefix: &prefix}
		r.Status = types.ExpirationStatusEnabled
		return r
	}
	_, err = client.PutBucketLifecycleConfiguration(ctx, &s3.PutBucketLifecycleConfigurationInput{Bucket: box,
		LifecycleConfiguration: &types.BucketLifecycleConfiguration{Rules: []types.LifecycleRule{
			rule("tmp/", types.LifecycleRule{Expiration: &types.LifecycleExpiration{Days: aws.Int32(1)},
				AbortIncompleteMultipartUpload: &types.AbortIncompleteMultipartUpload{
					DaysAfterInitiation: aws.Int32(1),
				}}),
			rule("move/", types.LifecycleRule{Transitions: []types.Transition{{Days: aws.Int32(1),
				StorageClass: types.TransitionStorageClassStandardIa}}}),
		}}})
	must.Succeed(t, err)

	// Read all objects again and again, until each is where the rules want it. wrong is the key of
	// an object that is not there yet.
	rig.Wait.Every(300*time.Millisecond).For(t, "the effect of the rules", func() error {
		wrong := ""
		for key, body := range contents {
			got, err := client.GetObject(ctx, &s3.GetObjectInput{Bucket: box, Key: &key})
			_, gone := errors.AsType[*types.NoSuchKey](err)
			mustExpire := strings.HasPrefix(key, "tmp/")
			if gone && mustExpire {
				continue
			}
			must.Succeed(t, err)
			read, err := io.ReadAll(got.Body)
			must.Succeed(t, errors.Join(err, got.Body.Close()))
			if !bytes.Equal(read, body) {
				t.Fatalf("%s has other bytes", key)
			}
			// An object below 128 KiB does not move unless the rule has a condition on the size.
			mustMove := strings.HasPrefix(key, "move/") && key != "move/small"
			moved := got.StorageClass == types.StorageClassStandardIa
			if mustExpire || moved != mustMove {
				wrong = key
			}
		}
		uploads, err := client.ListMultipartUploads(ctx, &s3.ListMultipartUploadsInput{Bucket: box})
		must.Succeed(t, err)
		if wrong != "" || len(uploads.Uploads) > 0 {
			return fmt.Errorf("%q is wrong, and there are %d uploads", wrong, len(uploads.Uploads))
		}
		return nil
	})

	// Check in the name servers that the moved objects really link to the servers of the second
	// class.
	must.Succeed(t, stop())
	links := 0
	for _, s := range startNameServers(t, c, dir, volume) {
		must.Succeed(t, s.Name.(interface{ Check(context.Context) error }).Check(ctx))
		for _, id := range volume.Class(secondClass) {
			// Object ids begin with their time of creation, so all lie between these bounds.
			page, err := s.Name.ListLinks(ctx, id, [16]byte{}, [16]byte{0xff})
			must.Succeed(t, err)
			links += len(page.Objects)
		}
	}
	if links != 5 {
		t.Errorf("the servers of STANDARD_IA have %d objects, want 5: a block, two parts and two pieces", links)
	}
}

// startNameServers starts only the name servers of a stopped store, so that a test can look into
// them.
func startNameServers(t *testing.T, c daemon.Config, dir string, v discovery.Volume) []*daemon.Service {
	t.Helper()
	e, err := daemon.OpenEnv(c, dir, slog.New(slog.DiscardHandler))
	must.Succeed(t, err)
	topology, err := e.Topology(v)
	must.Succeed(t, err)
	must.Succeed(t, e.OwnAll(t.Context(), v.Names))
	services, err := e.StartNames(t.Context(), v, topology)
	// Register the cleanup before the error is checked, so that the topology is closed after a
	// failed start too.
	t.Cleanup(func() {
		for _, s := range services {
			if err := s.Stop(context.Background()); err != nil {
				t.Error(err)
			}
		}
		_ = topology.Close()
	})
	must.Succeed(t, err)
	return services
}
