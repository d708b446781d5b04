package ctl

import (
	"encoding/json"
	"errors"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"ostor"
	"ostor/cmd/internal/endpoint"
	"ostor/cmd/internal/status"
	"ostor/gateway/admin"
	"ostor/internal/iam/adminpolicy"
	"ostor/internal/testkit/storetest"
)

// TestStatusOfEndpoint checks status --endpoint-url: the role read-only gets the report, and the
// state is unknown for the role customers, and if no gateway answers.
func TestStatusOfEndpoint(t *testing.T) {
	c := storetest.Config(t)
	s, err := ostor.Start(t.Context(), ostor.Options{Dir: filepath.Join(t.TempDir(), "data"), Config: &c})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	t.Setenv("AWS_CA_BUNDLE", "")
	t.Setenv("AWS_ACCESS_KEY_ID", s.AccessKey)
	t.Setenv("AWS_SECRET_ACCESS_KEY", s.SecretKey)
	send, err := endpoint.Open(t.Context(), s.Endpoint, "")
	if err != nil {
		t.Fatal(err)
	}
	// useRole creates an administrator with the given role, and makes later commands sign with its
	// keys.
	useRole := func(role adminpolicy.Role) {
		u, _, err := admin.Call[admin.User](t.Context(), send, http.MethodPost, "/users", "",
			admin.NewUser{Email: string(role), Roles: []adminpolicy.Role{role}})
		if err != nil {
			t.Fatal(err)
		}
		t.Setenv("AWS_ACCESS_KEY_ID", u.Keys[0].AccessKey)
		t.Setenv("AWS_SECRET_ACCESS_KEY", u.Keys[0].SecretKey)
	}
	// ask runs status --endpoint-url with further arguments. code is 0 unless the error carries an
	// exit code.
	ask := func(args ...string) (text string, code int, err error) {
		var out strings.Builder
		cmd := root()
		cmd.SilenceErrors = true
		cmd.SilenceUsage = true
		cmd.SetOut(&out)
		cmd.SetArgs(append([]string{"status", "--endpoint-url", s.Endpoint}, args...))
		err = cmd.Execute()
		coded, _ := errors.AsType[exitError](err)
		return out.String(), coded.code, err
	}

	useRole(adminpolicy.ReadOnly)
	text, code, _ := ask("--json")
	var report status.Report
	if err := json.Unmarshal([]byte(text), &report); err != nil {
		t.Fatal(err)
	}
	// The gateway sees the free space of this machine, so the store may be degraded.
	allNamesWork := report.Names.All > 0 && report.Names.Well == report.Names.All
	codeFitsStatus := (code == 0) == (report.Status == "well")
	if !allNamesWork || report.Size == 0 || !codeFitsStatus {
		t.Errorf("exit code %d:\n%s", code, text)
	}
	text, _, _ = ask()
	if !strings.Contains(text, "name servers     1 of 1 work") ||
		!strings.Contains(text, "(of the gateway that has answered)") {
		t.Errorf("as text:\n%s", text)
	}
	if _, _, err := ask(t.TempDir()); err == nil || !strings.Contains(err.Error(), "either") {
		t.Errorf("with a directory too: %v", err)
	}

	useRole(adminpolicy.Customers)
	if _, code, err := ask(); code != exitUnknown || !strings.Contains(err.Error(), "admin:GetCluster") {
		t.Errorf("without the right: exit code %d, %v", code, err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if _, code, err := ask(); code != exitUnknown || !strings.Contains(err.Error(), "cannot reach") {
		t.Errorf("without a gateway: exit code %d, %v", code, err)
	}
}
