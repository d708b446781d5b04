package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/shortdir"
)

// TestTwoInstancesOnOneDirectory starts the services of a directory a second time while they run,
// both on the same host and on another one. It checks that the second instance is refused, and that
// the first one goes on undisturbed. After the first instance has stopped, the second one finds all
// data.
func TestTwoInstancesOnOneDirectory(t *testing.T) {
	t.Parallel()
	tmp := t.TempDir()
	dir := filepath.Join(tmp, "s3")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	env := func(local string) *Env { return testHost(t, dir, filepath.Join(tmp, local)) }
	first := env("one")
	v, err := InitVolume(first.FS, first.Config)
	if err != nil {
		t.Fatal(err)
	}
	start := func(e *Env) (running []*Service, err error) {
		top, err := e.Topology(v)
		if err != nil {
			return nil, err
		}
		t.Cleanup(func() { _ = top.Close() })
		n, err := StartName(t.Context(), e, v.Names[0], top)
		if err != nil {
			return nil, err
		}
		o, err := StartObject(t.Context(), e, v.Objects()[0])
		if err != nil {
			return nil, errors.Join(err, n.Stop(context.Background()))
		}
		return []*Service{n, o}, nil
	}
	running, err := start(first)
	if err != nil {
		t.Fatal(err)
	}
	record := func(n int) cluster.RecordChange {
		return cluster.RecordChange{Name: fmt.Sprintf("/u/%d", n), Value: []byte("x")}
	}

	// Instances 2 to 4 try to start, on the same host, on another one, and on the same again. After
	// each attempt, the first instance must still own its services and store a record.
	for n, e := range []*Env{env("one"), env("two"), env("one")} {
		second, err := start(e)
		if err == nil {
			_ = StopAll(context.Background(), second)
			t.Fatalf("instance %d starts beside the first", n+2)
		}
		switch fault.KindOf(err) {
		case fault.Exists, fault.Unavailable, fault.Precondition:
			t.Logf("instance %d: %v", n+2, err)
		default:
			t.Errorf("instance %d: %v", n+2, err)
		}
		for _, s := range running {
			if err := s.lease.Check(); err != nil {
				t.Fatalf("the first instance after instance %d tried: %v", n+2, err)
			}
		}
		if err := running[0].Name.ApplyRecords(t.Context(), []cluster.RecordChange{record(n)}); err != nil {
			t.Fatalf("the first instance after instance %d tried: %v", n+2, err)
		}
	}

	// After a clean stop, the other host starts, and finds the three records.
	if err := StopAll(context.Background(), running); err != nil {
		t.Fatal(err)
	}
	running, err = start(env("two"))
	if err != nil {
		t.Fatalf("after the first instance has ended: %v", err)
	}
	const fromStart, limit = "", 10
	if list, _, err := running[0].Name.ListRecords(t.Context(), "/u/", fromStart, limit); err != nil || len(list) != 3 {
		t.Errorf("%d records, %v", len(list), err)
	}
	if err := StopAll(context.Background(), running); err != nil {
		t.Fatal(err)
	}
}

// testHost opens the ostor directory dir as the host whose host-local directory is local.
func testHost(t *testing.T, dir, local string) *Env {
	t.Helper()
	run := shortdir.New(t)
	c := Config{Local: local, Run: run, Profile: "default", Names: 1, Objects: 1,
		Cache: 4, Memtable: 2, LogBytes: 16}
	e, err := OpenEnv(c, dir, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return e
}
