package escape

import (
	"encoding/json"
	"errors"
	"os/exec"
	"strings"
	"testing"
)

// lines maps texts to what Line must make of them.
var lines = map[string]string{
	"":                          "",
	`a b\c "d"`:                 `a b\c "d"`,
	"Émile 写真 שלום \ufffd":      "Émile 写真 שלום \ufffd",
	"می\u200cخواهم\u00a0\u0600": "می\u200cخواهم\u00a0\u0600",
	"\x1b[31mred\nnext\r\tcol":  `\x1b[31mred\nnext\r\tcol`,
	"\u009b2J\x7f\u0085":        `\u009b2J\u007f\u0085`,
	"a\u202egpj\u2066\u2028":    `a\u202egpj\u2066\u2028`,
	"\ufeffa\u200b\U000e0041":   `\ufeffa\u200b\udb40\udc41`,
	"\x9b\xff\xc3":              `\x9b\xff\xc3`,
	"it's $(id)\n\\n1":          `it's $(id)\n\n1`,
}

// TestLine checks the escapes, and that escaping twice changes nothing.
func TestLine(t *testing.T) {
	for in, want := range lines {
		if got := Line(in); got != want || Line(got) != got {
			t.Errorf("Line(%q) = %q, want %q", in, got, want)
		}
	}
}

// TestPrintfKeepsOnlyItsOwnLayout checks that tabs and line breaks in the format stay, while those
// in arguments are escaped. Widths and verbs must work as usual.
func TestPrintfKeepsOnlyItsOwnLayout(t *testing.T) {
	var b strings.Builder
	Printf(&b, "%-*s|\t%v %5.1f %q %v\n", 3, "a", errors.New("x\ny"), 1.25, "\t", []string{"\x1b"})
	if want := "a  |\t" + `x\ny   1.2 "\t" [\x1b]` + "\n"; b.String() != want {
		t.Errorf("got %q, want %q", b.String(), want)
	}
}

func TestWriterKeepsTheMeaningOfJSON(t *testing.T) {
	const text = "\x1b\n\x7f\u009b\u202e\U000e0041é"
	var b strings.Builder
	json.NewEncoder(Writer(&b)).Encode(text)
	var got string
	if err := json.Unmarshal([]byte(b.String()), &got); err != nil || got != text {
		t.Errorf("%q reads as %q, %v", b.String(), got, err)
	}
	if line := strings.TrimSuffix(b.String(), "\n"); strings.ContainsFunc(line, Hidden) {
		t.Errorf("%q has hidden characters", line)
	}
}

// TestShellReadsWords lets bash print each quoted text. It must print the original, although the
// command itself has no character that needs an escape.
func TestShellReadsWords(t *testing.T) {
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip("no bash")
	}
	// The keys of the table "lines" are the texts to quote.
	script := "printf '%s|'"
	want := ""
	for in := range lines {
		script += " " + Word(in)
		want += in + "|"
	}
	got, err := exec.Command("bash", "-c", script).Output()
	if err != nil || string(got) != want || Line(script) != script {
		t.Errorf("%q printed %q, %v; want %q", script, got, err, want)
	}
}

// TestWriterJoinsCharacters writes a text byte by byte. Characters of several bytes must arrive
// whole, and an incomplete one must be escaped. What goes through Raw must not be escaped.
func TestWriterJoinsCharacters(t *testing.T) {
	var b strings.Builder
	w := Writer(&b)
	for _, c := range []byte("é写😀\u009b\xe5\n") {
		w.Write([]byte{c})
	}
	Raw(w).Write([]byte("\r"))
	if want := `é写😀\u009b\xe5` + "\n\r"; b.String() != want {
		t.Errorf("got %q, want %q", b.String(), want)
	}
}
