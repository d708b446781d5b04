//go:build linux

package upgrade

import (
	"path/filepath"
	"regexp"
	"runtime/debug"
	"syscall"
	"testing"

	"ostor/integration/internal/releases"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/longtest"
)

func TestMain(m *testing.M) {
	// Collect garbage less often. The replies of the stores are large, and are soon discarded.
	debug.SetGCPercent(400)
	const parallelTests = 12
	rig.Main(m, parallelTests)
}

// TestServe upgrades stores that run under ostor serve. Each release fills one store and is killed,
// and today's programs take over.
func TestServe(t *testing.T) {
	eachRelease(t, "0.1.0", func(s *store) {
		s.host = &serve{}
		s.fill(serveFeatures, syscall.SIGKILL)

		// Each of these checks gets its own copy of the killed store. The original is upgraded
		// last.
		s.onCopy("fsck", s.fsck)
		if s.has("0.2.0") {
			s.onCopy("restore", s.restoreLost)
		}
		s.onCopy("clean", s.upgradeAfterCleanStop)
		s.upgrade(syscall.SIGKILL)
		s.checkDifferences()
	})
}

// upgradeAfterCleanStop starts the release once more, and stops it cleanly while clients write.
// Today's programs must read that store, and write to it.
func (s *store) upgradeAfterCleanStop() {
	stop := func() { s.host.stop(s, syscall.SIGTERM) }
	s.useRelease()
	s.host.start(s)
	acknowledged := s.writeUntil("clean", stop)
	s.useToday()
	s.onCopy("clean-fsck", s.fsck)
	s.onCopy("clean-restore", s.restoreFiles)

	// Today's programs must give the same answers, have all acknowledged writes, and stop cleanly
	// under load themselves.
	s.inspect()
	s.host.start(s)
	s.compare("after a clean stop and the upgrade")
	s.checkWrites(acknowledged)
	s.writeUntil("today", stop)
	s.fsck()
}

// eachStop runs a test twice for each of a sample of the releases: once for a clean stop, and once
// for a kill.
func eachStop(t *testing.T, test func(*store, syscall.Signal)) {
	longtest.Only(t, "builds the programs of all releases")
	t.Parallel()
	for _, release := range releases.Sample(t, "0.1.0") {
		for name, stop := range map[string]syscall.Signal{"clean": syscall.SIGTERM, "kill": syscall.SIGKILL} {
			t.Run(release.Version+"-"+name, func(t *testing.T) {
				t.Parallel()
				test(newStore(t, release), stop)
			})
		}
	}
}

// eachRelease runs a test, with a new store each time, for a sample of the releases from the
// version since onwards.
func eachRelease(t *testing.T, since string, test func(*store)) {
	longtest.Only(t, "builds the programs of the releases")
	t.Parallel()
	for _, release := range releases.Sample(t, since) {
		t.Run(release.Version, func(t *testing.T) {
			t.Parallel()
			test(newStore(t, release))
		})
	}
}

// fill lets the release use its features, records its answers, and stops it with the given signal
// while clients write. Afterwards, all commands run today's programs.
//
// It uses each feature in two rounds. A clean stop between them writes the data of the first round
// to the B+trees. The data of the second round stays in the redo logs, if the release is killed.
func (s *store) fill(features []feature, stop syscall.Signal) {
	s.host.create(s)
	s.putSettings()
	s.host.start(s)
	s.fillRound(features, inTree)
	s.backUp(inTree)
	s.host.stop(s, syscall.SIGTERM)
	s.host.start(s)
	s.fillRound(features, inLog)
	s.prepareWriters()
	s.backUp(inLog)
	s.record()
	s.acknowledged = s.writeUntil("first", func() { s.host.stop(s, stop) })
	s.useToday()
}

// upgrade starts today's programs on the store of the release. They must give the recorded answers,
// continue to use each feature, and survive a kill. stop is the signal that has stopped the
// release.
func (s *store) upgrade(stop syscall.Signal) {
	// After a kill, the test is only meaningful if the release has left changes that need a replay
	// of the log.
	if report := s.inspect(); stop == syscall.SIGKILL && !inTreeAndLog.MatchString(report) {
		s.Fatalf("no name server has data both in its tree and only in its log:\n%s", report)
	}
	s.host.start(s)
	s.compare("after the upgrade")
	s.checkWrites(s.acknowledged)

	// Let the pending events and replicas through, and continue to use each feature.
	s.receivers.open.Store(true)
	s.goOn()

	// What today's programs have changed must survive a kill too.
	s.recordAgain()
	s.host.stop(s, syscall.SIGKILL)
	s.host.start(s)
	s.compare("after the next restart")
	s.checkWrites(s.acknowledged)
	s.host.stop(s, syscall.SIGTERM)
	s.fsck()
	s.inspect()
}

// inTreeAndLog matches the report of inspect check for a name server that has both entries in its
// B+tree, and changes that are not in the tree yet.
var inTreeAndLog = regexp.MustCompile(`type=NS .* entries_in_tree=[1-9]\d* changes_above=[1-9]`)

// fsck checks the store and the contents of its objects. It must find no damage.
func (s *store) fsck() { s.rig.Run("ostor-ctl", "fsck", s.mount(), "--payloads") }

// inspect checks the files of all services, and returns the report. It must find no damage.
func (s *store) inspect() string { return s.rig.Run("ostor-ctl", "inspect", "check", s.mount()) }

// dump returns the output of inspect dump for the services whose ids match a glob pattern.
func (s *store) dump(services string) (string, error) {
	dirs, err := filepath.Glob(filepath.Join(s.mount(), "services", services))
	if err != nil {
		return "", err
	}
	return s.output("ostor-ctl", with([]string{"inspect", "dump"}, dirs...)...)
}
