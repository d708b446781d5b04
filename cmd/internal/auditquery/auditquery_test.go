package auditquery

import (
	"log/slog"
	"testing"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/gateway/admin"
	"ostor/gateway/audit"
)

// TestEach queries a log with two finished changes, and an unfinished one between them.
func TestEach(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	log := audit.New(fsys, 1, nil, slog.New(slog.DiscardHandler))
	defer log.Close()
	for _, e := range []audit.Entry{
		{Action: "a", User: "1", AccessKey: "key"},
		{Action: "b", Subject: "Box", AccessKey: "ASIA1", ParentKey: "key"},
		{Action: "c", Subject: "arn:aws:iam::7:user/ann arn:aws:iam::7:user/bob"},
	} {
		end, err := log.Begin(t.Context(), e)
		if err != nil {
			t.Fatal(err)
		}
		// The change b stays unfinished.
		if e.Action != "b" {
			end(nil, map[string]string{"email": e.Action + "@example.com"}, nil)
		}
	}

	// want lists the actions of the selected entries, in their order. An unfinished change comes
	// last. With BothLines, a finished change appears twice: as it begins, and as it ends.
	for q, want := range map[*Query]string{
		{}: "acb", {BothLines: true}: "aabcc", {Users: []string{"1"}}: "a", {Subject: "box"}: "b",
		{Subject: "C@example.com"}: "c", {Since: time.Now().AddDate(1, 0, 0)}: "",
		{AccessKey: "key"}: "ab", {AccessKey: "ASIA1"}: "b",
		{Subject: "ann", About: []admin.Who{{ID: "8", AccountID: "7", User: "ann"}}}: "c",
		{Subject: "ann", About: []admin.Who{{ID: "8", AccountID: "6", User: "ann"}}}: "",
	} {
		got := ""
		chains, err := q.Each(fsys, func(e *audit.Entry) error {
			got += e.Action
			return nil
		})
		if err != nil || len(chains) != 1 || got != want {
			t.Errorf("%+v: got %q, %d chains, %v; want %q", q, got, len(chains), err, want)
		}
	}
}
