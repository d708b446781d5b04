package iam

import (
	"strings"
	"testing"

	"ostor/internal/iam/entity"
)

// TestThumbprints checks that a thumbprint may be any 40 printable characters, and need not be hex.
func TestThumbprints(t *testing.T) {
	for thumbprint, valid := range map[string]bool{
		strings.Repeat("a", 40):             true,
		strings.Repeat("3", 33) + "EXAMPLE": true,
		strings.Repeat("ä", 35) + " <b> ":   true,
		strings.Repeat("a", 39):             false,
		strings.Repeat("a", 41):             false,
		strings.Repeat("a", 39) + "\x00":    false,
	} {
		err := checkIssuer(&entity.Issuer{URL: "https://id.example.com", Thumbprints: []string{thumbprint}})
		if (err == nil) != valid {
			t.Errorf("%q: got %v", thumbprint, err)
		}
	}
}
