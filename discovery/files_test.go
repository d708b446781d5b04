package discovery

import (
	"bytes"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/control"
	"ostor/internal/control/controltest"
	"ostor/internal/fault"
)

var rewrite = flag.Bool("rewrite", false, "write the golden files again")

// golden compares got with a golden file and returns the content of the file.
func golden(t *testing.T, name string, got []byte) []byte {
	t.Helper()
	file := filepath.Join("testdata/golden/v1", name)
	if *rewrite {
		if err := os.WriteFile(file, got, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if string(got) != string(want) {
		t.Errorf("%s: the encoding differs from the golden file", name)
	}
	return want
}

// controlFiles are the kinds of control files of this package. Each has a valid value and a
// decoder.
var controlFiles = []struct {
	name   string
	kind   control.Kind
	value  interface{ Append([]byte) []byte }
	decode func([]byte) (any, error)
}{
	{"owner", ownerKind, sampleOwner(), func(b []byte) (any, error) { return DecodeOwner(b) }},
	{"heartbeat", heartbeatKind, sampleHeartbeat(), decodeHeartbeat},
	{"heartbeat-trouble", heartbeatKind, troubledHeartbeat(), decodeHeartbeat},
	{"heartbeat-leaving", heartbeatKind,
		&Heartbeat{Host: 1, Boot: 1, Seq: 1, Wall: epochTime().UTC(), Leaving: true}, decodeHeartbeat},
	{"unreachable", unreachableKind, Unreachable{Host: 1, Seq: 7, NoLink: true, Hosts: []cluster.HostID{2, 0xfeed}},
		func(b []byte) (any, error) { return DecodeUnreachable(b) }},
	{"unreachable-cut-off", unreachableKind, Unreachable{Host: 1, Seq: 8, Hosts: []cluster.HostID{2}, CutOff: true,
		Never: []cluster.HostID{3}}, func(b []byte) (any, error) { return DecodeUnreachable(b) }},
	{"settings", settingsKind, sampleSettings(), func(b []byte) (any, error) { return DecodeSettings(b) }},
	{"volume", volumeKinds[0], sampleVolume(), func(b []byte) (any, error) { return DecodeVolume(b) }},
	{"volume-2", volumeKinds[1], movedVolume(), func(b []byte) (any, error) { return DecodeVolume(b) }},
	{"volume-3", volumeKinds[2], grownVolume(), func(b []byte) (any, error) { return DecodeVolume(b) }},
	{"orphans", orphansKind, sampleTally(), func(b []byte) (any, error) { return DecodeTally(b) }},
	{"catalog", catalogKind, sampleCatalog(), func(b []byte) (any, error) { return decodeCatalog(b) }},
	{"backup-maker", runnerKind, sampleRunner(), func(b []byte) (any, error) { return decodeBackupRunner(b) }},
	{"backup-failure", failureKind, sampleFailure(), func(b []byte) (any, error) { return decodeBackupFailure(b) }},
	{"repairs", repairsKind, sampleRepairs(), func(b []byte) (any, error) { return decodeRepairRecord(b) }},
	{"origin", fileIdentityKind, FileIdentity{Inode: 1099511627790, Changed: 1790000000123456789, Suspect: true},
		func(b []byte) (any, error) { return DecodeFileIdentity(b) }},
}

func decodeHeartbeat(b []byte) (any, error) {
	h, err := DecodeHeartbeat(b)
	return &h, err
}

func sampleOwner() Owner {
	return Owner{Service: ns0, Host: 0xfeed, Generation: 12, Addresses: []string{"unix:/run/ostor/ns0.12",
		"tcp:10.0.0.1:7400"}}
}

func sampleHeartbeat() *Heartbeat {
	return &Heartbeat{Host: 0x1122334455667788, Boot: 3, Seq: 42, Wall: epochTime().UTC(),
		Hostname:  "node1.example.com",
		Addresses: []string{"tcp:10.0.0.1:2530"},
		Running: []Running{
			{Service: ns0 + 1, Condition: Active, Uptime: 527 * time.Second, Restarts: 2,
				Address: "tcp:10.0.0.1:40001"},
			{Service: os0, Condition: Starting},
			{Service: os0 + 1, Condition: Failed, Restarts: 5},
		}}
}

func troubledHeartbeat() *Heartbeat {
	h := sampleHeartbeat()
	h.Trouble = `ostor-ns: /etc/ostor/ostor.yaml: unknown key "colour"`
	return h
}

func sampleSettings() Settings {
	return Settings{Epoch: 7, values: map[string]string{SettingSigV2: "0", "ostor.later": "x=y"}}
}

func sampleVolume() Volume {
	v := Volume{ID: vol1, Epoch: 4, Created: epochTime().UTC(), Names: []cluster.ServiceID{ns0, ns0 + 1, ns0 + 2},
		Classes: []ObjectClass{{0, []cluster.ServiceID{os0, os0 + 1}}, {3, []cluster.ServiceID{os0 + 7}}},
		Slots:   make([]uint16, Slots)}
	for i := range v.Slots {
		v.Slots[i] = uint16(i % len(v.Names))
	}
	return v
}

// movedVolume returns a volume with a separate slot table for keys, which needs version 2 of the
// format.
func movedVolume() Volume {
	v := sampleVolume()
	v.BucketSlots = bucketSlots
	v.KeySlots = make([]uint16, Slots)
	for i := range v.KeySlots {
		// Give each name server one range of adjacent slots, all of about the same size.
		v.KeySlots[i] = uint16(i * len(v.Names) / Slots)
	}
	return v
}

// grownVolume returns a volume with an added name server, which has keys, but no records of buckets
// and users. One of the volume's object servers is being removed.
func grownVolume() Volume {
	v := movedVolume()
	v.Names = append(v.Names, ns0+3)
	// Give the last slot to the new name server, which has the index 3.
	v.KeySlots[Slots-1] = 3
	v.Leaving = []cluster.ServiceID{os0 + 1}
	return v
}

func sampleTally() Tally {
	return Tally{os0 + 1, epochTime().UTC(), cluster.OrphanCount{Examined: 5_000_000, Unknown: 17}}
}

// TestGoldenFiles checks that each kind of control file is encoded as its golden file has it, and
// decodes to the same value again.
func TestGoldenFiles(t *testing.T) {
	t.Parallel()
	for _, f := range controlFiles {
		got, err := f.decode(golden(t, f.name, f.value.Append(nil)))
		if err != nil || !reflect.DeepEqual(got, f.value) {
			t.Errorf("%s: got %+v, %v", f.name, got, err)
		}
	}
}

// TestReadersNameTheFile checks that each reader reports a wrong checksum with the name of the
// damaged file.
func TestReadersNameTheFile(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	v := mustCreate(t, fsys, 1, 1) // one name server and one object server
	claim(t, fsys, ns0, 12)
	host := sampleHeartbeat().Host
	for _, tc := range []struct {
		name string
		read func() error
	}{
		{ServiceDir(ns0) + "/gen/0000000012/owner", func() error {
			_, err := ReadOwner(fsys, ServiceDir(ns0))
			return err
		}},
		{ServiceDir(ns0) + "/origin", func() error {
			_, err := ReadFileIdentity(fsys, ns0)
			return err
		}},
		{heartbeatDir(host) + "/0000000042", func() error {
			_, err := ReadHeartbeat(fsys, host, 42)
			return err
		}},
		{settingsDir + "/0000000001", func() error {
			_, err := LoadSettings(fsys)
			return err
		}},
		// This file belongs to a second volume, so that the test's own volume stays intact.
		{VolumeDir(v.ID+1) + "/0000000001", func() error {
			_, err := LoadVolume(fsys, v.ID+1)
			return err
		}},
	} {
		if err := makeDir(fsys, filepath.Dir(tc.name)); err != nil {
			t.Fatal(err)
		}
		// Any kind of file will do, because the checksum is verified first. Flip a bit in its
		// content.
		damaged := sampleOwner().Append(nil)
		damaged[40] ^= 1
		if err := createFile(fsys, tc.name, damaged); err != nil {
			t.Fatal(err)
		}
		err := tc.read()
		if !errors.Is(err, control.ErrChecksum) || !errors.Is(err, fault.Corrupt) ||
			!strings.Contains(err.Error(), tc.name) {
			t.Errorf("%s: got %v", tc.name, err)
		}
	}
}

// FuzzControlFiles gives each decoder any content after a correct header. Accepted values must
// survive encoding and decoding.
func FuzzControlFiles(f *testing.F) {
	for i, c := range controlFiles {
		_, content, _ := strings.Cut(string(c.value.Append(nil)), "\n")
		f.Add(uint8(i), content)
	}
	f.Fuzz(func(t *testing.T, i uint8, content string) {
		c := controlFiles[int(i)%len(controlFiles)]
		first, err := c.decode(controltest.File(c.kind, content))
		if err != nil {
			if !errors.Is(err, fault.Corrupt) {
				t.Fatalf("kind %v: %v", fault.KindOf(err), err)
			}
			return
		}
		encoded := first.(interface{ Append([]byte) []byte }).Append(nil)
		second, err := c.decode(encoded)
		if err != nil {
			t.Fatalf("%s decodes to %+v, and its encoding does not decode: %v", content, first, err)
		}
		if again := second.(interface{ Append([]byte) []byte }).Append(nil); !bytes.Equal(again, encoded) {
			t.Fatalf("%s is encoded as %s, and then as %s", content, encoded, again)
		}
	})
}

// BenchmarkHeartbeat encodes and decodes the heartbeat of a host with 20 services, as each host
// does every few seconds.
func BenchmarkHeartbeat(b *testing.B) {
	h := sampleHeartbeat()
	h.Running = nil
	for i := range 20 {
		h.Running = append(h.Running, Running{Service: os0 + cluster.ServiceID(i), Condition: Active,
			Uptime: time.Hour, Address: "tcp:10.0.0.1:40001"})
	}
	file := h.Append(nil)
	b.Run("encode", func(b *testing.B) {
		for b.Loop() {
			h.Append(nil)
		}
	})
	b.Run("decode", func(b *testing.B) {
		for b.Loop() {
			if _, err := DecodeHeartbeat(file); err != nil {
				b.Fatal(err)
			}
		}
	})
}

// BenchmarkVolume decodes a descriptor, as each process does after a change of the volume.
func BenchmarkVolume(b *testing.B) {
	file := sampleVolume().Append(nil)
	for b.Loop() {
		if _, err := DecodeVolume(file); err != nil {
			b.Fatal(err)
		}
	}
}
