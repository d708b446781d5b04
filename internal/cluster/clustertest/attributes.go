package clustertest

import (
	"path/filepath"
	"regexp"
	"strconv"
	"testing"

	"ostor/internal/text/parse"
)

var attributeInSource = regexp.MustCompile(`(?m)^\t(Attr\w+) +uint16 = (\d+)\b`)

// Attributes returns the ids of all attributes by the names of their constants, such as "AttrACL".
// It reads them from the source tree at root, so that a test notices a new attribute.
func Attributes(t *testing.T, root string) map[string]uint16 {
	t.Helper()
	file := filepath.Join(root, "internal/cluster/object.go")
	source, err := parse.ReadFile(file, parse.StateLimit)
	if err != nil {
		t.Fatal(err)
	}
	ids := map[string]uint16{}
	for _, match := range attributeInSource.FindAllStringSubmatch(string(source), -1) {
		id, err := strconv.ParseUint(match[2], 10, 16)
		if err != nil {
			t.Fatal(err)
		}
		ids[match[1]] = uint16(id)
	}
	if len(ids) == 0 {
		t.Fatalf("found no attribute in %s", file)
	}
	return ids
}
