package compat

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// cliPipesMeant lists the intended differences from releases that TestPipes accepts. It maps a
// regular expression for a difference to the reason.
var cliPipesMeant = map[string]string{
	`^0.5.0: ostor-ctl top .* SENT BY .* does not follow the table USER`: "USER ends the output of earlier releases, " +
		"and only one table can be the last",
	`^0.1.0: ostor-ctl (get|put)-settings.* has moved`: "the settings are sorted, and later releases have more",
	`^0.1.0: ostor-ctl fsck.*: the line (volume|rebuilt|repaired) `: "0.2.0 has the trash in these lines, and both " +
		"cannot hold",
	`^0.1.0: ostor-ctl inspect check .* DAMAGE `: "0.2.0 names the checksum, and sees no damage in a valid record",
	`^0.5.0: ostor-ctl status: the line \* N object servers .* are unavailable`: "one cause is one problem, so this " +
		"text continues the line about the name servers",

	// These rows accept that later releases have reworded advice which is meant for people, not for
	// scripts.
	`^0.[23].0: .*: the line .*(start ostor-cfgd|see ostor-s3-admin|see ostor-ctl backup)`: "it names today's command",
	`^0.2.0: ostor-ctl restore .*: the line before you start a service`:                    "restore does that itself",
	`^0.2.0: ostor-ctl remove-service .*; make new backups`:                                "that is not needed",
	`^0.2.0: ostor-s3-admin import-minio-users .* name it with --root`:                     "0.3.0 has other words",
	`^0.[234].0: ostor-ctl status: the line (\* .* away:|no agent runs|last backup none)`:  "0.5.0 has other words",
	`^0.4.0: ostor status .*: the line N services without an agent`:                        "0.5.0 has other words",
}

// cliPipes has the lines that commands print into a pipe, by the name of the script and then by the
// command line.
type cliPipes map[string]map[string][]string

var pipesTopic = topic[cliPipes]{"pipes", "0.1.0", func(t *testing.T, v *version) cliPipes {
	pipes, complete := cliRunInPipes(t, v)
	if !complete {
		t.Fatal("a record needs all scripts")
	}
	return pipes
}}

// cliRunInPipes runs all scripts without --json, and returns what they print. complete is false if
// a script was skipped or has stopped early.
func cliRunInPipes(t *testing.T, v *version) (all cliPipes, complete bool) {
	const asText = true
	sessions, complete := cliSessions(t, v, asText)
	all = cliPipes{}
	for name, s := range sessions {
		all[name] = s.pipes
	}
	return all, complete
}

// TestPipes runs the command lines of TestScripts without --json, and compares the text that they
// print into a pipe with the record of each release. brokenInPipe says which changes are allowed.
func TestPipes(t *testing.T) {
	longtest.Only(t, "runs all commands")
	t.Parallel()
	now, complete := cliRunInPipes(t, today(t))
	differences := newCLIDifferences(t, cliPipesMeant)
	for release, old := range pipesTopic.records(t) {
		for script, pipes := range now {
			for _, line := range slices.Sorted(maps.Keys(old[script])) {
				is, ran := pipes[line]
				if !ran {
					t.Errorf("no script runs %q any more: bring it back, or run %s", line, recordCommand(release))
					continue
				}
				excused := true
				for _, fact := range brokenInPipe(line, old[script][line], is) {
					if !differences.add(release, line+": "+fact) {
						excused = false
					}
				}
				if !excused {
					t.Logf("today it prints:\n%.1500s", strings.Join(is, "\n"))
				}
			}
		}
	}

	// Only a run of all scripts can show that an intended difference does not occur.
	if complete {
		differences.checkRows()
	}
}

// onlyInPipe runs a command line only if the session records text instead of JSON. The command must
// not change the store, because a session that records JSON skips it.
func (s *cliSession) onlyInPipe(line string) {
	s.t.Helper()
	if s.pipes != nil {
		s.text(line)
	}
}

// pipeMasks replace the numbers, times and versions in a line of output, so that only its form is
// compared. They are applied after cliMasks.
var pipeMasks = []struct {
	pattern *regexp.Regexp
	name    string
}{
	{regexp.MustCompile(`\b(Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec) +\d+ [\d:]+`), "TIME"},
	{regexp.MustCompile(`(\d)-dev\b(\.\d+\.g[0-9a-f]+)?(\+dirty)?`), "$1"},
	{regexp.MustCompile(`\b[0-9a-f]{8}\b`), "N"}, // a checksum
	{regexp.MustCompile(`\b\d[\d.:hm-]*(µs|ms|s)?\b`), "N"},
	{regexp.MustCompile(`\bN (B|[kKMGTP]i?B|ms|s)\b`), "N UNIT"},
	{regexp.MustCompile(`\(on \S+\)`), "(on FILESYSTEM)"},
}

// recordPipe records the lines of a command's output in their order, and masks what differs between
// runs or machines. It ignores ostor ctl inspect dump, which prints the internals of a version's
// files.
func (s *cliSession) recordPipe(line, output string) {
	if s.pipes == nil || strings.Contains(line, "inspect dump") {
		return
	}

	// Mask the name of this machine, and the directory of the programs.
	host := regexp.MustCompile(`(?m)(^|[ @])` + regexp.QuoteMeta(must.Get(os.Hostname())) + `( |$)`)
	output = host.ReplaceAllString(output, "${1}this-host$2")
	output = strings.ReplaceAll(output, string(s.store.Programs)+"/", "")
	lines := []string{}
	for text := range strings.Lines(output) {
		text = s.mask(text)
		for _, m := range pipeMasks {
			text = m.pattern.ReplaceAllString(text, m.name)
		}
		lines = append(lines, strings.Join(strings.Fields(text), " "))
	}

	// Adjacent lines that differed only in masked values are equal, and count as one.
	s.pipes[numbered(line, s.pipes)] = slices.Compact(lines)
}
