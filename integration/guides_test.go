package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ostor/integration/internal/transcript"
)

// maxGuideWords limits the total length of the guides to what one can read in about two hours.
const maxGuideWords = 22000

// notFollowed lists the sections of the guides whose commands no test can run. Each key is "page:
// title", and its value is the reason.
var notFollowed = map[string]string{}

// TestGuides checks that the guides stay short, and that some test runs the commands of each
// section. A test counts if its source names the page and the title of the section, or calls
// FollowPage for the whole page.
func TestGuides(t *testing.T) {
	t.Parallel()
	words := 0
	for _, text := range readAll(t, "../docs/*.md", "../docs/clients/*.md") {
		words += len(strings.Fields(text))
	}
	if words > maxGuideWords {
		t.Errorf("the guides have %d words, want at most %d: move a topic to docs/reference", words, maxGuideWords)
	}

	// Join the source of all tests, with single spaces, so that a call is found even if it is
	// wrapped.
	var tests string
	for _, text := range readAll(t, "*/*_test.go") {
		tests += strings.Join(strings.Fields(text), " ")
	}
	for file := range readAll(t, "../docs/*.md") {
		page := filepath.Base(file)
		if strings.Contains(tests, fmt.Sprintf("FollowPage(%q)", page)) {
			continue
		}
		for _, s := range transcript.Sections(t, page) {
			// Skip a section without commands, and one for which notFollowed says why no test can
			// run it.
			if s.Transcripts() == nil || notFollowed[page+": "+s.Title] != "" {
				continue
			}
			if !strings.Contains(tests, fmt.Sprintf("%q, %q", page, s.Title)) {
				t.Errorf("no test follows the section %q of docs/%s", s.Title, page)
			}
		}
	}
}

// readAll returns the text of each file that matches a pattern.
func readAll(t *testing.T, patterns ...string) map[string]string {
	t.Helper()
	texts := map[string]string{}
	for _, pattern := range patterns {
		files, err := filepath.Glob(pattern)
		if err != nil || files == nil {
			t.Fatalf("no file matches %s: %v", pattern, err)
		}
		for _, file := range files {
			b, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			texts[file] = string(b)
		}
	}
	return texts
}
