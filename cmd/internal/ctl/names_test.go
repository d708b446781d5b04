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
	if err := server.Close(); err != nil {
		t.Fatal(err)
	}
	if out := run("ostor-ctl audit --names"); !strings.Contains(out, "create-key web@") {
		t.Errorf("a stopped store lacks the address that its log has:\n%s", out)
	}
}
