package cli

import (
	"path/filepath"
	"regexp"
	"slices"

	"github.com/spf13/cobra"
)

// Help and messages name a page of the manual by its path in the source, such as docs/backup.md.
// This file says where that page is installed.

// docDir is the directory of the manual, relative to the prefix of an installation.
const docDir = "share/doc/ostor"

var manualPath = regexp.MustCompile(`\bdocs/[a-z0-9/-]+\.md\b`)

// installed returns the path of a file of the manual, or "" if this host lacks it. It assumes that
// the program is in the directory bin of the installation's prefix.
func (p process) installed(name string) string {
	path := filepath.Join(filepath.Dir(p.file), "..", docDir, name)
	if p.file == "" || !exists(path) {
		return ""
	}
	return path
}

// pagesIn returns a line with the installed file for each page of the manual that a text names.
func (p process) pagesIn(text string) (lines string) {
	pages := manualPath.FindAllString(text, -1)
	slices.Sort(pages)
	for _, page := range slices.Compact(pages) {
		if path := p.installed(page); path != "" {
			lines += "In the manual: " + path + "\n"
		}
	}
	return lines
}

// manualForHelp returns the last lines of a command's help, which say where the pages that the help
// mentions are installed. The help of the root command also names the manual's start page.
func (p process) manualForHelp(cmd *cobra.Command) string {
	lines := p.pagesIn(cmd.Long)
	if start := p.installed("html/index.html"); start != "" && !cmd.HasParent() {
		lines += "The whole manual, for a browser: " + start + "\n"
	}
	if lines == "" {
		return ""
	}
	return "\n" + lines
}
