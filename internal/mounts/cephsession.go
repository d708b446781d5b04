package mounts

import (
	"bufio"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// cephMaps is the pattern of the files in which the kernel's CephFS client shows the settings of
// its file systems. Only root can read them.
const cephMaps = "/sys/kernel/debug/ceph/*/mdsmap"

// longestSession is the session_timeout that docs/file-systems.md recommends.
const longestSession = 30 * time.Second

// cephCommand is the command with which an administrator of Ceph can look up session_timeout.
const cephCommand = "ceph fs get NAME | grep session_timeout"

// LogCephSession logs Ceph's session_timeout if it is longer than recommended. That setting says
// how long CephFS blocks this host after another host has died. If the setting cannot be read, as
// with ceph-fuse, it logs a command with which an administrator can check it.
func LogCephSession(log *slog.Logger) { logCephFS(log, cephMaps) }

// logCephFS is LogCephSession for the files that match the pattern maps.
func logCephFS(log *slog.Logger, maps string) {
	longest := time.Duration(0)
	files, _ := filepath.Glob(maps) // Glob fails only for an invalid pattern.
	for _, name := range files {
		longest = max(longest, sessionTimeout(name))
	}
	const text = "CephFS blocks the other hosts for session_timeout after the client of a host died"
	switch {
	case longest == 0: // No file could be read.
		log.Info(text, "recommended", longestSession.String(), "check", cephCommand)
	case longest > longestSession:
		log.Warn(text, "session_timeout", longest.String(), "recommended", longestSession.String())
	}
}

// sessionTimeout returns the session_timeout in a file of cephMaps, 0 when it has none.
func sessionTimeout(name string) time.Duration {
	f, err := os.Open(name)
	if err != nil {
		return 0
	}
	defer func() { _ = f.Close() }()
	for lines := bufio.NewScanner(f); lines.Scan(); {
		if text, ok := strings.CutPrefix(lines.Text(), "session_timeout "); ok {
			seconds, err := strconv.Atoi(text)
			if err != nil {
				return 0
			}
			return time.Duration(seconds) * time.Second
		}
	}
	return 0
}
