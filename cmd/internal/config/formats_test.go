package config

import (
	"fmt"
	"strings"
	"testing"
)

// TestLargeFiles checks the limits on configuration files, with files that would otherwise take
// minutes or gigabytes to parse.
func TestLargeFiles(t *testing.T) {
	// many repeats a line with a running number.
	many := func(format string) string {
		var b strings.Builder
		for i := range 70_000 {
			fmt.Fprintf(&b, format, i)
		}
		return b.String()
	}
	// A want that begins with "!" lists the parts of an error. Any other is the value of the
	// setting ns.
	for _, tc := range []struct{ file, text, want string }{
		{"c.yaml", many("k%d: 1\n"), "!c.yaml!more than 1000 keys"},
		{"c.yaml", "log:\n" + many(" k%d: 1\n"), "!not nested"},
		{"c.json", "{" + many(`"k%d":1,`) + `"k":1}`, "!c.json!more than 1000 keys"},
		{"c.json", `{"` + strings.Repeat("k", 1e6) + `":1}`, "!unknown key"},
		{"c.toml", many("k%d = 1\n"), "!c.toml!more than 1000 keys"},
		{"c.toml", "log = [{" + many("k%d=1,") + "k=1}]", "!more than 1000 keys"},
		{"c.toml", many("k%d.") + "k = 1", "!more than 1000 keys"},
		{"c.env", "REGION='a" + strings.Repeat("\n", 1e6), "!c.env!larger than 64KiB"},
		{"c.env", "REGION=a\n" + strings.Repeat("REGION=$REGION${REGION}\n", 50), "!more than 1000 times"},
		{"c.env", "REGION=a\n" + strings.Repeat("REGION=\"\n#$REGION$REGION\"\n", 50), "!more than 1000 times"},
		{"c.env", "OSTOR_NS=2\n" + strings.Repeat("# Use $OSTOR_NS here\n", 2000), "2"},
		{"c.yaml", "ns: 2\n" + strings.Repeat("#\n", 1<<19), "!c.yaml is larger than 1MiB"},
		{"c.yaml", "ns: 2\n" + many("# line %d\n"), "2"},
	} {
		expect(t, tc.file, "ns", tc.want, "--config", writeFile(t, tc.file, tc.text))
	}
	expect(t, "a device", "ns", "!/dev/zero is larger than 1MiB", "--config", "/dev/zero")
}
