//go:build linux

package packages

import (
	"encoding/json"
	"strings"
	"testing"
	"time"
)

// TestWholeBackup runs the systemd units that back up the whole store, with a second ostor as the
// backend. Then it deletes the store, and restores it from there.
func TestWholeBackup(t *testing.T) {
	begin(t)
	const (
		continuous = "ostor-backup-continuous"
		variables  = "/etc/ostor/backup.env"
		profiles   = "/var/lib/ostor/.aws/config"
	)
	m := newMachine(t, built(t, debFile))
	u := m.firstObject(installDeb(t)...)

	// Start the second ostor, which is named "safe", and configure the backups to its bucket.
	m.Run("systemd-run --unit ostor-safe --service-type notify -E OSTOR_ROOT_USER=safe " +
		"-E OSTOR_ROOT_PASSWORD=safe-secret -E OSTOR_DEFAULT_BUCKETS=backups ostor serve /srv/safe " +
		"--listen 127.0.0.1:9100 --console 127.0.0.1:9101 --local-dir /srv/local --run-dir /run/safe")
	m.Append(settings, "backup-dir: s3://backups/ostor", "backup-contents: true", "backup-profile: safe")
	m.Append(profiles, "[profile safe]", "endpoint_url = http://127.0.0.1:9100", "aws_access_key_id = safe",
		"aws_secret_access_key = safe-secret")
	m.Append(variables, "OSTOR_BACKUP_PASSPHRASE='four words are enough'", "BACKUP_EVERY=2s",
		"AWS_EC2_METADATA_DISABLED=true")
	m.Run("chmod 600 " + variables)
	// Ignore the exit code of the status, which is not 0 if the test's disk is nearly full.
	status := func() string { return m.Run("ostor-ctl status || true") }
	contains(t, status(), "none of the whole store")

	m.Run("systemctl start ostor-backup", "systemctl start ostor-backup-verify")
	// The status must show a backup that is only seconds old.
	contains(t, status(), "s ago (")

	// systemd ignores a line that begins with "export". The backup must say so.
	m.Run("cp -p "+variables+" /root/saved.env", "sed -i 's/^OSTOR_/export &/' "+variables,
		"! systemctl start ostor-backup")
	m.AwaitJournal("ostor-backup", "systemd ignores the passphrase")
	m.Run("systemctl stop ostor-backup", "mv /root/saved.env "+variables)

	// A backup of a stopped store must fail with advice, although systemd has removed the store's
	// run directory.
	m.Run("systemctl stop ostor", "! systemctl start ostor-backup")
	m.AwaitJournal("ostor-backup", "is ostor running?")
	m.Run("systemctl stop ostor-backup", "systemctl start ostor-backup-verify ostor", "systemctl start ostor-backup")

	// Enabling the continuous backup must stop the timer. The continuous backup must survive the
	// times in which the store is stopped.
	m.Override(continuous+".service", "[Service]", "RestartSec=1")
	m.Run("systemctl enable --now ostor-backup.timer ostor-backup-verify.timer", "systemctl stop ostor",
		"systemctl enable --now "+continuous)
	m.WantUnit("ostor-backup.timer", "ActiveState=inactive")
	// Wait until the unit's command has logged something while the store is stopped.
	m.AwaitJournal(continuous, "ostor-ctl[")
	m.Run("systemctl start ostor")
	m.awaitBackup()
	m.Run("systemctl restart ostor")
	u.put("first", "two")
	m.awaitBackup()
	m.Run("systemctl start ostor-backup-verify", "systemctl stop "+continuous)
	m.WantUnit(continuous, "Result=success", "ExecMainStatus=0")

	// Lose the store, and restore it.
	m.Run("systemctl stop ostor", "rm -r /var/lib/ostor/*",
		strings.Join(commands(t, backupReference, "Where the services find secrets"), "\n")+
			"\nostor-ctl restore /var/lib/ostor/data --all",
		"systemctl start ostor "+continuous)
	u.check("first", "one")
	u.check("first", "two")
	m.awaitBackup()

	// A purge of the package must stop and disable all backup units.
	m.Run("apt purge --yes ostor")
	m.WantUnit(continuous, "ActiveState=inactive")
	m.WantUnit("ostor-backup-verify.timer", "ActiveState=inactive")
	if left := m.Run("find /etc/systemd -type l -name 'ostor*'"); left != "" {
		t.Errorf("the purge has left:\n%s", left)
	}
}

// TestServiceMakesItsBackups checks that ostor.service can make scheduled backups from within its
// systemd sandbox, and that they can be restored.
func TestServiceMakesItsBackups(t *testing.T) {
	begin(t)
	const variables = "/etc/ostor/backup.env"
	m := newMachine(t, built(t, debFile))
	u := m.firstObject(installDeb(t)...)

	// systemd ignores a line that begins with "export". With scheduled backups, the service must
	// then refuse to start, and say why.
	m.Append(variables, "export OSTOR_BACKUP_PASSPHRASE='four words are enough'")
	m.Run("install -d -o ostor -g ostor -m 700 /backup/ostor", "systemctl restart ostor")
	m.Append(settings, "backup-dir: /backup/ostor", "backup-every: 2s")
	m.Run("! systemctl restart ostor")
	m.AwaitJournal("ostor", "systemd ignores the passphrase")
	m.Run("sed -i 's/^export //' "+variables, "systemctl restart ostor")
	m.awaitBackup()

	// Lose the store. The restore must fail without the passphrase, and work with it.
	m.Run("systemctl stop ostor", "rm -r /var/lib/ostor/*", "! ostor restore /backup/ostor /var/lib/ostor/data",
		"set -a; . "+variables+"; ostor restore /backup/ostor /var/lib/ostor/data", "systemctl start ostor")
	u.check("first", "one")
	m.awaitBackup()
}

// TestStartWhileTheBackupsHang checks that the service starts although its backup directory is on a
// FUSE mount that never answers. No unit may name that path, because systemd itself would hang on
// it.
func TestStartWhileTheBackupsHang(t *testing.T) {
	begin(t)
	m := newMachine(t, built(t, debFile))
	u := m.firstObject(installDeb(t)...)
	m.Append(settings, "backup-dir: /backup/ostor", "backup-every: 2s")

	// The script /hang mounts a FUSE file system on /backup, and never answers its requests.
	m.Append("/hang", "exec 9<>/dev/fuse",
		"mount -icn -t fuse -o fd=9,rootmode=40000,user_id=0,group_id=0,allow_other hang /backup", "sleep infinity")
	m.Run("mkdir -p /backup", "test -e /dev/fuse || mknod /dev/fuse c 10 229", "systemd-run --unit hang sh -e /hang",
		"until grep -q ' /backup ' /proc/mounts; do sleep 0.1; done", "! timeout 1 ls /backup")
	m.Run("systemctl restart ostor")
	u.check("first", "one")
	m.Run("systemctl stop ostor", "systemctl stop hang")
}

// awaitBackup waits for a whole-store backup that begins after the call.
func (m *machine) awaitBackup() {
	m.t.Helper()
	called := time.Now()
	await(m.t, "a new backup", func() (string, bool) {
		out, _ := m.Try("ostor-ctl status --json 2>/dev/null")
		return out, hasBackupAfter(out, called)
	})
}

// hasBackupAfter reports whether the output of ostor status --json shows a backup that is newer
// than t.
func hasBackupAfter(statusJSON string, t time.Time) bool {
	var status struct{ Backup struct{ Time time.Time } }
	return json.Unmarshal([]byte(statusJSON), &status) == nil && status.Backup.Time.After(t)
}
