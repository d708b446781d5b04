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
	values  map[string]string // what the manual has, and what the reader types for it
	vary    []string
	failing []string
}

// NewReader returns a reader whose commands are run by run. That returns both output streams.
func NewReader(t testing.TB, run func(Step) (printed string, err error)) *Reader {
	return &Reader{t: t, run: run, values: map[string]string{}}
}

// Fill names a text of the manual that readers must replace, such as an address, and its value.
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

// MayFail names parts of commands that may end with another exit code than 0.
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

// Type runs steps, and returns what they print. The test goes on after a wrong output, so that one
// run shows all of them.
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

// Await repeats each step until it prints what the manual shows. It is for commands that only look.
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

func (r *Reader) try(s Step) (string, error) {
	mayFail := slices.ContainsFunc(r.failing, func(part string) bool { return strings.Contains(s.Command, part) })
	var pairs []string
	// Backwards, a text comes before those with which it begins.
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
// that has run the earlier ones. The file state keeps that shell's variables, functions and
// directory.
func InSession(state, command string) string {
	return fmt.Sprintf(`[ ! -e %[1]q ] || . %[1]q
trap '{ export -p; declare -f; printf "cd %%q\n" "$PWD"; } >%[1]q' EXIT
set -a
%[2]s`, state, command)
}
