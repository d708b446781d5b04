//go:build linux

package packages

import (
	"strings"
	"testing"
)

// TestSettingsOfNewHost lets a host join a cluster whose settings need secret files. The first host
// also has a setting of its own, which the status must report as a difference.
func TestSettingsOfNewHost(t *testing.T) {
	begin(t)
	s := newFleet(t, 2)
	one, two := s.hosts[0], s.hosts[1]
	const (
		writeKey   = "echo the-key-of-the-backups | install -o ostor -m 600 /dev/stdin /etc/ostor/backup.key"
		writeToken = "echo OSTOR_AUDIT_TOKEN=hush | install -m 600 /dev/stdin /etc/ostor/agentd.env"
	)
	one.Append(settings, "website-domain: web.example.com")
	one.Run(writeToken, smallCluster, "install -d -o ostor /mnt/cluster/backup")
	const set = "ostor config set backup-dir=/mnt/cluster/backup backup-every=1h " +
		"backup-key-file=/etc/ostor/backup.key audit-webhook=http://127.0.0.1:9/ metrics=9110"

	// The command must refuse settings that cannot work: a missing key file, and a port that is in
	// use.
	one.Refuses(set, "/etc/ostor/backup.key")
	one.Refuses("ostor config set metrics=9000", "in use for S3")

	// With the key file, the settings are accepted, and wait for a restart. They name an audit
	// webhook that does not exist, so unset the webhook for the restart, and set it again
	// afterwards.
	one.Run(writeKey, set)
	one.awaitStatus("waits for a restart of host host1")
	one.Run("ostor config unset audit-webhook", "ostor cluster restart", set)

	// A single attempt to join must name all that is missing, and must change nothing.
	refusal, _ := two.Try(joinCommand)
	contains(t, refusal, "this host lacks /etc/ostor/backup.key")
	contains(t, refusal, "the secret audit-token")
	one.awaitHosts("host1 up replica")

	// With the files of the backup key and the audit token, the second host can join. The command
	// must advise how to remove the difference between the settings of the hosts.
	one.Run("ostor config unset audit-webhook")
	contains(t, two.Run(writeKey, writeToken, joinCommand), "ostor config set website-domain=web.example.com")
	contains(t, two.Run("ostor config | tr -s ' '"), "metrics 10.0.0.2:9110 cluster")
	two.awaitStatus("website-domain is web.example.com on host host1, but not set on host host2")
	two.Run("ostor config set website-domain=web.example.com", "ostor cluster restart")
	two.awaitStatus("All is well.")

	// Commands and running servers must use the cluster-wide settings too.
	two.Run("ostor config set log=debug", "ostor backup --list")
	await(t, "the log level", func() (string, bool) {
		out, _ := one.Try("journalctl -u ostor-agentd --since -15s")
		return out, strings.Contains(out, "reloaded the settings")
	})

	// The audit log must have the changes, and the store's control files must not have the token.
	audit := two.Run("ostor audit")
	contains(t, audit, "backup-every")
	two.Run("! grep -r hush " + sharedStore + "/control")
}
