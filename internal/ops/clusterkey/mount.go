package clusterkey

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"

	"ostor/fsbackend"
	"ostor/gateway/account"
	"ostor/internal/fault"
)

// keysOnMount returns the cluster keys that can be read from the mount. lost is nil if the newest
// key is among them, and otherwise says why that key cannot be read.
func keysOnMount(m fsbackend.FS) (keys [][]byte, lost, err error) {
	files, _, err := clusterKeyFiles(m)
	if err != nil {
		return nil, nil, err
	}
	// The result "lost" is overwritten for each file, so that in the end it describes the newest
	// key.
	lost = fmt.Errorf("%s: %w", FirstFile, fs.ErrNotExist)
	for _, name := range files {
		var key []byte
		key, lost = account.LoadKey(m, path.Join(path.Dir(FirstFile), name))
		switch {
		case lost == nil:
			keys = append(keys, key)
		case !errors.Is(lost, fs.ErrNotExist) && !errors.Is(lost, fault.Corrupt):
			return nil, nil, lost
		}
	}
	return keys, lost, nil
}

// clusterKeyFiles returns the names of the key files on the mount, the oldest first. The result
// "all" has every key file that exists. ready has the keys that are marked as durable, and so may
// be used. A file in ready can be missing, because somebody has deleted it.
func clusterKeyFiles(m fsbackend.FS) (ready, all []string, err error) {
	names, err := m.List(path.Dir(FirstFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, err
	}
	// The first key needs no marker. Each later key is ready if its marker file exists.
	for _, name := range names {
		if name == path.Base(FirstFile) || strings.HasSuffix(name, readySuffix) {
			ready = append(ready, strings.TrimSuffix(name, readySuffix))
		}
	}
	return keyFiles(ready, path.Base(FirstFile)), keyFiles(names, path.Base(FirstFile)), nil
}

// keyNumber returns the number of the key in the file with this name, or 0 if it is no key file.
// base is the name of the first key's file.
func keyNumber(name, base string) int {
	if name == base {
		return 1
	}
	text, ok := strings.CutPrefix(name, base+"-")
	n, err := strconv.Atoi(text)
	// Accept only the usual spelling of the number, without a sign or leading zeros.
	if !ok || err != nil || n < 2 || text != strconv.Itoa(n) {
		return 0
	}
	return n
}

// keyFiles picks the files of cluster keys from names, and sorts them, the oldest first. base is
// the name of the first key's file.
func keyFiles(names []string, base string) (files []string) {
	for _, name := range names {
		if keyNumber(name, base) > 0 {
			files = append(files, name)
		}
	}
	slices.SortFunc(files, func(a, b string) int { return keyNumber(a, base) - keyNumber(b, base) })
	return files
}

// makeSharedKey creates the first cluster key, unless another host has created it. It never writes
// to a file that exists, because locks may not work between hosts.
func makeSharedKey(m fsbackend.FS) error {
	err := account.CreateKey(m, FirstFile)
	if !errors.Is(err, fs.ErrExist) {
		return err
	}
	// Another host has created the file. If the key seems corrupt, that host has not finished
	// writing it.
	_, err = account.LoadKey(m, FirstFile)
	if errors.Is(err, fault.Corrupt) {
		return fault.New(fault.Unavailable, "another host is making the cluster key: try again. If no other host is "+
			"starting, one has crashed: remove %s, which nobody has used yet", FirstFile)
	}
	return err
}

// addClusterKey makes a new key with the next number.
func addClusterKey(m fsbackend.FS) error {
	next, err := nextKeyFile(m)
	if err != nil {
		return err
	}
	if err := account.CreateKey(m, next); err != nil {
		return err
	}
	return markReady(m, next)
}

// nextKeyFile returns the path for a new key. Its number is higher than that of any key file or
// marker on the mount.
func nextKeyFile(m fsbackend.FS) (string, error) {
	ready, files, err := clusterKeyFiles(m)
	number := 0
	for _, name := range append(ready, files...) {
		number = max(number, keyNumber(name, path.Base(FirstFile)))
	}
	// The number stays 0 if the mount has no key yet. The file of key 1 has no number in its name.
	if number == 0 {
		return FirstFile, err
	}
	return FirstFile + "-" + strconv.Itoa(number+1), err
}

// markReady creates the empty file that says that the key in the file name is durable.
func markReady(m fsbackend.FS, name string) error {
	f, err := m.Create(name + readySuffix)
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), m.SyncDir(path.Dir(name)))
}
