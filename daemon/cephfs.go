package daemon

import (
	"bufio"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// cephMaps are the files in which the kernel's CephFS client shows the settings of its file
// systems. Only root can read them.
const cephMaps = "/sys/kernel/debug/ceph/*/mdsmap"

// longestSession is the session_timeout that docs/file-systems.md recommends.
const longestSession = 30 * time.Second

// cephCommand shows the settings to an administrator of Ceph.
const cephCommand = "ceph fs get NAME | grep session_timeout"

// logCephFS logs how long CephFS blocks this host after another one has died. maps is cephMaps.
// ceph-fuse does not show the setting, so the line then has a command for the administrator.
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

// withinCephQuotas returns the room and the size of the tightest quota on dir or above it, or else
// free and size. statfs shows only a quota on the root of the mount. attribute is numberAttribute.
func withinCephQuotas(dir string, free, size uint64, attribute func(dir, name string) uint64) (uint64, uint64) {
	for below := ""; dir != below; below, dir = dir, filepath.Dir(dir) {
		quota := attribute(dir, "ceph.quota.max_bytes")
		if quota == 0 {
			continue
		}
		if room := quota - min(quota, attribute(dir, "ceph.dir.rbytes")); room < free {
			free, size = room, quota
		}
	}
	return free, size
}

// numberAttribute returns the number in an extended attribute, or 0 if there is none.
func numberAttribute(dir, name string) uint64 {
	var text [32]byte
	length, err := unix.Getxattr(dir, name, text[:])
	if err != nil {
		return 0
	}
	n, _ := strconv.ParseUint(string(text[:length]), 10, 64)
	return n
}
