package discovery

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// begin durably creates the claim of generation g of a service.
func begin(t *testing.T, fsys fsbackend.FS, id cluster.ServiceID, g cluster.Generation) {
	t.Helper()
	claim(t, fsys, id, uint64(g))
	if err := errors.Join(fsys.SyncDir(ServiceDir(id)), fsys.SyncDir(ServiceDir(id)+"/"+fsbackend.GenDir)); err != nil {
		t.Fatal(err)
	}
}

// clear removes the files of a service's directory, except those in keep.
func clear(t *testing.T, fsys fsbackend.FS, id cluster.ServiceID, keep ...string) {
	t.Helper()
	for _, dir := range []string{ServiceDir(id) + "/" + fsbackend.GenDir, ServiceDir(id)} {
		names, err := fsys.List(dir)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			if !slices.Contains(keep, name) {
				if err := fsys.Remove(dir + "/" + name); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
}

// TestCheckService checks that a service that has served starts only with the files that it served
// from.
func TestCheckService(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	v := mustCreate(t, fsys, 1, 1) // one name server and one object server
	// check calls CheckService for the name server. If kind is nil, it must return want. Otherwise
	// it must return an error of that kind which names the remedy.
	check := func(what string, want ServiceHistory, kind error) {
		t.Helper()
		p, err := CheckService(fsys, ns0)
		if kind == nil {
			if err != nil || p != want {
				t.Errorf("%s: got %+v, %v; want %+v", what, p, err, want)
			}
			return
		}
		remedy := "accept-loss DIR --service " + ns0.String()
		if !errors.Is(err, kind) || !strings.Contains(err.Error(), remedy) {
			t.Errorf("%s: got %+v, %v; want %v with the remedy", what, p, err, kind)
		}
	}
	check("it never served", ServiceHistory{Volume: v.ID}, nil)

	// The name server serves in generations 1 to 3, and the object server in generations 9 to 11.
	for g := range cluster.Generation(3) {
		begin(t, fsys, ns0, g+1)
		if err := errors.Join(PublishServed(fsys, v.ID, ns0, g+1), PublishServed(fsys, v.ID, os0, g+9)); err != nil {
			t.Fatal(err)
		}
	}
	fsys = fsys.CrashClone(memfs.Nothing)
	check("it has served", ServiceHistory{Volume: v.ID, Generation: 3}, nil)
	// Only one record for each service stays, plus one whose removal the crash may have undone.
	if names, err := fsys.List(VolumeDir(v.ID) + "/" + servedDir); err != nil || len(names) > 3 {
		t.Errorf("of earlier generations: %q, %v", names, err)
	}

	// Each case keeps only some of the service's files, in a copy of the file system. CheckService
	// must refuse the service until a later generation has claimed it and RestoreService has run.
	older := fsbackend.GenerationName(2) + claimSuffix
	for what, keep := range map[string][]string{"nothing is there": nil, "the generations are gone": {volumeName},
		"an older copy":           {volumeName, fsbackend.GenDir, older},
		"the volume file is gone": {fsbackend.GenDir, older, fsbackend.GenerationName(3) + claimSuffix}} {
		whole := fsys
		fsys = fsys.CrashClone(memfs.Everything)
		clear(t, fsys, ns0, keep...)
		check(what, ServiceHistory{}, fault.Precondition)
		if p, _ := CheckService(fsys, ns0); p != (ServiceHistory{v.ID, 3}) {
			t.Errorf("%s: %+v is known", what, p)
		}
		begin(t, fsys, ns0, 4)
		if err := RestoreService(fsys, ns0); err != nil {
			t.Error(err)
		}
		fsys = fsys.CrashClone(memfs.Nothing)
		check(what+", restored by a later generation", ServiceHistory{v.ID, 3}, nil)
		fsys = whole
	}
	if err := RestoreService(fsys, ns0+5); !errors.Is(err, fault.NotFound) {
		t.Errorf("restore of no service: %v", err)
	}
	if _, err := CheckService(fsys, ns0+5); !errors.Is(err, fault.NotFound) {
		t.Errorf("check of no service: %v", err)
	}
}

// TestCheckServiceOfOldVolume checks a volume without any record of served generations. A service
// of such a volume may start, unless its volume file is missing.
func TestCheckServiceOfOldVolume(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	v := mustCreate(t, fsys, 1, 1) // one name server and one object server
	begin(t, fsys, ns0, 7)
	if p, err := CheckService(fsys, ns0); err != nil || p != (ServiceHistory{Volume: v.ID}) {
		t.Errorf("%+v, %v", p, err)
	}
	clear(t, fsys, ns0)
	if _, err := CheckService(fsys, ns0); !errors.Is(err, fault.Precondition) {
		t.Errorf("without its volume file: %v", err)
	}
}

// TestTallyOrphans checks that there is a sum only when every object server of the volume has a
// recent count.
func TestTallyOrphans(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	v := mustCreate(t, fsys, 1, 2) // one name server and two object servers
	now := epochTime()
	// count publishes the count of one server, and returns the sum. Counts are valid for an hour.
	count := func(id cluster.ServiceID, examined, unknown int64) (cluster.OrphanCount, error) {
		return TallyOrphans(fsys, v.ID, Tally{id, now, cluster.OrphanCount{Examined: examined, Unknown: unknown}},
			time.Hour)
	}
	if sum, err := count(os0, 100, 1); !errors.Is(err, fault.Unavailable) ||
		!errors.Is(err, cluster.ErrNotCounted) || !strings.Contains(err.Error(), (os0+1).String()) {
		t.Errorf("the other one has not counted: %+v, %v", sum, err)
	}

	// A new count of a server replaces its former one.
	for range 3 {
		if sum, err := count(os0+1, 10, 2); err != nil || sum != (cluster.OrphanCount{Examined: 110, Unknown: 3}) {
			t.Errorf("%+v, %v", sum, err)
		}
	}
	if sum, err := count(os0, 200, 5); err != nil || sum != (cluster.OrphanCount{Examined: 210, Unknown: 7}) {
		t.Errorf("%+v, %v", sum, err)
	}
	// Each of the two servers keeps its last two counts.
	if names, err := fsys.List(VolumeDir(v.ID) + "/" + orphansDir); err != nil || len(names) > 4 {
		t.Errorf("old counts stay: %q, %v", names, err)
	}
	now = now.Add(2 * time.Hour)
	if sum, err := count(os0, 200, 5); !errors.Is(err, fault.Unavailable) {
		t.Errorf("the other count is old: %+v, %v", sum, err)
	}
	// The directory of the counts does not disturb the loading of the volume.
	if all, err := Volumes(fsys); err != nil || len(all) != 1 {
		t.Errorf("volumes: %v, %v", all, err)
	}
}
