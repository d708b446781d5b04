package console

import (
	_ "embed" // for the embedded files of the icons
	"html/template"
	"strings"
)

// iconLines has one icon in each line: its name, a space, and its SVG elements in a box of 24 by
// 24.
//
//go:embed icons.txt
var iconLines string

// icons has the SVG of each icon by name. Screen readers skip the icons.
var icons = func() map[string]template.HTML {
	all := map[string]template.HTML{}
	for line := range strings.Lines(iconLines) {
		name, drawing, _ := strings.Cut(strings.TrimSpace(line), " ")
		all[name] = template.HTML(`<svg class="icon" viewBox="0 0 24 24" aria-hidden="true">` + drawing + `</svg>`)
	}
	return all
}()

// icon returns the SVG of an icon. It panics on an unknown name, which is a mistake in the console.
func icon(name string) template.HTML {
	drawing, ok := icons[name]
	if !ok {
		panic("console: there is no icon " + name)
	}
	return drawing
}
