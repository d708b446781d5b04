package discovery

import (
	"errors"
	"os"
	"reflect"
	"slices"
	"sync"
	"testing"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/control/format1"
)

// goldenOfFormat1 returns a file that 0.1.0 has written.
func goldenOfFormat1(t *testing.T, name string) []byte {
	t.Helper()
	b, err := os.ReadFile("../internal/control/format1/testdata/golden/v1/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// TestFilesOfFormat1 checks that the control files that release 0.1.0 has written still decode to
// the same values.
func TestFilesOfFormat1(t *testing.T) {
	t.Parallel()
	check := func(name string, got any, err error, want any) {
		t.Helper()
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v; want %+v", name, got, err, want)
		}
	}
	v, err := DecodeVolume(goldenOfFormat1(t, "volume"))
	want := sampleVolume()
	want.Epoch = 1
	check("volume", v, err, want)
	o, err := DecodeOwner(goldenOfFormat1(t, "owner"))
	check("owner", o, err, sampleOwner())
	h, err := DecodeHeartbeat(goldenOfFormat1(t, "heartbeat"))
	check("heartbeat", h, err, *sampleHeartbeat())
	h, err = DecodeHeartbeat(goldenOfFormat1(t, "heartbeat-bare"))
	check("heartbeat-bare", h, err, Heartbeat{Host: 1, Boot: 1, Seq: 1, Wall: epochTime().UTC(), Leaving: true})
	s, err := DecodeSettings(goldenOfFormat1(t, "settings"))
	check("settings", s, err, Settings{Epoch: 1, values: sampleSettings().values})
}

// plant writes a file durably.
func plant(t *testing.T, fsys fsbackend.FS, dir, name string, content []byte) {
	t.Helper()
	if err := errors.Join(makeDir(fsys, dir), createFile(fsys, dir+"/"+name, content)); err != nil {
		t.Fatal(err)
	}
}

// volumeOfFormat1 returns a file system with sampleVolume, as 0.1.0 has left it.
func volumeOfFormat1(t *testing.T) *memfs.FS {
	t.Helper()
	fsys := memfs.New()
	plant(t, fsys, VolumeDir(vol1), epochName(1), goldenOfFormat1(t, "volume"))
	return fsys
}

// checkVolume checks that the volume still loads as sampleVolume. fenced reports whether ostor
// 0.1.0 would refuse the volume.
func checkVolume(t *testing.T, fsys fsbackend.FS) (fenced bool) {
	t.Helper()
	got, err := LoadVolume(fsys, vol1)
	want := sampleVolume()
	want.Epoch = got.Epoch
	want.Created = got.Created
	want.Leaving = got.Leaving
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("the volume has changed: %v", err)
	}

	// ostor 0.1.0 uses the newest intact descriptor in its own format. If there is none, it cannot
	// open the volume either.
	epochs, _ := volumeEpochs(fsys, vol1)
	for _, e := range slices.Backward(epochs) {
		// format1.Kind returns "" for a file that is not in the format of 0.1.0.
		if _, b, err := readDescriptor(fsys, vol1, e); err == nil && format1.Kind(b) != "" {
			return !format1.NeedsFence(b)
		}
	}
	return true
}

// checkNextStart starts a service of the volume. Afterwards ostor 0.1.0 must refuse the volume, and
// no descriptor may be torn.
func checkNextStart(t *testing.T, fsys fsbackend.FS) {
	t.Helper()
	checkVolume(t, fsys)
	const generation = 9
	if err := PublishServed(fsys, vol1, ns0, generation); err != nil {
		t.Fatal(err)
	}
	if !checkVolume(t, fsys) {
		t.Error("0.1.0 still opens the volume")
	}
	epochs, _ := volumeEpochs(fsys, vol1)
	for _, e := range epochs {
		if _, _, err := readDescriptor(fsys, vol1, e); err != nil {
			t.Error(err)
		}
	}
}

// TestFenceIsMadeOnce checks that the first start of a service, and no read, publishes the
// descriptor that ostor 0.1.0 refuses. Later starts must add no epoch.
func TestFenceIsMadeOnce(t *testing.T) {
	t.Parallel()
	fsys := volumeOfFormat1(t)
	// checkVolume loads the volume, and returns true if ostor 0.1.0 would refuse that volume.
	if checkVolume(t, fsys) {
		t.Error("reading the volume has made a fence")
	}
	checkNextStart(t, fsys)
	if err := PublishServed(fsys, vol1, os0, 1); err != nil {
		t.Fatal(err)
	}
	if epochs, _ := volumeEpochs(fsys, vol1); len(epochs) != 2 {
		t.Errorf("the volume has the epochs %d, want the epoch of 0.1.0 and one fence", epochs)
	}
}

// TestFenceWithPowerCuts cuts the power before and after each sync of [fence], which closes a
// volume to ostor 0.1.0. The next start must find the volume unchanged, and complete that work.
func TestFenceWithPowerCuts(t *testing.T) {
	t.Parallel()
	fsys := volumeOfFormat1(t)
	var cuts []*memfs.FS
	var mu sync.Mutex // several goroutines sync directories at the same time
	// cut saves several states in which a power cut at this moment could leave the file system.
	cut := func(string, string) {
		mu.Lock()
		defer mu.Unlock()
		cuts = append(cuts, fsys.CrashClone(memfs.Nothing), fsys.CrashClone(memfs.Everything))
		for seed := range uint64(3) {
			cuts = append(cuts, fsys.CrashClone(memfs.Some(seed)))
		}
	}
	fsys.BeforeSync(cut)
	fsys.OnSync(cut)
	if err := fence(fsys, vol1); err != nil || len(cuts) == 0 {
		t.Fatalf("%d power cuts: %v", len(cuts), err)
	}
	if !checkVolume(t, fsys.CrashClone(memfs.Nothing)) {
		t.Error("the fence is not durable")
	}
	for _, after := range cuts {
		checkNextStart(t, after)
	}
}

// TestFenceWithErrors lets each operation of [fence] fail in turn. Either fence returns an error,
// or ostor 0.1.0 refuses the volume. The next start must complete the work.
func TestFenceWithErrors(t *testing.T) {
	t.Parallel()
	faultfs.Each(faultfs.All, func() fsbackend.FS { return volumeOfFormat1(t) }, func(f *faultfs.FS, n int) {
		err := fence(f, vol1)
		f.Clear()
		if fenced := checkVolume(t, f); err == nil && !fenced {
			t.Errorf("operation %d has failed: there is neither an error nor a fence", n)
		}
		checkNextStart(t, f)
	})
}

// TestFenceOnFullStorage checks that [fence] neither fails nor leaves a file on a full storage, and
// that the first start with free space closes the volume to ostor 0.1.0.
func TestFenceOnFullStorage(t *testing.T) {
	t.Parallel()
	fsys := volumeOfFormat1(t)
	fsys.SetCapacity(fsys.Used())
	if err := fence(fsys, vol1); err != nil {
		t.Errorf("a full storage keeps the service from starting: %v", err)
	}
	if epochs, _ := volumeEpochs(fsys, vol1); len(epochs) != 1 {
		t.Errorf("the volume has the epochs %d, want only the epoch of 0.1.0", epochs)
	}
	fsys.SetCapacity(1 << 30)
	checkNextStart(t, fsys)
}

// TestFenceOfSeveralHosts starts services of a volume of ostor 0.1.0 on several hosts, while
// another host changes the volume. Afterwards 0.1.0 must refuse the volume, and the change must not
// be lost.
func TestFenceOfSeveralHosts(t *testing.T) {
	t.Parallel()
	for range 10 {
		fsys := volumeOfFormat1(t)
		var hosts sync.WaitGroup
		errs := make([]error, 4) // one for each of the three name servers, and one for ChangeVolume
		for i, id := range sampleVolume().Names {
			hosts.Go(func() { errs[i] = PublishServed(fsys, vol1, id, 1) })
		}
		_, errs[3] = ChangeVolume(fsys, vol1, func(v *Volume) error {
			v.Leaving = []cluster.ServiceID{os0}
			return nil
		})
		hosts.Wait()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
		if v, _ := LoadVolume(fsys, vol1); !checkVolume(t, fsys) || !v.IsLeaving(os0) {
			t.Fatalf("the fence or the change is lost: epoch %d has the leaving servers %v", v.Epoch, v.Leaving)
		}
	}
}
