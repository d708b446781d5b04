package serve

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"ostor"
	"ostor/daemon"
	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
)

// oneVolume returns the settings of a container that has only one Docker volume, which is mounted
// at dir. That directory has both the store and the host's local files.
func oneVolume(t *testing.T, dir string) daemon.Config {
	c, _ := smallStore(t)
	c.Local = filepath.Join(dir, "local")
	c.Run = filepath.Join(dir, "run")
	return c
}

// startOnce starts a store and stops it again. It returns the stopped server, whose fields still
// have the keys.
func startOnce(t *testing.T, c daemon.Config, dir string) (*ostor.Server, error) {
	s3, err := ostor.Start(t.Context(), ostor.Options{Dir: dir, Config: &c})
	if err != nil {
		return nil, err
	}
	return s3, s3.Close()
}

// allPaths returns dir and everything below it.
func allPaths(t *testing.T, dir string) (paths []string) {
	t.Helper()
	if err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		paths = append(paths, path)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return paths
}

// TestStartAfterModesWereLost changes the permissions of all files so that other users have access.
// The store must still start, and must make its sockets and secrets private again.
func TestStartAfterModesWereLost(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := oneVolume(t, dir)
	c.Metrics = "127.0.0.1:0"
	c.MetricsToken = filepath.Join(c.Local, "token")
	must.Succeed(t, errors.Join(os.Mkdir(c.Local, 0o700), os.WriteFile(c.MetricsToken, []byte("t"), 0o600)))
	first, err := startOnce(t, c, dir)
	must.Succeed(t, err)
	// The last entry sets the permissions that a plain copy of the files would have.
	for _, modes := range []string{"g+rwX", "777", "u=rwX,go=rX"} {
		harness.Run(t, exec.Command("chmod", "-R", modes, dir))
		again, err := startOnce(t, c, dir)
		if err != nil {
			t.Fatalf("after chmod -R %s: %v", modes, err)
		}
		if again.SecretKey != first.SecretKey {
			t.Errorf("after chmod -R %s: the first user has another key", modes)
		}
		// For each path, the map has the permission bits that must be off.
		for path, closed := range map[string]fs.FileMode{
			c.Run: 0o077, c.MetricsToken: 0o007, filepath.Join(dir, daemon.KeyFile): 0o007,
		} {
			if st, err := os.Stat(path); err != nil || st.Mode().Perm()&closed != 0 {
				t.Errorf("after chmod -R %s: %s is open to others: %v, %v", modes, path, st, err)
			}
		}
	}
}

// TestStartInClutter creates a store in a directory that has the hidden files of a NAS and of a
// desktop. Then it adds such files to all directories of the store, which must still start.
func TestStartInClutter(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := oneVolume(t, dir)
	c.Local = filepath.Join(dir, "state", "host")
	// Create the local directory, as a failed first start would leave it.
	if err := os.MkdirAll(c.Local, 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"#recycle", ".snapshot", ".gitkeep", "._.DS_Store", "$RECYCLE.BIN", ".Trash-1000"} {
		must.Succeed(t, os.Mkdir(filepath.Join(dir, name), 0o700))
	}

	// Only the first start creates a volume. Before each start, add clutter to all directories.
	for _, wantNew := range []bool{true, false} {
		for _, path := range allPaths(t, dir) {
			if st, err := os.Stat(path); err == nil && st.IsDir() {
				if err := errors.Join(os.MkdirAll(filepath.Join(path, "@eaDir"), 0o700),
					os.WriteFile(filepath.Join(path, ".DS_Store"), []byte("x"), 0o600)); err != nil {
					t.Fatal(err)
				}
			}
		}
		if s3, err := startOnce(t, c, dir); err != nil || s3.NewVolume != wantNew {
			t.Fatalf("want a new volume: %t; got %v", wantNew, err)
		}
	}
}

// TestMinIOStaysUntouched gives ostor the drive of a MinIO in each way in which it can be given a
// directory, such as the store or the image's volume. ostor must refuse, advise `ostor migrate`,
// and change nothing.
func TestMinIOStaysUntouched(t *testing.T) {
	t.Parallel()
	top := t.TempDir()
	drive := filepath.Join(top, "disk1")
	for _, name := range []string{".minio.sys", "photos", "volumes"} {
		must.Succeed(t, os.MkdirAll(filepath.Join(drive, name), 0o700))
	}
	before := allPaths(t, top)
	// The variable "apart" has settings that keep the host's own directories out of the drive. The
	// variable "elsewhere" has a directory for a store.
	apart, elsewhere := smallStore(t)
	serve := func(c daemon.Config, dir string) error {
		_, err := startOnce(t, c, dir)
		return err
	}
	_, serviceErr := daemon.OpenEnv(apart, drive, nil)
	for way, err := range map[string]error{
		"the volume of the image": serve(oneVolume(t, drive), drive),
		"the store":               serve(apart, drive),
		"a new directory in it":   serve(apart, filepath.Join(drive, "new", "store")),
		"the parent of drives":    serve(oneVolume(t, top), top),
		"the host's directories":  serve(oneVolume(t, drive), elsewhere),
		"a service":               serviceErr,
		"a storage of a cluster":  daemon.InitStorage(drive, daemon.MountedStorage{URI: "file://one"}),
	} {
		if err == nil || !strings.Contains(err.Error(), "ostor migrate") {
			t.Errorf("%s: %v", way, err)
		}
	}
	if after := allPaths(t, top); !slices.Equal(before, after) {
		t.Errorf("the directory was changed: %q", after)
	}
}

// TestVolumeOfAnotherOwner starts a store as a user who may not write to its directory, and checks
// the advice in the error. If root runs the test, it makes such a directory, and runs itself again
// as the user nobody. Other users cannot make a directory that belongs to somebody else, so for
// them the test tries to create the store directly below "/".
func TestVolumeOfAnotherOwner(t *testing.T) {
	const nobody, variable = 65534, "OSTOR_TEST_VOLUME"
	t.Parallel()
	if os.Geteuid() != 0 {
		// The environment variable is set if this run of the test was started by the same test
		// running as root.
		dir := os.Getenv(variable)
		want := "chown -R %d:%d "
		if dir == "" {
			dir = "/ostor-test-volume"
			want = "install -d -m 700 -o %d -g %d "
		}
		want = fmt.Sprintf(want, os.Geteuid(), os.Getegid()) + dir
		c := daemon.Defaults()
		c.Local = filepath.Join(dir, "local")
		c.Run = filepath.Join(dir, "run")
		if _, err := startOnce(t, c, dir); err == nil || !strings.HasSuffix(err.Error(), ":\n  "+want) {
			t.Errorf("got %v, want the advice %q", err, want)
		}
		return
	}

	// This part runs as root. The user nobody may first only read the directory, and then not even
	// that.
	dir := t.TempDir()
	for _, mode := range []fs.FileMode{0o755, 0o700} {
		// The parent directory must be open too, so that the user nobody can reach dir.
		must.Succeed(t, errors.Join(os.Chmod(filepath.Dir(dir), 0o755), os.Chmod(dir, mode)))
		// Use /proc/self/exe, because the real path of the test program leads through directories
		// that only root can enter.
		cmd := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.run=^TestVolumeOfAnotherOwner$")
		cmd.Dir = "/"
		cmd.Env = []string{variable + "=" + dir}
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("mode %o: %v\n%s", mode, err, out)
		}
	}
}
