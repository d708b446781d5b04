// Command site makes the documentation site from the Markdown files of ostor:
//
//	site -source DIR -o DIR [-text DIR]
//
// README.md becomes the start page. The links in its table of documents are the navigation, so a
// new page needs a link there. The site also gets every page, picture and file that its pages link
// to.
//
// The site needs no server, and loads nothing from other sites. site fails when a link or an anchor
// does not exist, or when a page of docs is not in the navigation.
//
// Hugo would need front matter, its own folders and a theme. MkDocs and its kind need Python or
// Node.js, and a search service would not work offline.
package main

import (
	"embed"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
)

//go:embed static
var static embed.FS

func main() {
	source := flag.String("source", ".", "directory of ostor's source")
	to := flag.String("o", "", "directory for the site; its files are replaced")
	search := flag.String("minisearch", "", "directory of npm's package minisearch, which the search needs")
	text := flag.String("text", "", "also copy the Markdown files, and all that they link to, into this directory")
	flag.Parse()
	if flag.NArg() != 0 || *to == "" {
		flag.Usage()
		os.Exit(2)
	}
	if err := build(*source, *search, *to, *text); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// build writes the site into the directory to. The other parameters are directories too: "source"
// has ostor's source code, "search" has the search library, and "text" gets copies of the Markdown
// files. The last two may be "". build reads all pages before it renders any, because a page shows
// the titles of others.
func build(source, search, to, text string) error {
	s := &site{dir: os.DirFS(source), pages: map[string]*page{}, files: map[string]bool{},
		hasSearch: search != ""}
	if err := s.read(); err != nil {
		return err
	}
	out := map[string][]byte{} // the files of the site, by their paths
	for _, p := range s.pages {
		html, err := s.render(p)
		if err != nil {
			return fmt.Errorf("%s: %w", p.source, err)
		}
		out[p.out] = html
	}
	if err := errors.Join(s.problems...); err != nil {
		return err
	}
	for name := range s.files {
		b, err := os.ReadFile(filepath.Join(source, name))
		if err != nil {
			return err
		}
		out[address(name)] = b
	}
	if err := s.addStatic(source, out); err != nil {
		return err
	}
	if search != "" {
		if err := addSearch(search, out); err != nil {
			return err
		}
	}
	if err := os.RemoveAll(to); err != nil {
		return err
	}
	if err := writeFiles(to, out); err != nil || text == "" {
		return err
	}
	return s.copySources(text)
}

// copySources copies the pages and their files to the same paths below a directory, so that their
// links work there too.
func (s *site) copySources(to string) error {
	out := map[string][]byte{}
	for name, p := range s.pages {
		out[name] = p.text
	}
	for name := range s.files {
		b, err := fs.ReadFile(s.dir, name)
		if err != nil {
			return err
		}
		out[name] = b
	}
	return writeFiles(to, out)
}

func writeFiles(to string, files map[string][]byte) error {
	for name, b := range files {
		file := filepath.Join(to, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(file, b, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// addStatic adds the style sheet, the scripts, the icon and the data of the search to out. The
// colours and the icon come from the web console.
func (s *site) addStatic(source string, out map[string][]byte) error {
	entries, err := static.ReadDir("static")
	if err != nil {
		return err
	}
	for _, e := range entries {
		out["static/"+e.Name()], err = static.ReadFile("static/" + e.Name())
		if err != nil {
			return err
		}
	}
	console, err := os.ReadFile(filepath.Join(source, "console/static/console.css"))
	if err != nil {
		return err
	}
	// The console's style sheet defines its colours before its first rule for "*".
	colours, _, found := strings.Cut(string(console), "\n* {")
	if !found {
		return errors.New("console/static/console.css has no colours in front of \"* {\"")
	}
	out["static/site.css"] = append([]byte(colours+"\n"), out["static/site.css"]...)
	out["static/icon.svg"], err = os.ReadFile(filepath.Join(source, "console/static/icon.svg"))
	if err != nil {
		return err
	}
	if s.hasSearch {
		out["static/search-data.js"], err = s.searchData()
	}
	return err
}

// address returns the path on the site for a file of the source, such as reference/s3.html for
// docs/reference/s3.md.
func address(source string) string {
	if source == "SECURITY.md" { // security.html is taken by docs/security.md
		return "vulnerabilities.html"
	}
	name := strings.TrimPrefix(source, "docs/")
	if path.Ext(name) != ".md" {
		return name
	}
	dir, file := path.Split(name)
	if file == "README.md" {
		return dir + "index.html"
	}
	return dir + strings.ToLower(strings.TrimSuffix(file, ".md")) + ".html"
}

// addSearch adds the library that searches in the browser, and its licence.
func addSearch(dir string, out map[string][]byte) (err error) {
	out["static/minisearch.js"], err = os.ReadFile(filepath.Join(dir, "dist/umd/index.js"))
	if err != nil {
		return err
	}
	out["static/minisearch.LICENSE"], err = os.ReadFile(filepath.Join(dir, "LICENSE.txt"))
	return err
}
