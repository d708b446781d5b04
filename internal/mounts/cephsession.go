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

// cephMaps are the files in which the kernel's CephFS client shows the settings of its file
// systems. Only root can read them.
const cephMaps = "/sys/kernel/debug/ceph/*/mdsmap"

// longestSession is the session_timeout that docs/file-systems.md recommends.
const longestSession = 30 * time.Second

// cephCommand shows the settings to an administrator of Ceph.
const cephCommand = "ceph fs get NAME | grep session_timeout"

// LogCephSession logs how long CephFS blocks this host after another one has died. ceph-fuse does
// not show the setting, so the line then has a command for the administrator.
func LogCephSession(log *slog.Logger) { logCephFS(log, cephMaps) }

func logCephFS(log *slog.Logger, maps string) {
	longest := time.Duration(0)
	files, _ := filepath.Glob(maps) // the pattern is valid
	for _, name := range files {
		longest = max(longest, sessionTimeout(name))
	}
	const text = "CephFS blocks the other hosts for session_timeout after the client of a host died"
	switch {
	case longest == 0:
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
