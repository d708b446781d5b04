package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// TestProgress runs the real go test on a small module with passing, skipped and failing tests, and
// checks what report prints about it.
func TestProgress(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	const head = "package p\nimport \"testing\"\n"
	write(t, dir, "go.mod", "module m\n")
	write(t, dir, "none/p.go", "package p\n")
	write(t, dir, "broken/p_test.go", head+"func TestA(t *testing.T) { missing() }\n")
	write(t, dir, "good/p_test.go", head+`func TestA(t *testing.T) { t.Log("chatter") }
		func TestB(t *testing.T) { t.Skip("needs root") }
		func TestSome(t *testing.T) { t.Run("sub", func(t *testing.T) { t.Attr("`+longtest.Sampled+`", "true") }) }
		func TestBoth(t *testing.T) {}
		func TestLong(t *testing.T) { t.Skip("it is slow: `+longtest.Advice+`") }`)
	write(t, dir, "other/p_test.go", head+`func TestBoth(t *testing.T) { t.Run("sub", (*testing.T).SkipNow) }`)
	write(t, dir, "bad/p_test.go", head+`func TestA(t *testing.T) { t.Log("chatter") }
		func TestWaitsForItsTurn(t *testing.T) { t.Parallel() }
		func TestB(t *testing.T) { t.Run("sub", func(t *testing.T) { t.Error("wrong sum") }) }
		func TestC(t *testing.T) { t.Log("last words"); go panic("boom"); select {} }`)
	cmd := exec.Command("go", "test", "-json", "-vet=off", "./...")
	cmd.Dir = dir
	events, _ := cmd.Output() // Some tests fail on purpose.

	// The output must show each failure, and nothing of the tests that pass.
	const verbose = false
	var out strings.Builder
	p := newProgress(&out, verbose)
	p.repeat = "SEED=7 make test"
	err := p.follow(bytes.NewReader(events))
	if err == nil {
		t.Fatalf("no failure:\n%s", &out)
	}
	const last = `FAILED: m/bad TestB/sub
  repeat: SEED=7 make test PACKAGES=m/bad RUN=TestB
FAILED: m/bad TestC
  repeat: SEED=7 make test PACKAGES=m/bad RUN=TestC
FAILED: m/broken
  repeat: SEED=7 make test PACKAGES=m/broken`
	if err.Error() != last {
		t.Errorf("the last lines are\n%v\nwant\n%s", err, last)
	}
	said := out.String()
	for _, want := range []string{"ok    m/good", "FAIL  m/bad", "FAIL  m/broken", "undefined: missing", "wrong sum",
		"last words", "panic: boom"} {
		if !strings.Contains(said, want) {
			t.Errorf("no %q in\n%s", want, said)
		}
	}
	if strings.Contains(said, "chatter") || strings.Contains(said, "m/none") {
		t.Errorf("it prints too much:\n%s", said)
	}

	// The skipped tests must appear with their reasons, in the record and in the summary.
	if err := record(dir, p.results); err != nil {
		t.Fatal(err)
	}
	// The three skipped tests are TestB and TestLong in m/good, and the subtest in m/other.
	skipped, err := neverRun(dir)
	if err != nil || len(skipped) != 3 || !strings.HasSuffix(skipped["m/good TestB"], "needs root") {
		t.Errorf("skipped: %q, %v", skipped, err)
	}
	out.Reset()
	summarize(&out, p.results, time.Minute)
	const summary = `6 tests passed and 3 were skipped, in 1m0s
    1 tried a sample of their cases: make test-long tries all
    1 skipped as long tests: make test-long runs them
    1 skipped: no reason given (m/other TestBoth/sub)
    1 skipped: needs root (m/good TestB)
`
	if out.String() != summary {
		t.Errorf("the summary is\n%s\nwant\n%s", &out, summary)
	}
}

// TestSlowRunShowsProgress checks that a run without output prints which tests are running, once
// each time that they change. It also checks that the packages are counted as they end.
func TestSlowRunShowsProgress(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		events, goTest := io.Pipe()
		go func() {
			defer goTest.Close()
			time.Sleep(40 * time.Second)
			fmt.Fprintln(goTest, `{"Action":"run","Package":"m","Test":"TestSlow"}`)
			time.Sleep(40 * time.Second)
			fmt.Fprintln(goTest, `{"Action":"pass","Package":"m","Test":"TestSlow"}
				{"Action":"pass","Package":"m","Elapsed":40}
				{"Action":"output","Package":"n","Output":"ok  \tn\t(cached)\n"}
				{"Action":"pass","Package":"n"}`)
		}()
		const verbose = false
		var out strings.Builder
		p := newProgress(&out, verbose)
		p.packages = 2
		must.Succeed(t, p.follow(events))
		const want = `...   compiling
...   running m TestSlow
ok    [  1/2] m 40.0s
ok    [  2/2] n (cached)
1 tests passed and 0 were skipped, in 1m20s
`
		if out.String() != want {
			t.Errorf("got\n%s\nwant\n%s", &out, want)
		}
	})
}

// TestFailureShowsAtOnce checks that the output of a failed test is printed while its package still
// runs, and is not printed again at the end.
func TestFailureShowsAtOnce(t *testing.T) {
	t.Parallel()
	const verbose = false
	var out strings.Builder
	p := newProgress(&out, verbose)
	p.handle(event{Action: "output", Package: "m", Test: "TestLong", Output: "chatter\n"})
	p.handle(event{Action: "output", Package: "m", Test: "TestBad", Output: "wrong sum\n"})
	p.handle(event{Action: "fail", Package: "m", Test: "TestBad"})
	const failure = "=== m TestBad\nwrong sum\n"
	if out.String() != failure {
		t.Errorf("while the package runs: got %q, want %q", &out, failure)
	}
	p.handle(event{Action: "pass", Package: "m", Test: "TestLong"})
	p.handle(event{Action: "fail", Package: "m"})
	if want := failure + "FAIL  m 0.0s\n"; out.String() != want {
		t.Errorf("at its end: got %q, want %q", &out, want)
	}
}

// TestIncompleteRunsFail checks that a run fails if it has no tests, or if it ends before its
// package has a result.
func TestIncompleteRunsFail(t *testing.T) {
	t.Parallel()
	for name, events := range map[string]string{
		"no tests": `{"Action":"pass","Package":"m"}`,
		"killed":   `{"Action":"pass","Package":"m","Test":"TestA"}`,
	} {
		const verbose = false
		if err := newProgress(&strings.Builder{}, verbose).follow(strings.NewReader(events)); err == nil {
			t.Errorf("%s: no failure", name)
		}
	}
}

// TestTimeOutShowsWhatHangs checks that the stack of a hanging test is printed. The events are
// those that go test emits when one of two parallel tests hangs.
func TestTimeOutShowsWhatHangs(t *testing.T) {
	t.Parallel()
	const events = `{"Action":"output","Package":"m","Test":"TestQuick","Output":"chatter\n"}
		{"Action":"output","Package":"m","Test":"TestQuick","Output":"panic: test timed out after 1s\n"}
		{"Action":"output","Package":"m","Test":"TestQuick","Output":"m.TestHangs()\n"}
		{"Action":"pass","Package":"m","Test":"TestQuick"}
		{"Action":"fail","Package":"m"}`
	const want = "panic: test timed out after 1s\nm.TestHangs()\nFAIL  m 0.0s\n"
	const verbose = false
	var out strings.Builder
	if err := newProgress(&out, verbose).follow(strings.NewReader(events)); err == nil || out.String() != want {
		t.Errorf("got %q, %v; want %q and an error", &out, err, want)
	}
}

// TestReportsOfRuntimeShow checks that the report of a data race or a crash is printed, although go
// test attributes it to another parallel test, which passes.
func TestReportsOfRuntimeShow(t *testing.T) {
	t.Parallel()
	// Each key is a report of the runtime. Its value is the output that follows the report, which
	// must not be printed.
	for report, after := range map[string]string{
		"WARNING: DATA RACE\nm.TestBad()\n":                 "==================\nchatter\n",
		"panic: boom\nm.TestBad()\n":                        "",
		"fatal error: concurrent map writes\nm.TestBad()\n": "",
	} {
		const verbose = false
		var out strings.Builder
		p := newProgress(&out, verbose)
		for text := range strings.Lines("chatter\n" + report + after) {
			p.handle(event{Action: "output", Package: "m", Test: "TestQuick", Output: text})
		}
		p.handle(event{Action: "pass", Package: "m", Test: "TestQuick"})
		p.handle(event{Action: "fail", Package: "m"})
		if want := report + "FAIL  m 0.0s\n"; out.String() != want {
			t.Errorf("got %q, want %q", &out, want)
		}
	}
}

// TestSkips checks the list of excused tests against two recorded runs. TestLong has passed in the
// second run, so only TestRoot/a needs an excuse.
func TestSkips(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, run := range [][]result{
		{{Test: "m TestLong", Skipped: true}, {Test: "m TestRoot/a", Skipped: true, Reason: "needs root"}},
		{{Test: "m TestLong"}},
	} {
		if err := record(dir, run); err != nil {
			t.Fatal(err)
		}
	}
	for list, want := range map[string]string{
		"# a comment\n\nm TestRoot/*: no root here\n": "",
		"":             "m TestRoot/a never ran (needs root)",
		"m TestRoot/a": "has no reason",
		"m TestRoot/a: no root\nm TestLong: slow": "m TestLong was not skipped",
	} {
		err := checkSkips(&strings.Builder{}, dir, write(t, dir, "list", list))
		switch {
		case want == "" && err != nil:
			t.Errorf("list %q: %v, want no error", list, err)
		case want != "" && err == nil:
			t.Errorf("list %q: no error, want %q", list, want)
		case want != "" && !strings.Contains(err.Error(), want):
			t.Errorf("list %q: %v, want %q", list, err, want)
		}
	}
	if checkSkips(&strings.Builder{}, t.TempDir(), write(t, dir, "list", "")) == nil {
		t.Error("no failure without any notes")
	}
}

// write writes a file below dir, with the directories that it needs, and returns its path.
func write(t *testing.T, dir, name, text string) string {
	t.Helper()
	name = filepath.Join(dir, name)
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}
