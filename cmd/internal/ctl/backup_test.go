package ctl

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/shortdir"
	"ostor/internal/testkit/storetest"
	"ostor/nameserver"
)

// ctl runs a command of ostor ctl, and returns its output. It runs as the host on which the
// services of the store from storetest.Copy ran until they were killed.
func ctl(t *testing.T, args ...string) (string, error) {
	t.Helper()
	return host(t).run(args...)
}

// ctlHost runs commands of ostor ctl as one host. Its commands share one local directory, from
// which each command learns that the earlier ones have ended.
type ctlHost struct {
	*testing.T
	local string
}

// host returns the host on which the services of the store from storetest.Copy ran until they were
// killed. Commands on that host can open these services.
func host(t *testing.T) *ctlHost {
	t.Helper()
	local := t.TempDir()
	storetest.CopyLocal(t, filepath.Join(local, "local"))
	return &ctlHost{t, local}
}

func (h *ctlHost) run(args ...string) (string, error) { return runOn(h.T, h.local, args) }

// must runs a command, and stops the test unless it succeeds and prints want. It returns the
// output.
func (h *ctlHost) must(want string, args ...string) string {
	h.Helper()
	out, err := h.run(args...)
	if err != nil || !strings.Contains(out, want) {
		h.Fatalf("%q: %v\n%s", args, err, out)
	}
	return out
}

// refused checks that a command fails with an error of the given kind, and that want is in its
// output or in its error.
func (h *ctlHost) refused(kind fault.Kind, want string, args ...string) {
	h.Helper()
	if out, err := h.run(args...); !errors.Is(err, kind) || !strings.Contains(out+err.Error(), want) {
		h.Errorf("%q: %v\n%s", args, err, out)
	}
}

// runOn runs a command of ostor ctl, with the host's local and run directories below local. It
// returns the standard output and the standard error together.
func runOn(t *testing.T, local string, args []string) (string, error) {
	cmd := root()
	var out bytes.Buffer
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	cmd.SetArgs(append(args, "--profile", "safe", "--local-dir", filepath.Join(local, "local"), "--run-dir",
		filepath.Join(local, "run")))
	err := cmd.ExecuteContext(t.Context())
	return out.String(), err
}

// TestBackupRestore backs a name server up, loses its whole directory, and restores it into an
// empty one: fsck finds every name with its bytes.
func TestBackupRestore(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "starts a store many times")
	dir := storetest.Copy(t)
	file := filepath.Join(t.TempDir(), "ns.bak")
	h := host(t)
	h.must("entries", "backup", dir, "--service", nsID, "--output", file)
	// A backup never overwrites a file.
	h.refused(fault.Exists, "", "backup", dir, "--service", nsID, "--output", file)

	// After each kind of loss, fsck and backup must refuse the name server, and a restore must
	// bring it back.
	for what, lose := range map[string]func() error{
		"nothing is there":    func() error { return os.RemoveAll(filepath.Join(dir, "services", nsID)) },
		"an empty folder":     func() error { return emptyDir(filepath.Join(dir, "services", nsID)) },
		"without generations": func() error { return emptyDir(filepath.Join(dir, "services", nsID, "gen")) },
		"without its tree": func() error {
			// Remove the trees of all generations, because earlier ones may still have theirs.
			trees, err := filepath.Glob(filepath.Join(dir, "services", nsID, "gen/*/tree-*"))
			for _, name := range trees {
				err = errors.Join(err, os.Remove(name))
			}
			return err
		},
	} {
		if err := lose(); err != nil {
			t.Fatal(err)
		}
		for _, args := range [][]string{{"fsck", dir, "--repair", "--orphan-age", "1s"}, {"backup", dir, "--service",
			nsID, "--output", file + what}} {
			if out, err := h.run(args...); err == nil {
				t.Errorf("%s: %q succeeds:\n%s", what, args, out)
			}
		}
		h.must("confirm-names "+dir+" --service "+nsID, "restore", dir, "--service", nsID, "--input", file)
		h.must("80 names with bytes, 82 objects, 0 in the trash: 0 problems", "fsck", dir, "--payloads")
	}
	h.must("confirmed", "confirm-names", dir)

	// A truncated backup is refused, and leaves the name server intact.
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	torn := filepath.Join(t.TempDir(), "torn.bak")
	if err := os.WriteFile(torn, b[:len(b)-10], 0o600); err != nil {
		t.Fatal(err)
	}
	h.refused(fault.Corrupt, "", "restore", dir, "--service", nsID, "--input", torn)
	h.must("80 names with bytes", "fsck", dir)

	// An object server has no name backup. No command has left a temporary file behind.
	h.refused(fault.Invalid, "", "backup", dir, "--service", osID, "--output", torn+"2")
	if left, _ := filepath.Glob(filepath.Dir(file) + "/*.part-*"); len(left) > 0 {
		t.Errorf("left behind: %q", left)
	}
}

// emptyDir replaces a directory with an empty one, as if nothing were mounted there.
func emptyDir(name string) error {
	return errors.Join(os.RemoveAll(name), os.Mkdir(name, 0o700))
}

// liveStore is a store whose name servers run in this process. Its object server is not started. To
// run commands on it, pass tmp to runOn.
type liveStore struct {
	tmp, dir string
	env      *daemon.Env
	volume   discovery.Volume
	names    *daemon.Service   // the volume's first name server
	running  []*daemon.Service // the services to stop at the end of the test
}

// stop stops a service before the end of the test.
func (s *liveStore) stop(t *testing.T, service *daemon.Service) {
	t.Helper()
	s.running = slices.DeleteFunc(s.running, func(r *daemon.Service) bool { return r == service })
	if err := service.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// startName creates a store, and starts its only name server.
func startName(t *testing.T) *liveStore { return startNames(t, 1) }

// startNames creates a store, and starts its n name servers. In the result, the field "names" holds
// the volume's first name server.
func startNames(t *testing.T, n int) *liveStore {
	t.Helper()
	tmp := shortdir.New(t)
	s := &liveStore{tmp: tmp, dir: filepath.Join(tmp, "ostor")}
	if err := os.Mkdir(s.dir, 0o700); err != nil {
		t.Fatal(err)
	}
	c := daemon.Config{Local: filepath.Join(tmp, "local"), Run: filepath.Join(tmp, "run"), Profile: "safe",
		Reads: 100, Names: n, Objects: 1, Cache: 4, Memtable: 2, LogBytes: 16}
	var err error
	s.env, err = daemon.OpenEnv(c, s.dir, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	s.volume, err = daemon.InitVolume(s.env.FS, c)
	if err != nil {
		t.Fatal(err)
	}
	top, err := s.env.Topology(s.volume)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		// Stop the services, or they would renew their leases while the directory is removed.
		if err := errors.Join(daemon.StopAll(context.Background(), s.running), top.Close()); err != nil {
			t.Error(err)
		}
	})
	// Start the name servers in reverse order, so that s.names ends up as the first one.
	for i := range s.volume.Names {
		started, err := daemon.StartName(t.Context(), s.env, s.volume.Names[len(s.volume.Names)-1-i], top)
		if err != nil {
			t.Fatal(err)
		}
		s.names = started
		s.running = append(s.running, started)
	}
	return s
}

// TestBackupOfRunning backs up a name server while it runs, and again after it has stopped. It
// checks that both backups have the same entries.
func TestBackupOfRunning(t *testing.T) {
	t.Parallel()
	st := startName(t)
	if err := st.names.Name.ApplyRecords(t.Context(),
		[]cluster.RecordChange{{Name: "/u/1", Value: []byte("x")}}); err != nil {
		t.Fatal(err)
	}
	backup := func(name string) (string, []byte) {
		t.Helper()
		file := filepath.Join(st.tmp, name)
		out, err := runOn(t, st.tmp, []string{"backup", st.dir, "--service", nsID, "--output", file})
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		return out, b
	}
	// entries returns the content of a backup, as KEY=VALUE for each entry.
	entries := func(b []byte) (keys []string) {
		t.Helper()
		if _, err := nameserver.ReadBackup(bytes.NewReader(b),
			func(k, v []byte) error {
				keys = append(keys, string(k)+"="+string(v))
				return nil
			}); err != nil {
			t.Fatal(err)
		}
		return keys
	}
	out, live := backup("live.bak")
	if !strings.Contains(out, "of the running name server") {
		t.Errorf("said: %s", out)
	}
	st.stop(t, st.names)
	out, stopped := backup("stopped.bak")
	if !strings.Contains(out, "of the stopped name server") {
		t.Errorf("said: %s", out)
	}
	liveEntries := entries(live)
	stoppedEntries := entries(stopped)
	if len(liveEntries) == 0 || !slices.Equal(liveEntries, stoppedEntries) {
		t.Errorf("running: %q, stopped: %q", liveEntries, stoppedEntries)
	}
}
