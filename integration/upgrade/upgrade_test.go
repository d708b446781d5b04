//go:build linux

package upgrade

import (
	"path/filepath"
	"regexp"
	"sync"
	"syscall"
	"testing"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/releases"
	"ostor/integration/programs"
	"ostor/internal/testkit/longtest"
)

func TestMain(m *testing.M) { programs.MainParallel(m, 8) }

var buildToday = sync.OnceValues(func() (string, error) {
	return programs.Build("ostor/cmd/...", "ostor/integration/ostor-fuse")
})

// TestServe upgrades stores of ostor serve.
func TestServe(t *testing.T) {
	eachStop(t, func(s *store, stop syscall.Signal) {
		s.host = &serve{}
		s.fill(serveFeatures, stop)
		s.onCopy("fsck", s.fsck)
		if stop == syscall.SIGTERM {
			s.onCopy("restore", s.restoreFiles)
		} else if s.has("0.2.0") {
			s.onCopy("restore", s.restoreLost)
		}
		s.upgrade(stop)
		s.checkDifferences()
	})
}

// eachStop runs a test for each release and each way to stop it.
func eachStop(t *testing.T, test func(*store, syscall.Signal)) {
	longtest.Only(t, "builds the programs of all releases")
	t.Parallel()
	today, err := buildToday()
	if err != nil {
		t.Fatal(err)
	}
	for _, release := range releases.All(t) {
		for name, stop := range map[string]syscall.Signal{"clean": syscall.SIGTERM, "kill": syscall.SIGKILL} {
			t.Run(release.Version+"-"+name, func(t *testing.T) {
				t.Parallel()
				test(newStore(t, release, today), stop)
			})
		}
	}
}

// eachRelease runs a test for a release and all later ones.
func eachRelease(t *testing.T, since string, test func(*store)) {
	longtest.Only(t, "builds the programs of the releases")
	t.Parallel()
	today, err := buildToday()
	harness.Must(t, err)
	for _, release := range releases.Since(t, since) {
		t.Run(release.Version, func(t *testing.T) {
			t.Parallel()
			test(newStore(t, release, today))
		})
	}
}

// fill lets the release use its features, records its answers, and stops it under writes.
//
// It uses each feature twice. A clean stop writes the first round to the trees, and the second
// round stays in the redo logs.
func (s *store) fill(features []feature, stop syscall.Signal) {
	s.host.create(s)
	s.putSettings()
	s.host.start(s)
	s.fillRound(features, inTree)
	s.backUp(inTree)
	s.host.stop(s, syscall.SIGTERM)
	s.host.start(s)
	s.fillRound(features, inLog)
	writers := s.newWriters()
	s.backUp(inLog)
	s.record()
	s.acknowledged = writers.until(func() { s.host.stop(s, stop) })
	s.bin = s.today
}

// upgrade starts today's programs on the store of the release, and works with it.
func (s *store) upgrade(stop syscall.Signal) {
	if report := s.inspect(); stop == syscall.SIGKILL && !inTreeAndLog.MatchString(report) {
		s.Fatalf("no name server has data both in its tree and only in its log:\n%s", report)
	}
	s.host.start(s)
	s.compare("after the upgrade")
	s.acknowledged.check()
	s.receivers.open.Store(true)
	s.goOn()

	s.recordAgain()
	s.host.stop(s, syscall.SIGKILL)
	s.host.start(s)
	s.compare("after the next restart")
	s.acknowledged.check()
	s.host.stop(s, syscall.SIGTERM)
	s.fsck()
	s.inspect()
}

var inTreeAndLog = regexp.MustCompile(`type=NS .* entries_in_tree=[1-9]\d* changes_above=[1-9]`)

func (s *store) fsck()           { s.run("ostor-ctl", "fsck", s.mount(), "--payloads") }
func (s *store) inspect() string { return s.run("ostor-ctl", "inspect", "check", s.mount()) }

// dump returns the records of the services whose ids match a pattern.
func (s *store) dump(services string) (string, error) {
	dirs, err := filepath.Glob(filepath.Join(s.mount(), "services", services))
	if err != nil {
		return "", err
	}
	return s.output("", "ostor-ctl", with([]string{"inspect", "dump"}, dirs...)...)
}
