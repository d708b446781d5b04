package move

import (
	"errors"
	"flag"
	"os"
	"path"
	"testing"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/control/controltest"
	"ostor/internal/fault"
	"ostor/internal/testkit/must"
)

// The tests of whole moves need real servers, and are in package daemon.

var rewrite = flag.Bool("rewrite", false, "write the golden files again")

// TestGoldenRecord checks that the record of a move is still read and written as in the stored
// file.
func TestGoldenRecord(t *testing.T) {
	const file = "testdata/golden/v1/move"
	want := Record{ID: "K7QXW2M4ZJ5RTB3NHV6YDC2LPG", From: "/mnt/cluster/ostor", To: "/mnt/new/ostor"}
	if *rewrite {
		must.Succeed(t, os.WriteFile(file, want.Append(nil), 0o644))
	}
	b, err := os.ReadFile(file)
	must.Succeed(t, err)
	if got, err := DecodeRecord(b); got != want || string(want.Append(nil)) != string(b) {
		t.Errorf("the golden file has %+v, %v", got, err)
	}
}

// FuzzRecord checks that DecodeRecord either refuses its input as corrupt, or returns a valid
// record that survives encoding and decoding.
func FuzzRecord(f *testing.F) {
	f.Add(`{"id": "a", "from": "/a", "to": "/b"}`)
	f.Add(`{"id": "a", "from": "/a", "to": "b"}`)
	f.Fuzz(func(t *testing.T, content string) {
		first, err := DecodeRecord(controltest.File(recordKind, content))
		if err != nil {
			if !errors.Is(err, fault.Corrupt) {
				t.Fatal(err)
			}
			return
		}
		if second, err := DecodeRecord(first.Append(nil)); second != first || !path.IsAbs(first.To) {
			t.Fatalf("%+v is encoded as %+v, %v", first, second, err)
		}
	})
}

// TestIsSealed checks which files count as final: pools and trees from before the home generation,
// a gateway's usage totals (.sum) once the log of the same period (.log) is gone, and audit logs of
// earlier months.
func TestIsSealed(t *testing.T) {
	const server = "services/1000000000000000/gen/"
	for _, c := range []struct {
		name     string
		siblings []string
		home     uint64
		want     bool
	}{
		{server + "0000000009/pool-03.000001", nil, 10, true},
		{server + "0000000009/tree-001", nil, 10, true},
		{server + "0000000009/log-000001", nil, 10, false},
		{server + "0000000010/pool-03.000001", nil, 10, false},
		{server + "0000000011/tree-001", nil, 10, false},
		{server + "0000000001/tree-001", nil, 0, false},
		{"usage/1/a.sum", []string{"a.sum", "b.log"}, 0, true},
		{"usage/1/a.sum", []string{"a.log", "a.sum"}, 0, false},
		{"audit/1/2026-11.jsonl", []string{"2026-11.jsonl", "2026-12.jsonl"}, 0, true},
		{"audit/1/2026-12.jsonl", []string{"2026-11.jsonl", "2026-12.jsonl", "pending"}, 0, false},
	} {
		if got := isSealed(c.name, c.siblings, c.home); got != c.want {
			t.Errorf("%s beside %v with home %d: sealed is %t", c.name, c.siblings, c.home, got)
		}
	}
}

// TestOpenRefuses checks that Open refuses a second move, and any destination at which it could
// destroy somebody's files.
func TestOpenRefuses(t *testing.T) {
	o := Options{From: "/old", To: "/new", Source: memfs.New(), Target: memfs.New()}
	running, err := Open(o)
	must.Succeed(t, err)
	if _, err := Open(o); !errors.Is(err, fault.Busy) {
		t.Errorf("a second move at the same time: %v", err)
	}
	must.Succeed(t, running.Close())

	used := memfs.New()
	must.Succeed(t, used.MkdirAll("photos"))
	for name, c := range map[string]struct {
		to             string
		source, target fsbackend.FS
	}{
		// o.Source has the record of the move to /new, and o.Target is marked as the copy of that
		// move.
		"another destination":       {"/other", o.Source, memfs.New()},
		"a directory with files":    {"/new", memfs.New(), used},
		"the copy of another store": {"/new", memfs.New(), o.Target},
	} {
		_, err := Open(Options{From: "/old", To: c.to, Source: c.source, Target: c.target})
		if !errors.Is(err, fault.Precondition) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
