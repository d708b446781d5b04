package serve

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"ostor/daemon"
)

// TestAdminHint pastes the printed command into a shell. A script that prints its path and its
// arguments stands for the programs.
func TestAdminHint(t *testing.T) {
	install := func(name string) string {
		dir := filepath.Join(t.TempDir(), "my bin")
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		script := []byte("#!/bin/sh\nprintf '%s|' \"$0\" \"$@\"\n")
		if err := os.WriteFile(filepath.Join(dir, name), script, 0o700); err != nil {
			t.Fatal(err)
		}
		return dir
	}
	one, other, alone, work := install(adminName), install(adminName), install("ostor"), t.TempDir()
	t.Chdir(work)
	for _, tc := range []struct{ self, path, runs string }{
		{one, alone, one + "/" + adminName}, {one, other, one + "/" + adminName}, {one, one, one + "/" + adminName},
		{alone, other, alone + "/ostor|admin"}, {alone, alone, alone + "/ostor|admin"},
	} {
		t.Setenv("PATH", tc.path)
		h := findHints(&daemon.Config{Key: "key"}, "it's $data", "")
		h.admin = findAdmin(filepath.Join(tc.self, "ostor"))
		_, line, _ := strings.Cut(h.adminCommand("keys", "query-users"), "\n  ")
		shell := exec.CommandContext(t.Context(), "/bin/sh", "-c", line)
		shell.Dir = "/"
		got, err := shell.CombinedOutput()
		want := tc.runs + "|query-users|--mount|" + work + "/it's $data|--cluster-key|" + work + "/key|"
		if err != nil || string(got) != want {
			t.Errorf("%s: got %s, %v, want %s", line, got, err, want)
		}
	}
}

func TestReachable(t *testing.T) {
	t.Parallel()
	for endpoint, want := range map[string]string{"http://[::]:9000": "http://127.0.0.1:9000",
		"https://0.0.0.0:1": "https://127.0.0.1:1", "http://[::1]:9000": "http://[::1]:9000"} {
		if got := reachable(endpoint); got != want {
			t.Errorf("%s: got %s, want %s", endpoint, got, want)
		}
	}
}
