package program

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"ostor/internal/cli"
	_ "ostor/internal/testkit/longtest" // makes the commands ignore ~/.config/ostor
	"ostor/internal/testkit/must"
)

// TestMain runs the program instead of the tests if the test binary was started under a name that
// begins with ostor.
func TestMain(m *testing.M) {
	if strings.HasPrefix(filepath.Base(os.Args[0]), "ostor") {
		root, line := Select(os.Args)
		os.Args = line
		cli.MainOf(root, All)
		return
	}
	m.Run()
}

// eachCommand calls f for each runnable command and subcommand. It skips the placeholders with
// which ostor lists its other programs.
func eachCommand(commands []*cobra.Command, f func(*cobra.Command)) {
	for _, c := range commands {
		eachCommand(c.Commands(), f)
		if c.Runnable() && c.Annotations[cli.ManualAnnotation] == "" {
			f(c)
		}
	}
}

// withoutStore are the commands that work on no directory of a store.
var withoutStore = map[string]string{
	"ostor":                 "config health migrate move",
	"ostor cfgd":            "ostor-cfgd",
	"ostor configure-nginx": "create update remove",
	"ostor ctl": "create join leave init-storage add-host remove-host drain-host undrain-host bind " +
		"add-vol add-acc add-s3gw remove-s3gw set-storage-class cfg-storage get-config make-certificate",
}

// TestDirOrMount checks that each command takes its directory as the argument, as --mount, and in
// both ways at once. The directory is below a file, so each command fails, and its error shows
// which directory it has used.
func TestDirOrMount(t *testing.T) {
	tmp := t.TempDir()
	t.Chdir(tmp)
	// OSTOR_MOUNT names another directory, which the arguments must override.
	for name, value := range map[string]string{"MOUNT": tmp + "/file/unused", "LOCAL_DIR": tmp + "/l",
		"RUN_DIR": tmp + "/r"} {
		t.Setenv("OSTOR_"+name, value)
	}
	if err := os.WriteFile("file", []byte(`{"buckets": ["photos"]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	const object, service = "01a20a7ccbee65ae0b93eb87e20d769e", " --service 0800000000000000"
	needs := map[string]string{ // further arguments, without which a command would fail too early
		"ostor apply": "file", "ostor backup": "repository", "ostor restore": "--backup-dir repository --bucket photos",
		"ostor ns": service, "ostor os": "--service 1000000000000000", "ostor admin apply": "-f file",
		"ostor ctl backup": "--all", "ostor ctl restore": "--bucket photos", "ostor ctl put-settings": "a=b",
		"ostor ctl remove-service": "1000000000000000", "ostor ctl remove-vol": "0100000000000001",
		"ostor ctl trash read": object, "ostor ctl trash restore": object, "ostor ctl trash empty": object,
		"ostor ctl slots move": "--to 0800000000000001" + service, "ostor ctl add-services": "--os-count 1",
	}
	for noun, verbs := range map[string]string{
		"account": "show create delete purge disable enable quota limits usage",
		"user":    "show create delete disable enable", "key": "show create delete disable enable leftovers replace",
		"bucket": "show create delete quota limits usage"} {
		for verb := range strings.FieldsSeq(verbs) {
			needs["ostor "+noun+" "+verb] = "name"
		}
	}
	needs["ostor cluster remove"] = "host3"
	needs["ostor cluster maintenance"] = "host3 --for 1h"
	needs["ostor config set"] = "scrub-rate=8"
	needs["ostor config unset"] = "scrub-rate"
	needs["ostor account role"] = "name read-only"
	needs["ostor user explain"] = "web GetObject s3://photos/a"
	// run runs the command with the given path, such as "ostor ctl status", in this process.
	run := func(path string, args ...string) error {
		root, line := Select(slices.Concat(strings.Fields(path), args, strings.Fields(needs[path])))
		root.SetOut(io.Discard)
		root.SetErr(io.Discard)
		cmd, args, err := root.Find(line[1:])
		if err != nil {
			return err
		}
		cmd.SetContext(t.Context())
		if err := cmd.ParseFlags(args); err != nil {
			return err
		}
		if err := cmd.ValidateArgs(cmd.Flags().Args()); err != nil {
			return err
		}
		return cmd.RunE(cmd, cmd.Flags().Args()) // Unlike Execute, this skips the check of required flags.
	}
	eachCommand(All(), func(c *cobra.Command) {
		path := c.CommandPath()
		// Skip the commands that work on no directory of a store.
		if slices.Contains(strings.Fields(withoutStore[c.Root().DisplayName()]), c.Name()) {
			return
		}
		for _, args := range [][]string{{"file/store"}, {"--mount", "file/store"},
			{"file/store", "--mount", tmp + "/file/store"}} {
			if err := run(path, args...); err == nil || !strings.Contains(err.Error(), "file/store") ||
				strings.Contains(err.Error(), "differ") {
				t.Errorf("%s %s: %v", path, args, err)
			}
		}
		// Two different directories are wrong usage.
		err := run(path, ".", "--mount", "file/store")
		if coded := interface{ ExitCode() int }(nil); !errors.As(err, &coded) || coded.ExitCode() != cli.ExitUsage ||
			!strings.Contains(err.Error(), "differ") {
			t.Errorf("%s with two directories: %v", path, err)
		}
	})
}

// TestHelpIsCompleteAndGrouped checks that each command's help has exit codes and an example, and
// that each visible command is in a section of its parent's help, if that has sections.
func TestHelpIsCompleteAndGrouped(t *testing.T) {
	t.Parallel()
	eachCommand(All(), func(c *cobra.Command) {
		if !strings.Contains(c.Long, "\n\nExit codes: ") || c.Example == "" {
			t.Errorf("%s lacks its exit codes or an example", c.CommandPath())
		}
		if c.HasParent() && len(c.Parent().Groups()) > 0 && c.GroupID == "" && !c.Hidden {
			t.Errorf("%s is in no group", c.CommandPath())
		}
	})
}

// TestFirstHelp checks that ostor --help and the shell's completion offer the commands that people
// need. The commands that only programs call are just named in the last line of the help.
func TestFirstHelp(t *testing.T) {
	t.Parallel()
	// run starts the test binary under the name ostor, which makes TestMain run the program.
	run := func(args ...string) string {
		self, err := os.Executable()
		must.Succeed(t, err)
		cmd := exec.CommandContext(t.Context(), self, args...)
		cmd.Args[0] = "ostor"
		out, err := cmd.Output()
		must.Succeed(t, err)
		return string(out)
	}
	help := run("--help")
	offered := "\n" + run("__complete", "")
	for _, name := range []string{"serve", "status", "fsck", "audit", "top", "jobs", "ctl"} {
		if !strings.Contains(help, "\n  "+name+" ") || !strings.Contains(offered, "\n"+name+"\t") {
			t.Errorf("the help or the completion lacks %s:\n%s%s", name, help, offered)
		}
	}

	// The commands that only programs call are not offered, but have their own help.
	folded := []string{"agentd", "cfgd", "health", "init", "ns", "os", "s3gw"}
	for _, name := range folded {
		if strings.Contains(help, "\n  "+name+" ") || strings.Contains(offered, "\n"+name+"\t") {
			t.Errorf("the help or the completion offers %s:\n%s%s", name, help, offered)
		}
		if own := run(name, "--help"); !strings.Contains(own, "Usage:\n  ostor "+name) {
			t.Errorf("%s lacks its own help:\n%s", name, own)
		}
	}
	if !strings.HasSuffix(help, ": "+strings.Join(folded, ", ")+"\n") {
		t.Errorf("no line names the other commands:\n%s", help)
	}

	// These commands have the same help directly below ostor as below ostor ctl.
	for _, name := range []string{"fsck", "audit", "top", "jobs"} {
		direct := run(name, "--help")
		old := run("ctl", name, "--help")
		if direct != strings.Replace(old, "Usage:\n  ostor ctl ", "Usage:\n  ostor ", 1) {
			t.Errorf("ostor %s has the help\n%s\nand ostor ctl has\n%s", name, direct, old)
		}
	}
}

// TestWrongCommandLines checks that the program's message for a wrong command line leads the user
// to the right one.
func TestWrongCommandLines(t *testing.T) {
	t.Parallel()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	// Under these names, the test binary acts as the program.
	bin := t.TempDir()
	if err := errors.Join(os.Symlink(self, bin+"/ostor"), os.Symlink(self, bin+"/ostor-ctl")); err != nil {
		t.Fatal(err)
	}
	const meant = "did you mean this?\n  "
	for line, want := range map[string]string{
		"ostor trash list dir":          meant + "ostor ctl trash\nRun 'ostor --help'",
		"ostor agnetd":                  meant + "ostor agentd\nRun",
		"ostor FSK":                     meant + "ostor fsck\nRun",
		"ostor statsu":                  meant + "ostor status\nRun",
		"ostor s3-admin":                meant + "ostor admin\nRun",
		"ostor ctl craete-user -e a":    meant + "ostor admin create-user\nRun 'ostor ctl --help'",
		"ostor ctl trash lst":           meant + "ostor ctl trash list\nRun 'ostor ctl trash --help'",
		"ostor admin status":            meant + "ostor status\n  ostor ctl status\nRun",
		"ostor admin query-user":        meant + "ostor admin query-users\n  ostor admin query-user-info\nRun",
		"ostor-ctl serve":               meant + "ostor serve\nRun 'ostor-ctl --help'",
		"ostor-ctl fcsk":                meant + "ostor-ctl fsck\nRun",
		"ostor xyzzy":                   `"xyzzy" for "ostor"` + "\nRun",
		"ostor ctl backup a b":          "did you mean ostor backup DIR REPOSITORY?",
		"ostor admin apply a b":         "did you mean ostor apply DIR FILE?",
		"ostor apply store.yaml .":      "swapped: put . before store.yaml",
		"ostor apply .":                 "name the file",
		"ostor apply . a -f b":          "name the file once",
		"ostor ctl fsck --mount=":       "--mount is empty",
		"ostor admin list-groups stray": "stray holds no store",

		"ostor help trash":                  meant + "ostor ctl trash\nRun 'ostor --help'",
		"ostor ctl help query-users":        meant + "ostor admin query-users\nRun 'ostor ctl --help'",
		"ostor --mount . admin query-users": "admin must be the first argument",
		"ostor ctl get-config ./data":       "takes no directory",
		"ostor health data":                 "takes no argument",
		"ostor backup data new --key-file=": "--key-file is empty",
		"ostor backup data new --keep=":     "--keep is empty",
		"ostor restore repo new --at=":      "--at is empty",
		"ostor restore repo new --bucket=":  "--bucket is empty",
		"ostor apply --mount= store.yaml":   "--mount is empty",

		"ostor admin delete-bucket . -b photos --profile other": "leave one of them out",
	} {
		words := strings.Fields(line)
		cmd := exec.CommandContext(t.Context(), filepath.Join(bin, words[0]), words[1:]...)
		cmd.Dir = bin
		cmd.Env = []string{"PATH=" + bin, "GORACE=atexit_sleep_ms=0"}
		out, err := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != cli.ExitUsage || !strings.Contains(string(out), want) {
			t.Errorf("%s: %v, want %q:\n%s", line, err, want, out)
		}
	}
}
