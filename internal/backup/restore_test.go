package backup

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// modelOf starts a store with several accounts. It also returns a client of the first account,
// which owns the empty bucket "one".
func modelOf(t *testing.T) (*model, *store) {
	t.Parallel()
	m := newModel(serve(t, t.TempDir()), rand.New(rand.NewPCG(1, 1)))
	alice := m.as(m.users[0].ID)
	alice.do("PUT one", "")
	return m, alice
}

// restore restores a bucket from the newest snapshot up to the time at, or from the newest of all
// if at is zero.
func (m *model) restore(part Part, at time.Time) (*Result, error) {
	r := restoreOf(m.T, m.Backend, "")
	r.At = at
	return r.Bucket(m.Context(), m.Env, part)
}

var bucketOne = Part{From: Path{Bucket: "one"}}

// TestTakenIDs restores versions whose ids belong to newer versions by now, the null version
// included. That happens in a bucket that was created again on another name server. The key must
// end up with all versions, old and new.
func TestTakenIDs(t *testing.T) {
	m, alice := modelOf(t)
	alice.do("PUT one/a", m.newBody(3000))
	alice.do("PUT one?versioning", versioned)
	for _, size := range []int{100, 3001, 3002} {
		alice.do("PUT one/a", m.newBody(size))
	}
	saved := m.readState()["one"].keys["a"]
	m.backup()

	// Create the bucket again. Give the key a new null version, and two new versions that take the
	// ids of saved versions.
	m.deleteBucket("one")
	alice.do("PUT one", "")
	alice.do("PUT one/a", m.newBody(101))
	alice.do("PUT one?versioning", versioned)
	b := m.readState()["one"]
	for _, v := range saved[:2] {
		// Copy the null version inside the name server, and give the copy the id of v.
		request := cluster.LookupRequest{Bucket: b.ID, Key: "a", Null: true}
		w := &work{Item: must.Get(m.volume.lookup(t.Context(), request))}
		w.Entry.Version = must.Get(cluster.ParseVersionID(v.id))
		w.Entry.Null = false
		w.Entry.Modified = time.Now()
		must.Do(m.volume.RestoreItem(t.Context(), b.ID, "a", w.Version()))
	}
	newer := m.readState()["one"].keys["a"]
	// Let the clock advance, so that the copy that the restore writes has a later time.
	time.Sleep(2 * time.Millisecond)

	// Restore twice. The second restore must find nothing to do.
	for _, want := range []map[Action]int64{{Added: 3, Covered: 1}, {Unchanged: 4}} {
		if r := must.Get(m.restore(bucketOne, time.Time{})); !maps.Equal(r.Objects, want) {
			t.Errorf("%v, want %v", r.Objects, want)
		}
	}

	// From new to old, the key must have: a copy of the saved current version, the three versions
	// that were written after the backup, and the four saved versions.
	has := m.readState()["one"].keys["a"]
	if len(has) != 8 || has[0].etag != saved[0].etag || has[0].modified <= newer[0].modified ||
		!slices.Equal(has[1:4], newer) {
		t.Fatalf("the key has %v,\nwant a new copy, %v,\nand %v", has, newer, saved)
	}
	for i, v := range has[4:] {
		// A saved version keeps its id, or gets a new id that begins with the old one. Only the
		// last, which is the null version, gets a wholly new id.
		idFits := i >= 3 || strings.HasPrefix(v.id, saved[i].id)
		if v.fingerprint != saved[i].fingerprint || !m.reads(b, "a", v) || !idFits {
			t.Errorf("%v is not %v, or cannot be read", v, saved[i])
		}
	}
	// A client must be able to use the new id that a restored version has got.
	alice.do("DELETE one/a?versionId="+has[4].id, "")
}

// TestOlderObjectOfAnotherBucket restores an object over an older version in another bucket. The
// restored object must get the present time. Otherwise lifecycle rules would count the older
// version as noncurrent since long ago.
func TestOlderObjectOfAnotherBucket(t *testing.T) {
	m, alice := modelOf(t)
	alice.do("PUT two", "")
	alice.do("PUT two?versioning", versioned)
	alice.do("PUT two/a", m.newBody(100))
	// The object in the bucket "one" must get a later time than the one in "two".
	time.Sleep(2 * time.Millisecond)
	alice.do("PUT one/a", m.newBody(101))
	// Wait for the snapshot's time, which is rounded up to a millisecond.
	time.Sleep(time.Until(m.backup().Snapshot.Name.Time))
	begun := time.Now()
	must.Get(m.restore(Part{From: Path{Bucket: "one"}, As: Path{Bucket: "two"}}, time.Time{}))
	has := m.readState()["two"].keys["a"]
	if has[0].size != 101 || has[0].modified < begun.UnixMilli() || has[1].size != 100 {
		t.Errorf("the key has %v", has)
	}
}

// TestObjectsStayWithTheNewOwner gives a bucket to another account. No kind of restore may give the
// former owner access again, even from a snapshot that is older than the change.
func TestObjectsStayWithTheNewOwner(t *testing.T) {
	m, alice := modelOf(t)
	alice.do("PUT one/b", m.newBody(3000))
	early := m.backup().Snapshot.Name.Time
	time.Sleep(time.Until(early))
	m.giveAway(m.readState()["one"].Bucket, "a")
	owner := m.readState()["one"].Owner
	// check fails the test unless the new owner has all objects, and alice can read none.
	check := func(after string, b bucketState) {
		t.Helper()
		for key, all := range b.keys {
			if b.Owner != owner || all[0].owner != owner || alice.do("GET "+b.Name+"/"+key, "") != "AccessDenied" {
				t.Errorf("after %s, the former owner has %s/%s", after, b.Name, key)
			}
		}
	}
	m.backup()
	m.lose("one", "a")
	if r := must.Get(m.restore(bucketOne, time.Time{})); r.Objects[Refilled] != 1 {
		t.Error(r.Objects)
	}
	check("a repair", m.readState()["one"])
	must.Get(m.restore(Part{From: Path{Bucket: "one"}, As: Path{Bucket: "copy"}}, early))
	check("a copy of an earlier backup", m.readState()["copy"])
	m.deleteBucket("one")
	must.Get(m.restore(bucketOne, early))
	check("a deletion", m.readState()["one"])

	// The former owner takes the name of the deleted bucket, and must not get its objects.
	m.deleteBucket("one")
	time.Sleep(2 * time.Millisecond)
	alice.do("PUT one", "")
	if _, err := m.restore(bucketOne, early); fault.KindOf(err) != fault.Precondition {
		t.Errorf("a restore into a new bucket of the former owner returns %v", err)
	}
	m.use(restored(t, restoreOf(t, m.Backend, "")))
	alice = m.as(m.users[0].ID)
	check("a restore of the store", m.readState()["one"])
}

// TestOwnerOfARestoredBucket changes the owner of a bucket that has got a new id from a restore. A
// later restore under another name must belong to the new owner.
func TestOwnerOfARestoredBucket(t *testing.T) {
	longtest.OrRace(t, "starts a store on the disk for one rare case")
	m, alice := modelOf(t)
	alice.do("PUT one/b", m.newBody(3000))
	m.backup()
	m.deleteBucket("one")
	must.Get(m.restore(bucketOne, time.Time{}))
	m.giveAway(m.readState()["one"].Bucket, "a")
	must.Get(m.restore(Part{From: Path{Bucket: "one"}, As: Path{Bucket: "copy"}}, time.Time{}))
	now := m.readState()
	if now["copy"].Owner != now["one"].Owner || now["copy"].keys["b"][0].owner != now["one"].Owner {
		t.Errorf("the copy belongs to the former owner: %v", now)
	}
}

// TestNewerVersionKeepsItsACL restores a public version over a private one with the same bytes. The
// restore must add a version, and leave the newer one's ACL and tags alone.
func TestNewerVersionKeepsItsACL(t *testing.T) {
	m, alice := modelOf(t)
	alice.do("PUT one?versioning", versioned)
	alice.do("PUT one/a", padded(1), "X-Amz-Acl", "public-read")
	m.backup()
	alice.do("PUT one/a", padded(1), "X-Amz-Tagging", "state=signed")
	newer := "&versionId=" + m.readState()["one"].keys["a"][0].id
	// Restore twice. The second restore must find nothing to do.
	for _, want := range []Action{Covered, Unchanged} {
		if r := must.Get(m.restore(bucketOne, time.Time{})); r.Objects[want] != 1 {
			t.Errorf("%v, want %s", r.Objects, want)
		}
	}
	if strings.Contains(alice.do("GET one/a?acl"+newer, ""), "AllUsers") ||
		!strings.Contains(alice.do("GET one/a?tagging"+newer, ""), "signed") {
		t.Error("the newer version is public, or has lost its tags")
	}
}

// TestLifecycleRulesAfterARestore checks that a restore does not make a lifecycle rule delete a
// version that the backup lacks, or the restored object itself.
func TestLifecycleRulesAfterARestore(t *testing.T) {
	m, alice := modelOf(t)
	alice.do("PUT two", "")
	alice.do("PUT one?versioning", versioned)
	alice.do("PUT one/a", "saved")
	alice.do("PUT two/a", "saved")
	time.Sleep(time.Until(m.backup().Snapshot.Name.Time))
	alice.do("PUT two/a", "newer")
	b := m.readState()["one"]
	// Add two versions that the backup lacks. The first is old enough to expire, so only
	// NewerNoncurrentVersions protects it.
	for _, days := range []int{-9, -8} {
		must.Get(must.Get(m.volume.KeysFor(b.ID, "a")).CreateEntry(t.Context(), cluster.CreateEntryRequest{Bucket: b.ID,
			Versioning: b.Versioning, Entry: cluster.Entry{Key: "a", Modified: time.Now().AddDate(0, 0, days),
				Owner: b.Owner, ETag: etagOf("")}}))
	}
	// The restore must be refused if the rule keeps one noncurrent version, and work if it keeps
	// two. fault.Other is the kind of a nil error.
	for keep, want := range []fault.Kind{fault.Precondition, fault.Other} {
		// Set a rule that expires noncurrent versions after one day, except for the newest keep+1
		// of them.
		alice.do("PUT one?lifecycle", strings.Replace(fmt.Sprintf(expireOldVersions, 1), "</NoncurrentDays>",
			fmt.Sprint("</NoncurrentDays><NewerNoncurrentVersions>", keep+1, "</NewerNoncurrentVersions>"), 1))
		if _, err := m.restore(bucketOne, time.Time{}); fault.KindOf(err) != want || (err == nil) != (keep == 1) {
			t.Errorf("with %d newer versions: %v", keep+1, err)
		}
	}

	// A restored object that replaces a newer one must get the present time, so that it does not
	// expire at once.
	alice.do("PUT two?lifecycle", fmt.Sprintf(expireOldVersions, 1))
	begun := time.Now()
	must.Get(m.restore(Part{From: Path{Bucket: "two"}}, time.Time{}))
	if v := m.readState()["two"].keys["a"][0]; v.etag != etagOf("saved") || v.modified < begun.UnixMilli() {
		t.Errorf("the object is %v", v)
	}
}

// TestFlippedBitIsRepaired flips a bit in the pool file of an object. A restore must find and
// repair the damage, although no client has read the object since.
func TestFlippedBitIsRepaired(t *testing.T) {
	t.Parallel()
	s := serve(t, t.TempDir())
	want := map[string]string{"one/a": "flip here" + strings.Repeat("a", 300_000), "one/b": padded(2)}
	s.do("PUT one", "")
	for path, content := range want {
		s.do("PUT "+path, content)
	}
	s.backup()

	// Stop the store, and change one byte of the object a in its pool file.
	must.Do(s.server.Close())
	for _, name := range must.Get(filepath.Glob(s.Env.Path + "/services/*/*/*/pool-*")) {
		f := must.Get(os.OpenFile(name, os.O_RDWR, 0))
		b := make([]byte, 32<<20)
		if n, _ := f.Read(b); bytes.Contains(b[:n], []byte("flip here")) {
			must.Get(f.WriteAt([]byte("g"), int64(bytes.Index(b, []byte("flip here")))))
		}
		must.Do(f.Close())
	}
	s.start()
	// Both a dry run and a real restore must report that a needs a repair, and that b is unchanged.
	part := bucketOne
	for _, part.DryRun = range []bool{true, false} {
		if r := must.Get(restoreOf(t, s.Backend, "").Bucket(t.Context(), s.Env, part)); fmt.Sprint(r.Objects) !=
			"map[repair:1 unchanged:1]" {
			t.Errorf("%+v: %v", part, r.Objects)
		}
	}
	s.has(want)
}
