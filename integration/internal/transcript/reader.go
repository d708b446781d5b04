package transcript

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/integration/internal/harness"
)

// Reader follows the manual as a person does. If a command uses an id, a key or a time that an
// earlier output has shown, the reader types the value that was really printed.
type Reader struct {
	t       testing.TB
	run     func(Step) (printed string, err error)
	values  map[string]string // maps a text of the manual to what the reader types instead
	vary    []string          // patterns for output that may differ from the manual
	failing []string          // a command that contains one of these texts may fail
}

// NewReader returns a reader that runs each command with run, which must return both output
// streams.
func NewReader(t testing.TB, run func(Step) (printed string, err error)) *Reader {
	return &Reader{t: t, run: run, values: map[string]string{}}
}

// Fill makes the reader replace a placeholder of the manual, such as an address, with a value.
func (r *Reader) Fill(shown, value string) *Reader {
	r.values[shown] = value
	return r
}

// Vary adds patterns for output that differs from run to run, such as the free space. They are
// applied to text with single spaces between words.
func (r *Reader) Vary(patterns ...string) *Reader {
	r.vary = append(r.vary, patterns...)
	return r
}

// MayFail allows an exit code other than 0 for each command that contains one of these texts.
func (r *Reader) MayFail(parts ...string) *Reader {
	r.failing = append(r.failing, parts...)
	return r
}

// FollowPage runs all transcripts of a page.
func (r *Reader) FollowPage(page string) {
	r.t.Helper()
	var steps []Step
	for _, s := range Sections(r.t, page) {
		steps = append(steps, slices.Concat(s.Transcripts()...)...)
	}
	if steps == nil {
		r.t.Fatalf("docs/%s has no transcript", page)
	}
	r.Type(steps...)
}

// Follow runs all transcripts of a section, and returns what they print.
func (r *Reader) Follow(page, title string) string {
	r.t.Helper()
	return r.Type(slices.Concat(Read(r.t, page, title)...)...)
}

// Type runs steps, and returns what they print. If an output differs from the manual, the test
// fails but goes on, so that one run shows all differences. A command that fails ends the test.
func (r *Reader) Type(steps ...Step) (printed string) {
	r.t.Helper()
	for _, s := range steps {
		out, err := r.try(s)
		if errors.Is(err, errOtherOutput) {
			r.t.Error(err)
		} else if err != nil {
			r.t.Fatal(err)
		}
		printed += out
	}
	return printed
}

// Await repeats each step until it prints what the manual shows. Use it only for commands that
// change nothing.
func (r *Reader) Await(steps ...Step) {
	r.t.Helper()
	for _, s := range steps {
		harness.Within(5*time.Minute).Every(time.Second).For(r.t, "the output of the manual", func() error {
			_, err := r.try(s)
			return err
		})
	}
}

var errOtherOutput = errors.New("the manual shows another output")

// try runs one step, and compares its output with the manual. It remembers the real ids, keys and
// times in the output for later steps.
func (r *Reader) try(s Step) (string, error) {
	mayFail := slices.ContainsFunc(r.failing, func(part string) bool { return strings.Contains(s.Command, part) })

	// Replace the manual's texts with the real values. The Replacer prefers earlier pairs, so add
	// them in descending order. A text then comes before its own prefixes, and the longest match
	// wins.
	var pairs []string
	for _, shown := range slices.Backward(slices.Sorted(maps.Keys(r.values))) {
		pairs = append(pairs, shown, r.values[shown])
	}
	fill := strings.NewReplacer(pairs...)
	s.Command = fill.Replace(s.Command)
	out, err := r.run(s)
	if err != nil && !mayFail {
		return out, fmt.Errorf("%s %s: %w\n%s", s.Prompt, s.Command, err, out)
	}
	values, ok := Match(fill.Replace(s.Shown), out, r.vary...)
	if !ok {
		return out, fmt.Errorf("%s %s\n%s-- %w:\n%s", s.Prompt, s.Command, out, errOtherOutput, s.Shown)
	}
	maps.Copy(r.values, values)
	return out, nil
}

// InSession returns a script for bash -e that runs a command as if it were typed into the shell
// that has run the earlier commands. state is the path of a file that keeps that shell's variables,
// functions and directory between the commands.
func InSession(state, command string) string {
	// The script loads the saved state, saves it again at its exit, and exports all variables that
	// the command sets.
	return fmt.Sprintf(`[ ! -e %[1]q ] || . %[1]q
trap '{ export -p; declare -f; printf "cd %%q\n" "$PWD"; } >%[1]q' EXIT
set -a
%[2]s`, state, command)
}
