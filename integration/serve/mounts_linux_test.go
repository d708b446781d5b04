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

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/fsbackend"
	"ostor/integration/internal/harness"
	"ostor/integration/programs"
	"ostor/internal/testkit/longtest"
)

const (
	mountPatience = 3 * time.Minute
	acceptUnsafe  = "--accept-unsafe-mount"
	// unknownType makes sshfs stand for a file system that caches listings, and that ostor
	// does not know.
	unknownType = "subtype=unheardof"
)

// mountHost runs the real program on its own mount of a store.
type mountHost struct {
	t          *testing.T
	bin, local string
	mount      string
}

func newMountHost(t *testing.T, mount string) *mountHost {
	bin, err := programs.Build("ostor/cmd/ostor")
	harness.Must(t, err)
	return &mountHost{t: t, bin: bin, local: harness.ShortDir(t), mount: mount}
}

// twoHostsOnSSHFS returns hosts that mount one directory, and cache its listings for five minutes.
// sshfs talks to the SFTP server through a pipe.
func twoHostsOnSSHFS(t *testing.T, options ...string) (first, second *mountHost) {
	longtest.Only(t, "it mounts file systems and waits for leases")
	if _, err := exec.LookPath("sshfs"); err != nil || os.Geteuid() != 0 {
		t.Skip("it needs root, and the Debian packages sshfs and openssh-sftp-server")
	}
	disk, ssh := t.TempDir(), filepath.Join(t.TempDir(), "ssh")
	harness.Must(t, os.WriteFile(ssh, []byte("#!/bin/sh\nexec /usr/lib/openssh/sftp-server\n"), 0o700))
	options = append(options, "dcache_timeout=300", "ssh_command="+ssh)
	mount := func() *mountHost {
		point := t.TempDir()
		harness.Start(t, exec.Command("sshfs", "-f", "-o", strings.Join(options, ","), "localhost:"+disk, point),
			syscall.SIGKILL)
		t.Cleanup(func() { _ = syscall.Unmount(point, syscall.MNT_DETACH) })
		harness.Within(mountPatience).Until(t, "the mount", func() bool {
			return strings.HasPrefix(fsbackend.TypeOf(point), "fuse.")
		})
		return newMountHost(t, point)
	}
	return mount(), mount()
}

func (h *mountHost) command(args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.Join(h.bin, "ostor"), args...)
	cmd.Env = append(os.Environ(), "OSTOR_MOUNT="+h.mount+"/store", "OSTOR_LOCAL_DIR="+h.local+"/local",
		"OSTOR_RUN_DIR="+h.local+"/run", "OSTOR_PROFILE=fast")
	return cmd
}

func (h *mountHost) start(args ...string) *harness.Process {
	return harness.Start(h.t, h.command(args...), syscall.SIGKILL)
}

func (h *mountHost) startServe(flags ...string) *harness.Process {
	return h.start(append([]string{"serve", "--json", "--listen", "127.0.0.1:0", "--console", "none"}, flags...)...)
}

func (h *mountHost) serve(flags ...string) (*harness.Process, *awss3.Client) {
	p := h.startServe(flags...)
	s := p.Served(h.t, mountPatience)
	return p, harness.SDK(s.Endpoint, s.Keys, harness.NoRetries, harness.Over(http.DefaultTransport, mountPatience))
}

// awaitStatus waits until ostor status has an exit code, and prints some words.
func (h *mountHost) awaitStatus(code int, words ...string) {
	h.t.Helper()
	harness.Within(mountPatience).Every(time.Second).For(h.t, "the status", func() error {
		out, err := harness.Output(h.command("status"))
		if missing := missingIn(out, words); harness.ExitCode(err) != code || missing != "" {
			return fmt.Errorf("want the exit code %d and %q, got: %s", code, missing, out)
		}
		return nil
	})
}

// missingIn returns the first of some phrases that a text lacks, however its lines are wrapped.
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
	harness.Must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	h := newMountHost(t, dir)

	server, _ := h.serve()
	h.awaitStatus(0, "All is well")
	harness.Must(t, server.Stop(syscall.SIGTERM, mountPatience))
	if log := server.Log(); strings.Count(log, "a reboot loses the data") != 1 || strings.Contains(log, "not safe") {
		t.Errorf("want one line about the reboot:\n%s", log)
	}

	agent := h.start("agentd", "--gateway", harness.FreeAddress(t))
	h.awaitStatus(1, "is not safe: the file system is in memory, so a reboot loses the data")
	harness.Must(t, agent.Stop(syscall.SIGTERM, mountPatience))
	if n := strings.Count(agent.Log(), "the mount is not safe"); n != 1 {
		t.Errorf("the agent and its services warn %d times, want once:\n%s", n, agent.Log())
	}
}

func TestUnsafeMountUntilAccepted(t *testing.T) {
	t.Parallel()
	first, second := twoHostsOnSSHFS(t)
	server, _ := first.serve()
	first.awaitStatus(1, "sshfs caches listings", "dir_cache=no", acceptUnsafe)
	wantLogged(t, server, "the mount is not safe", "two owners")

	taker := second.startServe("--takeover")
	if _, err := taker.WaitServed(mountPatience); err == nil {
		t.Fatal("the second host has taken over")
	}
	<-taker.Ended()
	wantLogged(t, taker, "a takeover is not safe", "dir_cache=no")

	harness.Must(t, server.Stop(syscall.SIGTERM, mountPatience))
	server, _ = first.serve(acceptUnsafe)
	first.awaitStatus(0, "All is well")
	wantLogged(t, server, "the mount is not safe", "two owners")
}

// TestTakeoverOnCachedListings takes a store from a server that runs. The new server must have each
// object that the old one has acknowledged, and the old one must end.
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
			ctx, bucket := t.Context(), aws.String("bucket")
			first, second := twoHostsOnSSHFS(t, c.options...)
			old, oldClient := first.serve(c.flags...)
			_, err := oldClient.CreateBucket(ctx, &awss3.CreateBucketInput{Bucket: bucket})
			harness.Must(t, err)
			var acknowledged []*string
			put := func() {
				key := aws.String(fmt.Sprint(len(acknowledged)))
				if _, err := oldClient.PutObject(ctx, &awss3.PutObjectInput{Bucket: bucket, Key: key}); err == nil {
					acknowledged = append(acknowledged, key)
				}
			}
			put()

			_, newClient := second.serve(append(c.flags, "--takeover")...)
			put()
			for _, key := range acknowledged {
				_, err := newClient.HeadObject(ctx, &awss3.HeadObjectInput{Bucket: bucket, Key: key})
				harness.Must(t, err)
			}
			if len(acknowledged) != 1 {
				t.Errorf("%d PUTs were acknowledged, want only the one before the takeover", len(acknowledged))
			}
			harness.Within(mountPatience).Until(t, "the end of the old server", func() bool { return !old.Running() })
			wantLogged(t, old, c.warning)
		})
	}
}

// TestAgentsFindCachedListings checks that no setting hides what the agents have seen themselves.
func TestAgentsFindCachedListings(t *testing.T) {
	t.Parallel()
	first, second := twoHostsOnSSHFS(t, unknownType)
	harness.Run(t, first.command("init", first.mount+"/store"))
	for _, h := range []*mountHost{first, second} {
		h.start("agentd", "--gateway", harness.FreeAddress(t), acceptUnsafe).Ready(t, harness.AnyLine, mountPatience)
	}
	harness.Within(mountPatience).Every(time.Second).Until(t, "the problem", func() bool {
		out, _ := harness.Output(second.command("status", "--json"))
		return strings.Contains(out, "a service could get two owners")
	})
}
