package discovery

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cespare/xxhash/v2"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/control"
	"ostor/internal/fault"
)

// These are the ids of the first volume, name server and object server of a store.
const (
	vol1 = cluster.ServiceID(0x0100000000000001)
	ns0  = cluster.ServiceID(0x0800000000000000)
	os0  = cluster.ServiceID(0x1000000000000000)
)

// epochTime returns the fixed time at which the volumes and files of the tests are made.
func epochTime() time.Time { return time.UnixMilli(1790000000123) }

// mustCreate creates a volume with the given numbers of name servers and object servers.
func mustCreate(t testing.TB, fsys fsbackend.FS, names, objects int) Volume {
	t.Helper()
	v, err := CreateVolume(fsys, VolumeSpec{Names: names, Objects: objects, Now: epochTime})
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// TestCreateVolume checks the ids that two new volumes and their servers get, that the volumes
// survive a crash, and that invalid numbers of servers are refused.
func TestCreateVolume(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	if ids, err := Volumes(fsys); err != nil || ids != nil {
		t.Errorf("empty mount: got %v, %v", ids, err)
	}
	v := mustCreate(t, fsys, 3, 2) // three name servers and two object servers
	if v.ID != vol1 || !slices.Equal(v.Names, []cluster.ServiceID{ns0, ns0 + 1, ns0 + 2}) ||
		!slices.Equal(v.Objects(), []cluster.ServiceID{os0, os0 + 1}) {
		t.Errorf("got %+v", v)
	}
	w := mustCreate(t, fsys, 1, 1) // one name server and one object server
	if w.ID != vol1+1 || w.Names[0] != ns0+3 || w.Objects()[0] != os0+2 {
		t.Errorf("second volume: got %v %v %v", w.ID, w.Names, w.Objects())
	}
	// A created volume survives a crash.
	after := fsys.CrashClone(memfs.Nothing)
	for _, want := range []Volume{v, w} {
		got, err := LoadVolume(after, want.ID)
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("after a crash: got %+v, %v", got, err)
		}
		if of, err := VolumeOf(after, want.Names[0]); err != nil || of != want.ID {
			t.Errorf("volume of %v: got %v, %v", want.Names[0], of, err)
		}
	}
	if ids, err := Volumes(after); err != nil || !slices.Equal(ids, []cluster.ServiceID{v.ID, w.ID}) {
		t.Errorf("got %v, %v", ids, err)
	}
	if _, err := LoadVolume(fsys, vol1+9); !errors.Is(err, fault.NotFound) {
		t.Errorf("no such volume: got %v", err)
	}
	for _, s := range []VolumeSpec{{}, {Names: 1}, {Objects: 1}, {Names: MaxServers + 1, Objects: 1}} {
		if _, err := CreateVolume(fsys, s); !errors.Is(err, fault.Invalid) {
			t.Errorf("%+v: got %v", s, err)
		}
	}
}

// TestCreateVolumeRace creates volumes on several hosts at the same time. No id is used twice.
func TestCreateVolumeRace(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	var mu sync.Mutex
	seen := map[cluster.ServiceID]bool{}
	var wg sync.WaitGroup
	for range 6 {
		wg.Go(func() {
			v, err := CreateVolume(fsys, VolumeSpec{Names: 2, Objects: 2})
			if err != nil {
				t.Error(err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			for _, id := range append(append(v.Objects(), v.Names...), v.ID) {
				if seen[id] {
					t.Errorf("%v was given out twice", id)
				}
				seen[id] = true
			}
		})
	}
	wg.Wait()
}

// TestCreateVolumeOnce lets several hosts make the volume of a new cluster at the same time. They
// must not make two.
func TestCreateVolumeOnce(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	var hosts sync.WaitGroup
	for range 6 {
		hosts.Go(func() {
			for {
				v, err := CreateVolume(fsys, VolumeSpec{Names: 2, Objects: 2, Once: true})
				if errors.Is(err, fault.Unavailable) { // another host is still creating the volume
					continue
				}
				// All hosts must get the first volume id.
				if err != nil || v.ID != 0x0100000000000001 {
					t.Errorf("got the volume %s, %v", v.ID, err)
				}
				return
			}
		})
	}
	hosts.Wait()
	volumes, err := Volumes(fsys)
	services, serr := Services(fsys)
	if err != nil || serr != nil || len(volumes) != 1 || len(services) != 4 {
		t.Errorf("got the volumes %v, %v, and the services %v, %v", volumes, err, services, serr)
	}
}

// TestNewestValidVolume checks that LoadVolume skips a newest descriptor that is incomplete or
// damaged, but not one of a newer format.
func TestNewestValidVolume(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	v := mustCreate(t, fsys, 2, 1) // two name servers and one object server
	next := v
	next.Epoch = 2
	next.Slots = slices.Clone(v.Slots)
	next.Slots[0] = 1
	if err := PublishVolume(fsys, next); err != nil {
		t.Fatal(err)
	}
	if err := PublishVolume(fsys, next); !errors.Is(err, fault.Exists) {
		t.Errorf("an epoch twice: got %v", err)
	}

	// Epoch 3 is torn in different ways, so epoch 2 must count.
	third := next
	third.Epoch = 3
	b := third.Append(nil)
	torn := VolumeDir(v.ID) + "/" + epochName(3)
	// The content "damaged" is a copy of b with one bit of the last byte flipped.
	for name, content := range map[string][]byte{"empty": nil, "half": b[:len(b)/2],
		"damaged": append(b[:len(b)-1:len(b)-1], b[len(b)-1]^1)} {
		if err := createFile(fsys, torn, content); err != nil {
			t.Fatal(err)
		}
		if got, err := LoadVolume(fsys, v.ID); err != nil || got.Epoch != 2 || got.Slots[0] != 1 {
			t.Errorf("%s: got epoch %v, %v, want 2", name, got.Epoch, err)
		}
		if err := fsys.Remove(torn); err != nil {
			t.Fatal(err)
		}
	}
	// A newer version must not be skipped.
	newer := control.Kind{Name: "volume", Version: len(volumeKinds) + 1}
	if err := createFile(fsys, torn, control.Append(nil, newer, third)); err != nil {
		t.Fatal(err)
	}
	if _, err := LoadVolume(fsys, v.ID); !errors.Is(err, fault.NotSupported) {
		t.Errorf("newer version: got %v", err)
	}
}

// TestIncompleteVolume checks that a volume whose only descriptor is incomplete does not exist,
// unless one of its services has served.
func TestIncompleteVolume(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	v := mustCreate(t, fsys, 1, 1) // one name server and one object server
	name := VolumeDir(v.ID) + "/" + epochName(1)
	b := v.Append(nil)
	for what, content := range map[string][]byte{"empty": nil, "half": b[:len(b)/2], "zeros": make([]byte, len(b))} {
		if err := errors.Join(fsys.Remove(name), createFile(fsys, name, content)); err != nil {
			t.Fatal(err)
		}
		if _, err := LoadVolume(fsys, v.ID); !errors.Is(err, fault.NotFound) {
			t.Errorf("%s: got %v, want NotFound", what, err)
		}
	}

	// Once a service has served, the incomplete descriptor counts as damage.
	if err := PublishServed(fsys, v.ID, ns0, 1); err != nil {
		t.Fatal(err)
	}
	if _, err := LoadVolume(fsys, v.ID); !errors.Is(err, fault.Corrupt) || !strings.Contains(err.Error(), name) {
		t.Errorf("a service has served: got %v, want Corrupt", err)
	}
}

// claim creates the claim of generation g of a service. The file is not synced.
func claim(t testing.TB, fsys fsbackend.FS, id cluster.ServiceID, g uint64) {
	t.Helper()
	dir := ServiceDir(id) + "/" + fsbackend.GenDir
	if err := fsys.MkdirAll(dir); err != nil {
		t.Fatal(err)
	}
	f, err := fsys.Create(dir + "/" + fsbackend.GenerationName(g) + claimSuffix)
	if err != nil {
		t.Fatal(err)
	}
	_ = f.Close()
}

// TestOwner checks what ReadOwner returns as a service is claimed and its owner is published. It
// also checks that invalid owners are refused.
func TestOwner(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	dir := ServiceDir(ns0)
	if _, err := ReadOwner(fsys, dir); !errors.Is(err, fault.NotFound) {
		t.Errorf("no service: got %v", err)
	}

	// Generation 12 claims the service, and then publishes its owner file.
	want := sampleOwner()
	claim(t, fsys, ns0, 12)
	if _, err := ReadOwner(fsys, dir); !errors.Is(err, fault.Unavailable) {
		t.Errorf("claimed, not published: got %v", err)
	}
	if err := PublishOwner(fsys, dir, want); err != nil {
		t.Fatal(err)
	}
	if got, err := ReadOwner(fsys, dir); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
	if err := PublishOwner(fsys, dir, want); !errors.Is(err, fault.Exists) {
		t.Errorf("published twice: got %v", err)
	}
	// After a newer claim, the older owner does not count any more. That also holds when the new
	// generation's number has more digits.
	claim(t, fsys, ns0, 10_000_000_000)
	if _, err := ReadOwner(fsys, dir); !errors.Is(err, fault.Unavailable) {
		t.Errorf("newer claim: got %v", err)
	}
	// Other names do not count as claims.
	for _, n := range []string{"99.claim", "+0000000099.claim", "x.claim", "99999999999999999999999.claim",
		"0000000000.claim"} {
		if err := createFile(fsys, dir+"/gen/"+n, nil); err != nil {
			t.Fatal(err)
		}
	}
	if g, err := highestClaim(fsys, dir); err != nil || g != 10_000_000_000 {
		t.Errorf("got %v, %v", g, err)
	}
	// An owner file in the directory of another service is refused.
	claim(t, fsys, ns0+1, 12)
	gen := fsbackend.GenerationDir(ServiceDir(ns0+1), 12)
	if err := fsys.MkdirAll(gen); err != nil {
		t.Fatal(err)
	}
	if err := createFile(fsys, gen+"/"+fsbackend.OwnerName, want.Append(nil)); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadOwner(fsys, ServiceDir(ns0+1)); !errors.Is(err, fault.Corrupt) {
		t.Errorf("misplaced: got %v", err)
	}

	// An owner needs a service, a generation, and an address without spaces or line breaks.
	for _, bad := range []Owner{{}, {Service: 1, Generation: 1}, {Service: 1, Generation: 1,
		Addresses: []string{"a b"}}, {Service: 1, Generation: 1, Addresses: []string{"a\n"}}} {
		if err := PublishOwner(fsys, dir, bad); !errors.Is(err, fault.Invalid) {
			t.Errorf("%+v: got %v", bad, err)
		}
	}
}

// TestHost checks that PublishHost writes the file "host" of a service, also if it exists with the
// same or another content.
func TestHost(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	mustCreate(t, fsys, 1, 1) // one name server and one object server
	for _, h := range []cluster.HostID{1, 1, 0xabcdef} {
		if err := PublishHost(fsys, ServiceDir(ns0), h); err != nil {
			t.Fatal(err)
		}
		if b, err := readFile(fsys, ServiceDir(ns0)+"/host"); err != nil || string(b) != h.String()+"\n" {
			t.Errorf("got %q, %v, want %v", b, err, h)
		}
	}
}

// TestPlantedLinks checks that symbolic links are refused, for the owner file and for the
// directories above it.
func TestPlantedLinks(t *testing.T) {
	t.Parallel()
	for _, plant := range []string{"services/" + ns0.String() + "/gen/0000000012/owner",
		"services/" + ns0.String() + "/gen/0000000012", "services/" + ns0.String() + "/gen", "services/" + ns0.String(),
		"services"} {
		t.Run(filepath.Base(plant), func(t *testing.T) {
			t.Parallel()
			outside := t.TempDir()
			root := t.TempDir()
			// Both directories get a valid owner. Then one path of root becomes a link to outside.
			for _, r := range []string{outside, root} {
				fsys, err := fsbackend.NewOS(r)
				if err != nil {
					t.Fatal(err)
				}
				claim(t, fsys, ns0, 12)
				if err := PublishOwner(fsys, ServiceDir(ns0), sampleOwner()); err != nil {
					t.Fatal(err)
				}
			}
			if err := os.RemoveAll(filepath.Join(root, plant)); err != nil {
				t.Fatal(err)
			}
			if err := os.Symlink(filepath.Join(outside, plant), filepath.Join(root, plant)); err != nil {
				t.Fatal(err)
			}
			fsys, err := fsbackend.NewOS(root)
			if err != nil {
				t.Fatal(err)
			}
			if o, err := ReadOwner(fsys, ServiceDir(ns0)); err == nil {
				t.Errorf("a planted link was followed to %+v", o)
			}
		})
	}
}

// TestPlacementIsFixed compares slots with a golden file, because they must never change.
func TestPlacementIsFixed(t *testing.T) {
	t.Parallel()
	// The slots in volumes whose buckets use all slots.
	var p strings.Builder
	for _, key := range []string{"", "a", "a/b", "a/c", "a//b", "a/b/", "\x00\xff/x", strings.Repeat("k", 1024)} {
		for _, b := range []cluster.BucketID{1, 0xfedcba9876543210} {
			fmt.Fprintf(&p, "key %v %.20q slot %d\n", b, key, SlotOfKey(b, key))
		}
	}
	for _, n := range []string{"bucket", "another.bucket", "/u/0000000000000001", "/u/x", "/tmp/1"} {
		fmt.Fprintf(&p, "bucket %q slot %d, record slot %d\n", n, SlotOfBucket(n), SlotOfRecord(n))
	}
	golden(t, "placement.txt", []byte(p.String()))

	// The slots in volumes whose buckets use bucketSlots slots each.
	p.Reset()
	for _, key := range []string{"", "a", "a/b", "a/c", "a//b", "a/b/", "\x00\xff/x", strings.Repeat("k", 1024)} {
		for _, b := range []cluster.BucketID{1, 0xfedcba9876543210} {
			slot := KeyPlacement(bucketSlots).SlotOf(b, key)
			all := KeyPlacement(bucketSlots).SlotsOf(b)
			if !all.Has(slot) || all.Len() != bucketSlots {
				t.Errorf("slot %d is not one of the %d slots of bucket %v", slot, all.Len(), b)
			}
			fmt.Fprintf(&p, "key %v %.20q slot %d\n", b, key, slot)
		}
	}
	golden(t, "placement-64.txt", []byte(p.String()))
	// This is the published check value of XXH64 with seed 0.
	if got := xxhash.Sum64String(""); got != 0xef46db3751d8e999 {
		t.Errorf("XXH64 of nothing is %x", got)
	}
	if SlotOfKey(1, "a/b") != SlotOfKey(1, "a/c") || SlotOfRecord("/u/a") != SlotOfRecord("/u/b") {
		t.Error("names of one directory are on different slots")
	}
}

// TestPartnersStay checks that adding a name server to a volume does not change the partners of the
// other name servers.
func TestPartnersStay(t *testing.T) {
	t.Parallel()
	before := movedVolume()
	after := grownVolume() // has the additional name server ns0+3
	for _, id := range before.Names {
		next, previous, ok := before.Partners(id)
		newNext, newPrevious, newOK := after.Partners(id)
		if newNext != next || newPrevious != previous || !ok || !newOK {
			t.Errorf("partners of %s: %s and %s, before %s and %s", id, newNext, newPrevious, next, previous)
		}
	}
	if next, _, ok := after.Partners(ns0 + 3); ok {
		t.Errorf("the new name server has no records, but the partner %s", next)
	}
}
