package compat

import (
	"bytes"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"ostor/integration/internal/releases"
	"ostor/internal/testkit/longtest"
)

const goldenDir = "/testdata/golden/"

// oldGoldenFiles has the golden files of the formats that only 0.1.0 wrote. Later formats have
// taken their places.
const oldGoldenFiles = "internal/control/format1/testdata/golden/v1"

// goldenColumns has the golden files of which only the beginning of each line counts.
var goldenColumns = map[string]struct{ upTo, reason string }{
	"0.1.0 discovery/testdata/golden/v1/placement.txt": {" name ",
		"the other columns chose the object server of a new object, which its name stores"},
}

// TestGoldenFilesOfReleases checks that each golden file of each release is still there, with the
// same bytes. The tests of its package compare it with today's code. So a format that changes fails
// there, or here if the file was written again.
func TestGoldenFilesOfReleases(t *testing.T) {
	longtest.Only(t, "it reads the source of the releases")
	t.Parallel()
	today, excused := os.DirFS(releases.Root(t)), map[string]bool{}
	for _, r := range releases.All(t) {
		files := goldenFiles(t, r.Source(t))
		if len(files) == 0 {
			t.Fatalf("release %s has no golden files", r.Version)
		}
		for name, was := range files {
			is, err := fs.ReadFile(today, releases.Today(name))
			moved, _ := fs.ReadFile(today, path.Join(oldGoldenFiles, path.Base(name)))
			if c, ok := goldenColumns[r.Version+" "+name]; ok && !hasLines(is, was, "") {
				excused[r.Version+" "+name] = true
				if hasLines(is, was, c.upTo) {
					continue
				}
			}
			switch {
			case bytes.Equal(is, was), bytes.Equal(moved, was):
			case err != nil:
				t.Errorf("the golden file %s of release %s is gone: bring it back, and keep the reader of its format",
					name, r.Version)
			case path.Ext(name) != ".txt" || !hasLines(is, was, ""):
				t.Errorf("the golden file %s has other bytes than in release %s: take the change back, and give "+
					"the format a new version with a new golden file (docs/reference/formats.md)", name, r.Version)
			}
		}
	}
	for name := range goldenColumns {
		if !excused[name] {
			t.Errorf("goldenColumns has a row for %s, which excuses nothing", name)
		}
	}
}

// goldenFiles returns the golden files of a source tree, by their paths in it.
func goldenFiles(t *testing.T, source string) map[string][]byte {
	t.Helper()
	files := map[string][]byte{}
	err := fs.WalkDir(os.DirFS(source), ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && strings.Contains(name, goldenDir) {
			files[name], err = os.ReadFile(filepath.Join(source, name))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// hasLines reports whether text has every line of part. Unless upTo is empty, a line of part ends
// before it.
func hasLines(text, part []byte, upTo string) bool {
	lines := map[string]bool{}
	for line := range strings.SplitSeq(string(text), "\n") {
		lines[line] = true
	}
	for line := range strings.SplitSeq(string(part), "\n") {
		if upTo != "" {
			line, _, _ = strings.Cut(line, upTo)
		}
		if !lines[line] {
			return false
		}
	}
	return true
}
