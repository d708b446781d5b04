// Package transcript runs the commands of the manual, and compares what they print with what the
// manual shows.
//
// A transcript is a block of code whose first line starts with a prompt and a space. The prompt "#"
// is root on a server, "host2#" is root on that host, "each#" is root on every host, and "$" is a
// user's own computer. A command continues after a backslash, and to the end of a here-document.
// All other lines are its output.
package transcript

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"ostor/integration/internal/releases"
)

// Step is a command of the manual.
type Step struct {
	Prompt  string // without the space: "#", "host2#", "each#" or "$"
	Command string
	Shown   string // the output that the manual shows below the command
}

// Section is a heading with the blocks of code between it and the next heading.
type Section struct {
	Title  string
	Blocks []string
}

var (
	// part matches a heading, a block between fences, or an indented block. Its three groups have
	// their texts, in this order.
	part = regexp.MustCompile("(?m:^#+ (.*)$)|(?ms:^```\\w*\n(.*?)^```$)|(?m:^\n((?:    .*\n)+))")
	// typed matches a prompt and its command, with continuation lines and a here-document.
	typed = regexp.MustCompile(`(?m)^((?:host\d|each)?#|\$) ((?:.*\\\n)*(?:.*<<'END'.*\n(?s:.*?)^END$|.*))\n?`)
)

// Sections returns the sections of a page of the manual. page is a path relative to the folder
// docs.
func Sections(t testing.TB, page string) (all []Section) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(releases.Root(t), "docs", page))
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range part.FindAllStringSubmatch(string(text), -1) {
		// The groups of a match are a heading, a fenced block and an indented block.
		if m[1] != "" {
			all = append(all, Section{Title: m[1]})
			continue
		}

		// The match is a block of code, which belongs to the latest heading.
		last := &all[len(all)-1]
		// The block is either fenced or indented, so one of these two texts is empty.
		fenced := m[2]
		// Remove the indentation from each line. The added line break lets the first line match
		// too, and is cut off again.
		unindented := strings.ReplaceAll("\n"+m[3], "\n    ", "\n")[1:]
		last.Blocks = append(last.Blocks, fenced+unindented)
	}
	return all
}

// Transcripts returns the steps of each block that is a transcript.
func (s Section) Transcripts() (all [][]Step) {
	for _, block := range s.Blocks {
		if steps := Parse(block); steps != nil {
			all = append(all, steps)
		}
	}
	return all
}

// Read returns the transcripts of a section. The test fails if the section has none.
func Read(t testing.TB, page, title string) [][]Step {
	t.Helper()
	for _, s := range Sections(t, page) {
		if all := s.Transcripts(); s.Title == title && all != nil {
			return all
		}
	}
	t.Fatalf("docs/%s has no transcript below %q", page, title)
	return nil
}

// Parse returns the steps of a block, or nil if it is no transcript.
func Parse(block string) (steps []Step) {
	// The texts between the commands are their outputs. shown[0] is the text before the first
	// command, which a transcript does not have.
	shown := typed.Split(block, -1)
	if shown[0] != "" {
		return nil
	}
	for i, m := range typed.FindAllStringSubmatch(block, -1) {
		steps = append(steps, Step{Prompt: m[1], Command: m[2], Shown: shown[i+1]})
	}
	return steps
}
