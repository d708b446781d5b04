package traffic

import (
	"fmt"
	"testing"

	"ostor/internal/base/checksum"
)

// TestDecodeSkipsShortDamagedLine checks that decode skips a line that damage has cut short, and
// still counts the valid lines before and after it.
func TestDecodeSkipsShortDamagedLine(t *testing.T) {
	t.Parallel()
	const items = `[{"bucket":"box","get":1}]`
	valid := fmt.Sprintf("%08x %s\n", checksum.CRC32C([]byte(items)), items)
	for _, damaged := range []string{"\n", "1a2b\n"} {
		if lines := decode([]byte(valid+damaged+valid), map[Key]Counts{}); lines != 2 {
			t.Errorf("around %q, %d lines count, want 2", damaged, lines)
		}
	}
}
