//go:build linux

package fuse

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ostor/integration/internal/harness"
)

// TestHostThatCannotStart has two hosts. On the second one ostor-ns and ostor-os refuse their
// configuration. The first host must keep all services, and ostor-ctl must show the reason. After
// the repair the second host gets its share without a restart of its agent.
func TestHostThatCannotStart(t *testing.T) {
	t.Parallel()
	a := &agents{site: bare(t), procs: make([]*harness.Process, 2), ids: make([]string, 2), gateways: make([]string, 2)}
	if err := os.Mkdir(a.path("shared"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"host0", "host1"} {
		if err := os.Symlink("shared", a.path(name)); err != nil {
			t.Fatal(err)
		}
	}
	a.run("ostor", append([]string{"init"}, a.on(0, "--ns", "2", "--os", "2")...)...)
	a.up(0)
	a.settle("begin", func(rows []statusRow) bool { return len(rows) == 5 })

	good := a.bin
	a.bin = a.path("bin") // agents start the programs in their own directory
	if err := os.Mkdir(a.bin, 0o700); err != nil {
		t.Fatal(err)
	}
	agentd, err := os.ReadFile(filepath.Join(good, "ostor-agentd"))
	if err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string]string{
		"ostor-agentd": string(agentd),
		"ostor-ns":     "#!/bin/sh\necho 'ostor-ns: ostor.yaml: unknown key \"colour\"' >&2\nexit 2\n",
		"ostor-os":     "#!/bin/sh\necho 'ostor-os: ostor.yaml: unknown key \"colour\"' >&2\nexit 2\n",
		"ostor-s3gw":   "#!/bin/sh\nexec " + good + "/ostor-s3gw \"$@\"\n",
	} {
		if err := os.WriteFile(filepath.Join(a.bin, name), []byte(content), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	a.up(1)
	bad := a.bin
	a.bin = good

	time.Sleep(25 * leaseUnit) // balancing would have begun by now
	out := a.run("ostor-ctl", "agent-status", a.on(0)[0])
	if !strings.Contains(out, `ostor-ns: ostor.yaml: unknown key "colour"`) {
		t.Errorf("the reason is missing:\n%s", out)
	}
	for _, r := range a.status(0) {
		if r.Type == "NS" || r.Type == "OS" {
			if r.Host != a.ids[0] || r.Status != "ACTIVE" {
				t.Errorf("%s %s is %s on host %s, want it untouched on %s", r.Type, r.ID, r.Status, r.Host, a.ids[0])
			}
		}
	}

	for _, name := range []string{"ostor-ns", "ostor-os"} {
		fixed := "#!/bin/sh\nexec " + good + "/" + name + " \"$@\"\n"
		if err := os.WriteFile(filepath.Join(bad, name+".new"), []byte(fixed), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(filepath.Join(bad, name+".new"), filepath.Join(bad, name)); err != nil {
			t.Fatal(err)
		}
	}
	a.settle("after the repair", func(rows []statusRow) bool {
		n := 0
		for _, r := range rows {
			if r.Host == a.ids[1] && r.Type != "S3GW" {
				n++
			}
		}
		return n == 2
	})
}
