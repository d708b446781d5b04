package compat

import (
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ostor/internal/testkit/longtest"
	"ostor/internal/text/parse"
)

// cliMeant has the differences of TestCommandLines that are meant.
var cliMeant = map[string]string{
	` --(new-place|place-at) works, but the help lacks it`: "the help has its name with the word repository",

	` --region has the default "", not "us-east-1"`: "without the flag, us-east-1 and all other regions are accepted",
	`^0.1.0: .* --memory has the default "", not "200"`: "0.2.0 has the other default, and both cannot hold. " +
		"The limit is soft, so it changes no result",
	`^0.2.0: --(size|objects) of ostor-s3-admin is a .text.`:     "they take units too; TestScripts gives them numbers",
	`^0.2.0: ostor-s3-admin does not print the JSON field quota`: "it is a field of a request, and was never printed",
	`^0.1.0: ostor-fuse --seed has the default`:                  "it is the time of the start",
	`^0.1.0: ostor-s3-admin does not document the exit code 3`:   "the program owns no service, and never had the code",
}

// TestCommandLines compares what the help and the source of each release declare with today:
// programs, commands, flags, arguments, exit codes, keys, variables, settings and fields of JSON.
func TestCommandLines(t *testing.T) {
	longtest.Only(t, "reads the help of all commands of all releases")
	t.Parallel()
	now, released := cliAllVersions(t)
	source, d := cliReadSource(t, now), newCLIDifferences(t, cliMeant)
	for _, old := range released {
		c := cliComparison{old, now, cliReadSource(t, old), source, d}
		for _, name := range slices.Sorted(maps.Keys(old.commands)) {
			c.command(name)
		}
		for program := range old.programs {
			if now.programs[program] != "" {
				c.program(program)
			}
		}
		c.configuration(t)
		for field, was := range c.oldSource.fields {
			if is, ok := source.fields[field]; !ok {
				c.differs("the JSON field %s is gone", field)
			} else if !cliSameKind([]string{was}, []string{is}) {
				c.differs("the JSON field %s is a %s, not a %s", field, is, was)
			}
		}
	}
	d.checkRows()
}

type cliComparison struct {
	old, now          *cliVersion
	oldSource, source *cliSource
	differences       *cliDifferences
}

func (c cliComparison) differs(format string, args ...any) {
	c.differences.add(c.old, fmt.Sprintf(format, args...))
}

// runs reports whether a version takes a command line that may have hidden or other names.
func (v *cliVersion) runs(command string, flags ...string) bool {
	words := strings.Fields(command)
	if v.programs[words[0]] == "" {
		return false
	}
	help, ok := v.helpOf(append(words, flags...)...)
	parent := v.commands[strings.Join(words[:len(words)-1], " ")]
	return ok && (parent == nil || help != parent.help)
}

func (c cliComparison) command(name string) {
	was, is := c.old.commands[name], c.now.commands[name]
	for _, alias := range was.aliases {
		if alias = name[:strings.LastIndex(name, " ")+1] + alias; !c.now.runs(alias) {
			c.differs("the command %s is gone", alias)
		}
	}
	if is == nil {
		c.differs("the command %s is gone", name)
		return
	}
	for _, flag := range slices.Sorted(maps.Keys(was.flags)) {
		old := was.flags[flag]
		switch now, listed := is.flags[flag]; {
		case !listed && c.now.runs(name, "--"+flag+"=true"):
			c.differs("%s --%s works, but the help lacks it", name, flag)
		case !listed:
			c.differs("%s --%s is gone", name, flag)
		case old.shorthand != "" && now.shorthand != old.shorthand:
			c.differs("%s -%s is not --%s", name, old.shorthand, flag)
		case now.value != old.value:
			c.differs("the value of %s --%s is %s, not %s", name, flag, now.value, old.value)
		case !cliSameDefault(old.preset, now.preset):
			c.differs("%s --%s has the default %q, not %q", name, flag, now.preset, old.preset)
		}
	}
	oldLeast, oldMost := cliArguments(was)
	if least, most := cliArguments(is); least > oldLeast || most < oldMost {
		c.differs("%s takes the arguments%s, not%s", name, is.usage, was.usage)
	}
	codes := cliExitCodes(is)
	for _, code := range cliExitCodes(was) {
		if !slices.Contains(codes, code) {
			c.differs("%s does not document the exit code %s", name, code)
		}
	}
	ranges := cliSettingRanges(is)
	for setting, old := range cliSettingRanges(was) {
		if now, ok := ranges[setting]; !ok || now[0] > old[0] || now[1] < old[1] {
			c.differs("%s lacks the setting %s with the values %d..%d", name, setting, old[0], old[1])
		}
	}
}

func cliSameDefault(was, is string) bool {
	a, err := parse.Duration(was)
	b, berr := parse.Duration(is)
	return was == is || err == nil && berr == nil && a == b
}

// cliUsageFlag is a flag in a line of usage, with the word after it.
var cliUsageFlag = regexp.MustCompile(`(^|[\s\[{])(--?[A-Za-z][\w-]*)( [^-\s|\[\]{}][^\s\[\]{}]*| "[^"]*")?`)

// cliArguments returns how many arguments a command takes besides its flags.
func cliArguments(c *cliCommand) (least, most int) {
	usage := cliUsageFlag.ReplaceAllStringFunc(c.usage, func(text string) string {
		m := cliUsageFlag.FindStringSubmatch(text)
		if f, ok := c.flags[strings.TrimPrefix(m[2], "--")]; ok && f.value == "none" {
			return m[1] + m[3]
		}
		return m[1]
	})
	for _, word := range regexp.MustCompile(`[\[{]?[A-Z][A-Z=|]*(\.\.\.)?`).FindAllString(usage, -1) {
		if most++; !strings.ContainsAny(word, "[{") {
			least++
		}
		if strings.HasSuffix(word, "...") {
			most = math.MaxInt32
		}
	}
	return least, min(most, math.MaxInt32)
}

func cliExitCodes(c *cliCommand) (codes []string) {
	_, text, _ := strings.Cut(c.help, "Exit codes")
	text, _, _ = strings.Cut(text, "\n\n")
	for _, m := range regexp.MustCompile(`[:;]\s(\d+)\s`).FindAllStringSubmatch(text, -1) {
		codes = append(codes, m[1])
	}
	return codes
}

// cliSettingRanges returns the lowest and the highest value of the cluster's settings in a help.
// TestScripts compares their defaults.
func cliSettingRanges(c *cliCommand) map[string][2]int {
	ranges := map[string][2]int{}
	for _, m := range regexp.MustCompile(`(?m)^  (\w+\.\S+) +(\d+)\.\.(\d+) `).FindAllStringSubmatch(c.help, -1) {
		low, _ := strconv.Atoi(m[2])
		high, _ := strconv.Atoi(m[3])
		ranges[m[1]] = [2]int{low, high}
	}
	return ranges
}

// program compares what only the source of a program shows.
func (c cliComparison) program(program string) {
	was, is := c.oldSource.programs[c.old.sourceOf(program)], c.source.programs[c.now.sourceOf(program)]
	for flag, kinds := range was.flags {
		now := slices.Clone(is.flags[flag])
		if kind, ok := c.source.keys[flag]; ok {
			now = append(now, kind)
		}
		if len(now) > 0 && !cliSameKind(kinds, now) {
			c.differs("--%s of %s is a %s, not a %s", flag, program, slices.Compact(now), slices.Compact(kinds))
		}
	}
	for field, kinds := range was.fields {
		now := slices.Clone(is.fields[field])
		if len(now) == 0 { // the program may print a type of the management API
			for name, kind := range c.source.fields {
				if strings.HasPrefix(name, "gateway/admin.") && strings.HasSuffix(name, " "+field) {
					now = append(now, kind)
				}
			}
		}
		if len(now) == 0 {
			c.differs("%s does not print the JSON field %s", program, field)
		} else if !cliSameKind(kinds, now) {
			c.differs("the JSON field %s of %s is a %s, not a %s", field, program, now, kinds)
		}
	}
	for name := range c.old.commands {
		if name != program && !strings.HasPrefix(name, program+" ") {
			continue
		}
		for _, hidden := range was.hiddenCommands {
			if command := name + " " + hidden; c.old.runs(command) && !c.now.runs(command) {
				c.differs("the hidden command %s is gone", command)
			}
		}
		for _, hidden := range was.hiddenFlags {
			if flag := "--" + hidden + "=0"; c.old.runs(name, flag) && !c.now.runs(name, flag) {
				c.differs("the hidden flag %s --%s is gone", name, hidden)
			}
		}
	}
}

// cliSameKind reports whether each of the old kinds is among today's, as far as they are known.
func cliSameKind(was, is []string) bool {
	return slices.Contains(is, "") ||
		!slices.ContainsFunc(was, func(kind string) bool { return kind != "" && !slices.Contains(is, kind) })
}

var cliVariable = regexp.MustCompile(`\b(OSTOR|MINIO|AWS|SOURCE)_[A-Z_]+\b`)

// configuration compares keys and variables, and lets today's program read them.
func (c cliComparison) configuration(t *testing.T) {
	s := newCLISession(t, c.now)
	variables := maps.Clone(c.oldSource.variables)
	mentioned := map[string]bool{}
	for v, names := range map[*cliVersion]map[string]bool{c.old: variables, c.now: mentioned} {
		for _, command := range v.commands {
			for _, name := range cliVariable.FindAllString(command.help, -1) {
				names[name] = true
			}
		}
	}
	file := ""
	for key, was := range c.oldSource.keys {
		if is, ok := c.source.keys[key]; !ok {
			c.differs("the configuration key %s is gone", key)
		} else if is != was {
			c.differs("the configuration key %s is a %s, not a %s", key, is, was)
		}
		file += key + ":\n"
		variables["OSTOR_"+strings.ToUpper(strings.ReplaceAll(key, "-", "_"))] = true
	}
	s.env = []string{"OSTOR_NOBODY_READS_THIS=1"}
	for name := range variables {
		if strings.HasPrefix(name, "OSTOR_") {
			s.env = append(s.env, name+"=")
		}
		isKey := c.source.keys[strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(name, "OSTOR_"), "_", "-"))] != ""
		if !isKey && !c.source.variables[name] && (c.oldSource.variables[name] || !mentioned[name]) {
			c.differs("nothing reads the variable %s", name)
		}
	}
	s.write("all.yaml", file)
	out := s.run("ostor init $DIR --config $TMP/all.yaml --local-dir $TMP/local --run-dir $TMP/run")
	if out.code != 0 || strings.Count(out.stderr, "WARN") != 1 || !strings.Contains(out.stderr, "NOBODY_READS") {
		c.differs("its keys and variables are not all known; want one warning, about another one:\n%s", out.stderr)
	}
}
