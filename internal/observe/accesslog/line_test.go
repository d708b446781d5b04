package accesslog

import (
	"bytes"
	"io"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"ostor/internal/observe/redact"
	"ostor/internal/observe/requests"
	"ostor/internal/testkit/must"
	"ostor/internal/text/escape"
)

const volume = 0x0100000000000001

var noon = time.Date(2026, 12, 31, 12, 0, 0, 0, time.UTC)

// fullEntry returns an entry in which every field of a line is set. text is its key and its user
// agent.
func fullEntry(text string) *Entry {
	return &Entry{TraceID: "0af7", Refused: 2, Watches: true, Request: requests.Request{ID: "8000000000000001c3a5",
		Time: noon.Add(-1500 * time.Microsecond), Duration: 1500 * time.Microsecond, FirstByte: time.Millisecond,
		Method: "PUT", Operation: "CopyObject", Call: "Call", Bucket: "box", Key: text, Source: "from/" + text,
		Received: 3, Sent: 4, Client: "10.0.0.1:5", Agent: text, Status: 403, Code: "AccessDenied",
		Sender: requests.Sender{User: "web", AccountID: 1, UserID: 2, AccessKey: "ASIA... (9 characters)",
			ParentKey: "parent", Fingerprint: "f1"}}}
}

// FuzzLine checks that Writer produces the same lines as package slog, and that they can be read
// back.
func FuzzLine(f *testing.F) {
	for _, text := range []string{"plain", "", "a b", "a=b", `a"b`, `a\b`, `a\ b`, "ü/日本", "a\nb", "\x1b[2J", "\xff",
		"\u202e", "\u00a0", "\u2028", "<&>", `","msg":"x`, "x msg=request", "k?Signature=1"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, asJSON := range []bool{false, true} {
			e := fullEntry(text)
			var got, want bytes.Buffer
			NewWriter(&got, asJSON, volume).Add(e)
			var h slog.Handler = slog.NewTextHandler(escape.Writer(&want), nil)
			if asJSON {
				h = slog.NewJSONHandler(escape.Writer(&want), nil)
			}
			r := slog.NewRecord(noon, slog.LevelInfo, RequestMessage, 0)
			// The text is the constant volume in hexadecimal.
			r.AddAttrs(append(e.Fields(), slog.String("volume", "0100000000000001"))...)
			must.Succeed(t, h.Handle(t.Context(), r))
			// The byte 0x7f is an exception, because slog does not quote it.
			if got.String() != want.String() && !strings.Contains(text, "\x7f") {
				t.Errorf("got  %swant %s", &got, &want)
			}

			// Read the line back. Texts that were neither cut nor invalid must come back unchanged,
			// except for their secrets.
			var l line
			l.read(text) // must not panic
			if l.read(strings.TrimSuffix(got.String(), "\n")) != requestLine {
				t.Fatalf("cannot read %s", &got)
			}
			if len(text) < MaxAgent/2 && utf8.ValidString(text) && l.Entry != *fullEntry(redact.Text(text)) {
				t.Errorf("%sis read as %+v", &got, l.Entry)
			}
		}
	})
}

// TestGoldenLines checks that the lines that releases have written can be read.
func TestGoldenLines(t *testing.T) {
	t.Parallel()
	golden, err := os.ReadFile("testdata/golden/v1/lines")
	must.Succeed(t, err)
	lines := strings.Split(strings.TrimSpace(string(golden)), "\n")
	for i, want := range []kind{keylessLine, keylessLine, requestLine, requestLine, lostLine, lostLine} {
		var l line
		if got := l.read(lines[i]); got != want {
			t.Errorf("line %d is of kind %d: %+v", i+1, got, l)
		}
		if want == requestLine && l.Entry != *fullEntry("a b") {
			t.Errorf("line %d is read as %+v", i+1, l.Entry)
		}
	}
}

// TestTornLineIsNotRead checks that a line that was cut off is rejected, also when the next line
// follows it without a break. Otherwise one customer could see fields of another customer's
// request.
func TestTornLineIsNotRead(t *testing.T) {
	t.Parallel()
	for _, asJSON := range []bool{false, true} {
		var b bytes.Buffer
		NewWriter(&b, asJSON, volume).Add(fullEntry("a b"))
		whole := strings.TrimSuffix(b.String(), "\n")
		for n := strings.Index(whole, "request_id"); n < len(whole); n++ {
			var l line
			torn := whole[:n]
			if l.read(torn+whole) == requestLine {
				t.Errorf("a line that ends after %q is read together with the next", torn)
			}
			// A line that is cut within its last field can still be parsed, but then has another
			// volume.
			if l.read(torn) == requestLine && l.volume == volume {
				t.Errorf("a line that ends after %q is read", torn)
			}
		}
	}
}

func BenchmarkLine(b *testing.B) {
	e := fullEntry("photos/2026/beach.jpg")
	b.Run("slog", func(b *testing.B) {
		log := slog.New(slog.NewTextHandler(escape.Writer(io.Discard), nil))
		for b.Loop() {
			log.LogAttrs(b.Context(), slog.LevelInfo, RequestMessage, e.Fields()...)
		}
	})
	b.Run("own", func(b *testing.B) {
		w := NewWriter(io.Discard, false, volume)
		for b.Loop() {
			w.Add(e)
		}
	})
}
