// Package mutant switches mutations on at run time. The program integration/mutate inserts calls of
// this package into the code under test. No product code imports it.
package mutant

import (
	"fmt"
	"os"
	"strconv"
	"sync/atomic"
	"syscall"
)

const (
	// Active names the environment variable with the id of the mutation that is switched on.
	Active = "MUTANT"
	// Reached names the environment variable with the path of a file. The process appends to that
	// file, once, the id of each mutation that would have made a difference.
	Reached = "MUTANT_REACHED"
	// maxMemory limits the memory of a mutated process, in case a mutation causes an endless loop
	// that allocates.
	maxMemory = 4 << 30
)

var (
	active, _ = strconv.Atoi(os.Getenv(Active))
	reached   = openReached()
	seen      [1 << 16]atomic.Bool
)

// init limits the memory of a process that runs with a mutation. If that fails, the tests run
// without the limit.
func init() {
	if active != 0 {
		limit := syscall.Rlimit{Cur: maxMemory, Max: maxMemory}
		_ = syscall.Setrlimit(syscall.RLIMIT_DATA, &limit)
	}
}

// openReached opens the file that the variable Reached names, or returns nil if it is not set.
func openReached() *os.File {
	name := os.Getenv(Reached)
	if name == "" {
		return nil
	}
	f, err := os.OpenFile(name, os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		panic(err)
	}
	return f
}

// On reports whether the mutation id is switched on, and records that the test has reached it. Call
// it only where the mutation would make a difference.
func On(id int) bool {
	// If the test is being measured, write each id to the file once.
	if reached != nil && !seen[id].Swap(true) {
		fmt.Fprintln(reached, id)
	}
	return id == active
}

// Bool returns x unless a mutation is on. isTrue is the id of the mutation that makes the result
// always true, and isFalse the id of the mutation that makes it always false. An id of 0 means that
// there is no such mutation.
func Bool(isTrue, isFalse int, x bool) bool {
	// Only the mutation that forces the opposite of x can make a difference.
	id := isTrue
	if x {
		id = isFalse
	}
	if id != 0 && On(id) {
		return !x
	}
	return x
}

// Err returns err, or nil when the mutation is on.
func Err(id int, err error) error {
	if err != nil && On(id) {
		return nil
	}
	return err
}

// Number returns x, unless one of two mutations is on. The arguments larger and smaller are their
// ids. The first mutation returns ten times x, and the second a tenth of x.
func Number[T ~int | ~int8 | ~int16 | ~int32 | ~int64 | ~uint | ~uint8 | ~uint16 | ~uint32 | ~uint64](
	larger, smaller int, x T,
) T {
	switch {
	case On(larger):
		return x * 10
	case On(smaller):
		return x / 10
	}
	return x
}
