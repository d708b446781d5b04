//go:build linux

package packages

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"
)

// commands returns the lines of the first code block below a heading of docs/install.md.
func commands(t *testing.T, heading string) []string {
	t.Helper()
	page, err := os.ReadFile("../../docs/install.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, ok := strings.Cut(string(page), "\n## "+heading+"\n")
	parts := strings.SplitN(section, "```\n", 3)
	if !ok || len(parts) < 3 {
		t.Fatalf("docs/install.md has no commands below %q", heading)
	}
	return strings.Split(strings.TrimSpace(parts[1]), "\n")
}

// built returns a file in dist that `make packages image` has built for this machine.
func built(t *testing.T, pattern string) string {
	t.Helper()
	if os.Getenv("OSTOR_PACKAGES") == "" {
		t.Skip("needs packages and root: run `make packages-test`")
	}
	found, err := filepath.Glob("../../dist/" + pattern)
	if err != nil || len(found) != 1 {
		t.Fatalf("dist has %q for %s, want one: %v", found, pattern, err)
	}
	return found[0]
}

// install copies a package into a root, and runs the commands of a section of docs/install.md.
func install(t *testing.T, file, heading string) (*root, keys) {
	t.Helper()
	r := newRoot(t)
	r.host("cp", file, r.dir)
	lines := commands(t, heading)
	begin := time.Now()
	for _, line := range lines[:len(lines)-2] {
		r.run(line)
	}
	console := freeAddress(t)
	config := "listen: " + r.listen + "\nconsole: " + console + "\ndefault-buckets: [first]\n"
	r.write("etc/ostor/ostor.yaml", config, 0o644) // port 9000 may be in use here
	r.run(lines[len(lines)-2])
	k := parseKeys(t, r.run(lines[len(lines)-1]))
	signIn(t, "http://"+console, k, begin)
	if strings.Contains(r.out.String(), k.secret) {
		t.Error("the log has the secret key")
	}
	put(t, client(r.listen, k), "first", "one")
	return r, k
}

// TestDeb, TestRPM, TestImage and TestClone run one after the other, because they measure times.
func TestDeb(t *testing.T) {
	r, k := install(t, built(t, "ostor_*_"+runtime.GOARCH+".deb"), "Debian and Ubuntu")
	if log := r.read("systemctl.log"); strings.Contains(log, "start") || strings.Contains(log, "enable") {
		t.Errorf("the installation starts services:\n%s", log)
	}
	if out := r.run("ostor-ctl --version; ostor-s3gw --version"); strings.Count(out, " version ") != 2 {
		t.Errorf("versions: %s", out)
	}

	// The service that the backup's timer starts, with the settings of docs/repair.md.
	r.run("install -d -o ostor -g ostor -m 700 /backup/ostor")
	r.write("etc/ostor/ostor.yaml", r.read("etc/ostor/ostor.yaml")+"backup-dir: /backup/ostor\nbackup-keep: 30d\n",
		0o644)
	if out := r.once("ostor-backup.service"); !strings.Contains(out, "1 name server, everything") {
		t.Errorf("the backup printed %s", out)
	}

	// An upgrade restarts the service, and keeps the settings.
	settings := r.read("etc/ostor/ostor.yaml")
	upgrade := exec.Command("bin/nfpm", "package", "-f", "contrib/packages/nfpm.yaml", "-p", "deb", "-t",
		filepath.Join(r.dir, "newer.deb"))
	upgrade.Dir = "../.."
	upgrade.Env = append(os.Environ(), "ARCH="+runtime.GOARCH, "STAGE=bin/packages/"+runtime.GOARCH,
		"TEXTS=bin/packages/texts", "PACKAGE_VERSION=99", "MAINTAINER=test <root@localhost>")
	if out, err := upgrade.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	r.run("apt install --yes ./newer.deb")
	if log := r.read("systemctl.log"); !strings.Contains(log, "restart ostor.service") ||
		strings.Contains(log, "stop") {
		t.Errorf("the upgrade asked for:\n%s", log)
	}
	if r.read("etc/ostor/ostor.yaml") != settings {
		t.Error("the upgrade changed the settings")
	}
	r.stop()
	r.start("ostor.service")
	check(t, client(r.listen, k), "first", "one")

	// The data survives everything.
	r.run("apt remove --yes ostor")
	r.stop()
	if log := r.read("systemctl.log"); !strings.Contains(log, "stop ostor.service") {
		t.Errorf("the removal asked for:\n%s", log)
	}
	if r.read("etc/ostor/ostor.yaml") != settings {
		t.Error("the removal removed the settings")
	}
	if out := r.run("apt purge --yes ostor"); !strings.Contains(out, "/var/lib/ostor stays") {
		t.Errorf("purge does not say what stays:\n%s", out)
	}
	if r.read("etc/ostor/ostor.yaml") != "" {
		t.Error("purge left the settings")
	}
	if out := r.run("ls /var/lib/ostor/data"); !strings.Contains(out, "volumes") {
		t.Errorf("the data is gone: %s", out)
	}
}

// TestRPM installs the rpm with Debian's rpm. Debian has no dependencies for it.
func TestRPM(t *testing.T) {
	file := built(t, "ostor-*."+map[string]string{"amd64": "x86_64", "arm64": "aarch64"}[runtime.GOARCH]+".rpm")
	r, _ := install(t, file, "Fedora, RHEL and SUSE")
	r.run("rpm -e ostor")
	r.stop()
	if log := r.read("systemctl.log"); !strings.Contains(log, "disable --now ostor.service") {
		t.Errorf("the removal asked for:\n%s", log)
	}
	if out := r.run("ls /var/lib/ostor/data /usr/bin"); !strings.Contains(out, "volumes") ||
		strings.Contains(out, "ostor-ctl") {
		t.Errorf("after the removal: %s", out)
	}
}

// TestSameBytes builds everything again in another directory, and compares the files.
func TestSameBytes(t *testing.T) {
	t.Parallel()
	sums := built(t, "SHA256SUMS")
	dir := t.TempDir()
	again := exec.Command("sh", "-c", "git ls-files -coz --exclude-standard | tar -c --null -T - | tar -x -m -C "+dir+
		" && SOURCE_DATE_EPOCH=$(git log -1 --format=%ct) && export SOURCE_DATE_EPOCH && cd "+dir+
		" && contrib/packages/build.sh all "+runtime.GOARCH)
	again.Dir = "../.."
	if out, err := again.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	check := exec.Command("sha256sum", "--check", "--quiet", "SHA256SUMS")
	check.Dir = filepath.Join(dir, "dist")
	want, err := os.ReadFile(sums)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(check.Dir, "SHA256SUMS"), want, 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := check.CombinedOutput(); err != nil {
		t.Errorf("other bytes: %v\n%s", err, out)
	}
}

// TestSignature checks the signature as docs/install.md says.
func TestSignature(t *testing.T) {
	t.Parallel()
	check := exec.Command("sh", "-ec", strings.Join(commands(t, "Check a download"), "\n"))
	check.Dir = filepath.Dir(built(t, "SHA256SUMS.sig"))
	if out, err := check.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// engine is a Podman with images and containers in a directory.
type engine struct {
	*testing.T
	dir string
}

// try runs a command for Docker with Podman. Debian's crun refuses to work when both versions of
// control groups are mounted, so it does not see the second one.
func (e *engine) try(line string) (string, error) {
	options := "--root " + e.dir + "/root --runroot " + e.dir + "/run --storage-driver vfs --cgroup-manager cgroupfs " +
		"--events-backend none"
	out, err := exec.Command("unshare", "--mount", "sh", "-c", "umount /sys/fs/cgroup/unified 2>/dev/null; "+
		strings.Replace(line, "docker ", "podman "+options+" ", 1)).CombinedOutput()
	return string(out), err
}

func (e *engine) run(line string) string {
	e.Helper()
	out, err := e.try(line)
	if err != nil {
		e.Fatalf("%s: %v\n%s", line, err, out)
	}
	return out
}

// awaitHealth waits until the container can serve.
func (e *engine) awaitHealth() {
	e.Helper()
	for end := time.Now().Add(time.Minute); ; {
		out, err := e.try("docker exec ostor ostor health")
		if err == nil {
			return
		}
		if time.Now().After(end) {
			log, _ := e.try("docker logs ostor")
			e.Fatalf("not healthy: %s\n%s", out, log)
		}
	}
}

// TestImage runs the commands of docs/install.md with Podman instead of Docker. The container uses
// the network of this host, and no control groups, because both may not work in a sandbox.
func TestImage(t *testing.T) {
	file := built(t, "ostor-*-image-"+runtime.GOARCH+".tar")
	dir, err := os.MkdirTemp("/var/tmp", "ostor") // Podman needs a short path
	if err != nil {
		t.Fatal(err)
	}
	e := engine{t, dir}
	t.Cleanup(func() {
		e.run("docker rm --force --time 10 --all")
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	listen, console := freeAddress(t), freeAddress(t)
	here := strings.NewReplacer("ostor-*-image-amd64.tar", file, "-p 9000:9000 -p 9001:9001",
		"--network host --cgroups disabled --ulimit nofile=4096:4096 --ulimit nproc=4096:4096 --read-only-tmpfs=false "+
			"--user 1234 --env OSTOR_CONSOLE="+console+" --env OSTOR_LISTEN="+listen)
	lines := commands(t, "A container")
	begin := time.Now()
	for i, line := range lines {
		out := e.run(here.Replace(line))
		switch i {
		case 1:
			e.awaitHealth()
			signIn(t, "http://"+console, keys{"admin", "choose-a-password"}, begin)
		case len(lines) - 1:
			if !strings.Contains(out, "app@example.com") {
				t.Errorf("%s printed %s", line, out)
			}
		}
	}
	c := client(listen, keys{"admin", "choose-a-password"})
	put(t, c, "pictures", "one")
	e.run("docker kill ostor")
	e.run("docker start ostor")
	e.awaitHealth()
	check(t, c, "pictures", "one")
	if log := e.run("docker logs ostor"); strings.Contains(log, "choose-a-password") {
		t.Error("the log has the password")
	}
}
