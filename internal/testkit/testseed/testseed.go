// Package testseed provides the seeds of random tests.
//
// The environment variable SEED sets the seed. `make` derives the seed from the commit's hash, so
// that two runs on one commit give the same result. Without SEED, each run has a new seed. A test
// that fails prints the command that repeats it.
package testseed

import (
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

// New returns the seed for a test.
func New(t testing.TB) uint64 {
	t.Helper()
	seed := rand.Uint64()
	if s := os.Getenv("SEED"); s != "" {
		v, err := strconv.ParseUint(s, 10, 64)
		if err != nil {
			t.Fatalf("SEED=%q is not a number", s)
		}
		seed = v
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("repeat with SEED=%d go test -run '^%s$'", seed, t.Name())
		}
	})
	return seed
}

// Rand returns a random number generator with the seed of a test.
func Rand(t testing.TB) *rand.Rand {
	t.Helper()
	return rand.New(rand.NewPCG(New(t), 1))
}
