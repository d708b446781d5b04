package main

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/yuin/goldmark/ast"
)

// section is what the search can find: a heading with the text below it.
type section struct {
	ID      int     `json:"id"`
	Page    string  `json:"page"`
	Heading string  `json:"heading"`
	URL     string  `json:"url"`
	Text    string  `json:"text"`
	Code    string  `json:"code"` // the section's code blocks, in which a match counts less
	Weight  float64 `json:"weight"`
}

// searchData returns all sections as a script. It is not plain JSON, because a page that is opened
// from a local file may load scripts, but may not fetch JSON.
func (s *site) searchData() ([]byte, error) {
	var all []section
	for _, name := range slices.Sorted(maps.Keys(s.pages)) {
		p := s.pages[name]
		// Rank the guides first. Reference pages and the last group, which explains how ostor
		// works, come next. Pages outside the navigation and the changelog answer the fewest
		// questions.
		weight := 1.0
		switch {
		case strings.HasPrefix(name, "docs/reference/"):
			weight = 0.6
		case !p.listed || name == "CHANGELOG.md":
			weight = 0.3
		case p.Group == s.groups[len(s.groups)-1].Name:
			weight = 0.6
		}

		// Each heading down to level 3 begins a section. Other blocks add to the last section's
		// text or code, except the placeholder "cards" on the start page.
		for n := p.root.FirstChild(); n != nil; n = n.NextSibling() {
			h, ok := n.(*ast.Heading)
			if ok && h.Level <= 3 {
				// The fields are ID, Page, Heading, URL, Text, Code and Weight.
				next := section{len(all), p.Label(), plain(h, p.text), p.out + "#" + idOf(h), "", "", weight}
				if h.Level == 1 {
					next.URL = p.out
					next.Text = p.About
				}
				all = append(all, next)
			} else if len(all) > 0 && plain(n, p.text) != cards {
				to := &all[len(all)-1].Text
				if n.Kind() == ast.KindCodeBlock || n.Kind() == ast.KindFencedCodeBlock {
					to = &all[len(all)-1].Code
				}
				*to = strings.TrimSpace(*to + " " + plain(n, p.text))
			}
		}
	}
	b, err := json.Marshal(all)
	return slices.Concat([]byte("searchData = "), b, []byte(";\n")), err
}
