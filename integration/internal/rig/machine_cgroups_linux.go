package rig

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"golang.org/x/sys/unix"

	"ostor/internal/testkit/must"
)

// makeControlGroups creates a control group for one machine, below the test's own group, in each
// hierarchy in which systemd tracks processes. If machines shared a group, each would take the
// services of the others for its own.
func makeControlGroups(t T, name string) (groups []string) {
	t.Helper()
	own, err := os.ReadFile("/proc/self/cgroup")
	must.Succeed(t, err)
	for _, hierarchy := range []struct {
		mount, controllers string // controllers is "" for version 2 of control groups
		magic              int64  // the type of file system that statfs must report for the mount
	}{
		{"/sys/fs/cgroup", "", unix.CGROUP2_SUPER_MAGIC},
		{"/sys/fs/cgroup/unified", "", unix.CGROUP2_SUPER_MAGIC},
		{"/sys/fs/cgroup/systemd", "name=systemd", unix.CGROUP_SUPER_MAGIC},
	} {
		var mounted unix.Statfs_t
		// Each line of /proc/self/cgroup has the form ID:CONTROLLERS:PATH.
		path := regexp.MustCompile(`(?m)^\d+:` + hierarchy.controllers + `:(.*)$`).FindSubmatch(own)
		if path == nil {
			continue // this process is not in the hierarchy
		}
		isMounted := unix.Statfs(hierarchy.mount, &mounted) == nil && mounted.Type == hierarchy.magic
		if !isMounted {
			continue
		}
		group := filepath.Join(hierarchy.mount, string(path[1]), name)
		must.Succeed(t, os.Mkdir(group, 0o755))
		groups = append(groups, group)
	}
	if groups == nil {
		t.Fatal("systemd needs control groups in /sys/fs/cgroup")
	}
	return groups
}

// removeControlGroups removes control groups, with the groups that systemd has made below them.
func removeControlGroups(t T, groups []string) {
	var dirs []string
	for _, group := range groups {
		_ = filepath.WalkDir(group, func(path string, d fs.DirEntry, err error) error {
			if err == nil && d.IsDir() {
				dirs = append(dirs, path)
			}
			return err
		})
	}
	// Only a group without subgroups can be removed, so begin with the deepest ones.
	for _, dir := range slices.Backward(dirs) {
		if err := os.Remove(dir); err != nil {
			t.Log(err) // a group that stays behind does no harm
		}
	}
}
