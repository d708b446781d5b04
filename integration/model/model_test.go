package main

import (
	"math/rand"
	"slices"
	"strings"
	"testing"
)

// The seeds are fixed, so that a test always gives the same result. The package comment says how to
// run more.

// With the correct rules, no run has a violation, with long leases or with short ones.
func TestCorrectedRules(t *testing.T) {
	for _, v := range variants[:correctVariants] {
		t.Run(v.name, func(t *testing.T) { wantNoViolation(t, v) })
	}
}

// wantNoViolation runs a variant with 30 seeds. It fails on any violation, and also if the runs
// have missed a situation that they should test.
func wantNoViolation(t *testing.T, v variant) {
	c := campaign{rules: corrected(), faults: allFaults, from: 1, seeds: 30, limit: never}
	v.change(&c.rules)
	r := c.run()
	if r.violating > 0 {
		t.Errorf("%d of %d runs have a violation, the first with seed %d: %s", r.violating, r.runs, r.firstSeed,
			r.example)
	}
	for i, n := range r.count {
		switch i {
		case countShortViews, countWarned, countRefusals:
			// These three situations must never happen with the correct rules. All others must
			// happen.
			if n > 0 {
				t.Errorf("%d %s: a takeover did not see all of the log", n, counterNames[i])
			}
		default:
			if n == 0 {
				t.Errorf("these runs had no %s, so they do not test it", counterNames[i])
			}
		}
	}
}

// Each mutant breaks one rule, and must cause a violation. The test runs it with a seed that is
// known to show that.
func TestMutants(t *testing.T) {
	seeds := map[string]int64{
		"aswritten": 2, "a": 13, "b": 1, "c": 1, "d": 3, "e": 11, "f": 55, "g": 7, "h": 3, "i": 1455,
		"j": 137, "k": 29, "l": 92, "m": 31, "P1": 3, "P2": 517, "P3": 4, "P4": 50, "P5": 9,
		"S1": 2, "S2": 1, "S3": 77, "S4": 32, "S5": 5,
		"F1": 2, "F2": 11, "F3": 59, "F4": 6, "F6": 147,
		"C1": 1, "C2": 1, "C3": 1, "C4": 1, "C5": 18, "C6": 41, "C7": 1,
	}
	for _, v := range variants[correctVariants:] {
		id, _, _ := strings.Cut(v.name, ":")
		if id == "F5" {
			continue // the mutant F5 is harmless, because recovery reads past the cache
		}
		seed, ok := seeds[id]
		if !ok {
			t.Errorf("%s has no seed here", v.name)
			continue
		}
		rules := corrected()
		v.change(&rules)
		const tracing = false
		if w := run(seed, rules, allFaults, tracing); len(w.violations) == 0 {
			t.Errorf("%s: the run of seed %d has no violation", v.name, seed)
		}
	}
}

func TestSameSeedSameRun(t *testing.T) {
	const seed, tracing = 3, true
	a := run(seed, corrected(), allFaults, tracing)
	b := run(seed, corrected(), allFaults, tracing)
	if len(a.trace) == 0 || !slices.Equal(a.trace, b.trace) {
		t.Errorf("two runs of one seed differ: %d and %d lines", len(a.trace), len(b.trace))
	}
}

// TestCheckHistory checks the linearizability checker itself, on histories with two writes of one
// key.
func TestCheckHistory(t *testing.T) {
	for _, test := range []struct {
		name string
		ops  []operation // firstSeen and lastAsked of versions 1 and 2
		want int         // the number of violations
	}{
		{"one after the other", []operation{{firstSeen: 10, lastAsked: 20}, {firstSeen: 30, lastAsked: 40}}, 0},
		{"at the same time, each seen once", []operation{{firstSeen: 20, lastAsked: 10}, {firstSeen: 25, lastAsked: 5}},
			0},
		{"an old value comes back", []operation{{firstSeen: 10, lastAsked: 50}, {firstSeen: 30, lastAsked: 40}}, 1},
		{"a write is lost", []operation{{firstSeen: 10, lastAsked: 50}, {firstSeen: 30, lastAsked: 20}}, 1},
		{"never seen", []operation{{firstSeen: 10, lastAsked: 50}, {firstSeen: never, lastAsked: 20}}, 0},
	} {
		// The history starts with an unused entry, because versions count from 1.
		w := &World{history: append(make([]operation, 1), test.ops...)}
		w.checkHistory()
		if len(w.violations) != test.want {
			t.Errorf("%s: %d violations, want %d: %v", test.name, len(w.violations), test.want, w.violations)
		}
	}
}

// TestCache checks a mount on which each host keeps the pages that it has read, as ceph-fuse does.
// It shows what a writer on host 0 and a reader on host 1 see of a file with one cell.
func TestCache(t *testing.T) {
	w := &World{rand: rand.New(rand.NewSource(1)), rules: corrected(), mount: keepsPages, now: 1}
	for i := range w.hosts {
		w.hosts[i] = &Host{w: w, id: i}
	}
	s := newService(w, 0)
	w.services = append(w.services, s)
	writer := &Process{w: w, host: w.hosts[0]}
	reader := w.hosts[1]
	const generation, cellCount, cell = 1, 1, 0
	const torn, cached, direct = false, false, true
	f := s.newFile("log", generation, cellCount)
	write := func(version int64, isDirect bool) {
		f.write(writer, cell, &Record{version: version, writer: writer}, torn, isDirect)
	}
	expect := func(what string, r *Record, version int64) {
		t.Helper()
		if r.version != version {
			t.Errorf("%s: got version %d, want %d", what, r.version, version)
		}
	}

	// Another host sees an ordinary write only after it has read past its cache.
	write(1, cached)
	expect("first read", f.readCached(reader, cell), 1)
	write(2, cached)
	expect("a host keeps what it read", f.readCached(reader, cell), 1)
	expect("the writer sees its write", f.readCached(writer.host, cell), 2)
	expect("past the cache", f.readUncached(reader, cell), 2)
	expect("that dropped the old content", f.readCached(reader, cell), 2)

	// The writer's own cache hides a direct write until a reboot.
	write(3, direct)
	expect("the writer does not see its direct write", f.readCached(writer.host, cell), 2)
	expect("past the cache", f.readUncached(writer.host, cell), 3)
	expect("such old content cannot be dropped", f.readCached(writer.host, cell), 2)
	writer.host.forget()
	expect("after a reboot", f.readCached(writer.host, cell), 3)
}
