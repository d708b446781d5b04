package backup

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ostor/daemon"
	"ostor/fsbackend"
	"ostor/internal/backup/backend"
	"ostor/internal/base/checksum"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// repairing returns a store that repairs damage from its backups, and has the bucket "bucket".
func repairing(t *testing.T) *store {
	s := newStore(t, t.TempDir())
	s.Env.Config.BackupDir = s.Backend.String()
	s.serve()
	s.do("PUT bucket", "")
	return s
}

// noise returns size random bytes, which depend only on seed.
func noise(seed byte, size int) string {
	b := make([]byte, size)
	must.Get(rand.NewChaCha8([32]byte{seed}).Read(b))
	return string(b)
}

// rot stops the store, damages it, and starts it again. It changes one byte wherever a pool file
// contains the first 32 bytes of the given data.
func (s *store) rot(data string) {
	s.Helper()
	must.Do(s.server.Close())
	defer s.start()
	flipped := 0
	for _, name := range must.Get(filepath.Glob(s.Env.Path + "/services/*/gen/*/pool-*")) {
		b := must.Get(os.ReadFile(name))
		for at := bytes.Index(b, []byte(data[:32])); at >= 0; at = bytes.Index(b, []byte(data[:32])) {
			b[at]++
			flipped++
		}
		must.Do(os.WriteFile(name, b, 0o600))
	}
	if flipped == 0 {
		s.Fatal("no pool file has the bytes")
	}
}

// rename moves an object as an S3 client does, by a copy and a deletion.
func (s *store) rename(from, to string) {
	s.do("PUT "+to, "", "X-Amz-Copy-Source", from)
	s.do("DELETE "+from, "")
}

// TestFindAfterChanges checks that a damaged object is repaired although its name has changed since
// the backup, or the saved names are lost.
func TestFindAfterChanges(t *testing.T) {
	t.Parallel()
	data := noise(1, 1<<20+5000)
	cases := map[string]func(*store){
		"renamed": func(s *store) { s.rename("bucket/a", "bucket/z") },
		"renamed and saved": func(s *store) {
			s.rename("bucket/a", "bucket/z")
			// This backup also removes the earlier snapshot, which has the old name.
			must.Get(s.Backup.Run(s.Context(), time.Now()))
		},
		"renamed, saved and renamed": func(s *store) {
			s.rename("bucket/a", "bucket/b")
			must.Get(s.Backup.Run(s.Context(), time.Now()))
			s.rename("bucket/b", "bucket/z")
		},
		"renamed, with bytes that another object had first": func(s *store) {
			s.do("PUT bucket/b", data)
			s.do("DELETE bucket/a", "")
			s.backup()
			s.rename("bucket/b", "bucket/z")
		},
		"restored": func(s *store) {
			s.rename("bucket/a", "bucket/z")
			s.backup()
			s.do("DELETE bucket/z", "")
			must.Get(restoreOf(s.T, s.Backend, "").Bucket(s.Context(), s.Env, Part{From: Path{Bucket: "bucket"}}))
		},
		"saved with names that are lost": func(s *store) {
			s.do("PUT bucket/z", noise(2, 3000))
			s.do("DELETE bucket/a", "")
			s.do("PUT bucket/z", data[:len(data)-1])
			s.backup()
			must.Do(os.RemoveAll(s.Backend.String() + "/names"))
		},
	}
	for name, change := range longtest.Cases(t, cases) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := repairing(t)
			want := data
			// If the saved names are lost, only the index can find the object. That works only if
			// no other object was saved with the same bytes first.
			if strings.Contains(name, "lost") {
				s.do("PUT bucket/a", noise(3, 3000))
				want = data[:len(data)-1]
			} else {
				s.do("PUT bucket/a", data)
			}
			s.backup()
			// Each case leaves the object under the name z. A GET must repair it from the backup.
			change(s)
			s.rot(data)
			s.has(map[string]string{"bucket/z": want})
		})
	}
}

// copyRange creates the object "to" by a multipart upload, whose only part is a copy of a range of
// the object "from".
func (s *store) copyRange(from, to string, offset, size int) {
	id := between(s.do("POST "+to+"?uploads", ""), "<UploadId>", "<")
	s.do("PUT "+to+"?partNumber=1&uploadId="+id, "", "X-Amz-Copy-Source", from,
		"X-Amz-Copy-Source-Range", fmt.Sprintf("bytes=%d-%d", offset, offset+size-1))
	etag := between(s.do("GET "+to+"?uploadId="+id, ""), "<ETag>", "<")
	s.do("POST "+to+"?uploadId="+id, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+etag+
		"</ETag></Part></CompleteMultipartUpload>")
}

// awaitDeletion returns a function that waits until the garbage collector has freed the first part
// of the key's current version.
func (s *store) awaitDeletion(key string) (wait func()) {
	v := s.openRunning()
	defer v.close(s.Context())
	q := cluster.LookupRequest{Bucket: must.Get(v.getBucket(s.Context(), "bucket")).ID, Key: key}
	link := must.Get(v.lookup(s.Context(), q)).Parts[0].Content
	return func() {
		v := s.openRunning()
		defer v.close(s.Context())
		// Poll until the object server no longer knows the object.
		for _, err := v.sumOf(s.Context(), link); err == nil; _, err = v.sumOf(s.Context(), link) {
			time.Sleep(10 * time.Millisecond)
		}
	}
}

// between returns the part of text that follows the first occurrence of the string "before", up to
// the next occurrence of the string "after".
func between(text, before, after string) string {
	_, text, _ = strings.Cut(text, before)
	text, _, _ = strings.Cut(text, after)
	return text
}

// TestFindRenamedCopies damages blocks that belong to an object which no backup has. The repair
// must find the bytes in a saved copy of that object, although the copy was renamed since.
func TestFindRenamedCopies(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "starts stores on the disk several times")
	film := noise(1, 900_000)
	clip := film[100_001:600_000]
	cases := map[string]func(*store){
		"as a whole": func(s *store) { s.rename("bucket/clip", "bucket/z") },
		"as a part": func(s *store) {
			s.copyRange("bucket/clip", "bucket/z", 0, len(clip))
			s.do("DELETE bucket/clip", "")
		},
		"in smaller parts": func(s *store) {
			s.copyRange("bucket/clip", "bucket/y", 0, 200_000)
			s.copyRange("bucket/clip", "bucket/z", 200_000, len(clip)-200_000)
			s.do("DELETE bucket/clip", "")
		},
		"and saved with damage": func(s *store) {
			s.rename("bucket/clip", "bucket/z")
			// Damage the copy while repairs are off, so that the next backup cannot save it.
			s.Env.Config.BackupDir = ""
			s.rot(clip[200_000:])
			if r := s.backup(); len(r.Lost) != 1 {
				s.Errorf("the backup lacks %v", r.Lost)
			}
			s.Env.Config.BackupDir = s.Backend.String()
		},
	}
	for name, rename := range longtest.Cases(t, cases) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := repairing(t)
			// The object "clip" is a copy of a range of the object "film", and shares its blocks.
			// "film" is deleted before any backup has it.
			s.do("PUT bucket/film", film)
			s.copyRange("bucket/film", "bucket/clip", 100_001, len(clip))
			s.do("DELETE bucket/film", "")
			s.backup()
			// Rename the clip, and wait until its old object is freed. Until then, the repair could
			// find the saved copy by that object's id.
			deleted := s.awaitDeletion("clip")
			rename(s)
			deleted()
			s.rot(clip)
			// These bytes share a chunk with the beginning of the copy, but are not in the copy.
			s.rot(film[90_000:])
			s.rot(clip[300_000:])
			want := map[string]string{"bucket/z": clip}
			if strings.Contains(name, "smaller") {
				want = map[string]string{"bucket/y": clip[:200_000], "bucket/z": clip[200_000:]}
			}
			s.has(want)
		})
	}
}

// TestFindAfterARestore checks that restored objects can be repaired. Only an older snapshot has
// them, and one has bytes that were first saved for another object.
func TestFindAfterARestore(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "starts stores on the disk several times")
	whole := noise(1, 300_000)
	first := noise(2, 5<<20)
	second := noise(3, 70_000)
	// bucket returns a case that restores the given part into the same store. Each case returns the
	// store that has the restored objects, and the bucket and prefix of their paths.
	bucket := func(part Part) func(*store, *Restore) (*store, string) {
		return func(s *store, r *Restore) (*store, string) {
			must.Get(r.Bucket(s.Context(), s.Env, part))
			return s, cmp.Or(part.As.Bucket, "bucket") + "/" + part.As.Prefix
		}
	}
	cases := map[string]func(*store, *Restore) (next *store, prefix string){
		"store": func(s *store, r *Restore) (*store, string) {
			next := restored(s.T, r)
			next.Env.Config.BackupDir = s.Backend.String()
			return next, "bucket/"
		},
		"bucket":         bucket(Part{From: Path{Bucket: "bucket"}}),
		"another bucket": bucket(Part{From: Path{Bucket: "bucket"}, As: Path{Bucket: "other", Prefix: "old/"}}),
	}
	for name, restore := range longtest.Cases(t, cases) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := repairing(t)
			// Save the bytes of "whole" under another object first. Then save the objects to
			// restore.
			s.do("PUT bucket/earlier", whole)
			s.backup()
			s.do("PUT bucket/whole", whole)
			s.do("DELETE bucket/earlier", "")
			s.do(s.upload("bucket/parts", first, second))
			complete, parts := s.upload("bucket/unfinished", noise(4, 9000))
			s.do("PUT bucket/secret", "plain"+noise(5, 9000), "X-Amz-Server-Side-Encryption", "AES256")
			at := s.backup().Snapshot.Name.Time

			// Delete the objects and abort the upload, so that the later snapshots lack them.
			for _, key := range []string{"whole", "parts", "secret"} {
				s.do("DELETE bucket/"+key, "")
			}
			// A DELETE on the URL that would complete the upload aborts the upload.
			s.do(strings.Replace(complete, "POST", "DELETE", 1), "")
			for range 3 {
				s.do("PUT bucket/later", noise(6, 3000))
				s.backup()
			}

			// Restore the older snapshot, and then remove all pool files. Each read needs a repair.
			r := restoreOf(t, s.Backend, "")
			r.At = at
			s, prefix := restore(s, r)
			must.Do(s.server.Close())
			for _, file := range must.Get(filepath.Glob(s.Env.Path + "/services/*/gen/*/pool-*")) {
				must.Do(os.Remove(file))
			}
			s.start()
			s.has(map[string]string{prefix + "whole": whole, prefix + "parts": first + second,
				prefix + "secret": "plain" + noise(5, 9000)})
			// A restore into the same bucket does not bring back an upload that a client has ended.
			if name != "bucket" {
				id := between(s.do("GET "+strings.Split(prefix, "/")[0]+"?uploads", ""), "<UploadId>", "<")
				s.do("POST "+prefix+"unfinished?uploadId="+id, parts)
				s.has(map[string]string{prefix + "unfinished": noise(4, 9000)})
			}
		})
	}
}

// TestFindPartsOfAnOldVersion repairs a part of a noncurrent version. The referrer of a part does
// not say that the part belongs to an old version, so the search must not stop at the current
// version.
func TestFindPartsOfAnOldVersion(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "starts a store on the disk for one rare case")
	s := repairing(t)
	data := noise(1, 9000)
	s.do("PUT bucket?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	s.do(s.upload("bucket/a", data))
	s.do(s.upload("bucket/a", noise(2, 9000)))
	s.backup()
	part := Part{From: Path{Bucket: "bucket"}, As: Path{Bucket: "other"}}
	must.Get(restoreOf(t, s.Backend, "").Bucket(t.Context(), s.Env, part))
	// versions[1] is the current version, and versions[2] the older one.
	versions := strings.Split(s.do("GET other?versions", ""), "<Version>")
	s.rot(data)
	s.has(map[string]string{"other/a?versionId=" + between(versions[2], "<VersionId>", "<"): data})
}

// counting is a backend that counts its reads.
type counting struct {
	backend.Backend
	reads atomic.Int64
}

func (c *counting) ReadAt(ctx context.Context, name string, p []byte, offset int64) error {
	c.reads.Add(1)
	return c.Backend.ReadAt(ctx, name, p, offset)
}

// copyOf returns the search for a copy of benchItem(i) that has another name and another id.
func copyOf(i int, written time.Time) cluster.Sought {
	it, data := benchItem(i)
	return cluster.Sought{ID: cluster.NewObjectID(), Anywhere: true, Written: written,
		ObjectInfo: cluster.ObjectInfo{Size: it.Entry.Size, CRC32C: checksum.CRC32C(data)},
		Names:      []cluster.ObjectName{{Content: cluster.Content{ETag: it.Entry.ETag}}}}
}

// TestSearchOfManyObjects searches with a filter in memory that holds all saved names, some, or
// none. An object that has the content of a saved one under another name and id must be found,
// although the repository's index of object ids lacks it. Repeated searches for objects that were
// never saved must cost no further reads.
func TestSearchOfManyObjects(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "searches for many objects")
	// Each of the 8 runs gets a little more than two sections of the filter.
	const objects = 8*sectionEntries*2 + 100
	e := &daemon.Env{Config: daemon.Config{BackupDir: t.TempDir()}, FS: must.Get(fsbackend.NewOS(t.TempDir()))}
	saveObjects(t, e, objects)
	// "room" is the number of fingerprints that the filter can hold.
	for _, room := range []int{sievePrints, 3 * sectionEntries, 0} {
		f := NewFinder(e).(*Finder)
		be := &counting{Backend: backend.Dir(e.Config.BackupDir)}
		f.sievePrints = room
		// Make the Finder use the counting backend, as if it had opened that backend itself.
		f.backend.opened.Store(new(backend.Backend(be)))

		// Find the objects at both ends, and on both sides of the border between two sections.
		for _, i := range []int{0, 8*sectionEntries - 1, 8 * sectionEntries, 8*sectionEntries + 7, objects - 1} {
			_, want := benchItem(i)
			saved, err := f.Find(t.Context(), copyOf(i, time.Now().Add(-time.Hour)))
			if err != nil {
				t.Fatalf("room for %d: object %d: %v", room, i, err)
			}
			got := must.Get(saved.(cluster.VerifiedObject).Load(t.Context(), 0, len(want)))
			if !bytes.Equal(got.Data(), want) {
				t.Errorf("room for %d: object %d has other bytes", room, i)
			}
		}

		// Search for objects that no backup has. reads is the count after the first such search.
		var reads int64
		for i := range 100 {
			_, err := f.Find(t.Context(), copyOf(objects+i, time.Now().Add(time.Hour)))
			if !errors.Is(err, fault.NotFound) {
				t.Fatalf("room for %d: a new object gives %v", room, err)
			}
			reads = cmp.Or(reads, be.reads.Load())
		}
		if more := be.reads.Load() - reads; more > 0 {
			t.Errorf("room for %d: new objects have cost %d more reads", room, more)
		}
	}
}

// TestSearchOfNewObjects checks the pause after a search for a new object has failed. An object
// that was restored and renamed has no old time, so it looks like an upload that no backup has. It
// must be found once the pause is over.
func TestSearchOfNewObjects(t *testing.T) {
	t.Parallel()
	const objects = 100
	e := &daemon.Env{Config: daemon.Config{BackupDir: t.TempDir()}, FS: must.Get(fsbackend.NewOS(t.TempDir()))}
	saveObjects(t, e, objects)
	f := NewFinder(e).(*Finder)
	// Without a filter in memory, each search must read all names.
	f.sievePrints = 0
	later := time.Now().Add(time.Hour)
	// Only the objects 0 to objects-1 were saved, so the backup has no copy of the upload.
	upload := copyOf(objects, later)
	restored := copyOf(7, later)
	finds := func(what string, s cluster.Sought, want bool) {
		if _, err := f.Find(t.Context(), s); (err == nil) != want {
			t.Errorf("%s: %v", what, err)
		}
	}
	for i := range 3 {
		finds("a restored object", copyOf(i, later), true)
	}
	finds("an upload", upload, false)
	finds("a restored object in the pause", restored, false)
	// End the pause.
	f.history.pausedUntil = time.Now()
	finds("the upload again, which starts no pause", upload, false)
	finds("the restored object after the pause", restored, true)
}

// TestAbsenceIsNotFinal replaces the repository under a Finder that has not found an object. The
// Finder must find the object when the right repository is back.
func TestAbsenceIsNotFinal(t *testing.T) {
	t.Parallel()
	s := repairing(t)
	data := noise(1, 9000)
	dir := s.Backend.String()
	s.do("PUT bucket/other", noise(2, 9000))
	s.backup()
	// Keep a copy of the repository from before the object was saved.
	without := t.TempDir()
	must.Do(os.CopyFS(without, os.DirFS(dir)))
	etag := strings.Trim(s.do("PUT bucket/a", data), `"`)
	s.backup()
	must.Do(os.Rename(dir, dir+".away"))
	finder := NewFinder(s.Env)
	id := cluster.NewObjectID()
	finds := func(when string, want fault.Kind) {
		_, err := finder.Find(t.Context(), cluster.Sought{ID: id, Anywhere: true, Since: time.Now(),
			ObjectInfo: cluster.ObjectInfo{Size: 9000, CRC32C: checksum.CRC32C([]byte(data))},
			Names:      []cluster.ObjectName{{Content: cluster.Content{ETag: etag}}}})
		if fault.KindOf(err) != want {
			t.Errorf("%s: %v, want %v", when, err, want)
		}
	}
	finds("without the directory", fault.Unavailable)
	must.Do(os.Mkdir(dir, 0o700))
	finds("in an empty directory", fault.Unavailable)
	must.Do(os.CopyFS(dir, os.DirFS(without)))
	finds("in an old copy", fault.NotFound)
	must.Do(os.RemoveAll(dir))
	finds("when that is gone", fault.Unavailable)
	must.Do(os.Rename(dir+".away", dir))
	finds("when the repository is back", fault.KindOf(nil))
}

// TestFindInAJoinedRepository checks that a Finder sees the files of an older repository when they
// are copied back beside a new one, although they are encrypted with another master key.
func TestFindInAJoinedRepository(t *testing.T) {
	t.Parallel()
	s := repairing(t)
	data := noise(1, 9000)
	s.Passphrase = "a long passphrase"
	s.Env.Config.BackupKeyFile = filepath.Join(t.TempDir(), "key")
	must.Do(os.WriteFile(s.Env.Config.BackupKeyFile, []byte(s.Passphrase), 0o600))
	etag := strings.Trim(s.do("PUT bucket/a", data), `"`)
	s.backup()
	s.do("DELETE bucket/a", "")

	// Move the repository away, and create a new one, which lacks the object.
	dir := s.Backend.String()
	must.Do(os.Rename(dir, dir+".away"))
	must.Do(os.Mkdir(dir, 0o700))
	s.repo = nil
	s.NewRepository = true
	s.backup()
	finder := NewFinder(s.Env)
	id := cluster.NewObjectID()
	find := func() error {
		_, err := finder.Find(t.Context(), cluster.Sought{ID: id, Anywhere: true, Since: time.Now(),
			ObjectInfo: cluster.ObjectInfo{Size: 9000, CRC32C: checksum.CRC32C([]byte(data))},
			Names:      []cluster.ObjectName{{Content: cluster.Content{ETag: etag}}}})
		return err
	}
	if err := find(); !errors.Is(err, fault.NotFound) {
		t.Fatalf("the new repository gives %v", err)
	}
	must.Do(os.CopyFS(dir, os.DirFS(dir+".away")))
	if err := find(); err != nil {
		t.Error(err)
	}
}

// TestChecksumAloneFindsNothing checks that a repair does not take another object with the same
// size and CRC32C. All contents that end with their own CRC32C have the same CRC32C.
func TestChecksumAloneFindsNothing(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "starts a store on the disk for one rare case")
	// withOwnSum returns random bytes that end with their own CRC32C.
	withOwnSum := func(seed byte) string {
		b := []byte(noise(seed, 9000))
		return string(binary.LittleEndian.AppendUint32(b, checksum.CRC32C(b)))
	}
	if checksum.CRC32C([]byte(withOwnSum(1))) != checksum.CRC32C([]byte(withOwnSum(2))) {
		t.Fatal("the checksums differ")
	}
	s := repairing(t)
	s.do("PUT bucket/a", withOwnSum(1))
	s.backup()
	// Damage a content that no backup has. A GET must fail, and not return the saved one.
	s.do("PUT bucket/a", withOwnSum(2))
	s.rot(withOwnSum(2))
	s.has(map[string]string{"bucket/a": "InternalError"})
}

// TestDamageNeverEntersTheBackup checks that a backup either gets a damaged object repaired, or
// reports it as lost.
func TestDamageNeverEntersTheBackup(t *testing.T) {
	t.Parallel()
	s := repairing(t)
	saved := noise(1, 300_000)
	unsaved := noise(2, 300_000)
	s.do("PUT bucket/a", saved)
	s.backup()
	s.rename("bucket/a", "bucket/b")
	s.do("PUT bucket/c", unsaved)
	s.rot(saved)
	s.rot(unsaved)
	if r := s.backup(); len(r.Lost) != 1 || r.Lost[0].Key != "c" {
		t.Errorf("the backup lacks %v", r.Lost)
	}
	r := restoreOf(t, s.Backend, "")
	r.SkipDamaged = true
	restored(t, r).has(map[string]string{"bucket/b": saved})
}

// TestFindAfterAPrune checks that a Finder still works when a prune has removed the snapshots and
// packs that it has cached.
func TestFindAfterAPrune(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "starts stores on the disk several times")
	s := repairing(t)
	for i := range byte(9) {
		s.do(fmt.Sprint("PUT bucket/", i), noise(i, 300_000))
	}
	s.backup()
	finder := NewFinder(s.Env)
	v := s.openRunning()
	defer v.close(t.Context())
	bucket := must.Get(v.getBucket(t.Context(), "bucket")).ID
	for i := range byte(4) {
		it := must.Get(v.lookup(t.Context(), cluster.LookupRequest{Bucket: bucket, Key: fmt.Sprint(i)}))
		name := cluster.ObjectName{Bucket: bucket, Key: it.Entry.Key}
		saved := must.Get(finder.Find(t.Context(), cluster.Sought{ID: it.Entry.Content.Object, Since: time.Now(),
			ObjectInfo: cluster.ObjectInfo{Size: it.Entry.Size}, Names: []cluster.ObjectName{name}}))
		got := make([]byte, 1000)
		must.Do(saved.ReadAt(t.Context(), got, 5))
		if string(got) != noise(i, 300_000)[5:1005] {
			t.Errorf("object %d has other bytes", i)
		}
		// Delete two objects and prune, which replaces the snapshot and rewrites the pack.
		s.do(fmt.Sprint("DELETE bucket/", i), "")
		s.do(fmt.Sprint("DELETE bucket/", 8-i), "")
		must.Get(s.Backup.Run(t.Context(), time.Now()))
	}
}
