//go:build linux

package upgrade

import (
	"os"
	"path/filepath"
	"syscall"

	"ostor/internal/testkit/must"
)

// backUp backs up the running name servers: each to a file, and all to a directory if the release
// can do so. There the first backup is full, and the second has only the changes.
func (s *store) backUp(r round) {
	if s.has("0.2.0") {
		s.rig.Run("ostor-ctl", "backup", s.mount(), "--all", "--running", "--backup-dir", s.path("backups"))
	}
	for i := 0; i < nameServers && r == inLog; i++ {
		s.rig.Run("ostor-ctl", "backup", s.mount(), "--service", nameServer(i), "--output", s.backupFile(i))
	}
}

func (s *store) backupFile(i int) string { return s.path(nameServer(i) + ".bak") }

// restoreFiles replaces the contents of the name servers by their files.
func (s *store) restoreFiles() {
	for i := range nameServers {
		s.rig.Run("ostor-ctl", "restore", s.mount(), "--service", nameServer(i), "--input", s.backupFile(i))
	}
	s.checkRestored()
}

// restoreLost removes the name servers, and makes them again from the directory of backups.
func (s *store) restoreLost() {
	for i := range nameServers {
		must.Succeed(s.T, os.RemoveAll(filepath.Join(s.mount(), "services", nameServer(i))))
	}
	s.rig.Run("ostor-ctl", "restore", s.mount(), "--all", "--backup-dir", s.path("backups"))
	s.checkRestored()
}

func (s *store) checkRestored() {
	s.rig.Run("ostor-ctl", "fsck", s.mount(), "--rebuild")
	s.host.start(s)
	s.compare("after a restore of its backup")
	s.host.stop(s, syscall.SIGTERM)
}
