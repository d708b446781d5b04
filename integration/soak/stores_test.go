//go:build linux

package soak

import (
	"context"
	"encoding/base64"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/cluster"
	"ostor/internal/testkit/must"
)

var wait = rig.Wait.Every(500 * time.Millisecond)

const diskSize = "size=4g,nr_inodes=1m" // A tmpfs uses memory only for what is written.

// These are the names of two supervised processes. Each name server and object server has its id as
// its name.
const (
	gateway = "gateway"
	archive = "archive" // the second store
)

const archiveUser, archivePassword = "archivist", "archive-password"

// stores holds the two stores of the test. The services of the first are separate processes, and
// the second receives replicas. All files of both are below the home directory of the first.
type stores struct {
	first, second *rig.Store
	s3, archive   *awss3.Client // the clients of the first and the second store
	processes     *rig.Supervisor

	// These fields are about the first store.
	disk      string
	env       *daemon.Env
	volume    cluster.ServiceID
	slotsOnce map[cluster.ServiceID]*cluster.SlotSet // the slots that each name server has had
}

// startStores creates and starts both stores under a supervisor, and creates the user of the
// clients.
func startStores(t *testing.T) *stores {
	s := &stores{slotsOnce: map[cluster.ServiceID]*cluster.SlotSet{}}
	s.createFirst(t)
	s.second = rig.NewStore(t, s.first.Env...)
	s.second.Env = append(s.second.Env, "OSTOR_ROOT_USER="+archiveUser, "OSTOR_ROOT_PASSWORD="+archivePassword)
	s.second.Dir = s.path("archive")
	s.second.LocalDir = s.path("archive-local")
	s.first.Endpoint = "http://" + harness.FreeAddress(t)
	s.second.Endpoint = "http://" + harness.FreeAddress(t)

	s.processes = rig.Supervise(t, s.path("log"), s.commands)
	wait.For(t, "the first user", func() error {
		out, err := s.output(t.Context(), "ostor-s3-admin", "create-user", "-e", "soak@example.com", "--json")
		if err == nil {
			s.first.Keys = harness.UserIn(t, out).Keys
		}
		return err
	})
	s.s3 = dial(s.first.Endpoint, s.first.Keys)
	s.archive = dial(s.second.Endpoint, harness.Keys{AccessKey: archiveUser, SecretKey: archivePassword})
	s.interleaveSlots(t)

	// Restart the gateway, which would otherwise avoid the object servers that were slow to start.
	s.processes.Restart(gateway, syscall.SIGTERM)
	return s
}

// createFirst creates the first store on a disk of its own, with two storage classes.
func (s *stores) createFirst(t *testing.T) {
	s.first = rig.NewStore(t, "OSTOR_PROFILE=safe", "OSTOR_MEMTABLE=2", "OSTOR_LOG_SIZE=16")
	s.first.Env = append(s.first.Env, "OSTOR_KMS="+s.path("kms.keys"), "XDG_CACHE_HOME="+s.path(".cache"))
	// public is a buffer of random bytes, of which any 32 can serve as the key.
	kmsKey := base64.StdEncoding.EncodeToString(public[:32])
	must.Succeed(t, os.WriteFile(s.path("kms.keys"), []byte("s3 "+kmsKey+"\n"), 0o600))

	s.disk = s.path("disk")
	must.Succeed(t, os.Mkdir(s.disk, 0o700))
	must.Succeed(t, syscall.Mount("none", s.disk, "tmpfs", 0, diskSize))
	t.Cleanup(func() { must.Succeed(t, syscall.Unmount(s.disk, syscall.MNT_DETACH)) })
	s.first.Dir = filepath.Join(s.disk, "ostor")
	s.first.Init("--ns", "2", "--os", "3")

	env, err := daemon.OpenEnv(s.config(), s.first.Dir, slog.New(slog.DiscardHandler))
	must.Succeed(t, err)
	s.env = env
	volumes, err := discovery.Volumes(env.FS)
	must.Succeed(t, err)
	s.volume = volumes[0]
	const class, objectServers = 1, 1
	_, err = discovery.AddClass(env.FS, s.volume, class, objectServers, discovery.Attributes{})
	must.Succeed(t, err)
	s.first.Run("ostor-ctl", "put-settings", "ostor.lifecycle.day_seconds=1", "ostor.local_replication.enabled=1")
}

func (s *stores) path(name string) string { return s.first.Path(name) }

// commands returns the command of each process that should be running, by its name. It reads the
// list of servers from the volume, because chores add and remove servers.
func (s *stores) commands() map[string]*exec.Cmd {
	listen := func(store *rig.Store) string { return "--listen=" + strings.TrimPrefix(store.Endpoint, "http://") }
	all := map[string]*exec.Cmd{
		gateway: s.first.Command("ostor-s3gw", s.first.Dir, listen(s.first), "--trusted-proxy", "127.0.0.0/8"),
		archive: s.second.ServeCommand(listen(s.second)),
	}
	v := s.descriptor()
	for _, id := range v.Names {
		all[id.String()] = s.first.Command("ostor-ns", s.first.Dir, "--service", id.String(), "--garbage-delay", "1s")
	}
	for _, id := range v.Objects() {
		all[id.String()] = s.first.Command("ostor-os", s.first.Dir, "--service", id.String())
	}
	return all
}

// descriptor returns the present descriptor of the volume. If that cannot be read, the result has
// no servers.
func (s *stores) descriptor() *discovery.Volume {
	v, _ := discovery.LoadVolume(s.env.FS, s.volume)
	return &v
}

// config returns the settings with which the test's own process reaches the first store.
func (s *stores) config() daemon.Config {
	return daemon.Config{Local: s.first.LocalDir, Run: s.first.RunDir, Profile: "safe", RPC: "unix", Log: "error"}
}

// interleaveSlots deals the slots alternately to the two name servers, so that each bucket has keys
// on both.
func (s *stores) interleaveSlots(t *testing.T) {
	names := s.descriptor().Names
	for i, from := range names {
		// Server 0 gives its even slots to server 1, and server 1 gives its odd slots to server 0.
		move := s.moveStep(from, names[1-i], func(slot int) bool { return slot%2 == i })
		wait.For(t, "the first slot move", func() error { return move(t.Context()) })
	}
}

// output runs a program on the first store, and returns its output. An error includes everything
// that the program has printed.
func (s *stores) output(ctx context.Context, program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, rig.Timeout)
	defer cancel()
	return harness.Output(s.first.CommandContext(ctx, program, args...))
}

// ctl runs ostor-ctl, and adds what it prints to the log of the processes.
func (s *stores) ctl(ctx context.Context, args ...string) error {
	out, err := s.output(ctx, "ostor-ctl", args...)
	command := strings.Join(args, " ")
	fmt.Fprintf(s.processes.Log, "ostor-ctl %s: %.400s (%.400v)\n", command, strings.TrimSpace(out), err)
	return err
}
