// Package clusterkey keeps the cluster keys, which encrypt the secret keys of users and the keys of
// SSE-S3 objects.
//
// Each key has its own file: control/cluster.key, and after a rotation control/cluster.key-2 and so
// on. A file is never renamed, changed or removed, because other hosts could see old content for
// seconds, and because old backups need the old keys. A second, empty file says that a new key is
// durable. No host uses the key until that file exists.
//
// The package has no goroutines and no locks.
package clusterkey

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"

	"ostor/fsbackend"
	"ostor/gateway/account"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

const (
	// FirstFile is the file of the first key on the mount.
	FirstFile = "control/cluster.key"
	// readySuffix ends the name of the empty file that says that a key is durable.
	readySuffix = ".ready"
	// unfinishedFile holds the replacement of a lost key until all users have new secrets.
	unfinishedFile = FirstFile + ".new"
)

// Store says where the keys of a cluster are kept.
type Store struct {
	FS fsbackend.FS // the ostor directory
	// Local is the file of the first key on this host, which the administrator provides. The files
	// of later keys are in the same directory. If Local is "", the keys are on the mount.
	Local string
}

// Load returns all cluster keys, the oldest first. A cluster has only one key until somebody
// rotates it. Load returns fault.NotFound when the newest key is missing or damaged.
func (s Store) Load() ([][]byte, error) {
	if s.Local != "" {
		return localKeys(s.Local)
	}
	keys, lost, err := keysOnMount(s.FS)
	if err != nil {
		return nil, err
	}
	if lost != nil {
		return nil, fault.Wrap(fault.NotFound, lost,
			"the cluster key is lost: restore control/cluster.key* from a copy, or make a new key with "+
				"ostor ctl new-cluster-key")
	}
	return keys, nil
}

// Files returns the contents of the files of all cluster keys, by their base names, for backups. On
// a mount, that includes the empty files that mark later keys as durable.
func (s Store) Files() (map[string][]byte, error) {
	files := make(map[string][]byte)
	if s.Local != "" {
		names, err := localKeyFiles(s.Local)
		for _, name := range names {
			b, rerr := parse.ReadFile(name, parse.SecretLimit)
			files[filepath.Base(name)] = b
			err = errors.Join(err, fault.Wrap(fault.Invalid, rerr, ""))
		}
		return files, err
	}
	ready, _, err := clusterKeyFiles(s.FS)
	for _, name := range ready {
		b, rerr := fsbackend.ReadFile(s.FS, path.Join(path.Dir(FirstFile), name), account.KeyBytes)
		// Skip a key that is lost. An earlier backup has it.
		if errors.Is(rerr, fs.ErrNotExist) {
			continue
		}
		files[name] = b
		err = errors.Join(err, rerr)
		if name != path.Base(FirstFile) {
			files[name+readySuffix] = nil
		}
	}
	return files, err
}

// FilesOf returns the files that a mount needs to have the given cluster keys, as a map from path
// to content. keys has the oldest key first.
func FilesOf(keys [][]byte) map[string][]byte {
	files := map[string][]byte{FirstFile: keys[0]}
	for i, key := range keys[1:] {
		name := fmt.Sprintf("%s-%d", FirstFile, i+2) // The later keys have the numbers 2, 3 and so on.
		files[name] = key
		files[name+readySuffix] = nil
	}
	return files
}

// Init creates the cluster key on the mount when there is none. If the keys are in local files
// (s.Local is set), Init only checks that they can be loaded. shared says that other hosts may call
// Init at the same time.
func (s Store) Init(shared bool) error {
	if s.Local != "" {
		_, err := s.Load()
		return err
	}
	_, files, err := clusterKeyFiles(s.FS)
	if err != nil {
		return err
	}
	// If a later key has replaced the first key, create nothing, even if the first file is gone.
	hasLaterKey := len(files) > 0 && files[len(files)-1] != path.Base(FirstFile)
	if hasLaterKey {
		return nil
	}
	if shared {
		return makeSharedKey(s.FS)
	}
	_, err = account.LoadOrCreateKey(s.FS, FirstFile)
	return err
}

// Add creates a new key, which becomes the newest one. If the keys are in local files (s.Local is
// set), the administrator has added the file of the new key already, and Add only makes that file
// durable.
func (s Store) Add() error {
	if s.Local != "" {
		return syncNewestKey(s.Local)
	}
	return addClusterKey(s.FS)
}

// ReplaceLost creates a new key in place of the newest key, which is lost. It writes the new key to
// a file with a temporary name, and calls adopt with the remaining keys and the new key. Only when
// adopt has succeeded does ReplaceLost give that file its final name. After an interruption, the
// next call continues with the key in the temporary file.
//
// If the keys are in local files (s.Local is set), the administrator has provided the new key, and
// ReplaceLost only calls adopt.
func (s Store) ReplaceLost(adopt func(keys [][]byte) error) error {
	if s.Local != "" {
		keys, err := s.Load()
		if err != nil {
			return err
		}
		return adopt(keys)
	}
	// The error "lost" says why the newest key cannot be read, and is nil if it can.
	keys, lost, err := keysOnMount(s.FS)
	if err != nil {
		return err
	}
	if lost == nil {
		return fault.New(fault.Exists, "there is a cluster key in control/cluster.key*, so nothing was changed: "+
			"if it is the wrong one, move it away first")
	}

	// The new key stays under a temporary name until adopt has succeeded.
	key, err := account.LoadOrCreateKey(s.FS, unfinishedFile)
	if err != nil {
		return err
	}
	if err := adopt(append(keys, key)); err != nil {
		return err
	}

	name, err := nextKeyFile(s.FS)
	if err == nil && name != FirstFile {
		// Mark the key as ready before the rename. Otherwise a crash between the two would leave a
		// key that Load ignores.
		err = markReady(s.FS, name)
	}
	if err == nil {
		err = s.FS.Rename(unfinishedFile, name)
	}
	if err == nil {
		err = s.FS.SyncDir(path.Dir(name))
	}
	return err
}

// NamesOnMount returns the names of all key files in the directory of FirstFile.
func (s Store) NamesOnMount() ([]string, error) {
	_, all, err := clusterKeyFiles(s.FS)
	return all, err
}
