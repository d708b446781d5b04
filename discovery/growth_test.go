package discovery

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/testseed"
)

// noAttributes is a Growth.Attributes that gives the new directories no attributes.
func noAttributes(string) (Attributes, error) { return Attributes{}, nil }

// TestAddServices adds servers to a volume of two name servers and one object server.
func TestAddServices(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	before := mustCreate(t, fsys, 2, 1) // two name servers and one object server
	v, added, err := AddServices(fsys, before.ID, Growth{Names: 1, Objects: 2,
		Attributes: func(text string) (Attributes, error) { return Attributes{Text: text + "replicas=3"}, nil }})
	// The ids of added servers have the number of the volume in their upper bits.
	want := []cluster.ServiceID{ns0 + 1<<32, added0, added0 + 1}
	if err != nil || !slices.Equal(added, want) || len(v.Names) != 3 || len(v.Class(0)) != 3 {
		t.Fatalf("added %v to %s, %v; want %v", added, v.ID, err, want)
	}
	// The descriptor must have the format version 3, so that older programs refuse the volume.
	if !slices.Equal(v.Slots, before.Slots) || !slices.Equal(v.KeySlots, before.KeySlots) || v.version() != 3 {
		t.Error("slots have moved, or older programs would use the volume")
	}
	if next, _, ok := v.Partners(ns0); !ok || next != ns0+1 {
		t.Errorf("partner %s: copies of records would have to move", next)
	}
	for _, id := range added {
		if of, err := VolumeOf(fsys, id); err != nil || of != v.ID {
			t.Errorf("service %s belongs to volume %s, %v", id, of, err)
		}
		if a, err := AttributesOf(fsys, id); err != nil || a != "replicas=3" {
			t.Errorf("service %s has attributes %q, %v", id, a, err)
		}
	}

	// A refused growth leaves no services behind.
	all, err := Services(fsys)
	if err != nil {
		t.Fatal(err)
	}
	refused := errors.New("refused")
	for _, tc := range []struct {
		g    Growth
		want error
	}{
		{Growth{}, fault.Invalid}, {Growth{Objects: 1, Class: 1}, fault.NotFound},
		// With the three name servers that exist, 1022 more are one more than MaxServers.
		{Growth{Names: 1022}, fault.TooLarge},
		{Growth{Names: 1, Allow: func(*Volume) error { return refused }}, refused},
	} {
		tc.g.Attributes = noAttributes
		if _, _, err := AddServices(fsys, v.ID, tc.g); !errors.Is(err, tc.want) {
			t.Errorf("%+v: %v, want %v", tc.g, err, tc.want)
		}
	}
	if after, err := Services(fsys); err != nil || !slices.Equal(after, all) {
		t.Errorf("services %v, %v; want %v", after, err, all)
	}
}

// TestAddServicesTogether checks that no server is lost when two hosts add servers at the same
// time. The second host changes the volume during the first host's initial check, or during its
// write.
func TestAddServicesTogether(t *testing.T) {
	t.Parallel()
	// AddServices calls Allow twice: in its initial check, and while it writes the descriptor.
	for _, disturbedCall := range []int{1, 2} {
		fsys := memfs.New()
		v := mustCreate(t, fsys, 1, 1) // one name server and one object server
		calls := 0
		_, first, err := AddServices(fsys, v.ID, Growth{Objects: 2, Attributes: noAttributes,
			Allow: func(*Volume) error {
				calls++
				if calls != disturbedCall {
					return nil
				}
				_, second, err := AddServices(fsys, v.ID, Growth{Objects: 1, Names: 1, Attributes: noAttributes})
				if err != nil || len(second) != 2 {
					t.Errorf("added %v, %v", second, err)
				}
				return err
			}})
		if err != nil {
			t.Fatal(err)
		}
		v, err = LoadVolume(fsys, v.ID)
		// The volume must have four object servers: one from its creation, two from the first host,
		// and one from the second host.
		if err != nil || len(v.Class(0)) != 4 || len(v.Names) != 2 || !slices.Contains(v.Class(0), first[1]) {
			t.Errorf("call %d: %+v, %v", disturbedCall, v.Classes, err)
		}
	}
}

// TestPublishServersAgain checks that new servers are kept when their change must be repeated,
// because another host has published a descriptor without them.
func TestPublishServersAgain(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	v := mustCreate(t, fsys, 1, 1) // one name server and one object server

	// Right after AddClass has written epoch 2, the other host writes epoch 3, with its own server
	// in the class but without ours.
	const (
		class   = 1
		servers = 2
	)
	late := &lateWriter{FS: fsys}
	// AddClass calls Set while it creates the servers, before it writes epoch 2. The test uses Set
	// only to prepare the other host's write.
	got, err := AddClass(late, v.ID, class, servers, Attributes{Set: func(string) error {
		late.write = func() {
			other := v
			other.Epoch = 3
			other.add(class, []cluster.ServiceID{os0 + 9})
			if err := createFile(fsys, VolumeDir(v.ID)+"/"+epochName(3), other.Append(nil)); err != nil {
				t.Error(err)
			}
		}
		return nil
	}})
	if err != nil || !slices.Equal(got.Class(class), []cluster.ServiceID{os0 + 9, added0, added0 + 1}) {
		t.Errorf("%+v, %v", got.Classes, err)
	}
	for _, id := range []cluster.ServiceID{added0, added0 + 1} {
		if _, err := VolumeOf(fsys, id); err != nil {
			t.Error(err)
		}
	}
}

// lateWriter calls write once, right after epoch 2 of the volume has been written.
type lateWriter struct {
	fsbackend.FS
	write func()
}

// SyncDir syncs a directory. The first time that the directory has the file of epoch 2, SyncDir
// also calls l.write, if that is set.
func (l *lateWriter) SyncDir(name string) error {
	err := l.FS.SyncDir(name)
	_, statErr := l.FS.Stat(name + "/" + epochName(2))
	if l.write != nil && statErr == nil {
		l.write()
		l.write = nil
	}
	return err
}

// TestSetNames changes the list of name servers at random. Each slot must keep its name server.
func TestSetNames(t *testing.T) {
	t.Parallel()
	r := testseed.Rand(t)
	for range 200 {
		v := randomVolume(r, 1+r.IntN(20))
		// owners returns the name server of each slot of a table.
		owners := func(table []uint16) (all []cluster.ServiceID) {
			for _, at := range table {
				all = append(all, v.Names[at])
			}
			return all
		}
		records := owners(v.Slots)
		keys := owners(v.KeySlots)
		// Remove some of the name servers without slots, and add some others.
		kept := slices.DeleteFunc(slices.Clone(v.Names), func(id cluster.ServiceID) bool {
			return !slices.Contains(records, id) && !slices.Contains(keys, id) && r.IntN(2) == 0
		})
		var added []cluster.ServiceID
		for range r.IntN(5) {
			added = append(added, ns0+cluster.ServiceID(r.IntN(100)))
		}
		v.setNames(union(kept, added))
		if !slices.Equal(owners(v.Slots), records) || !slices.Equal(owners(v.KeySlots), keys) {
			t.Fatal("a slot has another name server")
		}
	}
}

// randomVolume returns a volume whose slots belong to some of n name servers.
func randomVolume(r *rand.Rand, n int) *Volume {
	v := &Volume{Slots: make([]uint16, Slots), KeySlots: make([]uint16, Slots)}
	for len(v.Names) < n {
		v.Names = union(v.Names, []cluster.ServiceID{ns0 + cluster.ServiceID(r.IntN(100))})
	}

	// One server has all records. The slots of keys are divided into ranges, one for each of some
	// servers. A third of these slots then go to a random one of those servers.
	some := r.Perm(n)[:1+r.IntN(n)]
	for i := range v.Slots {
		v.Slots[i] = uint16(some[0])
		v.KeySlots[i] = uint16(some[i*len(some)/Slots])
		if r.IntN(3) == 0 {
			v.KeySlots[i] = uint16(some[r.IntN(len(some))])
		}
	}
	return v
}

// TestNewServers adds servers while a gateway runs. The new object server must get no objects
// before it serves. The new name server must be visited by EachNameServer and listed by
// NameServers, but must not be asked for records.
func TestNewServers(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	v := mustCreate(t, fsys, 1, 1) // one name server and one object server
	o := (&network{}).options(fsys)
	o.PollEvery = time.Millisecond
	tp, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	defer tp.Close()

	// Add the servers while EachNameServer calls the first name server.
	asked := 0
	err = tp.EachNameServer(func(cluster.NameServer) error {
		asked++
		if asked == 1 {
			_, _, err := AddServices(fsys, v.ID, Growth{Names: 1, Objects: 1, Attributes: noAttributes})
			return err
		}
		return nil
	})
	all, aerr := tp.NameServers()
	some, serr := tp.RecordServers()
	if err := errors.Join(err, aerr, serr); err != nil || asked != 2 || len(all) != 2 || len(some) != 1 {
		t.Fatalf("asked %d of %d name servers, %d of them for records: %v", asked, len(all), len(some), err)
	}
	// placedOnNew reports whether any of 50 objects goes to the new object server, added0. An error
	// counts as true too.
	placedOnNew := func() bool {
		for seed := range uint64(50) {
			if id, err := tp.PlaceObject(0, seed); err != nil || id == added0 {
				return true
			}
		}
		return false
	}
	if placedOnNew() {
		t.Fatal("an object goes to a server that does not run yet")
	}
	if err := PublishServed(fsys, v.ID, added0, 1); err != nil {
		t.Fatal(err)
	}
	for !placedOnNew() { // until a poll finds that the server has served
		time.Sleep(time.Millisecond)
	}
}

// TestGrowOldVolume adds a name server to a volume of ostor 0.1.0. Listings must not ask the new
// server, which has no slots.
func TestGrowOldVolume(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	v := mustCreate(t, fsys, 2, 1) // two name servers and one object server
	// Release 0.1.0 knows no slot table for keys, and spreads each bucket over all slots.
	_, err := ChangeVolume(fsys, v.ID, func(v *Volume) error {
		v.KeySlots = nil
		v.BucketSlots = 0
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := AddServices(fsys, v.ID, Growth{Names: 1, Attributes: noAttributes}); err != nil {
		t.Fatal(err)
	}
	tp, err := New((&network{}).options(fsys))
	if err != nil {
		t.Fatal(err)
	}
	defer tp.Close()
	const bucket = 1
	if shares, err := tp.Shares(bucket); err != nil || len(shares) != 2 {
		t.Errorf("a listing asks %d name servers, %v; want 2", len(shares), err)
	}
}

// TestSendToNew sends slots to a name server that the known descriptor does not have yet.
func TestSendToNew(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	v := mustCreate(t, fsys, 1, 1) // one name server and one object server
	o := (&network{}).options(fsys)
	o.PollEvery = time.Hour
	o.RetryFor = time.Millisecond
	tp, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	defer tp.Close()
	_, added, err := AddServices(fsys, v.ID, Growth{Names: 1, Attributes: noAttributes})
	if err != nil {
		t.Fatal(err)
	}
	// The new server does not run, so the error is fault.Unavailable, after which a sender retries.
	// A server that does not exist gives fault.Invalid.
	if _, err := tp.SendSlots(t.Context(), added[0], cluster.SlotMessage{}); !errors.Is(err, fault.Unavailable) {
		t.Error(err)
	}
	if _, err := tp.SendSlots(t.Context(), added[0]+1, cluster.SlotMessage{}); !errors.Is(err, fault.Invalid) {
		t.Error(err)
	}
}

// TestRemoveName removes a name server from the descriptor, and checks that this is refused while
// the server is still needed.
func TestRemoveName(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	v := mustCreate(t, fsys, 1, 1) // one name server and one object server
	v, added, err := AddServices(fsys, v.ID, Growth{Names: 2, Attributes: noAttributes})
	if err != nil {
		t.Fatal(err)
	}
	id := added[0]
	oldEpoch := v.Epoch
	newestEpoch := func() cluster.Epoch {
		v, err := LoadVolume(fsys, v.ID)
		if err != nil {
			t.Fatal(err)
		}
		return v.Epoch
	}
	expect := func(what string, err, want error) {
		t.Helper()
		if !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", what, err, want)
		}
	}

	// A server can be dropped only while it is marked as leaving, and only with the newest epoch.
	expect("a name server with records", MarkName(fsys, v.ID, ns0), fault.Precondition)
	expect("an unknown one", MarkName(fsys, v.ID, ns0+5), fault.NotFound)
	expect("one that was not marked", DropName(fsys, v.ID, id, newestEpoch()), fault.Busy)
	expect("mark", MarkName(fsys, v.ID, id), nil)
	expect("mark again", MarkName(fsys, v.ID, id), nil)
	expect("an old check", DropName(fsys, v.ID, id, oldEpoch), fault.Busy)
	expect("cancel", KeepName(fsys, v.ID, id), nil)
	expect("after the cancellation", DropName(fsys, v.ID, id, newestEpoch()), fault.Busy)
	expect("mark", MarkName(fsys, v.ID, id), nil)

	// Give slot 7 to the leaving server, and slot 8 to the other added one. The values in the table
	// are indexes in v.Names.
	_, err = ChangeVolume(fsys, v.ID, func(v *Volume) error {
		v.KeySlots = slices.Clone(v.KeySlots)
		v.KeySlots[7] = 1
		v.KeySlots[8] = 2
		return nil
	})
	expect("slots", err, nil)
	expect("a server with slots", DropName(fsys, v.ID, id, newestEpoch()), fault.Busy)

	// Without slot 7 the server can be dropped. The other added server keeps slot 8.
	_, err = ChangeVolume(fsys, v.ID, func(v *Volume) error {
		v.KeySlots = slices.Clone(v.KeySlots)
		v.KeySlots[7] = 0
		return nil
	})
	expect("no slots", err, nil)
	expect("drop", DropName(fsys, v.ID, id, newestEpoch()), nil)
	expect("drop again", DropName(fsys, v.ID, id, newestEpoch()), nil)
	v, err = LoadVolume(fsys, v.ID)
	if slots := v.KeySlotsOf(added[1]); err != nil || len(v.Names) != 2 || len(v.Leaving) > 0 || !slots.Has(8) {
		t.Errorf("name servers %v, leaving %v, %v", v.Names, v.Leaving, err)
	}

	// The id of the dropped server is not used again.
	_, again, err := AddServices(fsys, v.ID, Growth{Names: 1, Attributes: noAttributes})
	if err != nil || again[0] <= added[1] {
		t.Errorf("a new name server got the id %v, %v", again, err)
	}
}
