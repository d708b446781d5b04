//go:build linux

package packages

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ostor/integration/internal/transcript"
)

// TestMinIOGuides follows both guides for moving from a real MinIO under systemd to ostor. First it
// imports MinIO's drive, and goes back to MinIO. Then it copies from the running server.
func TestMinIOGuides(t *testing.T) {
	begin(t)
	m := newMachine(t, built(t, debFile))
	m.installMinIO()
	m.Run("apt install ./" + debFile)
	root := keys{"admin", "minio-password"}
	// checkAll checks that the root user, a user and a service account of MinIO can all read the
	// objects and versions at an address.
	checkAll := func(address string) {
		t.Helper()
		for _, k := range []keys{root, {"web", "web-password"}, {"backup", "backup-password"}} {
			alias := "MC_HOST_s=http://" + k.access + ":" + k.secret + "@" + address + " "
			contains(t, m.Run(alias+"mc cat s/photos/hello.txt"), "hello")
			contains(t, m.Run(alias+"mc ls --versions s/invoices"), "v2 PUT hello.txt")
		}
	}

	// Let ostor import MinIO's drive, and reboot. ostor must then serve in MinIO's place.
	r := m.reader()
	r.Follow("minio-drive.md", "Check the drive")
	r.Follow("minio-drive.md", "Start ostor on the drive")
	r.Await(transcript.Read(t, "minio-drive.md", "See that everything has arrived")[0]...)
	contains(t, m.Run("journalctl -u ostor"), "the import is complete")
	m.Reboot()
	m.AwaitUnit("ostor", "SubState=running")
	m.WantUnit("minio", "ActiveState=inactive")
	checkAll(localS3)
	u := m.user(localS3, root)
	if got := u.status("GET", "/minio/health/live"); got != http.StatusOK {
		t.Errorf("MinIO's health check answers %d", got)
	}
	u.put("photos", "only-in-ostor")
	contains(t, m.Run("MC_HOST_s=http://admin:minio-password@"+localS3+" mc admin user list s"), "web")
	// The backup units must find the imported store too, although they do not name its directory.
	m.Run("install -d -o ostor -g ostor -m 700 /backup/ostor")
	m.Append(settings, "backup-dir: /backup/ostor", "backup-contents: true")
	m.Run("systemctl start ostor-backup")

	r.Follow("minio-drive.md", "Go back to MinIO")
	m.Run("MC_HOST_s=http://" + localS3 + " mc ready s")
	checkAll(localS3)

	// For the second guide, this machine plays both MinIO's host and the new host of ostor.
	const old = "127.0.0.1:9100"
	// Remove the imported store and ostor's settings, move MinIO to the port 9100, and start an
	// empty ostor.
	m.Run("umount /var/lib/ostor/data; rm -r /var/lib/ostor /etc/systemd/system/ostor.service.d; : >"+settings,
		"sed -i /ostor/d /etc/fstab; sed -i 's/:9001/:9101 --address :9100/' /etc/default/minio",
		"systemctl daemon-reload; systemctl restart minio || { journalctl -u minio; false; }; systemctl start ostor",
		"MC_HOST_s=http://"+old+" mc ready s")
	r = m.reader().Fill("minio.example.com:9000", old)
	r.Follow("migration.md", "Export MinIO's users")
	r.Follow("migration.md", "Give the command its keys")
	r.Follow("migration.md", "See what will be copied")

	// The copy runs until Ctrl-C, so run it in the background. When it has caught up, pause it,
	// upload one more object, and interrupt it. The page shows the rest of its output in the
	// section "Switch over".
	follow := transcript.Read(t, "migration.md", "Copy")[0][0]
	follow.Command = "env --default-signal=INT " + follow.Command + ` --every 1h >log 2>&1 &
		until grep -q 'has everything' log; do kill -0 $!; sleep 0.1; done
		kill -STOP $!; mc cp -q /hello.txt old/photos/late.txt >/dev/null; kill -INT $!; kill -CONT $!
		wait $!; cat log`
	follow.Shown += blocksAsWritten(t, "migration.md", "Switch over")[0]
	r.Type(follow)
	r.Follow("migration.md", "Switch over")
	checkAll(localS3)

	// After a migration that copies from the running MinIO, the keys of MinIO's root user must not
	// be able to manage users.
	out, _ := m.Try("MC_HOST_s=http://admin:minio-password@" + localS3 + " mc admin user list s")
	contains(t, out, "Access Denied")
}

// installMinIO sets MinIO up as its package does, and gives it the buckets and users of the guides.
func (m *machine) installMinIO() {
	m.t.Helper()
	for _, program := range []string{"minio", "mc"} {
		m.Copy(filepath.Join(os.Getenv("OSTOR_MINIO"), program), "/usr/local/bin")
	}
	m.Append("/etc/default/minio", `MINIO_VOLUMES="/mnt/data"`, `MINIO_OPTS="--console-address :9001"`,
		"MINIO_ROOT_USER=admin", "MINIO_ROOT_PASSWORD=minio-password", "MINIO_UPDATE=off")
	m.Append("/etc/systemd/system/minio.service", "[Service]", "Type=notify", "User=minio-user",
		"EnvironmentFile=/etc/default/minio", "ExecStart=/usr/local/bin/minio server $MINIO_OPTS $MINIO_VOLUMES",
		"[Install]", "WantedBy=multi-user.target")
	m.Run("useradd --system minio-user; install -d -m 750 -o minio-user -g minio-user /mnt/data",
		"systemctl enable --now minio", strings.Join([]string{
			"export MC_HOST_s=http://admin:minio-password@" + localS3,
			"mc ready s; mc mb s/photos s/invoices; mc version enable s/invoices; echo hello >/hello.txt",
			"for bucket in photos invoices invoices; do mc cp /hello.txt s/$bucket/; done",
			"mc admin user add s web web-password; mc admin policy attach s readwrite --user web",
			"mc admin user svcacct add s web --access-key backup --secret-key backup-password",
		}, "\n"))
}
