package daemon

import (
	"context"
	"errors"
	"sync/atomic"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/gateway/account"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/metrics"
	"ostor/internal/ops/clusterkey"
	"ostor/internal/ops/maintain"
)

// keyStore returns the store of the cluster keys: the files of --cluster-key, or else files on the
// mount m.
func (c *Config) keyStore(m fsbackend.FS) clusterkey.Store {
	return clusterkey.Store{FS: m, Local: c.Key}
}

// ClusterKeys returns all cluster keys, the oldest first. There is one until somebody replaces it.
// It returns fault.NotFound when the newest one is missing or damaged.
func ClusterKeys(m fsbackend.FS, c Config) ([][]byte, error) {
	keys, err := c.keyStore(m).Load()
	return keys, c.keyError(err)
}

// keyPresence checks whether the file of the cluster key is missing, and exports the result as a
// metric. A running gateway has the key in memory, so without this check nobody would notice the
// loss before the next start.
type keyPresence struct {
	metrics.Slow
	missing atomic.Bool
}

// newKeyPresence returns a keyPresence that tries to load the cluster keys for each reading of its
// metric.
func newKeyPresence(e *Env) *keyPresence {
	w := new(keyPresence)
	w.Read = func() ([]metrics.Sample, error) {
		_, err := e.Config.keyStore(e.FS).Load()
		w.missing.Store(errors.Is(err, fault.NotFound))
		return []metrics.Sample{{Name: "ostor_cluster_key_missing", Kind: metrics.Gauge,
			Value: metrics.Flag(w.missing.Load()),
			Help:  "1 while the file of the cluster key is missing or damaged"}}, nil
	}
	return w
}

// isMissing starts a new check, waits briefly for it, and reports whether the cluster key is
// missing or damaged.
func (w *keyPresence) isMissing() bool {
	w.Await()
	return w.missing.Load()
}

// KeyFiles returns the files of all cluster keys by their names, for backups.
func KeyFiles(m fsbackend.FS, c Config) (map[string][]byte, error) {
	files, err := c.keyStore(m).Files()
	return files, c.keyError(err)
}

// keyError marks an error in the files of --cluster-key as a wrong setting. Without that flag the
// keys are on the mount, and the error stays as it is.
func (c *Config) keyError(err error) error {
	if c.Key == "" {
		return err
	}
	return wrongSettings(err)
}

// OpenAccounts returns the accounts of a cluster. The result keeps working when the cluster key is
// replaced.
func OpenAccounts(m fsbackend.FS, c Config, t cluster.Topology) (*account.Accounts, error) {
	return account.New(account.Options{Topology: t, Keys: func() ([][]byte, error) { return ClusterKeys(m, c) }})
}

// RotateClusterKey replaces the cluster key of the running cluster in dir. It encrypts all secrets
// of all volumes with the new key. With endSessions, it also revokes all temporary keys. After an
// error, call it again.
func RotateClusterKey(ctx context.Context, c Config, dir string, endSessions bool, progress func(text string)) error {
	m, err := fsbackend.NewOS(dir)
	if err != nil {
		return err
	}
	log, done := c.CommandAudit(m)
	defer done()
	keys := maintain.Keys{Store: c.keyStore(m), Audit: log, Caller: Commander()}
	return keys.Rotate(ctx, func(volume cluster.ServiceID, fn func(*account.Accounts) error) error {
		c.Volume = volume.String()
		running, err := FindRunning(c, dir)
		if err != nil {
			return err
		}
		accounts, err := running.Accounts()
		if err == nil {
			err = fn(accounts)
		}
		return errors.Join(err, running.Close())
	}, endSessions, progress)
}

// ReplaceClusterKey makes a new cluster key for a volume whose key is lost. Nobody can read the
// secrets that the lost key encrypted, so their users get new key pairs. It returns these users.
// The name servers must be stopped. With --cluster-key, the new key is in the files of that flag.
// After an interruption, the next call continues with the same key.
func ReplaceClusterKey(ctx context.Context, e *Env, v discovery.Volume) ([]account.User, error) {
	if err := refuseIfRescued(e.FS, KeyFile); err != nil {
		return nil, err
	}
	log, done := e.Config.CommandAudit(e.FS)
	defer done()
	keys := maintain.Keys{Store: e.Config.keyStore(e.FS), Audit: log, Caller: Commander()}
	return keys.ReplaceLost(ctx, func(fn func(cluster.Topology) error) error {
		topology, err := e.Topology(v)
		if err != nil {
			return err
		}
		running, err := e.StartNames(ctx, v, topology)
		if err == nil {
			err = fn(topology)
		}
		return errors.Join(err, StopAll(context.WithoutCancel(ctx), running), topology.Close())
	})
}
