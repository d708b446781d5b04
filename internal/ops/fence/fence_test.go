package fence

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ostor/internal/ops/contact"
	"ostor/internal/testkit/must"
)

// install puts a shell script on the PATH under the given name. The script can write to the file
// $notes, and the returned function reads that file.
func install(t *testing.T, name, script string) (notes func() string) {
	t.Helper()
	dir := t.TempDir()
	file := filepath.Join(dir, "notes")
	must.Succeed(t, os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\nnotes="+file+"\n"+script), 0o700))
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	return func() string {
		b, _ := os.ReadFile(file) // The file is missing if the script has not run.
		return strings.TrimSpace(string(b))
	}
}

// TestCommandGetsTheTargetAndNoSecrets checks that the fence program gets no arguments, finds the
// target unchanged in its environment, and inherits no secrets.
func TestCommandGetsTheTargetAndNoSecrets(t *testing.T) {
	t.Setenv("OSTOR_ROOT_PASSWORD", "secret")
	notes := install(t, "power-off",
		`echo "$#|$FENCE_HOST_ID|$FENCE_HOST_NAME|$FENCE_HOST_ADDRESS|$FENCE_CEPH_CLIENT|$OSTOR_ROOT_PASSWORD" >$notes`)
	c := Command{"power-off"}
	must.Succeed(t, c.Check())
	target := Target{Host: 0x2a, Name: "$(reboot);", Address: "10.0.0.3", Client: contact.CephClient{ID: 4121}}
	must.Succeed(t, c.Fence(t.Context(), target))
	got := notes()
	if want := "0|000000000000002a|$(reboot);|10.0.0.3|4121|"; got != want {
		t.Errorf("the program got %q, want %q", got, want)
	}
}

func TestFailedCommandSaysWhy(t *testing.T) {
	install(t, "power-off", "echo connecting >&2; echo no such outlet >&2; exit 3")
	err := Command{"power-off"}.Fence(t.Context(), Target{})
	if err == nil || err.Error() != "power-off: exit status 3: no such outlet" {
		t.Errorf("got %v", err)
	}
	if (Command{"no-such-program"}).Check() == nil {
		t.Error("a missing program passes the check")
	}
}

// cephScript imitates the ceph command of Ceph 16, for a cluster whose first monitor is down.
const cephScript = `case "$*" in
*"mon dump"*) echo '{"fsid": "f", "mons": [{"name": "a"}, {"name": "b"}]}' ;;
*mon.a*) echo timed out >&2; exit 1 ;;
*mon.b*) echo '[{"global_id": 7, "socket_addr": {"addr": "10.0.0.3:0", "nonce": 99}},
	{"global_id": 8, "socket_addr": {"addr": "10.0.0.4:0", "nonce": 0}}]' ;;
*) echo "$@" >$notes ;;
esac`

// TestFindAddress looks up clients in the cluster of cephScript. want is a part of the address or
// of the error.
func TestFindAddress(t *testing.T) {
	install(t, "ceph", cephScript)
	// Client 8 has the nonce 0. Client 9 is on no monitor that answers, and the first monitor is
	// down.
	for client, want := range map[contact.CephClient]string{
		{Cluster: "f", ID: 7}: "10.0.0.3:0/99",
		{Cluster: "f", ID: 8}: "not the address of a single client",
		{Cluster: "f", ID: 9}: "timed out",
		{Cluster: "g", ID: 7}: "the mount belongs to g",
	} {
		got, err := Ceph{"fencer"}.FindAddress(t.Context(), client)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%+v: got %q, want %q", client, got, want)
		}
	}
}

// TestOnlyOneClientIsBlocklisted checks that Fence runs the ceph command only for the address of a
// single client, in this host's own Ceph cluster.
func TestOnlyOneClientIsBlocklisted(t *testing.T) {
	notes := install(t, "ceph", cephScript)
	// This host's cluster has the fsid "f".
	fence := func(cluster, address string) error {
		target := Target{Client: contact.CephClient{Cluster: cluster, ID: 7, Address: address}}
		return Ceph{"fencer"}.Fence(t.Context(), contact.CephClient{Cluster: "f"}, target)
	}
	// None of these addresses names exactly one client, so ceph must not run for any of them.
	for _, address := range []string{"", "10.0.0.3", "10.0.0.3:0/0", "0.0.0.0:0/5", "--help", "10.0.0.3:0/5 86400"} {
		if fence("f", address) == nil {
			t.Errorf("the address %q is accepted", address)
		}
	}
	if fence("g", "10.0.0.3:0/99") == nil {
		t.Error("a client of another cluster is accepted")
	}
	if got := notes(); got != "" {
		t.Errorf("ceph has run with %q", got)
	}
	must.Succeed(t, fence("f", "[fd00::3]:0/99"))
	got := notes()
	if !strings.HasPrefix(got, "--id=fencer ") || !strings.HasSuffix(got, " blocklist add [fd00::3]:0/99") {
		t.Errorf("ceph has run with %q", got)
	}
}
