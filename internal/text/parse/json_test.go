package parse

import (
	"errors"
	"strings"
	"testing"

	"ostor/internal/fault"
)

func TestJSONErrors(t *testing.T) {
	for doc, want := range map[string]string{
		"":                              "this is empty",
		"```json\n{}\n```":              "remove the lines with ```",
		"{\"a\": [1,\n]}":               "remove the comma after the last item, at line 1, column 9",
		"{\"a\": 1\n \"b\": 2}":         "a comma or a bracket is missing, at line 2, column 2",
		"{\n// why\n}":                  "remove the comment, at line 2, column 1",
		"{“a”: 1}":                      "straight double quotes",
		"{\u00a0}":                      "invisible character U+00A0",
		"{\"a\": NaN}":                  "at line 1, column 7",
		"{\"a\": 1\n":                   "ends before its last bracket or quote, at line 1, column 8",
		"{}\n{}":                        "at line 2, column 1",
		"{\"a\":\n\"caf\xe9\"}":         "save it as UTF-8, at line 2, column 5",
		"[{\"a\": 1,\n\"\\u0061\": 2}]": `"a" is given twice, at line 2`,
	} {
		_, err := ParseJSON([]byte(doc))
		if !errors.Is(err, fault.Invalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", doc, err, want)
		}
	}
}

// TestJSONPlaces checks the name of each value, and that its offsets enclose exactly its text.
func TestJSONPlaces(t *testing.T) {
	const doc = ` {"a" : [1e999, {"a": "x"}], "b": null}`
	v, err := ParseJSON([]byte(doc))
	if err != nil {
		t.Fatal(err)
	}
	list := v.Items[0]
	for want, v := range map[string]JSON{`a=[1e999, {"a": "x"}]`: list, "=1e999": list.Items[0],
		`a="x"`: list.Items[1].Items[0], "b=null": v.Items[1]} {
		if got := v.Name + "=" + doc[v.Start:v.End]; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// TestCheckJSONSize checks a limit of five values, for which commas and brackets inside strings
// must not count, and the limit on the depth.
func TestCheckJSONSize(t *testing.T) {
	t.Parallel()
	for doc, fits := range map[string]bool{
		`{"a":[1,2,3]}`:                      true,
		`{"a":[1,2,3,4]}`:                    false,
		`["[,,,,,,\",,,,,,"]`:                true,
		`["\\",1,2,3,4]`:                     false,
		`"` + strings.Repeat("[", 100) + `"`: true,
	} {
		if err := CheckJSONSize([]byte(doc), 5); (err == nil) != fits {
			t.Errorf("%s: %v", doc, err)
		}
	}
	if CheckJSONSize([]byte(strings.Repeat("[", maxJSONDepth+1)), 100) == nil {
		t.Error("a document may be too deep")
	}
}
