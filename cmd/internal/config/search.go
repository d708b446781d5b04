package config

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/spf13/pflag"

	"ostor/internal/fault"
)

// What a directory of settings has.
const (
	mainFile  = "ostor.yaml"
	dropInDir = "conf.d"
	// clusterFile has what ostor cluster has chosen for this host. Edited files win over it.
	clusterFile = "cluster-defaults.yaml"
	// packageFile has what the package has chosen for a new installation. An upgrade does not write
	// it, and all other files win over it.
	packageFile = "package-defaults.yaml"
)

// ClusterFile returns the file for the settings that ostor cluster chooses.
func ClusterFile() string { return filepath.Join(systemDir, clusterFile) }

// isChosenForUser reports whether ostor, and not the operator, has written a file.
func isChosenForUser(file string) bool {
	return file == ClusterFile() || file == filepath.Join(systemDir, packageFile)
}

// Overrides returns the settings that win over ClusterFile, each with its file or variable.
func Overrides() (map[string]string, error) {
	l, err := newLayers(new(pflag.FlagSet))
	if err != nil {
		return nil, err
	}
	if err := l.mergeDir(systemDir); err != nil {
		return nil, err
	}
	overrides := map[string]string{}
	for _, name := range hostNames {
		if v := l.get(name); v.isOwn() {
			overrides[name] = v.location()
		}
	}
	return overrides, nil
}

// systemDir has the settings of the host. Only tests change it.
var systemDir = "/etc/ostor"

// noUserDir is a variable that keeps a developer's own settings out of tests. Package longtest sets
// it.
const noUserDir = "_OSTOR_NO_USER_SETTINGS"

// searchDirs returns the directories that are read without --config. A later one wins.
func searchDirs() []string {
	if dir, ok := userDir(os.Geteuid()); ok {
		return []string{systemDir, dir}
	}
	return []string{systemDir}
}

// userDir returns a user's own directory of settings. It must belong to the user: after su or sudo,
// HOME can be somebody else's. A service may have no home, or a sandbox that hides it.
func userDir(uid int) (dir string, ok bool) {
	base, err := os.UserConfigDir()
	if uid == 0 || err != nil || os.Getenv(noUserDir) != "" {
		return "", false
	}
	dir = filepath.Join(base, "ostor")
	info, err := os.Stat(dir)
	if err != nil || !info.IsDir() {
		return "", false
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	return dir, ok && int(stat.Uid) == uid
}

// dropIns returns the YAML files of a directory, sorted by name. What editors and package managers
// leave there is hidden or has another extension.
func dropIns(dir string) (files []string, err error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil, nil
	}
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "read the configuration files")
	}
	for _, e := range entries {
		extension := strings.ToLower(filepath.Ext(e.Name()))
		if (extension == ".yaml" || extension == ".yml") && !strings.HasPrefix(e.Name(), ".") {
			files = append(files, filepath.Join(dir, e.Name()))
		}
	}
	return files, nil
}
