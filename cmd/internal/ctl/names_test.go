package ctl

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"ostor"
	"ostor/cmd/internal/s3admin"
	"ostor/internal/testkit/storetest"
)

// TestAuditByName asks the audit log about a user by name, and reads it again from a stopped store.
func TestAuditByName(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "data")
	c := storetest.Config(t)
	server, err := ostor.Start(t.Context(), ostor.Options{Dir: dir, Config: &c})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Close() })
	run := func(line string) string {
		t.Helper()
		var out strings.Builder
		root := &cobra.Command{Use: "ostor"}
		root.AddCommand(append(s3admin.Nouns(), Command())...)
		root.SetOut(&out)
		root.SetArgs(append(strings.Fields(line), "--mount", dir, "--run-dir", c.Run))
		if err := root.ExecuteContext(t.Context()); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		return out.String()
	}
	run("user create web")
	run("user create other")
	const named = "create-key admin@ostor.local/web "
	if out := run("ostor-ctl audit --subject web --names"); !strings.Contains(out, named) ||
		!strings.Contains(out, "iam:CreateUser") || strings.Contains(out, "other") {
		t.Errorf("about web:\n%s", out)
	}
	forScripts := run("ostor-ctl audit")
	if strings.Contains(forScripts, named) {
		t.Errorf("a script gets names:\n%s", forScripts)
	}

	// Deleted accounts, users and keys can still be found by name, even if the name was reused.
	run("account create gone@example.com")
	for range 2 {
		run("user create till --account gone@example.com")
		// The heading of the table has ten words, so the eleventh word is the user's access key.
		key := strings.Fields(run("key list --user till"))[10]
		run("user delete till")
		if out := run("ostor-ctl audit --names --subject " + key); strings.Count(out, "delete-user") != 1 {
			t.Errorf("about the holder of %s:\n%s", key, out)
		}
	}
	run("account delete gone@example.com")
	for name, deletions := range map[string]int{"till": 2, "gone@example.com/till": 2, "GONE@example.com": 1} {
		out := run("ostor-ctl audit --names --subject " + name)
		if strings.Count(out, "delete-user gone@example.com") != deletions || strings.Contains(out, "web") {
			t.Errorf("about %s:\n%s", name, out)
		}
		run("ostor-ctl audit --user " + name)
	}
	if err := server.Close(); err != nil {
		t.Fatal(err)
	}
	if out := run("ostor-ctl audit --names"); !strings.Contains(out, "create-key web@") {
		t.Errorf("a stopped store lacks the address that its log has:\n%s", out)
	}
}
