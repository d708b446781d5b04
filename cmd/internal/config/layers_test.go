package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	_ "ostor/internal/testkit/longtest" // hides the developer's own settings
)

// TestMain keeps the tests from reading /etc/ostor.
func TestMain(m *testing.M) {
	systemDir = "/nonexistent"
	os.Exit(m.Run())
}

// writeDir makes a directory with files, given by their names and texts.
func writeDir(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		file := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// asSystemDir lets a directory with files stand for /etc/ostor. The test must not be parallel.
func asSystemDir(t *testing.T, files map[string]string) string {
	former := systemDir
	t.Cleanup(func() { systemDir = former })
	systemDir = writeDir(t, files)
	return systemDir
}

// TestLayers sets values in files of the system and of the user, in variables and in flags, and
// checks which source wins for each setting.
func TestLayers(t *testing.T) {
	// The files with the text "wrong" must not be read.
	system := writeDir(t, map[string]string{
		"ostor.yaml":        "region: main\nns: 2\nos: 2\ncache: 2\nmemtable: 2\ndomain: [a]\ngateway: a\nlog: warn",
		"conf.d/10-a.yaml":  "os: 3\ncache: 3\ndomain: c\ngateway: [b:1]",
		"conf.d/9-b.yml":    "\nCACHE: 4\nregion:",
		"conf.d/.#c.yaml":   "wrong",
		"conf.d/c.yaml~":    "wrong",
		"conf.d/c.yaml.bak": "wrong",
		"ostor.json":        "wrong",
		"ostor.env":         "wrong",
		"ostor":             "wrong",
	})
	user := writeDir(t, map[string]string{"ostor.yaml": "os: 5", "conf.d/a.yaml": "memtable: 6\nprofile: fast"})
	t.Setenv("OSTOR_NS", "7")
	t.Setenv("OSTOR_PROFILE", "test")
	// A variable that has only a line end counts as unset.
	t.Setenv("OSTOR_LOG", "\r")
	t.Setenv("OSTOR_ROOT_USER", "\r\n")
	t.Setenv("MINIO_ROOT_USER", "007")
	cmd := &cobra.Command{}
	r := newReader(cmd, []string{"profile", "listen", "website-domain", "default-cors", "trusted-proxy"})
	err := cmd.ParseFlags([]string{"--profile=safe", "--website-domain=x,y", "--website-domain=z",
		"--default-cors=false", "--trusted-proxy="})
	if err != nil {
		t.Fatal(err)
	}
	l, err := r.readFrom([]string{system, t.TempDir(), user})
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"listen":  "127.0.0.1:9000 from default",
		"region":  "main from " + system + "/ostor.yaml, line 1",
		"log":     "warn from " + system + "/ostor.yaml, line 8",
		"domain":  "c from " + system + "/conf.d/10-a.yaml, line 3",
		"gateway": "b:1 from " + system + "/conf.d/10-a.yaml, line 4",
		// By name, 9-b.yml sorts after 10-a.yaml, and so wins.
		"cache":          "4MiB from " + system + "/conf.d/9-b.yml, line 2",
		"os":             "5 from " + user + "/ostor.yaml, line 1",
		"memtable":       "6MiB from " + user + "/conf.d/a.yaml, line 1",
		"ns":             "7 from OSTOR_NS",
		"root-user":      "007 from MINIO_ROOT_USER",
		"profile":        "safe from flag",
		"website-domain": "x,y,z from flag",
		"default-cors":   "false from flag",
		"trusted-proxy":  " from flag",
	} {
		if got := spell(&l.config, name) + " from " + l.sources[name].location(); got != want {
			t.Errorf("%s is %s, want %s", name, got, want)
		}
	}
}

// TestMistakesInDirectory checks that an error in a file below /etc/ostor names that file and the
// line. A want that begins with "!" lists the parts of the error.
func TestMistakesInDirectory(t *testing.T) {
	for _, tc := range []struct{ file, text, want string }{
		{"ostor.yaml", "\nlissten: x", `!/ostor.yaml, line 2: unknown key "lissten"`},
		{"conf.d/a.yaml", "\ntrash-for: 3600", "!trash-for in !/conf.d/a.yaml, line 2!has no unit"},
		{"conf.d/a.yml", "ns: 1\nos: [", "!/conf.d/a.yml!line 2"},
		{"conf.d/a.yaml", "\n\nlog: loud", "!want debug!log in !/conf.d/a.yaml, line 3"},
		{"conf.d/a.yaml", "root-password: x", "!/conf.d/a.yaml, line 1!root-password-file"},
		{"ostor.yaml/file", "", "!is a directory"},
		// A plain file named conf.d is no error, and the setting "ns" keeps its default of 1.
		{"conf.d", "not a directory", "1"},
	} {
		asSystemDir(t, map[string]string{tc.file: tc.text})
		expect(t, tc.file, "ns", tc.want)
	}
}

// TestUnreadableDirectory checks that a file or directory of settings that cannot be read is an
// error, and is not skipped. It uses a symbolic link to itself, which even root cannot read.
func TestUnreadableDirectory(t *testing.T) {
	for _, name := range []string{mainFile, dropInDir} {
		if err := os.Symlink(name, filepath.Join(asSystemDir(t, nil), name)); err != nil {
			t.Fatal(err)
		}
		expect(t, name, "", "!read the configuration file!"+name)
	}
}

// TestNamedFileAlone checks that with --config only that file is read: neither /etc/ostor, nor a
// conf.d beside the file. The default of ns is 1.
func TestNamedFileAlone(t *testing.T) {
	asSystemDir(t, map[string]string{"ostor.yaml": "ns: 2", "conf.d/a.yaml": "ns: 3"})
	beside := writeDir(t, map[string]string{"ostor.yaml": "os: 2", "conf.d/a.yaml": "ns: 4"})
	expect(t, "without --config", "ns", "3")
	expect(t, "with --config", "ns", "1", "--config", filepath.Join(beside, "ostor.yaml"))
	expect(t, "a pipe", "ns", "5", "--config", pipeWith(t, "ns: 5"))
}

// pipeWith returns the name of a pipe that has a text, as <(...) of a shell does.
func pipeWith(t *testing.T, text string) string {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	defer w.Close()
	if _, err := w.WriteString(text); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint("/dev/fd/", r.Fd())
}

// TestUserDir checks that ~/.config/ostor is read only if it exists and belongs to the user, and
// never for root.
func TestUserDir(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("XDG_CONFIG_HOME", "")
	base, err := os.UserConfigDir()
	if err != nil || !strings.HasPrefix(base, home) {
		t.Fatal(base, err)
	}
	want := filepath.Join(base, "ostor")
	uid := os.Geteuid()
	if err := os.MkdirAll(want, 0o700); err != nil {
		t.Fatal(err)
	}
	// none checks that the user gets no directory.
	none := func(when string, uid int) {
		if dir, ok := userDir(uid); ok {
			t.Errorf("%s: got %s", when, dir)
		}
	}
	t.Setenv(noUserDir, "")
	none("for root", 0)
	// If the test runs as root, give the directory to some other user, and go on as that user.
	if uid == 0 {
		uid = 791
		if err := os.Chown(want, uid, -1); err != nil {
			t.Fatal(err)
		}
	}
	if dir, ok := userDir(uid); !ok || dir != want {
		t.Errorf("got %s, %t, want %s", dir, ok, want)
	}
	none("in the home of another user", uid+1)
	t.Setenv(noUserDir, "1")
	none("in tests", uid)
	t.Setenv(noUserDir, "")
	for _, home := range []string{"", "/nonexistent", os.DevNull} {
		t.Setenv("HOME", home)
		none("with the home "+home, uid)
	}
}

// TestSizeOfPackagesLog checks that the access-log-size of the installation package does not apply
// to a log file that the operator has named. The expected sizes are in MiB.
func TestSizeOfPackagesLog(t *testing.T) {
	for settings, want := range map[string]string{
		"":                                 "1024",
		"access-log: /var/log/ostor/a.log": "0",
		"access-log: /var/log/ostor/a.log\naccess-log-size: 5MiB": "5",
	} {
		asSystemDir(t, map[string]string{packageFile: "access-log-size: 1GiB", mainFile: settings})
		expect(t, settings, "access-log-size", want)
	}
}
