package daemon

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ostor/discovery"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/lease"
	"ostor/internal/fault"
)

// fullWarning is what awaitSpace logs when it begins to wait.
const fullWarning = "the storage is full: waiting for free space"

// TestAwaitSpace checks that a service waits on a full storage until there is room or it is
// stopped, and that a tool does not wait.
func TestAwaitSpace(t *testing.T) {
	t.Parallel()
	full := 10 * lease.Default.N // how long the storage is full
	for _, tc := range []struct {
		name  string
		tool  bool
		limit time.Duration // when the context ends
		want  error
		took  time.Duration
	}{
		{"a service", false, time.Hour, nil, full},
		{"a service that is stopped", false, full / 2, context.DeadlineExceeded, full / 2},
		{"a tool", true, time.Hour, fault.NoSpace, 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				fsys := memfs.New()
				if err := fsys.MkdirAll("s"); err != nil {
					t.Fatal(err)
				}
				// A capacity of 1 byte leaves no room, and 0 means no limit. The limit is lifted
				// just before awaitSpace checks the space again.
				fsys.SetCapacity(1)
				time.AfterFunc(full-1, func() { fsys.SetCapacity(0) })
				var log bytes.Buffer
				e := &Env{FS: fsys, Host: &Host{ID: 1}, AwaitSpace: !tc.tool}
				ctx, cancel := context.WithTimeout(t.Context(), tc.limit)
				defer cancel()
				begin := time.Now()
				err := e.awaitSpace(ctx, "s", slog.New(slog.NewTextHandler(&log, nil)))
				if took := time.Since(begin); !errors.Is(err, tc.want) || took != tc.took {
					t.Errorf("got %v after %v, want %v after %v", err, took, tc.want, tc.took)
				}
				if n := strings.Count(log.String(), fullWarning); n != 1 && !tc.tool {
					t.Errorf("%d warnings:\n%s", n, log.String())
				}
				if names, err := fsys.List("s"); err != nil || len(names) != 0 {
					t.Errorf("left behind: %q, %v", names, err)
				}
				time.Sleep(full) // Let the timer fire before the test ends.
			})
		})
	}
}

// TestStartOnFullStorage checks that a service makes no claim until its storage has room. A claim
// that cannot be written completely would end the old owner for nothing.
func TestStartOnFullStorage(t *testing.T) {
	t.Parallel()
	e := testHost(t, t.TempDir(), filepath.Join(t.TempDir(), "local"))
	e.Config.Profile = "fast"
	v, err := InitVolume(e.FS, e.Config)
	if err != nil {
		t.Fatal(err)
	}
	id := v.Objects()[0]
	// The first two writes find the storage full. The first one makes the start by a tool fail, and
	// the second one makes the start of a server wait.
	mount := faultfs.New(e.FS, 1, faultfs.Rule{Ops: faultfs.OpWrite, Count: 2, Err: fault.NoSpace})
	e.FS = mount
	if _, err := StartObject(t.Context(), e, id); !errors.Is(err, fault.NoSpace) {
		t.Fatalf("a tool: got %v, want fault.NoSpace", err)
	}
	e.AwaitSpace = true
	s, err := StartObject(t.Context(), e, id)
	if err != nil {
		t.Fatal(err)
	}
	if g := s.lease.Generation(); g != 1 || mount.Fired() != 2 {
		t.Errorf("serves in generation %d after %d failed writes, want 1 after 2", g, mount.Fired())
	}
	// The files that have tested for room must be gone.
	names, err := e.FS.List(discovery.ServiceDir(id))
	if err != nil || strings.Contains(strings.Join(names, " "), "room") {
		t.Errorf("the directory holds %q, %v", names, err)
	}
	if err := s.Stop(context.Background()); err != nil {
		t.Error(err)
	}
}
