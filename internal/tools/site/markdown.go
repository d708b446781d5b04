package main

import (
	"bytes"
	_ "embed" // for page.html
	"fmt"
	"html/template"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/alecthomas/chroma/v2"
	"github.com/alecthomas/chroma/v2/formatters/html"
	"github.com/alecthomas/chroma/v2/lexers"
	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/parser"
	"github.com/yuin/goldmark/renderer"
	"github.com/yuin/goldmark/text"
	"github.com/yuin/goldmark/util"
)

//go:embed page.html
var layout string

var pageTemplate = template.Must(template.New("page").Parse(layout))

var markdown = goldmark.New(goldmark.WithExtensions(extension.GFM),
	goldmark.WithParserOptions(parser.WithAutoHeadingID()),
	// Align cells with the attribute align, because the pages' Content-Security-Policy forbids the
	// attribute style.
	goldmark.WithRendererOptions(extension.WithTableCellAlignMethod(extension.TableCellAlignAttribute)),
	goldmark.WithRendererOptions(renderer.WithNodeRenderers(util.Prioritized(blocks{}, 1))))

// parse parses the Markdown of a page, and collects the anchors of its headings.
func parse(p *page) {
	p.ids = map[string]bool{}
	p.root = markdown.Parser().Parse(text.NewReader(p.text), parser.WithContext(parser.NewContext(
		parser.WithIDs(anchors(p.ids)))))
}

// anchors gives the headings of a page the same ids as GitHub does, so that links work both there
// and on the site.
type anchors map[string]bool

// Generate implements parser.IDs. It writes a heading in lower case with hyphens and without
// punctuation, and adds a number if that id is taken.
func (a anchors) Generate(heading []byte, _ ast.NodeKind) []byte {
	id := strings.Map(func(r rune) rune {
		switch {
		case r == ' ':
			return '-'
		case r == '-' || r == '_' || unicode.IsLetter(r) || unicode.IsNumber(r):
			return unicode.ToLower(r)
		}
		return -1
	}, strings.TrimSpace(string(heading)))
	unique := id
	for i := 1; a[unique]; i++ {
		unique = fmt.Sprintf("%s-%d", id, i)
	}
	a[unique] = true
	return []byte(unique)
}

func (a anchors) Put(id []byte) { a[string(id)] = true }

// heading is a line of the table of contents.
type heading struct {
	Level     int
	ID, Title string
}

func idOf(h *ast.Heading) string {
	id, _ := h.AttributeString("id")
	b, _ := id.([]byte)
	return string(b)
}

// render returns the HTML file of a page.
func (s *site) render(p *page) ([]byte, error) {
	// Collect the table of contents, and rewrite the links.
	var contents []heading
	err := ast.Walk(p.root, func(n ast.Node, entering bool) (ast.WalkStatus, error) {
		if !entering {
			return ast.WalkContinue, nil
		}
		if h, ok := n.(*ast.Heading); ok && 2 <= h.Level && h.Level <= 3 {
			contents = append(contents, heading{h.Level, idOf(h), plain(h, p.text)})
		}
		s.rewrite(p, n)
		return ast.WalkContinue, nil
	})
	if err != nil {
		return nil, err
	}
	// A long table of contents shows only the main headings.
	if len(contents) > 40 {
		contents = slices.DeleteFunc(contents, func(h heading) bool { return h.Level > 2 })
	}
	var body, out bytes.Buffer
	if err := markdown.Renderer().Render(&body, p.text, p.root); err != nil {
		return nil, err
	}
	// Wrap each table in an element that scrolls. Turn empty header cells into plain cells, because
	// they are the header of nothing.
	content := strings.NewReplacer("<table>", `<div class="table" tabindex="0"><table>`, "</table>", "</table></div>",
		"<th></th>", "<td></td>").Replace(body.String())
	// Let a browser break long names in table cells, such as GetObject, before each inner capital.
	content = cell.ReplaceAllStringFunc(content, func(text string) string {
		return hump.ReplaceAllString(text, "$1<wbr>$2")
	})

	// The template places three parts: the title, the body, and on the start page the text that
	// follows the cards of the documents.
	title, content, _ := strings.Cut(content, "</h1>\n")
	content, rest, _ := strings.Cut(content, "<p>"+cards+"</p>")
	err = pageTemplate.Execute(&out, map[string]any{
		"Page": p, "Groups": s.groups, "Contents": contents, "Start": p.source == "README.md", "Root": p.link(""),
		"Heading": template.HTML(title + "</h1>"), "Body": template.HTML(content), "Rest": template.HTML(rest),
		"HasSearch": s.hasSearch,
	})
	return out.Bytes(), err
}

// cell matches the text at the start of a table cell, and hump the boundary between two words in a
// name such as GetObject. Long names may break there, which keeps columns narrow.
var (
	cell = regexp.MustCompile(`<td>[^<]*`)
	hump = regexp.MustCompile(`([a-z])([A-Z])`)
)

// rewrite changes the destination of a link or picture from a file of the source to its address on
// the site. It adds an error to s.problems if the anchor does not exist.
func (s *site) rewrite(p *page, n ast.Node) {
	file, anchor := p.target(n)
	if file == "" {
		return
	}
	linked := s.pages[file]
	anchorExists := linked != nil && linked.ids[anchor]
	if anchor != "" && !anchorExists {
		s.problems = append(s.problems,
			fmt.Errorf("%s has a link to %s#%s, which does not exist", p.source, file, anchor))
	}
	// A link within the page needs only its anchor.
	to := ""
	if file != p.source {
		to = p.link(address(file))
	}
	// If the text of a link is the name of its file, such as docs/reference/s3.md, show the title
	// of the page instead.
	if l, ok := n.(*ast.Link); ok && linked != nil {
		name, _, _ := strings.Cut(string(l.Destination), "#")
		if plain(l, p.text) == name {
			l.RemoveChildren(l)
			l.AppendChild(l, ast.NewString([]byte(linked.Label())))
		}
	}
	if anchor != "" {
		to += "#" + anchor
	}
	switch n := n.(type) {
	case *ast.Link:
		n.Destination = []byte(to)
	case *ast.Image:
		n.Destination = []byte(to)
	}
}

// Out is the address of the page on the site.
func (p *page) Out() string { return p.out }

// blocks writes headings with anchors, and code with colours.
type blocks struct{}

func (blocks) RegisterFuncs(r renderer.NodeRendererFuncRegisterer) {
	r.Register(ast.KindHeading, writeHeading)
	r.Register(ast.KindCodeBlock, writeCode)
	r.Register(ast.KindFencedCodeBlock, writeCode)
}

// writeHeading writes the tag that opens or closes a heading. All headings but the title end with a
// link to themselves.
func writeHeading(w util.BufWriter, _ []byte, n ast.Node, entering bool) (ast.WalkStatus, error) {
	h := n.(*ast.Heading)
	id := template.HTMLEscapeString(idOf(h))
	switch {
	case entering:
		fmt.Fprintf(w, `<h%d id="%s">`, h.Level, id)
	case h.Level == 1:
		fmt.Fprintln(w, "</h1>")
	default:
		fmt.Fprintf(w, `<a class="anchor" href="#%s" aria-label="Link to this section">#</a></h%d>`+"\n", id, h.Level)
	}
	return ast.WalkContinue, nil
}

// prompt matches the shell prompt in front of a command. In a block with prompts, the other lines
// are output.
var prompt = regexp.MustCompile(`^(?:host\d|each)?[$#] `)

// hereDocument matches the end of a line that begins a here-document.
var hereDocument = regexp.MustCompile(`<<'(\w+)'\n$`)

// writeCode writes a block of code. It highlights a known language, and marks the commands in a
// shell session.
func writeCode(w util.BufWriter, source []byte, n ast.Node, entering bool) (ast.WalkStatus, error) {
	if !entering {
		return ast.WalkContinue, nil
	}
	code := string(n.Lines().Value(source))
	language := ""
	if f, ok := n.(*ast.FencedCodeBlock); ok {
		language = string(f.Language(source))
	}
	class := ""
	if language == "text" {
		class = ` class="output"`
	}
	fmt.Fprintf(w, `<pre tabindex="0"%s><code>`, class)
	defer fmt.Fprintln(w, "</code></pre>")
	if lexer := lexers.Get(language); language != "" && lexer != nil {
		tokens, err := chroma.Coalesce(lexer).Tokenise(nil, code)
		if err != nil {
			return ast.WalkStop, err
		}
		format := html.New(html.WithClasses(true), html.PreventSurroundingPre(true))
		return ast.WalkSkipChildren, format.Format(w, chroma.MustNewStyle("", nil), tokens)
	}
	// A block with a shell prompt is a session, and any other is plain text.
	if !prompt.MatchString(code) {
		_, err := w.WriteString(template.HTMLEscapeString(code))
		return ast.WalkSkipChildren, err
	}
	writeSession(w, code)
	return ast.WalkSkipChildren, nil
}

// writeSession writes a shell session as HTML, with one CSS class each for prompts, commands and
// output.
func writeSession(w util.BufWriter, code string) {
	continued := false // the previous line of a command ends with a backslash
	end := ""          // inside a here-document, the line that ends it
	for line := range strings.Lines(code) {
		promptText := ""
		if end == "" {
			promptText = prompt.FindString(line)
		}
		command := template.HTMLEscapeString(line[len(promptText):])
		switch {
		case promptText != "":
			fmt.Fprintf(w, `<span class="prompt">%s</span><span class="command">%s</span>`, promptText, command)
		case continued || end != "":
			fmt.Fprintf(w, `<span class="command">%s</span>`, command)
		default:
			fmt.Fprintf(w, `<span class="printed">%s</span>`, command)
		}

		// Find out whether the next line still belongs to this command.
		isCommandLine := promptText != "" || continued
		if file := hereDocument.FindStringSubmatch(line); isCommandLine && file != nil {
			// The group of hereDocument is the word that ends the here-document, such as END.
			end = file[1] + "\n"
		} else if line == end {
			end = ""
		}
		continued = isCommandLine && strings.HasSuffix(line, "\\\n")
	}
}
