package daemon

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/gateway/account"
	"ostor/gateway/audit"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/ops/damage"
	"ostor/internal/ops/loss"
)

func lossDirOf(fsys fsbackend.FS, volume cluster.ServiceID) loss.Dir {
	return loss.In(fsys, discovery.VolumeDir(volume))
}

// RecheckLosses asks the running servers whether the objects in the loss records of all volumes are
// still lost, and removes the outdated records. A record stays if its servers cannot be asked. Call
// it before agent.ReadHealth.
func RecheckLosses(ctx context.Context, c Config, fsys fsbackend.FS) error {
	volumes, err := discovery.Volumes(fsys)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, loss.RecheckFor) // All volumes share this timeout.
	defer cancel()
	e := &Env{Config: c, FS: fsys, Log: slog.New(slog.DiscardHandler)}
	for _, id := range volumes {
		err = errors.Join(err, e.recheckLosses(ctx, id))
	}
	return err
}

// recheckLosses is RecheckLosses for one volume. It calls no server if the volume has no loss
// records.
func (e *Env) recheckLosses(ctx context.Context, volume cluster.ServiceID) error {
	lossDir := lossDirOf(e.FS, volume)
	if all, err := lossDir.List(); err != nil || len(all) == 0 {
		return err
	}
	t, err := e.Topology(discovery.Volume{ID: volume})
	if err != nil {
		return err
	}
	_, err = lossDir.Recheck(ctx, t)
	return errors.Join(err, t.Close())
}

// ObjectKey returns a function for fsck.Options. Given the id of an outer key, which encrypts the
// keys of objects, that function returns the outer key.
func (e *Env) ObjectKey() func(context.Context, [8]byte) ([]byte, error) {
	// The outer keys are derived from the cluster keys, so the accounts need no topology.
	open := sync.OnceValues(func() (*account.Accounts, error) { return OpenAccounts(e.FS, e.Config, nil) })
	return func(ctx context.Context, id [8]byte) ([]byte, error) {
		accounts, err := open()
		if err != nil {
			return nil, err
		}
		return accounts.ObjectKeyOf(ctx, id)
	}
}

// MarkRestored records that a name server is being restored to an earlier state. Its old names may
// refer to objects that have moved since. So from then on, objects without a name are kept until
// fsck has searched them for such moved objects.
func (e *Env) MarkRestored(id cluster.ServiceID) error { return e.recordLoss(loss.Restored, id) }

// recordLoss adds a loss record for a service. It works even if the files of that service are lost.
func (e *Env) recordLoss(kind loss.Kind, id cluster.ServiceID) error {
	past, err := discovery.CheckFiles(e.FS, id)
	// CheckFiles returns the service's volume even together with an error about its files.
	if past.Volume == 0 {
		return err
	}
	return lossDirOf(e.FS, past.Volume).Add(loss.Record{Kind: kind, Service: id})
}

// checkSearched returns fault.Precondition if a name server of the volume was restored, and fsck
// has not yet searched for objects that have moved since the backup. Such objects look like
// orphans, and must not be freed.
func (e *Env) checkSearched(volume cluster.ServiceID) error {
	losses, err := lossDirOf(e.FS, volume).List()
	if i := slices.IndexFunc(losses, func(r loss.Record) bool { return r.Kind == loss.Restored }); i >= 0 {
		return fault.New(fault.Precondition, "name server %s has names of an earlier time, and objects without a name "+
			"may have their bytes: stop ostor and run ostor fsck --rebuild", losses[i].Service)
	}
	return err
}

// NewDamageLog returns the damage log of an object server that this process owns. The caller closes
// it.
func (e *Env) NewDamageLog(volume, server cluster.ServiceID) *DamageLog {
	return damage.NewLog(damage.Options{FS: e.FS, Host: e.Host.ID, HostName: e.Config.HostName(),
		Volume: volume, Server: server, HasBackups: e.Backups != nil, Logger: e.Log,
		OpenAudit: func() (*audit.Log, func()) {
			log, hook := e.Config.openAudit(e.FS, e.Host.ID, e.Log.With(logkey.Service, server.String()))
			return log, func() { closeAudit(log, hook) }
		}})
}
