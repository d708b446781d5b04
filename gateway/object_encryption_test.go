package gateway

import (
	"bytes"
	"strings"
	"testing"
)

// TestEncryptAll turns on the option to encrypt all objects, and uploads one without asking for
// encryption. The object server must never see the plaintext. If the stored bytes are tampered
// with, the client must get an error instead of the changed content.
func TestEncryptAll(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.gateway.settings.encryptAll = func() bool { return true }
	s.want(200, "", ask{method: "PUT", target: "/box"})
	if got := s.want(200, "", ask{method: "GET", target: "/box?encryption"}); !strings.Contains(got.body, "AES256") {
		t.Errorf("the default of the bucket is %s", got.body)
	}
	text := strings.Repeat("secret ", 30_000) // The text spans four chunks of the cipher.
	got := s.want(200, "", ask{method: "PUT", target: "/box/key", body: text})
	if got.header.Get("X-Amz-Server-Side-Encryption") != "AES256" {
		t.Errorf("the reply has the headers %v", got.header)
	}
	if got := s.want(200, "", ask{method: "GET", target: "/box/key"}); got.body != text {
		t.Errorf("got %d other bytes", len(got.body))
	}
	if len(s.cluster.bytes) != 1 {
		t.Fatalf("%d objects are stored", len(s.cluster.bytes))
	}

	// Check the stored bytes, and flip a bit in their first chunk.
	for _, stored := range s.cluster.bytes {
		if bytes.Contains(stored, []byte("secret")) {
			t.Error("the object server has seen the content")
		}
		stored[100] ^= 1
	}
	s.want(500, "InternalError", ask{method: "GET", target: "/box/key"})

	// Each chunk is authenticated on its own, so a range in the last chunk can still be read.
	last := []string{"Range: bytes=200000-200006"}
	if got := s.want(206, "", ask{method: "GET", target: "/box/key", header: last}); got.body != text[200_000:200_007] {
		t.Errorf("got %q from a chunk that was not changed", got.body)
	}
}
