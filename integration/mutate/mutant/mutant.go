// Package mutant switches mutations on. The program in the folder above compiles calls of it into
// the code under test. Nothing else imports it.
package mutant

import (
	"fmt"
	"os"
	"strconv"
	"sync/atomic"
	"syscall"
)

const (
	// Active is the environment variable that has the number of the mutation to switch on.
	Active = "MUTANT"
	// Reached is the environment variable that names a file. The process appends to that file the
	// number of each mutation that would have made a difference, once.
	Reached = "MUTANT_REACHED"
	// maxMemory is the memory at which the process exits, in case a mutation causes an endless loop
	// that allocates.
	maxMemory = 4 << 30
)

var (
	active, _ = strconv.Atoi(os.Getenv(Active))
	reached   = openReached()
	seen      [1 << 16]atomic.Bool
)

func init() {
	if active != 0 {
		limit := syscall.Rlimit{Cur: maxMemory, Max: maxMemory}
		_ = syscall.Setrlimit(syscall.RLIMIT_DATA, &limit)
	}
}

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

// On reports whether a mutation is switched on. Callers ask it only where the mutation makes a
// difference.
func On(id int) bool {
	if reached != nil && !seen[id].Swap(true) {
		fmt.Fprintln(reached, id)
	}
	return id == active
}

// Bool returns x, unless one of two mutations is on. The mutation with the number isTrue makes the
// result true, and isFalse makes it false. The number 0 stands for no mutation.
func Bool(isTrue, isFalse int, x bool) bool {
	id := isTrue
	if x {
		id = isFalse
	}
	return x != (id != 0 && On(id))
}

// Err returns err, or nil when the mutation is on.
func Err(id int, err error) error {
	if err != nil && On(id) {
		return nil
	}
	return err
}

// Number returns x, or ten times x or a tenth of it when a mutation is on.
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
