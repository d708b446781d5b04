package compat

import (
	"maps"
	"os"
	"reflect"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"ostor/internal/testkit/must"
)

// object is a mapping in a YAML document.
type object = map[string]any

// removed is the value with which the record of a release removes a key of the previous record.
// Apart from that, the file of a record works like a JSON merge patch. Such a patch removes a key
// with null, which is impossible here because records contain null as a real value.
const removed = "(removed)"

// patchBetween returns the merge patch that turns one YAML mapping into another. The patch has only
// the keys that differ. For a key that is gone, it has the value of the constant "removed".
func patchBetween(from, to object) object {
	patch := object{}
	for key := range from {
		if _, stays := to[key]; !stays {
			patch[key] = removed
		}
	}
	for key, value := range to {
		old, existed := from[key]
		if existed && reflect.DeepEqual(old, value) {
			continue
		}
		// A changed mapping gets a patch of its own in place of its whole value.
		patch[key] = value
		if inner, ok := value.(object); ok {
			oldInner, _ := old.(object)
			patch[key] = patchBetween(oldInner, inner)
		}
	}
	return patch
}

// patched returns a copy of a YAML mapping with the changes of a merge patch. Inner mappings are
// merged, and a key is deleted if the patch gives it the value of the constant "removed".
func patched(base, patch object) object {
	result := object{}
	maps.Copy(result, base)
	for key, value := range patch {
		switch inner, isObject := value.(object); {
		case isObject:
			oldInner, _ := base[key].(object)
			result[key] = patched(oldInner, inner)
		case value == removed:
			delete(result, key)
		default:
			result[key] = value
		}
	}
	return result
}

// TestPatches checks, for each pair of small documents, that the merge patch between them turns the
// first into the second, also after it was stored as YAML.
func TestPatches(t *testing.T) {
	texts := []string{"{}", "a: null", "a: 1", `a: "1"`, "a: []", "a: [1, 2]", "a: {}", "a: {b: 1, c: {d: 2}}",
		"a: {c: {d: 3}}", `"200": "{x, y}: z"`}
	for _, first := range texts {
		for _, second := range texts {
			from := decodeDocument[object](t, []byte(first))
			want := decodeDocument[object](t, []byte(second))
			patch := encodeDocument(t, patchBetween(from, want))
			got := patched(from, decodeDocument[object](t, []byte(patch)))
			if !reflect.DeepEqual(got, want) {
				t.Errorf("%s with the patch %q: got %v, want %v", first, patch, got, want)
			}
		}
	}
}

// encodeDocument encodes a document as YAML with sorted keys. It writes each short list or mapping
// on one line.
func encodeDocument(t *testing.T, document object) string {
	t.Helper()
	var root yaml.Node
	must.Succeed(t, root.Encode(document))
	foldShort(&root)
	var text strings.Builder
	encoder := yaml.NewEncoder(&text)
	encoder.SetIndent(2)
	must.Succeed(t, encoder.Encode(&root))
	must.Succeed(t, encoder.Close())
	return text.String()
}

// foldShort gives YAML's one-line flow style to the short lists and mappings at or below n. It
// returns the approximate width of n in that style.
func foldShort(n *yaml.Node) int {
	width := len(n.Value) + len(", ")
	for _, child := range n.Content {
		width += foldShort(child)
	}
	const maxWidth = 90
	if n.Kind != yaml.ScalarNode && width <= maxWidth {
		n.Style = yaml.FlowStyle
	}
	return width
}

// convert converts a value to the type T, by encoding it as YAML and decoding the result.
func convert[T any](t *testing.T, value any) T {
	t.Helper()
	text, err := yaml.Marshal(value)
	must.Succeed(t, err)
	return decodeDocument[T](t, text)
}

// decodeDocument decodes YAML or JSON into a value of the type T.
func decodeDocument[T any](t *testing.T, text []byte) (document T) {
	t.Helper()
	must.Succeed(t, yaml.Unmarshal(text, &document))
	return document
}

// readDocument decodes a file of YAML or JSON into a value of the type T.
func readDocument[T any](t *testing.T, file string) T {
	t.Helper()
	text, err := os.ReadFile(file)
	must.Succeed(t, err)
	return decodeDocument[T](t, text)
}
