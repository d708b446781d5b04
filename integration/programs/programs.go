// Package programs builds the programs of ostor for the tests of other packages.
package programs

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	// Imported so that the programs do not warn about the environment variables that only tests
	// use.
	_ "ostor/internal/testkit/longtest"
)

var (
	dir string // the directory with the programs that this process has built

	building sync.Mutex
	built    []string // the packages built so far; building one again could replace a running program
)

// Main runs the tests of a package that calls Build, and removes the programs afterwards. Call it
// in TestMain.
func Main(m *testing.M) {
	var err error
	dir, err = os.MkdirTemp("", "ostor-bin")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := m.Run()
	_ = os.RemoveAll(dir)
	os.Exit(code)
}

// MainParallel is like Main, but runs n parallel tests at a time, however few processors there are.
// Use it for a package whose tests mostly wait for leases and processes.
func MainParallel(m *testing.M, n int) {
	flag.Parse()
	if err := flag.Set("test.parallel", strconv.Itoa(n)); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	Main(m)
}

// Build builds the programs of some packages, and returns the directory that has them. As in an
// installation, all commands in cmd are links to one program. OSTOR_BIN can name a directory that
// has the programs already. Parallel tests may call Build.
func Build(packages ...string) (string, error) {
	if bin := os.Getenv("OSTOR_BIN"); bin != "" {
		return bin, nil
	}
	building.Lock()
	defer building.Unlock()
	mains, err := goCommand("list", append([]string{`-f={{if eq .Name "main"}}{{.ImportPath}}{{end}}`}, packages...))
	if err != nil {
		return "", err
	}

	// Each command in cmd becomes a link to the one binary. Collect the packages that still must be
	// built. The package variable "built" lists those that an earlier call has built into the
	// directory "dir".
	var build []string
	for _, main := range strings.Fields(mains) {
		if name, ok := strings.CutPrefix(main, "ostor/cmd/"); ok && main != oneProgram {
			main = oneProgram
			if err := os.Symlink("ostor", filepath.Join(dir, name)); err != nil && !errors.Is(err, os.ErrExist) {
				return "", err
			}
		}
		if !slices.Contains(build, main) && !slices.Contains(built, main) {
			build = append(build, main)
		}
	}
	if len(build) == 0 {
		return dir, nil
	}

	// Build at the top of the module. The compiler flags that make sets have paths relative to it,
	// so in another directory go would miss its cache and compile everything again.
	modFile, err := goCommand("env", []string{"GOMOD"})
	if err != nil {
		return "", err
	}
	// Linking takes half the time without symbols.
	flags := []string{"-C", filepath.Dir(modFile), "-ldflags=-s -w", "-o", dir + "/"}
	flags = append(flags, inheritedFlags()...)
	if _, err := goCommand("build", append(flags, build...)); err != nil {
		return "", err
	}
	built = append(built, build...)
	return dir, nil
}

// inheritedFlags returns the flags -race and -tags with which the test binary was built. With them,
// the programs under test also detect races and check their invariants.
func inheritedFlags() []string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return nil
	}
	var flags []string
	for _, setting := range info.Settings {
		if setting.Key == "-race" || setting.Key == "-tags" {
			flags = append(flags, setting.Key+"="+setting.Value)
		}
	}
	return flags
}

// oneProgram is the package of the one binary that contains all commands. The binary chooses a
// command by the name of the link through which it was started.
const oneProgram = "ostor/cmd/ostor"

// goCommand runs a command of the go tool, and returns its standard output.
func goCommand(name string, args []string) (string, error) {
	var log strings.Builder
	cmd := exec.Command("go", append([]string{name}, args...)...)
	cmd.Stderr = &log
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("go %s: %w\n%s", name, err, &log)
	}
	return string(out), nil
}
