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
// ostor is on the PATH, with or without its links. This file spells the commands for hosts where it
// is not.

// links maps a command to the name of the symbolic link that starts it directly.
var links = map[string]string{
	"ostor ctl": "ostor-ctl", "ostor admin": "ostor-s3-admin", "ostor configure-nginx": "ostor-configure-nginx",
	"ostor agentd": "ostor-agentd", "ostor cfgd": "ostor-cfgd", "ostor ns": "ostor-ns", "ostor os": "ostor-os",
	"ostor s3gw": "ostor-s3gw",
}

// hinted matches the first two words of an ostor command in a text, such as "ostor ctl".
var hinted = regexp.MustCompile(`\b(` + strings.Join(slices.Sorted(maps.Keys(links)), "|") +
	`|ostor (account|user|key|bucket|trace|cluster|fsck|audit|top|jobs)` +
	`|ostor (serve|server|init|migrate|config|health|status|apply|backup|restore))\b`)

// process says how a program was started. The zero value leaves all commands as they are written.
type process struct {
	started string // the first word of the command line
	file    string // the executable
}

var (
	self        process                 // this process; Main sets it
	startedLine = slices.Clone(os.Args) // a copy, because a program may change os.Args before it calls Main
)

// hintedOrForeign matches either an ostor command, as its first group, or a word that [Quote] or %q
// has quoted, so that hint can skip that word. The match must follow a space, "(" or "=", or begin
// the text. So the end of a path such as /mnt/ostor is not taken for a command.
var hintedOrForeign = regexp.MustCompile(`(?:^|[\s(=])(?:` +
	`\$'(?:\\.|[^'\\])*'|'[^']*'(?:\\'|'[^']*')*|"(?:\\.|[^"\\])*"|(` + hinted.String() + `))`)

// Hint returns a text with its ostor commands spelt so that a shell on this host finds them. It
// changes nothing that is quoted, and no path. Text from users could look like a command, so
// callers must quote it, or append it after calling Hint.
func Hint(text string) string { return self.hint(text) }

// hint is [Hint], for a program that was started as p describes.
func (p process) hint(text string) string {
	var b strings.Builder
	done := 0
	for _, match := range hintedOrForeign.FindAllStringSubmatchIndex(text, -1) {
		begin, end := match[2], match[3] // the first group; -1 if the match is a quoted word
		if begin >= 0 {
			b.WriteString(text[done:begin] + p.spell(text[begin:end]))
			done = end
		}
	}
	return b.String() + text[done:]
}

// spell returns what to type in a shell for a command such as "ostor ctl". If this process was
// started through the link for that command, spell returns the link's name, which scripts may
// expect.
func (p process) spell(command string) string {
	name := filepath.Base(p.started)
	file := p.file
	switch {
	case file == "":
		return command
	case links[command] == name && p.canStart():
		return p.startedAs()
	case slices.Contains(slices.Collect(maps.Values(links)), filepath.Base(file)):
		// The executable is a program for just one command. Look for the whole ostor beside it.
		file = filepath.Join(filepath.Dir(file), "ostor")
		if !exists(file) {
			return command
		}
	}

	// Replace the word "ostor" by the way in which a shell finds the program.
	return shortest("ostor", file) + strings.TrimPrefix(command, "ostor")
}

// path returns what to type in a shell to run cmd.
func (p process) path(cmd *cobra.Command) string {
	program := cmd.Root().DisplayName()
	rest := strings.TrimPrefix(cmd.CommandPath(), program)
	switch {
	case program == "ostor" || links[program] != "":
		return p.spell(program) + rest // the program is ostor itself, or a command such as "ostor ctl"
	case program != filepath.Base(p.started):
		return program + rest // the process was not started under the program's name
	}

	// The process was started under the program's name, which may be that of a link such as
	// ostor-ctl.
	for command, link := range links {
		if link == program && p.file != "" {
			return p.spell(command) + rest
		}
	}
	return p.startedAs() + rest
}

// canStart reports whether the first word of the command line is an executable that exists. It need
// not be, because an agent gives its children the names of symbolic links that may not be
// installed.
func (p process) canStart() bool {
	_, err := exec.LookPath(p.started)
	return err == nil
}

// startedAs returns what to type in a shell to run the same symbolic link or file through which
// this process was started.
func (p process) startedAs() string {
	if name := filepath.Base(p.started); name != p.started {
		return shortest(name, p.started)
	}
	return Quote(p.started) // a bare name, which was found on the PATH
}

// shortest returns name if looking it up on the PATH finds file, and otherwise the absolute path of
// file. A different file with that name may be another version of ostor.
func shortest(name, file string) string {
	if found, err := exec.LookPath(name); err == nil && parse.SamePath(found, file) {
		return name
	}
	if abs, err := filepath.Abs(file); err == nil {
		file = abs
	}
	return Quote(file)
}

// explain returns a line "For ..., type: ..." for each command in a message that a shell would not
// find. The message itself is not rewritten, because it may quote keys and file names.
func (p process) explain(message string) (lines string) {
	// If the PATH has this very program as "ostor", all commands work as they are written.
	if found, err := exec.LookPath("ostor"); err == nil && parse.SamePath(found, p.file) {
		return ""
	}
	// "hinted" matches an ostor command such as "ostor ctl", and p.spell returns what a user must
	// type to run it.
	for _, command := range hinted.FindAllString(message, -1) {
		spelt := p.spell(command)
		line := "For '" + command + "', type: " + spelt + "\n"
		// Add no line if the command works as written, if the message already has the right
		// spelling, or if the line was added before.
		if spelt != command && !strings.Contains(message, spelt) && !strings.Contains(lines, line) {
			lines += line
		}
	}
	return lines
}

// useLinkInHelp rewrites the help of a program that was started through a symbolic link, so that it
// says "ostor-ctl" for "ostor ctl", for example.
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
