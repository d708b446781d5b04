package s3admin

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ostor/internal/fault"
)

// TestTargets adds, lists, tests and removes a webhook as a target for events. Its token must reach
// the webhook, and must never be printed.
func TestTargets(t *testing.T) {
	t.Parallel()
	tokens := make(chan string, 1)
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		tokens <- r.Header.Get("Authorization")
	}))
	defer hook.Close()
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("t0ken\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	v := newVolume()
	out, err := v.run(t, "create-user", "-e", "user@email.com")
	id := expect(t, "create-user", out, err, `(?s).*UserId:([0-9a-f]{16}).*`)[1]
	out, err = v.run(t, "add-target", "-n", "hook", "--url", hook.URL, "--secret-file", file,
		"--user", "user@email.com")
	expect(t, "add-target", out, err, "arn:aws:sns:::hook\n")
	out, err = v.run(t, "list-targets")
	expect(t, "list-targets", out, err, "hook  "+hook.URL+"  "+id+"\n")
	out, err = v.run(t, "list-targets", "--json")
	expect(t, "list-targets --json", out, err, `(?s).*"hasSecret":true.*`)
	if strings.Contains(out, "t0ken") {
		t.Errorf("the secret is shown: %s", out)
	}
	if _, err := v.run(t, "test-target", "-n", "hook"); err != nil {
		t.Fatal(err)
	}
	if token := <-tokens; token != "Bearer t0ken" {
		t.Errorf("the target got the token %q", token)
	}
	hook.Close()
	if _, err := v.run(t, "test-target", "-n", "hook"); !errors.Is(err, fault.Unavailable) {
		t.Errorf("a target that does not answer: %v", err)
	}
	if _, err := v.run(t, "add-target", "-n", "x", "--url", "ftp://host/"); !errors.Is(err, fault.Invalid) {
		t.Errorf("a protocol that does not exist: %v", err)
	}
	out, err = v.run(t, "rm-target", "-n", "hook", "--json")
	expect(t, "rm-target", out, err, `.*"State":"removed".*\n`)
	if _, err := v.run(t, "rm-target", "-n", "hook"); !errors.Is(err, fault.NotFound) {
		t.Errorf("removed twice: %v", err)
	}
}
