package clusterkey

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"ostor/gateway/account"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// localKeys reads the cluster keys from files on this host, the oldest first. name is the file of
// the first key.
func localKeys(name string) (keys [][]byte, err error) {
	files, err := localKeyFiles(name)
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		key, err := parse.ReadFile(file, parse.SecretLimit)
		if err != nil {
			return nil, fault.Wrap(fault.Invalid, err, "--cluster-key")
		}
		if len(key) != account.KeyBytes {
			return nil, fault.New(fault.Invalid, "--cluster-key: %s has %d bytes, want %d", file, len(key),
				account.KeyBytes)
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// localKeyFiles returns the paths of the key files on this host, the oldest first. name is the path
// of the first key, as given by --cluster-key. Later keys are in the same directory.
func localKeyFiles(name string) (files []string, err error) {
	dir, err := os.ReadDir(filepath.Dir(name))
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "--cluster-key")
	}
	var names []string
	for _, e := range dir {
		names = append(names, e.Name())
	}
	for _, file := range keyFiles(names, filepath.Base(name)) {
		files = append(files, filepath.Join(filepath.Dir(name), file))
	}
	if len(files) == 0 {
		return nil, fault.Wrap(fault.Invalid, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist},
			"--cluster-key")
	}
	return files, nil
}

// syncNewestKey makes the newest local key file durable, because the administrator has just copied
// it to this host. name is the path of the first key, as given by --cluster-key.
func syncNewestKey(name string) error {
	files, err := localKeyFiles(name)
	if err != nil {
		return err
	}
	for _, path := range []string{files[len(files)-1], filepath.Dir(name)} {
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		if err := errors.Join(f.Sync(), f.Close()); err != nil {
			return fmt.Errorf("sync %s: %w", path, err)
		}
	}
	return nil
}
