package config

import (
	"errors"

	"ostor/daemon"
	"ostor/internal/cli"
)

// DefaultDir is the store of an ostor serve that was given none.
const DefaultDir = "ostor-data"

// DirArg is cli.DirArg, but it knows the directory of the cluster that this host was added to,
// and the directory of ostor.service.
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
	if dir := cli.StoreIn(daemon.PackagedDir); daemon.IsStore(dir) == nil { // it may be an imported drive
		return dir, nil
	}
	return "", err
}

// OrDefaultDir returns the arguments of a command that changes nothing. They name DefaultDir if it
// is a store, and nothing else names one.
func OrDefaultDir(args []string) []string {
	if _, err := DirArg(args); len(args) == 0 && errors.Is(err, cli.ErrNoDir) && daemon.IsStore(DefaultDir) == nil {
		return []string{DefaultDir}
	}
	return args
}
