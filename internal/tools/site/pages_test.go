package main

import (
	"strings"
	"testing"
	"testing/fstest"
)

// TestPagesKeepTheirAddresses checks that two pages never get the same address on the site.
func TestPagesKeepTheirAddresses(t *testing.T) {
	// SECURITY.md has an address of its own, so only the two files of notes collide.
	dir := fstest.MapFS{"SECURITY.md": {}, "docs/security.md": {}, "NOTES.md": {}, "docs/notes.md": {}}
	s := &site{dir: dir, pages: map[string]*page{}, files: map[string]bool{}}
	for _, source := range []string{"SECURITY.md", "docs/security.md", "NOTES.md"} {
		if err := s.add(source); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.add("docs/notes.md"); err == nil || !strings.Contains(err.Error(), "would both become notes.html") {
		t.Errorf("a second page with the address: %v", err)
	}
}
