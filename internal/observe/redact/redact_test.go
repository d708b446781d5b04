package redact

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
)

// TestTexts checks what each function removes, and that a second pass changes nothing more.
func TestTexts(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		clean    func(string) string
		in, want string
	}{
		{Text, "year=2026/credential=a/100%", "year=2026/credential=a/100%"},
		{Text, "k?X-Amz-Date=1&X-Amz-Signature=abc&x=y", "k?X-Amz-Date=1&X-Amz-Signature=..."},
		{Text, "k?X-Amz-Credential=swapped/2026&X-Amz-Signature=abc", "k?X-Amz-Credential=..."},
		{Text, "k%3Fx-amz-security-token%3dabc", "k%3Fx-amz-security-token%3d..."},
		{Text, "k%253FSIGNATURE%25253Dabc", "k%253FSIGNATURE%25253D..."},
		{Text, "signature%25", "signature%25"},
		{URI, "/b/k?versionId=1&X-Amz-Signature=abc&x-id=Get", "/b/k?versionId=1&X-Amz-Signature=...&x-id=Get"},
		{URI, "/b/k?AWSAccessKeyId=a&%53ignatur%65=b&acl", "/b/k?AWSAccessKeyId=...&%53ignatur%65=...&acl"},
		{URI, "/b/k%3FSignature%3Da?x=1;Signature=b", "/b/k%3FSignature%3D...?x=1;Signature=..."},
		{URI, "http://me:secret@host/b/a@b", "http://host/b/a@b"},
		{URI, "/b/http://me@host", "/b/http://me@host"},
		{ForeignURL, "https://me:secret@site/page?sig=abc", "https://site/page?..."},
		{ForeignURL, "https://site/page#token", "https://site/page#..."},
		{ForeignURL, "", ""},
	} {
		if got := tc.clean(tc.in); got != tc.want || tc.clean(got) != got {
			t.Errorf("%q becomes %q and then %q, want %q", tc.in, got, tc.clean(got), tc.want)
		}
	}
}

// TestHandler logs a secret in five places: the message, an attribute of the logger, a string, an
// error, and a list in a group. All five must be redacted. A value without a secret must keep its
// type.
func TestHandler(t *testing.T) {
	t.Parallel()
	const url = "k?Signature=s3cret"
	var out strings.Builder
	log := slog.New(Handler(slog.NewJSONHandler(&out, nil))).With("with", url).WithGroup("g")
	log.Info(url, "text", url, "error", errors.New(url), slog.Group("inner", "list", []string{url}), "kept", []int{1})
	if got := out.String(); strings.Count(got, "Signature=...") != 5 || !strings.Contains(got, `"kept":[1]`) {
		t.Errorf("got %s", got)
	}
}
