package program

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// withoutJSON are commands that can't print JSON, with the reason.
var withoutJSON = map[string]string{
	"ostor-ctl-trash-read": "it prints the bytes of an object",
	"ostor-health":         "it prints nothing",
}

// TestManual writes the manual pages of all programs in cmd, and checks them. Each command must
// have an example, explain its exit codes, and have the flag --json, or --log-json if it is a
// service.
func TestManual(t *testing.T) {
	t.Parallel()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	mains, err := filepath.Glob("../../*/main.go")
	if err != nil {
		t.Fatal(err)
	}
	pages := t.TempDir()
	// Run the test binary under the name of each program, which makes it act as that program.
	for _, file := range mains {
		program := filepath.Base(filepath.Dir(file))
		cmd := exec.Command(self, "--write-manual-pages", pages)
		cmd.Args[0] = program
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", program, err, out)
		}
		if _, err := os.Stat(filepath.Join(pages, program+".1")); err != nil {
			t.Errorf("%s has no manual page: %v", program, err)
		}
	}
	names, err := filepath.Glob(pages + "/*.1")
	if err != nil || len(names) < 50 {
		t.Fatalf("only %d pages, %v", len(names), err)
	}

	// Check each page. The pattern matches the two flags in the markup of roff.
	json := regexp.MustCompile(`\\fB\\-\\-(log\\-)?json\\fP`)
	for _, name := range names {
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		page := string(b)
		name := strings.TrimSuffix(filepath.Base(name), ".1")
		if !strings.Contains(page, "\n.SH EXIT STATUS\n") {
			t.Errorf("%s: its help has no paragraph that begins with \"Exit codes: \"", name)
		}
		// A command that only groups other commands needs no example and no JSON.
		if strings.Contains(page, "\n.SH COMMANDS\n") {
			continue
		}
		if !strings.Contains(page, "\n.SH EXAMPLES\n") {
			t.Errorf("%s: no example", name)
		}
		if !json.MatchString(page) && withoutJSON[name] == "" {
			t.Errorf("%s: no flag --json", name)
		}
	}
}
