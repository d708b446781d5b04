package serve

import (
	"io"
	"log/slog"
	"os"
	"slices"
	"testing"

	"ostor"
	"ostor/daemon"
)

// container returns the state of a start of the container image without a command, after Bitnami's
// variables were applied. volumes are the directories that count as mounted volumes.
func container(dir, listen string, volumes ...string) *start {
	s := &start{dir: dir, config: daemon.Config{Local: dir, Listen: listen}, quiet: true}
	s.followBitnami(func(dir string) bool { return slices.Contains(volumes, dir) })
	return s
}

// TestBitnamiLeavesOtherStoresAlone checks that Bitnami's variables apply only to a store that
// began with them, and only if they are valid.
func TestBitnamiLeavesOtherStoresAlone(t *testing.T) {
	// run prepares a start of the store in dir, and checks that its root user and address are those
	// in want, which has the form "ROOT-USER@ADDRESS". Then it creates the files that a real start
	// would leave.
	run := func(dir, listen, want string) {
		t.Helper()
		s := container(dir, listen)
		if got := s.config.RootUser + "@" + s.config.Listen; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		if err := os.MkdirAll(dir+"/volumes", 0o700); err != nil {
			t.Fatal(err)
		}
		if err := s.announce(io.Discard, slog.Default(), &ostor.Server{}); err != nil {
			t.Fatal(err)
		}
	}
	plain := t.TempDir()
	bitnami := t.TempDir()
	// The store in the directory plain is created before Bitnami's variables are set, and always
	// ignores them. The store in the directory bitnami is created with the variables, and obeys
	// them at its second start too.
	run(plain, imageListen, "@"+imageListen)
	t.Setenv("MINIO_ACCESS_KEY", "app")
	t.Setenv("MINIO_SECRET_KEY", "the-secret")
	t.Setenv("MINIO_API_PORT_NUMBER", "9200")
	for range 2 {
		run(plain, imageListen, "@"+imageListen)
		run(bitnami, imageListen, "app@:9200")
	}
	// An invalid secret key is ignored, and an address that the user has chosen stays.
	t.Setenv("MINIO_SECRET_KEY", "short")
	run(t.TempDir(), ":80", "@:80")
}

// TestBitnamiStoreLiesOnVolume checks that a new store goes to MINIO_DATA_DIR only if that is an
// absolute path on a volume, and otherwise to Bitnami's volume or the usual directory.
func TestBitnamiStoreLiesOnVolume(t *testing.T) {
	usual := t.TempDir()
	for _, c := range []struct {
		variable, want string
		volumes        []string
	}{
		{"./minio", usual, []string{"./minio"}},
		{"/mnt/data", usual, nil},
		{"/mnt/data", "/mnt/data", []string{"/mnt/data"}},
		{"/data/minio", bitnamiDir, []string{"/data/minio", bitnamiDir}},
		{"", bitnamiDir, []string{bitnamiDir}},
	} {
		t.Setenv("MINIO_DATA_DIR", c.variable)
		if got := container(usual, imageListen, c.volumes...).dir; got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

// TestVolumesVariable checks that MINIO_VOLUMES wins over the argument only if the variable's
// directory exists, and if serving that directory would not hide data in the argument's directory.
func TestVolumesVariable(t *testing.T) {
	t.Parallel()
	dir := t.TempDir() + "/"
	for _, name := range []string{"empty", "drive/.minio.sys", "second/.minio.sys", "store/volumes",
		"imported/.ostor.sys"} {
		if err := os.MkdirAll(dir+name, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	// Each key of the map has the directory in the variable, and then the one in the argument. The
	// directories "new", "missing" and "data{1...4}" do not exist.
	for names, want := range map[[2]string]bool{{"drive", "new"}: true, {"drive", "second"}: true,
		{"empty", "new"}: true, {"empty", "drive"}: false, {"drive", "store"}: false, {"drive", "imported"}: false,
		{"missing", "new"}: false, {"data{1...4}", "new"}: false} {
		if got := beatsArgument([]string{dir + names[0]}, []string{dir + names[1]}); got != want {
			t.Errorf("the variable %s wins over the argument %s: %t", names[0], names[1], got)
		}
	}
}
