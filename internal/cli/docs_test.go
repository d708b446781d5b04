package cli

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/spf13/cobra"
)

// TestHelpNamesInstalledPages checks that the help names each page that it mentions once, and only
// if the page is installed. Only the root command also names the start page.
func TestHelpNamesInstalledPages(t *testing.T) {
	t.Parallel()
	prefix := t.TempDir()
	p := process{file: prefix + "/bin/ostor"}
	root := &cobra.Command{Use: "ostor", Long: "See docs/backup.md, docs/missing.md and docs/backup.md."}
	sub := &cobra.Command{Use: "sub"}
	root.AddCommand(sub)
	if got := p.manualForHelp(root); got != "" {
		t.Errorf("without a manual: %q", got)
	}
	page := prefix + "/share/doc/ostor/docs/backup.md"
	start := prefix + "/share/doc/ostor/html/index.html"
	for _, name := range []string{page, start} {
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	want := "\nIn the manual: " + page + "\nThe whole manual, for a browser: " + start + "\n"
	if got := p.manualForHelp(root); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := p.manualForHelp(sub); got != "" {
		t.Errorf("a command that names no page: %q", got)
	}
}
