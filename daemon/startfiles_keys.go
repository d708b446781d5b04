package daemon

import (
	"context"
	"errors"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"ostor/discovery"
	"ostor/gateway/account"
	"ostor/internal/base/hold"
	"ostor/internal/base/stall"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// keyWatch checks the files of the cluster keys for damage. A key has no checksum. So the watch
// remembers the first content that it has read, and trusts that content once the keys have
// decrypted a user's secret. Without this proof, a gateway that has started with a damaged key
// would report the right key as damage.
type keyWatch struct {
	env      *Env
	topology cluster.Topology
	mount    *mountFiles

	// unproven and proven have the contents of the key files, by their names. A key is proven once
	// the keys have decrypted a secret.
	unproven map[string][]byte
	proven   map[string][]byte
	// The field "local" watches the key files that --cluster-key names, once their keys have
	// decrypted a secret.
	local []*hostFiles
}

// newKeyWatch returns a watch that has read the present cluster keys.
func (e *Env) newKeyWatch(t cluster.Topology) *keyWatch {
	w := &keyWatch{env: e, topology: t, mount: e.newMountFiles(), unproven: map[string][]byte{},
		proven: map[string][]byte{}}
	w.readNewKeys()
	return w
}

// check looks for damage in the files of the cluster keys, and saves copies of the right content.
func (w *keyWatch) check(ctx context.Context) error {
	w.readNewKeys()
	errs := w.prove(ctx)
	// The keys are either in files of this host, or on the mount.
	if w.env.Config.Key != "" {
		return errors.Join(errs, checkAll(w.local))
	}
	var files []discovery.StartFile
	for name, content := range w.proven {
		files = append(files, discovery.StartFile{Name: path.Join(path.Dir(KeyFile), name), Content: content})
	}
	mayAlwaysWrite := func() error { return nil } // A gateway has no lease that it could lose.
	return errors.Join(errs, w.mount.rescue(files, mayAlwaysWrite))
}

// readNewKeys adds the key files that the watch has not seen before to w.unproven. It ignores
// errors. Damage of a known file shows later, when the file is compared with its proven content.
func (w *keyWatch) readNewKeys() {
	files, _ := w.readFiles()
	for name, content := range files {
		_, isProven := w.proven[name]
		_, isRead := w.unproven[name]
		// A file that ends with .ready is an empty marker, which says that a key is durable.
		isWhole := len(content) == account.KeyBytes || path.Ext(name) == ".ready"
		if isWhole && !isProven && !isRead {
			w.unproven[name] = content
		}
	}
}

// readFiles returns the contents of the key files by their names.
func (w *keyWatch) readFiles() (map[string][]byte, error) {
	store := w.env.Config.keyStore(w.env.FS)
	if store.Local == "" {
		return store.Files()
	}
	return stall.Call(store.Local, func() (map[string][]byte, error) {
		// Skip a pipe, because it can be read only once.
		if info, err := os.Stat(store.Local); err != nil || !info.Mode().IsRegular() {
			return nil, err
		}
		return store.Files()
	})
}

// prove moves the new keys to w.proven if they decrypt a user's secret. If the name servers do not
// answer, the keys stay unproven, and the next check tries again.
func (w *keyWatch) prove(ctx context.Context) error {
	if len(w.unproven) == 0 {
		return nil
	}
	// Try the proven and the unproven keys together. Leave out the contents of the .ready files,
	// which are empty.
	keys := slices.Concat(slices.Collect(maps.Values(w.proven)), slices.Collect(maps.Values(w.unproven)))
	keys = slices.DeleteFunc(keys, func(key []byte) bool { return len(key) != account.KeyBytes })
	err := openSomeSecret(ctx, w.topology, keys)
	if errors.Is(err, errWrongKeys) {
		clear(w.unproven)
		return err
	}
	if err != nil {
		return nil //nolint:nilerr // ostor status reports name servers that do not answer
	}

	// The new keys are right. Those in files of this host are watched like other host files.
	for name, content := range w.unproven {
		w.proven[name] = content
		if local := w.env.Config.Key; local != "" {
			file := filepath.Join(filepath.Dir(local), name)
			w.local = append(w.local, &hostFiles{paths: []string{file}, saves: true,
				known: map[string][]byte{file: content}})
		}
	}
	clear(w.unproven)
	return nil
}

var errWrongKeys = fault.New(fault.Corrupt, "the files of the cluster key (%s, or the setting cluster-key) do not "+
	"decrypt the secret keys of users", KeyFile)

// openSomeSecret tries to decrypt the secret keys of the first few users. It returns errWrongKeys
// if these users have secrets, and keys decrypts none of them.
func openSomeSecret(ctx context.Context, t cluster.Topology, keys [][]byte) error {
	const someUsers = 16
	const timeout = 5 * time.Second
	// Fail at once if a name server is moving, instead of holding the calls.
	ctx, cancel := context.WithTimeout(hold.Without(ctx), timeout)
	defer cancel()
	accounts, err := account.New(account.Options{Topology: t, Keys: func() ([][]byte, error) { return keys, nil }})
	if err != nil {
		return err
	}
	defer accounts.Close()
	const fromStart, withSecrets = 0, false
	users, _, err := accounts.Page(ctx, fromStart, someUsers, withSecrets)
	if err != nil {
		return err
	}
	var result error
	for _, listed := range users {
		if len(listed.Keys) == 0 {
			continue
		}
		// Get decrypts the user's secrets.
		_, err := accounts.Get(ctx, listed.ID)
		switch {
		case errors.Is(err, fault.Corrupt):
			result = errWrongKeys
		case !errors.Is(err, fault.NotFound):
			// err is nil if a secret was decrypted, which is proof enough. The search only goes on
			// after a user who was deleted meanwhile.
			return err
		}
	}
	return result
}

// checkClusterKeys returns errWrongKeys if the keys that a start would read do not decrypt the
// secrets of a running volume. It is no error if this command cannot read the keys, because the
// servers may get them from the setting cluster-key.
func (e *Env) checkClusterKeys(ctx context.Context, volume cluster.ServiceID) error {
	keys, err := ClusterKeys(e.FS, e.Config)
	if err != nil {
		return nil //nolint:nilerr // the servers may have their keys in other files
	}
	t, err := e.Topology(discovery.Volume{ID: volume})
	if err != nil {
		return err
	}
	defer func() { _ = t.Close() }()
	// Only errWrongKeys shows that the keys are wrong. Ignore other errors, such as that of a name
	// server that does not answer.
	if err := openSomeSecret(ctx, t, keys); !errors.Is(err, errWrongKeys) {
		return nil
	}
	if now, _ := ClusterKeys(e.FS, e.Config); len(now) > len(keys) { // A rotation has begun meanwhile.
		return nil
	}
	return errWrongKeys
}
