//go:build linux

package packages

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"ostor/integration/internal/releases"
	"ostor/integration/internal/rig"
	"ostor/integration/internal/transcript"
)

// TestImage runs the commands of docs/install.md for a container. Then it changes the owners and
// modes of the volume's files, as people and Kubernetes do. The image must still start on that
// volume.
func TestImage(t *testing.T) {
	begin(t)
	e := newEngine(t)
	u := e.followGuide()
	u.signIn(localConsole)
	u.put("pictures", "one")

	// The object must survive a kill of the container.
	e.run("docker kill ostor")
	e.run("docker wait ostor")
	e.run("docker start ostor")
	e.awaitHealth().check("pictures", "one")
	if strings.Contains(e.run("docker logs ostor"), u.secret) {
		t.Error("the log has the password")
	}
	volume := e.volume()
	if sockets := onHost(t, "find", volume, "-type", "s"); sockets != "" {
		t.Errorf("the volume has sockets:\n%s", sockets)
	}

	// The field change is a script that runs in the volume, and the field options is added to
	// docker run.
	for _, c := range []struct{ name, change, options string }{
		{"fsGroup", "chgrp -R 2000 . && chmod -R g+rwX . && find . -type d -exec chmod g+s {} +", "--group-add 2000"},
		{"all rights", "chmod -R 777 .", ""},
		{"a copy without modes", "cp -r --no-preserve=mode . ../copy && find . -mindepth 1 -delete && " +
			"cp -r --no-preserve=mode ../copy/. . && chown -R 791 .", ""},
		{"another user", "chown -R 4321:4321 .", "--user 4321:4321"},
	} {
		t.Log(c.name)
		e.remove()
		onHost(t, "sh", "-ec", "cd "+volume+" && "+c.change)
		u = e.start(c.options)
		u.check("pictures", "one")
		u.put("pictures", c.name)
		contains(t, e.run("docker exec ostor ostor-s3-admin query-users"), "app@example.com")
	}
}

// TestImageWithAnyUser starts the image as OpenShift does: with a user that the image does not
// know, in the group 0.
func TestImageWithAnyUser(t *testing.T) {
	begin(t)
	u := newEngine(t).install(built(t, imageFile), "--user 1000650000:0")
	u.put("pictures", "one")
	u.check("pictures", "one")
}

// TestImageRepairsItself starts the image with the two backup variables of contrib/compose.yaml,
// and deletes all pool files. The next container must still serve the object, from its backup.
func TestImageRepairsItself(t *testing.T) {
	begin(t)
	const options = "-v ostor-backup:/backup -e OSTOR_BACKUP_DIR=/backup -e OSTOR_BACKUP_EVERY=1s"
	e := newEngine(t)
	e.install(built(t, imageFile), options).put("pictures", "one")
	stored := time.Now()
	await(t, "a backup", func() (string, bool) {
		out, _ := e.try("docker exec ostor ostor status --json 2>/dev/null")
		return out, hasBackupAfter(out, stored)
	})
	e.remove()
	contains(t, onHost(t, "find", e.volume(), "-name", "pool-*", "-print", "-delete"), "pool-")
	e.start(options).check("pictures", "one")
}

// TestImageUpgrade starts the current image on a volume that the image of each release has written.
// The old container is killed, so that the image of 0.2.0 leaves its sockets on the volume.
func TestImageUpgrade(t *testing.T) {
	begin(t)
	fromEachRelease(t, upgradeImage)
}

// upgradeImage stores an object with the image of the release r, and reads it with the current
// image. In between, it opens the files to their group, as Kubernetes does.
func upgradeImage(t *testing.T, r releases.Release) {
	e := newEngine(t)
	e.lines = forAllReleases(e.lines)
	const noOptions = ""
	e.install(released(t, r, imageFile), noOptions).put("pictures", "one")
	e.run("docker kill ostor")
	e.remove()
	onHost(t, "chmod", "-R", "g+rwX", e.volume())
	e.run("docker load -i " + built(t, imageFile))
	e.start(noOptions).check("pictures", "one")
	contains(t, e.run("docker exec ostor ostor-s3-admin query-users"), "app@example.com")
}

// engine is a Podman that keeps its images, volumes and containers in a directory of the test. It
// runs commands that are written for Docker.
type engine struct {
	*testing.T
	dir string

	// lines has the four commands for a container in docs/install.md: docker load, docker run,
	// ostor status and ostor account create.
	lines []string
}

// newEngine returns an engine without images. At the end of the test, its containers and its
// directory are removed.
func newEngine(t *testing.T) *engine {
	t.Helper()
	dir, err := os.MkdirTemp("/var/tmp", "ostor") // Podman needs a short path.
	if err != nil {
		t.Fatal(err)
	}
	e := &engine{t, dir, commandsOf(slices.Concat(transcript.Read(t, "install.md", "A container")...))}
	t.Cleanup(func() {
		if t.Failed() {
			log, _ := e.try("docker logs ostor")
			t.Log(log)
		}
		e.run("docker rm --force --time 60 --all")
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return e
}

// followGuide starts the image as docs/install.md says, and compares the output. It returns a
// client of the container.
func (e *engine) followGuide() (u user) {
	e.Helper()
	transcript.NewReader(e.T, func(s transcript.Step) (string, error) {
		if !strings.HasPrefix(s.Command, "docker run ") {
			return e.try("cd " + filepath.Dir(built(e.T, imageFile)) + " && " + s.Command)
		}
		// Adapt docker run to the test's sandbox. Then wait until the container is healthy, because
		// the manual's next command needs that.
		out := e.run(e.inSandbox(s.Command, ""))
		u = e.awaitHealth()
		return out, nil
	}).Fill("amd64", runtime.GOARCH).Follow("install.md", "A container")
	return u
}

// install loads and starts an image with the commands of docs/install.md, and creates the account
// of that page. It does not compare the output, so it also works for older images.
func (e *engine) install(image, options string) user {
	e.Helper()
	const loadLine, createAccountLine = 0, 3
	e.run("cd " + filepath.Dir(image) + " && " + e.lines[loadLine])
	u := e.start(options)
	contains(e.T, e.run(e.lines[createAccountLine]), "app@example.com")
	return u
}

// start runs a new container with the command of docs/install.md and additional options, and
// returns a client when the container is healthy.
func (e *engine) start(options string) user {
	e.Helper()
	const runLine = 1
	e.run(e.inSandbox(e.lines[runLine], options))
	return e.awaitHealth()
}

// inSandbox adapts a docker run command to the test's sandbox, and adds options to it. The
// container gets no published ports and no control groups, because these may not work in a sandbox.
// Podman is also told to behave like Docker, where --read-only leaves no writable /run and /tmp.
func (e *engine) inSandbox(command, options string) string {
	e.Helper()
	const ports = "-p 9000:9000 -p 9001:9001"
	contains(e.T, command, ports)
	return strings.Replace(command, ports, "--network none --cgroups disabled --ulimit nofile=4096:4096 "+
		"--ulimit nproc=4096:4096 --read-only-tmpfs=false --cap-drop ALL "+options, 1)
}

// awaitHealth waits until the container can serve, and returns a client with the keys from
// docs/install.md.
func (e *engine) awaitHealth() user {
	e.Helper()
	var pid int
	await(e.T, "a healthy container", func() (string, bool) {
		out, err := e.try("docker exec ostor ostor health")
		pid, _ = strconv.Atoi(strings.TrimSpace(e.run("docker inspect --format '{{.State.Pid}}' ostor")))
		if pid == 0 {
			e.Fatal("the container has ended")
		}
		return out, err == nil
	})
	return user{e.T, rig.TransportOf(pid), localS3, keys{"admin", "choose-a-password"}}
}

// remove stops the container and removes it. Its volume stays.
func (e *engine) remove() {
	e.Helper()
	e.run("docker rm --force --time 60 ostor")
}

// volume returns the directory of the volume on this host.
func (e *engine) volume() string {
	e.Helper()
	return strings.TrimSpace(e.run("docker volume inspect --format '{{.Mountpoint}}' ostor-data"))
}

// try runs a Docker command with Podman, and returns its output and its error. It hides the mount
// of cgroup v2, because Debian's crun refuses to work when both versions of control groups are
// mounted.
func (e *engine) try(line string) (string, error) {
	options := "--root " + e.dir + "/root --runroot " + e.dir + "/run --storage-driver vfs --cgroup-manager cgroupfs " +
		"--events-backend none --log-level error "
	out, err := exec.Command("unshare", "--mount", "sh", "-c", "umount /sys/fs/cgroup/unified 2>/dev/null; "+
		strings.Replace(line, "docker ", "podman "+options, 1)).CombinedOutput()
	return string(out), err
}

// run runs a Docker command that must succeed, and returns its output.
func (e *engine) run(line string) string {
	e.Helper()
	out, err := e.try(line)
	if err != nil {
		e.Fatalf("%s: %v\n%s", line, err, out)
	}
	return out
}
