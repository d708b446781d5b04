package fsck

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testcluster"
	"ostor/nameserver"
	"ostor/objserver"
	"ostor/pools"
)

// site is a volume of two name servers and one object server, all stopped.
type site struct {
	*testing.T
	fs     *memfs.FS
	volume discovery.Volume
	owners map[cluster.ServiceID]*fake.Owner // the latest owner of each service
	locked cluster.ServiceID                 // a service that another process owns
	links  []cluster.Link                    // the objects of the keys k0, k1, and so on
	orphan cluster.Link                      // an object without a name

	// running has the servers while they are open. A site that simulates a crash does not stop
	// them: they keep running on running.o.FS, and fs is a copy of that file system.
	running *run
}

// own returns the owner of the next generation of a service.
func (st *site) own(_ context.Context, id cluster.ServiceID) (Owner, error) {
	if id == st.locked {
		return nil, fault.New(fault.Exists, "held by another process")
	}
	st.owners[id] = cmp.Or(st.owners[id], &fake.Owner{}).Next()
	return st.owners[id], nil
}

// ownInCluster is own with the result type that testcluster needs.
func (st *site) ownInCluster(ctx context.Context, id cluster.ServiceID) (testcluster.Owner, error) {
	return st.own(ctx, id)
}

// cluster returns the site as a cluster in which no server runs yet. Its object server has no
// background jobs. name changes the options of name servers, and may be nil.
func (st *site) cluster(name func(*nameserver.Options)) *testcluster.Cluster {
	st.Helper()
	return testcluster.New(st.T, testcluster.Options{FS: st.fs, Existing: true, Standalone: true,
		FakeObjects: noObjects{},
		Own:         st.ownInCluster,
		Name: func(o *nameserver.Options) {
			o.GarbageDelay = time.Minute
			if name != nil {
				name(o)
			}
		},
		Object: func(o *objserver.Options) {
			o.Geometry = objectOptions().Geometry
			// Negative intervals turn the janitor and the scrub off.
			o.JanitorEvery = -1
			o.ScrubEvery = -1
		}})
}

// segmentBytes keeps logs small, because each start and each check reads them to their end.
const segmentBytes = 512 << 10

// options returns o with everything that a check of the site needs.
func (st *site) options(o Options) Options {
	o.FS = st.fs
	o.Volume = st.volume
	o.Own = st.own
	o.Objects = objectOptions
	o.nameSegmentBytes = segmentBytes
	return o
}

// objectOptions returns options with a small log and small pool files. The negative SmallBytes
// sends every payload straight to its block, and not through the log.
func objectOptions() objserver.Options {
	return objserver.Options{SmallBytes: -1, SegmentBytes: segmentBytes, LogBytes: 8 << 20,
		Geometry: func(pools.Pool) pools.Geometry { return pools.Geometry{BlocksPerRegion: 8, Regions: 2} }}
}

// newSite returns a cleanly stopped site with 20 names and one orphan.
func newSite(t *testing.T) *site { return newSiteOf(t, 20, false) }

// newSiteOf makes a site with n names and one orphan. The keys with even numbers are on the first
// name server, and the others on the second. The services are then stopped cleanly, or killed if
// killed is set.
func newSiteOf(t *testing.T, n int, killed bool) *site {
	st := &site{T: t, fs: memfs.New(), owners: map[cluster.ServiceID]*fake.Owner{}}
	for _, d := range []string{"control", "volumes", "services"} {
		must.Succeed(t, st.fs.MkdirAll(d))
	}
	var err error
	st.volume, err = discovery.CreateVolume(st.fs, discovery.VolumeSpec{Names: 2, Objects: 1})
	must.Succeed(t, err)

	// Open the servers as a check does.
	r := &run{o: st.options(Options{}),
		report:  func(p Problem) { t.Error(p.Err) },
		objects: map[cluster.ServiceID]*objectServer{}, names: map[cluster.ServiceID]*nameServer{}}
	ctx := context.Background()
	must.Succeed(t, r.openNames(ctx))
	must.Succeed(t, r.openObjects(ctx))
	for _, ns := range r.names {
		// Without this, a new name server calls no object an orphan during its first day.
		must.Succeed(t, ns.ConfirmNames(ctx))
	}
	os := r.objects[st.volume.Objects()[0]]
	// put stores an object, and gives it a name on ns unless that is nil.
	put := func(key string, ns *nameserver.Server) cluster.Link {
		l := cluster.Link{Server: st.volume.Objects()[0], Object: cluster.NewObjectID()}
		data := []byte(strings.Repeat(key, 3000))
		_, err := os.CreateObject(ctx, l.Object, int64(len(data)), bytes.NewReader(data))
		must.Succeed(t, err)
		if ns != nil {
			must.Succeed(t, ns.Guard(ctx, cluster.Guard{Bucket: 1, Key: key, Content: l, Timeout: time.Hour}))
			_, err = ns.CreateEntry(ctx, cluster.CreateEntryRequest{Bucket: 1,
				Entry: cluster.Entry{Key: key, Modified: time.Now(), Size: int64(len(data)), ETag: "x", Content: l}})
			must.Succeed(t, err)
		}
		return l
	}
	for i := range n {
		st.links = append(st.links, put(fmt.Sprintf("k%d", i), r.names[st.volume.Names[i%2]].Server))
	}
	st.orphan = put("orphan", nil)

	// To simulate a kill, the site goes on with a copy of the files as they are now.
	if killed {
		running := r
		st.running = r
		t.Cleanup(func() { _ = running.close(ctx) })
		st.fs = st.fs.CrashClone(memfs.Everything)
		return st
	}
	must.Succeed(t, r.close(ctx))
	return st
}

// check runs fsck and returns one line for each problem: whether it was repaired, its service, and
// its text.
func (st *site) check(o Options) (Summary, []string) {
	st.Helper()
	var got []string
	s, err := Run(context.Background(), st.options(o), func(p Problem) {
		got = append(got, fmt.Sprintf("%v %s %v", p.Repaired, p.Service, p.Err))
	})
	must.Succeed(st.T, err)
	if int(s.Problems) != len(got) {
		st.Errorf("%d problems are counted, %d were reported", s.Problems, len(got))
	}
	return s, got
}

// change runs the transaction fn directly in the engine of a stopped service.
func (st *site) change(id cluster.ServiceID, fn func(tx *store.Tx) error) {
	st.Helper()
	o, err := st.own(context.Background(), id)
	must.Succeed(st.T, err)
	s, err := store.Open(context.Background(), store.Options{FS: st.fs, Dir: discovery.ServiceDir(id), Owner: o,
		SegmentBytes: segmentBytes})
	must.Succeed(st.T, err)
	must.Succeed(st.T, s.Update(context.Background(), fn))
	must.Succeed(st.T, s.Close(context.Background()))
	must.Succeed(st.T, o.Release(context.Background()))
}

// anyAge is an OrphanAge with which every object is old enough to be an orphan.
const anyAge = -time.Minute

// TestClean checks that an intact site has no problems. Its object without a name is too young to
// be an orphan.
func TestClean(t *testing.T) {
	t.Parallel()
	st := newSite(t)
	s, got := st.check(Options{Payloads: true})
	// The site has 20 objects with a name, and one without.
	if len(got) > 0 || s.Services != 3 || s.Links != 20 || s.Objects != 21 {
		t.Errorf("%+v, %q", s, got)
	}
}

// TestOrphan checks that an orphan is reported, that a repair moves it to the trash, and that a
// rebuild keeps it there.
func TestOrphan(t *testing.T) {
	t.Parallel()
	st := newSite(t)
	// Without Repair, the orphan is one problem, and is kept.
	if s, got := st.check(Options{OrphanAge: anyAge}); len(got) != 1 || s.Repaired != 0 || s.Orphans.Kept != 1 {
		t.Errorf("%+v, %q", s, got)
	}
	// A repair moves the orphan to the trash, and does not free it.
	if s, got := st.check(Options{OrphanAge: anyAge, Repair: true}); len(got) != 1 || s.Repaired != 1 ||
		s.Orphans.Trashed != 1 || s.Orphans.Freed != 0 {
		t.Errorf("%+v, %q", s, got)
	}
	// The next check finds no problem. The orphan in the trash is not among the 20 objects.
	if s, got := st.check(Options{OrphanAge: anyAge, Payloads: true}); len(got) != 0 || s.Objects != 20 ||
		s.Trash != 1 || s.Links != 20 {
		t.Errorf("after the repair: %+v, %q", s, got)
	}
	// A rebuild of all object servers leaves the orphan in the trash.
	if s, got := st.check(Options{OrphanAge: anyAge, Rebuild: true, Only: st.volume.Objects()}); len(got) != 0 ||
		s.Objects != 20 || s.Trash != 1 {
		t.Errorf("after a rebuild: %+v, %q", s, got)
	}
}

// TestBitmaps damages two region records: it removes one, as if its blocks were free, and flips a
// bit in the mask of another. The check must find both, and a repair must correct them.
func TestBitmaps(t *testing.T) {
	t.Parallel()
	st := newSite(t)
	st.change(st.volume.Objects()[0], func(tx *store.Tx) error {
		it := tx.Iter([]byte{'R'}, []byte{'S'}) // the keys of region records begin with R
		defer it.Close()
		n := 0
		for ; it.Next() && n < 2; n++ {
			key := bytes.Clone(it.Key())
			if n == 0 {
				tx.Delete(key)
				continue
			}
			r, err := pools.DecodeRegionRecord(bytes.Clone(it.Value()))
			if err != nil {
				return err
			}
			r.Mask[0] ^= 0x80
			tx.Put(key, r.Append(nil))
		}
		if n < 2 {
			return errors.New("too few regions")
		}
		return it.Err()
	})
	if s, got := st.check(Options{}); len(got) < 2 || s.Repaired != 0 {
		t.Errorf("%+v, %q", s, got)
	}
	if s, got := st.check(Options{Repair: true}); len(got) < 2 || int(s.Repaired) != len(got) {
		t.Errorf("repair: %+v, %q", s, got)
	}
	if s, got := st.check(Options{Payloads: true}); len(got) != 0 || s.Links != 20 {
		t.Errorf("after the repair: %+v, %q", s, got)
	}
}

// TestLostBytes removes the record of an object that has a name. The check must report the lost
// bytes by their key.
func TestLostBytes(t *testing.T) {
	t.Parallel()
	st := newSite(t)
	st.change(st.volume.Objects()[0], func(tx *store.Tx) error {
		tx.Delete(append([]byte{'O'}, st.links[4].Object[:]...)) // the keys of object records begin with O
		return nil
	})
	// A repair cannot bring the bytes back, but it frees their blocks in the region records.
	for _, repair := range []bool{false, true} {
		s, got := st.check(Options{Repair: repair})
		all := strings.Join(got, "\n")
		if !strings.Contains(all, `key "k4"`) || !strings.Contains(all, "its bytes are lost") ||
			s.Problems == s.Repaired {
			t.Errorf("repair %v: %+v\n%s", repair, s, all)
		}
	}
	if s, got := st.check(Options{}); len(got) != 1 || s.Links != 20 {
		t.Errorf("after the repair of the masks: %+v, %q", s, got)
	}
}

// TestNameServerLost checks that no object is an orphan while a name server cannot be opened or is
// owned by another process.
func TestNameServerLost(t *testing.T) {
	t.Parallel()
	st := newSite(t)
	st.locked = st.volume.Names[1]
	_, err := Run(t.Context(), Options{FS: st.fs, Volume: st.volume, Own: st.own, Objects: objectOptions, Repair: true,
		OrphanAge: anyAge, BelieveOrphans: true}, func(Problem) {})
	if !errors.Is(err, fault.Exists) {
		t.Fatalf("got %v", err)
	}

	// Let the check own the name server, but overwrite files without which it cannot be opened.
	st.locked = 0
	for dir, f := range st.files(st.volume.Names[1]) {
		if strings.HasPrefix(f, "manifest") || strings.Contains(f, "root") {
			h, err := st.fs.Open(dir + f)
			must.Succeed(t, err)
			_, err = h.WriteAt(bytes.Repeat([]byte{0xaa}, 4096), 0)
			must.Succeed(t, errors.Join(err, h.Close()))
		}
	}
	s, got := st.check(Options{Repair: true, OrphanAge: anyAge, BelieveOrphans: true})
	all := strings.Join(got, "\n")
	if s.Orphans.Freed != 0 || !strings.Contains(all, "cannot be opened") {
		t.Errorf("%+v\n%s", s, all)
	}

	// The 20 objects with names and the orphan must all still be there.
	c := st.cluster(nil)
	must.Succeed(t, c.StartObject(t.Context(), 0))
	if n := c.Objects[0].Stats().Objects; n != 21 {
		t.Errorf("%d objects are left of 21", n)
	}
}

// TestRebuild removes the log and tree of the object server. A rebuild must bring back the object
// of every name, and no others. It must report the object with a damaged header.
func TestRebuild(t *testing.T) {
	t.Parallel()
	st := newSite(t)
	os := st.volume.Objects()[0]
	gone := st.links[6]
	// Delete k6, which is on the first name server.
	must.Succeed(t, st.withNameServer(st.volume.Names[0], func(ns *nameserver.Server) error {
		_, err := ns.DeleteEntry(t.Context(), cluster.DeleteEntryRequest{LookupRequest: cluster.LookupRequest{Bucket: 1,
			Key: "k6"}})
		return err
	}))
	if s, got := st.check(Options{}); s.Links != 19 {
		t.Fatalf("%+v, %q", s, got)
	}

	// Without its tree and log, the object server cannot be opened until it is rebuilt.
	st.removeFiles(os, func(name string) bool {
		return strings.HasPrefix(name, "tree-") || strings.HasPrefix(name, "log-") || name == "roots"
	})
	if _, got := st.check(Options{Repair: true}); len(got) != 1 || !strings.Contains(got[0], "cannot be opened") {
		t.Fatalf("without the object tree: %q", got)
	}
	// The rebuild recovers the objects of the 19 names, but neither that of k6 nor the orphan.
	var r objserver.RebuildReport
	o := Options{Rebuild: true, Payloads: true,
		Rebuilt: func(_ cluster.ServiceID, got objserver.RebuildReport) { r = got }}
	if s, got := st.check(o); len(got) != 0 || s.Objects != 19 || s.Links != 19 || r.Objects != 19 || r.Unnamed == 0 {
		t.Fatalf("%+v, %+v, %q", s, r, got)
	}
	if s, got := st.check(Options{Payloads: true}); len(got) != 0 || s.Objects != 19 {
		t.Fatalf("after the rebuild: %+v, %q", s, got)
	}
	// Damage the header of an object, and force another rebuild although the server can be opened.
	st.damageHeader(os, st.links[4].Object)
	o.Only = []cluster.ServiceID{os}
	s, got := st.check(o)
	if len(got) != 1 || !strings.Contains(got[0], `key "k4"`) || !strings.Contains(got[0], "no header describes it") ||
		len(r.Damaged) != 1 || s.Objects != 18 {
		t.Errorf("with a damaged header: %+v, %+v, %q", s, r, got)
	}
	// The object of the deleted key k6 must not count as lost.
	for _, l := range r.Lost {
		if l.Object == gone.Object {
			t.Error("a deleted object is wanted")
		}
	}

	// Only an object server can be rebuilt.
	o.Only = []cluster.ServiceID{st.volume.Names[0]}
	o.FS = st.fs
	o.Volume = st.volume
	o.Own = st.own
	if _, err := Run(t.Context(), o, func(Problem) {}); !errors.Is(err, fault.Invalid) {
		t.Errorf("rebuild of a name server: %v", err)
	}
}

// TestRebuildFreed deletes the objects of two names, as if an old backup had brought back the names
// of deleted objects. A rebuild must find their bytes in the free blocks, and keep the objects
// without a name.
func TestRebuildFreed(t *testing.T) {
	t.Parallel()
	st := newSite(t)
	id := st.volume.Objects()[0]
	c := st.cluster(nil)
	must.Succeed(t, c.StartObject(t.Context(), 0))
	deleted := []cluster.ObjectID{st.links[4].Object, st.links[7].Object}
	must.Succeed(t, c.Objects[0].DeleteObjects(t.Context(), deleted))
	must.Succeed(t, c.Stop())

	// The site had 21 objects: those of 20 names, and an orphan.
	if s, got := st.check(Options{}); len(got) != 2 || s.Objects != 19 {
		t.Fatalf("without the bytes of two names: %+v, %q", s, got)
	}
	rebuilt := 0
	o := Options{Rebuild: true, Payloads: true, Rebuilt: func(cluster.ServiceID, objserver.RebuildReport) { rebuilt++ }}
	for range 2 { // the second time there is nothing to do
		if s, got := st.check(o); len(got) != 0 || s.Objects != 21 || rebuilt != 1 {
			t.Errorf("%d rebuilds: %+v, %q", rebuilt, s, got)
		}
	}
	// Options.Only forces a rebuild, although nothing is missing.
	o.Only = []cluster.ServiceID{id}
	if s, got := st.check(o); len(got) != 0 || s.Objects != 21 || rebuilt != 2 {
		t.Errorf("rebuild of one that is whole: %+v, %q", s, got)
	}
}

// TestRebuildNeedsNames checks that there is no rebuild while a name server is missing.
func TestRebuildNeedsNames(t *testing.T) {
	t.Parallel()
	st := newSite(t)
	os := st.volume.Objects()[0]
	st.removeFiles(os, func(name string) bool { return name == "manifest" })
	st.removeFiles(st.volume.Names[1], func(name string) bool { return name == "manifest" })
	o := Options{Rebuild: true, FS: st.fs, Volume: st.volume, Own: st.own, Objects: objectOptions}
	if _, err := Run(t.Context(), o, func(Problem) {}); !errors.Is(err, fault.Unavailable) ||
		!strings.Contains(err.Error(), st.volume.Names[1].String()) {
		t.Errorf("got %v", err)
	}
}

// withNameServer starts a name server, calls fn with it, and stops it again.
func (st *site) withNameServer(id cluster.ServiceID, fn func(*nameserver.Server) error) error {
	c := st.cluster(nil)
	must.Succeed(st.T, c.StartName(st.Context(), slices.Index(st.volume.Names, id)))
	err := fn(c.Name(id))
	must.Succeed(st.T, c.Stop())
	return err
}

// removeFiles removes the files of a service that the function "which" chooses by their base names.
func (st *site) removeFiles(id cluster.ServiceID, which func(name string) bool) {
	st.Helper()
	for dir, f := range st.files(id) {
		if which(f) {
			must.Succeed(st.T, st.fs.Remove(dir+f))
		}
	}
}

// files yields the files of all generations of a service: the directory, with a slash at its end,
// and the name.
func (st *site) files(id cluster.ServiceID) iter.Seq2[string, string] {
	return func(yield func(dir, name string) bool) {
		st.Helper()
		gens, err := st.fs.List(discovery.ServiceDir(id) + "/gen")
		must.Succeed(st.T, err)
		for _, g := range gens {
			dir := discovery.ServiceDir(id) + "/gen/" + g
			files, err := st.fs.List(dir)
			if err != nil {
				continue // this entry is a claim, and not a directory
			}
			for _, f := range files {
				if !yield(dir+"/", f) {
					return
				}
			}
		}
	}
}

// damageHeader damages the header of the first block of an object.
func (st *site) damageHeader(id cluster.ServiceID, object cluster.ObjectID) {
	st.Helper()
	for dir, f := range st.files(id) {
		if !strings.HasPrefix(f, "pool-") {
			continue
		}
		found := false
		var block uint32
		const payloads = false
		sys, err := pools.Inspect(st.Context(), st.fs, dir+f, payloads, func(in pools.Inspected) error {
			if in.Header.Object == object && in.Header.Part == 0 {
				found = true
				block = in.Block
			}
			return nil
		})
		must.Succeed(st.T, err)
		if !found {
			continue
		}
		st.damage(dir+f, sys.Geometry.HeaderOffset(sys.File.Pool, block)+20)
		return
	}
	st.Fatal("the object has no header")
}
