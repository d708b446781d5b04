//go:build linux

package upgrade

import (
	"context"
	"encoding/base64"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/releases"
)

// patience is how long the test waits for anything, on a machine that may be very busy.
const patience = 3 * time.Minute

var wait = harness.Within(patience).Every(500 * time.Millisecond)

const nameServers = 2

// store is a store that a release makes and today's programs take over.
type store struct {
	*testing.T
	release  releases.Release
	today    string // the directory of today's programs
	bin      string // the directory of the programs that are in use
	home     string // has all files
	place    string // the folder in home with the mount and the host's own files
	host     host
	admin    user
	launcher []string // the command that starts each program, if any

	receivers    *receivers
	provider     *provider
	parts        []*part
	acknowledged acknowledged
	recordedBy   string // the programs that gave the answers
	excused      map[difference]bool

	mu        sync.Mutex
	endpoint  string
	console   string
	questions []*question
}

// host is a way to run the services of a store.
type host interface {
	// create makes the store and its administrator. No service of the volume runs afterwards.
	create(*store)
	// start returns when the endpoint serves.
	start(*store)
	stop(*store, syscall.Signal)
}

func newStore(t *testing.T, release releases.Release, today string) *store {
	s := &store{T: t, release: release, today: today, bin: today, place: "original",
		excused: map[difference]bool{}}
	if release != unreleased {
		s.bin = release.Bin(t)
	}
	s.home = harness.ShortDir(t)
	t.Cleanup(func() {
		if log, _ := os.ReadFile(s.path("log")); t.Failed() {
			t.Logf("the end of the log:\n%s", harness.Tail(string(log), 4000))
		}
	})
	key := base64.StdEncoding.EncodeToString([]byte(content("kms", 32)))
	harness.Must(t, os.WriteFile(s.path("kms.keys"), []byte("s3 "+key+"\nother "+key+"\n"), 0o600))
	harness.Must(t, os.MkdirAll(s.path(s.place, "disk"), 0o700))
	harness.Must(t, os.Mkdir(s.path("backups"), 0o700))
	s.receivers = newReceivers(s)
	s.provider = newProvider(s)
	return s
}

// has reports whether the release is that version or a later one.
func (s *store) has(version string) bool { return s.release.AtLeast(s.T, version) }

func (s *store) path(names ...string) string { return filepath.Join(s.home, filepath.Join(names...)) }
func (s *store) mount() string               { return s.path(s.place, "disk", "ostor") }

func (s *store) url() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.endpoint
}

func (s *store) setURL(endpoint string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.endpoint = endpoint
}

// onCopy runs a test on a copy of the stopped store. So each of several programs can be the first
// of today that opens the files of the release.
func (s *store) onCopy(name string, test func()) {
	parent, original := s.T, s.place
	defer func() { s.T, s.place = parent, original }()
	parent.Run(name, func(t *testing.T) {
		s.T, s.place = t, name
		harness.Run(t, exec.Command("cp", "-a", s.path(original), s.path(name)))
		t.Cleanup(func() { os.RemoveAll(s.path(name)) })
		test()
	})
}

// command returns a command of the programs that are in use. A release ignores the variables that
// it does not know.
func (s *store) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	words := slices.Concat(s.launcher, []string{filepath.Join(s.bin, program)}, args)
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.Env = []string{"HOME=" + s.home, "PATH=" + os.Getenv("PATH"), "OSTOR_MOUNT=" + s.mount(),
		"OSTOR_LOCAL_DIR=" + s.path(s.place, "local"), "OSTOR_RUN_DIR=" + s.path("run"), "OSTOR_PROFILE=safe",
		"OSTOR_GARBAGE_DELAY=100ms", "OSTOR_KMS=" + s.path("kms.keys"), "OSTOR_CONSOLE=none",
		"OSTOR_TRUSTED_PROXY=127.0.0.0/8", "OSTOR_WEBSITE_DOMAIN=" + websiteDomain,
		"OSTOR_LOG_SIZE=16", "GOGC=400"} // these two save processor time
	harness.EndWithParent(cmd, syscall.SIGKILL)
	return cmd
}

// output runs a command. An error has all that the command has printed.
func (s *store) output(stdin, program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	cmd := s.command(ctx, program, args...)
	cmd.Stdin = strings.NewReader(stdin)
	return harness.Output(cmd)
}

// run runs a command that must succeed.
func (s *store) run(program string, args ...string) string {
	s.Helper()
	out, err := s.output("", program, args...)
	harness.Must(s.T, err)
	return out
}
