package integration

import (
	"bytes"
	"go/scanner"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"
)

// The maximum widths of lines, in columns. A tab counts as four columns.
const (
	maxCode = 120
	maxText = 100 // the largest width of a line in comments and documents
)

// TestWidths checks that code wraps at 120 columns, and comments and documents at 100. Lines that
// cannot be wrapped may be longer: tables and code in documents, URLs, directives like go:embed,
// and raw strings in tests.
func TestWidths(t *testing.T) {
	t.Parallel()
	out, err := exec.Command("git", "-C", "..", "ls-files", "-co", "--exclude-standard", "*.go", "*.md").Output()
	if err != nil {
		t.Skipf("this is no git checkout: %v", err)
	}
	for name := range strings.Lines(string(out)) {
		name = strings.TrimSpace(name)
		b, err := os.ReadFile(filepath.Join("..", name))
		if os.IsNotExist(err) {
			continue // The file was deleted, but git still lists it.
		}
		if err != nil {
			t.Fatal(err)
		}
		lines := strings.Split(string(b), "\n")
		limits := textLimits(lines)
		if filepath.Ext(name) == ".go" {
			limits = codeLimits(b, len(lines), strings.HasSuffix(name, "_test.go"))
		}
		for i, line := range lines {
			if w := columns(line); limits[i] > 0 && w > limits[i] && !strings.Contains(line, "://") {
				t.Errorf("%s:%d: %d columns, the limit is %d", name, i+1, w, limits[i])
			}
		}
	}
}

// columns returns the width of a line, in which a tab counts as four columns.
func columns(line string) int {
	return utf8.RuneCountInString(strings.ReplaceAll(line, "\t", "    "))
}

// textLimits returns the maximum width of each line of a Markdown document. Zero means no limit.
func textLimits(lines []string) []int {
	limits := make([]int, len(lines))
	inCodeBlock := false
	for i, line := range lines {
		if strings.HasPrefix(strings.TrimSpace(line), "```") {
			inCodeBlock = !inCodeBlock
		}

		// Code blocks, rows of tables and indented code have no limit.
		if !inCodeBlock && !strings.HasPrefix(line, "|") && !strings.HasPrefix(line, "    ") {
			limits[i] = maxText
		}
	}
	return limits
}

// codeLimits returns the maximum width of each line of a Go file. Zero means no limit.
func codeLimits(src []byte, lines int, isTest bool) []int {
	limits := make([]int, lines)
	for i := range limits {
		limits[i] = maxCode
	}
	var s scanner.Scanner
	set := token.NewFileSet()
	file := set.AddFile("", -1, len(src))
	s.Init(file, src, nil, scanner.ScanComments)
	for {
		pos, tok, text := s.Scan()
		if tok == token.EOF {
			return limits
		}
		// first and last are the token's first and last line, counted from 0.
		first := file.Line(pos) - 1
		last := first + strings.Count(text, "\n")
		switch {
		case tok == token.COMMENT && strings.HasPrefix(text, "//go:"):
			limits[first] = 0
		case tok == token.COMMENT:
			// A comment on its own line has the limit for text. Behind code, it has the limit for
			// code.
			start := bytes.LastIndexByte(src[:file.Offset(pos)], '\n') + 1
			if len(bytes.TrimSpace(src[start:file.Offset(pos)])) == 0 {
				for i := first; i <= last; i++ {
					limits[i] = maxText
				}
			}
		case tok == token.STRING && last > first && isTest:
			// In a test, a raw string of several lines has no limit.
			for i := first; i <= last; i++ {
				limits[i] = 0
			}
		}
	}
}
