package serve

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"ostor/fsbackend"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

const (
	// acceptUnsafe is the flag with which the operator accepts a mount that ostor regards as
	// unsafe.
	acceptUnsafe = "--accept-unsafe-mount"

	// unknownType is a mount option that makes sshfs report another type of file system. The mount
	// then stands for a file system that caches listings, and whose type ostor does not know.
	unknownType = "subtype=unheardof"
)

// storeOn returns a store on a host's mount. Its leases are short, so that takeovers in the tests
// are quick.
func storeOn(t *testing.T, mount string) *rig.Store {
	s := rig.NewSmallStore(t, "OSTOR_PROFILE=fast")
	s.Dir = filepath.Join(mount, "store")
	return s
}

// twoHostsOnSSHFS returns the store as two hosts see it. Both mount the same directory with sshfs,
// and cache its listings for five minutes. sshfs talks to a local SFTP server through a pipe.
func twoHostsOnSSHFS(t *testing.T, options ...string) (first, second *rig.Store) {
	longtest.Only(t, "it mounts file systems and waits for leases")
	if _, err := exec.LookPath("sshfs"); err != nil || os.Geteuid() != 0 {
		t.Skip("it needs root, and the Debian packages sshfs and openssh-sftp-server")
	}
	disk := t.TempDir()
	ssh := filepath.Join(t.TempDir(), "ssh")
	must.Succeed(t, os.WriteFile(ssh, []byte("#!/bin/sh\nexec /usr/lib/openssh/sftp-server\n"), 0o700))
	options = append(options, "dcache_timeout=300", "ssh_command="+ssh)
	mount := func() *rig.Store {
		point := t.TempDir()
		harness.Start(t, exec.Command("sshfs", "-f", "-o", strings.Join(options, ","), "localhost:"+disk, point),
			syscall.SIGKILL)
		t.Cleanup(func() { _ = syscall.Unmount(point, syscall.MNT_DETACH) })
		rig.Wait.Until(t, "the mount", func() bool {
			return strings.HasPrefix(fsbackend.TypeOf(point), "fuse.")
		})
		return storeOn(t, point)
	}
	return mount(), mount()
}

// awaitStatus waits until ostor status exits with the given code, and prints all the given phrases.
func awaitStatus(t *testing.T, h *rig.Store, code int, words ...string) {
	t.Helper()
	rig.Wait.Every(time.Second).For(t, "the status", func() error {
		out, err := harness.Output(h.Command("ostor", "status"))
		if missing := missingIn(out, words); harness.ExitCode(err) != code || missing != "" {
			return fmt.Errorf("want the exit code %d and %q, got: %s", code, missing, out)
		}
		return nil
	})
}

// missingIn returns the first of the phrases that text does not contain, or "" if it has all. Line
// breaks in text count as spaces.
func missingIn(text string, phrases []string) string {
	text = strings.Join(strings.Fields(text), " ")
	for _, p := range phrases {
		if !strings.Contains(text, p) {
			return p
		}
	}
	return ""
}

// wantLogged fails the test unless the log of a process has all the phrases.
func wantLogged(t *testing.T, p *harness.Process, phrases ...string) {
	t.Helper()
	if missing := missingIn(p.Log(), phrases); missing != "" {
		t.Errorf("the log lacks %q:\n%s", missing, p.Log())
	}
}

// TestStoreInMemory puts a store on a file system in memory. ostor serve must only log a remark
// about that, while an agent must report the mount as unsafe.
func TestStoreInMemory(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "it starts an agent")
	dir, err := os.MkdirTemp("/dev/shm", "ostor")
	must.Succeed(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	h := storeOn(t, dir)

	const well, degraded = 0, 1 // the exit codes of ostor status
	server := h.Serve().Server
	awaitStatus(t, h, well, "All is well")
	server.Stop()
	if log := server.Log(); strings.Count(log, "a reboot loses the data") != 1 || strings.Contains(log, "not safe") {
		t.Errorf("want one line about the reboot:\n%s", log)
	}

	agent := h.Start("ostor-agentd", "--gateway", harness.FreeAddress(t))
	awaitStatus(t, h, degraded, "is not safe: the file system is in memory, so a reboot loses the data")
	agent.Stop()
	if n := strings.Count(agent.Log(), "the mount is not safe"); n != 1 {
		t.Errorf("the agent and its services warn %d times, want once:\n%s", n, agent.Log())
	}
}

// TestUnsafeMountUntilAccepted serves a store on a mount that caches listings. Until the operator
// accepts the mount, the status must report a problem, and a takeover must be refused. The log must
// warn both before and after that.
func TestUnsafeMountUntilAccepted(t *testing.T) {
	t.Parallel()
	first, second := twoHostsOnSSHFS(t)
	const well, degraded = 0, 1 // the exit codes of ostor status
	server := first.Serve().Server
	awaitStatus(t, first, degraded, "sshfs caches listings", "dir_cache=no", acceptUnsafe)
	wantLogged(t, server.Process, "the mount is not safe", "two owners")

	taker := harness.Start(t, second.ServeCommand("--takeover"), syscall.SIGKILL)
	if _, err := taker.WaitServed(rig.Timeout); err == nil {
		t.Fatal("the second host has taken over")
	}
	<-taker.Ended()
	wantLogged(t, taker, "a takeover is not safe", "dir_cache=no")

	server.Stop()
	server = first.Serve(acceptUnsafe).Server
	awaitStatus(t, first, well, "All is well")
	wantLogged(t, server.Process, "the mount is not safe", "two owners")
}

// TestTakeoverOnCachedListings takes over a store from a running server, on mounts that cache
// listings. The new server must have each object that the old one has acknowledged, and the old
// server must exit.
func TestTakeoverOnCachedListings(t *testing.T) {
	t.Parallel()
	// A takeover is allowed if the operator accepts the mount, or if ostor does not know its type.
	// The field options has mount options for sshfs, and flags has flags for ostor.
	for name, c := range map[string]struct {
		options, flags []string
		warning        string
	}{
		"accepted": {nil, []string{acceptUnsafe}, "the mount is not safe"},
		"unknown":  {[]string{unknownType}, nil, "untested on this file system"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			first, second := twoHostsOnSSHFS(t, c.options...)
			old := first.Serve(c.flags...).Server.Process
			first.Put("/bucket", "")
			first.Put("/bucket/before", "")

			second.Serve(append(c.flags, "--takeover")...)
			if _, err := first.Try(http.StatusOK, harness.Request{Method: "PUT", URL: "/bucket/after"}); err == nil {
				t.Error("the old server has acknowledged a PUT after the takeover")
			}
			second.Get("/bucket/before")
			rig.Wait.Until(t, "the end of the old server", func() bool { return !old.Running() })
			wantLogged(t, old, c.warning)
		})
	}
}

// TestAgentsFindCachedListings runs two agents on a mount whose type ostor does not know. They must
// notice by themselves that it caches directory listings. The status must report that, although the
// operator has accepted the mount.
func TestAgentsFindCachedListings(t *testing.T) {
	t.Parallel()
	first, second := twoHostsOnSSHFS(t, unknownType)
	first.Init()
	for _, h := range []*rig.Store{first, second} {
		h.Start("ostor-agentd", "--gateway", harness.FreeAddress(t), acceptUnsafe)
	}
	rig.Wait.Every(time.Second).Until(t, "the problem", func() bool {
		out, _ := harness.Output(second.Command("ostor", "status", "--json"))
		return strings.Contains(out, "a service could get two owners")
	})
}
