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
	acceptUnsafe = "--accept-unsafe-mount"
	// unknownType is a mount option that hides the type of sshfs. ostor then sees an unknown file
	// system that caches listings.
	unknownType = "subtype=unheardof"
)

// storeOn returns the store on a host's mount. Its leases are short, because tests take it over.
func storeOn(t *testing.T, mount string) *rig.Store {
	s := rig.NewSmallStore(t, "OSTOR_PROFILE=fast")
	s.Dir = filepath.Join(mount, "store")
	return s
}

// twoHostsOnSSHFS returns hosts that mount one directory, and cache its listings for five minutes.
// sshfs talks to the SFTP server through a pipe.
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

// awaitStatus waits until ostor status has an exit code, and prints some words.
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

// missingIn returns the first phrase that a text lacks. It ignores how the text's lines are
// wrapped.
func missingIn(text string, phrases []string) string {
	text = strings.Join(strings.Fields(text), " ")
	for _, p := range phrases {
		if !strings.Contains(text, p) {
			return p
		}
	}
	return ""
}

func wantLogged(t *testing.T, p *harness.Process, phrases ...string) {
	t.Helper()
	if missing := missingIn(p.Log(), phrases); missing != "" {
		t.Errorf("the log lacks %q:\n%s", missing, p.Log())
	}
}

// TestStoreInMemory checks that one process may keep its store in memory, and a cluster may not.
func TestStoreInMemory(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "it starts an agent")
	dir, err := os.MkdirTemp("/dev/shm", "ostor")
	must.Succeed(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	h := storeOn(t, dir)

	server := h.Serve().Server
	awaitStatus(t, h, 0, "All is well")
	server.Stop()
	if log := server.Log(); strings.Count(log, "a reboot loses the data") != 1 || strings.Contains(log, "not safe") {
		t.Errorf("want one line about the reboot:\n%s", log)
	}

	agent := h.Start("ostor-agentd", "--gateway", harness.FreeAddress(t))
	awaitStatus(t, h, 1, "is not safe: the file system is in memory, so a reboot loses the data")
	agent.Stop()
	if n := strings.Count(agent.Log(), "the mount is not safe"); n != 1 {
		t.Errorf("the agent and its services warn %d times, want once:\n%s", n, agent.Log())
	}
}

func TestUnsafeMountUntilAccepted(t *testing.T) {
	t.Parallel()
	first, second := twoHostsOnSSHFS(t)
	server := first.Serve().Server
	awaitStatus(t, first, 1, "sshfs caches listings", "dir_cache=no", acceptUnsafe)
	wantLogged(t, server.Process, "the mount is not safe", "two owners")

	taker := harness.Start(t, second.ServeCommand("--takeover"), syscall.SIGKILL)
	if _, err := taker.WaitServed(rig.Timeout); err == nil {
		t.Fatal("the second host has taken over")
	}
	<-taker.Ended()
	wantLogged(t, taker, "a takeover is not safe", "dir_cache=no")

	server.Stop()
	server = first.Serve(acceptUnsafe).Server
	awaitStatus(t, first, 0, "All is well")
	wantLogged(t, server.Process, "the mount is not safe", "two owners")
}

// TestTakeoverOnCachedListings takes a store over from a running server, on mounts that cache
// listings. The new server must have each object that the old one has acknowledged, and the old one
// must end.
func TestTakeoverOnCachedListings(t *testing.T) {
	t.Parallel()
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

// TestAgentsFindCachedListings checks that the status reports cached listings once the agents have
// observed them, whatever the settings say.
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
