package s3

import (
	"encoding/xml"
	"math/rand/v2"
	"net/url"
	"strings"
	"testing"
	"time"

	"ostor/internal/testkit/testseed"
)

func TestXMLText(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ in, want string }{
		{"", "<A></A>"}, {"plain", "<A>plain</A>"}, {`<&>"'`, "<A>&lt;&amp;&gt;&quot;'</A>"},
		{"a\tb\nc\rd", "<A>a&#x9;b&#xa;c&#xd;d</A>"}, {"\x00\x1f\x7f", "<A>&#x0;&#x1f;&#x7f;</A>"},
		{"ü鍵🙂", "<A>ü鍵🙂</A>"}, {"a\xffb\xc3", "<A>a\uFFFDb\uFFFD</A>"}, {"\uFFFD", "<A>\uFFFD</A>"},
	} {
		var x XML
		x.Text("A", tc.in)
		if got := string(x.Bytes()); got != tc.want {
			t.Errorf("%q: got %q, want %q", tc.in, got, tc.want)
		}
	}
}

// FuzzXMLText checks that encoding/xml reads back any text that XML.Text has written.
func FuzzXMLText(f *testing.F) {
	f.Add("a<b>&\"'\n\t\r")
	f.Fuzz(func(t *testing.T, s string) {
		var x XML
		x.Text("A", s)
		var got string
		if err := xml.Unmarshal(x.Bytes(), &got); err != nil {
			if strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r == 0xFFFE || r == 0xFFFF }) {
				return // XML 1.0 does not allow these characters
			}
			t.Fatalf("%q: %v in %q", s, err, x.Bytes())
		}
		if want := string([]rune(s)); got != want { // one U+FFFD for each byte that is not UTF-8
			t.Fatalf("%q: got %q, want %q", s, got, want)
		}
	})
}

// TestURLEncodeDecodes checks that each byte survives URLEncode, whether the client decodes the
// result as a path or as a query.
func TestURLEncodeDecodes(t *testing.T) {
	t.Parallel()
	for c := range 256 {
		s := "a" + string([]byte{byte(c)}) + "/b"
		enc := URLEncode(s)
		for name, decode := range map[string]func(string) (string, error){"path": url.PathUnescape,
			"query": url.QueryUnescape} {
			if got, err := decode(enc); err != nil || got != s {
				t.Errorf("%q as a %s: %q gives %q, %v", s, name, enc, got, err)
			}
		}
	}
	if got := URLEncode("plain/key-1_2.3~4"); got != "plain/key-1_2.3~4" {
		t.Errorf("got %q", got)
	}
}

// TestAppendTime compares AppendTime with package time, for random times in random zones.
func TestAppendTime(t *testing.T) {
	t.Parallel()
	seed := testseed.New(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	for range 1000 {
		// The time is between 1970 and 2242, and its zone is up to 12 hours from UTC.
		at := time.Unix(rng.Int64N(1<<33), rng.Int64N(1e9)).In(time.FixedZone("x", rng.IntN(86400)-43200))
		if got, want := string(AppendTime(nil, at)), at.UTC().Format("2006-01-02T15:04:05.000Z"); got != want {
			t.Fatalf("seed %d: got %s, want %s", seed, got, want)
		}
	}
}

// BenchmarkList1000 measures how long it takes to write a listing of 1000 objects.
func BenchmarkList1000(b *testing.B) {
	var x XML
	o := ListedObject{Key: "photos/2026/11/23/image-000001.jpg", Modified: time.Now(),
		ETag: "d41d8cd98f00b204e9800998ecf8427e", Size: 4096, StorageClass: "STANDARD",
		Checksum: "CRC64NVME", ChecksumType: "FULL_OBJECT"}
	h := ListHead{Bucket: "box", V2: true, MaxKeys: 1000}
	b.ReportAllocs()
	for b.Loop() {
		x.Reset(nil)
		h.Begin(&x)
		for range 1000 {
			const urlEncode = true
			x.Object(&o, urlEncode)
		}
		x.Close("ListBucketResult")
	}
}
