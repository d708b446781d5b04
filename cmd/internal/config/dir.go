package config

import (
	"errors"

	"ostor/daemon"
	"ostor/internal/cli"
)

// DefaultDir is the directory of the store if ostor serve is started without one.
const DefaultDir = "ostor-data"

// DirArg is like cli.DirArg, but has two more fallbacks: the directory of the cluster that this
// host was added to, and then the directory of ostor.service.
func DirArg(args []string) (string, error) {
	dir, err := cli.DirArg(args)
	if !errors.Is(err, cli.ErrNoDir) {
		return dir, err
	}
	if local, lerr := daemon.LocalDir(); lerr == nil {
		if m, merr := daemon.ReadMembership(local); merr == nil && m.Mount != "" {
			return m.Mount, nil
		}
	}
	// The service's directory may be an imported drive of MinIO, with the store inside of it.
	if dir := cli.StoreIn(daemon.PackagedDir); daemon.IsStore(dir) == nil {
		return dir, nil
	}
	return "", err
}

// OrDefaultDir returns DefaultDir as the only argument if that directory is a store, and nothing
// else names a store. Otherwise it returns args. It is for commands that change nothing.
func OrDefaultDir(args []string) []string {
	if _, err := DirArg(args); len(args) == 0 && errors.Is(err, cli.ErrNoDir) && daemon.IsStore(DefaultDir) == nil {
		return []string{DefaultDir}
	}
	return args
}
