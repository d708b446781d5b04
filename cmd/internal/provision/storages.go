package provision

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/discovery/configuration"
	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// InitStorage makes a directory in the root of a mounted file system a storage of the cluster. name
// becomes a part of the storage's URI, and is chosen if it is "". InitStorage returns the URI, and
// the existing volumes that it has added to the configuration. It logs in with the password.
func (c *Client) InitStorage(ctx context.Context, mount, directory, name string) (
	uri string, adopted []cluster.ServiceID, err error) {
	if mounted, err := daemon.IsMountPoint(mount); err != nil || !mounted {
		return "", nil, errors.Join(err, fault.New(fault.Invalid, "no file system is mounted on %s", mount))
	}
	return c.AddStorage(ctx, filepath.Join(mount, directory), name)
}

// AddStorage is InitStorage for a directory at any depth. It changes nothing if the cluster cannot
// take the volumes that are there.
func (c *Client) AddStorage(ctx context.Context, path, name string) (
	uri string, adopted []cluster.ServiceID, err error) {
	// Log in with the password, and not with this host's certificate.
	c.passwordOnly = true
	s, err := c.State(ctx)
	if err != nil {
		return "", nil, err
	}
	uri, err = chooseURI(s, path, name)
	if err != nil {
		return "", nil, err
	}
	volumes, err := unknownVolumes(s, path, uri)
	if err != nil {
		return "", nil, err
	}
	changes := []*configuration.Change{{AddStorage: &configuration.Storage{URI: uri}}}
	for _, v := range volumes {
		changes = append(changes, &configuration.Change{AddVolume: v})
		adopted = append(adopted, v.ID)
	}
	// Try the changes on a local copy first, so that a refusal changes nothing.
	for _, change := range changes {
		s, err = configuration.Apply(s, change)
		if err != nil {
			return "", nil, err
		}
	}
	if err := daemon.InitStorage(path, daemon.MountedStorage{URI: uri, Service: c.Address}); err != nil {
		return "", nil, err
	}
	for _, change := range changes {
		if _, err := c.Change(ctx, change); err != nil {
			return "", nil, err
		}
	}
	return uri, adopted, nil
}

// chooseURI returns the URI for an ostor directory: the one that it already has, the one that it
// had before a restore, or a new one.
func chooseURI(s *configuration.State, path, name string) (string, error) {
	if old, err := daemon.OpenStorage(path); err == nil && keepsName(s, old) {
		return old.URI, nil
	}
	if uri := restoredURI(s, path); uri != "" {
		return uri, nil
	}
	// The scheme depends on the file system. If the directory does not exist yet, look at its
	// parent.
	on := path
	if _, err := os.Stat(path); err != nil {
		on = filepath.Dir(path)
	}
	return storageURI(s, daemon.SchemeOf(on), name, filepath.Base(path))
}

// restoredURI returns the URI that the configuration has for this host's storage, if path is this
// host's mount and holds a store. Otherwise it returns "". A restored store needs this, because a
// restore does not bring back the file with the URI.
func restoredURI(s *configuration.State, path string) string {
	local, err := daemon.LocalDir()
	if err != nil || daemon.IsStore(path) != nil {
		return ""
	}
	if m, err := daemon.ReadMembership(local); err != nil || !parse.SamePath(m.Mount, path) {
		return ""
	}
	id, _ := daemon.ReadHostID(local) // After an error the id is 0, which no host has.
	h, _ := s.Host(id)
	return h.Storage
}

// keepsName reports whether a storage that was prepared earlier can keep its URI. A former cluster
// may have given it one that this cluster uses for another storage.
func keepsName(s *configuration.State, old daemon.MountedStorage) bool {
	if !slices.ContainsFunc(s.Storages, func(t configuration.Storage) bool { return t.URI == old.URI }) {
		return true
	}
	// This cluster already uses the URI. The URI stands for this very storage only if the
	// configuration in the storage has the same certificate authority as this cluster.
	fsys, err := fsbackend.NewOS(old.Path)
	if err != nil {
		return false
	}
	there, err := discovery.LoadConfiguration(fsys)
	return err == nil && there.Authority.Certificate == s.Authority.Certificate
}

// storageURI returns the URI of a new storage. If name is "", it takes the first of cluster1,
// cluster2 and so on that gives an unused URI.
func storageURI(s *configuration.State, scheme, name, directory string) (string, error) {
	for n := 1; ; n++ {
		try := name
		if name == "" {
			try = fmt.Sprintf("cluster%d", n)
		}
		uri := scheme + "://" + try + "/" + url.PathEscape(directory)
		if !slices.ContainsFunc(s.Storages, func(t configuration.Storage) bool { return t.URI == uri }) {
			return uri, nil
		}
		if name != "" {
			return "", fault.New(fault.Exists, "another storage is %s: choose another --cluster-name", uri)
		}
	}
}

// unknownVolumes returns the volumes of an ostor directory that the configuration lacks, or has
// with another storage or other servers. They may come from ostor init, or from a restore.
func unknownVolumes(s *configuration.State, path, uri string) (unknown []*configuration.Volume, err error) {
	if errors.Is(daemon.IsStore(path), fault.NotFound) {
		return nil, nil
	}
	fsys, err := fsbackend.NewOS(path)
	if err != nil {
		return nil, err
	}
	all, err := discovery.Volumes(fsys)
	if err != nil {
		return nil, err
	}
	for _, id := range all {
		v, err := discovery.LoadVolume(fsys, id)
		if err != nil {
			return nil, err
		}
		text, err := discovery.AttributesOf(fsys, v.Names[0])
		if err != nil {
			return nil, err
		}
		there := volumeOf(v, uri, text)
		if known, _ := s.Volume(id); known.Storage != uri || !slices.Equal(known.Services, there.Services) {
			unknown = append(unknown, there)
		}
	}
	return unknown, nil
}

// StorageAt returns the storage at a mount point, or in an ostor directory.
func StorageAt(path string) (daemon.MountedStorage, error) {
	s, err := daemon.OpenStorage(path)
	if err == nil {
		return s, nil
	}
	if below, berr := daemon.OpenStorage(filepath.Join(path, "ostor")); berr == nil {
		return below, nil
	}
	return s, err
}

// MountOf returns the mount of a storage on this host.
func MountOf(ctx context.Context, uri string) (daemon.MountedStorage, error) {
	all, err := daemon.FindStorages(ctx)
	if err != nil {
		return daemon.MountedStorage{}, err
	}
	for _, m := range all {
		if m.URI == uri {
			return m, nil
		}
	}
	return daemon.MountedStorage{}, fault.New(fault.NotFound, "this host does not mount %s: run the command on one "+
		"that does", uri)
}

// Published returns the configuration from the first storage that this host mounts and that has
// one. Without such a storage, the configuration is empty.
func Published() *configuration.State {
	mounted, err := daemon.FindStorages(context.Background())
	if err != nil {
		return &configuration.State{}
	}
	for _, m := range mounted {
		if fsys, err := fsbackend.NewOS(m.Path); err == nil {
			if s, err := discovery.LoadConfiguration(fsys); err == nil {
				return s
			}
		}
	}
	return &configuration.State{}
}
