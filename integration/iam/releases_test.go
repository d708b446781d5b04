package iam

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ostor/integration/internal/releases"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// isOutdated reports whether a script line of 0.3.0 expects a policy to be refused because its
// translation for MinIO is too long. Today's gateway accepts that policy, because its translations
// leave out the actions that MinIO lacks.
func isOutdated(line string) bool {
	return strings.HasSuffix(line, "Allow !s3:ListBucket *>> -> MalformedPolicyDocument = translation")
}

// operatorOfRelease matches the name that the scripts of 0.3.0 have for the operator.
var operatorOfRelease = regexp.MustCompile(`^(soon )?provider `)

// TestScriptsOfReleases runs the scripts of each release, and its list of all actions, on today's
// gateway. This catches a changed reply even if today's script was changed to match.
//
// It skips a script if a later release, or the working tree, has a script that begins with the same
// lines.
func TestScriptsOfReleases(t *testing.T) {
	longtest.Only(t, "needs the source of each release")
	t.Parallel()
	var covered scriptSet
	for _, file := range scriptsIn(t, ".") {
		covered.add(linesOf(t, file))
	}
	for _, r := range slices.Backward(releases.Since(t, "0.3.0")) {
		dir := filepath.Join(r.Source(t), "integration/iam")
		for _, file := range scriptsIn(t, dir) {
			script := scriptOf(t, r, file)
			if covered.has(script) {
				continue
			}
			covered.add(script)
			t.Run(r.Version+"/"+filepath.Base(file), func(t *testing.T) {
				t.Parallel()
				newStore(t).run(script...)
			})
		}

		// The lines of the list of actions name no caller, so alice sends them all.
		list := linesOf(t, filepath.Join(dir, actions))
		if covered.has(list) {
			continue
		}
		covered.add(list)
		t.Run(r.Version+"/actions", func(t *testing.T) {
			t.Parallel()
			s := newStore(t)
			s.values["owner"] = s.values["alice"]
			s.run("alice CreateUser UserName=clerk") // The list expects this user to exist.
			for _, line := range list {
				// A line in square brackets is the heading of a topic, and no request.
				if line[0] != '[' {
					s.run("alice " + line)
				}
			}
		})
	}
}

// scriptSet is a set of scripts. Each script is a list of lines.
type scriptSet [][]string

func (s *scriptSet) add(script []string) { *s = append(*s, script) }

// has reports whether the set has a script that starts with all lines of the given script.
func (s *scriptSet) has(script []string) bool {
	return slices.ContainsFunc(*s, func(known []string) bool {
		return len(known) >= len(script) && slices.Equal(known[:len(script)], script)
	})
}

// scriptsIn returns the files with the scripts of this package, in today's source or in a release.
func scriptsIn(t *testing.T, dir string) []string {
	files, err := filepath.Glob(filepath.Join(dir, "testdata/*.txt"))
	must.Succeed(t, err)
	if len(files) == 0 {
		t.Fatalf("%s has no scripts", dir)
	}
	return files
}

// scriptOf returns the lines of a release's script, adapted to the syntax of today's scripts.
func scriptOf(t *testing.T, r releases.Release, file string) []string {
	lines := linesOf(t, file)
	if r.AtLeast(t, "0.4.0") {
		return lines
	}
	// Drop the outdated lines, and rename the caller "provider" of release 0.3.0 to "operator".
	// ${1} keeps the word "soon" before the caller.
	lines = slices.DeleteFunc(lines, isOutdated)
	for i, line := range lines {
		lines[i] = operatorOfRelease.ReplaceAllString(line, "${1}operator ")
	}
	return lines
}
