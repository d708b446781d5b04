package removal

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/fsbackend/lease"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Stopping says how to find out that a server has stopped.
type Stopping struct {
	// Answers reports whether the server still answers. If it is nil, the server counts as silent.
	Answers func(context.Context) bool
	// Dead is for how long a server must be silent until its lease has certainly expired. A server
	// that was only paused exits when it finds that its claim is gone.
	Dead time.Duration
	// Profile is the lease profile for which Dead is enough. A server whose claim has a slower
	// profile gets more time in proportion. The zero value means that Dead is enough for all.
	Profile lease.Profile
}

// deadAfter returns for how long the owner of a claim must be silent until its lease has certainly
// expired. That is o.Dead, extended in proportion if the owner has a slower lease profile than
// o.Profile.
func (o Stopping) deadAfter(claim lease.Status) time.Duration {
	if o.Profile.N == 0 {
		return o.Dead
	}
	unit := claim.Profile.N
	if unit == 0 && claim.Generation != 0 { // the claim is unreadable, so assume the worst
		unit = o.Profile.Slowest().N
	}
	return time.Duration(float64(o.Dead) * max(1, float64(unit)/float64(o.Profile.N)))
}

// DeleteFiles deletes the files of a name server or object server that was removed from its volume.
// First it waits until the server has stopped, or is dead. Call it again after an error, even if
// the files are partly deleted.
func DeleteFiles(ctx context.Context, fsys fsbackend.FS, volume, id cluster.ServiceID, s Stopping) error {
	if err := checkLeft(fsys, volume, id); err != nil {
		return err
	}
	// The id must never be used again (invariant 5 in doc.go).
	if err := discovery.KeepReserved(fsys, id); err != nil {
		return err
	}
	// The last owner must have stopped or lost its lease (invariant 4 in doc.go).
	if err := s.Await(ctx, fsys, id); err != nil {
		return err
	}
	// Check again, because the wait can have been long.
	if err := checkLeft(fsys, volume, id); err != nil {
		return err
	}

	// Delete the file "volume" first, because Deleting takes its absence as the sign that a
	// deletion has begun.
	for _, d := range [...]string{discovery.VolumeFile(id), discovery.ServiceDir(id),
		"control/replicas/" + id.String()} {
		if err := fsbackend.RemoveAll(ctx, fsys, d); err != nil {
			return fmt.Errorf("delete the files of service %s: %w", id, err)
		}
	}
	// The volume has records about the service too: its last generation, and its count of orphans.
	for _, subdir := range [...]string{"served", "orphans"} {
		if err := removeNotes(fsys, discovery.VolumeDir(volume)+"/"+subdir, id); err != nil {
			return err
		}
	}
	return fsys.SyncDir("services")
}

// Deleting reports whether DeleteFiles has begun to delete the files of a service.
func Deleting(fsys fsbackend.FS, id cluster.ServiceID) bool {
	_, err := fsys.Stat(discovery.VolumeFile(id))
	return errors.Is(err, fs.ErrNotExist)
}

// checkLeft returns fault.Precondition unless a service, or its whole volume, was removed.
func checkLeft(fsys fsbackend.FS, volume, id cluster.ServiceID) error {
	if removed, err := discovery.IsRemoved(fsys, volume); removed || err != nil {
		return err
	}
	left, err := discovery.HasLeft(fsys, volume, id)
	if err != nil {
		return err
	}
	v, err := discovery.LoadVolume(fsys, volume)
	if err != nil {
		return err
	}
	if !left || slices.Contains(v.Names, id) || slices.Contains(v.Objects(), id) {
		return fault.New(fault.Precondition, "service %s was not removed from volume %s", id, volume)
	}
	return nil
}

const stopPoll = 500 * time.Millisecond

// Await waits until the newest owner of a service has released it. A killed owner never releases
// its claim, so Await also returns when the owner has been silent for long enough to be dead.
func (o *Stopping) Await(ctx context.Context, fsys fsbackend.FS, id cluster.ServiceID) error {
	var last lease.Status
	since := time.Now()
	for {
		status, err := lease.ReadStatus(fsys, discovery.ServiceDir(id), last)
		if errors.Is(err, fault.NotFound) {
			return nil
		}
		if err != nil {
			return err
		}
		// Generation 0 means that nobody has ever claimed the service.
		if status.Generation == 0 || status.Released {
			return nil
		}

		// The wait begins again whenever there is a new owner, or the server answers.
		hasNewOwner := status.Generation != last.Generation
		if hasNewOwner || (o.Answers != nil && o.Answers(ctx)) {
			since = time.Now()
		}
		last = status
		if time.Since(since) >= o.deadAfter(status) {
			return nil
		}
		if err := pause.For(ctx, stopPoll); err != nil {
			return err
		}
	}
}

// removeNotes removes the files of one service from dir, a directory in which a volume keeps
// records of all its services. Their names begin with the service's id and a dot.
func removeNotes(fsys fsbackend.FS, dir string, id cluster.ServiceID) error {
	names, err := fsbackend.ListIfExists(fsys, dir)
	if err != nil {
		return err
	}
	for _, n := range names {
		if strings.HasPrefix(n, id.String()+".") {
			if err := fsbackend.RemoveIfExists(fsys, dir+"/"+n); err != nil {
				return err
			}
		}
	}
	return nil
}
