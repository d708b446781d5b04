package mediatype

import (
	"mime"
	"testing"
)

func TestByName(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{
		"a.mov": "video/quicktime", "a.mkv": "video/x-matroska", "a.m3u8": "application/vnd.apple.mpegurl",
		"a.ts": "video/mp2t", "a.md": "text/markdown", "a.html": "text/html", "a.xml": "text/xml",
		"a.wav": "audio/x-wav", "a.woff2": "font/woff2", "a.yml": "text/yaml", "a.tar.gz": "application/gzip",
		"d/A.JPG": "image/jpeg", ".png": "image/png",
		"a.docx": "application/vnd.openxmlformats-officedocument.wordprocessingml.document",
		"png":    Unknown, "a.png/b": Unknown, "a.": Unknown, "": Unknown, "a.py": Unknown,
	} {
		if got := ByName(name); got != want {
			t.Errorf("%q: got %s, want %s", name, got, want)
		}
	}

	// Every entry of the table must be well-formed.
	for extension, kind := range byExtension() {
		if parsed, _, err := mime.ParseMediaType(kind); err != nil || parsed == "" || extension == "" {
			t.Errorf("%q has the type %q: %v", extension, kind, err)
		}
	}
}
