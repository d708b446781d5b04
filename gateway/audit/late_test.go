package audit

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
)

// TestFailedCallsLandLate lets each modifying file operation fail in turn, including the one that
// overwrites a partial line with spaces. The failed call takes effect late, after the same or
// another process has written more lines. No acknowledged line may be lost.
func TestFailedCallsLandLate(t *testing.T) {
	t.Parallel()
	for _, next := range []string{"same", "another"} {
		for skip := range 12 {
			for delay := range 3 {
				t.Run(fmt.Sprintf("call %d lands after %d lines of %s process", skip+1, delay, next),
					func(t *testing.T) { landLate(t, skip, delay, next == "another") })
			}
		}
	}
}

// landLate runs one case of TestFailedCallsLandLate. The parameter "skip" is how many modifying
// calls succeed before one fails. The failed call still takes effect, after as many further lines
// as "delay" says. A new process writes those lines if changeProcess is set.
func landLate(t *testing.T, skip, delay int, changeProcess bool) {
	const seed, host = 1, 1
	mount := faultfs.New(memfs.New(), seed)
	l := New(mount, host, nil, slog.New(slog.DiscardHandler))
	var acknowledged []string
	add := func(action string) {
		if _, err := l.Begin(t.Context(), Entry{Action: action}); err == nil {
			acknowledged = append(acknowledged, action)
		}
	}

	// Begin with a whole line and a partial one, as a crash leaves it.
	add("first")
	if _, err := l.tail.file.WriteAt([]byte(`{"time":"2026-`), l.tail.end); err != nil {
		t.Fatal(err)
	}

	// Write lines until the chosen call has failed.
	stuck := new(faultfs.Stuck)
	mount.Add(faultfs.Rule{Ops: faultfs.Changes, Skip: skip, Count: 1, Stuck: stuck})
	for stuck.Delayed() == 0 {
		add("before")
	}

	// Write more lines, and then let the failed call take effect.
	if changeProcess {
		l = New(mount, host, nil, slog.New(slog.DiscardHandler))
	}
	for _, action := range []string{"a", "a longer one"}[:delay] {
		add(action)
	}
	stuck.Release()
	add("last")
	all, err := read(t, mount)
	if err != nil || acknowledged[len(acknowledged)-1] != "last" {
		t.Fatalf("%q were acknowledged, and reading gives %v", acknowledged, err)
	}
	for _, action := range acknowledged {
		if !slices.ContainsFunc(all, func(e Entry) bool { return e.Action == action }) {
			t.Errorf("%q is lost", action)
		}
	}
}

// TestUselessRecords checks that invalid or outdated records of pending writes do not change the
// log.
func TestUselessRecords(t *testing.T) {
	t.Parallel()
	const line = `"eyJhY3Rpb24iOiJ5In0K"` // {"action":"y"} in base64
	for name, record := range map[string]string{
		"torn":             `{"file":"%s","offs`,
		"over other lines": `{"file":"%s","offset":0,"lines":` + line + `}`,
		"beyond the end":   `{"file":"%s","offset":100000,"lines":` + line + `}`,
		"before the start": `{"file":"%s","offset":-1,"lines":` + line + `}`,
		"another file":     `{"file":"../%s","offset":0,"lines":` + line + `}`,
	} {
		t.Run(name, func(t *testing.T) {
			fsys := memfs.New()
			const host = 1
			l := New(fsys, host, nil, slog.New(slog.DiscardHandler))
			if err := l.Add(t.Context(), Entry{Action: "x"}); err != nil {
				t.Fatal(err)
			}

			// Plant the record. The next write must ignore it, and empty the file.
			pending, err := l.open(pendingName)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := pending.WriteAt(fmt.Appendf(nil, record+"\n", l.tail.name), 0); err != nil {
				t.Fatal(err)
			}
			if err := l.Add(t.Context(), Entry{Action: "x"}); err != nil {
				t.Fatal(err)
			}
			if all, err := read(t, fsys); err != nil || len(all) != 2 {
				t.Errorf("got %+v, %v; want two entries", all, err)
			}
			if left, err := fsbackend.ReadFile(fsys, l.dir()+"/"+pendingName, maxLine); err != nil || len(left) > 0 {
				t.Errorf("the file pending has %q, %v; want nothing", left, err)
			}
		})
	}
}
