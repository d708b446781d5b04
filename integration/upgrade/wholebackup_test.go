//go:build linux

package upgrade

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"ostor/integration/internal/releases"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
	"ostor/internal/version"
)

// unreleased is the release value that stands for today's programs.
var unreleased = releases.Release{Version: version.Number}

// TestWholeBackup backs up a store with all features, deletes it, and restores it with different
// numbers of servers. The restored store must give the same answers, and continue to use each
// feature.
func TestWholeBackup(t *testing.T) {
	s := startToday(t, &serve{})
	s.fillAndBackUp(serveFeatures)
	s.loseAndRestore("--ns", "3", "--os", "1")

	// Let the pending events and replicas through, and continue to use each feature.
	s.receivers.open.Store(true)
	s.goOn()

	// The restored store can itself be backed up and restored.
	s.backUpWhole()
	s.recordAgain()
	s.loseAndRestore("--ns", "1", "--os", "3")
}

// TestWholeBackupOfCluster restores the backup of a cluster with storage classes as a store that
// runs in one process.
func TestWholeBackupOfCluster(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root, because init-storage wants a mount point")
	}
	s := startToday(t, newCluster())
	// Leave out the test of the configuration service, which the restored store does not have.
	s.fillAndBackUp(slices.DeleteFunc(slices.Clone(clusterFeatures),
		func(f feature) bool { return f.name == "configuration" }))
	s.loseAndRestore()
	s.goOn()
}

// TestDeletedBucketsReturn deletes buckets, and restores them with their settings into the running
// store.
func TestDeletedBucketsReturn(t *testing.T) {
	s := startToday(t, &serve{})

	// Use only features whose state lies in their buckets.
	names := strings.Fields("acls policies ownership cors sizes metadata tags checksums versions copies " +
		"newer-checksums encryption websites configurations new-owner")
	s.fillRound(slices.DeleteFunc(slices.Clone(serveFeatures),
		func(f feature) bool { return !slices.Contains(names, f.name) }), inLog)
	s.backUpWhole()
	s.record()

	// Delete all buckets, and then restore them one by one.
	c := s.client("accident").manager()
	var list struct{ Buckets []struct{ Name string } }
	c.decode(c.do(200, "GET "+api+"/buckets", "").body, &list)
	if len(list.Buckets) < len(names) {
		t.Fatalf("the store lists only the buckets %v", list.Buckets)
	}
	for _, b := range list.Buckets {
		c.manage("delete-bucket", "-b", b.Name)
	}
	for _, b := range list.Buckets {
		s.rig.Run("ostor-ctl", "restore", s.mount(), "--bucket", b.Name, "--backup-dir", s.path("backups"))
	}
	for _, q := range s.questions {
		// Allow retries, because the gateway may still have the deleted buckets in its cache.
		q.settles = true
	}
	s.compare("after a restore of each bucket")
	s.host.stop(s, syscall.SIGTERM)
	s.fsck()
}

// startToday creates a store with today's programs, and starts it.
func startToday(t *testing.T, h host) *store {
	longtest.Only(t, "runs the programs")
	t.Parallel()
	s := newStore(t, unreleased)
	s.host = h
	h.create(s)
	s.putSettings()
	h.start(s)
	return s
}

// fillAndBackUp uses each feature in two rounds, with a restart between them, and makes a backup
// with contents after each round. Then it records the answers that a restored store must repeat.
func (s *store) fillAndBackUp(features []feature) {
	s.fillRound(features, inTree)
	s.backUpWhole()
	s.host.stop(s, syscall.SIGTERM)
	s.host.start(s)
	s.fillRound(features, inLog)
	s.backUpWhole()
	s.record()
}

// backUpWhole backs up the running store with the contents of its objects, to the directory
// "backups".
func (s *store) backUpWhole() { archive{store: s, name: "backups"}.backUp() }

// loseAndRestore kills the store, and deletes everything but its backups and the key file of the
// KMS. Then it restores the store, passing flags to the restore command.
func (s *store) loseAndRestore(flags ...string) {
	s.host.stop(s, syscall.SIGKILL)
	for _, dir := range []string{s.folder, "run", "configuration"} {
		must.Succeed(s.T, os.RemoveAll(s.path(dir)))
	}
	s.restoreWhole(archive{store: s, name: "backups"}, flags...)
}

// restoreWhole restores the store from a repository into a new directory, and starts it there. It
// must give the recorded answers. flags are passed to the restore command.
func (s *store) restoreWhole(a archive, flags ...string) {
	s.moveTo(s.folder + "-new")
	s.host = &restored{}
	s.rig.Prepare = nil // the restored store needs no mount namespace, even if the original had one
	must.Succeed(s.T, os.MkdirAll(s.mount(), 0o700))
	a.run(with([]string{"restore", s.mount(), "--all"}, flags...)...)
	s.fsck()
	s.inspect()
	s.host.start(s)

	// Drop the details of the recorded answers that a restore may change.
	for _, q := range s.questions {
		if strings.Contains(q.name, api) {
			// The ETags of the management API are revisions of users, groups and buckets, which a
			// restore resets.
			delete(q.answer, "Etag")
		}
		if strings.Contains(q.name, "usage-history") {
			// An error about the usage history names the failed call in its detail only if there
			// are several name servers, and a restore may change their number.
			delete(q.answer, ".detail")
		}
	}
	s.compare(fmt.Sprint("after a restore with contents from ", a.name, " ", flags))
}

// restored runs a restored store with ostor serve. It passes no numbers of servers, because the
// restore has chosen them.
type restored struct{ serve }

func (h *restored) start(s *store) { h.startWith(s) }
