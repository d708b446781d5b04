package config

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/base/pause"
	"ostor/internal/base/stall"
	"ostor/internal/cli"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/settings"
	"ostor/internal/text/escape"
)

// commandWait is how long a command waits for the settings of the cluster.
const commandWait = 10 * time.Second

var errMountHangs = fault.New(fault.Unavailable, "the storage has not answered for %v: does the mount hang?",
	commandWait)

// withCluster chooses between the host's value of a setting and the cluster's value. The host's
// value wins if the operator has set it. The cluster's value wins over defaults, and over values
// that the installation package or ostor cluster has written on the host.
func (r *reader) withCluster(s *settings.Setting, ofHost value) value {
	text, isSet := r.cluster[s.Name]
	if !isSet || !s.IsShared() {
		return ofHost
	}
	// r.forced names the settings whose new value ostor config set is trying out.
	if ofHost.isOwn() && !slices.Contains(r.forced, s.Name) {
		return ofHost
	}
	return value{Kind: fromCluster, text: text}
}

// readClusterOfCommand reads the cluster's settings from the store that a command works on. A
// missing or damaged store counts as having no settings, because the commands that restore and
// repair a store must still run.
func (r *reader) readClusterOfCommand() error {
	flags := r.cmd.Flags()
	needsStore := flags.Lookup(cli.MountFlag) != nil
	usesShared := slices.ContainsFunc(r.own, func(name string) bool { return settings.Get(name).IsShared() })
	// A command that is sent to an endpoint does not work on a store of this host.
	if flags.Changed("endpoint-url") {
		return nil
	}
	if !needsStore && !usesShared {
		return nil
	}
	err := r.awaitCluster(commandWait, func() (map[string]string, error) { return readForHosts(r.storeOfCommand()) })
	// Only a hanging mount matters. It stops a command that needs the store, and causes a warning
	// in any other.
	switch {
	case !errors.Is(err, errMountHangs):
		return nil
	case needsStore:
		return err
	}
	r.warnOfCluster(err)
	return nil
}

// storeOfCommand returns the store that a command's line names, or else the store of this host. It
// returns "" if there is none.
func (r *reader) storeOfCommand() string {
	flags := r.cmd.Flags()
	if mount := flags.Lookup(cli.MountFlag); mount != nil {
		if dir := mount.Value.String(); dir != "" {
			return cli.StoreIn(dir)
		}
		// DIR is optional, so the first argument can be something else.
		if dir := cli.StoreIn(flags.Arg(0)); dir != "" && daemon.IsStore(dir) == nil {
			return dir
		}
	}
	// Ignore the error. A command that needs a store reports it itself.
	dir, _ := DirArg(OrDefaultDir(nil))
	return dir
}

// readCluster reads the settings of the store in dir, if there is one. limit is the timeout, and 0
// means no timeout.
func (r *reader) readCluster(dir string, limit time.Duration) error {
	return r.awaitCluster(limit, func() (map[string]string, error) { return readForHosts(dir) })
}

// awaitCluster calls read, and stores its result in r.cluster. If the mount hangs for longer than
// limit, it returns errMountHangs and leaves read running in the background.
func (r *reader) awaitCluster(limit time.Duration, read func() (map[string]string, error)) error {
	ctx := r.cmd.Context()
	if ctx == nil {
		ctx = context.Background()
	}
	var late <-chan time.Time // stays nil, and so never fires, if there is no limit
	if limit > 0 {
		late = time.After(limit)
	}
	reading := stall.Begin("the store", read)
	select {
	case <-late:
		return errMountHangs
	case <-ctx.Done():
		return ctx.Err()
	case <-reading.Done():
	}
	var err error
	r.cluster, err = reading.Result()
	return err
}

// readForHosts returns the settings that the cluster in dir has made for all its hosts, or nil if
// dir is no store.
func readForHosts(dir string) (map[string]string, error) {
	if dir == "" {
		return nil, nil
	}
	fsys, err := fsbackend.NewOS(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	s, err := discovery.LoadSettings(fsys)
	// Epoch 0 means that no settings were found. Return nil then, because the directory may be a
	// mount point that is still empty.
	if err != nil || s.Epoch == 0 {
		return nil, err
	}
	return s.ForHosts(), nil
}

// clusterEvery is how often a server checks whether the settings of the cluster have changed.
const clusterEvery = 10 * time.Second

// followCluster polls the settings of a store until ctx is cancelled. After each change, it calls
// adopt with the values that are meant for hosts. While nothing changes, a poll costs one listing
// of a directory. Errors are ignored: the next poll retries, and ostor status reports what is wrong
// with the store.
func followCluster(ctx context.Context, dir string, adopt func(map[string]string)) {
	var fsys fsbackend.FS
	var seen cluster.Epoch
	for pause.For(ctx, clusterEvery) == nil {
		if fsys == nil {
			// After an error, the next poll tries again. The server may not have made the directory
			// yet.
			fsys, _ = fsbackend.NewOS(dir)
		}
		if fsys == nil {
			continue
		}
		if newest, err := discovery.SettingsEpoch(fsys); err != nil || newest <= seen {
			continue
		}
		if s, err := discovery.LoadSettings(fsys); err == nil {
			seen = s.Epoch
			adopt(s.ForHosts())
		}
	}
}

func (r *reader) warnOfCluster(err error) {
	_, _ = fmt.Fprintf(r.cmd.ErrOrStderr(), "warning: going on without the settings of the cluster: %s\n",
		escape.Line(err.Error()))
}
