// Command apicheck compares the Go API of the module in the working directory with the API of each
// release, by the rules of apidiff. It fails for an incompatible change, and for a new package that
// other modules can import. `make api` runs it:
//
//	apicheck VERSION=DIR...
//
// DIR has the source of a release. The types come from the compiler's output, so Go's build cache
// spares the work for a release that was checked before, and for today's packages after a build.
package main

import (
	"errors"
	"fmt"
	"go/types"
	"maps"
	"os"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

func main() {
	if len(os.Args) < 2 {
		fmt.Fprintln(os.Stderr, "usage: apicheck VERSION=DIR...")
		os.Exit(2)
	}
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(arguments []string) error {
	today, err := load(".")
	if err != nil {
		return err
	}
	releases := map[string]module{}
	for _, argument := range arguments {
		version, dir, _ := strings.Cut(argument, "=")
		if dir == "" {
			return fmt.Errorf("%q names no directory: write VERSION=DIR", argument)
		}
		releases[version], err = load(dir)
		if err != nil {
			return fmt.Errorf("release %s: %w", version, err)
		}
	}
	// The package variable "meant" lists the differences from the releases that are intended.
	if problems := check(today, releases, meant); len(problems) > 0 {
		return errors.New(strings.Join(problems, "\n"))
	}
	fmt.Printf("The Go API is compatible with %s.\n", strings.Join(slices.Sorted(maps.Keys(releases)), ", "))
	return nil
}

// module has the packages of a module by their paths, except for main packages.
type module map[string]*types.Package

// load returns the module in a directory.
func load(dir string) (module, error) {
	// List the packages first, and then load the types of all but the main packages.
	all, err := packages.Load(&packages.Config{Dir: dir, Mode: packages.NeedName | packages.NeedFiles}, "./...")
	if err != nil {
		return nil, err
	}
	var paths []string
	for _, p := range all {
		if p.Name != "main" && len(p.GoFiles) > 0 {
			paths = append(paths, p.PkgPath)
		}
	}
	if len(paths) == 0 {
		return nil, fmt.Errorf("%s has no packages", dir)
	}
	all, err = packages.Load(&packages.Config{Dir: dir, Mode: packages.NeedName | packages.NeedTypes}, paths...)
	if err != nil {
		return nil, err
	}
	if packages.PrintErrors(all) > 0 {
		return nil, fmt.Errorf("the packages in %s do not compile", dir)
	}
	m := module{}
	for _, p := range all {
		m[p.PkgPath] = p.Types
	}
	return m, nil
}

// importable reports whether another module can import a package.
func importable(path string) bool { return !slices.Contains(strings.Split(path, "/"), "internal") }

// check compares today's module with the releases. It returns a message for each incompatible
// change, each new importable package, and each exception that is not needed. The parameter "meant"
// has the exceptions: the intended changes and new packages, each with its reason.
func check(today module, releases map[string]module, meant exceptions) (problems []string) {
	released := map[string]bool{}
	needless := maps.Clone(meant.changes) // the exceptions that no release has needed so far
	for _, version := range slices.Sorted(maps.Keys(releases)) {
		for path := range releases[version] {
			released[path] = true
		}
		for _, change := range incompatible(releases[version], today, meant.moved) {
			delete(needless, change)
			if meant.changes[change] == "" {
				problems = append(problems, fmt.Sprintf("%s. This breaks programs written against %s: keep what "+
					"it had, and add the new beside it", change, version))
			}
		}
	}

	// Report new public packages, and exceptions that are out of date.
	for _, path := range slices.Sorted(maps.Keys(today)) {
		if importable(path) && !released[path] && meant.packages[path] == "" {
			problems = append(problems, fmt.Sprintf("%s is a new package that other modules can import: move it "+
				"below a folder internal, or list it in %s if it is meant for other people", path, exceptionsFile))
		}
	}
	for _, change := range slices.Sorted(maps.Keys(needless)) {
		problems = append(problems, fmt.Sprintf("%s excuses %q, which is no change: remove it", exceptionsFile, change))
	}
	for _, path := range slices.Sorted(maps.Keys(meant.packages)) {
		if today[path] == nil {
			problems = append(problems, fmt.Sprintf("%s has %s, which is no package: remove it", exceptionsFile, path))
		}
	}
	return problems
}

// incompatible returns the changes that can keep a program for the old module from compiling.
func incompatible(old, today module, moved map[string]string) (changes []string) {
	exposed := exposedTypes(old)
	aliased := findAliases(old, today, exposed)
	for _, path := range slices.Sorted(maps.Keys(old)) {
		now := today[path]
		// An internal package may have moved. The map "moved" has its new path by its old one.
		if now == nil && !importable(path) {
			now = today[moved[path]]
		}
		switch {
		case !importable(path) && len(exposed[path]) == 0:
			// No other module can reach anything in this package.
		case now == nil:
			changes = append(changes, path+": package removed")
		default:
			for _, c := range apidiff.Changes(old[path], now).Changes {
				// Ignore a compatible change, and one that only comes from types that have moved or
				// become aliases.
				if c.Compatible || onlyMoves(aliased.asReleased(c.Message, path), moved) {
					continue
				}
				// In an internal package, only the changes of types that other modules can reach
				// count.
				if importable(path) || exposed[path].concerns(c.Message) {
					changes = append(changes, path+": "+c.Message)
				}
			}
			for _, message := range aliased.changes(old[path], now, moved) {
				changes = append(changes, path+": "+message)
			}
		}
	}
	return changes
}

// onlyMoves reports whether a message of apidiff is about two types that differ only in the paths
// of internal packages. That breaks nothing, because no other program can name these paths.
func onlyMoves(message string, moved map[string]string) bool {
	for from, to := range moved {
		if !importable(from) {
			message = strings.ReplaceAll(message, from+".", to+".")
		}
	}
	_, both, _ := strings.Cut(message, ": changed from ")
	was, is, ok := strings.Cut(both, " to ")
	return ok && was == is
}
