package cli

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"ostor/internal/text/parse"
)

// Messages, logs and help name commands as the manual does: "ostor ctl trash". That works wherever
// ostor is on the PATH, with or without its links. This file is for the other cases.

// links has the name of its own for each command that has one.
var links = map[string]string{
	"ostor ctl": "ostor-ctl", "ostor admin": "ostor-s3-admin", "ostor configure-nginx": "ostor-configure-nginx",
	"ostor agentd": "ostor-agentd", "ostor cfgd": "ostor-cfgd", "ostor ns": "ostor-ns", "ostor os": "ostor-os",
	"ostor s3gw": "ostor-s3gw",
}

// hinted matches the first two words of a command in a text.
var hinted = regexp.MustCompile(`\b(` + strings.Join(slices.Sorted(maps.Keys(links)), "|") +
	`|ostor (account|user|key|bucket|trace|cluster|fsck|audit|top|jobs)` +
	`|ostor (serve|server|init|migrate|config|health|status|apply|backup|restore))\b`)

// process says how a program was started. The zero value leaves all commands as they are written.
type process struct {
	started string // the first word of the command line
	file    string // the executable
}

var (
	self        process                 // Main sets it
	startedLine = slices.Clone(os.Args) // a program may change os.Args before it calls Main
)

// hintedOrForeign matches a command with the character before it, so that the end of a path does
// not count. Otherwise it matches a word that [Quote] or %q has quoted, in order to skip it.
var hintedOrForeign = regexp.MustCompile(`(?:^|[\s(=])(?:` +
	`\$'(?:\\.|[^'\\])*'|'[^']*'(?:\\'|'[^']*')*|"(?:\\.|[^"\\])*"|(` + hinted.String() + `))`)

// Hint returns a text with its commands spelt so that a shell of this host finds them. It changes
// nothing that is quoted, and no path. So other people's text must be quoted, or be added only to
// the result.
func Hint(text string) string { return self.hint(text) }

func (p process) hint(text string) string {
	var b strings.Builder
	done := 0
	for _, match := range hintedOrForeign.FindAllStringSubmatchIndex(text, -1) {
		if begin, end := match[2], match[3]; begin >= 0 {
			b.WriteString(text[done:begin] + p.spell(text[begin:end]))
			done = end
		}
	}
	return b.String() + text[done:]
}

// spell returns how a shell calls a command such as "ostor ctl". Who has started a link gets the
// name of that link, which scripts may expect.
func (p process) spell(command string) string {
	name := filepath.Base(p.started)
	file := p.file
	switch {
	case file == "":
		return command
	case links[command] == name && p.canStart():
		return p.startedAs()
	case slices.Contains(slices.Collect(maps.Values(links)), filepath.Base(file)): // it has only that command
		file = filepath.Join(filepath.Dir(file), "ostor")
		if !exists(file) {
			return command
		}
	}
	return shortest("ostor", file) + strings.TrimPrefix(command, "ostor")
}

// path returns how a shell calls cmd.
func (p process) path(cmd *cobra.Command) string {
	program := cmd.Root().DisplayName()
	rest := strings.TrimPrefix(cmd.CommandPath(), program)
	switch {
	case program == "ostor" || links[program] != "":
		return p.spell(program) + rest
	case program != filepath.Base(p.started):
		return program + rest
	}
	for command, link := range links {
		if link == program && p.file != "" {
			return p.spell(command) + rest
		}
	}
	return p.startedAs() + rest
}

// canStart reports whether the first word of the command line leads to a file. An agent gives its
// children the names of links that may not be installed.
func (p process) canStart() bool {
	_, err := exec.LookPath(p.started)
	return err == nil
}

// startedAs returns how a shell calls the link or the file that was started.
func (p process) startedAs() string {
	if name := filepath.Base(p.started); name != p.started {
		return shortest(name, p.started)
	}
	return Quote(p.started) // the PATH has it
}

// shortest returns name if the PATH leads from it to file, and otherwise the whole path. Another
// file of that name may be another version.
func shortest(name, file string) string {
	if found, err := exec.LookPath(name); err == nil && parse.SamePath(found, file) {
		return name
	}
	if abs, err := filepath.Abs(file); err == nil {
		file = abs
	}
	return Quote(file)
}

// explain returns a line for each command in a message that a shell would not find. The message
// itself stays as it is, because it may quote keys and file names.
func (p process) explain(message string) (lines string) {
	if found, err := exec.LookPath("ostor"); err == nil && parse.SamePath(found, p.file) {
		return ""
	}
	for _, command := range hinted.FindAllString(message, -1) {
		spelt := p.spell(command)
		line := "For '" + command + "', type: " + spelt + "\n"
		if spelt != command && !strings.Contains(message, spelt) && !strings.Contains(lines, line) {
			lines += line
		}
	}
	return lines
}

// useLinkInHelp lets the help of a program that was started as a link speak of that link.
func useLinkInHelp(cmd *cobra.Command) {
	spell := func(command string) string {
		if links[command] == cmd.Root().DisplayName() {
			return links[command]
		}
		return command
	}
	cmd.Long = hinted.ReplaceAllStringFunc(cmd.Long, spell)
	cmd.Example = hinted.ReplaceAllStringFunc(cmd.Example, spell)
	for _, c := range cmd.Commands() {
		useLinkInHelp(c)
	}
}
