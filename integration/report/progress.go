package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"ostor/internal/testkit/longtest"
)

// event is a line of go test -json. See go doc cmd/test2json.
type event struct {
	Action, Package, Test, Output string
	Key                           string  // the name of the attribute, in an event with the action "attr"
	Elapsed                       float64 // in seconds
}

// line is one line of a test's output. If test is empty, the line belongs to the package as a
// whole.
type line struct{ test, text string }

// progress turns the events of go test into lines for people.
type progress struct {
	out      io.Writer
	verbose  bool
	repeat   string // the command that repeats a run (-repeat)
	packages int    // the number of packages with tests (-packages), or 0 if unknown

	mu       sync.Mutex          // guards out and the fields below while the heartbeat runs
	output   map[string][]line   // by package: the output of the tests that have not finished
	running  map[string][]string // by package: the tests that are running, and not paused
	failed   map[string][]string // the failed tests of each failed package; a package can fail without any
	sampled  map[string]bool     // the tests that have tried only a sample of their cases
	inReport map[string]bool     // the packages in which the runtime is reporting a race or a crash
	results  []result

	ended        int       // the number of packages that have passed or failed
	lastEnd      time.Time // when the most recent package finished
	lastActivity string    // the last line that the heartbeat has printed, or "" if it has printed none since lastEnd
}

func newProgress(out io.Writer, verbose bool) *progress {
	return &progress{out: out, verbose: verbose, output: map[string][]line{}, running: map[string][]string{},
		failed: map[string][]string{}, sampled: map[string]bool{}, inReport: map[string]bool{}}
}

// follow reads and prints all events. It returns an error if a test has failed, or if there were no
// tests.
func (p *progress) follow(events io.Reader) error {
	begin := time.Now()
	if err := p.read(events); err != nil {
		return fmt.Errorf("read the output of go test: %w", err)
	}
	for pkg := range p.output { // These packages have no final event, so go test was killed.
		p.endPackage(event{Action: "fail", Package: pkg})
	}
	if len(p.failed) > 0 {
		return errors.New(describeFailures(p.failed, p.repeat))
	}
	if len(p.results) == 0 {
		return errors.New("FAILED: there were no tests")
	}
	summarize(p.out, p.results, time.Since(begin).Round(time.Second))
	return nil
}

// read handles the events line by line, and runs the heartbeat meanwhile. A line that is no JSON is
// printed as it is.
func (p *progress) read(events io.Reader) error {
	stop := p.startHeartbeat()
	defer stop()
	lines := bufio.NewScanner(events)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		var e event
		if json.Unmarshal(lines.Bytes(), &e) != nil {
			e = event{Action: "build-output", Output: lines.Text() + "\n"}
		}
		p.handle(e)
	}
	return lines.Err()
}

// handle records one event of go test, and prints what is due.
func (p *progress) handle(e event) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch e.Action {
	case "build-output":
		fmt.Fprint(p.out, e.Output)
	case "output":
		// A report of the runtime counts for the whole package, so that it is not dropped with the
		// output of a test that passes. Lines such as "=== RUN" are left out.
		if p.isFromRuntime(e) {
			e.Test = ""
		}
		if !strings.HasPrefix(e.Output, "=== ") {
			p.output[e.Package] = append(p.output[e.Package], line{e.Test, e.Output})
		}
	case "run", "cont":
		p.running[e.Package] = append(p.running[e.Package], e.Test)
	case "pause":
		p.stopped(e)
	case "attr":
		if e.Key == longtest.Sampled {
			p.sampled[e.Package+" "+e.Test] = true
		}
	case "pass", "skip", "fail":
		if e.Test == "" {
			p.endPackage(e)
		} else {
			p.endTest(e)
		}
	}
}

// isFromRuntime reports whether a line belongs to the runtime's report of a data race, a crash or a
// timeout. go test attributes such a report to the test that printed last, which may have passed.
func (p *progress) isFromRuntime(e event) bool {
	for _, first := range []string{"WARNING: DATA RACE", "panic: ", "fatal error: "} {
		if strings.HasPrefix(e.Output, first) {
			p.inReport[e.Package] = true
		}
	}
	if e.Output == "==================\n" { // This line ends the report of a data race, and the tests go on.
		delete(p.inReport, e.Package)
	}
	return p.inReport[e.Package]
}

// stopped removes a test that has paused or ended from the list of running tests.
func (p *progress) stopped(e event) {
	p.running[e.Package] = slices.DeleteFunc(p.running[e.Package], func(test string) bool { return test == e.Test })
}

// endTest records the result of a test. It prints the output of a failed test, and drops the output
// of any other.
func (p *progress) endTest(e event) {
	p.stopped(e)
	name := e.Package + " " + e.Test
	// Subtests, whose names have a slash, get no line.
	if p.verbose && !strings.Contains(e.Test, "/") {
		fmt.Fprintf(p.out, "      %s %s %.1fs\n", e.Action, name, e.Elapsed)
	}
	if e.Action == "fail" {
		p.failed[e.Package] = append(p.failed[e.Package], e.Test)
		// Print the failure at once, because the package may still run for a long time.
		p.flush(e.Package, func(l line) bool { return l.test == e.Test })
		return
	}

	// Drop the output. The last line that a skipped test has printed is its reason.
	r := result{Test: name, Skipped: e.Action == "skip", Sampled: p.sampled[name]}
	p.output[e.Package] = slices.DeleteFunc(p.output[e.Package], func(l line) bool {
		text := strings.TrimSpace(l.text)
		// A line that begins with "--- " is the verdict of go test, and no reason.
		if r.Skipped && l.test == e.Test && !strings.HasPrefix(text, "--- ") {
			r.Reason = text
		}
		return l.test == e.Test
	})
	p.results = append(p.results, r)
}

// endPackage prints the line of a package. After a failure it prints all output that is left,
// because a panic or a timeout ends tests without an event.
func (p *progress) endPackage(e event) {
	defer delete(p.output, e.Package)
	defer delete(p.running, e.Package)
	switch e.Action {
	case "pass":
		p.printEnd("ok", e)
	case "fail":
		p.flush(e.Package, func(line) bool { return true })
		p.printEnd("FAIL", e)
		p.failed[e.Package] = append(p.failed[e.Package], p.running[e.Package]...)
	}
}

// printEnd counts a package that has ended, and prints its line.
func (p *progress) printEnd(verdict string, e event) {
	p.ended++
	p.lastEnd = time.Now()
	p.lastActivity = ""
	count := ""
	if p.packages > 0 {
		count = fmt.Sprintf("[%3d/%d] ", p.ended, p.packages)
	}
	took := fmt.Sprintf("%.1fs", e.Elapsed)
	if slices.ContainsFunc(p.output[e.Package], func(l line) bool { return strings.Contains(l.text, "\t(cached)") }) {
		took = "(cached)"
	}
	fmt.Fprintf(p.out, "%-5s %s%s %s\n", verdict, count, e.Package, took)
}

// flush prints the chosen output of a package, and forgets it.
func (p *progress) flush(pkg string, chosen func(line) bool) {
	// Print a heading whenever the output goes on with another test.
	test := ""
	for _, l := range p.output[pkg] {
		if !chosen(l) {
			continue
		}
		if l.test != test && l.test != "" {
			fmt.Fprintln(p.out, "===", pkg, l.test)
		}
		test = l.test
		fmt.Fprint(p.out, l.text)
	}
	p.output[pkg] = slices.DeleteFunc(p.output[pkg], chosen)
}
