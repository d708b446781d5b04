package kubelet

import (
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"ostor/integration/internal/harness"
)

// page has the code blocks of docs/kubernetes.md.
type page []*block

type block struct {
	heading, language, text string
	output                  string // that the page shows for commands
	used                    atomic.Bool
}

func readPage(t *testing.T) (p page) {
	t.Helper()
	text, err := os.ReadFile("../../docs/kubernetes.md")
	harness.Must(t, err)
	heading := ""
	parts := regexp.MustCompile("(?ms)^#+ (.*?)$|^```([a-z]*)\n(.*?)^```")
	for _, m := range parts.FindAllStringSubmatch(string(text), -1) {
		switch {
		case m[1] != "":
			heading = m[1]
		case m[2] == "text":
			p[len(p)-1].output = m[3]
		default:
			p = append(p, &block{heading: heading, language: m[2], text: m[3]})
		}
	}
	return p
}

// find returns the first block below a heading that has some words.
func (p page) find(t *testing.T, heading, words string) *block {
	t.Helper()
	for _, b := range p {
		if b.heading == heading && strings.Contains(b.text, words) {
			b.used.Store(true)
			return b
		}
	}
	t.Fatalf("the section %q has no block with %q", heading, words)
	return nil
}

// checkAllRan reports commands that no test has run. Rook's would need its images. The package
// chart checks the YAML.
func (p page) checkAllRan(t *testing.T) {
	t.Helper()
	for _, b := range p {
		if !b.used.Load() && b.language != "yaml" && b.heading != "CephFS with Rook" {
			t.Errorf("no test has run this block of %q:\n%s", b.heading, b.text)
		}
	}
}

// variable matches what differs between runs: words with digits, and the units of sizes.
var variable = regexp.MustCompile(`\w*\d[\w.]*( [KMG]?i?B\b)?`)

// shows reports whether out has the output of the page, in which ... stands for any text.
func (b *block) shows(out string) bool {
	plain := func(s string) string { return strings.Join(strings.Fields(variable.ReplaceAllString(s, "0")), " ") }
	rest, found := plain(out), false
	for part := range strings.SplitSeq(b.output, "...") {
		if _, rest, found = strings.Cut(rest, plain(part)); !found {
			return false
		}
	}
	return true
}
