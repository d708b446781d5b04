package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"ostor/integration/mutate/mutant"
)

// test is one test function. It runs alone or with others of its package.
type test struct {
	binary, dir, name string
	cost              time.Duration // processor time
	took              time.Duration // wall-clock time; more than cost if the test waits, or the machine is busy
	reaches           []int         // the ids of the mutations that the test can notice
	killed            int           // how many mutations the test has noticed so far
}

// compile builds the test binaries of pkgs with the rewritten sources, and returns all their tests.
// It writes its files to the directory work.
func compile(ctx context.Context, work string, sources map[string][]byte, pkgs []*goPackage) ([]*test, error) {
	// With an overlay, go test compiles the rewritten files in place of the real ones.
	overlay := struct{ Replace map[string]string }{map[string]string{}}
	for name, text := range sources {
		replaced := filepath.Join(work, fmt.Sprintf("%d.go", len(overlay.Replace)))
		if err := os.WriteFile(replaced, text, 0o600); err != nil {
			return nil, fmt.Errorf("write source: %w", err)
		}
		overlay.Replace[name] = replaced
	}
	list, err := json.Marshal(overlay)
	if err != nil {
		return nil, fmt.Errorf("encode overlay: %w", err)
	}
	if err := os.WriteFile(filepath.Join(work, "overlay.json"), list, 0o600); err != nil {
		return nil, fmt.Errorf("write overlay: %w", err)
	}

	// Build a binary for each package, and ask it for the names of its tests.
	var tests []*test
	for i, p := range pkgs {
		binary := filepath.Join(work, fmt.Sprintf("%d.test", i))
		build := exec.CommandContext(ctx, "go", "test", "-c", "-vet=off", "-o", binary,
			"-overlay", filepath.Join(work, "overlay.json"), p.ImportPath)
		if out, err := build.CombinedOutput(); err != nil {
			return nil, fmt.Errorf("compile the tests of %s: %w\n%s", p.ImportPath, err, out)
		}
		if _, err := os.Stat(binary); os.IsNotExist(err) {
			continue // The package has no tests.
		}
		cmd := exec.CommandContext(ctx, binary, "-test.list", "^(Test|Fuzz|Example)")
		cmd.Dir = p.Dir
		names, err := cmd.Output()
		if err != nil {
			return nil, fmt.Errorf("list the tests of %s: %w", p.ImportPath, err)
		}
		for name := range strings.FieldsSeq(string(names)) {
			tests = append(tests, &test{binary: binary, dir: p.Dir, name: name})
		}
	}
	return tests, nil
}

// measure runs each test without a mutation, to learn its cost and which mutations it can notice.
// It returns only the tests that pass and can notice a mutation.
func measure(ctx context.Context, work string, budget time.Duration, tests []*test, progress func()) ([]*test, error) {
	group := errgroup.Group{}
	group.SetLimit(runtime.NumCPU())
	for i, t := range tests {
		group.Go(func() error {
			defer progress()

			// The test process appends the id of each mutation that it reaches to this file.
			name := filepath.Join(work, fmt.Sprintf("%d.reached", i))
			if err := os.WriteFile(name, nil, 0o600); err != nil {
				return fmt.Errorf("write file: %w", err)
			}
			start := time.Now()
			failed, out, cost := run(ctx, []*test{t}, 10*budget, mutant.Reached+"="+name)
			t.took = time.Since(start)
			t.cost = cost
			if failed && ctx.Err() == nil {
				fmt.Fprintf(os.Stderr, "%s is not used. It fails without a mutation: %s\n", t.name, lastLine(out))
				return nil
			}
			list, err := os.ReadFile(name)
			for line := range strings.FieldsSeq(string(list)) {
				// The test process writes only numbers to this file.
				id, _ := strconv.Atoi(line)
				t.reaches = append(t.reaches, id)
			}
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, fmt.Errorf("run tests: %w", err)
	}
	return slices.DeleteFunc(tests, func(t *test) bool { return t.reaches == nil }), ctx.Err()
}

func lastLine(out []byte) []byte {
	out = bytes.TrimSpace(out)
	return out[bytes.LastIndexByte(out, '\n')+1:]
}

// run runs some tests of one package in one process, with env as one more environment variable. It
// reports whether a test has failed or timed out. cost is the processor time that the process has
// used.
func run(ctx context.Context, tests []*test, timeout time.Duration, env string) (
	failed bool, out []byte, cost time.Duration,
) {
	names := make([]string, len(tests))
	for i, t := range tests {
		names[i] = t.name
	}
	// The test binary ends itself after the timeout. The context kills it 5 s later if that fails.
	ctx, cancel := context.WithTimeout(ctx, timeout+5*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, tests[0].binary, "-test.failfast", "-test.timeout", timeout.String(),
		"-test.run", "^("+strings.Join(names, "|")+")$")
	cmd.Dir = tests[0].dir
	cmd.Env = append(os.Environ(), env)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // Let Cancel also kill the processes that the tests start.
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = time.Second
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState != nil {
		cost = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	}
	return err != nil, out, cost
}

// hunter looks for tests that fail when a mutation is on.
type hunter struct {
	budget time.Duration // the processor time that the tests of one mutation may use

	mu    sync.Mutex
	tests []*test
}

// failure matches the line in which go test names a failed test.
var failure = regexp.MustCompile(`(?m)^--- FAIL: (\w+)`)

// hunt returns the mutations that survive all tests, and how many it tried before ctx ended.
func (h *hunter) hunt(ctx context.Context, mutations []*mutation, progress func()) (survivors []*mutation, tried int) {
	// A mutation is killed if a test fails with it. A result from after the end of ctx does not
	// count.
	const untried, killed, alive = 0, 1, 2
	results := make([]int, len(mutations))
	group := errgroup.Group{}
	group.SetLimit(runtime.NumCPU())
	for i, m := range mutations {
		group.Go(func() error {
			result := killed
			if h.survives(ctx, m) {
				result = alive
			}
			if ctx.Err() == nil {
				results[i] = result
				progress()
			}
			return nil
		})
	}
	_ = group.Wait()
	for i, m := range mutations {
		if results[i] == alive {
			survivors = append(survivors, m)
		}
		if results[i] != untried {
			tried++
		}
	}
	return survivors, tried
}

// survives reports whether all tests pass with a mutation.
func (h *hunter) survives(ctx context.Context, m *mutation) bool {
	groups := h.choose(m.id)
	if len(groups) == 0 {
		m.text += " (no test tries it)"
	}
	for _, tests := range groups {
		took := time.Duration(0)
		for _, t := range tests {
			took += t.took
		}

		// The timeout is generous, because a mutation that makes the tests hang counts as noticed.
		failed, out, _ := run(ctx, tests, 10*time.Second+5*took, mutant.Active+"="+strconv.Itoa(m.id))
		if !failed || ctx.Err() != nil {
			continue
		}
		h.mu.Lock()
		defer h.mu.Unlock()

		// Credit the test that has failed, so that it runs earlier for the next mutations.
		found := failure.FindSubmatch(out)
		for _, t := range tests {
			named := found != nil && string(found[1]) == t.name
			if named || len(tests) == 1 {
				t.killed++
			}
		}
		return false
	}
	return true
}

// choose returns the tests that can notice the mutation with this id, as many as fit in the budget,
// in groups that each run in one process. The tests that are fast and have noticed many mutations
// come first. The first four get a group each, and the others share one group for each package.
func (h *hunter) choose(id int) [][]*test {
	h.mu.Lock()
	defer h.mu.Unlock()
	var tests []*test
	for _, t := range h.tests {
		if slices.Contains(t.reaches, id) {
			tests = append(tests, t)
		}
	}
	// Divide a test's cost by the number of mutations that it has noticed, plus one.
	cost := func(t *test) time.Duration { return t.cost / time.Duration(1+t.killed) }
	slices.SortStableFunc(tests, func(a, b *test) int { return cmp.Compare(cost(a), cost(b)) })
	var groups [][]*test
	shared := map[string]int{} // for each binary, the index of the group that its remaining tests share
	left := h.budget
	for i, t := range tests {
		left -= t.cost
		// The first test runs even if it exceeds the budget.
		if left < 0 && i > 0 {
			break
		}
		// Add the test to the shared group of its package, if there is one. Otherwise it begins a
		// new group, which is a shared one from the fifth test on.
		if n, ok := shared[t.binary]; ok {
			groups[n] = append(groups[n], t)
			continue
		}
		if i >= 4 {
			shared[t.binary] = len(groups)
		}
		groups = append(groups, []*test{t})
	}
	return groups
}
