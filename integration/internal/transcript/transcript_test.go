package transcript

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Parse splits a block into prompts, commands and outputs. A command continues after a backslash
// and through a here-document. A block that does not start with a prompt has no steps.
func TestParse(t *testing.T) {
	t.Parallel()
	got := Parse("host2# a \\\n  b\none\n\ntwo\n# cat <<'END'\n# no prompt\nEND\n$ c\n")
	want := []Step{{"host2#", "a \\\n  b", "one\n\ntwo\n"}, {"#", "cat <<'END'\n# no prompt\nEND", ""}, {"$", "c", ""}}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := Parse("key: value\n# a comment\n"); got != nil {
		t.Errorf("a file of settings has the steps %q", got)
	}
}

func TestMatch(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		shown, printed string
		want           bool
	}{
		{"", "", true},
		{"", "something\n", false},
		{"a   b\n\n", "a b\n", true},
		{"a\n", "a\nb\n", false},
		{"a\n...\nd\n", "a\nb\nc\nd\n", true},
		{"a\n...\nd\n", "a\nd\n", true},
		{"a\n...\nd\n", "a\nb\n", false},
		{"a ...\n", "a b\nc\n", false},
		{"3 objects in 1.5 s\n", "3 objects in 20 ms\n", true},
		{"3 objects in 1.5 s\n", "4 objects in 1.5 s\n", false},
		{"at 2026-12-31T18:05:24.940Z\n", "at 2027-01-02T03:04:05Z\n", true},
		{"Dec 31 14:41:39  403\n", "Jan  1 02:00:00  403\n", true},
		{"key 7f3a1c9e5b2d4086K2QX\n", "key aaaaaaaaaaaaaaaaBBBB\n", true},
		{"key 7f3a1c9e5b2d4086K2QX\n", "key none\n", false},
		{"InvalidAccessKeyId\n", "InvalidAccessKeyXY\n", false},
		{"0.5.0\n", "0.5.0-dev.1.gabc\n", true},
		{"0.5.0\n", "0.4.0\n", false},
		{"80 GB free\n", "7 GB free\n", true},
	} {
		if _, got := Match(c.shown, c.printed, `\d+ GB free`); got != c.want {
			t.Errorf("%q and %q: got %v", c.shown, c.printed, got)
		}
	}
}

// A Reader keeps the shell's variables, functions and directory between commands. In later
// commands, it replaces the ids and keys that the manual shows with those that were really printed.
func TestReader(t *testing.T) {
	t.Parallel()
	state := filepath.Join(t.TempDir(), "state")
	r := NewReader(t, func(s Step) (string, error) {
		out, err := exec.Command("bash", "-ec", InSession(state, s.Command)).CombinedOutput()
		return string(out), err
	})

	// The third command really prints 0000000000000007, where the transcript shows
	// 1111111111111111, which counts as an id. The last command prints 8 only if the reader types
	// the real value.
	out := r.Fill("NAME", "ada").MayFail("false").Type(Parse(`$ cd /; who=NAME; greet() { echo "$who" in "$PWD"; }
$ greet; false
ada in /
$ printf '%016d\n' 7
1111111111111111
$ expr 1111111111111111 + 1
8
`)...)
	if !strings.HasSuffix(out, "\n8\n") {
		t.Errorf("the commands have printed %q", out)
	}
}
