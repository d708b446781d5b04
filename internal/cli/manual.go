package cli

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// manualFlag makes a program only write its manual pages into a directory, and exit. It must be the
// first argument. `make man` uses it.
const manualFlag = "--write-manual-pages"

// ManualAnnotation marks a command that is an alias of another command. Its value is the name of
// that command's manual page.
const ManualAnnotation = "manual-page"

// WriteManual writes a man page in section 1 for a command and for each command below it, from the
// same texts as --help. Cobra's own generator would take these texts for Markdown, and break their
// tables.
func WriteManual(cmd *cobra.Command, dir string) error {
	if cmd.Annotations[ManualAnnotation] != "" {
		return nil // an alias has no page of its own
	}
	for _, c := range documented(cmd) {
		if err := WriteManual(c, dir); err != nil {
			return err
		}
	}
	return os.WriteFile(filepath.Join(dir, manualName(cmd)+".1"), []byte(manualPage(cmd)), 0o644)
}

// documented returns the commands below cmd that have a manual page: ostor's own commands, and not
// the ones that cobra adds.
func documented(cmd *cobra.Command) (list []*cobra.Command) {
	for _, c := range cmd.Commands() {
		// A command that was passed to [Fold] is hidden in the help too, but keeps its manual page.
		isSecret := c.Hidden && c.Annotations[foldedAnnotation] == ""
		if !isSecret && c.Name() != "help" && c.Name() != "completion" {
			list = append(list, c)
		}
	}
	return list
}

// manualName returns the name of a command's manual page, such as ostor-ctl-fsck.
func manualName(c *cobra.Command) string {
	return cmp.Or(c.Annotations[ManualAnnotation], strings.ReplaceAll(c.CommandPath(), " ", "-"))
}

// manualPage returns the page of a command as troff.
func manualPage(c *cobra.Command) string {
	var b strings.Builder
	// The title line has the name, the section of the manual, an empty date, the version, and the
	// name of the manual.
	fmt.Fprintf(&b, ".TH %s 1 \"\" \"ostor %s\" \"ostor\"\n", strings.ToUpper(manualName(c)), Version())
	section := func(name string) { fmt.Fprintf(&b, ".SH %s\n", name) }
	section("NAME")
	fmt.Fprintf(&b, "%s \\- %s\n", escapeRoff(manualName(c)), escapeRoff(c.Short))
	section("SYNOPSIS")
	fmt.Fprintf(&b, "%s\n", escapeRoff(c.UseLine()))

	// The paragraph about exit codes moves from the description to its own section.
	var codes []string
	section("DESCRIPTION")
	for _, p := range paragraphs(c.Long) {
		if strings.HasPrefix(p, "Exit codes: ") {
			codes = append(codes, p)
			continue
		}
		writeParagraph(&b, p)
	}
	if list := documented(c); len(list) > 0 {
		section("COMMANDS")
		for _, sub := range list {
			fmt.Fprintf(&b, ".TP\n\\fB%s\\fP(1)\n%s\n", escapeRoff(manualName(sub)), escapeRoff(sub.Short))
		}
	}
	if c.HasAvailableLocalFlags() {
		section("OPTIONS")
		c.LocalFlags().VisitAll(func(f *pflag.Flag) { writeOption(&b, f) })
	}
	if c.Example != "" {
		section("EXAMPLES")
		writeLines(&b, c.Example)
	}
	if len(codes) > 0 {
		section("EXIT STATUS")
		writeParagraph(&b, strings.TrimPrefix(codes[0], "Exit codes: "))
	}
	// The page of the root command, and each page that refers to the manual, say where the manual
	// is.
	if !c.HasParent() || manualPath.MatchString(c.Long) {
		section("FILES")
		writeParagraph(&b, "The manual is in /usr/"+docDir+", or in /usr/local/"+docDir+". Its directory docs has "+
			"the pages as text, and html/index.html is the start for a browser.")
	}
	if c.HasParent() {
		section("SEE ALSO")
		fmt.Fprintf(&b, "\\fB%s\\fP(1)\n", escapeRoff(manualName(c.Parent())))
	}
	return b.String()
}

func paragraphs(text string) []string { return strings.Split(strings.TrimSpace(text), "\n\n") }

// laidOut matches paragraphs whose line breaks have a meaning: tables, lists and examples.
var laidOut = regexp.MustCompile(`(?m)^(  |- )|\S   +\S`)

// writeParagraph writes a paragraph of --help as troff. man wraps plain text at the width of the
// terminal, but tables, lists and examples keep their lines.
func writeParagraph(b *strings.Builder, p string) {
	b.WriteString(".PP\n")
	if laidOut.MatchString(p) {
		writeLines(b, p)
		return
	}
	b.WriteString(escapeRoff(p) + "\n")
}

// writeLines writes a text as troff, with its line breaks kept.
func writeLines(b *strings.Builder, text string) {
	fmt.Fprintf(b, ".nf\n%s\n.fi\n", escapeRoff(text))
}

// writeOption writes a flag as an entry of a troff list: its names, its value, its usage and its
// default.
func writeOption(b *strings.Builder, f *pflag.Flag) {
	if f.Hidden {
		return
	}
	value, usage := pflag.UnquoteUsage(f)
	// In troff, \fB begins bold text and \fP ends it, \- is a hyphen, and .TP begins an entry.
	name := "\\fB\\-\\-" + escapeRoff(f.Name) + "\\fP"
	if f.Shorthand != "" {
		name = "\\fB\\-" + f.Shorthand + "\\fP, " + name
	}
	fmt.Fprintf(b, ".TP\n%s %s\n%s", name, escapeRoff(value), escapeRoff(usage))
	hasDefault := !slices.Contains([]string{"", "false", "0", "[]"}, f.DefValue)
	if hasDefault && !strings.Contains(usage, "(default") {
		fmt.Fprintf(b, " (default %s)", escapeRoff(f.DefValue))
	}
	b.WriteString("\n")
}

// escapeRoff returns text for troff, which gives a meaning to backslashes, to hyphens, and to a dot
// or an apostrophe at the beginning of a line.
func escapeRoff(text string) string {
	text = strings.NewReplacer(`\`, `\e`, "-", `\-`).Replace(text)
	lines := strings.Split(text, "\n")
	for i, l := range lines {
		if strings.HasPrefix(l, ".") || strings.HasPrefix(l, "'") {
			lines[i] = `\&` + l
		}
	}
	return strings.Join(lines, "\n")
}
