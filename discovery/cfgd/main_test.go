package cfgd

import (
	"flag"
	"fmt"
	"os"
	"testing"

	"ostor/internal/base/passwordcost"
)

// TestMain makes the hashing of passwords cheap, and lets more tests run in parallel.
func TestMain(m *testing.M) {
	passwordcost.Iterations = 1000
	passwordcost.Least = 1000
	flag.Parse()
	if err := flag.Set("test.parallel", "8"); err != nil { // the tests wait most of the time
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(m.Run())
}
