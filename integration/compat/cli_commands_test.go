package compat

import (
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ostor/internal/testkit/longtest"
	"ostor/internal/text/parse"
)

// cliMeant lists the intended differences from releases that TestCommandLines accepts. It maps a
// regular expression for a difference to the reason.
var cliMeant = map[string]string{
	` --(new-place|place-at) works, but the help lacks it`: "the help has its name with the word repository",

	` --region has the default "", not "us-east-1"`: "without the flag, us-east-1 and all other regions are accepted",
	` --(lease-)?profile has the default "auto", not "default"`: "a silent host loses its servers sooner, which " +
		"changes no result. The profile default keeps its name and its times",
	`^0.1.0: .* --memory has the default "", not "200"`: "0.2.0 has the other default, and both cannot hold. " +
		"The limit is soft, so it changes no result",
	`^0.2.0: --(size|objects) of ostor-s3-admin is a .text.`:     "they take units too; TestScripts gives them numbers",
	`^0.2.0: ostor-s3-admin does not print the JSON field quota`: "it is a field of a request, and was never printed",
	`^0.1.0: ostor-s3-admin does not document the exit code 3`:   "the program owns no service, and never had the code",
}

// TestCommandLines checks that today's programs still have everything that the help and the source
// of each release declare: programs, commands, flags, arguments, exit codes, configuration keys,
// environment variables, settings and JSON fields.
func TestCommandLines(t *testing.T) {
	longtest.Only(t, "reads the help of all commands")
	t.Parallel()
	now := cliHelpOf(t, today(t))
	source := cliReadSource(t, today(t))
	oldSources := maps.Collect(sourceTopic.records(t))
	differences := newCLIDifferences(t, cliMeant)

	// Compare each release with today: first what its help says, then what its source declares.
	for release, old := range commandsTopic.records(t) {
		c := cliComparison{release, old, now, oldSources[release], source, differences}
		for _, name := range slices.Sorted(maps.Keys(old)) {
			c.command(name)
		}
		for program := range c.oldSource.Programs {
			// c.command has already reported a program that is gone.
			if source.Programs[program] != nil {
				c.program(program)
			}
		}
		c.configuration(t)
		c.types()
	}

	// Each intended difference in cliMeant must have occurred.
	differences.checkRows()
}

// cliComparison compares today's commands with the record of one release.
type cliComparison struct {
	release           string
	old               cliCommands
	now               *cliHelp
	oldSource, source *cliSource
	differences       *cliDifferences
}

// differs reports a difference from the release. It fails the test unless the difference is
// intended.
func (c cliComparison) differs(format string, args ...any) {
	c.differences.add(c.release, fmt.Sprintf(format, args...))
}

// cliMoved maps a released type to the type that declares its JSON fields today. The released type
// has become an alias of the new one, or embeds it.
var cliMoved = map[string]string{
	"daemon.Job":                  "internal/observe/jobs.Job",
	"daemon.JobList":              "internal/observe/jobs.List",
	"cmd/internal/top.Load":       "internal/observe/rates.Load",
	"cmd/internal/top.Report":     "internal/observe/rates.Report",
	"discovery/agent.Count":       "internal/health.Count",
	"discovery/agent.Problem":     "internal/health.Problem",
	"discovery/agent.Backup":      "internal/health/survey.Backup",
	"discovery/agent.Health":      "internal/health/survey.Health",
	"discovery/agent.HostVersion": "internal/health/survey.HostVersion",
}

// types checks that each exported type of the release still has its JSON fields, with the same
// kinds of values.
func (c cliComparison) types() {
	for name, fields := range c.oldSource.Types {
		// Today the type may have some or all of its fields from a type in another package.
		now := map[string]string{}
		maps.Copy(now, c.source.Types[cliMoved[name]])
		maps.Copy(now, c.source.Types[name])
		for field, was := range fields {
			if is, ok := now[field]; !ok {
				c.differs("the JSON field %s %s is gone", name, field)
			} else if !cliSameKind([]string{was}, []string{is}) {
				c.differs("the JSON field %s %s is a %s, not a %s", name, field, is, was)
			}
		}
	}
}

// command checks that a command of the release still exists, and accepts everything that it did:
// aliases, flags, arguments and settings. Its documented exit codes must stay too.
func (c cliComparison) command(name string) {
	was := c.old[name]
	is := c.now.commands[name]
	for _, alias := range was.Aliases {
		// An alias replaces the last word of the command's name.
		if line := name[:strings.LastIndex(name, " ")+1] + alias; !c.now.runs(line) {
			c.differs("the command %s is gone", line)
		}
	}
	if is == nil {
		c.differs("the command %s is gone", name)
		return
	}

	// Each flag must keep its short name, its need for a value, and its default.
	for _, flag := range slices.Sorted(maps.Keys(was.Flags)) {
		old := was.Flags[flag]
		switch now, listed := is.Flags[flag]; {
		// The flag is tried with some value, only to see whether the command still knows it.
		case !listed && c.now.runs(name, "--"+flag+"=true"):
			c.differs("%s --%s works, but the help lacks it", name, flag)
		case !listed:
			c.differs("%s --%s is gone", name, flag)
		case old.Short != "" && now.Short != old.Short:
			c.differs("%s -%s is not --%s", name, old.Short, flag)
		case now.Value != old.Value:
			c.differs("the value of %s --%s is %s, not %s", name, flag, now.Value, old.Value)
		case !cliSameDefault(old.Default, now.Default):
			c.differs("%s --%s has the default %q, not %q", name, flag, now.Default, old.Default)
		}
	}

	// The help does not list hidden commands and flags, so try them.
	for _, hidden := range was.HiddenCommands {
		if !c.now.runs(name + " " + hidden) {
			c.differs("the hidden command %s %s is gone", name, hidden)
		}
	}
	for _, hidden := range was.HiddenFlags {
		if !c.now.runs(name, "--"+hidden+"=0") {
			c.differs("the hidden flag %s --%s is gone", name, hidden)
		}
	}
	// The command must still take each number of positional arguments that it took.
	oldLeast, oldMost := cliArguments(was)
	least, most := cliArguments(is)
	if least > oldLeast || most < oldMost {
		c.differs("%s takes the arguments %s, not %s", name, is.Usage, was.Usage)
	}
	for _, code := range was.ExitCodes {
		if !slices.Contains(is.ExitCodes, code) {
			c.differs("%s does not document the exit code %s", name, code)
		}
	}

	// The range of each setting, given as its lowest and highest value, may only widen.
	for setting, old := range was.Settings {
		now, ok := is.Settings[setting]
		narrower := now[0] > old[0] || now[1] < old[1]
		if !ok || narrower {
			c.differs("%s lacks the setting %s with the values %d..%d", name, setting, old[0], old[1])
		}
	}
}

// cliSameDefault reports whether two defaults of a flag are equal. A duration may be spelled
// differently, such as "60s" and "1m".
func cliSameDefault(was, is string) bool {
	if was == is {
		return true
	}
	old, oldErr := parse.Duration(was)
	now, nowErr := parse.Duration(is)
	return oldErr == nil && nowErr == nil && old == now
}

// cliUsageFlag matches a flag in a usage line, together with the word that follows it.
var cliUsageFlag = regexp.MustCompile(`(^|[\s\[{])(--?[A-Za-z][\w-]*)( [^-\s|\[\]{}][^\s\[\]{}]*| "[^"]*")?`)

// cliArguments returns the least and the most positional arguments that a command takes, according
// to its usage line.
func cliArguments(c *cliCommand) (least, most int) {
	// Remove the flags and their values. If a flag takes no value, the word after it is an argument
	// and stays.
	usage := cliUsageFlag.ReplaceAllStringFunc(c.Usage, func(text string) string {
		m := cliUsageFlag.FindStringSubmatch(text)
		before, flag, nextWord := m[1], m[2], m[3]
		if f, ok := c.Flags[strings.TrimPrefix(flag, "--")]; ok && f.Value == "none" {
			return before + nextWord
		}
		return before
	})

	// Each word in capitals is an argument. Brackets make it optional, and dots repeat it.
	for _, word := range regexp.MustCompile(`[\[{]?[A-Z][A-Z=|]*(\.\.\.)?`).FindAllString(usage, -1) {
		most++
		if !strings.ContainsAny(word, "[{") {
			least++
		}
		if strings.HasSuffix(word, "...") {
			most = math.MaxInt32
		}
	}
	// Arguments after a repeated one have raised the count beyond MaxInt32, which stands for no
	// limit.
	return least, min(most, math.MaxInt32)
}

// program compares the details of a program that its help does not show: the types of its flags,
// and the JSON fields that it prints.
func (c cliComparison) program(program string) {
	was := c.oldSource.Programs[program]
	is := c.source.Programs[program]
	for flag, kinds := range was.Flags {
		// A flag may also be declared as a configuration key. A flag that is found in neither place
		// is left to the comparison of the help texts.
		now := slices.Clone(is.Flags[flag])
		if kind, ok := c.source.Keys[flag]; ok {
			now = append(now, kind)
		}
		if len(now) > 0 && !cliSameKind(kinds, now) {
			c.differs("--%s of %s is a %s, not a %s", flag, program, slices.Compact(now), slices.Compact(kinds))
		}
	}
	for field, kinds := range was.Fields {
		now := slices.Clone(is.Fields[field])
		// If the program does not declare the field itself, it may print a type of the management
		// API that has the field.
		if len(now) == 0 {
			for name, fields := range c.source.Types {
				if kind, ok := fields[field]; ok && strings.HasPrefix(name, "gateway/admin.") {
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
}

// cliSameKind reports whether each kind of value in the list was, such as "text", also occurs in
// the list is. The kind "" is unknown, and matches every kind.
func cliSameKind(was, is []string) bool {
	if slices.Contains(is, "") {
		return true
	}
	for _, kind := range was {
		if kind != "" && !slices.Contains(is, kind) {
			return false
		}
	}
	return true
}

// configuration checks that today's programs know each configuration key and environment variable
// of the release. It compares the sources, and then starts ostor init with all of these keys and
// variables.
func (c cliComparison) configuration(t *testing.T) {
	s := newCLISession(t, today(t))
	variables := c.old.variables()
	maps.Copy(variables, c.oldSource.Variables)
	mentioned := c.now.commands.variables()

	// Put each configuration key of the release into a configuration file, without a value. Also
	// derive the name of the key's environment variable.
	file := ""
	for key, was := range c.oldSource.Keys {
		if is, ok := c.source.Keys[key]; !ok {
			c.differs("the configuration key %s is gone", key)
		} else if is != was {
			c.differs("the configuration key %s is a %s, not a %s", key, is, was)
		}
		file += key + ":\n"
		variables["OSTOR_"+strings.ToUpper(strings.ReplaceAll(key, "-", "_"))] = true
	}

	// Set all variables of the release, and one that no release knows. That one must cause the only
	// warning, which proves that the program warns about unknown variables at all.
	s.store.Env = []string{"OSTOR_NOBODY_READS_THIS=1"}
	for name := range variables {
		if strings.HasPrefix(name, "OSTOR_") {
			s.store.Env = append(s.store.Env, name+"=")
		}
		// A variable is also read if its name belongs to a configuration key, as OSTOR_HOLD_FOR
		// does to hold-for.
		isKey := c.source.Keys[strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(name, "OSTOR_"), "_", "-"))] != ""
		// If the release mentioned a variable only in its help, it is enough that today's help
		// mentions it too.
		onlyDocumented := !c.oldSource.Variables[name] && mentioned[name]
		if !isKey && !c.source.Variables[name] && !onlyDocumented {
			c.differs("nothing reads the variable %s", name)
		}
	}
	s.write("all.yaml", file)
	out := s.run("ostor init $DIR --config $TMP/all.yaml --local-dir $TMP/local --run-dir $TMP/run")
	if out.code != 0 || strings.Count(out.stderr, "WARN") != 1 || !strings.Contains(out.stderr, "NOBODY_READS") {
		c.differs("its keys and variables are not all known; want one warning, about another one:\n%s", out.stderr)
	}
}

// variables returns the environment variables that the help of any command mentions.
func (all cliCommands) variables() map[string]bool {
	names := map[string]bool{}
	for _, command := range all {
		for _, name := range command.Variables {
			names[name] = true
		}
	}
	return names
}
