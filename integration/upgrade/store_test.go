//go:build linux

package upgrade

import (
	"encoding/base64"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/releases"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

var wait = rig.Wait.Every(500 * time.Millisecond)

const nameServers = 2

// store is a store that a release makes and today's programs take over.
type store struct {
	*testing.T
	release releases.Release
	today   rig.Programs
	rig     *rig.Store // has the programs that are in use
	folder  string     // the folder with the mount and the host's own files
	host    host
	admin   user

	receivers    *receivers
	provider     *provider
	parts        []*part
	writer       user
	acknowledged acknowledged
	recordedBy   rig.Programs // they gave the answers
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

func newStore(t *testing.T, release releases.Release) *store {
	s := &store{T: t, release: release, today: rig.Today(t), rig: rig.NewStore(t), excused: map[difference]bool{}}
	if release != unreleased {
		s.useRelease()
	}
	s.moveTo("original")
	// A release ignores the variables that it does not know.
	s.rig.Env = []string{"OSTOR_PROFILE=safe", "OSTOR_GARBAGE_DELAY=100ms", "OSTOR_KMS=" + s.path("kms.keys"),
		"OSTOR_CONSOLE=none", "OSTOR_TRUSTED_PROXY=127.0.0.0/8", "OSTOR_WEBSITE_DOMAIN=" + websiteDomain,
		"OSTOR_LOG_SIZE=16", "OSTOR_MEMTABLE=4", "GOGC=400"} // these three save processor time
	key := base64.StdEncoding.EncodeToString([]byte(content("kms", 32)))
	must.Succeed(t, os.WriteFile(s.path("kms.keys"), []byte("s3 "+key+"\nother "+key+"\n"), 0o600))
	must.Succeed(t, os.MkdirAll(s.path(s.folder, "disk"), 0o700))
	must.Succeed(t, os.Mkdir(s.path("backups"), 0o700))
	s.receivers = newReceivers(s)
	s.provider = newProvider(s)
	return s
}

// useRelease and useToday choose the programs of all later commands.
func (s *store) useRelease() { s.rig.Programs = rig.Programs(s.release.Bin(s.T)) }
func (s *store) useToday()   { s.rig.Programs = s.today }

// moveTo lets all later commands work in another folder.
func (s *store) moveTo(place string) {
	s.folder = place
	s.rig.Dir = s.path(place, "disk", "ostor")
	s.rig.LocalDir = s.path(place, "local")
}

// has reports whether the release is that version or a later one.
func (s *store) has(version string) bool { return s.release.AtLeast(s.T, version) }

func (s *store) path(names ...string) string { return s.rig.Path(filepath.Join(names...)) }
func (s *store) mount() string               { return s.rig.Dir }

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
	parent := s.T
	original := s.folder
	originalRig := s.rig
	defer func() {
		s.T = parent
		s.rig = originalRig
		s.moveTo(original)
	}()
	parent.Run(name, func(t *testing.T) {
		s.T = t
		s.rig = originalRig.For(t)
		s.moveTo(name)
		harness.Run(t, exec.Command("cp", "-a", s.path(original), s.path(name)))
		t.Cleanup(func() { os.RemoveAll(s.path(name)) })
		test()
	})
}

// output runs a command. An error has all that the command has printed.
func (s *store) output(program string, args ...string) (string, error) {
	return rig.OutputWithin(rig.Timeout, s.rig.Command(program, args...))
}
