package audit

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
)

// TestPages reads the logs of three hosts and three months in pages, with several filters. Together
// the pages must have the same entries as the whole log, from new to old.
func TestPages(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	begin := time.Date(2026, 10, 30, 0, 0, 0, 0, time.UTC)
	now := begin
	var logs []*Log
	for host := range 3 {
		l := New(fsys, cluster.HostID(host+1), nil, slog.New(slog.DiscardHandler))
		l.now = func() time.Time { return now }
		logs = append(logs, l)
	}

	// Write 400 changes, two hours apart, and spread them unevenly over the hosts. The padding
	// makes the files longer than one read.
	padding := strings.Repeat("x", 3000)
	for i := range 400 {
		now = now.Add(2 * time.Hour)
		l := logs[i%7%3]
		e := Entry{Action: [...]string{"change-user", "delete-bucket"}[i%2], Subject: fmt.Sprint("Subject-", i),
			User: fmt.Sprint(i % 5)}
		end, err := l.Begin(t.Context(), e)
		if err != nil {
			t.Fatal(err)
		}
		now = now.Add(time.Second)
		if i%10 != 0 { // every tenth change has no second line, as after a crash
			end(nil, map[string]string{"x": padding}, nil)
		}
	}

	// Collect the expected entries. The line for the end of a change replaces the line for its
	// beginning.
	var all []PageEntry
	if _, err := Read(fsys, func(host string, e *Entry) error {
		if n := len(all); e.State == Done && all[n-1].ID == e.ID {
			all = all[:n-1]
		}
		all = append(all, PageEntry{host, *e})
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	slices.Reverse(all)
	middle := begin.Add(20 * 24 * time.Hour)
	for _, tc := range []struct {
		name string
		q    Query
		want func(e *PageEntry) bool
	}{
		{"all", Query{}, func(*PageEntry) bool { return true }},
		{"a user", Query{User: "3"}, func(e *PageEntry) bool { return e.User == "3" }},
		{"an action", Query{Action: "delete-bucket"}, func(e *PageEntry) bool { return e.Action == "delete-bucket" }},
		{"a text", Query{Text: "subject-39"}, func(e *PageEntry) bool { return strings.Contains(e.Subject, "t-39") }},
		{"a time", Query{From: middle, To: middle.Add(48 * time.Hour)}, func(e *PageEntry) bool {
			return !e.Time.Before(middle) && e.Time.Before(middle.Add(48*time.Hour))
		}},
	} {
		var want []string
		for i := range all {
			if tc.want(&all[i]) {
				want = append(want, all[i].Host+all[i].ID+string(all[i].State))
			}
		}
		for _, limit := range []int{1, 7, 1000} {
			var got []string
			tc.q.Limit = limit
			tc.q.Next = ""
			for {
				p, err := ReadPage(fsys, tc.q)
				if err != nil || len(p.Entries) > limit {
					t.Fatalf("%s: %d entries, %v", tc.name, len(p.Entries), err)
				}
				for _, e := range p.Entries {
					got = append(got, e.Host+e.ID+string(e.State))
				}
				tc.q.Next = p.Next
				if p.Next == "" {
					break
				}
			}
			if len(want) == 0 || !slices.Equal(got, want) {
				t.Errorf("%s in pages of %d: got %d entries, want %d", tc.name, limit, len(got), len(want))
			}
		}
	}

	// Invalid cursors are refused. "e30" is {} in base64, which names no hosts.
	for _, next := range []string{"x", "e30"} {
		if _, err := ReadPage(fsys, Query{Limit: 1, Next: next}); !errors.Is(err, fault.Invalid) {
			t.Errorf("next page %q: %v", next, err)
		}
	}
}

// TestPageIsBounded searches a large log for an entry that it does not have. Each page must read
// only some megabytes, and all pages together must read the log once.
func TestPageIsBounded(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "writes and searches 25 MB")
	fsys := memfs.New()
	const host = 1
	l := New(fsys, host, nil, slog.New(slog.DiscardHandler))
	// Write 50 changes of half a MiB each.
	for range 50 {
		end, err := l.Begin(t.Context(), Entry{Action: "x"})
		if err != nil {
			t.Fatal(err)
		}
		end(nil, strings.Repeat("y", 1<<19), nil)
	}
	pages := 1
	q := Query{Limit: 10, Text: "missing"}
	for ; ; pages++ {
		p, err := ReadPage(fsys, q)
		if err != nil || len(p.Entries) > 0 {
			t.Fatal(p, err)
		}
		q.Next = p.Next
		if q.Next == "" {
			break
		}
	}
	if pages < 3 || pages > 5 { // the log has 25 MB, and a page reads about maxScan bytes
		t.Errorf("it took %d pages", pages)
	}
}
