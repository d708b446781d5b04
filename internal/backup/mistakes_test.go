package backup

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ostor/gateway/access"
	"ostor/gateway/acl"
	"ostor/internal/backup/backend"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// refuses checks that a backup makes no snapshot, and fails with an error that contains cause.
func (s *store) refuses(cause string) {
	s.Helper()
	if r, err := s.Backup.Run(s.Context(), time.Time{}); r.Snapshot != nil ||
		!strings.Contains(fmt.Sprint(err), cause) {
		s.Errorf("%v, want no snapshot and %q", err, cause)
	}
}

// TestWrongClusterKey checks that a backup is refused if it would save another cluster key than the
// one that the store uses.
func TestWrongClusterKey(t *testing.T) {
	t.Parallel()
	s := serve(t, t.TempDir())
	s.Env.Config.Key = filepath.Join(t.TempDir(), "cluster.key")
	must.Do(os.WriteFile(s.Env.Config.Key, []byte(strings.Repeat("k", 32)), 0o600))
	s.refuses("the store's cluster-key")
}

// TestRepositoryInTheStoreItself checks that a backup refuses a bucket of the store that it saves.
func TestRepositoryInTheStoreItself(t *testing.T) {
	s := serve(t, t.TempDir())
	s.do("PUT vault", "")
	file := filepath.Join(t.TempDir(), "config")
	must.Do(os.WriteFile(file, fmt.Appendf(nil, "[profile p]\nendpoint_url=%s\naws_access_key_id=%s\n"+
		"aws_secret_access_key=%s\n", &s.client.Endpoint, s.keys.AccessKey, s.keys.SecretKey), 0o600))
	t.Setenv("AWS_CONFIG_FILE", file)
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	// The profile's endpoint must win over this variable, which names a closed port.
	t.Setenv("AWS_ENDPOINT_URL", "http://127.0.0.1:1")
	s.Backend = must.Get(backend.Open(t.Context(), "s3://vault/a/", "p"))
	s.refuses("in the store itself")
}

// TestNewerObjectsWithLowerIDs restores versions whose ids are higher than the ids of newer
// objects, as ids from another name server can be. The newer objects must not be lost.
func TestNewerObjectsWithLowerIDs(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "starts stores on the disk several times")
	old := serve(t, t.TempDir())
	old.do("PUT bucket", "")
	old.do("PUT bucket?versioning", versioned)
	old.backup()
	// s is a second store that can use the same repository. Restart only the old store, so that it
	// has higher generations, and so gives its versions higher ids.
	s := restored(t, restoreOf(t, old.Backend, ""))
	for range 3 {
		must.Do(old.server.Close())
		old.start()
	}
	for _, request := range []string{"PUT bucket/a", "PUT bucket/a", "PUT bucket/b", "DELETE bucket/b"} {
		old.do(request, "")
	}
	saved := old.backup().Snapshot

	// Wait for the snapshot's time, which is rounded up, so that the next objects are newer.
	time.Sleep(time.Until(saved.Name.Time))
	s.do("PUT bucket/a", "newer")
	s.do("PUT bucket/b", "newer")

	// restore restores the bucket into s, and checks how many of the four saved versions get each
	// action. A dry run before it must report the same numbers.
	restore := func(part Part, want map[Action]int64) {
		part.From = Path{Bucket: "bucket"}
		for _, dryRun := range []bool{true, false} {
			part.DryRun = dryRun
			r := must.Get(restoreOf(t, old.Backend, "").Bucket(t.Context(), s.Env, part))
			if !maps.Equal(r.Objects, want) {
				t.Errorf("%+v: %v, want %v", part, r.Objects, want)
			}
		}
	}

	// With KeepNewer, three versions are added. The fourth does not displace the newer object a.
	restore(Part{KeepNewer: true}, map[Action]int64{Added: 3, Kept: 1})
	s.has(map[string]string{"bucket/a": "newer", "bucket/b": "newer"})

	// A second restore without KeepNewer only makes the saved, empty object a current again.
	restore(Part{}, map[Action]int64{Covered: 1, Unchanged: 3})
	s.has(map[string]string{"bucket/a": "", "bucket/b": "newer"})
}

// TestWhereACLsReturn checks into which target buckets a restore brings back the ACLs of objects.
func TestWhereACLsReturn(t *testing.T) {
	t.Parallel()
	with := func(id uint16) []cluster.Attribute { return []cluster.Attribute{{ID: id, Value: []byte{1}}} }
	policy := with(cluster.AttrPolicy)
	for name, c := range map[string]struct {
		saved, now []cluster.Attribute // the settings of the saved bucket and of the target
		id         cluster.BucketID    // the id of the target; 0 means that it is the saved bucket itself
		prefix     string              // the new prefix of the keys
		want       bool
	}{
		"a copy without a policy":     {id: 2, want: true},
		"the same bucket":             {saved: policy, want: true},
		"a deleted bucket":            {saved: policy, now: policy, id: 2, want: true},
		"the policy is left behind":   {saved: policy, id: 2},
		"the policy names other keys": {saved: policy, now: policy, prefix: "old/"},
		"public ACLs are blocked now": {now: with(cluster.AttrPublic)},
		"they name a former owner":    {saved: with(cluster.AttrOwners), id: 2},
	} {
		p := partRestore{Part: Part{As: Path{Prefix: c.prefix}}, from: &cluster.Bucket{ID: 1, Attrs: c.saved},
			to: &cluster.Bucket{ID: cmp.Or(c.id, 1), Attrs: c.now}}
		if p.restoresACLs() != c.want {
			t.Errorf("%s: want %v", name, c.want)
		}
	}
}

// TestRevertAfterAChangeOfOwner checks that a restored copy belongs to the bucket's new owner. The
// copy has a new time, so the bucket's list of former owners does not apply to it.
func TestRevertAfterAChangeOfOwner(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	s := serve(t, t.TempDir())
	s.do("PUT bucket", "")
	s.do("PUT bucket?versioning", versioned)
	s.do("PUT bucket/hidden", padded(1), "X-Amz-Acl", "public-read")
	s.do("PUT bucket/stays", padded(2), "X-Amz-Acl", "public-read")
	saved := s.backup().Snapshot.Name.Time
	s.do("DELETE bucket/hidden", "")

	// Give the bucket to another user, by changing its record directly.
	v := s.openRunning()
	defer func() { must.Do(v.close(ctx)) }()
	b := must.Get(v.getBucket(ctx, "bucket"))
	former := access.FormerOwner{User: b.Owner, Until: saved}
	b.Owner++
	b.Attrs = cluster.SetAttribute(b.Attrs, cluster.AttrOwners, access.EncodeOwners([]access.FormerOwner{former}))
	must.Get(must.Get(v.NameServerOfBucket(b.Name)).UpdateBucket(ctx, b))

	// The restore copies "hidden" over its delete marker. The copy and its ACL must name the new
	// owner.
	r := must.Get(restoreOf(t, s.Backend, "").Bucket(ctx, s.Env, Part{From: Path{Bucket: b.Name}}))
	e := must.Get(v.lookup(ctx, cluster.LookupRequest{Bucket: b.ID, Key: "hidden"})).Entry
	grants := must.Get(acl.Decode(cluster.GetAttribute(e.Attrs, cluster.AttrACL)))
	if e.Owner != b.Owner || grants[0].Grantee.User != uint64(b.Owner) ||
		!maps.Equal(r.Objects, map[Action]int64{Covered: 1, Unchanged: 1}) {
		t.Errorf("%v: owner %s, grants %v; the former owner is %s", r.Objects, e.Owner, grants, former.User)
	}
}

// fullBackend is a backend that is full, and accepts only empty files.
type fullBackend struct{ backend.Backend }

func (be fullBackend) Write(ctx context.Context, name string, data []byte) (backend.Stamp, error) {
	if len(data) > 0 {
		return "", fault.New(fault.NoSpace, "full")
	}
	return be.Backend.Write(ctx, name, data)
}

// TestOldSnapshotsStayWhileContentsAreLost checks that a prune removes nothing while the newest
// snapshot lacks an object that the store has lost, even if the backend is full.
func TestOldSnapshotsStayWhileContentsAreLost(t *testing.T) {
	t.Parallel()
	s := serve(t, t.TempDir())
	s.do("PUT bucket", "")
	s.do("PUT bucket/a", padded(1))
	s.backup()
	s.do("PUT bucket/a", padded(2))
	s.lose("bucket", "a")
	// Prune twice: with the normal backend, and with a full one. Each time, both the first snapshot
	// and one that lacks the object must be left.
	for _, be := range []backend.Backend{s.Backend, fullBackend{s.Backend}} {
		s.Backend = be
		s.repo = nil
		if r, _ := s.Backup.Run(t.Context(), time.Now()); r.Removed > 0 || len(s.repo.Snapshots()) != 2 {
			t.Errorf("%T: %d snapshots were removed, %v are left", be, r.Removed, s.repo.Snapshots())
		}
	}
}
