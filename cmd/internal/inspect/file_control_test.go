package inspect

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/testkit/storetest"
)

// TestInspectControlFiles prints a heartbeat, the settings and the configuration, and then finds
// damage in each.
func TestInspectControlFiles(t *testing.T) {
	t.Parallel()
	dir := storetest.Copy(t)
	fsys, err := fsbackend.NewOS(dir)
	if err != nil {
		t.Fatal(err)
	}
	// Write the four kinds of control files into the store.
	if _, err := discovery.PutSettings(fsys, discovery.Setting{Key: discovery.SettingSigV2, Value: "0"}); err != nil {
		t.Fatal(err)
	}
	if err := fsys.MkdirAll(discovery.HostsDir + "/00000000000000ab"); err != nil {
		t.Fatal(err)
	}
	if err := discovery.PublishHeartbeat(fsys, discovery.Heartbeat{Host: 0xab, Boot: 1, Seq: 7,
		Running: []discovery.Running{{Service: 0x0800000000000000, Condition: discovery.Active}}}); err != nil {
		t.Fatal(err)
	}
	if err := discovery.PublishUnreachable(fsys, discovery.Unreachable{Host: 0xab, Seq: 7,
		Hosts: []cluster.HostID{0xcd}}); err != nil {
		t.Fatal(err)
	}
	golden, err := os.ReadFile("../../../discovery/configuration/testdata/golden/v1/configuration")
	if err != nil {
		t.Fatal(err)
	}
	configuration := filepath.Join(dir, "control/configuration/0000000010")
	if err := os.MkdirAll(filepath.Dir(configuration), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(configuration, golden, 0o600); err != nil {
		t.Fatal(err)
	}

	// A dump must show the content of each file.
	files := []string{configuration, filepath.Join(dir, "control/settings/0000000001"),
		filepath.Join(dir, discovery.HostsDir, "00000000000000ab/0000000007"),
		filepath.Join(dir, "control/alive/00000000000000ab.0000000007.unreachable")}
	out, err := run(t, dump, files...)
	for _, want := range []string{"configuration epoch=10 replicas=1 hosts=3",
		"settings epoch=1", "key=ostor.sigv2.enabled value=0",
		"unreachable from=00000000000000ab host=00000000000000cd",
		"heartbeat host=00000000000000ab number=7", "runs service=0800000000000000 condition=active"} {
		if err != nil || !strings.Contains(out, want) {
			t.Errorf("no %q: %v\n%s", want, err, out)
		}
	}

	// A check must find one flipped bit in each file.
	for _, name := range files {
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		b[len(b)/2] ^= 1
		if err := os.WriteFile(name, b, 0o600); err != nil {
			t.Fatal(err)
		}
		if out, err := run(t, check, name); err == nil || !strings.Contains(out, "checksum does not match") {
			t.Errorf("damaged: %v\n%s", err, out)
		}
	}
}
