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

// cliCommands has the commands of a version by their full names, such as "ostor-ctl trash list".
type cliCommands map[string]*cliCommand

// cliCommand is what --help says about a command.
type cliCommand struct {
	Usage     string   // the usage line, without the name of the command
	Aliases   []string `yaml:",omitempty"`
	Flags     map[string]cliFlag
	ExitCodes []string          `yaml:"exit-codes,omitempty"`
	Settings  map[string][2]int `yaml:",omitempty"` // the lowest and the highest value of each setting
	Variables []string          `yaml:",omitempty"` // the environment variables that the command's help mentions

	// HiddenCommands and HiddenFlags are accepted by the command, but missing from its help. They
	// are set only in the records of releases.
	HiddenCommands []string `yaml:"hidden-commands,omitempty"`
	HiddenFlags    []string `yaml:"hidden-flags,omitempty"`

	help string // the whole text that --help prints
}

// cliFlag is what --help says about a flag.
type cliFlag struct {
	Short   string `yaml:",omitempty"`
	Value   string // whether the flag takes a value: "none", "optional" or "required"
	Default string `yaml:",omitempty"` // "" if the default is the zero value, or is only described in words
}

// commandsTopic is the part of a release's record that describes its commands. To find the hidden
// flags and subcommands of each command, it tries every name that the source marks as hidden.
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

// cliHelp holds the parsed --help of all commands of a version.
type cliHelp struct {
	programs rig.Programs
	commands cliCommands
	texts    sync.Map // caches the results of textOf, by command line
}

// cliHelps caches the help of each version for all tests, because reading it starts a process for
// each command.
var cliHelps = struct {
	sync.Mutex
	byVersion map[string]*cliHelp
}{byVersion: map[string]*cliHelp{}}

// cliHelpOf returns the parsed help of all commands of a version. It reads the help on the first
// call for that version.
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

// cliPrograms maps the name of each program of a version to the directory of its main.go, relative
// to the root of the source.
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
	// Run the program with an empty environment. With nil, it would inherit the test's variables.
	cmd.Env = []string{}
	text, err := harness.Output(cmd)
	if err != nil {
		text = ""
	}
	h.texts.Store(line, text)
	return text
}

// runs reports whether the programs accept a command with these flags. It tries them, so it also
// finds the hidden names and aliases that the help does not list.
func (h *cliHelp) runs(command string, flags ...string) bool {
	words := strings.Fields(command)
	text := h.textOf(strings.Join(slices.Concat(words, flags), " "))
	if text == "" {
		return false
	}
	// For an unknown subcommand, --help succeeds too, but prints the help of the parent command.
	parent := h.commands[strings.Join(words[:len(words)-1], " ")]
	return parent == nil || text != parent.help
}

var (
	cliFlagLine    = regexp.MustCompile(`(?m)^  (?:-(\w), |    )--([\w-]+)( [^\s\[]+)?(\[=.*?\])?  +(.*)$`)
	cliCommandLine = regexp.MustCompile(`(?m)^  ([a-z][\w-]*) +\S`)
	// cliDefault matches a default value as pflag prints it. It does not match a description in
	// words, such as "(default off)".
	cliDefault = regexp.MustCompile(`\(default (".*"|\[.*\]|-?\d[\w.]*|true)\)$`)
	// cliNanoseconds matches a default that is the current time in nanoseconds. Such a default
	// would differ in each record.
	cliNanoseconds = regexp.MustCompile(`^[12]\d{18}$`)
)

// cliFoldedLine matches the line of a help text that lists further commands only by name.
var cliFoldedLine = regexp.MustCompile(`(?m)^For agents.*: (.*)$`)

// readCommand parses the help of the command with this name and of all its subcommands, and adds
// them to h.commands.
func (h *cliHelp) readCommand(t *testing.T, name string) {
	help := h.textOf(name)
	at := strings.LastIndex(help, "Usage:\n")
	if at < 0 {
		t.Fatalf("%s --help in %s fails, or has no usage:\n%s", name, h.programs, help)
	}
	c := &cliCommand{Flags: map[string]cliFlag{}, ExitCodes: cliExitCodes(help), Settings: cliSettingRanges(help),
		Variables: sortedSet(cliVariable.FindAllString(help, -1)), help: help}
	h.commands[name] = c

	// Some subcommands are only named on one line of the help, instead of being listed in a
	// section.
	if m := cliFoldedLine.FindStringSubmatch(help); m != nil {
		for folded := range strings.SplitSeq(m[1], ", ") {
			// Skip a command that is also a program of its own, such as ostor-agentd. Its help is
			// read under the program's name.
			if h.textOf("ostor-"+folded) == "" {
				h.readCommand(t, name+" "+folded)
			}
		}
	}

	// From the usage on, the help consists of sections, each with a title and a colon.
	for section := range strings.SplitSeq(help[at:], "\n\n") {
		switch title, body, _ := strings.Cut(section, ":\n"); title {
		case "Usage":
			line, _, _ := strings.Cut(strings.TrimSpace(body), "\n")
			c.Usage = strings.TrimSpace(strings.TrimPrefix(line, name))
		case "Aliases":
			// The first name in the list is that of the command itself.
			c.Aliases = strings.Split(strings.TrimSpace(body), ", ")[1:]
		case "Flags", "Global Flags":
			for _, m := range cliFlagLine.FindAllStringSubmatch(body, -1) {
				longName := m[2]
				c.Flags[longName] = cliParseFlag(m)
			}
		default:
			// Any other section has examples, or lists a group of subcommands.
			hasSubcommands := strings.Contains(help, "\n  "+name+" [command]\n")
			for _, m := range cliCommandLine.FindAllStringSubmatch(body, -1) {
				isExample := title == "Examples" || strings.HasPrefix(m[1], "ostor")
				if !hasSubcommands || isExample {
					break
				}
				// Skip commands such as "ostor ctl", whose help is read under the name of their own
				// program. Also skip help and completion, which cobra adds.
				if !strings.HasPrefix(title, "The other commands") && m[1] != "help" && m[1] != "completion" {
					h.readCommand(t, name+" "+m[1])
				}
			}
		}
	}
}

// cliParseFlag describes a flag from its line in a help text. m is the match of cliFlagLine for
// that line.
func cliParseFlag(m []string) cliFlag {
	short, requiredValue, optionalValue, description := m[1], m[3], m[4], m[5]
	f := cliFlag{Short: short, Value: "none"}
	if optionalValue != "" {
		f.Value = "optional"
	} else if requiredValue != "" {
		f.Value = "required"
	}
	if d := cliDefault.FindStringSubmatch(description); d != nil {
		f.Default = strings.Trim(d[1], `"`)
	}
	// A default that is the current time would differ in each run.
	if cliNanoseconds.MatchString(f.Default) {
		f.Default = "TIME"
	}
	return f
}

// cliExitCodes returns the numbers in the paragraph "Exit codes" of a help text.
func cliExitCodes(help string) (codes []string) {
	_, text, _ := strings.Cut(help, "Exit codes")
	text, _, _ = strings.Cut(text, "\n\n")
	// Each code follows a colon or a semicolon, as in "Exit codes: 0 success; 1 failure".
	for _, m := range regexp.MustCompile(`[:;]\s(\d+)\s`).FindAllStringSubmatch(text, -1) {
		codes = append(codes, m[1])
	}
	return codes
}

// cliSettingRanges returns the lowest and the highest value of each cluster setting that a help
// text lists. It ignores their defaults, which TestScripts compares.
func cliSettingRanges(help string) map[string][2]int {
	ranges := map[string][2]int{}
	// The line of a setting has its name, and then a range such as 0..100.
	for _, m := range regexp.MustCompile(`(?m)^  (\w+\.\S+) +(\d+)\.\.(\d+) `).FindAllStringSubmatch(help, -1) {
		low, _ := strconv.Atoi(m[2])
		high, _ := strconv.Atoi(m[3])
		ranges[m[1]] = [2]int{low, high}
	}
	return ranges
}

var cliVariable = regexp.MustCompile(`\b(OSTOR|MINIO|AWS|SOURCE)_[A-Z_]+\b`)

// commandOf returns the name of the command that a command line runs. It returns "" if the version
// lacks that command or one of the line's flags.
func (all cliCommands) commandOf(words []string) string {
	// The command's name is the longest sequence of leading words that is a known command.
	name := words[0]
	for _, word := range words[1:] {
		if all[name+" "+word] == nil {
			break
		}
		name += " " + word
	}
	// A command with the usage "[command]" only groups subcommands. If the search has ended at such
	// a command, this version lacks the subcommand that the line names.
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

// cliDifferences reports the differences between a release and today's programs, unless they are
// intended. meant maps a regular expression for "RELEASE: DIFFERENCE" to the reason why that
// difference is intended.
type cliDifferences struct {
	t     *testing.T
	meant map[string]string
	used  map[string]bool
}

func newCLIDifferences(t *testing.T, meant map[string]string) *cliDifferences {
	return &cliDifferences{t, meant, map[string]bool{}}
}

// add reports a difference from a release as a test error, unless a pattern in d.meant marks it as
// intended. It returns whether the difference is intended.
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

// checkRows fails the test for each intended difference in d.meant that has not occurred.
func (d *cliDifferences) checkRows() {
	d.t.Helper()
	for pattern, reason := range d.meant {
		if !d.used[pattern] {
			d.t.Errorf("the row %q (%s) excuses nothing: remove it", pattern, reason)
		}
	}
}
