// Command report prints the progress of tests, and finds tests that never ran.
//
//	go test -json ./... | report [-v] [-packages N] [-record DIR] [-repeat COMMAND]
//	report -record DIR -allow FILE
//
// The first form prints a line for each package when it is done, and the output of a test as soon
// as the test has failed. Its last lines name each failed test, and the command that repeats it. If
// all tests pass, the last lines say which tests were skipped, and why. With -record, it also
// records in DIR which tests passed, and which were skipped.
//
// The second form reads the records of all runs. It fails if a test was skipped and passed in no
// run, unless FILE names the test with a reason.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
)

func main() {
	verbose := flag.Bool("v", false, "also print a line for each test when it is done")
	dir := flag.String("record", "", "the `directory` with the notes of all runs")
	allow := flag.String("allow", "", "check the notes against this `file` of tests that may be skipped")
	packages := flag.Int("packages", 0, "the `number` of packages with tests, to show how many are done")
	repeat := flag.String("repeat", "make test", "the `command` that runs these tests, and takes PACKAGES= and RUN=")
	flag.Parse()
	var err error
	if *allow != "" {
		err = checkSkips(os.Stdout, *dir, *allow)
	} else {
		p := newProgress(os.Stdout, *verbose)
		p.repeat = *repeat
		p.packages = *packages
		err = p.follow(os.Stdin)
		if *dir != "" {
			err = errors.Join(err, record(*dir, p.results))
		}
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
