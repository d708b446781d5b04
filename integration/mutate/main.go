// Mutate finds code that no test checks. It makes small changes to the code, such as forcing a
// condition to true or dropping a statement, and runs the tests with one such mutation at a time.
// If all tests pass, the mutation survives. Then either a test is missing, or nobody needs the
// code.
//
//	make mutate                        # authorisation, signatures, leases and the store
//	make mutate ONLY=gateway/policy    # a file or directory of any part of ostor
package main

import (
	"context"
	_ "embed"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/term"
)

// part is some code to mutate, with the tests that cover it.
type part struct {
	files []string // the files and directories to mutate
	tests []string // further directories with tests; the tests beside the code always run
}

// parts is what is mutated by default: authorisation, signatures, leases and the store.
var parts = []part{
	{[]string{"gateway/request_authorize.go", "gateway/request_authorize_account.go",
		"gateway/request_authenticate.go"}, nil},
	{[]string{"gateway/access", "gateway/acl", "gateway/policy"}, []string{"integration/iam"}},
	{[]string{"internal/iam/authorize.go", "internal/iam/assume.go", "gateway/account/entity_rights.go",
		"internal/iam/sts/assume_role_named.go"}, []string{"internal/iam", "integration/iam"}},
	{[]string{"gateway/sigv4", "gateway/sigv2"}, nil},
	{[]string{"gateway/s3/signature.go", "gateway/s3/chunked.go", "gateway/s3/form.go", "gateway/s3/postpolicy.go"},
		[]string{"gateway/sigv4"}},
	{[]string{"fsbackend/lease", "fsbackend/store"}, nil},
}

// equivalent lists the mutations that no test can notice, each with its reason.
//
//go:embed equivalent.txt
var equivalent string

func main() {
	only := flag.String("only", "", "a file or directory (default authorisation, signatures, leases, the store)")
	tests := flag.String("tests", "", "a directory whose tests run too, such as integration/s3")
	budget := flag.Duration("budget", 30*time.Second, "processor time for the tests of one mutation")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	root, err := os.Getwd()
	if err == nil {
		err = mutate(ctx, root, choose(*only, *tests), *budget, equivalent, os.Stdout)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "mutate:", err)
		os.Exit(1)
	}
}

// choose returns the parts to mutate for the flags -only and -tests. A path that is given with
// -only also gets the tests of each default part that it overlaps.
func choose(only, tests string) []part {
	more := part{tests: strings.Fields(tests)}
	if only == "" {
		return append(slices.Clone(parts), more)
	}
	only = filepath.Clean(only)
	chosen := part{files: []string{only}}
	for _, p := range parts {
		if slices.ContainsFunc(p.files, func(file string) bool { return within(file, only) || within(only, file) }) {
			chosen.tests = append(chosen.tests, p.tests...)
		}
	}
	chosen.tests = append(chosen.tests, more.tests...)
	return []part{chosen}
}

// within reports whether the path file is dir itself, or lies below dir.
func within(file, dir string) bool { return file == dir || strings.HasPrefix(file, dir+"/") }

// mutate tries all mutations of parts, and writes those that survive to w. It skips the mutations
// that are listed in the argument known, which has the format of equivalent.txt.
func mutate(ctx context.Context, root string, parts []part, budget time.Duration, known string, w io.Writer) error {
	work, err := os.MkdirTemp("", "mutate")
	if err != nil {
		return fmt.Errorf("create directory: %w", err)
	}
	defer func() { _ = os.RemoveAll(work) }()
	r, tests, err := prepare(ctx, root, work, parts)
	if err != nil {
		return err
	}

	// Drop the mutations that the text in the variable known lists. Report each of its lines that
	// is about a mutated file, but matches no mutation.
	for line := range strings.Lines(known) {
		line = strings.TrimSuffix(line, "\n")
		before := len(r.mutations)
		r.mutations = slices.DeleteFunc(r.mutations,
			func(m *mutation) bool { return m.file+" "+m.name+": "+m.text == line })
		matched := len(r.mutations) < before
		if file, _, ok := strings.Cut(line, " "); ok && r.wanted(file) && !matched {
			fmt.Fprintln(w, "No mutation is like this line of equivalent.txt:", line)
		}
	}

	// Run the tests once without a mutation, and then with each mutation that they can notice.
	tests, err = measure(ctx, work, budget, tests, progress("tests without a mutation", len(tests)))
	if err != nil {
		return err
	}
	h := &hunter{budget: budget, tests: tests}
	survivors, tried := h.hunt(ctx, r.mutations, progress("mutations", len(r.mutations)))
	for _, m := range survivors {
		fmt.Fprintln(w, m)
	}
	fmt.Fprintf(w, "%d of %d mutations survive.\n", len(survivors), tried)
	return ctx.Err()
}

// prepare rewrites the files of parts so that they contain all mutations, and compiles their tests
// into the directory work. The returned rewriter has the list of mutations.
func prepare(ctx context.Context, root, work string, parts []part) (*rewriter, []*test, error) {
	// Collect the packages that have a file to mutate, or tests to run.
	var files, dirs []string
	for _, p := range parts {
		files = append(files, p.files...)
		for _, file := range p.files {
			if strings.HasSuffix(file, ".go") {
				file = filepath.Dir(file)
			}
			dirs = append(dirs, "./"+file)
		}
		for _, dir := range p.tests {
			dirs = append(dirs, "./"+dir)
		}
	}
	slices.Sort(dirs)
	dirs = slices.Compact(dirs)
	all, err := listPackages(root, append(dirs, runtimePackage))
	if err != nil {
		return nil, nil, err
	}
	r := &rewriter{root: root, wanted: func(file string) bool {
		return slices.ContainsFunc(files, func(dir string) bool { return within(file, dir) })
	}}
	sources := map[string][]byte{}
	var tested []*goPackage
	for _, dir := range dirs {
		i := slices.IndexFunc(all, func(p *goPackage) bool { return p.Dir == filepath.Join(root, dir) })
		tested = append(tested, all[i])
		changed, err := r.rewrite(all[i], all)
		if err != nil {
			return nil, nil, err
		}
		maps.Copy(sources, changed)
	}
	tests, err := compile(ctx, work, sources, tested)
	return r, tests, err
}

// progress returns a function to call for each finished item. The function counts the item, and
// shows the count if stderr is a terminal. The argument all is the total number of items.
func progress(what string, all int) func() {
	if !term.IsTerminal(int(os.Stderr.Fd())) {
		return func() {}
	}
	var done atomic.Int64
	return func() {
		end := "\r"
		n := int(done.Add(1))
		if n == all {
			end = "\n"
		}
		fmt.Fprintf(os.Stderr, "%d of %d %s%s", n, all, what, end)
	}
}
