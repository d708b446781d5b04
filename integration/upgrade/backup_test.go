//go:build linux

package upgrade

import (
	"os"
	"path/filepath"
	"syscall"

	"ostor/internal/testkit/must"
)

// backUp backs up the name servers of the running store. The release uses its features in two
// rounds, first inTree and then inLog, and r is the round that has just ended. After each round, a
// release from 0.2.0 on backs up all name servers to one directory, where the first backup is full
// and the second is incremental. After the second round, every release backs up each name server to
// a file of its own.
func (s *store) backUp(r round) {
	if s.has("0.2.0") {
		s.rig.Run("ostor-ctl", "backup", s.mount(), "--all", "--running", "--backup-dir", s.path("backups"))
	}
	// The backups to files are made only after the second round. That round is named inLog because
	// its data is only in the redo logs if the release is killed.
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

// checkRestored rebuilds and checks the store after a restore of its name servers. It then starts
// the store, checks that the store gives the recorded answers, and stops the store again.
func (s *store) checkRestored() {
	s.rig.Run("ostor-ctl", "fsck", s.mount(), "--rebuild")
	s.host.start(s)
	s.compare("after a restore of its backup")
	s.host.stop(s, syscall.SIGTERM)
}
