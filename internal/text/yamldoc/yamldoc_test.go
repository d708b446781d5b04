package yamldoc

import (
	"fmt"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// spell writes a node on one line, without aliases.
func spell(n *yaml.Node) string {
	if n == nil {
		return "nothing"
	}
	n = Target(n)
	if n.Kind == yaml.ScalarNode {
		return n.Value
	}
	var parts []string
	for _, child := range n.Content {
		parts = append(parts, spell(child))
	}
	return "(" + strings.Join(parts, " ") + ")"
}

// lines returns count lines. Line i, counted from 1, is format with the arguments i and i-1.
func lines(format string, count int) string {
	var b strings.Builder
	for i := range count {
		fmt.Fprintf(&b, format+"\n", i+1, i)
	}
	return b.String()
}

// TestParse gives Parse a document, and compares the beginning of its result or its error. The
// cases cover merges and aliases, common mistakes, and documents that would exhaust the memory. No
// error may quote the possible secret "hush".
func TestParse(t *testing.T) {
	t.Parallel()
	// Each case has a document, and the beginning of its result. A result shows a mapping or a list
	// in parentheses, and a mapping as alternating keys and values.
	for _, tc := range [][2]string{
		{"# nothing\n---\n{}\n", "nothing"},
		{"{}\n---\na: 007\n---\n", "(a 007)"},
		{"{\n\t\"a\": \"\\/\\ud83d\\ude00\"}", "(a /😀)"},
		{"a: &k b\n*k : [*k]", "(a b b (b))"},
		{"- &a {x: 1, y: 1}\n- &b {<<: *a, y: 2}\n- {<<: [*b, *a, {z: 4}], x: 3}",
			"((x 1 y 1) (y 2 x 1) (x 3 y 2 z 4))"},
		{"'<<': a", "(<< a)"},
		{"a: 1\n---\nb: 2", "line 2: a second YAML document"},
		{"a:\n  b: 1\n  'b': 2", `line 3: "b" is there twice, also in line 2`},
		{"<<: {a: 1}\n<<: {b: 1}", `line 2: "<<" is there twice`},
		{"a: 1\n<<: b", "line 2: << wants keys"},
		{"\na: {{ .Values.a }}", "line 2: a key must be a word"},
		{"\na: &a {<<: *a}", "line 2: the value of this alias contains itself"},
		{"\na: *hush", "line 2: this alias has no anchor"},
		{"{\n\"a\": \"caf\xe9\"}", "line 2 is not UTF-8"},
		{"\n" + strings.Repeat("[", 20_000), "line 2: exceeded max depth"},
		{"a0: &a0 x\n" + lines("a%[1]d: &a%[1]d [*a%[2]d, *a%[2]d]", 100), "line 20: the aliases repeat more than"},
		{"- &a0 {a: b}\n" + lines("- &a%[1]d {<<: [*a%[2]d, *a%[2]d]}", 100), "line 19: the aliases repeat more than"},
		{"[&a " + strings.Repeat("x", 1<<20) + strings.Repeat(", *a", 64) + "]", "line 1: the aliases repeat more"},
		{"[" + strings.Repeat("a,", maxValues+1) + "]", "it has more than 2000000 keys, items and comments"},
		{strings.Repeat("- "+strings.Repeat("? ", 4000)+"\n", 501), "it has more than 2000000"},
		{strings.Repeat("- "+strings.Repeat("[", 4000)+strings.Repeat("]", 4000)+"\n", 501), "it has more than"},
		{strings.Repeat("-\r", maxValues+1), "it has more than 2000000"},
		{strings.Repeat("?\u2028", maxValues+1), "it has more than 2000000"},
		{"a: " + strings.Repeat("b-c:", maxValues) + "d", "(a b-c:b-c:"},
		{strings.Repeat("{<<: ", 3000) + "{" + lines("k%d: %d,", 1000) + strings.Repeat("}", 3001),
			"line 1: << brings in more than"},
	} {
		root, err := Parse([]byte(tc[0]))
		got := spell(root)
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, tc[1]) || strings.Contains(got, "hush") {
			t.Errorf("%.60q: got %s, want %s", tc[0], got, tc[1])
		}
	}
}

// TestManyKeys reads a mapping with 200,000 keys, which would take minutes if each key were
// compared with all others.
func TestManyKeys(t *testing.T) {
	t.Parallel()
	// All keys are brought in by the merge key <<, and none of them is a known field.
	root, err := Parse([]byte("<<:\n" + lines("  key%d: %d", 200_000)))
	if err != nil {
		t.Fatal(err)
	}
	var r Reader
	r.Object(root, Fields{"name": func(*yaml.Node) {}})
	got := strings.Split(r.Err("f").Error(), "\n")
	if len(got) != maxMistakes+1 || got[0] != `f: line 2: unknown field "key1"; the fields here are name` ||
		got[maxMistakes] != "f: 200000 mistakes in all" {
		t.Errorf("got %q", got)
	}
}
