package daemon

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/discovery"
	"ostor/discovery/agent"
	"ostor/gateway/account"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/shortdir"
)

// watchedStore is a running store whose file watches are stopped, so that the test can run their
// checks itself.
type watchedStore struct {
	*testing.T
	root string // the directory that contains "store" and "local"
	key  string // the value of the setting cluster-key

	env      *Env
	topology *discovery.Topology
	services []*Service
	accounts *account.Accounts
	watches  []*fileWatch
	stop     func() error

	user account.User
}

// newWatchedStore returns a store that has been restarted once, with a user, a setting, and two
// epochs of the volume's description. With localKey, the cluster key is in a host-local file.
func newWatchedStore(t *testing.T, localKey bool) *watchedStore {
	s := &watchedStore{T: t, root: shortdir.New(t)}
	must.Succeed(s, os.Mkdir(s.path("store"), 0o700))
	if localKey {
		s.key = s.path("cluster.key")
		// The key is random text. One result of rand.Text is shorter than a key, so two are joined.
		must.Succeed(s, os.WriteFile(s.key, []byte(rand.Text() + rand.Text())[:account.KeyBytes], 0o600))
	}
	e := s.host()
	v, err := InitVolume(e.FS, e.Config)
	must.Succeed(s, err)
	// Store the volume's description again without changing it, so that it gets a second epoch.
	_, err = discovery.ChangeVolume(e.FS, v.ID, func(*discovery.Volume) error { return nil })
	must.Succeed(s, err)
	_, err = discovery.PutSettings(e.FS, discovery.Setting{Key: discovery.SettingBlockPublic, Value: "1"})
	must.Succeed(s, err)
	must.Succeed(s, s.start())
	s.user, err = s.accounts.Create(t.Context(), account.CreateOptions{Email: "a@example.com"})
	must.Succeed(s, err)
	must.Succeed(s, s.stop())
	must.Succeed(s, s.start())
	s.wantNoReport()
	return s
}

func (s *watchedStore) path(name string) string { return filepath.Join(s.root, name) }

// host opens the store as a new process of its host would.
func (s *watchedStore) host() *Env {
	e := testHost(s.T, s.path("store"), s.path("local"))
	e.Config.Key = s.key
	return e
}

// start starts the servers and a gateway, and then stops their file watches.
func (s *watchedStore) start() (err error) {
	e := s.host()
	v, err := FindVolume(e.FS, "")
	if err != nil {
		return err
	}
	topology, err := e.Topology(v)
	if err != nil {
		return err
	}
	var services []*Service
	var gateway *Gateway
	stopped := false
	stop := func() (err error) {
		if stopped {
			return nil
		}
		stopped = true
		if gateway != nil {
			err = gateway.Shutdown(context.Background())
		}
		return errors.Join(err, topology.Close(), StopAll(context.Background(), services))
	}
	s.Cleanup(func() { _ = stop() }) // The stop may fail in a damaged store.
	objects, err := StartObject(s.Context(), e, v.Objects()[0])
	if err != nil {
		return err
	}
	services = append(services, objects)
	names, err := e.StartNames(s.Context(), v, topology)
	services = append(services, names...)
	if err != nil {
		return err
	}
	accounts, err := OpenAccounts(e.FS, e.Config, topology)
	if err != nil {
		return err
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must.Succeed(s, err)
	gateway, err = StartGateway(e, topology, accounts, l, prometheus.NewRegistry())
	if err != nil {
		return err
	}
	s.env = e
	s.topology = topology
	s.services = services
	s.accounts = accounts
	s.stop = stop
	s.watches = []*fileWatch{gateway.watch, services[0].watch, services[1].watch}
	for _, w := range s.watches {
		w.stop()
	}
	return nil
}

// check runs each file watch twice, which is enough to report damage. It returns the rescued copies
// on the mount, and the errors of the watches.
func (s *watchedStore) check() (rescued []discovery.Rescued, trouble string) {
	for _, w := range s.watches {
		for range 2 {
			_, _ = w.round(s.Context())
		}
		for _, job := range w.status() {
			trouble += job.LastError
		}
	}
	rescued, err := discovery.RescuedFiles(s.env.FS)
	must.Succeed(s, err)
	return rescued, trouble
}

// wantNoReport runs the file watches, and fails if they find any damage.
func (s *watchedStore) wantNoReport() {
	s.Helper()
	if rescued, trouble := s.check(); len(rescued) > 0 || trouble != "" {
		s.Fatalf("a false alarm: %v %s", rescued, trouble)
	}
}

// wantRestart checks that the next start works, and has lost nothing.
func (s *watchedStore) wantRestart() {
	s.Helper()
	host := s.env.Host.ID
	epoch := s.topology.Volume().Epoch
	must.Succeed(s, s.stop())
	must.Succeed(s, s.start())
	u, err := s.accounts.Get(s.Context(), s.user.ID)
	must.Succeed(s, err)
	if u.Keys[0].Secret != s.user.Keys[0].Secret {
		s.Error("the store has started with another secret")
	}
	if s.env.Host.ID != host {
		s.Error("the store has started with another host id")
	}
	if s.topology.Volume().Epoch != epoch {
		s.Error("the store has started with another descriptor")
	}
	if !s.topology.Settings().On(discovery.SettingBlockPublic) {
		s.Error("the store has started without its setting")
	}
	s.wantNoReport()
}

// followAdvice restores the rescued copies. The argument trouble has the errors of the watches. If
// they recommend an mv command, followAdvice runs it. It reports whether there was anything to
// restore.
func (s *watchedStore) followAdvice(rescued []discovery.Rescued, trouble string) bool {
	for _, r := range rescued {
		_, err := r.Restore(s.env.FS)
		must.Succeed(s, err)
	}
	_, command, found := strings.Cut(trouble, " run mv ")
	// The command has two names, which may be quoted: the copy and the damaged file.
	if found {
		names := strings.Fields(strings.ReplaceAll(command, "'", ""))
		must.Succeed(s, os.Rename(names[0], names[1]))
	}
	return found || len(rescued) > 0
}

// files returns the names of all files, with * in place of what differs between two stores.
func (s *watchedStore) files() (patterns []string) {
	must.Succeed(s, fs.WalkDir(os.DirFS(s.root), ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			name = strings.ReplaceAll(name, s.env.Host.ID.String(), "*")
			// In these directories, even the file names differ between two stores.
			if dir := filepath.Dir(name); filepath.Dir(dir) == "local" || dir == "store/control/changes" {
				name = dir + "/*"
			}
			patterns = append(patterns, name)
		}
		return err
	}))
	return slices.Compact(patterns)
}

// damages has the ways in which the tests damage a file, by their names.
var damages = map[string]func(name string) error{
	"removed": os.Remove,
	"emptied": func(name string) error { return os.Truncate(name, 0) },
	"flipped": func(name string) error {
		f, err := os.OpenFile(name, os.O_RDWR, 0)
		if err != nil {
			return err
		}
		const offset = 14
		var b [1]byte
		if n, _ := f.ReadAt(b[:], offset); n == 1 {
			_, err = f.WriteAt([]byte{b[0] ^ 1}, offset)
		}
		return errors.Join(err, f.Close())
	},
}

// damage damages all files that match a pattern. how is a key of damages.
func (s *watchedStore) damage(pattern, how string) {
	names, err := filepath.Glob(s.path(pattern))
	must.Succeed(s, err)
	for _, name := range names {
		must.Succeed(s, damages[how](name))
	}
}

const (
	nameServerDir = "store/services/0800000000000000/"
	volumeDir     = "store/volumes/01*/"
)

// TestDamagedStartFilesCanBePutBack damages each small file that a start needs. It checks that the
// running store saves a copy, with which the store starts again.
func TestDamagedStartFilesCanBePutBack(t *testing.T) {
	t.Parallel()
	const localKey = false
	s := newWatchedStore(t, localKey)
	for _, pattern := range []string{"store/control/cluster.key", "store/control/settings/*", "local/host-id",
		volumeDir + "0000000002", nameServerDir + "volume", nameServerDir + "gen/0000000002/manifest",
		nameServerDir + "gen/0000000002/owner"} {
		for how := range damages {
			s.damage(pattern, how)
			if rescued, trouble := s.check(); !s.followAdvice(rescued, trouble) {
				t.Fatalf("%s is %s, and there is no copy: %s", pattern, how, trouble)
			}
			s.wantNoReport()
		}
	}

	// These files get only one kind of damage.
	for pattern, how := range map[string]string{volumeDir + "served/*": "removed",
		nameServerDir + "gen/0000000002.claim": "flipped"} {
		s.damage(pattern, how)
		if !s.followAdvice(s.check()) {
			t.Fatalf("%s is %s, and there is no copy", pattern, how)
		}
	}
	s.wantRestart()
}

// TestDamageOfEachFile damages every file of a running store, one at a time. Either the watches
// must report the damage, or the next start must work.
func TestDamageOfEachFile(t *testing.T) {
	longtest.Only(t, "starts a store three times for each of its files")
	t.Parallel()
	const localKey = false
	for _, pattern := range newWatchedStore(t, localKey).files() {
		for how := range damages {
			if strings.HasSuffix(pattern, ".claim") && how == "removed" {
				continue // Skip this case, because a service ends when its claim is removed.
			}
			t.Run(strings.ReplaceAll(pattern, "*", "X")+" "+how, func(t *testing.T) {
				t.Parallel()
				s := newWatchedStore(t, localKey)
				s.damage(pattern, how)
				// "rescued" has the rescue copies that the watches have saved, and "trouble" their
				// errors.
				rescued, trouble := s.check()
				// If damage is reported and there is no rescue copy, the report must name the file
				// and advise a backup.
				if !s.followAdvice(rescued, trouble) && trouble != "" {
					if !strings.Contains(trouble, filepath.Base(pattern)) || !strings.Contains(trouble, "backup") {
						t.Errorf("the report lacks the file or the advice: %s", trouble)
					}
					return
				}
				s.wantRestart()
			})
		}
	}
}

// TestRescuedKeyOutlastsItsProcess checks that the rescued copy of a damaged cluster key is
// reported, blocks a replacement of the key, and can still be restored after a restart.
func TestRescuedKeyOutlastsItsProcess(t *testing.T) {
	t.Parallel()
	const localKey = false
	s := newWatchedStore(t, localKey)
	s.damage("store/control/cluster.key", "flipped")
	volume := s.topology.Volume()
	if err := s.env.checkClusterKeys(t.Context(), volume.ID); !errors.Is(err, errWrongKeys) {
		t.Errorf("fsck before the first check: %v", err)
	}

	// Once the watches have saved a copy, the status advises to restore it, and a new key is
	// refused.
	s.check()
	health, err := agent.ReadHealth(t.Context(), s.env.FS, volume.Created, 0)
	must.Succeed(s, err)
	if !slices.ContainsFunc(health.Problems, func(p agent.Problem) bool {
		return strings.Contains(p.What, KeyFile) && strings.Contains(p.Advice, discovery.RestoreFilesCommand)
	}) {
		t.Errorf("the status has the problems %v", health.Problems)
	}
	must.Succeed(s, s.stop())
	if _, err := ReplaceClusterKey(t.Context(), s.env, volume); !errors.Is(err, fault.Exists) ||
		!strings.Contains(err.Error(), "restore-files") {
		t.Errorf("a new cluster key: %v", err)
	}

	// This gateway starts with the damaged key. It must not report the right key as damage.
	must.Succeed(s, s.start())
	rescued, trouble := s.check()
	if len(rescued) != 1 || !strings.Contains(trouble, "do not decrypt") {
		t.Fatalf("after the restart: %v, %s", rescued, trouble)
	}
	s.followAdvice(rescued, trouble)
	s.wantNoReport()
	s.wantRestart()
}

// TestMissingDescriptorGetsNoNewVolume checks that InitVolume refuses a store in which the file
// that describes the volume is missing, but has a rescued copy.
func TestMissingDescriptorGetsNoNewVolume(t *testing.T) {
	t.Parallel()
	const localKey = false
	s := newWatchedStore(t, localKey)
	s.damage(volumeDir+"0*", "removed")
	rescued, _ := s.check()
	if _, err := InitVolume(s.env.FS, s.env.Config); !errors.Is(err, fault.Exists) {
		t.Errorf("a new volume: %v", err)
	}
	s.followAdvice(rescued, "")
	s.wantRestart()
}

// TestLocalKeyStaysOffTheMount damages a cluster key that is stored in a host-local file. It checks
// that the rescue copy is saved on the host and not on the mount, and that the advice brings the
// key back.
func TestLocalKeyStaysOffTheMount(t *testing.T) {
	t.Parallel()
	const localKey = true
	s := newWatchedStore(t, localKey)
	key, err := os.ReadFile(s.key)
	must.Succeed(s, err)
	s.damage("cluster.key", "flipped")
	rescued, trouble := s.check()
	if len(rescued) > 0 || !s.followAdvice(nil, trouble) {
		t.Fatalf("the copies are %v, and the trouble is %q", rescued, trouble)
	}
	if now, _ := os.ReadFile(s.key); !bytes.Equal(now, key) {
		t.Error("the advice has not brought the key back")
	}
	s.wantRestart()
}

// TestChangesAreNoDamage replaces each kind of start file in the regular way, and checks that the
// watches report no damage.
func TestChangesAreNoDamage(t *testing.T) {
	t.Parallel()
	const localKey, endSessions = false, false
	s := newWatchedStore(t, localKey)
	e := s.env
	volume := s.topology.Volume().ID
	c := e.Config
	c.Log = "error"
	must.Succeed(s, RotateClusterKey(t.Context(), c, e.Path, endSessions, func(string) {}))
	// Write more epochs of the volume's description and of the settings than are kept, so that old
	// files are removed.
	for range 12 {
		_, err := discovery.ChangeVolume(e.FS, volume, func(*discovery.Volume) error { return nil })
		must.Succeed(s, err)
		_, err = discovery.PutSettings(e.FS, discovery.Setting{Key: discovery.SettingBlockPublic, Value: "1"})
		must.Succeed(s, err)
	}
	s.wantNoReport()

	// After the rotation the old key is still needed, so the watch must rescue both keys.
	s.damage("store/control/cluster.key*", "removed")
	rescued, _ := s.check()
	if len(rescued) != 3 {
		t.Fatalf("there are copies of %v, want both keys and the mark of the second", rescued)
	}
	s.followAdvice(rescued, "")

	// A later owner of a service removes the files of a former one. The former owner must not
	// rescue them.
	var former []discovery.StartFile
	for _, service := range s.services {
		files, err := discovery.ServiceStartFiles(e.FS, service.ID, service.past,
			cluster.Generation(service.lease.Generation()))
		must.Succeed(s, err)
		former = append(former, files...)
	}
	for range 3 {
		must.Succeed(s, s.stop())
		must.Succeed(s, s.start())
	}
	refuse := func() error { return errors.New("a copy of a needless file") }
	must.Succeed(s, s.env.newMountFiles().rescue(former, refuse))
	s.wantNoReport()
	if left, _ := os.ReadDir(s.path("store/control/rescued")); len(left) > 0 {
		t.Errorf("needless copies are left: %v", left)
	}
}

// TestRemovedStoreGetsNoCopies checks that the watches write no rescue copies into the directory of
// a store that was removed as a whole.
func TestRemovedStoreGetsNoCopies(t *testing.T) {
	t.Parallel()
	const localKey = false
	s := newWatchedStore(t, localKey)
	for _, dir := range []string{"control", "services", "volumes"} {
		must.Succeed(s, os.Rename(s.path("store/"+dir), s.path(dir)))
	}
	s.check()
	if _, err := os.Stat(s.path("store/control/rescued")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the directory of copies: %v", err)
	}
}
