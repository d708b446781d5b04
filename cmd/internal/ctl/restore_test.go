package ctl

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/minio/minio-go/v7/pkg/lifecycle"
	"github.com/minio/minio-go/v7/pkg/tags"

	"ostor"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/discovery/removal"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/ops/relocate"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/shortdir"
)

// servedBucket is the bucket that every servedStore has.
const servedBucket = "box"

// servedStore is a whole store that runs in this process. It has two object servers of storage
// class 0, and one of class 1.
type servedStore struct {
	*ctlHost
	dir, backups string
	config       daemon.Config
	server       *ostor.Server
	running      *daemon.Running
	s3           *minio.Core
}

// newServedStore starts a servedStore with an empty bucket. It stops at the end of the test.
func newServedStore(t *testing.T) *servedStore {
	tmp := shortdir.New(t)
	s := &servedStore{ctlHost: &ctlHost{t, tmp}, dir: filepath.Join(tmp, "s3"), backups: t.TempDir()}
	c := daemon.Defaults()
	c.Local = filepath.Join(tmp, "local")
	c.Run = filepath.Join(tmp, "run")
	c.Log = "error"
	c.Profile = "safe"
	c.Cache = 4
	c.Memtable = 2
	c.LogBytes = 16
	c.Objects = 2
	c.Garbage = 0 // free the bytes of deleted objects without a delay
	s.config = c
	t.Cleanup(s.down)

	// The first start creates the volume. Then add storage class 1 while the store is stopped, and
	// shorten the day of lifecycle rules to one second.
	s.up()
	fsys := s.running.Store.FS
	volume := s.running.Volume().ID
	s.down()
	const class, servers = 1, 1
	_, err := discovery.AddClass(fsys, volume, class, servers, discovery.Attributes{})
	s.noError(err)
	_, err = discovery.PutSettings(fsys, discovery.Setting{Key: discovery.SettingLifecycleDay, Value: "1"})
	s.noError(err)
	s.up()
	s.noError(s.s3.MakeBucket(t.Context(), servedBucket, minio.MakeBucketOptions{}))
	return s
}

// noError stops the test if err is not nil.
func (s *servedStore) noError(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// up starts the store, and connects to its servers and to its S3 endpoint.
func (s *servedStore) up() {
	s.Helper()
	var err error
	s.server, err = ostor.Start(s.Context(), ostor.Options{Dir: s.dir, Config: &s.config})
	s.noError(err)
	s.running, err = daemon.FindRunning(s.config, s.dir)
	s.noError(err)
	s.s3, err = minio.NewCore(strings.TrimPrefix(s.server.Endpoint, "http://"),
		&minio.Options{Creds: credentials.NewStaticV4(s.server.AccessKey, s.server.SecretKey, ""), MaxRetries: 1})
	s.noError(err)
}

// down stops the store, if it runs.
func (s *servedStore) down() {
	s.Helper()
	server := s.server
	running := s.running
	s.server = nil
	s.running = nil
	if running != nil {
		s.noError(running.Close())
	}
	if server != nil {
		s.noError(server.Close())
	}
}

// await polls done until it returns true, and fails the test after two minutes. what describes the
// condition.
func (s *servedStore) await(what string, done func() bool) {
	s.Helper()
	for begin := time.Now(); !done(); <-time.After(20 * time.Millisecond) {
		if time.Since(begin) > 2*time.Minute {
			s.Fatalf("still waiting until %s", what)
		}
	}
}

func randomBytes(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.Read(b)
	return b
}

// storedVersion is a version of an object, with the bytes that a read must return.
type storedVersion struct {
	key, id string
	body    []byte
}

// put uploads an object to servedBucket. sse is its encryption, or nil for none.
func (s *servedStore) put(key string, body []byte, sse encrypt.ServerSide) storedVersion {
	s.Helper()
	done, err := s.s3.Client.PutObject(s.Context(), servedBucket, key, bytes.NewReader(body), int64(len(body)),
		minio.PutObjectOptions{ServerSideEncryption: sse, DisableContentSha256: true})
	s.noError(err)
	return storedVersion{key, done.VersionID, body}
}

// upload begins a multipart upload with one part for each body, and returns a function that
// completes it.
func (s *servedStore) upload(key string, sse encrypt.ServerSide, bodies ...[]byte) func() storedVersion {
	s.Helper()
	id, err := s.s3.NewMultipartUpload(s.Context(), servedBucket, key,
		minio.PutObjectOptions{ServerSideEncryption: sse})
	s.noError(err)
	var parts []minio.CompletePart
	for i, b := range bodies {
		p, err := s.s3.PutObjectPart(s.Context(), servedBucket, key, id, i+1, bytes.NewReader(b), int64(len(b)),
			minio.PutObjectPartOptions{})
		s.noError(err)
		parts = append(parts, minio.CompletePart{PartNumber: i + 1, ETag: p.ETag})
	}
	return func() storedVersion {
		done, err := s.s3.CompleteMultipartUpload(s.Context(), servedBucket, key, id, parts, minio.PutObjectOptions{})
		s.noError(err)
		return storedVersion{key, done.VersionID, slices.Concat(bodies...)}
	}
}

// copyRange creates a multipart object whose only part is a copy of a range of another object.
func (s *servedStore) copyRange(key string, from storedVersion, offset, length int64) storedVersion {
	s.Helper()
	id, err := s.s3.NewMultipartUpload(s.Context(), servedBucket, key, minio.PutObjectOptions{})
	s.noError(err)
	const partNumber = 1
	part, err := s.s3.CopyObjectPart(s.Context(), servedBucket, from.key, servedBucket, key, id, partNumber,
		offset, length, nil)
	s.noError(err)
	done, err := s.s3.CompleteMultipartUpload(s.Context(), servedBucket, key, id, []minio.CompletePart{part},
		minio.PutObjectOptions{})
	s.noError(err)
	return storedVersion{key, done.VersionID, from.body[offset:][:length]}
}

// read reads a version, and returns the error of the read. It fails the test if the bytes are
// wrong.
func (s *servedStore) read(v storedVersion) error {
	s.Helper()
	body, _, _, err := s.s3.GetObject(s.Context(), servedBucket, v.key, minio.GetObjectOptions{VersionID: v.id})
	if err != nil {
		return fmt.Errorf("%s: %s: %w", v.key, minio.ToErrorResponse(err).Code, err)
	}
	got, err := io.ReadAll(body)
	err = errors.Join(err, body.Close())
	if err == nil && !bytes.Equal(got, v.body) {
		s.Errorf("%s has other bytes", v.key)
	}
	return err
}

// classOf returns the storage class that a HEAD request reports for an object.
func (s *servedStore) classOf(key string) string {
	s.Helper()
	info, err := s.s3.StatObject(s.Context(), servedBucket, key, minio.StatObjectOptions{})
	s.noError(err)
	return info.Metadata.Get("X-Amz-Storage-Class")
}

// linksTo returns the objects on an object server that the name server refers to.
func (s *servedStore) linksTo(server cluster.ServiceID) []cluster.ObjectID {
	s.Helper()
	names, err := s.running.NameServers()
	s.noError(err)
	// The two object ids are the bounds of the range to list.
	page, err := names[0].ListLinks(s.Context(), server, cluster.ObjectID{}, cluster.ObjectID{0xff})
	s.noError(err)
	return page.Objects
}

// moveByRandomIDs moves all objects of a server to another one, as release 0.2.0 does. Each copy
// gets a random id, so its id does not reveal the original.
func (s *servedStore) moveByRandomIDs(from, to cluster.ServiceID) {
	s.Helper()
	names, err := s.running.NameServers()
	s.noError(err)
	referrers, err := names[0].FindLinks(s.Context(), from, s.linksTo(from))
	s.noError(err)
	// Move each object only once. A part can have referrers in two tables.
	moved := map[cluster.ObjectID]bool{}
	for _, referrer := range referrers {
		if moved[referrer.Object] {
			continue
		}
		moved[referrer.Object] = true
		r := cluster.ReplaceLinkRequest{Bucket: referrer.Bucket, Key: referrer.Key, Version: referrer.Version,
			Old: cluster.Link{Server: from, Object: referrer.Object},
			New: cluster.Link{Server: to, Object: cluster.NewObjectID()}}
		info, err := relocate.Stat(s.Context(), s.running, r.Old)
		s.noError(err)
		s.noError(relocate.Move(s.Context(), names[0], s.running, r, info))
	}
}

// removeServer moves all objects off an object server, removes it from the volume, and deletes its
// files.
func (s *servedStore) removeServer(id cluster.ServiceID) {
	s.Helper()
	fsys := s.running.Store.FS
	// The value -1 for the option Notice skips the wait in which gateways learn of the removal.
	_, err := removal.Server(s.Context(), removal.Options{FS: fsys, Topology: s.running.Topology, Server: id,
		Pause: 20 * time.Millisecond, Notice: -1})
	s.noError(err)
	s.noError(removal.DeleteFiles(s.Context(), fsys, s.running.Volume().ID, id, removal.Stopping{Dead: time.Minute}))
}

// wantStatus checks the exit code of status, and that it prints a text.
func (s *servedStore) wantStatus(code int, want string) {
	s.Helper()
	if _, text, got := statusOf(s.T, s.dir); got != code || !strings.Contains(text, want) {
		s.Errorf("status ends with %d, want %d and %q:\n%s", got, code, want, text)
	}
}

// TestRestoreFindsMoved makes a name backup of every kind of object. Then the objects move to
// another server, and from there to another storage class. A restore of the old names must find the
// objects, although their first server is removed. It finds them by lineage if the id of a copy is
// derived from the original's id, and otherwise by their content.
func TestRestoreFindsMoved(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"by lineage", "by content"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			s := newServedStore(t)
			volume := s.running.Volume()
			first := volume.Class(0)[0]
			second := volume.Class(0)[1]
			cold := volume.Class(1)[0]

			// Store every kind of object, and leave two uploads running. The twins have the same
			// content.
			s.noError(s.s3.EnableVersioning(t.Context(), servedBucket))
			const size = 100 << 10
			sse := encrypt.NewSSE()
			twin := randomBytes(size)
			parts := s.upload("parts", nil, randomBytes(cluster.MinPartBytes), randomBytes(size))()
			all := []storedVersion{
				s.put("plain", randomBytes(size), nil), // becomes an old version
				s.put("plain", randomBytes(size), nil),
				s.put("twin1", twin, nil), s.put("twin2", twin, nil), s.put("small", randomBytes(3000), nil),
				s.put("secret1", twin, sse), s.put("secret2", twin, sse),
				parts, s.upload("secret parts", sse, randomBytes(size))(),
				// The range of "clone" lies within the first part. That of "pieces" spans both
				// parts.
				s.copyRange("clone", parts, 5, size), s.copyRange("pieces", parts, cluster.MinPartBytes-size, 2*size),
			}
			running := []func() storedVersion{s.upload("running", nil, twin), s.upload("running", sse, twin)}
			if how == "by lineage" {
				// Add an object without an MD5. It cannot be found by content, only by lineage.
				random, err := tags.MapToBucketTags(map[string]string{"ostor:etag": "random"})
				s.noError(err)
				s.noError(s.s3.SetBucketTagging(t.Context(), servedBucket, random))
				all = append(all, s.put("no MD5", randomBytes(size), nil))
			}
			s.must(onlyNames, "backup", s.dir, "--all", "--backup-dir", s.backups)
			copyElsewhere(t, s.dir)
			// This object loses its name in the restore. It must not be mistaken for another object
			// of its size.
			s.put("later", randomBytes(size), nil)

			// Move the objects from the first object server to the second, and on to the server of
			// storage class 1.
			restore := []string{"restore", s.dir, "--backup-dir", s.backups, "--all"}
			if how == "by content" {
				s.moveByRandomIDs(first, second)
				s.moveByRandomIDs(second, cold)
				s.removeServer(first)
				s.await("the old objects are deleted", func() bool { return len(s.linksTo(second)) == 0 })
			} else {
				s.removeServer(first)
				s.transition(second)
				// In this variant, restore one name server: replace --all with --service.
				restore = append(restore[:4], "--service", nsID)
			}

			// Lose the name server, and restore its names from before the moves.
			s.down()
			s.noError(os.RemoveAll(filepath.Join(s.dir, "services", nsID)))
			s.must("each name has its bytes", restore...)
			if longtest.On(t) {
				// A second restore must find the moved objects again.
				s.must("each name has its bytes", restore...)
			}
			s.must(" 0 problems", "fsck", s.dir, "--payloads")

			// The uploads can still be completed, and all objects are readable in their new class.
			s.up()
			for _, complete := range running {
				all = append(all, complete())
			}
			for _, v := range all {
				s.noError(s.read(v))
			}
			for _, key := range []string{"plain", "parts"} {
				if class := s.classOf(key); class != "STANDARD_IA" {
					t.Errorf("%s has the storage class %q, but its bytes have STANDARD_IA", key, class)
				}
			}
			s.wantStatus(exitDegraded, "ostor ctl confirm-names")
			s.must("confirmed", "confirm-names", s.dir)
			s.wantStatus(0, "All is well")
		})
	}
}

// transition lets a lifecycle rule move the current versions from an object server to storage class
// 1, and waits until the name server has no link to their old objects.
func (s *servedStore) transition(from cluster.ServiceID) {
	s.Helper()
	s.noError(s.s3.SetBucketLifecycle(s.Context(), servedBucket, &lifecycle.Configuration{Rules: []lifecycle.Rule{{
		ID: "cold", Status: "Enabled", RuleFilter: lifecycle.Filter{ObjectSizeGreaterThan: 1},
		Transition: lifecycle.Transition{Days: 1, StorageClass: "STANDARD_IA"},
	}}}))
	const stay = 3 // an old version and two running uploads do not move
	s.await("the objects have moved", func() bool { return len(s.linksTo(from)) == stay })
}

// TestStatusOfLostContents loses the contents of objects in each way that ostor can notice. It
// checks that status reports the loss, and that the report clears without another fsck once the
// objects are uploaded again or deleted.
func TestStatusOfLostContents(t *testing.T) {
	t.Parallel()
	s := newServedStore(t)
	servers := s.running.Volume().Objects()
	a := s.put("a", randomBytes(70_000), nil)
	b := s.put("b", randomBytes(70_000), nil)
	s.must("everything", "backup", s.dir, "--all", "--backup-dir", s.backups)
	s.wantStatus(exitDegraded, "cannot restore the store") // a name backup alone is not enough
	copyElsewhere(t, s.dir)
	s.wantStatus(0, "All is well")

	// First, reads discover that the contents are gone.
	for _, id := range servers {
		server, err := s.running.ObjectServer(id)
		s.noError(err)
		s.noError(server.DeleteObjects(t.Context(), s.linksTo(id)))
	}
	s.await("the reads have recorded both losses", func() bool {
		for _, v := range []storedVersion{a, b} {
			if err := s.read(v); err == nil || !strings.Contains(err.Error(), "ContentLost") {
				t.Fatalf("read of a lost object: %v", err)
			}
		}
		_, text, _ := statusOf(t, s.dir)
		return strings.Contains(text, "at least 2 objects")
	})
	s.put("a", a.body, nil)
	s.wantStatus(exitDown, "at least 1 object of")
	s.noError(s.s3.RemoveObject(t.Context(), servedBucket, "b", minio.RemoveObjectOptions{}))
	s.wantStatus(0, "All is well")

	// Second, an administrator accepts the loss of all object servers.
	s.down()
	for _, id := range servers {
		s.noError(os.RemoveAll(filepath.Join(s.dir, discovery.ServiceDir(id))))
		s.must("can start", "accept-loss", s.dir, "--service", id.String())
	}
	s.up()
	s.wantStatus(exitDown, "contents are lost on")
	s.put("a", randomBytes(70_000), nil)
	s.wantStatus(0, "All is well")

	// Third, a restore brings back names whose bytes are gone, and no client reads them.
	s.down()
	s.must("the bytes of 2 names are missing", "restore", s.dir, "--all", "--backup-dir", s.backups)
	s.refused(fault.Corrupt, "its bytes are lost", "fsck", s.dir, "--rebuild")
	s.must("confirmed", "confirm-names", s.dir)
	s.up()
	s.wantStatus(exitDown, "at least 2 objects")
	s.put("a", a.body, nil)
	s.put("b", b.body, nil)
	s.wantStatus(0, "All is well")
}

// TestRestoreBesideRunning restores a name server while an object server runs, so the restore
// cannot search for moved objects. Objects without a name must be kept until fsck has made that
// search.
func TestRestoreBesideRunning(t *testing.T) {
	t.Parallel()
	st := startName(t)
	h := &ctlHost{t, st.tmp}
	to := t.TempDir()
	objects, err := daemon.StartObject(t.Context(), st.env, st.volume.Objects()[0])
	if err != nil {
		t.Fatal(err)
	}
	st.running = append(st.running, objects)

	// Stop only the name server, and restore it. Even after confirm-names, the status must still
	// ask for fsck.
	h.must("everything", "backup", st.dir, "--all", "--backup-dir", to)
	st.stop(t, st.names)
	h.must("could not be compared", "restore", st.dir, "--service", nsID, "--backup-dir", to)
	h.must("confirmed", "confirm-names", st.dir)
	const waits = "does not free the space of contents that have no name"
	if _, text, _ := statusOf(t, st.dir); !strings.Contains(text, waits) {
		t.Errorf("status does not ask for fsck:\n%s", text)
	}

	// fsck searches for the moved objects once the object server has stopped too.
	st.stop(t, objects)
	h.must(" 0 problems", "fsck", st.dir, "--rebuild")
	if _, text, _ := statusOf(t, st.dir); strings.Contains(text, waits) {
		t.Errorf("status asks for fsck after it has run:\n%s", text)
	}
}

// copyElsewhere creates the file by which an operator declares that the store is copied by other
// means. status then accepts name backups as enough.
func copyElsewhere(t *testing.T, dir string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, "control/backups/copied-elsewhere"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
}
