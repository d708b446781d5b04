package compat

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"ostor/integration/internal/releases"
	"ostor/integration/programs"
)

// cliVersion is a release, or this checkout, as its commands show it.
type cliVersion struct {
	name     string // "today", or a number such as 0.2.0
	commit   string // of a release
	src      string
	helps    map[string]string      // by the words of the command
	programs map[string]string      // paths
	commands map[string]*cliCommand // by their words, such as "ostor-ctl trash list"
}

const cliToday = "today"

// cliCommand is what --help says about a command.
type cliCommand struct {
	help    string
	usage   string // what follows the words of the command
	aliases []string
	flags   map[string]cliFlag
}

type cliFlag struct {
	shorthand string
	value     string // "none", "optional" or "required"
	preset    string // the default; "" if it is zero, or only described
}

// cliVersions keeps the versions for all tests, because reading one starts a hundred processes.
var cliVersions struct {
	sync.Mutex
	today    *cliVersion
	releases []*cliVersion
}

func cliAllVersions(t *testing.T) (now *cliVersion, released []*cliVersion) {
	t.Helper()
	cliVersions.Lock()
	defer cliVersions.Unlock()
	if cliVersions.today == nil {
		for _, r := range releases.All(t) {
			released = append(released, cliReadVersion(t, r, r.Source(t), r.Bin(t)))
		}
		bin := today(t)
		if _, err := programs.Build("ostor/integration/ostor-fuse"); err != nil { // into the same directory
			t.Fatal(err)
		}
		now = cliReadVersion(t, releases.Release{Version: cliToday}, releases.Root(t), bin)
		cliVersions.today, cliVersions.releases = now, released
	}
	return cliVersions.today, cliVersions.releases
}

func cliReadVersion(t *testing.T, r releases.Release, src, bin string) *cliVersion {
	v := &cliVersion{name: r.Version, commit: r.Commit, src: src, helps: map[string]string{},
		programs: map[string]string{}, commands: map[string]*cliCommand{}}
	if helps, ok := cliRecall[map[string]string](t, v, "help"); ok {
		v.helps = helps
	}
	paths, _ := filepath.Glob(filepath.Join(bin, "ostor*"))
	for _, path := range paths {
		if program := filepath.Base(path); v.sourceOf(program) != "" {
			v.programs[program] = path
			v.readCommand(t, program)
		}
	}
	if len(v.programs) == 0 {
		t.Fatalf("%s has no programs in %s", v.name, bin)
	}
	cliKeep(t, v, "help", v.helps)
	return v
}

// sourceOf returns the directory of a program below src, or "".
func (v *cliVersion) sourceOf(program string) string {
	for _, dir := range []string{"cmd/" + program, "integration/" + program} {
		if _, err := os.Stat(filepath.Join(v.src, dir, "main.go")); err == nil {
			return dir
		}
	}
	return ""
}

// helpOf returns what a command line prints with --help, and whether the program takes the line.
func (v *cliVersion) helpOf(words ...string) (string, bool) {
	cmd := exec.Command(v.programs[words[0]], append(slices.Clone(words[1:]), "--help")...)
	cmd.Env = []string{}
	out, err := cmd.Output()
	return string(out), err == nil
}

var (
	cliFlagLine    = regexp.MustCompile(`(?m)^  (?:-(\w), |    )--([\w-]+)( [^\s\[]+)?(\[=.*?\])?  +(.*)$`)
	cliCommandLine = regexp.MustCompile(`(?m)^  ([a-z][\w-]*) +\S`)
	// cliDefault is a default as pflag prints it, and not a description such as "(default off)".
	cliDefault = regexp.MustCompile(`\(default (".*"|\[.*\]|-?\d[\w.]*|true)\)$`)
)

// readCommand reads the help of a command and of all commands below it.
func (v *cliVersion) readCommand(t *testing.T, name string) {
	help, ok := v.helps[name]
	if !ok {
		help, ok = v.helpOf(strings.Fields(name)...)
		v.helps[name] = help
	}
	at := strings.LastIndex(help, "Usage:\n")
	if !ok || at < 0 {
		t.Fatalf("%s --help of %s fails, or has no usage:\n%s", name, v.name, help)
	}
	c := &cliCommand{help: help, flags: map[string]cliFlag{}}
	v.commands[name] = c
	for section := range strings.SplitSeq(help[at:], "\n\n") {
		switch title, body, _ := strings.Cut(section, ":\n"); title {
		case "Usage":
			line, _, _ := strings.Cut(strings.TrimSpace(body), "\n")
			c.usage = strings.TrimPrefix(line, name)
		case "Aliases":
			c.aliases = strings.Split(strings.TrimSpace(body), ", ")[1:]
		case "Flags", "Global Flags":
			for _, m := range cliFlagLine.FindAllStringSubmatch(body, -1) {
				c.flags[m[2]] = cliParseFlag(m)
			}
		default: // a group of commands, or examples
			for _, m := range cliCommandLine.FindAllStringSubmatch(body, -1) {
				if !strings.Contains(help, "\n  "+name+" [command]\n") || title == "Examples" ||
					strings.HasPrefix(m[1], "ostor") {
					break
				}
				// "ostor ctl" and its like are read under their own names. help and completion are
				// cobra's.
				if !strings.HasPrefix(title, "The other commands") && m[1] != "help" && m[1] != "completion" {
					v.readCommand(t, name+" "+m[1])
				}
			}
		}
	}
}

func cliParseFlag(m []string) cliFlag {
	f := cliFlag{shorthand: m[1], value: "none"}
	if m[4] != "" {
		f.value = "optional"
	} else if m[3] != "" {
		f.value = "required"
	}
	if d := cliDefault.FindStringSubmatch(m[5]); d != nil {
		f.preset = strings.Trim(d[1], `"`)
	}
	return f
}

// commandOf returns the command that a line runs. It is "" if the version lacks the command, or one
// of the flags.
func (v *cliVersion) commandOf(words []string) string {
	name := words[0]
	for _, word := range words[1:] {
		if v.commands[name+" "+word] == nil {
			break
		}
		name += " " + word
	}
	c := v.commands[name]
	if c == nil || strings.TrimSpace(c.usage) == "[command]" {
		return ""
	}
	for _, word := range words {
		flag, isFlag := strings.CutPrefix(word, "--")
		flag, _, _ = strings.Cut(flag, "=")
		if _, has := c.flags[flag]; isFlag && !has {
			return ""
		}
	}
	return name
}

// cliDifferences reports what has changed since the releases. meant has the reasons for the
// differences that are meant, by a pattern for "RELEASE: DIFFERENCE".
type cliDifferences struct {
	t     *testing.T
	meant map[string]string
	used  map[string]bool
}

func newCLIDifferences(t *testing.T, meant map[string]string) *cliDifferences {
	return &cliDifferences{t, meant, map[string]bool{}}
}

// add fails the test, unless a row excuses the difference.
func (d *cliDifferences) add(release *cliVersion, difference string) (excused bool) {
	d.t.Helper()
	text := release.name + ": " + difference
	for pattern := range d.meant {
		if regexp.MustCompile(pattern).MatchString(text) {
			d.used[pattern] = true
			return true
		}
	}
	d.t.Errorf("%s. Bring it back, or add a row with the reason if the release was wrong", text)
	return false
}

// checkRows fails the test if a row has excused nothing.
func (d *cliDifferences) checkRows() {
	d.t.Helper()
	for pattern, reason := range d.meant {
		if !d.used[pattern] {
			d.t.Errorf("the row %q (%s) excuses nothing: remove it", pattern, reason)
		}
	}
}
