package daemon

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/gateway/account"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Each cluster key has its own file: control/cluster.key, and after the key was replaced
// control/cluster.key-2 and so on. A file is never renamed, changed or removed, because other hosts
// could see old content for seconds, and because old backups need the old keys. A second, empty
// file says that a new key is durable. Nobody uses it before.

// readySuffix ends the name of that second file.
const readySuffix = ".ready"

// keyNumber returns the number of the key in a file, 0 for other files.
func keyNumber(name, base string) int {
	if name == base {
		return 1
	}
	text, ok := strings.CutPrefix(name, base+"-")
	n, err := strconv.Atoi(text)
	if !ok || err != nil || n < 2 || text != strconv.Itoa(n) {
		return 0
	}
	return n
}

// keyFiles returns those names that are files of a cluster key, the oldest first.
func keyFiles(names []string, base string) (files []string) {
	for _, name := range names {
		if keyNumber(name, base) > 0 {
			files = append(files, name)
		}
	}
	slices.SortFunc(files, func(a, b string) int { return keyNumber(a, base) - keyNumber(b, base) })
	return files
}

// clusterKeyFiles returns the files of the cluster keys on the mount, the oldest first. ready are
// those that may be used. One of them can be missing, because somebody has deleted it.
func clusterKeyFiles(m fsbackend.FS) (ready, all []string, err error) {
	names, err := m.List(path.Dir(KeyFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, err
	}
	for _, name := range names {
		if name == path.Base(KeyFile) || strings.HasSuffix(name, readySuffix) {
			ready = append(ready, strings.TrimSuffix(name, readySuffix))
		}
	}
	return keyFiles(ready, path.Base(KeyFile)), keyFiles(names, path.Base(KeyFile)), nil
}

// ClusterKeys returns all cluster keys, the oldest first. There is one until somebody replaces it.
// It returns fault.NotFound when the newest one is missing or damaged.
func ClusterKeys(m fsbackend.FS, c Config) ([][]byte, error) {
	if c.Key != "" {
		return localKeys(c.Key)
	}
	keys, lost, err := keysOnMount(m)
	if err != nil {
		return nil, err
	}
	if lost != nil {
		return nil, fault.Wrap(fault.NotFound, lost,
			"the cluster key is lost: restore control/cluster.key* from a copy, or make a new key with "+
				"ostor-ctl new-cluster-key")
	}
	return keys, nil
}

// KeyFiles returns the files of all cluster keys by their names, for backups.
func KeyFiles(m fsbackend.FS, c Config) (map[string][]byte, error) {
	files := make(map[string][]byte)
	if c.Key != "" {
		names, err := localKeyFiles(c.Key)
		for _, name := range names {
			b, rerr := os.ReadFile(name)
			files[filepath.Base(name)], err = b, errors.Join(err, rerr)
		}
		return files, err
	}
	ready, _, err := clusterKeyFiles(m)
	for _, name := range ready {
		b, rerr := fsbackend.ReadFile(m, path.Join(path.Dir(KeyFile), name), account.KeyBytes)
		if errors.Is(rerr, fs.ErrNotExist) { // it is lost, and an earlier backup has it
			continue
		}
		files[name], err = b, errors.Join(err, rerr)
		if name != path.Base(KeyFile) {
			files[name+readySuffix] = nil
		}
	}
	return files, err
}

// keysOnMount returns the cluster keys that are there. lost says why there is no newest one.
func keysOnMount(m fsbackend.FS) (keys [][]byte, lost, err error) {
	files, _, err := clusterKeyFiles(m)
	if err != nil {
		return nil, nil, err
	}
	lost = fmt.Errorf("%s: %w", KeyFile, fs.ErrNotExist)
	for _, name := range files {
		var key []byte
		key, lost = account.LoadKey(m, path.Join(path.Dir(KeyFile), name))
		switch {
		case lost == nil:
			keys = append(keys, key)
		case !errors.Is(lost, fs.ErrNotExist) && !errors.Is(lost, fault.Corrupt):
			return nil, nil, lost
		}
	}
	return keys, lost, nil
}

// localKeyFiles returns the file of --cluster-key, and those beside it that replace it, the oldest
// first.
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
		return nil, fault.New(fault.Invalid, "--cluster-key %s does not exist", name)
	}
	return files, nil
}

func localKeys(name string) (keys [][]byte, err error) {
	files, err := localKeyFiles(name)
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		key, err := os.ReadFile(file)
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

// OpenAccounts returns the users of a cluster. It keeps working when the cluster key is replaced.
func OpenAccounts(m fsbackend.FS, c Config, t cluster.Topology) (*account.Accounts, error) {
	return account.New(account.Options{Topology: t, Keys: func() ([][]byte, error) { return ClusterKeys(m, c) }})
}

// RotateClusterKey replaces the cluster key of the running cluster in dir. It encrypts all secrets
// of all volumes with the new key. With endSessions, all temporary keys end. After an error, call
// it again.
func RotateClusterKey(ctx context.Context, c Config, dir string, endSessions bool, progress func(text string)) (
	err error) {
	m, err := fsbackend.NewOS(dir)
	if err != nil {
		return err
	}
	volumes, err := discovery.Volumes(m)
	if err != nil {
		return err
	}
	if _, err := ClusterKeys(m, c); err != nil {
		return err
	}
	log, done := c.CommandAudit(m)
	defer done()
	entry := Commander()
	entry.Action = "rotate-cluster-key"
	end, err := log.Begin(ctx, entry)
	if err != nil {
		return err
	}
	defer func() { end(nil, nil, err) }()

	if c.Key == "" {
		err = addClusterKey(m)
	} else {
		err = syncNewestKey(c.Key)
	}
	if err != nil {
		return err
	}
	changed := int64(0)
	for _, id := range volumes {
		c.Volume = id.String()
		n, err := adoptNewestKey(ctx, c, dir, endSessions, progress)
		changed += n
		if err != nil {
			return fmt.Errorf("volume %s: %w", id, err)
		}
	}
	if changed == 0 && c.Key != "" {
		return fault.New(fault.Invalid, "the newest key is in use already: first copy a new one, 32 random bytes, to "+
			"%s-N on all hosts, with the next free number N", c.Key)
	}
	progress(fmt.Sprintf("encrypted the secret keys of %d users again", changed))
	return nil
}

// adoptNewestKey encrypts the secrets of a volume with the newest key.
func adoptNewestKey(ctx context.Context, c Config, dir string, endSessions bool, progress func(text string)) (
	changed int64, err error) {
	running, err := FindRunning(c, dir)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, running.Close()) }()
	accounts, err := running.Accounts()
	if err != nil {
		return 0, err
	}
	return accounts.AdoptNewestKey(ctx, endSessions, func(users int) {
		progress(fmt.Sprintf("volume %s: checked %d users", c.Volume, users))
	})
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

// nextKeyFile returns the file for a new key.
func nextKeyFile(m fsbackend.FS) (string, error) {
	ready, files, err := clusterKeyFiles(m)
	number := 0
	for _, name := range append(ready, files...) {
		number = max(number, keyNumber(name, path.Base(KeyFile)))
	}
	if number == 0 {
		return KeyFile, err
	}
	return KeyFile + "-" + strconv.Itoa(number+1), err
}

// markReady says that a key is durable.
func markReady(m fsbackend.FS, name string) error {
	f, err := m.Create(name + readySuffix)
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), m.SyncDir(path.Dir(name)))
}

// syncNewestKey makes the newest key beside a file of --cluster-key durable, which the
// administrator has copied there.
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
