package encodedword

import (
	"strings"
	"testing"
)

func TestEncode(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"":                "",
		"a_b =?\tc":       "a_b =?\tc",
		"=?utf-8?q?a?=":   "=?utf-8?q?a?=",
		"Grüße, a_b?":     "=?UTF-8?Q?Gr=C3=BC=C3=9Fe,_a=5Fb=3F?=",
		"Gr\xfc\xdfe":     "=?UTF-8?Q?Gr=C3=BC=C3=9Fe?=",
		"日本":              "=?UTF-8?B?5pel5pys?=",
		"\x00\x01":        "=?UTF-8?B?AAE=?=",
		"one\r\nTwo: two": "=?UTF-8?Q?one=0D=0ATwo:_two?=",
	} {
		if got := Encode(text); got != want {
			t.Errorf("Encode(%q) = %q, want %q", text, got, want)
		}
	}
}

func TestDecode(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]string{
		"=?utf-8?b?5pel?= =?UTF-8?Q?=E6=9C=AC?=": "日本",
		"to =?ISO-8859-1?Q?J=F6rg?=":             "to Jörg",
		"=?UTF-8?Q?only_ASCII?=":                 "only ASCII",
	} {
		if got := Decode(value); got != want {
			t.Errorf("Decode(%q) = %q, want %q", value, got, want)
		}
	}

	// These values must stay: they are not encoded, are malformed, have an unknown character set,
	// or decode to a text that would change when it is sent again.
	for _, value := range []string{"Jörg", "J\xf6rg", "=?UTF-8?B?*?=", "=?UTF-8?Q?=FF?=", "=?KOI8-R?Q?=C1?=",
		"=?UTF-8?Q?_a?=", "=?UTF-8?Q?=3D=3FUTF-8=3FQ=3Fa=3F=3D?="} {
		if got := Decode(value); got != value {
			t.Errorf("Decode(%q) = %q, want no change", value, got)
		}
	}
}

// FuzzCopy checks that a value is stable when a reply's header is sent in the next request, as in a
// copy between two servers.
func FuzzCopy(f *testing.F) {
	f.Add(strings.Repeat("😀 é", 100))
	f.Add(strings.Repeat("mostly ASCII é", 100))
	f.Add("=?UTF-8?Q?_=C3=A9_=3D=3FUTF-8=3FQ=3Fa=3F=3D?=")
	f.Fuzz(func(t *testing.T, sent string) {
		first := Encode(Decode(sent))
		if strings.ContainsFunc(first, needsEncoding) {
			t.Errorf("%q is answered with %q", sent, first)
		}
		if second := Encode(Decode(first)); second != first {
			t.Errorf("%q is answered with %q, and its copy with %q", sent, first, second)
		}
	})
}
