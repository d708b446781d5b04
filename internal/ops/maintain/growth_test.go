package maintain

import (
	"context"
	"slices"
	"testing"

	"ostor/discovery"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// TestServersToAdd checks how many object servers a storage class gets, if each server should have
// at most 1000 bytes.
func TestServersToAdd(t *testing.T) {
	t.Parallel()
	const limit = 1000
	for _, tc := range []struct {
		total                        int64
		have, maxCount, atOnce, want int
	}{
		{2000, 2, 100, 1, 0}, {2001, 2, 100, 1, 1}, {5000, 2, 100, 1, 1}, {5000, 2, 100, 9, 3}, {5000, 2, 4, 9, 2},
		{5000, 5, 4, 9, 0}, {5000, 6, 100, 9, 0},
	} {
		if got := serversToAdd(tc.total, limit, tc.have, tc.maxCount, tc.atOnce); got != tc.want {
			t.Errorf("%+v: %d", tc, got)
		}
	}
}

// TestGrowClass fills the object servers of a volume. Only the first server may add servers. It
// adds one at a time, and only when all present servers answer.
func TestGrowClass(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	v, err := discovery.CreateVolume(fsys, discovery.VolumeSpec{Names: 1, Objects: 2})
	if err != nil {
		t.Fatal(err)
	}
	sizes := map[cluster.ServiceID]int64{v.Objects()[0]: 900e9, v.Objects()[1]: 900e9}
	// grow runs the Grower of one server, and checks how many servers that Grower adds. The
	// argument "self" is the index of the server.
	grow := func(self, want int) {
		t.Helper()
		top, err := discovery.New(discovery.Options{FS: fsys, Volume: v.ID})
		if err != nil {
			t.Fatal(err)
		}
		defer top.Close()
		g := Grower{FS: fsys, Topology: top, Self: top.Volume().Objects()[self],
			Attributes: func(context.Context, string) (discovery.Attributes, error) {
				return discovery.Attributes{}, nil
			},
			Size: func(_ context.Context, id cluster.ServiceID) (int64, error) {
				n, runs := sizes[id]
				if !runs {
					return 0, fault.New(fault.Unavailable, "it starts")
				}
				return n, nil
			}}
		added, err := g.grow(t.Context())
		if err != nil || len(added) != want {
			t.Errorf("added %v, %v; want %d servers", added, err, want)
		}
		v, err = discovery.LoadVolume(fsys, v.ID)
		if err != nil {
			t.Fatal(err)
		}
	}
	set := func(key, value string) {
		t.Helper()
		if _, err := discovery.PutSettings(fsys, discovery.Setting{Key: key, Value: value}); err != nil {
			t.Fatal(err)
		}
	}
	const first, second = 0, 1 // the indexes of the servers

	// Both servers are below the default limit of 1000 GB.
	set(discovery.SettingGrow, "1")
	grow(first, 0)

	// Above the limit, the first server adds one server, and the second adds none.
	sizes[v.Objects()[0]] = 2000e9
	sizes[v.Objects()[1]] = 1900e9
	grow(second, 0)
	grow(first, 1)

	// The next server is added only once the new one answers.
	grow(first, 0)
	sizes[v.Objects()[2]] = 0
	grow(first, 1)
	sizes[v.Objects()[3]] = 0
	grow(first, 0) // The average of 975 GB is below the limit.

	// With growth turned off, even a much lower limit adds nothing.
	set(discovery.SettingMaxSize, "100")
	set(discovery.SettingGrow, "0")
	grow(first, 0)
}

// TestInterrupted repeats an add-services that was interrupted before the configuration had the new
// servers.
func TestInterrupted(t *testing.T) {
	t.Parallel()
	v := &discovery.Volume{Names: []cluster.ServiceID{1, 2, 3}, Classes: []discovery.ObjectClass{
		{Servers: []cluster.ServiceID{11, 12}}, {Class: 1, Servers: []cluster.ServiceID{13}}}}
	known := []cluster.ServiceID{1, 2, 11, 13} // The configuration lacks the servers 3 and 12.
	for _, tc := range []struct {
		g    discovery.Growth
		want []cluster.ServiceID
	}{
		// The missing servers are returned only if the growth asks for exactly as many.
		{discovery.Growth{Names: 1, Objects: 1}, []cluster.ServiceID{3, 12}},
		{discovery.Growth{Names: 2, Objects: 1}, nil},
		{discovery.Growth{Names: 1, Objects: 1, Class: 1}, nil},
		{discovery.Growth{Names: 1, Class: 1}, []cluster.ServiceID{3}},
	} {
		if got := interrupted(v, known, tc.g); !slices.Equal(got, tc.want) {
			t.Errorf("%d name servers, %d object servers of class %d: %v, want %v", tc.g.Names, tc.g.Objects,
				tc.g.Class, got, tc.want)
		}
	}
}
