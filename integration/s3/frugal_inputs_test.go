package s3

import (
	"fmt"
	"iter"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Sizes of hostile input. Each is a little below a limit of the product, where a request costs the
// most, or far above all limits.
const (
	headSize  = 30 << 10 // the HTTP server refuses a request line and headers of more than 32 KiB
	smallBody = 60 << 10
	midBody   = 125 << 10
	bigBody   = 1000 << 10
	hugeBody  = 9 << 20
)

// repeatTo repeats a text up to a size.
func repeatTo(text string, size int) string { return strings.Repeat(text, max(size/len(text), 1)) }

// numberedTo repeats a text until it has at least size bytes. In the nth repetition, each "#" is
// replaced with n.
func numberedTo(text string, size int) string {
	var b strings.Builder
	for i := 1; b.Len() < size; i++ {
		b.WriteString(strings.ReplaceAll(text, "#", strconv.Itoa(i)))
	}
	return b.String()
}

// hostileText is a value for a parameter, a header or a field.
type hostileText struct{ name, escaped string }

// textsBySize caches the results of hostileTexts.
var textsBySize = map[int][]hostileText{}

// hostileTexts returns values for a URL or a form, each of at most size bytes.
func hostileTexts(size int) []hostileText {
	if textsBySize[size] == nil {
		// The divisors leave room for URL escaping, which makes a text up to three times as long.
		textsBySize[size] = []hostileText{
			{"long", repeatTo("a", size)},
			{"characters to escape", repeatTo(`"`, size/3)},
			{"a list", repeatTo("a,a/a a=", size/2)},
			{"nested", repeatTo("[", size/6) + repeatTo("]", size/6)},
			{"a policy of many values", `{"Statement":[` + repeatTo("1,", size/2-50) + `1]}`},
		}
		for i, h := range textsBySize[size] {
			textsBySize[size][i].escaped = url.QueryEscape(h.escaped)
		}
	}
	return textsBySize[size]
}

// hostileForms yields copies of a valid form in which one field at a time is hostile. It covers the
// fields of the form, and the further fields named in the argument "more".
func hostileForms(valid url.Values, more []string, size int) iter.Seq2[string, string] {
	return func(yield func(name, form string) bool) {
		for _, field := range distinct(slices.Concat(slices.Collect(maps.Keys(valid)), more)) {
			others := maps.Clone(valid)
			delete(others, field)
			// start has the other fields and a final "&", or is empty if there are none.
			start := strings.TrimPrefix(others.Encode()+"&", "&")
			for _, h := range hostileTexts(size) {
				if !yield(field+" is "+h.name, start+field+"="+h.escaped) {
					return
				}
			}
			if !yield(field+" is repeated", start+repeatedField(field, size)) {
				return
			}
		}
	}
}

// repeatedField returns a form of about size bytes that repeats one field. The values are long, so
// that the form stays below the limit on the number of fields.
func repeatedField(name string, size int) string {
	const bytesForEach = 128
	return numberedTo(name+"=#"+repeatTo("a", bytesForEach)+"&", size)
}

func distinct(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }

// inputs collects the generators of a route's hostile inputs. Each input is a changed copy of the
// valid request.
type inputs struct {
	valid ask
	parts []iter.Seq[input]
}

func inputsFor(valid ask) *inputs { return &inputs{valid: valid} }

// all yields the inputs of all generators that have been added.
func (in *inputs) all(yield func(input) bool) {
	for _, part := range in.parts {
		for one := range part {
			if !yield(one) {
				return
			}
		}
	}
}

// add adds one input for each pair of a name and a hostile text. The input is a copy of the valid
// request, into which the function "change" has put the text.
func (in *inputs) add(texts iter.Seq2[string, string], change func(a *ask, text string)) *inputs {
	in.parts = append(in.parts, func(yield func(input) bool) {
		for name, text := range texts {
			a := in.valid
			a.header = slices.Clone(a.header)
			change(&a, text)
			if !yield(input{name, a}) {
				return
			}
		}
	})
	return in
}

func setBody(a *ask, text string) { a.body = text }

// These are hostile queries, paths, headers and bodies that can be sent to any route.
var (
	anyQueries = map[string]string{
		"many parameters":    numberedTo("p#&", headSize),
		"a parameter again":  repeatTo("p&p&", headSize/2),
		"a long name":        repeatTo("%22", headSize),
		"only the separator": repeatTo("&", headSize),
	}
	anyPaths = map[string]string{"a long path": repeatTo("%22", headSize), "a deep path": repeatTo("/a", headSize)}
	anyHeads = map[string]string{
		"many headers":    numberedTo("X-Amz-Meta-#: a\n", headSize),
		"a header again":  repeatTo("Accept: a\n", headSize),
		"a long list":     "Accept: " + repeatTo("a/b,", headSize),
		"many cookies":    "Cookie: " + numberedTo("c#=a; ", headSize/2),
		"many forwarders": "X-Forwarded-For: " + repeatTo("::1,", headSize),
	}
	anyBodies = map[string]string{
		"a huge body":       repeatTo("a", hugeBody),
		"a huge field":      "name=" + repeatTo("a", hugeBody),
		"many fields":       numberedTo("f#=&", smallBody),
		"900 fields":        numberedTo("f#=&", 5000),
		"nested JSON":       repeatTo("[", 9000) + repeatTo("]", 9000),
		"nested XML":        repeatTo("<a>", smallBody),
		"a small JSON list": "[" + repeatTo("{},", smallBody) + "{}]",
		"a large JSON list": "[" + repeatTo("1,", bigBody) + "1]",
		"many JSON members": "{" + numberedTo(`"m#":1,`, 35_000) + `"m":1}`,
	}
)

// head adds inputs that apply to any route: long paths, unknown parameters, and oversized common
// headers.
func (in *inputs) head() *inputs {
	path, query, _ := strings.Cut(in.valid.target, "?")
	in.add(maps.All(anyQueries), func(a *ask, text string) {
		a.target = path + "?" + strings.TrimPrefix(query+"&"+text, "&")
	})
	in.add(maps.All(anyPaths), func(a *ask, text string) { a.target = path + text + "?" + query })
	return in.add(maps.All(anyHeads), func(a *ask, text string) {
		a.header = append(a.header, strings.Split(strings.TrimSpace(text), "\n")...)
	})
}

// bodies adds the bodies that are hostile to any route.
func (in *inputs) bodies() *inputs { return in.add(maps.All(anyBodies), setBody) }

// parameters adds inputs in which one query parameter is hostile. It covers the parameters of the
// valid request, and those named in the argument "more".
func (in *inputs) parameters(more ...string) *inputs {
	path, query, _ := strings.Cut(in.valid.target, "?")
	valid, _ := url.ParseQuery(query) // the test's own query is valid
	return in.add(hostileForms(valid, more, headSize), func(a *ask, text string) { a.target = path + "?" + text })
}

// fields adds inputs in which one field of the posted form is hostile. It covers the fields of the
// valid request, and those named in the argument "more".
func (in *inputs) fields(size int, more ...string) *inputs {
	valid, _ := url.ParseQuery(in.valid.body) // the test's own form is valid
	return in.add(hostileForms(valid, more, size), setBody)
}

// headers adds one input for each named header, with a long list as the header's value.
func (in *inputs) headers(names ...string) *inputs {
	lines := map[string]string{}
	for _, name := range names {
		lines[name+" is a list"] = name + ": " + repeatTo(`id="a",a=b&`, headSize)
	}
	return in.add(maps.All(lines), func(a *ask, line string) {
		// If the valid request already has this header, replace that header. The line is cut at its
		// first space, so the header's name keeps its colon.
		name, _, _ := strings.Cut(strings.ToLower(line), " ")
		isReplaced := func(h string) bool { return strings.HasPrefix(strings.ToLower(h), name) }
		a.header = slices.DeleteFunc(a.header, isReplaced)
		a.header = append(a.header, line)
	})
}

var xmlStart = regexp.MustCompile(`<(\w+)>`)

// elements adds inputs in which one element of the XML body is repeated, deeply nested, or filled
// with a long text.
func (in *inputs) elements() *inputs {
	doc := in.valid.body
	documents := func(yield func(name, doc string) bool) {
		for _, tag := range xmlStart.FindAllStringSubmatchIndex(doc, -1) {
			// tag has the bounds of the start tag, and then those of the name in it.
			name := doc[tag[2]:tag[3]]
			before := doc[:tag[0]]
			content, after, _ := strings.Cut(doc[tag[1]:], "</"+name+">")
			start, end := "<"+name+">", "</"+name+">"
			for _, size := range []int{smallBody, bigBody} {
				for how, text := range map[string]string{
					"is repeated": repeatTo(start+content+end, size),
					"is nested":   repeatTo(start, size/2) + repeatTo(end, size/2),
					"is long":     start + repeatTo(`"`, size) + end,
				} {
					if !yield(fmt.Sprintf("%s %s to %d KiB", name, how, size>>10), before+text+after) {
						return
					}
				}
			}
		}
	}
	return in.add(documents, func(a *ask, text string) {
		a.body = text
		a.header = slices.DeleteFunc(a.header, func(h string) bool { return strings.HasPrefix(h, "Content-MD5") })
		a.header = append(a.header, md5Header(text))
	})
}

// hostileJSON yields JSON documents with one hostile value each, for every combination of a
// template, a size of the value and a kind of value. A template is a document with a % where the
// value goes.
func hostileJSON(templates []string, sizes ...int) iter.Seq2[string, string] {
	return func(yield func(name, doc string) bool) {
		for _, size := range sizes {
			values := map[string]string{
				"a long text":  `"` + repeatTo("<", size) + `"`,
				"many numbers": "[" + repeatTo("1,", size) + "1]",
				"many objects": "[" + repeatTo("{},", size) + "{}]",
				"many texts":   "[" + numberedTo(`"#",`, size) + `""]`,
				"many members": "{" + numberedTo(`"#":1,`, size) + `"":1}`,
				// The nesting stays below 10,000 levels, beyond which Go's JSON decoder refuses a
				// document.
				"nested": repeatTo("[", min(size/2, 9000)) + repeatTo("]", min(size/2, 9000)),
			}
			for _, template := range templates {
				for how, value := range values {
					name := fmt.Sprintf("%s with %s of %d KiB", template, how, size>>10)
					if !yield(name, strings.Replace(template, "%", value, 1)) {
						return
					}
				}
			}
		}
	}
}

// templatesOf returns a template for hostileJSON for each name. Each template is a JSON object. It
// begins with the text in the argument "members", which must end in a comma. Its last member has
// the name, and the placeholder % as its value.
func templatesOf(names []string, members string) (templates []string) {
	for _, name := range names {
		templates = append(templates, `{`+members+`"`+name+`":%}`)
	}
	return templates
}
