package integration

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ostor/internal/testkit/longtest"
)

// readDocument returns the text of a file, whose name is relative to the root of the repository.
func readDocument(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("..", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// block searches a document for the first code block that begins with the given text, and returns
// that block.
func block(t *testing.T, document, start string) string {
	t.Helper()
	for _, b := range regexp.MustCompile("(?s)```[a-z]*\n(.*?)```").FindAllStringSubmatch(document, -1) {
		if strings.HasPrefix(b[1], start) {
			return b[1]
		}
	}
	t.Fatalf("the document has no code block that begins with %q", start)
	return ""
}

// TestPackagePicture checks the picture of the packages in ARCHITECTURE.md: it shows every package
// of the product, and each of them imports only packages on lower lines, or to its right. A name in
// the picture also stands for the packages below its folder. If several names cover a package, the
// longest one counts.
func TestPackagePicture(t *testing.T) {
	t.Parallel()

	// Read the line and the column of each name in the picture.
	type position struct {
		pattern      string
		line, column int
	}
	var picture []position
	drawn := strings.TrimSpace(block(t, readDocument(t, "ARCHITECTURE.md"), "programs "))
	if lines := strings.Count(drawn, "\n") + 1; lines > 18 {
		t.Errorf("the picture in ARCHITECTURE.md has %d lines, want at most 18", lines)
	}
	for i, line := range strings.Split(drawn, "\n") {
		names := strings.Fields(line)
		if !strings.HasPrefix(line, " ") {
			names = names[1:] // The first word is the label of the layer.
		}
		for j, name := range names {
			picture = append(picture, position{name, i, j})
		}
	}

	// find returns the longest name in the picture that covers a package, and marks it as used.
	used := map[string]bool{}
	find := func(name string) (found position, ok bool) {
		for _, p := range picture {
			if covers(p.pattern+"/...", name) && len(p.pattern) > len(found.pattern) {
				found = p
				ok = true
			}
		}
		used[found.pattern] = true
		return found, ok
	}
	for name, imports := range packages(t) {
		if name == "" {
			name = "ostor"
		}
		if strings.HasPrefix(name, "integration") || strings.Contains(name, "test") {
			continue // Only tests use this package.
		}
		from, ok := find(name)
		if !ok {
			t.Errorf("the picture in ARCHITECTURE.md lacks the package %s", name)
			continue
		}
		for _, imp := range imports {
			to, ok := find(imp)
			sameLine := to.line == from.line
			allowed := to.line > from.line || (sameLine && to.column > from.column)
			if ok && !allowed && to.pattern != from.pattern {
				t.Errorf("%s imports %s, which is above it in the picture in ARCHITECTURE.md", name, imp)
			}
		}
	}
	for _, p := range picture {
		if !used[p.pattern] {
			t.Errorf("the picture in ARCHITECTURE.md shows %s, which does not exist", p.pattern)
		}
	}
}

// TestLibraries checks that ARCHITECTURE.md says what each direct dependency is for.
func TestLibraries(t *testing.T) {
	t.Parallel()
	_, table, _ := strings.Cut(readDocument(t, "ARCHITECTURE.md"), "\n| for | modules |\n")
	// The table may shorten the path of a module to some of its elements. In go.mod, the lines of
	// direct dependencies are those without a comment.
	named := regexp.MustCompile(`[\w.-]+[./][\w./-]+|chromedp`).FindAllString(table, -1)
	direct := regexp.MustCompile(`(?m)^\t(\S+) v\S+$`).FindAllStringSubmatch(readDocument(t, "go.mod"), -1)
	if len(direct) == 0 {
		t.Fatal("go.mod has no direct dependencies")
	}
	for _, module := range direct {
		// The slashes make a name in the table match only whole elements of the module's path.
		if !slices.ContainsFunc(named, func(n string) bool { return strings.Contains("/"+module[1]+"/", "/"+n+"/") }) {
			t.Errorf("the table of libraries in ARCHITECTURE.md lacks %s", module[1])
		}
	}
}

// TestFolderPage checks that docs/reference/testing.md has a row for each folder of integration.
func TestFolderPage(t *testing.T) {
	t.Parallel()
	page := readDocument(t, "docs/reference/testing.md")
	entries, err := os.ReadDir(".")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if e.IsDir() && !strings.Contains(page, "\n| `"+e.Name()+"/` |") {
			t.Errorf("docs/reference/testing.md has no row for %s/", e.Name())
		}
	}
}

// TestReadmeProgram builds the program of README.md in a module of its own, with the commands that
// README.md gives.
func TestReadmeProgram(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "builds a program")
	readme := readDocument(t, "README.md")
	source, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for name, text := range map[string]string{
		"main.go": block(t, readme, "package main"),
		"go.mod":  "module example.com/program\n\ngo 1.27\n",
		"go.sum":  readDocument(t, "go.sum"), // With these sums, go need not ask the checksum database.
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	// The README's two commands add ostor to the module. Run them with the path of this source
	// tree, and then build and vet the program. The list of commands consists of submatches, so the
	// text of each command is at index 1.
	commands := regexp.MustCompile(`(?m)^    (go (?:mod edit|get) .*)$`).FindAllStringSubmatch(readme, -1)
	if len(commands) != 2 {
		t.Fatalf("README.md has %d commands for a module, want 2", len(commands))
	}
	commands = append(commands, []string{"", "go build ."}, []string{"", "go vet ."})
	for _, c := range commands {
		args := strings.Fields(strings.ReplaceAll(c[1], "../ostor", source))
		cmd := exec.Command(args[0], args[1:]...)
		cmd.Dir = dir
		// Inherit the GOFLAGS of this test, so that the build finds the dependencies in Go's cache.
		cmd.Env = append(os.Environ(), "GOWORK=off")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", c[1], err, out)
		}
	}
}

// TestSite checks that the documentation site builds. It then checks with a few faulty pages that
// the build reports dead links, and pages that are not in the navigation.
func TestSite(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "builds a program")
	build := func(source string) (string, error) {
		cmd := exec.Command("go", "run", "./site", "-source", source, "-o", filepath.Join(t.TempDir(), "site"))
		cmd.Dir = "../internal/tools"
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	if out, err := build("../.."); err != nil {
		t.Errorf("%v\n%s", err, out)
	}

	// Build a site with mistakes: dead links, a picture from another site, and two pages that
	// README.md does not link to.
	wrong := t.TempDir()
	for name, text := range map[string]string{
		"README.md":    "# Home\n\n| **Use** | |\n|---|---|\n| [a](docs/a.md) | A |\n",
		"docs/a.md":    "# A\n\n[b](b.md), [c](new.md#c), [d](#a), ![e](e.png), ![f](https://example.com/f.png)\n",
		"docs/new.md":  "# New\n",
		"docs/x/1.md":  "# In a list\n",
		"docs/x/2.txt": "",
	} {
		if err := os.MkdirAll(filepath.Join(wrong, filepath.Dir(name)), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(wrong, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	out, err := build(wrong)
	if err == nil {
		t.Error("a site with mistakes was made")
	}
	for _, want := range []string{
		"docs/a.md has a link to docs/b.md, which does not exist",
		"docs/a.md has a link to docs/new.md#c, which does not exist",
		"docs/a.md has a link to docs/e.png, which does not exist",
		"docs/a.md has a picture of another site: https://example.com/f.png",
		"docs/new.md is not in the navigation: add a link to the table of documents in README.md",
		"docs/x/1.md is not in the navigation",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("no message %q in\n%s", want, out)
		}
	}
	const pathsInWantedMessages = 9
	if n := strings.Count(out, "docs/"); n != pathsInWantedMessages {
		t.Errorf("there are other messages too:\n%s", out)
	}
}
