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

// store is a store that a release creates and today's programs take over. It also holds the state
// of its test.
type store struct {
	*testing.T
	release releases.Release
	today   rig.Programs
	rig     *rig.Store // runs the programs that are in use, which are the release's or today's
	folder  string     // the test's subdirectory with the mount and the host's local files
	host    host
	admin   user

	receivers    *receivers
	provider     *provider
	parts        []*part             // the tests of features that have filled the store
	writer       user                // the user who writes while the store is stopped or killed
	acknowledged acknowledged        // the writes that the release confirmed before it was stopped
	recordedBy   rig.Programs        // the programs whose answers were last recorded for comparison
	excused      map[difference]bool // the intended differences that have occurred

	mu        sync.Mutex
	endpoint  string
	console   string
	questions []*question
}

// host is a way to run the services of a store.
type host interface {
	// create creates the store and its administrator. It leaves no service of the volume running.
	create(*store)
	// start starts the services, and returns when the S3 endpoint serves requests.
	start(*store)
	stop(*store, syscall.Signal)
}

// newStore prepares the directories, the keys and the fake outside servers for a test of a release.
// It does not create the store itself.
func newStore(t *testing.T, release releases.Release) *store {
	s := &store{T: t, release: release, today: rig.Today(t), rig: rig.NewStore(t), excused: map[difference]bool{}}
	if release != unreleased {
		s.useRelease()
	}
	s.moveTo("original")

	// All releases get the same variables, and each ignores those that it does not know.
	s.rig.Env = []string{"OSTOR_PROFILE=safe", "OSTOR_GARBAGE_DELAY=100ms", "OSTOR_KMS=" + s.path("kms.keys"),
		"OSTOR_CONSOLE=none", "OSTOR_TRUSTED_PROXY=127.0.0.0/8", "OSTOR_WEBSITE_DOMAIN=" + websiteDomain,
		// Small logs and memtables, and less garbage collection, save CPU time.
		"OSTOR_LOG_SIZE=16", "OSTOR_MEMTABLE=4", "GOGC=400"}

	// The KMS has two names for the same key.
	key := base64.StdEncoding.EncodeToString([]byte(content("kms", 32)))
	must.Succeed(t, os.WriteFile(s.path("kms.keys"), []byte("s3 "+key+"\nother "+key+"\n"), 0o600))
	must.Succeed(t, os.MkdirAll(s.path(s.folder, "disk"), 0o700))
	must.Succeed(t, os.Mkdir(s.path("backups"), 0o700))
	s.receivers = newReceivers(s)
	s.provider = newProvider(s)
	return s
}

// useRelease and useToday choose which programs all later commands run.
func (s *store) useRelease() { s.rig.Programs = rig.Programs(s.release.Bin(s.T)) }
func (s *store) useToday()   { s.rig.Programs = s.today }

// moveTo makes all later commands use the store in another subdirectory of the test. It moves no
// files.
func (s *store) moveTo(folder string) {
	s.folder = folder
	s.rig.Dir = s.path(folder, "disk", "ostor")
	s.rig.LocalDir = s.path(folder, "local")
}

// has reports whether the store's release is the given version or a later one.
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

// onCopy runs a subtest on a copy of the stopped store. That way several tools, such as fsck and
// restore, can each be the first of today's programs to open the files of the release.
func (s *store) onCopy(name string, test func()) {
	// The subtest works through s, so point s at the copy, and back at the original afterwards.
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

// output runs a command and returns its output. If the command fails, the error includes all that
// it has printed.
func (s *store) output(program string, args ...string) (string, error) {
	return rig.OutputWithin(rig.Timeout, s.rig.Command(program, args...))
}
