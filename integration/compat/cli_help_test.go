package compat

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// cliCommands has the commands of a version by their words, such as "ostor-ctl trash list".
type cliCommands map[string]*cliCommand

// cliCommand is what --help says about a command.
type cliCommand struct {
	Usage     string   // what follows the words of the command
	Aliases   []string `yaml:",omitempty"`
	Flags     map[string]cliFlag
	ExitCodes []string          `yaml:"exit-codes,omitempty"`
	Settings  map[string][2]int `yaml:",omitempty"` // the lowest and the highest value of each
	Variables []string          `yaml:",omitempty"` // that the help mentions

	// Only records have what a command takes although its help does not say so.
	HiddenCommands []string `yaml:"hidden-commands,omitempty"`
	HiddenFlags    []string `yaml:"hidden-flags,omitempty"`

	help string
}

type cliFlag struct {
	Short   string `yaml:",omitempty"`
	Value   string // "none", "optional" or "required"
	Default string `yaml:",omitempty"` // "" if it is zero, or only described
}

// commandsTopic finds what is hidden by trying each hidden name of the source on each command.
var commandsTopic = topic[cliCommands]{"commands", "0.1.0", func(t *testing.T, v *version) cliCommands {
	help := cliHelpOf(t, v)
	source := cliReadSource(t, v)
	all := cliCommands{}
	for name, listed := range help.commands {
		c := *listed
		program := source.Programs[strings.Fields(name)[0]]
		for _, hidden := range sortedSet(program.hiddenCommands) {
			if hidden != "" && help.runs(name+" "+hidden) {
				c.HiddenCommands = append(c.HiddenCommands, hidden)
			}
		}
		for _, hidden := range sortedSet(program.hiddenFlags) {
			if hidden != "" && help.runs(name, "--"+hidden+"=0") {
				c.HiddenFlags = append(c.HiddenFlags, hidden)
			}
		}
		all[name] = &c
	}
	return all
}}

func sortedSet(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }

// cliHelp is the help of a version.
type cliHelp struct {
	programs rig.Programs
	commands cliCommands
	texts    sync.Map // the results of textOf, by command line
}

// cliHelps keeps the help for all tests, because reading it starts a process for each command.
var cliHelps = struct {
	sync.Mutex
	byVersion map[string]*cliHelp
}{byVersion: map[string]*cliHelp{}}

func cliHelpOf(t *testing.T, v *version) *cliHelp {
	t.Helper()
	cliHelps.Lock()
	defer cliHelps.Unlock()
	if cliHelps.byVersion[v.name] == nil {
		h := &cliHelp{programs: v.programs(t), commands: cliCommands{}}
		for program := range cliPrograms(t, v) {
			h.readCommand(t, program)
		}
		cliHelps.byVersion[v.name] = h
	}
	return cliHelps.byVersion[v.name]
}

// cliPrograms returns the directory in the source for each program of a version.
func cliPrograms(t *testing.T, v *version) map[string]string {
	files, err := fs.Glob(os.DirFS(string(v.programs(t))), "ostor*")
	must.Succeed(t, err)
	dirs := map[string]string{}
	for _, program := range files {
		for _, dir := range []string{"cmd/" + program, "integration/" + program} {
			if _, err := os.Stat(filepath.Join(v.source, dir, "main.go")); err == nil {
				dirs[program] = dir
			}
		}
	}
	if len(dirs) == 0 {
		t.Fatalf("%s has no programs in %s", v.name, v.programs(t))
	}
	return dirs
}

// textOf returns what a command line prints with --help, or "" if the program refuses the line.
func (h *cliHelp) textOf(line string) string {
	if text, ok := h.texts.Load(line); ok {
		return text.(string)
	}
	words := strings.Fields(line + " --help")
	cmd := h.programs.Command(words[0], words[1:]...)
	cmd.Env = []string{}
	text, err := harness.Output(cmd)
	if err != nil {
		text = ""
	}
	h.texts.Store(line, text)
	return text
}

// runs reports whether a version takes a command line that may have hidden or other names.
func (h *cliHelp) runs(command string, flags ...string) bool {
	words := strings.Fields(command)
	text := h.textOf(strings.Join(slices.Concat(words, flags), " "))
	parent := h.commands[strings.Join(words[:len(words)-1], " ")]
	return text != "" && (parent == nil || text != parent.help)
}

var (
	cliFlagLine    = regexp.MustCompile(`(?m)^  (?:-(\w), |    )--([\w-]+)( [^\s\[]+)?(\[=.*?\])?  +(.*)$`)
	cliCommandLine = regexp.MustCompile(`(?m)^  ([a-z][\w-]*) +\S`)
	// cliDefault is a default as pflag prints it, and not a description such as "(default off)".
	cliDefault = regexp.MustCompile(`\(default (".*"|\[.*\]|-?\d[\w.]*|true)\)$`)
	// cliNanoseconds is a default that comes from the clock, and would differ in each record.
	cliNanoseconds = regexp.MustCompile(`^[12]\d{18}$`)
)

// cliFoldedLine matches the line that names the commands without an entry in the help.
var cliFoldedLine = regexp.MustCompile(`(?m)^For agents.*: (.*)$`)

// readCommand reads the help of a command and of all commands below it.
func (h *cliHelp) readCommand(t *testing.T, name string) {
	help := h.textOf(name)
	at := strings.LastIndex(help, "Usage:\n")
	if at < 0 {
		t.Fatalf("%s --help in %s fails, or has no usage:\n%s", name, h.programs, help)
	}
	c := &cliCommand{Flags: map[string]cliFlag{}, ExitCodes: cliExitCodes(help), Settings: cliSettingRanges(help),
		Variables: sortedSet(cliVariable.FindAllString(help, -1)), help: help}
	h.commands[name] = c
	if m := cliFoldedLine.FindStringSubmatch(help); m != nil {
		for folded := range strings.SplitSeq(m[1], ", ") {
			if h.textOf("ostor-"+folded) == "" { // a link is read under its own name
				h.readCommand(t, name+" "+folded)
			}
		}
	}
	for section := range strings.SplitSeq(help[at:], "\n\n") {
		switch title, body, _ := strings.Cut(section, ":\n"); title {
		case "Usage":
			line, _, _ := strings.Cut(strings.TrimSpace(body), "\n")
			c.Usage = strings.TrimSpace(strings.TrimPrefix(line, name))
		case "Aliases":
			c.Aliases = strings.Split(strings.TrimSpace(body), ", ")[1:]
		case "Flags", "Global Flags":
			for _, m := range cliFlagLine.FindAllStringSubmatch(body, -1) {
				c.Flags[m[2]] = cliParseFlag(m)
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
					h.readCommand(t, name+" "+m[1])
				}
			}
		}
	}
}

func cliParseFlag(m []string) cliFlag {
	f := cliFlag{Short: m[1], Value: "none"}
	if m[4] != "" {
		f.Value = "optional"
	} else if m[3] != "" {
		f.Value = "required"
	}
	if d := cliDefault.FindStringSubmatch(m[5]); d != nil {
		f.Default = strings.Trim(d[1], `"`)
	}
	if cliNanoseconds.MatchString(f.Default) {
		f.Default = "TIME"
	}
	return f
}

func cliExitCodes(help string) (codes []string) {
	_, text, _ := strings.Cut(help, "Exit codes")
	text, _, _ = strings.Cut(text, "\n\n")
	for _, m := range regexp.MustCompile(`[:;]\s(\d+)\s`).FindAllStringSubmatch(text, -1) {
		codes = append(codes, m[1])
	}
	return codes
}

// cliSettingRanges returns the lowest and the highest value of the cluster's settings in a help.
// TestScripts compares their defaults.
func cliSettingRanges(help string) map[string][2]int {
	ranges := map[string][2]int{}
	for _, m := range regexp.MustCompile(`(?m)^  (\w+\.\S+) +(\d+)\.\.(\d+) `).FindAllStringSubmatch(help, -1) {
		low, _ := strconv.Atoi(m[2])
		high, _ := strconv.Atoi(m[3])
		ranges[m[1]] = [2]int{low, high}
	}
	return ranges
}

var cliVariable = regexp.MustCompile(`\b(OSTOR|MINIO|AWS|SOURCE)_[A-Z_]+\b`)

// commandOf returns the command that a line runs. It is "" if the version lacks the command, or one
// of the flags.
func (all cliCommands) commandOf(words []string) string {
	name := words[0]
	for _, word := range words[1:] {
		if all[name+" "+word] == nil {
			break
		}
		name += " " + word
	}
	c := all[name]
	if c == nil || c.Usage == "[command]" {
		return ""
	}
	for _, word := range words {
		flag, isFlag := strings.CutPrefix(word, "--")
		flag, _, _ = strings.Cut(flag, "=")
		if _, has := c.Flags[flag]; isFlag && !has {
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
func (d *cliDifferences) add(release, difference string) (excused bool) {
	d.t.Helper()
	text := release + ": " + difference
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
