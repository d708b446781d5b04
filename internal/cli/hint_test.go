package cli

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// install makes a directory with a program that prints its path and its arguments, and with
// symbolic links to it. The directory's name has a space, so that it needs quotes.
func install(t *testing.T, program string, links ...string) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "my bin")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, program), []byte("#!/bin/sh\necho \"$0\" \"$@\"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, link := range links {
		if err := os.Symlink(program, filepath.Join(dir, link)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// TestHintsRun checks that a hinted command starts the right program when it is pasted into a shell
// in another directory.
func TestHintsRun(t *testing.T) {
	// The installations are: two with a link, one without, one under another name, and one that has
	// only a program for a single command.
	whole := install(t, "ostor", "ostor-ctl")
	other := install(t, "ostor", "ostor-ctl")
	lone := install(t, "ostor")
	renamed := install(t, "ostor-0.4.0")
	split := install(t, "ostor-ctl")
	t.Chdir(whole)
	// A process has the first word of its command line, and the path of its executable.
	for _, tc := range []struct {
		process
		// "path" is the value of PATH, "command" is the command to spell, and "runs" is what the
		// program must print.
		path, command, runs string
		short               bool // the spelled command needs no directory in front
	}{
		{process{"ostor", whole + "/ostor"}, whole, "ostor ctl", whole + "/ostor ctl", true},
		{process{"ostor", lone + "/ostor"}, lone, "ostor admin", lone + "/ostor admin", true},
		{process{"./ostor", whole + "/ostor"}, "/nowhere", "ostor backup", whole + "/ostor backup", false},
		{process{"./ostor", whole + "/ostor"}, other, "ostor ctl", whole + "/ostor ctl", false},
		{process{"ostor-0.4.0", renamed + "/ostor-0.4.0"}, renamed, "ostor ctl", renamed + "/ostor-0.4.0 ctl", false},
		{process{"ostor-ctl", whole + "/ostor"}, whole, "ostor ctl", whole + "/ostor-ctl", true},
		{process{"./ostor-ctl", whole + "/ostor"}, whole, "ostor ctl", whole + "/ostor-ctl", true},
		{process{"./ostor-ctl", whole + "/ostor"}, other, "ostor ctl", whole + "/ostor-ctl", false},
		{process{"./ostor-ctl", whole + "/ostor"}, other, "ostor serve", whole + "/ostor serve", false},
		{process{lone + "/ostor-s3gw", lone + "/ostor"}, lone, "ostor s3gw", lone + "/ostor s3gw", true},
		{process{"ostor-ctl", split + "/ostor-ctl"}, split, "ostor ctl", split + "/ostor-ctl", true},
		{process{"ostor-ctl", split + "/ostor-ctl"}, split + ":" + lone, "ostor serve", lone + "/ostor serve", true},
	} {
		t.Setenv("PATH", tc.path)
		line := tc.spell(tc.command)
		shell := exec.CommandContext(t.Context(), "/bin/sh", "-c", line)
		shell.Dir = "/"
		got, err := shell.CombinedOutput()
		isShort := !strings.Contains(line, "/")
		if err != nil || string(got) != tc.runs+"\n" || isShort != tc.short {
			t.Errorf("%+v: %s prints %q, %v", tc, line, got, err)
		}
	}
}

// TestChildOfALoneProgram checks a process that an agent has started under the name of a symbolic
// link that is not installed. Its usage must name a command that exists.
func TestChildOfALoneProgram(t *testing.T) {
	dir := install(t, "ostor")
	t.Setenv("PATH", dir)
	// The process was started as ostor-s3gw, but its executable is ostor.
	p := process{dir + "/ostor-s3gw", dir + "/ostor"}
	if got := p.path(&cobra.Command{Use: "ostor-s3gw"}); got != "ostor s3gw" {
		t.Errorf("got %s", got)
	}
}

// TestExplain checks that a message gets one line on how to type its command, and none if ostor is
// on the PATH.
func TestExplain(t *testing.T) {
	dir := install(t, "ostor")
	p := process{dir + "/ostor", dir + "/ostor"}
	const message = `stop ostor and run ostor ctl fsck, then ostor ctl confirm-names; see ostor-ctl(1)`
	for path, want := range map[string]string{dir: "", "/nowhere": "For 'ostor ctl', type: '" + dir + "/ostor' ctl\n"} {
		t.Setenv("PATH", path)
		if got := p.explain(message); got != want {
			t.Errorf("PATH=%s: got %q, want %q", path, got, want)
		}
	}
}

// TestHelpOfALink checks that a program started as ostor-ctl uses that name in its examples, but
// leaves other commands as they are.
func TestHelpOfALink(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{"ostor-ctl": "ostor-ctl fsck; ostor admin apply",
		"ostor ctl": "ostor ctl fsck; ostor admin apply"} {
		root := &cobra.Command{Annotations: map[string]string{cobra.CommandDisplayNameAnnotation: name}}
		sub := &cobra.Command{Use: "fsck", Example: "ostor ctl fsck; ostor admin apply"}
		root.AddCommand(sub)
		useLinkInHelp(root)
		if sub.Example != want {
			t.Errorf("%s has the example %q, want %q", name, sub.Example, want)
		}
	}
}

// TestHintKeepsForeignText checks that hint does not change quoted names and paths that look like
// commands.
func TestHintKeepsForeignText(t *testing.T) {
	t.Parallel()
	p := process{started: "/opt/ostor", file: "/opt/ostor"}
	for _, foreign := range []string{Quote("my ostor status"), Quote("it's ostor ctl"), Quote("a\n' ostor ctl"),
		strconv.Quote(`a" ostor key`), "/mnt/ostor backup", "my-ostor status", "--to=" + Quote("an ostor ctl")} {
		got := p.hint("it can't start: run ostor backup " + foreign + " (ostor status)")
		if want := "it can't start: run /opt/ostor backup " + foreign + " (/opt/ostor status)"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
