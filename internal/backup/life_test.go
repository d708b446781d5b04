package backup

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"ostor/internal/backup/repository"
	"ostor/internal/cli/progress"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testseed"
)

// TestLifeOfARepository mixes writes, backups, damage and restores at random, with faults that
// overlap. The servers restart, and the repository's index is kept on the local disk. After each
// step these rules hold:
//
//  1. No wrong byte enters or leaves a backup.
//  2. A backup that reports success can be restored. A backup with a rolling check may overlook
//     damage that has occurred since the last full listing.
//  3. A backup harms no other backup, and never removes the last whole one.
//  4. Each command ends.
//  5. A restore keeps what is newer, changes nobody's rights, and reports what is true.
func TestLifeOfARepository(t *testing.T) {
	t.Parallel()
	seed := testseed.New(t)
	lives := longtest.Size(t, 1, 12)
	steps := longtest.Size(t, 50, 200)
	for i := range uint64(lives) {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			l := newLife(t, seed+i)
			for range steps {
				l.step()
			}
			l.end()
		})
	}
}

// life is the state of one run of TestLifeOfARepository.
type life struct {
	*model
	world   *world
	states  map[string]state // the state that each snapshot has saved, by the snapshot's id
	whole   map[string]bool  // says for each snapshot whether it could be restored after the last step
	spoiled bool             // a file was spoiled since a backup has last listed all files
}

// newLife starts a store with a backend that can inject faults, and makes the first backup.
func newLife(t *testing.T, seed uint64) *life {
	l := &life{world: newWorld(seed), states: map[string]state{}}
	l.model = newModel(serveSpread(t), rand.New(rand.NewPCG(seed, 1)))
	l.Backend = l.world
	l.opened = l.world.connect
	l.backUp(faults{}, time.Time{})
	return l
}

// step does one random action. n is a random number below 100, so the width of each case's range is
// its share in percent.
func (l *life) step() {
	switch n := l.rand.IntN(100); {
	case n < 5:
		l.Log("restart")
		must.Do(l.server.Close())
		l.start()
		l.use(l.store)
		return
	case n < 6:
		l.Log("spoil the local index")
		l.spoilIndex(l.rand.IntN)
		return
	case n < 34:
		// The third bucket, "copy", gets only restored objects.
		bucket := pick(l.rand, bucketNames[:2])
		key := pick(l.rand, keyNames)
		for range 1 + l.rand.IntN(6) {
			l.Log(l.write(bucket, pick(l.rand, []string{key, pick(l.rand, keyNames)})))
		}
		return
	case n < 38:
		l.remake(pick(l.rand, bucketNames[:2]))
	case n < 60:
		l.backUp(l.someFaults(), l.someLimit())
	case n < 71:
		l.Log("spoil", l.world.spoil(visibly))
		l.spoiled = true
	case n < 73: // no listing shows a flipped bit, so only a verification can find it
		l.Log("flip a bit in", l.world.spoil(silently))
		l.verify(faults{})
	case n < 76:
		l.verify(l.someFaults())
	case n < 81:
		l.harmStore()
	case n < 82:
		l.hideRepository()
	case n < 97:
		l.restoreBucket()
	default:
		l.restoreStore(l.someSnapshot())
	}
	// After an action that may have changed the repository, check all its snapshots.
	l.survey()
}

// someFaults returns random faults for one command. Each kind occurs one time in five.
func (l *life) someFaults() (f faults) {
	sometimes := func() bool { return l.rand.IntN(5) == 0 }
	if sometimes() {
		f.backend = pick(l.rand, []float64{.01, .05, .5})
	}
	if sometimes() {
		f.store = pick(l.rand, []float64{.1, .5})
	}
	if sometimes() {
		f.room = l.world.size() + pick(l.rand, []int{1, 2000, 400_000})
	}
	if sometimes() {
		f.killAt = 1 + l.rand.IntN(120)
	}
	if sometimes() {
		f.downAt = 1 + l.rand.IntN(6)
	}
	if sometimes() {
		f.sabotageAt = 1 + l.rand.IntN(8)
	}
	return f
}

func (l *life) open() *repository.Repository { return must.Get(l.tryOpen(l.Context())) }

// tryOpen opens the repository, and lets it keep its index on the host's disk.
func (l *life) tryOpen(ctx context.Context) (*repository.Repository, error) {
	repo, err := repository.Open(ctx, l.world, "")
	if err == nil {
		UseHost(repo, l.Env.Config)
	}
	return repo, err
}

// someSnapshot returns a random snapshot, and prefers the newer ones.
func (l *life) someSnapshot() repository.SnapshotName {
	snapshots := l.open().Snapshots()
	if len(snapshots) == 0 {
		l.backUp(faults{}, time.Time{})
		return l.someSnapshot()
	}
	// Count back from the newest snapshot by a random distance whose bound is random too, which
	// makes short distances more likely.
	return snapshots[len(snapshots)-1-l.rand.IntN(1+l.rand.IntN(len(snapshots)))]
}

// someLimit returns a random time before which a backup may remove snapshots: zero for none, now
// for all old ones, or the time of a snapshot.
func (l *life) someLimit() time.Time {
	return pick(l.rand, []time.Time{{}, time.Now(), l.someSnapshot().Time})
}

// run runs a command with faults, and fails the test if the command does not end (rule 4).
func (l *life) run(f faults, command func(context.Context) error) (err error) {
	l.Helper()
	ctx, cancel := context.WithTimeout(l.Context(), 2*time.Minute)
	defer cancel()
	l.world.during(ctx, f, func(ctx context.Context) { err = command(ctx) })
	if ctx.Err() != nil {
		l.Fatal("rule 4: the command does not end")
	}
	return err
}

// survey checks that no snapshot has wrong bytes (rule 1), and records in l.whole which snapshots
// can be restored.
func (l *life) survey() {
	l.Helper()
	repo := l.open()
	l.whole = map[string]bool{}
	for _, name := range repo.Snapshots() {
		saved, whole := l.inspect(repo, name)
		if want := l.states[name.ID].fingerprints(); whole && !reflect.DeepEqual(saved, want) {
			l.Fatalf("rule 1: the backup of %s has %v, want %v", name, saved, want)
		}
		l.whole[name.ID] = whole
	}
}

// someWhole(true) reports whether some snapshot can be restored, and someWhole(false) whether some
// snapshot cannot.
func (l *life) someWhole(is bool) bool {
	return slices.Contains(slices.Collect(maps.Values(l.whole)), is)
}

// backUp makes a backup with faults. It checks that no wrong byte was saved, that a success can be
// restored, and that no other snapshot was harmed (rules 1 to 3 of TestLifeOfARepository).
func (l *life) backUp(f faults, keepSince time.Time) {
	l.Helper()
	if l.rand.IntN(3) == 0 {
		l.repo = nil // as in a new process
	}
	l.Every = pick(l.rand, []time.Duration{0, time.Hour})
	// l.spoiled says that the test has damaged a file, and no backup has listed all files since.
	// f.sabotageAt makes the test damage one during this backup.
	l.spoiled = l.spoiled || f.sabotageAt > 0
	// A backup lists all files, unless it is continuous, runs in the same process as the last one,
	// and does not prune.
	listsAll := l.repo == nil || l.Every == 0 || !keepSince.IsZero()
	// l.whole says for each snapshot whether it can be restored. l.survey updates it below.
	before := l.whole
	now := l.readState()
	var r Report
	err := l.run(f, func(ctx context.Context) (err error) {
		r, err = l.Backup.Run(ctx, keepSince)
		return err
	})
	l.Logf("backup with %+v, pruning %v: %+v, %v", f, !keepSince.IsZero(), r, err)

	// Remember the store's state for each new snapshot, even if the backup has reported an error.
	for _, name := range l.open().Snapshots() {
		if l.states[name.ID] == nil {
			l.states[name.ID] = now
		}
	}
	time.Sleep(2 * time.Millisecond) // later versions must get a later time than this snapshot
	if listsAll && err == nil {
		l.spoiled = false
	}
	l.survey()

	reportsSuccess := err == nil && r.Snapshot != nil && r.Snapshot.Lost == 0
	if reportsSuccess && !l.spoiled && !l.whole[r.Snapshot.Name.ID] {
		l.Fatal("rule 2: the backup cannot be restored")
	}
	// A prune may fail with fault.Corrupt because of damage from earlier steps. That is no failure
	// of the backup.
	failed := r.Snapshot == nil || (err != nil && fault.KindOf(err) != fault.Corrupt)
	if failed && f == (faults{}) {
		l.Fatal("a backup without faults has failed")
	}

	// Check the earlier snapshots, unless the test itself has damaged a file during the backup.
	if f.sabotageAt > 0 {
		return
	}
	for id, wasWhole := range before {
		if !wasWhole {
			continue
		}
		if isWhole, stays := l.whole[id]; stays && !isWhole {
			l.Fatalf("rule 3: %s has been harmed", id)
		}
		if !l.someWhole(true) {
			l.Fatalf("rule 3: %s is gone, and no other backup is whole", id)
		}
	}
}

// verify runs a verification with faults, which records any damage for the next backup. The test
// fails if it finds nothing although a snapshot cannot be restored.
func (l *life) verify(f faults) {
	l.Helper()
	l.survey()
	var found *repository.Findings
	err := l.run(f, func(ctx context.Context) error {
		repo, err := l.tryOpen(ctx)
		if err != nil {
			return err
		}
		ignore := func(Object, repository.SnapshotName) {}
		v := Verification{Share: 1, Rate: Unlimited, Bar: &progress.Bar{}, Affected: ignore, Lacking: ignore}
		found, err = v.Run(ctx, repo)
		if err != nil || found.Clean() {
			return err
		}
		return repo.Note(ctx, found)
	})
	l.Logf("verify with %+v: %v", f, err)
	// someWhole(false) is true if some snapshot cannot be restored.
	if err == nil && found.Restorable() && !found.Lacking && l.someWhole(false) {
		l.Fatalf("rule 2: a verification finds no harm, but these are whole: %v", l.whole)
	}
}

// hideRepository runs a backup while all files of the repository are missing. The backup must
// refuse to start over.
func (l *life) hideRepository() {
	files := l.world.files
	l.world.files = map[string]memoryFile{}
	l.repo = nil
	if r, err := l.Backup.Run(l.Context(), time.Time{}); err == nil || r.Snapshot != nil || l.world.size() > 0 {
		l.Fatal("rule 2: an emptied repository is begun afresh")
	}
	l.world.files = files
}

// remake deletes a bucket and makes it again, so that its keys may move to another name server.
func (l *life) remake(name string) {
	b, ok := l.readState()[name]
	if !ok {
		return
	}
	l.Log("make again", name)
	l.deleteBucket(name)
	c := l.as(b.Owner)
	c.do("PUT "+name, "")
	// Sometimes write a null version before versioning is enabled.
	if l.rand.IntN(3) == 0 {
		c.do("PUT "+name+"/"+pick(l.rand, keyNames), l.someBody())
	}
	c.do("PUT "+name+"?versioning", versioned)
	for _, key := range keyNames {
		c.do("PUT "+name+"/"+key, l.someBody())
	}
}

// harmStore deletes one stored object of a random version, or makes it unreadable.
func (l *life) harmStore() {
	// Choose the bucket "one" or "two". The third bucket is only a target of restores.
	b := l.readState()[pick(l.rand, bucketNames[:2])]
	key := pick(l.rand, keyNames)
	if len(b.keys[key]) == 0 {
		return
	}
	links := l.links(b, key, pick(l.rand, b.keys[key]))
	if len(links) == 0 {
		return
	}
	l.Log("harm", b.Name, key)
	if link := pick(l.rand, links); l.rand.IntN(3) > 0 {
		l.world.rotten[link.Object] = true
	} else {
		server := must.Get(l.volume.ObjectServer(link.Server))
		must.Do(server.DeleteObjects(l.Context(), []cluster.ObjectID{link.Object}))
	}
}

// canRead reports whether the store can return the bytes of a version.
func (l *life) canRead(b bucketState, key string, v version) bool {
	l.Helper()
	rotten := func(link cluster.Link) bool { return l.world.rotten[link.Object] }
	return !slices.ContainsFunc(l.links(b, key, v), rotten) && l.reads(b, key, v)
}

// restore runs a restore with faults, and reports whether it claims to have brought everything
// back.
func (l *life) restore(f faults, at time.Time, run func(context.Context, *Restore) (*Result, error)) (bool, error) {
	l.Helper()
	// Turn off the fault that damages a file of the repository while the command runs.
	f.sabotageAt = 0
	var result *Result
	err := l.run(f, func(ctx context.Context) error {
		repo, err := l.tryOpen(ctx)
		if err != nil {
			return err
		}
		result, err = run(ctx, &Restore{Repository: repo, At: at, Bar: &progress.Bar{},
			Changed: func(Action, Object) {}, opened: l.world.connect})
		return err
	})
	l.Logf("restore of %s with %+v: %+v, %v", at, f, result, err)
	return err == nil && result.Objects[Damaged] == 0, err
}

// restoreBucket restores a random bucket from a random snapshot with random options, first with
// faults and then without. It checks the target bucket after each attempt.
func (l *life) restoreBucket() {
	snapshot := l.someSnapshot()
	name := pick(l.rand, bucketNames[:2])
	saved, ok := l.states[snapshot.ID][name]
	if !ok {
		return
	}
	// The target is most often the saved bucket itself, for which an empty name stands.
	part := Part{From: Path{Bucket: name}, KeepNewer: l.rand.IntN(3) == 0,
		As: Path{Bucket: pick(l.rand, []string{"", "", "", name, "copy", pick(l.rand, bucketNames)})}}
	target := cmp.Or(part.As.Bucket, name)
	if _, ok := l.readState()["copy"]; ok && l.rand.IntN(2) == 0 {
		l.deleteBucket("copy")
	}
	l.Logf("%+v", part)
	for _, f := range []faults{l.someFaults(), {}} {
		before := l.readState()
		begun := time.Now()
		done, err := l.restore(f, snapshot.Time, func(ctx context.Context, r *Restore) (*Result, error) {
			return r.Bucket(ctx, l.Env, part)
		})
		refused := fault.KindOf(err) == fault.Precondition || fault.KindOf(err) == fault.NotFound
		// An attempt without faults must succeed or be refused, if the snapshot could still be
		// restored after the last step (l.whole).
		if f == (faults{}) && l.whole[snapshot.ID] && !done && !refused {
			l.Fatal("rule 2: a whole backup is not restored")
		}
		after, ok := l.readState()[target]
		if !ok {
			continue
		}
		// If the restore has created a copy of a bucket that still exists, both must have the same
		// owner. The ID 0 means that the target did not exist before.
		if live := before[name]; before[target].ID == 0 && live.ID == saved.ID && after.Owner != live.Owner {
			l.Fatal("rule 5: the copy belongs to a former owner")
		}
		l.checkKept(before[target], after, saved, part.KeepNewer, begun)
		if done {
			l.checkRestored(before[target], after, saved, part.KeepNewer)
		}
	}
}

// find returns the index of the version with the fingerprint f, or -1.
func find(all []version, f fingerprint) int {
	return slices.IndexFunc(all, func(v version) bool { return v.fingerprint == f })
}

// checkKept checks that a restore has lost no version that the bucket had before (rule 5). That
// must hold even if the restore has failed.
func (l *life) checkKept(before, after, saved bucketState, keepNewer bool, begun time.Time) {
	l.Helper()
	l.checkOwners(after)
	for key, had := range before.keys {
		has := after.keys[key]
		if before.Versioning == cluster.Unversioned && !keepNewer && saved.keys[key] != nil {
			continue // without versioning, the restore may replace the object
		}

		// With keepNewer, a current object that is newer than the backup must stay current.
		savedVersions := saved.keys[key]
		isUnsavedObject := !had[0].marker && find(savedVersions, had[0].fingerprint) < 0
		isNewer := len(savedVersions) == 0 || had[0].modified > savedVersions[0].modified
		if keepNewer && isUnsavedObject && isNewer && has[0] != had[0] {
			l.Fatalf("rule 5: %s is no longer the newer %v, but %v", key, had[0], has[0])
		}

		// Each version that the key had must still be there.
		for i, v := range had {
			at := slices.Index(has, v)
			if at < 0 {
				l.Fatalf("rule 5: %s has lost %v: %v", key, v, has)
			}
			// Lifecycle rules count a version as noncurrent since the time of the next newer
			// version. So a restore must not make that time earlier.
			since := begun.UnixMilli()
			if i > 0 {
				since = had[i-1].modified
			}
			// has[at-1] is the next newer version after the restore. The check applies only to
			// versions that no backup has.
			if at > 0 && has[at-1].modified < since && !l.wasSaved(key, v) {
				l.Fatalf("rule 5: a rule would expire %v of %s too early: %v", v, key, has)
			}
		}
	}
}

// wasSaved reports whether any snapshot has had this version of the key, in any bucket.
func (l *life) wasSaved(key string, v version) bool {
	for _, s := range l.states {
		for _, b := range s {
			if find(b.keys[key], v.fingerprint) >= 0 {
				return true
			}
		}
	}
	return false
}

// checkOwners checks that all versions in a bucket belong to the bucket's owner.
func (l *life) checkOwners(b bucketState) {
	l.Helper()
	for key, all := range b.keys {
		if at := slices.IndexFunc(all, func(v version) bool { return v.owner != b.Owner }); at >= 0 {
			l.Fatalf("rule 5: %s/%s, %v, belongs to a former owner", b.Name, key, all[at])
		}
	}
}

// checkRestored checks that a bucket has all saved versions after a successful restore, and that
// they can be read.
func (l *life) checkRestored(before, after, saved bucketState, keepNewer bool) {
	l.Helper()
	for key, want := range saved.keys {
		// "want" and "has" list the saved and the present versions of the key, the current one
		// first.
		has := after.keys[key]
		if !keepNewer && !want[0].marker { // the saved object must be current again
			if has[0].etag != want[0].etag || !l.canRead(after, key, has[0]) {
				l.Fatalf("rule 5: %s is %v and not %v, or cannot be read", key, has[0], want[0])
			}
		}
		for i, v := range want {
			// A saved null version need not return if a client had overwritten it.
			overwritten := i == 0 && v.id == "null" && slices.ContainsFunc(before.keys[key], func(b version) bool {
				return b.id == "null" && b.fingerprint != v.fingerprint
			})
			if v.marker || overwritten {
				continue
			}
			if at := find(has, v.fingerprint); at < 0 || !l.canRead(after, key, has[at]) {
				l.Fatalf("rule 5: %s lacks %v, or cannot read it: %v", key, v, has)
			}
		}
	}
}

// restoreStore restores the whole store, and compares it with the saved state. One time in three,
// the test then continues with the new store.
func (l *life) restoreStore(snapshot repository.SnapshotName) {
	l.Helper()
	to := NewStore{Dir: l.TempDir(), Config: newHost(l.T), Log: quiet, Names: 2}
	store := func(ctx context.Context, r *Restore) (*Result, error) { return r.Store(ctx, to) }
	// Try with faults first, and continue without them if that fails.
	done, err := l.restore(l.someFaults(), snapshot.Time, store)
	if err != nil {
		done, _ = l.restore(faults{}, snapshot.Time, store)
	}
	// err is the error of the first attempt. So the test fails only if the second attempt, which
	// has no faults, was made and was not enough.
	if !done && l.whole[snapshot.ID] && err != nil {
		l.Fatal("rule 2: a whole backup is not restored")
	}
	if !done {
		return
	}

	// Start the restored store, and compare its buckets with the saved ones.
	old := l.store
	oldVolume := l.volume
	l.use(serve(l.T, to.Dir))
	got := l.readState()
	if want := l.states[snapshot.ID]; len(got) != len(want) {
		l.Fatalf("rule 2: %d buckets, want %d", len(got), len(want))
	}
	for name, want := range l.states[snapshot.ID] {
		b := got[name]
		l.checkOwners(b)
		// Leave the bucket's epoch out of the comparison.
		want.Epoch = b.Epoch
		if !reflect.DeepEqual(b, want) {
			l.Fatalf("rule 2: the restored store has %v, want %v", b, want)
		}
		const keepNewer = false
		l.checkRestored(bucketState{}, b, want, keepNewer)
	}
	l.Backend = l.world
	l.opened = l.world.connect
	if l.rand.IntN(3) > 0 { // go back to the original store, and stop the restored one
		old, l.store = l.store, old
		l.volume = oldVolume
	}
	// Advance the clock, so that the lock of a killed backup on the other host is stale.
	l.world.clock += int64(time.Hour)
	must.Do(old.server.Close())
}

// end replaces all buckets, so that the store has nothing unreadable. Then it checks that one
// backup with a prune leaves an intact repository.
func (l *life) end() {
	for name, b := range l.readState() {
		l.deleteBucket(name)
		// Create the bucket again with one new object. The bucket "copy" is only a target of
		// restores, so it stays deleted.
		if name != "copy" {
			l.as(b.Owner).do("PUT "+name, "")
			l.as(b.Owner).do("PUT "+name+"/a", l.someBody())
		}
	}
	l.backUp(faults{}, time.Now())
	l.verify(faults{})
	if snapshots := l.open().Snapshots(); len(snapshots) != 1 || !l.whole[snapshots[0].ID] {
		l.Fatalf("at the end the repository has %v", l.whole)
	}
	l.restoreStore(l.someSnapshot())
}
