package names

import (
	"context"
	"slices"
	"time"

	"ostor/backups"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/fsbackend/lease"
	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver"
)

// restored is a name server that will be restored.
type restored struct {
	id cluster.ServiceID

	// state is the backup to restore. It is nil if the name server was added after the backup. Such
	// a name server will be empty.
	state *backups.State
}

// planAll plans the restore of all name servers. It chooses the newest complete point in time that
// is not after at, and a backup for each name server.
func (r *restorer) planAll(at time.Time) error {
	v, err := daemon.FindVolume(r.env.FS, r.env.Config.Volume)
	if err != nil {
		return err
	}
	p, states, err := r.dir.AllIn(&v, at)
	if err != nil {
		return err
	}
	if p.Volume.ID != v.ID {
		return fault.New(fault.Invalid, "the backups are of volume %s, not of %s", p.Volume.ID, v.ID)
	}
	r.time = p.Time
	r.volume = p.Volume
	for i := range states {
		// Skip a name server that was removed since the backup. AllIn has added its slots and names
		// to the backup of a name server that stays.
		if id := p.Files[i].Service; slices.Contains(v.Names, id) {
			r.states = append(r.states, restored{id, &states[i]})
		}
	}
	// A name server that was added since the backup becomes empty.
	for _, id := range v.Names {
		if !slices.Contains(p.Volume.Names, id) {
			r.states = append(r.states, restored{id: id})
		}
	}
	return nil
}

// planOne plans the restore of one name server. It chooses the server's newest backup that is not
// after at.
func (r *restorer) planOne(ctx context.Context, id cluster.ServiceID, at time.Time) error {
	if err := discovery.CheckRestoredOf(r.env.FS, id); err != nil {
		return err
	}
	v, err := volumeOfService(r.env, id)
	if err != nil {
		return err
	}
	s, err := r.dir.OneIn(ctx, &v, id, at)
	r.time = s.Time
	r.one = id
	r.states = []restored{{id, &s}}
	return err
}

// volumeOfService returns the descriptor of the volume to which a service belongs. It works even if
// the files of the service are lost.
func volumeOfService(e *daemon.Env, id cluster.ServiceID) (discovery.Volume, error) {
	// CheckFiles reports lost files as an error, but still names the volume if it can.
	history, err := discovery.CheckFiles(e.FS, id)
	if history.Volume == 0 {
		return discovery.Volume{}, err
	}
	return discovery.LoadVolume(e.FS, history.Volume)
}

// checkReplaceable returns an error if a newer ostor has written files of a name server. A restore
// calls it before it changes anything.
func checkReplaceable(ctx context.Context, e *daemon.Env, id cluster.ServiceID) error {
	dir := discovery.ServiceDir(id)
	if err := lease.FindNewer(e.FS, dir); err != nil {
		return err
	}
	return store.FindNewer(ctx, e.FS, dir, nameserver.Verify)
}
