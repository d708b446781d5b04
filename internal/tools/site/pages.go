package main

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/yuin/goldmark/ast"
	tables "github.com/yuin/goldmark/extension/ast"
)

// site has all pages. Names of files are paths below the directory of the source.
type site struct {
	dir      fs.FS
	pages    map[string]*page // by the name of the Markdown file
	files    map[string]bool  // the pictures and other files that pages link to
	groups   []group          // the navigation
	problems []error

	hasSearch bool // the site includes the search library
}

// group is a part of the navigation.
type group struct {
	Name  string
	Pages []*page
}

// page is a Markdown file, and becomes an HTML file.
type page struct {
	source, out string
	text        []byte
	root        ast.Node
	ids         map[string]bool // the anchors of the page's headings
	Title       string
	Group       string
	About       string // what the table in README.md says about the page
	listed      bool   // the page is in the navigation
	Part        bool   // the navigation shows the page as a part of an earlier one
	Previous    *page
	Next        *page
	Above       *page // for a page outside the navigation, the README.md that lists it
}

// Label returns the title. For a page in the navigation, it cuts the title at the first colon or
// comma.
func (p *page) Label() string {
	if !p.listed {
		return p.Title
	}
	short, _, _ := strings.Cut(p.Title, ": ")
	short, _, _ = strings.Cut(short, ", ")
	return short
}

// read reads README.md, all files of docs, and what they link to.
func (s *site) read() error {
	if err := s.add("README.md"); err != nil {
		return err
	}
	if err := s.readNavigation(s.pages["README.md"]); err != nil {
		return err
	}
	err := fs.WalkDir(s.dir, "docs", func(name string, d fs.DirEntry, err error) error {
		if err != nil || path.Ext(name) != ".md" {
			return err
		}
		return s.add(name)
	})
	if err != nil {
		return err
	}
	s.chain()
	return nil
}

// add reads a page, and the files that it links to.
func (s *site) add(source string) error {
	if s.pages[source] != nil {
		return nil
	}
	text, err := s.content(source)
	if err != nil {
		return err
	}
	p := &page{source: source, out: address(source), text: text, Title: source}
	for _, other := range s.pages {
		if other.out == p.out {
			return fmt.Errorf("%s and %s would both become %s: rename one", other.source, source, p.out)
		}
	}
	s.pages[source] = p
	parse(p)
	if h, ok := p.root.FirstChild().(*ast.Heading); ok {
		p.Title = plain(h, text)
	}

	// Follow each link and picture. A colon in the destination means another site.
	return ast.Walk(p.root, func(n ast.Node, entering bool) (ast.WalkStatus, error) {
		if !entering {
			return ast.WalkContinue, nil
		}
		if img, ok := n.(*ast.Image); ok && strings.Contains(string(img.Destination), ":") {
			s.problems = append(s.problems, fmt.Errorf("%s has a picture of another site: %s", source, img.Destination))
		}
		target, _ := p.target(n)
		switch {
		case target == "" || s.files[target]:
		case path.Ext(target) == ".go":
			// Refuse a link to a Go file. The site would get a copy of that file, and below dist or
			// bin the go tool would take the copy for a broken package of the module.
			s.problems = append(s.problems, fmt.Errorf("%s links to Go source: name %s in the text", source, target))
		case path.Ext(target) == ".md":
			if err := s.add(target); errors.Is(err, fs.ErrNotExist) {
				s.problems = append(s.problems, fmt.Errorf("%s has a link to %s, which does not exist", source, target))
			} else if err != nil {
				return ast.WalkStop, err
			}
		default:
			if _, err := fs.Stat(s.dir, target); err != nil {
				s.problems = append(s.problems, fmt.Errorf("%s has a link to %s, which does not exist", source, target))
			}
			s.files[target] = true
		}
		return ast.WalkContinue, nil
	})
}

// content returns the text of a page. For a README.md that does not exist, it makes one, with a
// list of the pages in its directory.
func (s *site) content(source string) ([]byte, error) {
	text, err := fs.ReadFile(s.dir, source)
	if !errors.Is(err, fs.ErrNotExist) || path.Base(source) != "README.md" {
		return text, err
	}
	dir := path.Dir(source)
	// Glob fails only for a malformed pattern, and then finds no names.
	names, _ := fs.Glob(s.dir, dir+"/*.md")
	if len(names) == 0 {
		return nil, err
	}
	title := path.Base(dir)
	list := "# " + strings.ToUpper(title[:1]) + title[1:] + "\n\n"
	for _, name := range names {
		b, err := fs.ReadFile(s.dir, name)
		if err != nil {
			return nil, err
		}
		first, _, _ := strings.Cut(string(b), "\n")
		list += fmt.Sprintf("- [%s](%s)\n", strings.TrimPrefix(first, "# "), path.Base(name))
	}
	return []byte(list), nil
}

// cards is the text that temporarily replaces the table of documents on the start page.
// [site.render] puts a card for each document in its place.
const cards = "{documents}"

// readNavigation builds the navigation from the table of documents in README.md. A row in bold
// begins a group. Links in the first column are the group's pages, and links in the second column
// are parts of these pages.
func (s *site) readNavigation(start *page) error {
	for n := start.root.FirstChild(); n != nil; n = n.NextSibling() {
		if _, ok := n.(*tables.Table); !ok {
			continue
		}
		for row := n.FirstChild(); row != nil; row = row.NextSibling() {
			name := row.FirstChild()
			if _, bold := name.FirstChild().(*ast.Emphasis); bold {
				s.groups = append(s.groups, group{Name: plain(name, start.text)})
			} else if len(s.groups) > 0 {
				s.readRow(start, row)
			}
		}
		// If this table had groups, it is the table of documents. Replace it with a placeholder for
		// the cards of the documents.
		if len(s.groups) > 0 {
			here := ast.NewParagraph()
			here.AppendChild(here, ast.NewString([]byte(cards)))
			start.root.ReplaceChild(start.root, n, here)
			return nil
		}
	}
	return errors.New("README.md has no table of documents with groups in bold")
}

// readRow reads one row of the table of documents, and adds the pages that the row names to the
// last group of the navigation. A page in the first column gets the row's last cell as its
// description.
func (s *site) readRow(start *page, row ast.Node) {
	g := &s.groups[len(s.groups)-1]
	_ = ast.Walk(row, func(n ast.Node, entering bool) (ast.WalkStatus, error) {
		target, _ := start.target(n)
		if p := s.pages[target]; entering && p != nil && !p.listed {
			p.Group = g.Name
			p.listed = true
			if n.Parent() == row.FirstChild() {
				p.About = plain(row.LastChild(), start.text)
			}
			// A page without a description is a part of an earlier page.
			p.Part = p.About == ""
			g.Pages = append(g.Pages, p)
		}
		return ast.WalkContinue, nil
	})
}

// chain links each page to its previous and its next page, in the order of the navigation. The
// other pages to which the README.md of their directory links form a chain of their own, sorted by
// file name. For a page of docs that is in neither, chain adds an error to s.problems.
func (s *site) chain() {
	// orders has the sequences of pages, by the README.md that lists them. The key nil has the
	// navigation.
	orders := map[*page][]*page{nil: {s.pages["README.md"]}}
	for _, g := range s.groups {
		orders[nil] = append(orders[nil], g.Pages...)
	}
	for _, name := range slices.Sorted(maps.Keys(s.pages)) {
		p := s.pages[name]
		if p.listed || name == "README.md" {
			continue
		}
		list := s.pages[path.Dir(name)+"/README.md"]
		if list != nil && list.linksTo(name) {
			p.Above = list
			p.Group = list.Title
			orders[list] = append(orders[list], p)
		} else if strings.HasPrefix(name, "docs/") {
			s.problems = append(s.problems, fmt.Errorf(
				"%s is not in the navigation: add a link to the table of documents in README.md, "+
					"or to the README.md of its folder", name))
		}
	}
	for _, order := range orders {
		for i := range order[1:] {
			order[i].Next = order[i+1]
			order[i+1].Previous = order[i]
		}
	}
}

// linksTo reports whether the page has a link to the file with the given name.
func (p *page) linksTo(name string) (found bool) {
	_ = ast.Walk(p.root, func(n ast.Node, _ bool) (ast.WalkStatus, error) {
		file, _ := p.target(n)
		found = found || file == name
		return ast.WalkContinue, nil
	})
	return found
}

// target returns the file that a link or a picture names, and the anchor in that file. Both are ""
// for other nodes, and for links to other sites.
func (p *page) target(n ast.Node) (file, anchor string) {
	var to string
	switch n := n.(type) {
	case *ast.Link:
		to = string(n.Destination)
	case *ast.Image:
		to = string(n.Destination)
	}
	// A colon in the destination means another site.
	if to == "" || strings.Contains(to, ":") {
		return "", ""
	}
	to, anchor, _ = strings.Cut(to, "#")
	if to == "" {
		return p.source, anchor
	}
	file = path.Join(path.Dir(p.source), to)
	if strings.HasSuffix(to, "/") {
		file += "/README.md"
	}
	return file, anchor
}

// link returns the relative URL that leads from this page to the path out on the site.
func (p *page) link(out string) string {
	return strings.Repeat("../", strings.Count(p.out, "/")) + out
}

// plain returns the text of a node without markup.
func plain(n ast.Node, source []byte) string {
	var b bytes.Buffer
	_ = ast.Walk(n, func(n ast.Node, entering bool) (ast.WalkStatus, error) {
		if !entering {
			if n.Type() == ast.TypeBlock { // keep the words of two blocks apart
				b.WriteByte(' ')
			}
			return ast.WalkContinue, nil
		}
		switch n := n.(type) {
		case *ast.Text:
			b.Write(n.Segment.Value(source))
			if n.SoftLineBreak() || n.HardLineBreak() {
				b.WriteByte(' ')
			}
		case *ast.String:
			b.Write(n.Value)
		case *ast.AutoLink:
			b.Write(n.URL(source))
		case *ast.CodeBlock, *ast.FencedCodeBlock:
			b.Write(n.Lines().Value(source))
		}
		return ast.WalkContinue, nil
	})
	return strings.Join(strings.Fields(b.String()), " ")
}
