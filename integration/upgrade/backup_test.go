//go:build linux

package upgrade

import (
	"os"
	"path/filepath"
	"syscall"

	"ostor/internal/testkit/must"
)

// backUp makes name backups of the running store, after the release has used its features for the
// first or the second time, as r says. If the release can, it backs up all name servers to a
// directory, where the first backup is full and the second is incremental. The second time, it also
// backs up each name server to its own file.
func (s *store) backUp(r round) {
	if s.has("0.2.0") {
		s.rig.Run("ostor-ctl", "backup", s.mount(), "--all", "--running", "--backup-dir", s.path("backups"))
	}
	// inLog is the second round.
	if r != inLog {
		return
	}
	for i := range nameServers {
		s.rig.Run("ostor-ctl", "backup", s.mount(), "--service", nameServer(i), "--output", s.backupFile(i))
	}
}

func (s *store) backupFile(i int) string { return s.path(nameServer(i) + ".bak") }

// restoreFiles restores each name server from its own backup file, and checks the store.
func (s *store) restoreFiles() {
	for i := range nameServers {
		s.rig.Run("ostor-ctl", "restore", s.mount(), "--service", nameServer(i), "--input", s.backupFile(i))
	}
	s.checkRestored()
}

// restoreLost deletes the directories of all name servers, restores them from the backup directory,
// and checks the store.
func (s *store) restoreLost() {
	for i := range nameServers {
		must.Succeed(s.T, os.RemoveAll(filepath.Join(s.mount(), "services", nameServer(i))))
	}
	s.rig.Run("ostor-ctl", "restore", s.mount(), "--all", "--backup-dir", s.path("backups"))
	s.checkRestored()
}

// checkRestored rebuilds and checks the store after a restore of its names. The store must then
// give the recorded answers. It is stopped again afterwards.
func (s *store) checkRestored() {
	s.rig.Run("ostor-ctl", "fsck", s.mount(), "--rebuild")
	s.host.start(s)
	s.compare("after a restore of its backup")
	s.host.stop(s, syscall.SIGTERM)
}
