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

// keyWatch looks at the files of the cluster keys. A key has no checksum. So the watch remembers
// the first content that it has read, and relies on it once the keys have opened a user's secret.
// Otherwise a gateway that has started with a damaged key would defend it against the right one.
type keyWatch struct {
	env      *Env
	topology cluster.Topology
	mount    *mountFiles

	unproven map[string][]byte // by the names of their files
	proven   map[string][]byte
	local    []*hostFiles // the proven keys of --cluster-key
}

// newKeyWatch reads the present keys.
func (e *Env) newKeyWatch(t cluster.Topology) *keyWatch {
	w := &keyWatch{env: e, topology: t, mount: e.newMountFiles(), unproven: map[string][]byte{},
		proven: map[string][]byte{}}
	w.readNewKeys()
	return w
}

func (w *keyWatch) look(ctx context.Context) error {
	w.readNewKeys()
	errs := w.prove(ctx)
	if w.env.Config.Key != "" {
		return errors.Join(errs, lookAtAll(w.local))
	}
	var files []discovery.StartFile
	for name, content := range w.proven {
		files = append(files, discovery.StartFile{Name: path.Join(path.Dir(KeyFile), name), Content: content})
	}
	return errors.Join(errs, w.mount.rescue(files, func() error { return nil }))
}

// readNewKeys ignores errors. Those of known files show when the files are compared.
func (w *keyWatch) readNewKeys() {
	files, _ := w.readFiles()
	for name, content := range files {
		_, isProven := w.proven[name]
		_, isRead := w.unproven[name]
		isWhole := len(content) == account.KeyBytes || path.Ext(name) == ".ready"
		if isWhole && !isProven && !isRead {
			w.unproven[name] = content
		}
	}
}

func (w *keyWatch) readFiles() (map[string][]byte, error) {
	store := w.env.Config.keyStore(w.env.FS)
	if store.Local == "" {
		return store.Files()
	}
	return stall.Call(store.Local, func() (map[string][]byte, error) {
		if info, err := os.Stat(store.Local); err != nil || !info.Mode().IsRegular() { // A pipe is read only once.
			return nil, err
		}
		return store.Files()
	})
}

// prove makes the new keys proven if it can. It tries again at the next look if the name servers do
// not answer.
func (w *keyWatch) prove(ctx context.Context) error {
	if len(w.unproven) == 0 {
		return nil
	}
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

// openSomeSecret returns errWrongKeys if the first users have secrets, and the keys open none.
func openSomeSecret(ctx context.Context, t cluster.Topology, keys [][]byte) error {
	const someUsers, timeout = 16, 5 * time.Second
	ctx, cancel := context.WithTimeout(hold.Without(ctx), timeout)
	defer cancel()
	accounts, err := account.New(account.Options{Topology: t, Keys: func() ([][]byte, error) { return keys, nil }})
	if err != nil {
		return err
	}
	defer accounts.Close()
	users, _, err := accounts.Page(ctx, 0, someUsers, false)
	if err != nil {
		return err
	}
	var result error
	for _, listed := range users {
		if len(listed.Keys) == 0 {
			continue
		}
		_, err := accounts.Get(ctx, listed.ID)
		switch {
		case errors.Is(err, fault.Corrupt):
			result = errWrongKeys
		case !errors.Is(err, fault.NotFound):
			return err
		}
	}
	return result
}

// checkClusterKeys returns errWrongKeys if the keys that a start would read are not those of a
// running volume. Keys that this command cannot read are no finding, because the store may have the
// setting cluster-key.
func (e *Env) checkClusterKeys(ctx context.Context, volume cluster.ServiceID) error {
	keys, err := ClusterKeys(e.FS, e.Config)
	if err != nil {
		return nil //nolint:nilerr // see above
	}
	t, err := e.Topology(discovery.Volume{ID: volume})
	if err != nil {
		return err
	}
	defer func() { _ = t.Close() }()
	if err := openSomeSecret(ctx, t, keys); !errors.Is(err, errWrongKeys) {
		return nil
	}
	if now, _ := ClusterKeys(e.FS, e.Config); len(now) > len(keys) { // A rotation has begun meanwhile.
		return nil
	}
	return errWrongKeys
}
