package configuration

import (
	"bytes"
	"errors"
	"flag"
	"os"
	"reflect"
	"slices"
	"testing"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

var rewrite = flag.Bool("rewrite", false, "write the golden file again")

const (
	volume1 = cluster.ServiceID(0x0100000000000001)
	ns0     = cluster.ServiceID(0x0800000000000000)
	os0     = cluster.ServiceID(0x1000000000000000)
	stor1   = "vstorage://stor1/s3-data"
	stor2   = "vstorage://stor2/s3-data"
)

func pointer[T any](v T) *T { return &v }

// host returns a host that mounts a storage, and runs name servers and object servers.
func host(id cluster.HostID, name, storage string) *Host {
	return &Host{ID: id, Name: name, Address: "10.0.0.1:2530", Storage: storage, Roles: []string{RoleObject}}
}

// apply encodes, decodes and applies changes, as a replica would, and returns the last state. All
// changes must be possible.
func apply(t *testing.T, s *State, changes ...Change) *State {
	t.Helper()
	for i := range changes {
		changes[i].Version = ChangeVersion
		changes[i].Time = time.UnixMilli(1790000000123)
		b, err := changes[i].Encode()
		if err != nil {
			t.Fatal(err)
		}
		c, err := DecodeChange(b)
		if err != nil {
			t.Fatal(err)
		}
		s, err = Apply(s, c)
		if err != nil {
			t.Fatalf("change %d: %v", i, err)
		}
	}
	return s
}

// sample returns a configuration with two storages, three hosts, one volume and two gateways.
func sample(t *testing.T) *State {
	t.Helper()
	return apply(
		t,
		nil,
		Change{Create: &Create{
			Secrets: Secrets{AuthorityKey: "key", Password: Password{
				Salt:       []byte("salt"),
				Iterations: 600_000,
				StoredKey:  []byte("stored"),
				ServerKey:  []byte("server"),
			}},
			Authority: Authority{"certificate", []byte("sealed")}, Replica: Replica{1, "10.0.0.1:2531"}}},
		Change{AddStorage: &Storage{stor2}},
		Change{AddStorage: &Storage{stor1}},
		Change{AddHost: host(3, "host512", stor2)},
		Change{AddHost: host(1, "host510", stor1)},
		Change{AddHost: host(2, "host511", stor1)},
		Change{
			AddVolume: &Volume{
				ID:         volume1,
				Storage:    stor1,
				Attributes: "replicas=3",
				Services:   []cluster.ServiceID{ns0, os0},
			},
		},
		Change{AddGateway: &Gateway{Host: 1, Address: "10.0.0.1:9000", Volume: volume1}},
		Change{AddGateway: &Gateway{Host: 2, Address: "10.0.0.1:9000", Volume: volume1}},
		Change{Bind: &Bind{2, []cluster.ServiceID{os0, ns0}}},
	)
}

// TestGolden checks that a published configuration is encoded as its golden file has it, and
// decodes to the same state again.
func TestGolden(t *testing.T) {
	t.Parallel()
	s := sample(t).Public()
	got := s.Append(nil)
	const name = "testdata/golden/v1/configuration"
	if *rewrite {
		if err := os.WriteFile(name, got, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(name)
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %s\nwant %s, %v", got, want, err)
	}
	if back, err := Decode(want); err != nil || !reflect.DeepEqual(back, s) {
		t.Errorf("got %+v, %v", back, err)
	}
}

// TestApply makes valid changes, and checks the resulting states. The original state must not be
// modified.
func TestApply(t *testing.T) {
	t.Parallel()
	s := sample(t)
	before := s.Append(nil)
	// The sample is made of ten changes. The ids of gateways are given out in order, so the id of
	// its second gateway ends in 1.
	if s.Epoch != 10 || s.BoundTo(ns0) != 2 || s.Gateways[1].ID != 0x8000000000000001 {
		t.Errorf("epoch %d, bound to %s, gateways %v", s.Epoch, s.BoundTo(ns0), s.Gateways)
	}

	// Removing host 2 also removes its gateway and its bindings. A new gateway gets an id that was
	// never used.
	after := apply(t, s, Change{RemoveHost: pointer(cluster.HostID(2))})
	if len(after.Gateways) != 1 || len(after.Bindings) != 0 || len(after.Hosts) != 2 {
		t.Errorf("after a host was removed: %+v", after)
	}
	after = apply(t, after, Change{AddGateway: &Gateway{Host: 1, Address: "10.0.0.1:9001", Volume: volume1}})
	if g := after.Gateways[1]; g.ID != 0x8000000000000002 {
		t.Errorf("the id of a removed gateway is used again: %s", g.ID)
	}
	// Host 77 was never added to the configuration, and such a host may have services.
	if after.Wants(2) || !after.Wants(1) || !after.Wants(77) {
		t.Error("only the removed host should have no services")
	}

	// Drain host 1, and then add both hosts again.
	after = apply(t, after, Change{Drain: &Drain{1, true}}, Change{AddHost: host(1, "host510", stor1)},
		Change{AddHost: host(2, "host511", stor1)})
	if after.Wants(1) || !after.Wants(2) {
		t.Error("host 1 is still drained when it is added again, and host 2 is not removed any more")
	}

	// A change that repeats the id of a recent one does nothing.
	again := Change{ID: "x", AddGateway: &Gateway{Host: 1, Address: "10.0.0.1:9002", Volume: volume1}}
	after = apply(t, after, again, again)
	if len(after.Gateways) != 3 {
		t.Errorf("the same change twice: %v", after.Gateways)
	}

	// Each rebuild raises the upper half of the epoch, and leaves only the new replica.
	for _, epoch := range []cluster.Epoch{1<<32 + 1, 2<<32 + 1} {
		after = apply(t, nil, Change{Restore: &Restore{*after, Replica{9, "10.0.0.9:2531"}}})
		if len(after.Replicas) != 1 || after.Replicas[0].Host != 9 || after.Epoch != epoch {
			t.Errorf("restored %+v", after)
		}
	}
	if !bytes.Equal(before, s.Append(nil)) {
		t.Error("a change has modified the state before it")
	}
}

// manyServices returns n ids of object servers that the sample configuration does not use.
func manyServices(n int) (all []cluster.ServiceID) {
	for i := range n {
		all = append(all, cluster.NewServiceID(cluster.TypeObject, uint64(i+100)))
	}
	return all
}

// TestRefused checks the kind of error for each impossible change.
func TestRefused(t *testing.T) {
	t.Parallel()
	s := sample(t)
	for _, tc := range []struct {
		name   string
		change Change
		kind   fault.Kind
	}{
		{"nothing", Change{}, fault.Invalid},
		{"a second cluster", Change{Create: &Create{}}, fault.Exists},
		{"a host of the same name", Change{AddHost: host(7, "host510", stor1)}, fault.Exists},
		{"a host of an unknown storage", Change{AddHost: host(7, "host7", "vstorage://stor3/x")}, fault.NotFound},
		{"an unknown role", Change{AddHost: &Host{ID: 7, Name: "h", Address: "10.0.0.1:1", Roles: []string{"WEB"}}},
			fault.Invalid},
		{"all addresses", Change{AddHost: &Host{ID: 7, Name: "h", Address: "0.0.0.0:2530"}}, fault.Invalid},
		{"no port", Change{AddHost: &Host{ID: 7, Name: "h", Address: "10.0.0.1"}}, fault.Invalid},
		{"bind to another storage", Change{Bind: &Bind{3, []cluster.ServiceID{ns0}}}, fault.Precondition},
		{"bind an unknown service", Change{Bind: &Bind{1, []cluster.ServiceID{ns0 + 5}}}, fault.NotFound},
		{"bind to an unknown host", Change{Bind: &Bind{8, []cluster.ServiceID{ns0}}}, fault.NotFound},
		{"a gateway twice", Change{AddGateway: &Gateway{Host: 1, Address: "10.0.0.1:9000", Volume: volume1}},
			fault.Exists},
		{"a gateway without its storage", Change{AddGateway: &Gateway{Host: 3, Address: "10.0.0.1:9",
			Volume: volume1}}, fault.Precondition},
		{"a volume of another storage again", Change{AddVolume: &Volume{ID: volume1, Storage: stor2}}, fault.Exists},
		{"a service of another volume", Change{AddVolume: &Volume{ID: volume1 + 1, Storage: stor2,
			Services: []cluster.ServiceID{os0}}}, fault.Exists},
		{"a host with too many roles", Change{AddHost: &Host{ID: 7, Name: "h", Address: "10.0.0.1:1",
			Roles: slices.Repeat([]string{RoleObject}, 9)}}, fault.Invalid},
		{"too much", Change{AddVolume: &Volume{ID: volume1 + 1, Storage: stor2,
			Services: manyServices(100_000)}}, fault.TooLarge},
		{"the last replica", Change{RemoveReplica: pointer(cluster.HostID(1))}, fault.Precondition},
		{"a volume with gateways", Change{RemoveVolume: pointer(volume1)}, fault.Precondition},
		// The id of a volume serves here as an id that no gateway has.
		{"an unknown gateway", Change{RemoveGateway: pointer(volume1)}, fault.NotFound},
	} {
		if _, err := Apply(s, &tc.change); !errors.Is(err, tc.kind) {
			t.Errorf("%s: got %v, want %v", tc.name, err, tc.kind)
		}
	}
	if _, err := DecodeChange([]byte(`{"version": 2}`)); !errors.Is(err, fault.NotSupported) {
		t.Errorf("a change of a newer program: %v", err)
	}
}

// FuzzDecode checks that any bytes that decode as a configuration survive encoding and decoding
// again.
func FuzzDecode(f *testing.F) {
	b, err := os.ReadFile("testdata/golden/v1/configuration")
	if err != nil {
		f.Fatal(err)
	}
	f.Add(b)
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := Decode(b)
		if err != nil {
			return
		}
		if again, err := Decode(s.Append(nil)); err != nil || !reflect.DeepEqual(s, again) {
			t.Errorf("got %+v, then %+v, %v", s, again, err)
		}
	})
}

// TestExtendVolume applies extensions from commands that have all read the same state. No extension
// may be lost.
func TestExtendVolume(t *testing.T) {
	t.Parallel()
	s := sample(t)
	after := apply(t, s, Change{ExtendVolume: &Extension{Volume: volume1, Services: []cluster.ServiceID{os0 + 2}}},
		Change{ExtendVolume: &Extension{Volume: volume1, Services: []cluster.ServiceID{os0 + 1, os0}}},
		Change{ExtendVolume: &Extension{Volume: volume1, Attributes: "replicas=2"}})
	v, _ := after.Volume(volume1)
	want := Volume{ID: volume1, Storage: stor1, Attributes: "replicas=2",
		Services: []cluster.ServiceID{ns0, os0, os0 + 1, os0 + 2}}
	if !reflect.DeepEqual(v, want) || len(after.Bindings) != 2 {
		t.Errorf("got %+v, want %+v; bindings %v", v, want, after.Bindings)
	}
	if _, err := Apply(s, &Change{ExtendVolume: &Extension{Volume: volume1 + 1}}); !errors.Is(err, fault.NotFound) {
		t.Errorf("a volume that does not exist: %v", err)
	}
}
