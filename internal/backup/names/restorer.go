package names

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"ostor/backups"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/fsbackend/lease"
	"ostor/internal/cli/progress"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver"
)

// restorer restores name servers to a point in time.
type restorer struct {
	env *daemon.Env
	dir *backups.Dir
	bar *progress.Bar

	time time.Time // when the chosen backup was made
	// The field "volume" is the volume's descriptor at the time of the chosen backup. If it is nil,
	// the current descriptor stays.
	volume *discovery.Volume
	states []restored        // the plan: each name server with its backup
	one    cluster.ServiceID // the only name server to restore; 0 = all are restored

	result Result
}

// run verifies all backups that the plan needs, and only then restores the name servers.
func (r *restorer) run(ctx context.Context) error {
	total := int64(0)
	for _, s := range r.states {
		if s.state != nil {
			// Each backup is read three times: once to verify it, and twice by nameserver.Restore.
			total += 3 * s.state.Bytes
		}
	}
	const isFinal = true
	r.bar.SetTotal(total, isFinal)
	if err := r.checkStopped(ctx); err != nil {
		return err
	}
	headers := make([]nameserver.BackupHeader, len(r.states))
	for i, s := range r.states {
		if err := checkReplaceable(ctx, r.env, s.id); err != nil {
			return err
		}
		if s.state == nil {
			continue
		}
		var err error
		headers[i], err = r.dir.Verify(ctx, s.state, r.one, r.read)
		if err != nil {
			return err
		}
	}

	// r.volume is set only in a restore of all name servers. Only such a restore must keep the
	// volume from starting.
	if r.volume == nil {
		return r.restore(ctx, headers)
	}
	return r.exclusively(ctx, func() error { return r.restore(ctx, headers) })
}

// checkStopped returns fault.Busy when one of the name servers answers.
func (r *restorer) checkStopped(ctx context.Context) error {
	ids := make([]cluster.ServiceID, len(r.states))
	for i, s := range r.states {
		ids[i] = s.id
	}
	names, err := findNames(ctx, r.env, ids)
	if err != nil {
		return err
	}
	names.close()
	if len(names.running) > 0 {
		return fault.New(fault.Busy, "%d name servers still run: stop ostor on all hosts first", len(names.running))
	}
	return nil
}

// exclusively calls restore while no service of the volume can start. If restore fails, the
// services stay blocked until a later restore succeeds, because the name servers then have names of
// different times.
func (r *restorer) exclusively(ctx context.Context, restore func() error) error {
	id := r.volume.ID
	// fault.Precondition says that an earlier restore is unfinished, which this one may replace.
	unfinished := discovery.CheckRestored(r.env.FS, id)
	if unfinished != nil && !errors.Is(unfinished, fault.Precondition) {
		return unfinished
	}
	if err := discovery.BeginRestore(r.env.FS, id, r.time); err != nil {
		return err
	}
	// Check again, because a service may have started while the backup was verified.
	if err := r.checkStopped(ctx); err != nil {
		// Nothing was changed, so unblock the services, unless an earlier restore had blocked them.
		if unfinished == nil {
			err = errors.Join(err, discovery.EndRestore(r.env.FS, id))
		}
		return err
	}
	// Allow this process to open the name servers although they are blocked.
	r.env.Restores = true
	defer func() { r.env.Restores = false }()
	if err := restore(); err != nil {
		return daemon.AddSentence(err, "The restore is not finished, and no service starts before: remove the cause, "+
			"and run the same command again")
	}
	return endRestore(r.env, id)
}

// endRestore records that each name server of a volume has names of an earlier time, and then
// allows the services of the volume to start.
func endRestore(e *daemon.Env, volume cluster.ServiceID) error {
	v, err := discovery.LoadVolume(e.FS, volume)
	if err != nil {
		return err
	}
	for _, id := range v.Names {
		if err := e.MarkRestored(id); err != nil {
			return err
		}
	}
	return discovery.EndRestore(e.FS, volume)
}

// restore restores one name server after the other. Each server gets its former slots back as soon
// as its names are restored. So each name that some server has stays reachable at all times.
func (r *restorer) restore(ctx context.Context, headers []nameserver.BackupHeader) error {
	r.result = Result{Time: r.time, lacks: make(map[cluster.ServiceID]cluster.SlotSet)}
	for i, s := range r.states {
		r.bar.Title("restoring name server " + s.id.String())
		// The variable "moved" has the slots that this name server must get from the backups of
		// other name servers. s.state is the server's backup, or nil if it has none.
		moved := &nameserver.MovedSlots{}
		if s.state != nil {
			moved = &s.state.Moved
		}
		// A name server without a backup is restored from an empty one.
		report, err := restoreServer(ctx, r.env, s.id, headers[i], moved, func() (io.ReadCloser, error) {
			if s.state != nil {
				return s.state.Open(r.read)
			}
			b, err := nameserver.EmptyBackup(s.id, r.time)
			return io.NopCloser(bytes.NewReader(b)), err
		})
		// Give the server its former slots. r.volume is the descriptor from the time of the backup,
		// or nil if the current slot table is to stay.
		if err == nil && r.volume != nil && s.state != nil {
			err = discovery.RestoreSlots(r.env.FS, r.volume, s.id)
		}
		if err != nil {
			return fault.Wrap(cmp.Or(fault.KindOf(err), fault.Unavailable), err, "restore name server %s", s.id)
		}
		r.result.Services = append(r.result.Services, s.id)
		r.result.Entries += report.Entries
		r.result.Bytes += report.Bytes
		for i := range moved.From {
			r.result.MovedSlots += moved.From[i].Slots.Len()
		}
		// Remember the slots whose names the restore could not bring back completely.
		r.result.lacks[s.id] = report.Lacks
	}
	return nil
}

// read advances the progress bar by n bytes that were read from a backup.
func (r *restorer) read(n int) { r.bar.Add(int64(n)) }

// restoreServer restores one name server from the backup with the header h, and then verifies the
// server. It writes a new generation, which is higher than the backup's generation and than any
// generation that has served.
func restoreServer(ctx context.Context, e *daemon.Env, id cluster.ServiceID, h nameserver.BackupHeader,
	moved *nameserver.MovedSlots, open func() (io.ReadCloser, error)) (r nameserver.RestoreReport, err error) {
	err = e.WithLostLease(ctx, id, cluster.Generation(h.Generation), func(l *lease.Lease) (err error) {
		// Record that the server has names of an earlier time. In a restore of all name servers,
		// endRestore does that instead, before any service can start.
		if !e.Restores {
			if err := e.MarkRestored(id); err != nil {
				return err
			}
		}
		r, err = nameserver.RestoreWith(ctx, e.NameOptions(id, l), id, open, moved)
		return err
	})
	if err != nil {
		return r, err
	}
	// Open the restored server, build its index of links, and check it.
	return r, e.WithName(ctx, id, func(s *nameserver.Server) error {
		return errors.Join(s.BuildLinks(ctx), s.Check(ctx))
	})
}
