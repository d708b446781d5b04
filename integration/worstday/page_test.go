//go:build linux

// Package worstday tests docs/reference/repair.md. It causes each accident of the page and runs the
// commands as they are written there, on real processes. Each section needs an accident here, and
// each accident a section.
package worstday

import (
	"os"
	"slices"
	"strings"
	"testing"

	"ostor/internal/testkit/must"
)

// section is a section of a page of the manual.
type section struct {
	title    string
	commands []string // one element for each block of commands
}

// readPage returns the sections of docs/reference/repair.md, and the three sections of
// docs/reference/backups.md that back up and restore a store without the packages.
func readPage(t *testing.T) []section {
	t.Helper()
	backups := slices.DeleteFunc(readSections(t, "reference/backups.md"), func(s section) bool {
		return s.title != wholeStore && s.title != restoreStore && s.title != restoreBucket
	})
	return append(readSections(t, "reference/repair.md"), backups...)
}

// readSections returns the sections of a page in docs. Lines that are indented by four spaces are
// commands. It ignores the commands before the first section, which only set variables that the
// tests set themselves. It also ignores fenced blocks: integration/packages runs those, together
// with the other commands of the repair reference.
func readSections(t *testing.T, name string) []section {
	t.Helper()
	page, err := os.ReadFile("../../docs/" + name)
	must.Succeed(t, err)
	var all []section
	inBlock := false
	for line := range strings.Lines(string(page)) {
		if title, ok := strings.CutPrefix(line, "## "); ok {
			all = append(all, section{title: strings.TrimSpace(title)})
		}
		command, ok := strings.CutPrefix(line, "    ")
		if !ok || len(all) == 0 {
			inBlock = false
			continue
		}
		s := &all[len(all)-1]
		if !inBlock {
			s.commands = append(s.commands, "")
		}
		s.commands[len(s.commands)-1] += command
		inBlock = true
	}
	return all
}

// TestWorstDay runs the accident of each section of the manual on a store of its own. Each section
// must have an accident, and each accident a section.
func TestWorstDay(t *testing.T) {
	t.Parallel()
	page := readPage(t)
	unused := map[string]bool{} // the accidents whose section has not been found yet
	for title := range accidents {
		unused[title] = true
	}
	for _, s := range page {
		accident, ok := accidents[s.title]
		if !ok {
			t.Errorf("no test makes the accident %q", s.title)
			continue
		}
		delete(unused, s.title)
		t.Run(s.title, func(t *testing.T) {
			t.Parallel()
			store := newStore(t, page)
			accident(store, s.commands)
		})
	}
	for title := range unused {
		t.Errorf("the page has no section %q", title)
	}
}
