// Package programs builds the programs of ostor for the tests of other packages.
package programs

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"testing"

	_ "ostor/internal/longtest" // keeps the programs from warning of the variables of tests
)

// dir has the programs that this process has built.
var dir string

// Main runs the tests of a package that calls Build, and removes the programs afterwards. Call it
// in TestMain.
func Main(m *testing.M) {
	var err error
	if dir, err = os.MkdirTemp("", "ostor-bin"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := m.Run()
	_ = os.RemoveAll(dir)
	os.Exit(code)
}

// MainParallel is Main for a package whose tests wait most of the time, for leases and processes.
// It runs n of them at a time, also with fewer processors.
func MainParallel(m *testing.M, n int) {
	flag.Parse()
	if err := flag.Set("test.parallel", strconv.Itoa(n)); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	Main(m)
}

// Build builds the programs of some packages, and returns the directory that has them. OSTOR_BIN
// can name a directory that has them already.
func Build(packages ...string) (string, error) {
	if bin := os.Getenv("OSTOR_BIN"); bin != "" {
		return bin, nil
	}
	// Linking takes half the time without symbols.
	args := append([]string{"build", "-ldflags=-s -w", "-o", dir + "/"}, packages...)
	if out, err := exec.Command("go", args...).CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build: %w\n%s", err, out)
	}
	return dir, nil
}
