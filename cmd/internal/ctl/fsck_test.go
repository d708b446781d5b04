package ctl

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/fault"
	"ostor/internal/testkit/shortdir"
	"ostor/internal/testkit/storetest"
	"ostor/pools"
)

// fsckOf runs ostor ctl fsck on dir, which is usually a store from storetest.Copy.
func fsckOf(t *testing.T, dir string, args ...string) (string, error) {
	t.Helper()
	return ctl(t, append([]string{"fsck", dir}, args...)...)
}

// TestFsck checks that fsck --payloads passes an intact store, and finds a flipped bit in an
// object.
func TestFsck(t *testing.T) {
	t.Parallel()
	dir := storetest.Copy(t)
	out, err := fsckOf(t, dir, "--payloads")
	if err != nil || !strings.Contains(out, ": 0 problems, 0 repaired") || !strings.Contains(out, "2 services") {
		t.Fatalf("%v\n%s", err, out)
	}

	// Flip a bit in the middle of an object's contents.
	files, err := filepath.Glob(filepath.Join(dir, "services", osID, "gen", "*", "pool-05.*"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no pool file of the large object: %v", err)
	}
	f, err := os.OpenFile(files[0], os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	const pool, block = 5, 0 // the first block of the file pool-05
	at := pools.DefaultGeometry(pool).BlockOffset(pool, block) + 4096
	var b [1]byte
	if _, err := f.ReadAt(b[:], at); err != nil {
		t.Fatal(err)
	}
	b[0] ^= 1
	if _, err := f.WriteAt(b[:], at); err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	out, err = fsckOf(t, dir, "--payloads")
	if !errors.Is(err, fault.Corrupt) || !strings.Contains(out, "pool-05.000001+") {
		t.Fatalf("damage in %s: %v\n%s", files[0], err, out)
	}
}

// TestFsckUsage checks how fsck fails for a directory without a store, for a wrong flag, and for a
// service whose directory cannot be read.
func TestFsckUsage(t *testing.T) {
	t.Parallel()
	if out, err := fsckOf(t, t.TempDir()); !errors.Is(err, fault.NotFound) {
		t.Errorf("%v\n%s", err, out)
	}
	if out, err := fsckOf(t, storetest.Copy(t), "--orphan-age", "-1s"); !errors.Is(err, fault.Invalid) {
		t.Errorf("%v\n%s", err, out)
	}

	// A check that fails halfway must print no summary, and must not report damage. Cause such a
	// failure by replacing a directory with a file.
	dir := storetest.Copy(t)
	gen := filepath.Join(dir, "services", osID, "gen")
	if err := errors.Join(os.RemoveAll(gen), os.WriteFile(gen, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{}, {"--json"}} {
		if out, err := fsckOf(t, dir, args...); err == nil || errors.Is(err, fault.Corrupt) ||
			strings.Contains(out, "0 problems") || strings.Contains(out, "summary") {
			t.Errorf("%v\n%s", err, out)
		}
	}
}

// TestFsckRebuild checks the flags and the output of fsck --rebuild on an empty volume. The package
// fsck tests the rebuild of a volume with objects.
func TestFsckRebuild(t *testing.T) {
	t.Parallel()
	tmp := t.TempDir()
	dir := filepath.Join(tmp, "ostor")
	for _, d := range []string{"control", "volumes", "services"} {
		if err := os.MkdirAll(filepath.Join(dir, d), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	fs, err := fsbackend.NewOS(dir)
	if err != nil {
		t.Fatal(err)
	}
	v, err := discovery.CreateVolume(fs, discovery.VolumeSpec{Names: 1, Objects: 1})
	if err != nil {
		t.Fatal(err)
	}
	fsck := func(args ...string) (string, error) {
		cmd := root()
		var out bytes.Buffer
		cmd.SetOut(&out)
		cmd.SetErr(&out)
		cmd.SetArgs(append([]string{"fsck", dir, "--profile", "safe", "--local-dir", filepath.Join(tmp, "local"),
			"--run-dir", filepath.Join(tmp, "run")}, args...))
		err := cmd.ExecuteContext(t.Context())
		return out.String(), err
	}
	// The first check creates the files of the services.
	if out, err := fsck(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}

	// Damage the object server by removing its manifests.
	id := v.Objects()[0].String()
	files, err := filepath.Glob(filepath.Join(dir, "services", id, "gen", "*", "manifest"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no manifest: %v", err)
	}
	for _, f := range files {
		if err := os.Remove(f); err != nil {
			t.Fatal(err)
		}
	}

	// The cases run in order: the damage shows, wrong flags are refused, and a rebuild mends the
	// damage. Each case has the arguments, the kind of the expected error or nil, and texts that
	// the output must contain.
	for _, tc := range []struct {
		args []string
		kind error
		want []string
	}{
		{nil, fault.Corrupt, []string{"cannot be opened"}},
		{[]string{"--object-server", id}, fault.Invalid, nil},
		{[]string{"--skip-unreadable"}, fault.Invalid, nil},
		{[]string{"--rebuild", "--object-server", v.Names[0].String()}, fault.Invalid, nil},
		{[]string{"--rebuild", "--json"}, nil, []string{`"kind":"rebuilt"`, `"lost":0`, `"kind":"summary"`,
			`"problems":0`}},
		{[]string{"--payloads"}, nil, []string{": 0 problems"}},
		{[]string{"--rebuild", "--object-server", id}, nil, []string{"rebuilt\t" + id}},
	} {
		out, err := fsck(tc.args...)
		if !errors.Is(err, tc.kind) || (err == nil) != (tc.kind == nil) {
			t.Errorf("fsck %v: %v\n%s", tc.args, err, out)
		}
		for _, w := range tc.want {
			if !strings.Contains(out, w) {
				t.Errorf("fsck %v does not say %q:\n%s", tc.args, w, out)
			}
		}
	}
}

// TestFsckService runs fsck --service on each service, first while it is stopped, and then while it
// runs.
func TestFsckService(t *testing.T) {
	t.Parallel()
	dir := storetest.Copy(t)
	tmp := shortdir.New(t)
	// check runs fsck on one service. fsck must find no problems, and must say that the service is
	// in the given state: "stopped" or "running".
	check := func(state, id string, args ...string) {
		t.Helper()
		out, err := fsckOf(t, dir, append([]string{"--service", id}, args...)...)
		if err != nil || !strings.Contains(out, "the "+state+" service "+id+": 0 problems") {
			t.Errorf("%s: %v\n%s", id, err, out)
		}
	}
	check("stopped", nsID)
	check("stopped", osID)

	// Start both servers in this process.
	c := daemon.Config{Local: filepath.Join(tmp, "local"), Run: filepath.Join(tmp, "run"), Profile: "safe", Reads: 100,
		Memtable: 4, Cache: 4, LogBytes: 16, RPC: "unix", Takeover: true}
	e, err := daemon.OpenEnv(c, dir, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	v, err := daemon.FindVolume(e.FS, "")
	if err != nil {
		t.Fatal(err)
	}
	topology, err := e.Topology(v)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = topology.Close() }()
	objectServer, err := daemon.StartObject(t.Context(), e, v.Objects()[0])
	if err != nil {
		t.Fatal(err)
	}
	nameServer, err := daemon.StartName(t.Context(), e, v.Names[0], topology)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = daemon.StopAll(context.Background(), []*daemon.Service{objectServer, nameServer}) }()
	check("running", nsID, "--run-dir", c.Run)
	check("running", osID, "--run-dir", c.Run)
	if out, err := fsckOf(t, dir, "--service", osID, "--repair"); !errors.Is(err, fault.Invalid) {
		t.Errorf("repair of one service: %v\n%s", err, out)
	}
}
