package s3

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ostor/gateway"
	"ostor/gateway/intent"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/must"
)

// TestDefaultRetention checks how long the default retention of a bucket keeps objects, copies and
// multipart objects.
func TestDefaultRetention(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2, 1)
	s.want(200, "", ask{method: "PUT", target: "/box", header: []string{"X-Amz-Bucket-Object-Lock-Enabled: true"}})
	s.want(200, "", ask{method: "PUT", target: "/box?object-lock", body: "<ObjectLockConfiguration>" +
		"<ObjectLockEnabled>Enabled</ObjectLockEnabled>" +
		"<Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Years>2</Years></DefaultRetention></Rule>" +
		"</ObjectLockConfiguration>"})
	s.want(200, "", ask{method: "PUT", target: "/box/key", body: "x"})
	s.want(200, "", ask{method: "PUT", target: "/box/copy", header: []string{"X-Amz-Copy-Source: box/key"}})
	id := s.want(200, "", ask{method: "POST", target: "/box/parts?uploads"}).between("UploadId")
	at := "/box/parts?uploadId=" + id
	s.want(200, "", ask{method: "PUT", target: at + "&partNumber=1", body: "x"})
	s.want(200, "", ask{method: "POST", target: at, body: completeXML(strings.Trim(etagOf("x"), `"`))})
	for _, key := range []string{"key", "copy", "parts"} {
		got := s.want(200, "", ask{method: "HEAD", target: "/box/" + key})
		until, err := time.Parse(time.RFC3339, got.header.Get("X-Amz-Object-Lock-Retain-Until-Date"))
		if err != nil {
			t.Errorf("%s: the retention date is not valid: %v", key, err)
		}
		// Two years are 730 or 731 days.
		if d := time.Until(until); d < 729*24*time.Hour || d > 732*24*time.Hour {
			t.Errorf("%s is retained until %s, want two years", key, until)
		}
		if mode := got.header.Get("X-Amz-Object-Lock-Mode"); mode != "COMPLIANCE" {
			t.Errorf("%s has the retention mode %q, want COMPLIANCE", key, mode)
		}
	}
}

// interposed is a topology with a hook. The hook is its field "before". It runs ahead of each call
// of UpdateEntry, ApplyRecords and SealBucket, and gets the name of the call. If it returns an
// error, the call fails.
type interposed struct {
	cluster.Topology
	before func(call string) error
}

func (t interposed) KeysFor(b cluster.BucketID, key string) (cluster.Keys, error) {
	keys, err := t.Topology.KeysFor(b, key)
	return interposedKeys{keys, t.before}, err
}

func (t interposed) NameServerOfRecord(name string) (cluster.NameServer, error) {
	ns, err := t.Topology.NameServerOfRecord(name)
	return interposedNames{ns, t.before}, err
}

func (t interposed) EachNameServer(f func(cluster.NameServer) error) error {
	return t.Topology.EachNameServer(func(ns cluster.NameServer) error { return f(interposedNames{ns, t.before}) })
}

type interposedKeys struct {
	cluster.Keys
	before func(call string) error
}

// UpdateEntry runs the hook k.before, and passes the call on unless the hook fails.
func (k interposedKeys) UpdateEntry(ctx context.Context, r cluster.UpdateEntryRequest) (cluster.Entry, error) {
	if err := k.before("UpdateEntry"); err != nil {
		return cluster.Entry{}, err
	}
	return k.Keys.UpdateEntry(ctx, r)
}

type interposedNames struct {
	cluster.NameServer
	before func(call string) error
}

// ApplyRecords runs the hook n.before, and passes the call on unless the hook fails.
func (n interposedNames) ApplyRecords(ctx context.Context, changes []cluster.RecordChange) error {
	if err := n.before("ApplyRecords"); err != nil {
		return err
	}
	return n.NameServer.ApplyRecords(ctx, changes)
}

// SealBucket runs the hook n.before, and passes the call on unless the hook fails.
func (n interposedNames) SealBucket(ctx context.Context, id cluster.BucketID, epoch cluster.Epoch, force bool) error {
	if err := n.before("SealBucket"); err != nil {
		return err
	}
	return n.NameServer.SealBucket(ctx, id, epoch, force)
}

// TestLockDuringChangeOfKey sets a legal hold on a version after the gateway has read it for a
// change of its encryption key. The name server must refuse the change. The gateway itself must
// refuse a second attempt, without asking the name server to update the entry, because a name
// server of release 0.4.0 does not check the hold.
func TestLockDuringChangeOfKey(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.want(200, "", ask{method: "PUT", target: "/box", header: []string{"X-Amz-Bucket-Object-Lock-Enabled: true"}})
	s.want(200, "", ask{method: "PUT", target: "/box/k", body: "x",
		header: []string{"X-Amz-Server-Side-Encryption: AES256"}})

	// A hook in this gateway's topology sets the legal hold just before the gateway updates the
	// entry.
	var updates atomic.Int32
	slow := s.with(gateway.Options{KMS: s.kms,
		Topology: interposed{s.topology, func(string) error {
			updates.Add(1)
			s.want(200, "", ask{method: "PUT", target: "/box/k?legal-hold",
				body: "<LegalHold><Status>ON</Status></LegalHold>"})
			return nil
		}}})
	for range 2 {
		slow.want(403, "AccessDenied", ask{method: "PUT", target: "/box/k?encryption", body: "<ObjectEncryption>" +
			"<SSE-KMS><KMSKeyArn>arn:aws:kms:us-east-1:0:key/s3</KMSKeyArn></SSE-KMS></ObjectEncryption>"})
	}
	how := s.want(200, "", ask{method: "GET", target: "/box/k"}).header.Get("X-Amz-Server-Side-Encryption")
	if how != "AES256" || updates.Load() != 1 {
		t.Errorf("the object has %s after %d calls of the name server, want AES256 after one", how, updates.Load())
	}
}

// TestLockDuringForcedDeletion lets the owner turn on object lock while the operator deletes the
// bucket. Only one of them may succeed.
func TestLockDuringForcedDeletion(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.bucket("box")
	s.want(200, "", ask{method: "PUT", target: "/box?versioning", body: versioningXML("Enabled")})
	s.bucket("late")
	s.want(200, "", ask{method: "PUT", target: "/late?versioning", body: versioningXML("Enabled")})
	lock := func(bucket string) ask {
		return ask{method: "PUT", target: "/" + bucket + "?object-lock",
			body: "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>"}
	}
	// remove deletes a bucket with its objects. Its argument before is a hook that runs ahead of
	// the deletion's calls to servers.
	remove := func(bucket string, before func(call string) error) error {
		ns, err := s.topology.NameServerOfBucket(bucket)
		must.Succeed(t, err)
		b, err := ns.GetBucket(t.Context(), bucket)
		must.Succeed(t, err)
		const force = true
		return intent.New(interposed{s.topology, before}, nil).DeleteBucket(t.Context(), b, force)
	}

	// The lock comes first, just ahead of the deletion's first step. The deletion must fail.
	s.want(200, "", ask{method: "PUT", target: "/box/k", body: "x"})
	lockFirst := sync.OnceFunc(func() { s.want(200, "", lock("box")) })
	err := remove("box", func(string) error {
		lockFirst()
		return nil
	})
	if fault.KindOf(err) != fault.Denied {
		t.Errorf("the deletion of a bucket that has got object lock: %v", err)
	}

	// The deletion comes first, and is interrupted. The lock must be refused, and another gateway
	// completes the deletion.
	err = remove("late", func(call string) error {
		if call == "SealBucket" {
			return fault.Unavailable
		}
		return nil
	})
	if fault.KindOf(err) != fault.Unavailable {
		t.Errorf("the interrupted deletion: %v", err)
	}
	s.want(409, "OperationAborted", lock("late"))
	s.finishInterrupted()
	s.want(404, "NoSuchBucket", ask{method: "GET", target: "/late?versioning"})
	s.want(200, "", ask{method: "GET", target: "/box/k"})
}
