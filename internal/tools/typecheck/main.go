// Command typecheck finds compile errors that packages have on other platforms. It checks the types
// of the packages and of their dependencies, and compiles nothing, so it is much faster than go
// build. Run it in the directory of the module:
//
//	typecheck GOOS/GOARCH... -- PACKAGES...
package main

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
)

func main() {
	end := slices.Index(os.Args, "--")
	// At least one platform must come before the "--", and at least one package after it.
	if end < 2 || end == len(os.Args)-1 {
		fmt.Fprintln(os.Stderr, "usage: typecheck GOOS/GOARCH... -- PACKAGES...")
		os.Exit(2)
	}
	failed := false
	for _, platform := range os.Args[1:end] {
		if err := check(platform, os.Args[end+1:]); err != nil {
			fmt.Fprintf(os.Stderr, "%s: %v\n", platform, err)
			failed = true
		}
	}
	if failed {
		os.Exit(1)
	}
}

// check type-checks the packages for one platform. It prints their errors, and fails if there are
// any.
func check(platform string, patterns []string) error {
	system, arch, _ := strings.Cut(platform, "/")
	found, err := packages.Load(&packages.Config{
		Mode: packages.NeedName | packages.NeedFiles | packages.NeedCompiledGoFiles | packages.NeedImports |
			packages.NeedDeps | packages.NeedTypes | packages.NeedTypesSizes | packages.NeedSyntax |
			packages.NeedModule,
		Env: append(os.Environ(), "GOOS="+system, "GOARCH="+arch, "CGO_ENABLED=0"),
	}, patterns...)
	if err != nil {
		return err
	}
	if len(found) == 0 {
		return fmt.Errorf("no packages match %v", patterns)
	}
	errors := 0
	packages.Visit(found, nil, func(p *packages.Package) {
		for _, e := range p.Errors {
			fmt.Fprintln(os.Stderr, e)
			errors++
		}
	})
	if errors > 0 {
		return fmt.Errorf("%d errors", errors)
	}
	return nil
}
