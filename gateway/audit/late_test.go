package audit

import (
	"log/slog"
	"slices"
	"testing"

	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
)

// TestFailedCallsLandLate lets each change of the file fail, also the one that removes a torn line.
// It happens after some later lines.
func TestFailedCallsLandLate(t *testing.T) {
	t.Parallel()
	for skip := range 6 {
		for delay := range 3 {
			mount, stuck := faultfs.New(memfs.New(), 1), new(faultfs.Stuck)
			l := New(mount, 1, nil, slog.New(slog.DiscardHandler))
			var acknowledged []string
			add := func(action string) {
				if _, err := l.Begin(t.Context(), Entry{Action: action}); err == nil {
					acknowledged = append(acknowledged, action)
				}
			}
			add("first")
			if _, err := l.tail.file.WriteAt([]byte(`{"time":"2026-`), l.tail.end); err != nil {
				t.Fatal(err)
			}
			mount.Add(faultfs.Rule{Ops: faultfs.Changes, Name: "*" + extension, Skip: skip, Count: 1, Stuck: stuck})
			for stuck.Held() == 0 {
				add("before")
			}
			for _, action := range []string{"a", "a longer one"}[:delay] {
				add(action)
			}
			stuck.Release()
			add("last")
			all, err := read(t, mount)
			if err != nil || acknowledged[len(acknowledged)-1] != "last" {
				t.Fatalf("call %d lands after %d lines: %q were acknowledged, %v", skip+1, delay, acknowledged, err)
			}
			for _, action := range acknowledged {
				if !slices.ContainsFunc(all, func(e Entry) bool { return e.Action == action }) {
					t.Errorf("call %d lands after %d lines: %q is lost", skip+1, delay, action)
				}
			}
		}
	}
}
