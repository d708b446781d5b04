package ctl

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"ostor/discovery"
	"ostor/fsbackend"
)

// TestSettings checks that get-settings prints the defaults, and that put-settings refuses wrong
// arguments and stores right ones. The store is named by an argument or by OSTOR_MOUNT.
func TestSettings(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("OSTOR_MOUNT", "")
	run := func(args ...string) (string, error) {
		var out strings.Builder
		cmd := root()
		cmd.SilenceErrors = true
		cmd.SilenceUsage = true
		cmd.SetOut(&out)
		cmd.SetArgs(args)
		err := cmd.Execute()
		return out.String(), err
	}
	if out, err := run("put-settings", dir, "ostor.sigv2.enabled=0"); err == nil ||
		!strings.Contains(err.Error(), "is not an ostor directory") {
		t.Errorf("an empty directory: %s, %v", out, err)
	}
	fsys, err := fsbackend.NewOS(dir)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := discovery.CreateVolume(fsys, discovery.VolumeSpec{Names: 1, Objects: 1}); err != nil {
		t.Fatal(err)
	}

	// all returns the expected output: the defaults, but with the given values of
	// ostor.default_cors.enabled and ostor.sigv2.enabled.
	all := func(cors, sigV2 int) string {
		return fmt.Sprintf(" OS.max_count=100\n OS.max_size=1000\n cfg.autosplit.enabled=0\n"+
			" cfg.autosplit.max_active=1\n"+
			" ostor.abandoned_uploads.seconds=0\n"+
			" ostor.any_storage_class.enabled=0\n ostor.balance.enabled=1\n"+
			" ostor.block_public_access.enabled=0\n ostor.bucket_logs.seconds=300\n"+
			" ostor.default_cors.enabled=%d\n ostor.encryption.enabled=0\n"+
			" ostor.events.max_waiting=1000000\n ostor.lifecycle.day_seconds=86400\n"+
			" ostor.local_issuers.enabled=0\n ostor.local_replication.enabled=0\n ostor.self_service.enabled=1\n"+
			" ostor.self_service.max_policies=1000\n ostor.self_service.max_users=1000\n"+
			" ostor.sigv2.enabled=%d\n ostor.unsigned_management.enabled=0\n ostor.usage.days=92\n"+
			" ostor.usage.enabled=1\n", cors, sigV2)
	}
	if out, err := run("get-settings", dir); err != nil || out != all(1, 1) {
		t.Errorf("defaults: %q, %v", out, err)
	}

	// These lack the directory or the setting, or have a malformed or unknown setting.
	for _, args := range [][]string{nil, {dir}, {"ostor.sigv2.enabled=0"}, {dir, "ostor.sigv2.enabled"},
		{dir, "ostor.sigv2.enabled=maybe"}, {dir, "sigv2=0"}, {dir, "ostor.sigv2.enabled=0", "x"},
		{dir, "gen.paxos.lease_tout=5000"}} {
		if out, err := run(append([]string{"put-settings"}, args...)...); err == nil {
			t.Errorf("%q is accepted: %s", args, out)
		}
	}
	if out, err := run("put-settings", dir, "ostor.sigv2.enabled=0"); err != nil || out != all(1, 0) {
		t.Errorf("%q, %v", out, err)
	}
	t.Setenv("OSTOR_MOUNT", dir)
	out, err := run("put-settings", "ostor.default_cors.enabled=0", "ostor.sigv2.enabled=1")
	if err != nil || out != all(0, 1) {
		t.Errorf("%q, %v", out, err)
	}
	var m map[string]string
	out, err = run("get-settings", "--json")
	if err != nil || json.Unmarshal([]byte(out), &m) != nil || len(m) != len(discovery.KnownSettings) ||
		m["ostor.default_cors.enabled"] != "0" || m["ostor.sigv2.enabled"] != "1" {
		t.Errorf("%q, %v", out, err)
	}
}
