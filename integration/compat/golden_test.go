package compat

import (
	"crypto/sha256"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"

	"ostor/integration/internal/releases"
)

const goldenDir = "/testdata/golden/"

// oldGoldenFiles is the directory with the golden files of the formats that only 0.1.0 wrote. They
// were moved there, because newer formats use their original paths.
const oldGoldenFiles = "internal/control/format1/testdata/golden/v1"

// goldenColumns lists the golden files whose lines are compared only up to the text upTo. Each key
// has a release and the path of the file.
var goldenColumns = map[string]struct{ upTo, reason string }{
	"0.1.0 discovery/testdata/golden/v1/placement.txt": {" name ",
		"the other columns chose the object server of a new object, which its name stores"},
}

// goldenFile has hashes of a golden file.
type goldenFile struct {
	Hash string
	// Lines has the hash of each line of a text file. With these hashes, the test can accept a
	// later version of the file that has only gained lines.
	Lines []string `yaml:",omitempty"`
	// Beginnings is set only for a file of which goldenColumns says that just the beginning of each
	// line is compared. It has a hash of each such beginning.
	Beginnings []string `yaml:",omitempty"`
}

var goldenTopic = topic[map[string]goldenFile]{"golden", "0.1.0", goldenFiles}

// TestGoldenFilesOfReleases checks that each golden file of each release still exists, with the
// same bytes. Each package tests its own code against its golden files. So an accidental change of
// a format fails either in that package, or here if somebody has regenerated the golden file.
func TestGoldenFilesOfReleases(t *testing.T) {
	t.Parallel()
	now := goldenFiles(t, today(t))
	excused := map[string]bool{}
	for release, files := range goldenTopic.records(t) {
		for name, was := range files {
			is, exists := now[name]
			moved := now[path.Join(oldGoldenFiles, path.Base(name))]
			switch {
			// The file is unchanged, has only moved, or has only gained lines.
			case is.Hash == was.Hash, moved.Hash == was.Hash, is.hasLines(was.Lines):
			// The file is listed in goldenColumns, and the beginnings of its lines are unchanged.
			case is.hasLines(was.Beginnings):
				excused[release+" "+name] = true
			case !exists:
				t.Errorf("the golden file %s of release %s is gone: bring it back, and keep the reader of its format",
					name, release)
			default:
				t.Errorf("the golden file %s has other bytes than in release %s: take the change back, and give "+
					"the format a new version with a new golden file (docs/reference/formats.md)", name, release)
			}
		}
	}

	// Each exception in goldenColumns must have been needed.
	for name := range goldenColumns {
		if !excused[name] {
			t.Errorf("goldenColumns has a row for %s, which excuses nothing", name)
		}
	}
}

// hasLines reports whether the file has a line for each of the hashes. It returns false if there
// are no hashes.
func (f goldenFile) hasLines(hashes []string) bool {
	lacks := func(hash string) bool { return !slices.Contains(f.Lines, hash) }
	return len(hashes) > 0 && !slices.ContainsFunc(hashes, lacks)
}

// goldenFiles returns the hashes of a version's golden files. Each key is the path that the file
// has in today's source.
func goldenFiles(t *testing.T, v *version) map[string]goldenFile {
	t.Helper()
	files := map[string]goldenFile{}
	v.walk(t, func(name string) {
		if !strings.Contains(name, goldenDir) {
			return
		}
		text := v.read(t, name)
		file := goldenFile{Hash: shortHash(text)}
		if path.Ext(name) == ".txt" {
			for line := range strings.SplitSeq(text, "\n") {
				file.Lines = append(file.Lines, shortHash(line))
				if columns, ok := goldenColumns[v.name+" "+name]; ok {
					beginning, _, _ := strings.Cut(line, columns.upTo)
					file.Beginnings = append(file.Beginnings, shortHash(beginning))
				}
			}
		}
		files[releases.Today(name)] = file
	})
	if len(files) == 0 {
		t.Fatalf("%s has no golden files", v.name)
	}
	return files
}

// shortHash returns the first 8 bytes of the SHA-256 of text, in hexadecimal.
func shortHash(text string) string { return fmt.Sprintf("%.8x", sha256.Sum256([]byte(text))) }
