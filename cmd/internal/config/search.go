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

// The names in a directory of settings, such as /etc/ostor.
const (
	mainFile  = "ostor.yaml"
	dropInDir = "conf.d"
	// clusterFile has the settings that the command ostor cluster has chosen for this host. Files
	// that the operator edits win over it.
	clusterFile = "cluster-defaults.yaml"
	// packageFile has the settings that the installation package has chosen for a new installation.
	// An upgrade does not write it, and all other files win over it.
	packageFile = "package-defaults.yaml"
)

// ClusterFile returns the file for the settings that ostor cluster chooses.
func ClusterFile() string { return filepath.Join(systemDir, clusterFile) }

// isChosenForUser reports whether a file was written by ostor cluster or the installation package,
// and not by the operator.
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

// noUserDir names the variable that makes ostor ignore ~/.config/ostor. Package longtest sets it,
// to keep a developer's own settings out of tests.
const noUserDir = "_OSTOR_NO_USER_SETTINGS"

// searchDirs returns the directories that are read without --config. A later directory wins.
func searchDirs() []string {
	if dir, ok := userDir(os.Geteuid()); ok {
		return []string{systemDir, dir}
	}
	return []string{systemDir}
}

// userDir returns a user's own directory of settings. The directory must belong to the user,
// because after su or sudo, HOME can be somebody else's. ok is false for root, and if the directory
// is out of reach: a service may have no home directory, or a sandbox that hides it.
func userDir(uid int) (dir string, ok bool) {
	base, err := os.UserConfigDir()
	// Tests set the variable that noUserDir names, to keep a developer's own settings out.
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

// dropIns returns the YAML files of a directory, sorted by name. It skips hidden files and other
// extensions, and so the leftovers of editors and package managers.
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
		isYAML := extension == ".yaml" || extension == ".yml"
		if isYAML && !strings.HasPrefix(e.Name(), ".") {
			files = append(files, filepath.Join(dir, e.Name()))
		}
	}
	return files, nil
}
