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
	"ostor/integration/programs"
	"ostor/internal/cluster"
)

// patience is how long the test waits for anything, on a machine that may be very busy.
const patience = 3 * time.Minute

var wait = harness.Within(patience).Every(500 * time.Millisecond)

const diskSize = "size=4g,nr_inodes=1m" // a tmpfs takes only what is written

// site is a store whose services are separate processes, and a second store that gets replicas.
type site struct {
	*supervisor
	bin, home   string // the programs; what is not on the disk of the store
	disk, mount string
	env         *daemon.Env
	volume      cluster.ServiceID
	s3, archive *awss3.Client
	archiveURL  string
	keys        harness.Keys                           // of the clients
	slotsOnce   map[cluster.ServiceID]*cluster.SlotSet // that each name server has had
}

func newSite(t *testing.T) *site {
	bin, err := programs.Build("ostor/cmd/...")
	harness.Must(t, err)
	s := &site{bin: bin, home: t.TempDir(), slotsOnce: map[cluster.ServiceID]*cluster.SlotSet{}}
	s.disk = s.path("disk")
	s.mount = filepath.Join(s.disk, "ostor")
	harness.Must(t, os.Mkdir(s.disk, 0o700))
	harness.Must(t, syscall.Mount("none", s.disk, "tmpfs", 0, diskSize))
	t.Cleanup(func() { syscall.Unmount(s.disk, syscall.MNT_DETACH) })
	kmsKey := base64.StdEncoding.EncodeToString(public[:32])
	harness.Must(t, os.WriteFile(s.path("kms.keys"), []byte("s3 "+kmsKey+"\n"), 0o600))

	_, err = s.output(t.Context(), "ostor", "init", s.mount, "--ns", "2", "--os", "3")
	harness.Must(t, err)
	s.env, err = daemon.OpenEnv(s.config(), s.mount, slog.New(slog.DiscardHandler))
	harness.Must(t, err)
	volumes, err := discovery.Volumes(s.env.FS)
	harness.Must(t, err)
	s.volume = volumes[0]
	_, err = discovery.AddClass(s.env.FS, s.volume, 1, 1, discovery.Attributes{})
	harness.Must(t, err)
	s.mustCtl(t, "put-settings", "ostor.lifecycle.day_seconds=1", "ostor.local_replication.enabled=1")

	// The ports must stay the same after a restart, so the test has a loopback address of its own.
	host := fmt.Sprintf("127.77.%d.%d", os.Getpid()>>8&255, os.Getpid()&255)
	s.archiveURL = "http://" + host + ":9100"
	s.supervisor = supervise(t, s.path("log"), func() map[process]*exec.Cmd { return s.processes(host) })
	var user harness.User
	wait.For(t, "the first user", func() error {
		out, err := s.output(t.Context(), "ostor-s3-admin", "create-user", "-e", "soak@example.com", "--json")
		if err != nil {
			return err
		}
		user, err = harness.ParseUser(out)
		return err
	})
	s.keys = user.Keys
	s.s3 = dial("http://"+host+":9000", user.Keys)
	s.archive = dial(s.archiveURL, harness.Keys{AccessKey: archiveUser, SecretKey: archivePassword})
	s.interleaveSlots(t)
	s.end(gateway, syscall.SIGTERM)() // it would avoid object servers that were slow to start
	return s
}

const archiveUser, archivePassword = "archivist", "archive-password"

func (s *site) path(name string) string { return filepath.Join(s.home, name) }

// processes returns all that should run. The volume says which servers there are.
func (s *site) processes(host string) map[process]*exec.Cmd {
	program := func(name string, args ...string) *exec.Cmd { return s.command(context.Background(), name, args...) }
	all := map[process]*exec.Cmd{
		gateway: program("ostor-s3gw", s.mount, "--listen", host+":9000", "--trusted-proxy", "127.0.0.0/8"),
		archive: program("ostor", "serve", s.path("archive"), "--listen", host+":9100", "--console", "none",
			"--local-dir", s.path("local2"), "--run-dir", s.path("run2")),
	}
	all[archive].Env = append(all[archive].Env, "OSTOR_ROOT_USER="+archiveUser, "OSTOR_ROOT_PASSWORD="+archivePassword)
	v := s.descriptor()
	for _, id := range v.Names {
		all[process(id.String())] = program("ostor-ns", s.mount, "--service", id.String(), "--garbage-delay", "1s")
	}
	for _, id := range v.Objects() {
		all[process(id.String())] = program("ostor-os", s.mount, "--service", id.String())
	}
	return all
}

// descriptor returns the volume as it is. It has no servers if it cannot be read.
func (s *site) descriptor() *discovery.Volume {
	v, _ := discovery.LoadVolume(s.env.FS, s.volume)
	return &v
}

func (s *site) config() daemon.Config {
	return daemon.Config{Local: s.path("local"), Run: s.path("run"), Profile: "safe", RPC: "unix", Log: "error"}
}

// interleaveSlots gives the name servers every second slot, so that each bucket is on both.
func (s *site) interleaveSlots(t *testing.T) {
	names := s.descriptor().Names
	for i, from := range names {
		move := s.moveStep(from, names[1-i], func(slot int) bool { return slot%2 == i })
		wait.For(t, "the first slot move", func() error { return move(t.Context()) })
	}
}

func (s *site) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, filepath.Join(s.bin, program), args...)
	cmd.Env = []string{"HOME=" + s.home, "OSTOR_MOUNT=" + s.mount, "OSTOR_LOCAL_DIR=" + s.path("local"),
		"OSTOR_RUN_DIR=" + s.path("run"), "OSTOR_PROFILE=safe", "OSTOR_MEMTABLE=2", "OSTOR_LOG_SIZE=16",
		"OSTOR_KMS=" + s.path("kms.keys")}
	harness.EndWithParent(cmd, syscall.SIGKILL)
	return cmd
}

// output runs a command. An error has all that the command has printed.
func (s *site) output(ctx context.Context, program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return harness.Output(s.command(ctx, program, args...))
}

// ctl runs ostor-ctl, and adds what it prints to the log of the processes.
func (s *site) ctl(ctx context.Context, args ...string) error {
	out, err := s.output(ctx, "ostor-ctl", args...)
	if s.supervisor != nil {
		fmt.Fprintf(s.log, "ostor-ctl %s: %.400s (%.400v)\n", strings.Join(args, " "), strings.TrimSpace(out), err)
	}
	return err
}

func (s *site) mustCtl(t *testing.T, args ...string) {
	t.Helper()
	harness.Must(t, s.ctl(t.Context(), args...))
}
