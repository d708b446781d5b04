package hosts

import (
	"strings"
	"testing"
)

func TestIsHostName(t *testing.T) {
	for name, want := range map[string]bool{
		"host1": true, "Node-1.example.com": true, "rack_1": true, "1": true,
		"": false, "-": false, "-rf": false, "a-": false, "a..b": false, "a.": false, "a b": false, "a\n": false,
		"rack1;node(2)": false, "$(id)": false, "größe": false, strings.Repeat("a", 64): false,
	} {
		if got := isHostName(name); got != want {
			t.Errorf("isHostName(%q) is %t", name, got)
		}
	}
}
