package kubelet

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"ostor/integration/internal/transcript"
)

// manual has the code blocks of the two pages about Kubernetes.
type manual []*block

// block is a code block of the manual. used is set when a scenario has used it.
type block struct {
	page, heading, text string
	used                atomic.Bool
}

// readManual returns all code blocks of docs/kubernetes.md and docs/reference/helm.md.
func readManual(t *testing.T) (m manual) {
	t.Helper()
	for _, page := range []string{"kubernetes.md", "reference/helm.md"} {
		for _, section := range transcript.Sections(t, page) {
			for _, text := range section.Blocks {
				m = append(m, &block{page: page, heading: section.Title, text: text})
			}
		}
	}
	return m
}

// find searches the code blocks below a heading. It returns the first block that contains the given
// words, and marks it as used.
func (m manual) find(t *testing.T, page, heading, words string) *block {
	t.Helper()
	i := slices.IndexFunc(m, func(b *block) bool {
		return b.page == page && b.heading == heading && strings.Contains(b.text, words)
	})
	if i < 0 {
		t.Fatalf("the section %q of %s has no block with %q", heading, page, words)
	}
	m[i].used.Store(true)
	return m[i]
}

// checkAllRan fails the test for each block of commands in the manual that no scenario has run. It
// skips YAML blocks, which package chart checks. It also skips commands without a prompt, such as
// the one for Rook, whose images the test lacks.
func (m manual) checkAllRan(t *testing.T) {
	t.Helper()
	for _, b := range m {
		if !b.used.Load() && transcript.Parse(b.text) != nil {
			t.Errorf("no test has run this block of %q:\n%s", b.heading, b.text)
		}
	}
}
