package program

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestSelect checks which command a command line selects, and which arguments that command gets.
func TestSelect(t *testing.T) {
	for _, tc := range []struct{ line, name, rest string }{
		{"ostor", "ostor", ""},
		{"/usr/bin/ostor serve ctl", "ostor", "serve ctl"},
		{"./ostor-0.3.0 serve dir", "ostor", "serve dir"},
		{"/usr/bin/ostor-ctl status", "ostor-ctl", "status"},
		{"ostor-ctl admin", "ostor-ctl", "admin"},
		{"ostor ctl status --json", "ostor ctl", "status --json"},
		{"ostor admin query-users", "ostor admin", "query-users"},
		{"ostor ns dir", "ostor ns", "dir"},
		{"ostor minio server /data", "ostor", "server /data"},
		{"/usr/bin/minio --quiet -S server server -address=:1 d", "ostor", "server --quiet -S server --address=:1 d"},
		{"ostor --new serve server", "ostor", "--new serve server"},
		{"ostor -S", "ostor", "-S"},
		{"ostor help", "ostor", "help"},
		{"ostor help ctl status", "ostor ctl", "help status"},
		{"ostor __complete ctl", "ostor", "__complete ctl"},
		{"ostor __complete ctl sta", "ostor ctl", "__complete sta"},
	} {
		cmd, line := Select(strings.Fields(tc.line))
		if rest := strings.Join(line[1:], " "); cmd.DisplayName() != tc.name || rest != tc.rest {
			t.Errorf("%s: got %s with %q, want %s with %q", tc.line, cmd.DisplayName(), rest, tc.name, tc.rest)
		}
	}
}

// TestEachFolderIsACommand checks that the program knows the name of each folder in cmd, because
// the Makefile makes a link to the program for each of them.
func TestEachFolderIsACommand(t *testing.T) {
	mains, err := filepath.Glob("../../*/main.go")
	// The one folder that is not in the list "others" is that of ostor itself.
	if err != nil || len(mains) != len(others)+1 {
		t.Fatalf("cmd has %d commands, the program has %d: %v", len(mains), len(others)+1, err)
	}
	for _, file := range mains {
		name := filepath.Base(filepath.Dir(file))
		if cmd, line := Select([]string{name, "-h"}); cmd.Name() != name || !slices.Equal(line[1:], []string{"-h"}) {
			t.Errorf("%s runs %s with %q", name, cmd.Name(), line)
		}
	}
}

// TestWordsAreTheirLinks checks that each command has the same usage text under both of its names,
// such as "ostor ctl" and "ostor-ctl".
func TestWordsAreTheirLinks(t *testing.T) {
	for _, o := range others {
		byWord, _ := Select([]string{"ostor", o.word})
		byLink, _ := Select([]string{o.link})
		asLink := strings.NewReplacer("ostor "+o.word, o.link).Replace
		got := asLink(byWord.UsageString())
		want := asLink(byLink.UsageString())
		if got != want {
			t.Errorf("ostor %s has the usage\n%s\nand %s has\n%s", o.word, got, o.link, want)
		}
	}
}
